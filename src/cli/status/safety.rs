//! Safety: the lines of `rookery status` about losses, backups, disks and reports.

use std::path::Path;

use hyper::Method;
use rookery::admin::{
    BackupRun, BackupStatus, ClusterView, LossView, NodeView, UsageView, leaderless,
};

use crate::cli::admin::http::{self, NodeRequest};
use crate::cli::installation::backup_directory::BackupDirectory;
use crate::cli::installation::{paths, service};
use crate::cli::output::{ago, plural, size};

/// Time for the search of the largest accounts.
const USAGE_WITHIN: std::time::Duration = std::time::Duration::from_secs(5);

/// Asks a node for the open reports and the largest accounts. They need the token and all shards.
pub(super) async fn usage(view: &ClusterView, url: &str, token: Option<&str>) -> Option<UsageView> {
    let token = Some(token.filter(|_| leaderless(view) == 0)?);
    let call = NodeRequest { method: Method::GET, path: "/admin/usage", token, body: None };
    serde_json::from_slice(&http::send(url, call, USAGE_WITHIN).await.ok()?.1).ok()
}

/// Facts that are not in the status of a node.
#[derive(Default)]
pub(crate) struct Details {
    pub(super) usage: Option<UsageView>,
    /// Directory of this machine's nightly backups, as text for the operator.
    pub(super) backup_place: Option<String>,
}

/// Describes the directory of the nightly backups that belongs to a configuration on this machine.
pub(super) fn backup_place(config: &Path) -> Option<String> {
    let Some(chosen) = BackupDirectory::read(config).ok()? else {
        return service::backup_place(paths::root_of(&std::path::absolute(config).ok()?)?);
    };
    let remark = if chosen.require_mounted().is_err() {
        ", whose disk is not mounted"
    } else if chosen.is_on_system_disk(config) {
        ", on the system disk"
    } else {
        ""
    };
    Some(format!("{}{remark}", chosen.path.display()))
}

pub(super) fn lines(view: &ClusterView, details: &Details) -> Vec<String> {
    let (usage, place) = (details.usage.as_ref(), details.backup_place.as_deref());
    let loss = |LossView { node, needed }: &LossView| match needed {
        None => format!("the chat survives the loss of {node}"),
        Some(reason) => format!("the chat does not survive the loss of {node}: {reason}"),
    };
    let mut lines: Vec<String> = view.losses.iter().map(loss).collect();
    lines.extend(view.backup.iter().flat_map(|backup| backup_lines(backup, place)));
    lines.extend(view.nodes.iter().filter_map(disk_line));
    lines.extend(usage.into_iter().flat_map(usage_lines));
    for (kind, all) in [("warning", &view.warnings), ("hint", &view.hints)] {
        lines.extend(all.iter().map(|it| format!("{kind}: {}\n  to do: {}", it.text, it.action)));
    }
    lines
}

fn backup_lines(backup: &BackupStatus, place: Option<&str>) -> Vec<String> {
    let nightly = match (&backup.bucket, backup.overdue_at) {
        (_, None) => "no nightly backup is set".to_owned(),
        (Some(_), _) if backup.paused => format!("every night to {}", place.unwrap_or("this disk")),
        (Some(bucket), _) => format!("every night to {bucket}"),
        (None, _) => place.map_or_else(
            || "every night, to the place that its command names".to_owned(),
            |place| format!("every night to {place}"),
        ),
    };
    let last =
        format!("last backup: {}; {nightly}", backup.last.map_or_else(|| "none".to_owned(), ago));
    let failure = backup.failure.as_ref().map(|BackupRun { at, node, error, .. }| {
        format!("a backup on {node} failed {}: {}", ago(*at), error.as_deref().unwrap_or_default())
    });
    std::iter::once(last).chain(failure).collect()
}

fn disk_line(node: &NodeView) -> Option<String> {
    let bytes = |name| node.metric(name).map(|bytes| size(bytes as u64));
    let (free, whole) = (bytes("rookery_disk_free_bytes")?, bytes("rookery_disk_size_bytes")?);
    let files =
        bytes("rookery_media_stored_bytes").map(|files| format!("; photos and files take {files}"));
    Some(format!("disk of {}: {free} of {whole} free{}", node.name, files.unwrap_or_default()))
}

fn usage_lines(UsageView { open_reports, largest, complete }: &UsageView) -> Vec<String> {
    let hint = if *open_reports > 0 { ": see `rookery reports`" } else { "" };
    let mut lines = vec![format!("{}{hint}", plural(*open_reports, "open report"))];
    if !largest.is_empty() {
        let users: Vec<String> =
            largest.iter().map(|it| format!("{} {}", it.user, size(it.bytes))).collect();
        let limit =
            if *complete { "" } else { " (not all accounts compared; see `rookery user list`)" };
        lines.insert(0, format!("most files: {}{limit}", users.join(", ")));
    }
    lines
}
