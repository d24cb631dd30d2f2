//! Former data: finds the data directory that has outlived a server's configuration, as after the
//! loss of the system disk, and chooses the data directory of the restored server.
//!
//! Promises  a question before a restore passes over the intact data that it finds, or over an
//!           unmounted disk that the backup records; a warning if that data predates the backup.
//! Never     writes, or offers data with other names, or of another installation that it detects.
//! Fails by  offering another server's data with the same names, if the backup records no store id
//!           or the directory comes from a restore.

use std::fs;
use std::io::{ErrorKind, IsTerminal as _};
use std::path::{Path, PathBuf};
use std::time::UNIX_EPOCH;

use actors::archive;
use actors::ids::Timestamp;
use actors::store::{Identity, is_in_use};
use rookery::config::{Config, Node};

use super::configuration::{FIRST, is_unused_example};
use super::{Layout, Options, directories, old_data};
use crate::cli::backups::locations::{DataLocation, Locations};
use crate::cli::installation::mount::{device, is_mount_point};
use crate::cli::installation::paths::{SERVICE_CONFIG, SERVICE_DATA, quoted};
use crate::cli::output::{Date, confirm};
use crate::cli::{Failure, Outcome};

/// Facts of a backup, and the command that restores it on a machine without a configuration.
pub(super) struct Search<'a> {
    pub(super) saved: &'a Config,
    /// Node of the saved configuration that this machine replaces.
    pub(super) node: &'a Node,
    pub(super) locations: Option<&'a Locations>,
    /// Time at which the backup began.
    pub(super) time: Option<Timestamp>,
    pub(super) options: &'a Options,
    pub(super) layout: &'a Layout,
}

/// Data directory of the restored server.
pub(super) enum Placement {
    /// The backup goes to this directory.
    Restore(PathBuf),
    /// The server continues with the data in this directory.
    Keep(PathBuf),
}

/// Content of a directory.
#[derive(PartialEq, Eq)]
enum Content {
    Nothing,
    /// All parts of this node's data. Without proof, only its names match.
    Intact {
        is_proven: bool,
    },
    /// Data that no node can start with.
    Unusable,
    /// Unknown, because the directory cannot be listed.
    Inaccessible,
    /// Data of one node among several.
    ClusterMember,
    OtherServer,
    /// Data of a running node, or of another configuration on this machine, as in a rehearsal.
    InUse,
}

