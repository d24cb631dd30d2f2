//! Dead node: the cause and the next command, if the node of a server of `setup` does not answer.

use std::path::Path;

use rookery::config::{Config, is_of_setup};
use rookery::node::unset_clock;

use crate::cli::Failure;
use crate::cli::installation::backup_directory::BackupDirectory;
use crate::cli::installation::last_error::{self, LastError};
use crate::cli::installation::paths::{self, quoted};
use crate::cli::installation::{config_file, data_mark};
use crate::cli::output::{ago, escaped};

/// Replaces the general advice in the first line of a failure, if this machine has such a server.
pub(super) fn explain(failure: Failure, file: &Path) -> Failure {
    let tried = failure.message.find('\n').map_or("", |at| &failure.message[at..]);
    let finding = match config_file::load(file) {
        Err(refused) => format!("\n{}", refused.message),
        Ok(config) if config.nodes.len() == 1 && is_of_setup(file) => {
            cause(&config) + &remedy(&config, file)
        }
        Ok(_) => return failure,
    };
    Failure::new(format!("no node answers{tried}{finding}"))
}

fn cause(config: &Config) -> String {
    let name = &config.nodes[0].name;
    // systemd does not start a node whose disk is missing, so that one records no error.
    let missing = data_mark::require_data(config).err().map(|failure| failure.message);
    let text = match (last_error::read(config), missing.or_else(|| unset_clock(config))) {
        (Some(LastError { message, at_ms }), _) => {
            format!("node {name} stopped {}: {message}", ago(at_ms))
        }
        (None, Some(text)) => text,
        (None, None) => format!("node {name} has recorded no error"),
    };
    text.lines().map(|line| format!("\n  {}", escaped(line.trim()))).collect()
}

fn remedy(config: &Config, file: &Path) -> String {
    let (name, file) = (&config.nodes[0].name, config.file.as_deref().unwrap_or(file));
    let (start, setup) = match paths::root_of(file) {
        Some(_) => (
            format!(
                "`sudo systemctl restart rookery@{name}`; `journalctl -u rookery@{name}` has the log"
            ),
            "sudo rookery setup".to_owned(),
        ),
        None => (
            format!("`rookery node --config {} --name {name}`", quoted(file)),
            format!("rookery setup --dir {}", quoted(file.parent().unwrap_or(file))),
        ),
    };
    let mut text = format!("\n  to start the node: {start}");
    if config.is_single() {
        let chosen = BackupDirectory::read(file).ok().flatten();
        let backups = quoted(&chosen.map_or_else(|| paths::backups_of(file), |it| it.path));
        text += &format!(
            "\n  if its data is lost or damaged: `{setup} --restore {backups}`, or with the address \
             of your bucket"
        );
    }
    text
}
