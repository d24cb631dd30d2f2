//! Service: user, program and units of systemd for the node and its nightly backup.

use std::fs::{self, Permissions};
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::{Path, PathBuf};
use std::process::Command;

use rookery::config::Node;

use super::backup_directory::BackupDirectory;
use super::paths::{self, Layout};
use crate::cli::{Failure, Outcome, cannot};

/// Drop-in that exists from before the swap of an upgrade to the end of its step.
pub(crate) const UPGRADE_DROP_IN: &str = "etc/systemd/system/rookery@.service.d/upgrade.conf";
/// Drop-in that permits a data directory outside the usual place.
const DATA_DROP_IN: &str = "etc/systemd/system/rookery@.service.d/data.conf";
/// Drop-in that permits the chosen directory of the backups.
const BACKUP_DROP_IN: &str = "etc/systemd/system/rookery-backup.service.d/directory.conf";
/// Path of the program in the packages and in their units.
const PACKAGED: &str = "/usr/bin/rookery";
/// Unit of the node, with its path. The packages have their own.
const NODE_UNIT: (&str, &str) =
    ("etc/systemd/system/rookery@.service", include_str!("../../../packaging/rookery@.service"));
/// Unit of the node in the packages.
const PACKAGED_UNIT: &str = "usr/lib/systemd/system/rookery@.service";
const BACKUP_TIMER: &str = "etc/systemd/system/rookery-backup.timer";
/// Paths of all units that a version can change.
pub(crate) const UNITS: [&str; 5] =
    [NODE_UNIT.0, PACKAGED_UNIT, BACKUP_UNIT, BACKUP_TIMER, RETRY_TIMER.0];
const BACKUP_UNIT: &str = "etc/systemd/system/rookery-backup.service";
const RETRY_TIMER: (&str, &str) = (
    "etc/systemd/system/rookery-backup-retry.timer",
    include_str!("../../../packaging/rookery-backup-retry.timer"),
);
/// Lines with which the backup units of earlier versions repeat a failed backup. Each has its replacement.
const RESTART_LINES: [(&str, &str); 2] = [
    (
        "StartLimitIntervalSec=6h\nStartLimitBurst=4\n",
        "StartLimitIntervalSec=0\nOnFailure=rookery-backup-retry.timer\n",
    ),
    (
        "# A missed backup runs at the next boot, when the node may not be ready yet.\n\
         Restart=on-failure\nRestartSec=10min\n",
        "ExecStartPost=-+systemctl reset-failed rookery-backup-retry.timer\n",
    ),
];
/// Line of earlier backup units that needs the folder, and its replacement.
const FOLDER_LINES: (&str, &str) = (
    "ReadWritePaths=/var/backups/rookery\n",
    "ReadWritePaths=-/var/backups/rookery\n\
     ExecStartPre=-+install -d -o rookery -g rookery -m 700 /var/backups/rookery\n",
);
const NEEDRESTART: (&str, &str) =
    ("etc/needrestart/conf.d/rookery.conf", include_str!("../../../packaging/needrestart.conf"));
/// Other files, with their paths.
const FILES: [(&str, &str); 5] = [
    RETRY_TIMER,
    (BACKUP_UNIT, include_str!("../../../packaging/rookery-backup.service")),
    (BACKUP_TIMER, include_str!("../../../packaging/rookery-backup.timer")),
    NEEDRESTART,
    ("etc/logrotate.d/rookery", include_str!("../../../packaging/rookery.logrotate")),
];

/// Installs the missing parts below `root`, and starts the node and the timer.
pub(crate) fn install(root: &Path, layout: &Layout, node: &Node, is_running: bool) -> Outcome {
    if run("id", &["rookery"]).is_err() {
        run(
            "useradd",
            &[
                "--system",
                "--user-group",
                "--home-dir=/var/lib/rookery",
                "--shell=/usr/sbin/nologin",
                "rookery",
            ],
        )?;
    }
    give(&root.join("etc/rookery"), "root:rookery", 0o755)?;
    give(&layout.config, "root:rookery", 0o640)?;
    fs::create_dir_all(&layout.backups).map_err(cannot("create", &layout.backups))?;
    give(&layout.backups, "rookery:rookery", 0o700)?;
    if !is_running {
        // Root has written restored data, and may have copied backups here.
        let written = [&*layout.backups, &layout.data, layout.audit_log.parent().unwrap_or(root)];
        for dir in written.into_iter().filter(|dir| dir.exists()) {
            run("chown", &["-R", "rookery:rookery", &dir.to_string_lossy()])?;
        }
    }
    let program = install_program(root, &layout.program, is_running)?;
    let has_unit = program == Path::new(PACKAGED) && root.join(PACKAGED_UNIT).exists();
    for (path, text) in FILES.into_iter().chain((!has_unit).then_some(NODE_UNIT)) {
        let (path, text) = (root.join(path), text.replace(PACKAGED, &program.to_string_lossy()));
        if !path.exists() {
            paths::write(&path, text.as_bytes(), 0o644)?;
        }
    }
    permit_data(root, &node.data, is_running)?;
    // A restore can have brought the choice back, and the user has another id on a new system.
    let chosen = BackupDirectory::read(&layout.config)?.filter(BackupDirectory::is_present);
    if let Some(chosen) = chosen.filter(|_| !is_running) {
        permit_backups(root, Some(&chosen.path))?;
    }
    let node = &node.name;
    disable_other_nodes(root, node)?;
    run("systemctl", &["enable", "--now", &format!("rookery@{node}"), "rookery-backup.timer"])
}

