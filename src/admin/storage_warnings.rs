//! Storage warnings: disks that fill up, and backups that are not as safe as the operator has set.

use super::backup_schedule::BackupStatus;
use super::view::{ClusterView, MissingView, NodeView, Part};

/// Largest part of a disk, as a divisor, that lies between the warning and the refusal of files.
const MARGIN_SHARE: f64 = 10.0;

/// Returns the dangers for files and backups.
pub(crate) fn storage_warnings(view: &ClusterView) -> Vec<MissingView> {
    let backups = view.backup.iter().flat_map(|backup| [paused(backup), not_cleaned(backup)]);
    view.nodes.iter().filter_map(filling_disk).flatten().chain(backups.flatten()).collect()
}

/// The first warning stays beside the second one. Otherwise an alert would call it resolved.
fn filling_disk(node: &NodeView) -> Option<Vec<MissingView>> {
    let (name, free) = (&node.name, node.metric("rookery_disk_free_bytes")?);
    let minimum = node.metric("rookery_media_free_min_bytes")?;
    let margin = minimum.min(node.metric("rookery_disk_size_bytes")? / MARGIN_SHARE);
    let [free_mib, minimum_mib] = [free, minimum].map(|bytes| bytes as u64 >> 20);
    let filling = format!(
        "the disk of node {name} is running out of room for photos and other files: {free_mib} MiB \
         are free, and they need {minimum_mib} MiB"
    );
    let refusing = format!("node {name} refuses new photos and other files: its disk is too full");
    let action = "enlarge the disk or free some space; see \"A nearly full disk\" in \
                  docs/operate/repair.md";
    let texts = [(minimum, refusing), (minimum + margin, filling)];
    let present = texts.into_iter().filter(|(below, _)| free < *below);
    Some(
        present
            .map(|(_, text)| MissingView::new(Part::Settings, &[name], text, action.to_owned()))
            .collect(),
    )
}

fn paused(backup: &BackupStatus) -> Option<MissingView> {
    let bucket = backup.bucket.as_ref().filter(|_| backup.paused)?;
    let text = "since the restore, the nightly backups stay on the disk of the server".to_owned();
    let action = format!(
        "unless this is a rehearsal, run `sudo rookery setup --backup-to {bucket}`. `--backup-to \
         local` gives up the bucket"
    );
    Some(MissingView::new(Part::Settings, &[], text, action))
}

/// Returns the warning about a directory that had the backups before a restore.
pub(super) fn former_directory(backup: &BackupStatus, directory: &str) -> Option<MissingView> {
    let text = format!(
        "since the restore, the nightly backups stay on the system disk instead of going to {directory}"
    );
    let action = format!(
        "unless this is a rehearsal, mount that disk, and run `sudo rookery setup --backup-to \
         {directory}`. `--backup-to local` gives up that directory"
    );
    backup.bucket.is_none().then(|| MissingView::new(Part::Settings, &[], text, action))
}

fn not_cleaned(backup: &BackupStatus) -> Option<MissingView> {
    let text = format!("old backups stay in the bucket: {}", backup.cleanup_error.as_ref()?);
    let action = "check that the access key may list and delete. The next backup tries again";
    Some(MissingView::new(Part::Settings, &[], text, action.to_owned()))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_disk_is_named_before_it_refuses_files() {
        let warnings = |free_gib: f64, size_gib: f64| {
            let gib = f64::from(1 << 30);
            let values = json!({"rookery_disk_free_bytes": free_gib * gib,
                "rookery_disk_size_bytes": size_gib * gib, "rookery_media_free_min_bytes": 2.0 * gib});
            let node = json!({"name": "a", "state": "up", "leads": 0, "sessions": 0, "url": "",
                "admin_url": "", "metrics": {"at": 0, "values": values}});
            filling_disk(&serde_json::from_value(node).unwrap()).unwrap().len()
        };
        assert_eq!([4.1, 3.9, 1.9].map(|free| warnings(free, 100.0)), [0, 1, 2]);
        assert_eq!([2.6, 2.4].map(|free| warnings(free, 5.0)), [0, 1]);
    }
}
