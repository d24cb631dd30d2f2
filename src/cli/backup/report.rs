//! Report: the text about a written backup.

use actors::archive::{PruneReport, Snapshot};

use crate::cli::backups::file_copy::CopyReport;
use crate::cli::backups::snapshots;
use crate::cli::output::plural;
use crate::cli::say;

/// Number of missing files whose ids are printed.
const NAMED_MAX: usize = 5;

/// Written backup, with the names that the operator knows.
pub(super) struct Saved {
    pub(super) snapshot: Snapshot,
    /// Descriptions of the values that damage has kept from being saved.
    pub(super) lost: Vec<String>,
    pub(super) copied: CopyReport,
    pub(super) pruned: PruneReport,
    /// Reason why old backups or their pieces stay in the bucket.
    pub(super) cleanup_error: Option<String>,
}

pub(super) fn print(Saved { snapshot, lost, copied, pruned, .. }: &Saved, json: bool) {
    for dir in &pruned.larger {
        eprintln!(
            "warning: {} stays, because it has more than twice the accounts and groups of the \
             cluster; delete it by hand if this loss is intended",
            dir.display()
        );
    }
    if let Some(damage) = &pruned.damage {
        eprintln!("warning: no old file was deleted, because {damage}");
    }
    if copied.repaired > 0 {
        eprintln!(
            "warning: {} damaged in the backup, and copied again",
            plural(copied.repaired, "file")
        );
    }
    if json {
        let mut report = snapshots::json(snapshot);
        let missing: Vec<String> = copied.missing.iter().map(ToString::to_string).collect();
        let deleted: Vec<_> = pruned.deleted.iter().map(|dir| dir.to_string_lossy()).collect();
        report["new_files"] = copied.new.into();
        report["missing_files"] = missing.into();
        report["lost_values"] = lost.as_slice().into();
        report["deleted"] = deleted.into();
        return say(report);
    }
    let Snapshot { dir, contents } = snapshot;
    say(format_args!("saved {} to {}", snapshots::summary(contents), dir.display()));
    say(format_args!("{} new", plural(copied.new, "file")));
    if contents.config.is_none() {
        say("cluster.toml is not included: add --config to save it");
    }
    if !pruned.deleted.is_empty() {
        say(format_args!("{} deleted", plural(pruned.deleted.len(), "old backup")));
    }
    if contents.is_complete() {
        say("the backup is complete");
    }
}

/// Returns the reason why a backup is incomplete, with the remedy.
pub(super) fn incompleteness(Saved { snapshot, lost, copied, .. }: &Saved) -> Option<String> {
    if !lost.is_empty() {
        return Some(format!(
            "the backup is incomplete, because stored data is damaged. It lacks:{}\n  to do: see \
             \"Damaged state\" in docs/operate/repair.md. No old backup was deleted",
            snapshots::lost_lines(lost)
        ));
    }
    if snapshot.contents.has_all_files() {
        return None;
    }
    let named: Vec<String> =
        copied.missing.iter().take(NAMED_MAX).map(ToString::to_string).collect();
    let what = match copied.missing.len() {
        0 => "files may be missing, because nodes do not answer or run without files".to_owned(),
        count => format!("no node gave {}, such as {}", plural(count, "file"), named.join(" ")),
    };
    Some(format!(
        "the backup has all messages, but is incomplete: {what}\n  \
         to do: run `rookery status`, follow its advice, and repeat the backup. No old backup was deleted"
    ))
}