/// Lets the node write to its data directory, and makes it wait for that disk.
pub(crate) fn permit_data(root: &Path, data: &Path, is_running: bool) -> Outcome {
    if !is_running {
        hand_over(data)?;
    }
    let is_usual = data.starts_with(root.join(paths::SERVICE_DATA));
    let text = (!is_usual).then(|| {
        let (mount, writable) = (unit_word("", data), unit_word("-", data));
        format!("[Unit]\nRequiresMountsFor={mount}\n\n[Service]\nReadWritePaths={writable}\n")
    });
    set_drop_in(&root.join(DATA_DROP_IN), text)
}

/// Lets the nightly backup write to a chosen directory. The unit does not require its disk, because
/// only a running command can report that the disk is missing.
pub(crate) fn permit_backups(root: &Path, chosen: Option<&Path>) -> Outcome {
    chosen.map(hand_over).transpose()?;
    let text = chosen.map(|dir| format!("[Service]\nReadWritePaths={}\n", unit_word("-", dir)));
    set_drop_in(&root.join(BACKUP_DROP_IN), text)
}

/// Writes or deletes a drop-in, and reloads the units.
fn set_drop_in(file: &Path, text: Option<String>) -> Outcome {
    match text.map(|text| format!("# `rookery setup` replaces this file.\n{text}")) {
        Some(text) => paths::write(file, text.as_bytes(), 0o644)?,
        None => paths::remove(file)?,
    }
    reload_units()
}

/// Returns a path as one word of a unit. With the prefix `-`, the unit also starts without it.
fn unit_word(prefix: &str, path: &Path) -> String {
    format!("\"{prefix}{}\"", path.to_string_lossy().replace('%', "%%"))
}

/// Creates a private directory, and gives it with its content to the user of the node.
fn hand_over(dir: &Path) -> Outcome {
    paths::create_directory(dir)?;
    run("chown", &["-R", "rookery:rookery", &dir.to_string_lossy()]).map_err(|failure| {
        let hint = "The disk must store the owners of files, as ext4 does, and exFAT does not";
        Failure::new(format!("{}. {hint}", failure.message))
    })
}

/// Disables the units of the nodes that a machine has had before it was restored or has joined again.
fn disable_other_nodes(root: &Path, node: &str) -> Outcome {
    let mut others = enabled_nodes(root).into_iter().filter(|other| other != node);
    others.try_for_each(|other| run("systemctl", &["disable", &format!("rookery@{other}.service")]))
}

/// Returns the names of the nodes that start with the machine.
pub(crate) fn enabled_nodes(root: &Path) -> Vec<String> {
    let enabled = fs::read_dir(root.join("etc/systemd/system/multi-user.target.wants"));
    let node =
        |unit: &str| Some(unit.strip_prefix("rookery@")?.strip_suffix(".service")?.to_owned());
    enabled
        .into_iter()
        .flatten()
        .flatten()
        .filter_map(|it| node(it.file_name().to_str()?))
        .collect()
}

/// Returns the program that the unit of the node starts.
pub(crate) fn program(root: &Path) -> Option<PathBuf> {
    let unit = [NODE_UNIT.0, PACKAGED_UNIT]
        .iter()
        .find_map(|it| fs::read_to_string(root.join(it)).ok())?;
    let command = unit.lines().find_map(|line| line.strip_prefix("ExecStart="))?;
    let program = Path::new(command.split_once(" node ")?.0);
    Some(root.join(program.strip_prefix(root).or(program.strip_prefix("/")).ok()?))
}

/// Returns the place that the backup unit names with `--to`.
pub(crate) fn backup_place(root: &Path) -> Option<String> {
    let unit = fs::read_to_string(root.join(BACKUP_UNIT)).ok()?;
    let command = unit.lines().find_map(|line| line.strip_prefix("ExecStart="))?;
    command.split_whitespace().skip_while(|word| *word != "--to").nth(1).map(str::to_owned)
}

pub(crate) fn reload_units() -> Outcome {
    run("systemctl", &["daemon-reload"])
}

/// Returns the new text of the installed backup unit, if it is from an earlier version.
pub(crate) fn updated_unit(root: &Path) -> Option<String> {
    let old = fs::read_to_string(root.join(BACKUP_UNIT)).ok()?;
    Some(updated(&old)).filter(|new| *new != old)
}

