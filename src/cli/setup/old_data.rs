//! Old data: moves the data directory of a server aside, before a restore takes its place.
//!
//! Never     deletes it, or moves it under a running node.

use std::fs;
use std::path::{Path, PathBuf};

use actors::store::is_in_use;
use rookery::config::Node;

use super::{Layout, Options};
use crate::cli::installation::mount::is_mount_point;
use crate::cli::installation::{paths, service};
use crate::cli::output::confirm;
use crate::cli::{Failure, Outcome, cannot};

/// Returns whether a data directory has any content.
pub(super) fn exists(data: &Path) -> bool {
    fs::read_dir(data)
        .is_ok_and(|entries| entries.flatten().any(|it| it.file_name() != "lost+found"))
}

/// Asks the operator, unless the command has `--yes`.
pub(super) fn ask(options: &Options, layout: &Layout, node: &Node) -> Outcome {
    let data = fs::canonicalize(&node.data).map_err(cannot("find", &node.data))?;
    if is_mount_point(&data) {
        return Err(Failure::configuration(format!(
            "{} is a mount point, which cannot be moved aside\n  to do: stop the node, move the content \
             of that directory to another one, and repeat the command",
            data.display()
        )));
    }
    if layout.root.is_none() {
        require_stopped(&data)?;
    } else if is_in_use(&data) {
        options.tell("    the server runs on this machine, and the restore will stop it");
    }
    if options.yes {
        return Ok(());
    }
    let aside = free_name(&data);
    let action = format!(
        "move the present data to {}, and undo everything since the backup",
        aside.display()
    );
    confirm(&action, "restore")
}

/// Stops the service, and renames its data directory.
pub(super) fn set_aside(options: &Options, layout: &Layout, node: &Node) -> Outcome {
    // Without a unit, no node runs. `require_stopped` notices each other failure.
    let _not_installed = layout.root.as_ref().map(|_| service::stop(&node.name));
    // The restored data belongs on the same disk, even behind a symbolic link.
    let data = fs::canonicalize(&node.data).map_err(cannot("find", &node.data))?;
    require_stopped(&data)?;
    let aside = free_name(&data);
    fs::rename(&data, &aside).map_err(cannot("move", &data))?;
    paths::create_directory(&data)?;
    options.tell(format!(
        "ok  moved the old data to {}; delete it when you no longer need it",
        aside.display()
    ));
    Ok(())
}

pub(super) fn require_stopped(data: &Path) -> Outcome {
    if is_in_use(data) {
        let text =
            "the server runs on this machine\n  to do: stop its node, and repeat the command";
        return Err(Failure::configuration(text));
    }
    Ok(())
}

/// Returns the first unused name of the form `a.replaced-1`.
fn free_name(data: &Path) -> PathBuf {
    let mut names = (1_u32..).map(|number| data.with_added_extension(format!("replaced-{number}")));
    names.find(|name| fs::symlink_metadata(name).is_err()).unwrap_or_default()
}
