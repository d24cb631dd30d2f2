//! Backup schedule: the destination of the nightly backup, and its last results. All nodes share it.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::view::{ClusterView, MissingView, Part};

/// Time without a nightly backup after which it is overdue, in hours.
const OVERDUE_HOURS: u64 = 36;
/// Maximum length of a stored error, in characters.
const ERROR_MAX: usize = 600;
/// Maximum number of stored failures.
const FAILURES_MAX: usize = 8;

/// Bucket for backups, with its secrets.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct BackupBucket {
    /// `s3://bucket/folder`, `gs://…` or `az://…`.
    pub url: String,
    /// Address of another service with the same protocol.
    pub endpoint: Option<String>,
    /// Region of the bucket.
    pub region: Option<String>,
    /// Name of the access key, or of the storage account.
    pub key_id: String,
    /// Secret access key.
    pub secret: String,
    /// Key that encrypts the backups: 64 hexadecimal digits.
    pub key: String,
}

/// Settings and results of the nightly backup. Times are in milliseconds since the Unix epoch.
#[derive(Clone, Default, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct BackupSchedule {
    /// Time since which nightly backups are expected. `None` if they are not.
    pub since: Option<u64>,
    /// Destination. `None` if each machine uses a directory.
    pub bucket: Option<BackupBucket>,
    /// Whether the cluster was restored after the bucket was set. No backup goes there then.
    pub paused: bool,
    /// Last complete nightly backup.
    pub last: Option<BackupRun>,
    /// Failed backups without a later success, newest first.
    pub failures: Vec<BackupRun>,
    /// Id of the last restore that a node has reported.
    restore: Option<String>,
}

/// Body of `PUT /admin/backup/schedule`.
#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NewBackupSchedule {
    /// Destination. `None` if each machine uses a directory.
    pub bucket: Option<BackupBucket>,
}

/// Result of a backup.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct BackupRun {
    /// End time, in milliseconds since the Unix epoch. Set by the node.
    pub at: u64,
    /// Name of the node that received the result. Set by the node.
    pub node: String,
    /// Whether the backup had the destination of the schedule.
    pub scheduled: bool,
    /// Whether the destination was a bucket.
    pub to_bucket: bool,
    /// Reason of a failure. `None` for a complete backup.
    pub error: Option<String>,
    /// Reason why a complete backup has not deleted the old ones.
    pub cleanup_error: Option<String>,
}

/// State of the backups, without secrets. Times are in milliseconds since the Unix epoch.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct BackupStatus {
    /// Time of the last complete backup, to any destination.
    pub last: Option<u64>,
    /// Time from which the nightly backup is overdue. `None` without one.
    pub overdue_at: Option<u64>,
    /// URL of the bucket for the nightly backup.
    pub bucket: Option<String>,
    /// Whether a restore has suspended the use of the bucket.
    pub paused: bool,
    /// Failed backup without a later success.
    pub failure: Option<BackupRun>,
    /// Reason why the last nightly backup has not deleted the old ones.
    pub cleanup_error: Option<String>,
}

impl BackupSchedule {
    /// Returns the bucket, if backups go there.
    #[must_use]
    pub fn active_bucket(&self) -> Option<&BackupBucket> {
        self.bucket.as_ref().filter(|_| !self.paused)
    }

    /// Suspends the bucket after a new restore, which can be a rehearsal beside the real cluster.
    pub(super) fn note_restore(&mut self, restore: Option<&str>, now: u64) {
        if restore.is_some() && restore != self.restore.as_deref() {
            let (since, bucket) = (self.since.and(Some(now)), self.bucket.take());
            let (paused, restore) = (bucket.is_some(), restore.map(str::to_owned));
            *self = Self { since, bucket, paused, restore, ..Self::default() };
        }
    }

    /// Sets the destination. `since` is `None` for the end of the nightly backups.
    pub(super) fn set(&mut self, since: Option<u64>, bucket: Option<BackupBucket>) {
        let is_same = self.since.is_some() == since.is_some() && self.bucket == bucket;
        if !is_same || self.paused {
            *self = Self { since, bucket, restore: self.restore.take(), ..Self::default() };
        }
    }

    pub(super) fn record(&mut self, mut run: BackupRun) {
        for text in run.error.iter_mut().chain(&mut run.cleanup_error) {
            *text = text.chars().take(ERROR_MAX).collect();
        }
        if run.scheduled {
            self.since.get_or_insert(run.at);
        }
        // Without a bucket, each machine has backups of its own.
        let has_bucket = self.active_bucket().is_some();
        self.failures.retain(|failure| {
            let is_shared = has_bucket || failure.to_bucket && run.to_bucket;
            let is_same = is_shared || failure.node == run.node || overdue_at(failure.at) < run.at;
            failure.scheduled && !(run.scheduled && is_same)
        });
        self.failures.splice(..0, run.error.is_some().then(|| run.clone()));
        self.failures.truncate(FAILURES_MAX);
        if run.scheduled && run.error.is_none() {
            self.last = Some(run);
        }
    }

