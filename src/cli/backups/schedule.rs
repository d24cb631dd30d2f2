//! Schedule: the calls about the nightly backup, which the nodes keep for all machines.

use std::time::Duration;

use hyper::{Method, StatusCode};
use rookery::admin::{BackupBucket, BackupRun, BackupSchedule, NewBackupSchedule, NodeState};
use serde_json::json;

use crate::cli::admin::{ANSWER_WITHIN, AdminClient, other_version};
use crate::cli::{Failure, Outcome};

const PATH: &str = "/admin/backup/schedule";
/// Time for the record of a result.
const REPORT_WITHIN: Duration = Duration::from_secs(12);
/// Age up to which the backup of another machine counts for this night, in milliseconds.
const NIGHT_MS: u64 = 6 * 3_600_000;

/// Returns the schedule. `None` from a node of an earlier version.
pub(crate) async fn read(admin: &AdminClient) -> Result<Option<BackupSchedule>, Failure> {
    match admin.send(Method::GET, PATH, None, ANSWER_WITHIN).await? {
        (StatusCode::OK, body) => serde_json::from_slice(&body).map(Some).map_err(other_version),
        (StatusCode::NOT_FOUND, _) => Ok(None),
        (status, body) => Err(admin.refusal(status, &body)),
    }
}

/// Expects nightly backups, to a bucket or to the directory of each machine.
pub(crate) async fn set(admin: &AdminClient, bucket: Option<BackupBucket>) -> Outcome {
    admin.call(Method::PUT, PATH, Some(json!(NewBackupSchedule { bucket }))).await.map(drop)
}

pub(crate) async fn end(admin: &AdminClient) -> Outcome {
    admin.call(Method::DELETE, PATH, None).await.map(drop)
}

/// Records a result for `rookery status`. Without the record, a nightly backup becomes overdue.
pub(crate) async fn report(admin: &AdminClient, run: BackupRun, outcome: &Outcome) {
    let first_line = |text: &String| text.lines().next().map(str::to_owned);
    let error = outcome.as_ref().err().and_then(|failure| first_line(&failure.message));
    let cleanup_error = run.cleanup_error.as_ref().and_then(first_line);
    let run = json!(BackupRun { error, cleanup_error, ..run });
    let _unrecorded =
        admin.send(Method::POST, "/admin/backup/result", Some(run), REPORT_WITHIN).await;
}

/// Returns the other running node that has made this night's backup to the bucket.
pub(crate) async fn done_by(admin: &AdminClient, schedule: &BackupSchedule) -> Option<String> {
    let last = schedule.active_bucket().and(schedule.last.as_ref())?;
    let view = admin.cluster().await.ok()?;
    let is_running =
        view.nodes.iter().any(|it| it.name == last.node && it.state != NodeState::Down);
    let is_fresh =
        view.time.abs_diff(last.at) < NIGHT_MS && schedule.failures.iter().all(|it| !it.scheduled);
    (is_running && is_fresh && view.node != last.node).then(|| last.node.clone())
}