/// Replaces the outdated lines of a backup unit. The operator's edits stay.
fn updated(unit: &str) -> String {
    let mut unit = unit.replace(FOLDER_LINES.0, FOLDER_LINES.1);
    if !unit.contains("--nightly") {
        unit = unit
            .replace("rookery backup --", "rookery backup --nightly --")
            .replace(" --verify\n", "\n");
    }
    if RESTART_LINES.iter().all(|(lines, _)| unit.contains(lines)) {
        unit = RESTART_LINES.iter().fold(unit, |unit, (old, new)| unit.replace(old, new));
    }
    unit
}

/// Brings the units below `root` up to date.
pub(crate) fn update_units(root: &Path) -> Outcome {
    if root.join(BACKUP_UNIT).exists() && !root.join(NEEDRESTART.0).exists() {
        paths::write(&root.join(NEEDRESTART.0), NEEDRESTART.1.as_bytes(), 0o644)?;
    }
    let Some(text) = updated_unit(root) else { return Ok(()) };
    for (path, text) in [RETRY_TIMER, (BACKUP_UNIT, &text)] {
        paths::write(&root.join(path), text.as_bytes(), 0o644)?;
    }
    reload_units()
}

/// Creates a directory, or makes root its owner, so that root can restore data in it.
pub(crate) fn take_over(dir: &Path) -> Outcome {
    paths::create_directory(dir)?;
    run("chown", &["root", &dir.to_string_lossy()])
}

pub(crate) fn stop(node: &str) -> Outcome {
    run("systemctl", &["stop", &format!("rookery@{node}")])
}

pub(crate) fn restart(node: &str) -> Outcome {
    run("systemctl", &["restart", &format!("rookery@{node}")])
}

/// Makes a node repeat a failed order of its certificate.
pub(crate) fn reload(node: &str) -> Outcome {
    run("systemctl", &["reload", &format!("rookery@{node}")])
}

/// Returns the program for the service. Copies one from elsewhere, because the service cannot read
/// home directories. The program of a running node stays: its replacement is an upgrade.
fn install_program(root: &Path, own: &Path, is_running: bool) -> Result<PathBuf, Failure> {
    let copy = root.join("usr/local/bin/rookery");
    if own == Path::new(PACKAGED) && copy.is_file() && !copy.is_symlink() {
        // Units from before the package name the copy, and the search path prefers it.
        let link = copy.with_extension("link");
        let _usually_missing = fs::remove_file(&link);
        symlink(own, &link)
            .and_then(|()| fs::rename(&link, &copy))
            .map_err(cannot("replace", &copy))?;
    }
    if own == Path::new(PACKAGED) || own == copy {
        return Ok(own.to_owned());
    }
    if !(is_running && copy.exists()) {
        paths::write(&copy, &fs::read(own).map_err(cannot("read", own))?, 0o755)?;
    }
    Ok(copy)
}

fn give(path: &Path, owner: &str, mode: u32) -> Outcome {
    run("chown", &[owner, &path.to_string_lossy()])?;
    fs::set_permissions(path, Permissions::from_mode(mode)).map_err(cannot("protect", path))
}

fn run(program: &str, arguments: &[&str]) -> Outcome {
    let cause = match Command::new(program).args(arguments).output() {
        Ok(output) if output.status.success() => return Ok(()),
        Ok(output) => String::from_utf8_lossy(&output.stderr).trim().replace('\n', "\n  "),
        Err(error) => error.to_string(),
    };
    Err(Failure::new(format!(
        "`{program} {}` failed: {cause}\n  to do: correct this, and repeat the command",
        arguments.join(" ")
    )))
}

/// Returns whether the service of a configuration has a unit of an earlier version.
pub(crate) fn has_outdated_units(config: &Path) -> bool {
    paths::root_of(config).and_then(updated_unit).is_some()
}

/// Returns whether an upgrade has begun to change the service of a configuration, and has not ended.
pub(crate) fn has_unfinished_upgrade(config: &Path) -> bool {
    paths::root_of(config).is_some_and(|root| root.join(UPGRADE_DROP_IN).exists())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_released_backup_unit_becomes_the_present_one() {
        let present = include_str!("../../../packaging/rookery-backup.service");
        let released = include_str!("released-backup.service");
        assert_eq!(updated(released), present);
        assert_eq!(updated(present), present);
        assert_eq!(updated(&released.replace("14", "30")), present.replace("14", "30"));
        assert!(updated(&released.replace("Burst=4", "Burst=9")).contains("Restart=on-failure"));
        let oldest = released.replace(" --nightly", "").replace("14\n", "14 --verify\n");
        assert_eq!(updated(&oldest).replace(" --nightly", ""), present.replace(" --nightly", ""));
        assert!(updated(&oldest).contains("--nightly"));
    }
}