    pub(super) fn status(&self, last: Option<u64>) -> BackupStatus {
        let nightly = self.last.as_ref().map(|run| run.at);
        BackupStatus {
            last,
            overdue_at: self.since.map(|since| overdue_at(nightly.unwrap_or(since))),
            bucket: self.bucket.as_ref().map(|bucket| bucket.url.clone()),
            paused: self.paused,
            cleanup_error: self.last.as_ref().and_then(|run| run.cleanup_error.clone()),
            failure: self
                .failures
                .iter()
                .find(|it| it.scheduled)
                .or(self.failures.first())
                .cloned(),
        }
    }
}

const fn overdue_at(last: u64) -> u64 {
    last.saturating_add(OVERDUE_HOURS * 3_600_000)
}

/// Returns the trouble of a nightly backup that has failed or is overdue.
pub(super) fn missing(view: &ClusterView) -> Option<MissingView> {
    let backup = view.backup.as_ref()?;
    if let Some(BackupRun { node, scheduled: true, error: Some(error), .. }) = &backup.failure {
        let text = format!("{FAILED} on node {node}: {error}");
        let action = "remove the cause, and run `sudo rookery backup` on that machine";
        return Some(MissingView::new(Part::Settings, &[node], text, action.to_owned()));
    }
    backup.overdue_at.filter(|at| *at < view.time)?;
    let text =
        format!("the nightly backup is overdue: none was complete for {OVERDUE_HOURS} hours");
    let action = "check that its timer runs, and read its log: `journalctl -u rookery-backup`. \
                  `rookery backup --off` ends the nightly backups";
    Some(MissingView::new(Part::Settings, &[], text, action.to_owned()))
}

/// Start of the text about a failed nightly backup.
pub(super) const FAILED: &str = "the nightly backup has failed";

#[cfg(test)]
mod tests {
    use super::*;

    fn bucket() -> Option<BackupBucket> {
        let [url, key_id, secret, key] = ["s3://b", "i", "s", "k"].map(str::to_owned);
        Some(BackupBucket { url, endpoint: None, region: None, key_id, secret, key })
    }

    fn run(node: &str, scheduled: bool, error: Option<&str>) -> BackupRun {
        BackupRun {
            at: 5,
            node: node.into(),
            scheduled,
            error: error.map(Into::into),
            ..BackupRun::default()
        }
    }

    fn trouble(schedule: &BackupSchedule, time: u64) -> Option<String> {
        let view = ClusterView { backup: Some(schedule.status(None)), time, ..Default::default() };
        missing(&view).map(|missing| missing.text)
    }

    #[test]
    fn only_the_nightly_backup_causes_and_ends_a_trouble() {
        let mut schedule = BackupSchedule::default();
        schedule.record(run("a", false, Some("typo")));
        assert_eq!(trouble(&schedule, u64::MAX), None);
        schedule.record(run("a", true, Some("full")));
        schedule.record(run("b", true, Some("slow")));
        for other in [run("b", true, None), run("a", false, Some("typo")), run("a", false, None)] {
            schedule.record(other);
            assert!(trouble(&schedule, 6).unwrap().ends_with("node a: full"));
        }
        schedule.record(run("a", true, None));
        assert_eq!(trouble(&schedule, overdue_at(5)), None);
        assert!(trouble(&schedule, overdue_at(6)).unwrap().contains("overdue"));
        schedule.set(None, None);
        assert_eq!(trouble(&schedule, u64::MAX), None);
    }

    #[test]
    fn with_a_bucket_any_node_makes_up_for_a_failure() {
        let mut schedule = BackupSchedule::default();
        schedule.set(Some(1), bucket());
        schedule.record(run("a", true, Some("refused")));
        schedule.record(run("b", true, None));
        assert_eq!(trouble(&schedule, 6), None);

        // A job that names its own bucket reaches any node through a load balancer.
        schedule.set(Some(1), None);
        schedule.record(BackupRun { to_bucket: true, ..run("a", true, Some("refused")) });
        schedule.record(BackupRun { to_bucket: true, ..run("b", true, None) });
        assert_eq!(trouble(&schedule, 6), None);
    }

    #[test]
    fn each_restore_suspends_the_bucket_until_it_is_set_again() {
        let mut schedule = BackupSchedule::default();
        schedule.set(Some(1), bucket());
        for restore in ["first", "second"] {
            schedule.note_restore(Some(restore), 2);
            // A node that was added later knows no restore.
            schedule.note_restore(None, 3);
            assert!(schedule.active_bucket().is_none());
            schedule.set(Some(4), bucket());
            schedule.note_restore(Some(restore), 5);
            assert!(schedule.active_bucket().is_some());
        }
    }
}