impl Search<'_> {
    /// Chooses the data directory. Asks the operator where the options leave a doubt.
    pub(super) fn place(&self) -> Result<Placement, Failure> {
        let (former, named) = (self.former_path(), self.layout.data_of(&self.node.name));
        let candidates =
            if self.options.data.is_some() { [&named, &former] } else { [&former, &named] };
        for data in candidates {
            if let Content::Intact { is_proven } = self.examine(data) {
                return self.offer(data, is_proven);
            }
        }
        if self.options.keep_data {
            let data = candidates[0];
            return Err(Failure::configuration(format!(
                "there is no data to keep: {} {}\n  to do: mount the disk of the data. If it has \
                 another mount point, add --data DIR. To restore the backup, leave out --keep-data",
                data.display(),
                self.examine(data).description()
            )));
        }
        self.place_backup(&former).map(Placement::Restore)
    }

    fn recorded(&self) -> Option<&DataLocation> {
        self.locations?.data.as_ref()
    }

    fn former_path(&self) -> PathBuf {
        let saved = || self.layout.config.with_file_name(&self.node.data);
        self.recorded().map_or_else(saved, |data| data.path.clone())
    }

    fn examine(&self, data: &Path) -> Content {
        if is_in_use(data) || self.has_other_configuration(data) {
            return Content::InUse;
        }
        if fs::read_dir(data).is_err_and(|error| error.kind() != ErrorKind::NotFound) {
            return Content::Inaccessible;
        }
        if !old_data::exists(data) {
            return Content::Nothing;
        }
        let Ok(Some(Identity { is, store_id, .. })) = Identity::read(data) else {
            return Content::Unusable;
        };
        let is_same = self.recorded().map(|recorded| recorded.store_id == store_id.to_string());
        // A restore since the backup has given the directory another id.
        let has_other_id = is_same == Some(false) && !archive::is_restored(data).unwrap_or(false);
        if has_other_id || is.cluster != self.saved.cluster.name || is.node != self.node.name {
            Content::OtherServer
        } else if !self.saved.is_single() {
            Content::ClusterMember
        } else if archive::is_interrupted(data)
            || !["journal", "state"].iter().all(|part| old_data::exists(&data.join(part)))
        {
            Content::Unusable
        } else {
            Content::Intact { is_proven: is_same == Some(true) }
        }
    }

    /// Returns whether another configuration on this machine names a data directory.
    fn has_other_configuration(&self, data: &Path) -> bool {
        let usual = [Some(data.with_file_name("cluster.toml"))].into_iter().chain(
            [data.ancestors().nth(4), Some(Path::new("/"))]
                .map(|root| Some(root?.join(SERVICE_CONFIG))),
        );
        let files: Vec<PathBuf> = match self.locations {
            Some(locations) => vec![locations.config.clone()],
            None => usual.flatten().collect(),
        };
        let configs = files.iter().flat_map(|file| Config::load(file));
        let mut nodes = configs.filter(|it| !is_unused_example(it)).flat_map(|it| it.nodes);
        nodes.any(|node| is_same_directory(&node.data, data))
    }

    /// Offers to keep intact data. `--yes` gives it up only together with its place or another one.
    fn offer(&self, data: &Path, is_proven: bool) -> Result<Placement, Failure> {
        let (options, target) = (self.options, self.layout.data_of(FIRST));
        let owner =
            if is_proven { "the data of this server" } else { "data with this server's names" };
        let changed_at = last_change(data);
        let changed =
            changed_at.map(|at| format!(", last changed {}", Date(at))).unwrap_or_default();
        options.tell(format!("ok  found {owner} in {}{changed}", data.display()));
        let is_target = is_same_directory(data, &target);
        if options.yes && (is_target || options.data.is_some()) {
            return Ok(Placement::Restore(target));
        }
        let is_older = changed_at.zip(self.time).is_some_and(|(changed, saved)| changed < saved);
        if is_older {
            options.tell(
                "warning: this data last changed before the backup, so the server was idle, or this is \
                 an old copy\n  to do: if you keep an old copy, run `rookery renew` once the server runs",
            );
        }
        let is_doubtful = is_older && !is_proven;
        let is_elsewhere = options.data.is_some() && data != self.layout.data_of(&self.node.name);
        let keep = match (is_doubtful, is_elsewhere) {
            (true, true) => "repeat the command in a terminal, without --data",
            (true, false) => "repeat the command in a terminal",
            (false, true) => "use --keep-data without --data",
            (false, false) => "add --keep-data",
        };
        let replace = match is_target || options.data.is_some() {
            true => "--yes".to_owned(),
            false => format!("--data {} --yes", quoted(data.parent().unwrap_or(data))),
        };
        let go_back = format!("go back to the backup, and undo everything since, add {replace}");
        let is_open = (!options.keep_data || is_doubtful) && !options.dry_run;
        if is_elsewhere || is_open && !std::io::stdin().is_terminal() {
            let age = if is_older { "older" } else { "newer" };
            return Err(Failure::configuration(format!(
                "{} can be {age} than the backup, so nothing was changed\n  to do: to keep this data, \
                 and restore only the configuration, {keep}\n  or: to {go_back}",
                data.display()
            )));
        }
        if is_open {
            options.tell(format!("    to {go_back}"));
            confirm("keep this data, and restore only the configuration", "keep")?;
        }
        Ok(Placement::Keep(data.to_owned()))
    }

    /// Returns the directory for the backup: on the former disk of the data, if that is possible.
    fn place_backup(&self, former: &Path) -> Result<PathBuf, Failure> {
        let (target, content) = (self.layout.data_of(FIRST), self.examine(former));
        // A disk such as /var belongs to the lost system.
        let disk = self.recorded().and_then(|data| data.disk.as_deref());
        let disk = disk.filter(|disk| !self.layout.backups.starts_with(disk));
        if let Some(disk) = disk.filter(|disk| !is_mount_point(disk)) {
            return self.confirm_without(disk, &target).map(|()| target);
        }
        let is_free = matches!(content, Content::Nothing | Content::Unusable);
        let on_disk = former.parent().filter(|dir| disk.is_some_and(|disk| dir.starts_with(disk)));
        if let Some(dir) = on_disk.filter(|_| is_free && self.options.data.is_none())
            && let Ok(dir) = directories::for_data(dir, self.layout.root.as_deref())
        {
            self.options.tell(format!(
                "ok  the data goes to {}, as before; --data DIR chooses another place",
                dir.display()
            ));
            return Ok(dir.join(FIRST));
        }
        let is_usual = former.ends_with("data")
            || former.parent().is_some_and(|dir| dir.ends_with(SERVICE_DATA));
        let is_expected = content == Content::Nothing && (is_usual || self.options.data.is_some());
        let device_of = |path: &Path| path.ancestors().find_map(device);
        // Without a record, an unmounted disk looks like an empty directory of the system disk.
        let may_lack_disk = self.recorded().is_none()
            && !is_usual
            && content == Content::Nothing
            && device_of(&target) == device_of(&self.layout.config);
        if may_lack_disk {
            self.options.tell(format!(
                "warning: the former data directory {} {}, so the backup goes to {}, on the system \
                 disk\n  to do: check whether the disk of the data is mounted. Its data can be newer \
                 than the backup",
                former.display(),
                content.description(),
                target.display()
            ));
        } else if former != target && !is_expected {
            self.options.tell(format!(
                "warning: the former data directory {} {}, so the backup goes to {}",
                former.display(),
                content.description(),
                target.display()
            ));
        }
        Ok(target)
    }

    /// Asks before a restore without the disk of the data, unless `--data` names another disk.
    fn confirm_without(&self, disk: &Path, target: &Path) -> Outcome {
        let Options { yes, dry_run, data, .. } = self.options;
        self.options.tell(format!(
            "warning: the data of this server was on a disk at {}, which is not mounted\n  to do: \
             unless that disk is lost, mount it, and repeat the command. Its data can be newer than \
             the backup",
            disk.display()
        ));
        if *yes || *dry_run || data.is_some() && !target.starts_with(disk) {
            return Ok(());
        }
        let action = format!(
            "restore the backup to {} without the disk at {}",
            target.display(),
            disk.display()
        );
        confirm(&action, "restore")
    }
}

impl Content {
    /// Returns a predicate for the path of the directory.
    const fn description(&self) -> &'static str {
        match self {
            Self::Nothing => "is missing or empty",
            Self::Intact { .. } => "has the data of this server",
            Self::Unusable => "has incomplete or unreadable data",
            Self::Inaccessible => "cannot be read",
            Self::ClusterMember => "has the data of one machine among several",
            Self::OtherServer => "has the data of another server",
            Self::InUse => "belongs to another installation on this machine",
        }
    }
}

fn is_same_directory(one: &Path, other: &Path) -> bool {
    one == other
        || fs::canonicalize(one)
            .is_ok_and(|one| fs::canonicalize(other).is_ok_and(|other| one == other))
}

/// Returns the time of the last write to the journal of a data directory.
fn last_change(data: &Path) -> Option<Timestamp> {
    let files = fs::read_dir(data.join("journal")).ok()?.flatten();
    let newest = files.filter_map(|file| file.metadata().ok()?.modified().ok()).max()?;
    newest.duration_since(UNIX_EPOCH).ok()?.as_millis().try_into().ok().map(Timestamp)
}
