//! Restoration: `rookery setup --restore`, which brings a lost or damaged server back as a
//! cluster of one.

use std::collections::BTreeMap;

use actors::archive::{self, Snapshot};
use rookery::admin::BackupBucket;
use rookery::config::{Config, Node};

use super::configuration::Membership;
use super::{Configuration, Layout, Options, old_data};
use crate::cli::backups::source::Source;
use crate::cli::backups::{restore, snapshots};
use crate::cli::installation::domain::Domain;
use crate::cli::installation::{data_mark, last_error, paths, service};
use crate::cli::{Failure, Outcome};

/// File beside the configuration that describes the restored backup.
const MARK: &str = "restored-backup";

/// Backup that the command restores.
pub(super) struct Restoration {
    source: Source,
    backup: Snapshot,
    /// Saved configuration, with its text.
    saved: (Config, String),
}

fn by_hand(why: &str) -> Failure {
    Failure::configuration(format!(
        "{why}\n  to do: use `rookery restore`: see docs/operate/backup.md"
    ))
}

impl Restoration {
    /// Opens the newest backup of `--restore`.
    pub(super) async fn open(options: &Options) -> Result<Option<Self>, Failure> {
        let Some(place) = &options.restore else { return Ok(None) };
        let source = Source::open(place, None).await?;
        let read = async {
            let backup = source.newest().await?;
            restore::refuse_loss(&backup, options.incomplete)?;
            Ok((backup.config()?, backup))
        };
        let (text, backup) = read.await.map_err(|failure| source.explained(failure))?;
        let text = text.and_then(|text| String::from_utf8(text).ok());
        let text = text.ok_or_else(|| by_hand("this backup has no configuration"))?;
        let config = Config::parse("the saved configuration", &text)
            .map_err(|it| by_hand(&it.to_string()))?;
        options.tell(format!("ok  found {}", snapshots::summary(&backup.contents)));
        Ok(Some(Self { source, backup, saved: (config, text) }))
    }

    /// Returns the domain of the saved server.
    pub(super) fn domain(&self, options: &Options) -> Result<Domain, Failure> {
        let (config, _) = &self.saved;
        if config.tls.is_some() && !options.behind_proxy {
            return Err(by_hand("this backup lacks the certificate of its [tls] section"));
        }
        let urls = config.nodes.iter().filter(|node| node.url.starts_with("https://"));
        let all: Vec<Domain> = urls.filter_map(|node| node.url.parse().ok()).collect();
        let first = all
            .first()
            .ok_or_else(|| by_hand("this backup is not from a server with a domain and https"))?;
        match options.given.as_ref() {
            Some(given) if !all.contains(given) => Err(Failure::configuration(format!(
                "this backup is for {}\n  to do: restore it under that name. Then see \"Change the domain\" \
                 in docs/operate/first-server.md",
                first.url()
            ))),
            given => Ok(given.unwrap_or(first).clone()),
        }
    }

    pub(super) fn bucket(&self) -> Option<BackupBucket> {
        self.source.access().cloned()
    }

    /// Returns the size of the files that the data directory of a node still lacks, in bytes.
    pub(super) fn bytes_for(&self, node: &Node) -> u64 {
        let is_needed = !archive::is_interrupted(&node.data) && self.saved.0.media.bucket.is_none();
        self.backup.contents.files.filter(|_| is_needed).map_or(0, |files| files.bytes)
    }

    /// Returns the configuration of an earlier attempt, or the saved one for this machine.
    pub(super) fn configuration(
        &self,
        found: Option<Configuration>,
        options: &Options,
        layout: &Layout,
    ) -> Result<Configuration, Failure> {
        let (saved, text) = &self.saved;
        match found {
            None => {
                Configuration::adapt(text, BTreeMap::new(), &Membership::SINGLE, options, layout)
            }
            Some(found) if !found.config.cluster.peers.is_empty() => {
                Err(Failure::configuration(format!(
                    "this machine is one of several, and each restored one would become a separate server\n  \
                 to do: on every machine, stop the node, and move {} and its data away. Repeat this \
                 command on one machine. The others join with `rookery nodes invite`",
                    layout.config.display()
                )))
            }
            Some(found) if found.config.auth.token_secret == saved.auth.token_secret => Ok(found),
            Some(found) => Err(Failure::configuration(format!(
                "this machine has another server\n  to do: stop its node, move {} and {} away, and \
                 repeat the command",
                layout.config.display(),
                found.node().data.display()
            ))),
        }
    }

    /// Checks the whole backup, and then writes the configuration and the data.
    pub(super) async fn write(
        &self,
        options: &Options,
        layout: &Layout,
        configuration: &Configuration,
    ) -> Outcome {
        let (node, data) = (configuration.node(), &configuration.node().data);
        let (mark, summary) =
            (layout.config.with_file_name(MARK), snapshots::summary(&self.backup.contents));
        let is_repeated = std::fs::read_to_string(&mark).is_ok_and(|restored| restored == summary);
        // A damaged directory is replaced like any other.
        let is_restored = archive::is_restored(data).unwrap_or(false);
        let has_failed = last_error::read(&configuration.config).is_some();
        if is_repeated && is_restored && !has_failed && !options.yes {
            options
                .tell("ok  kept the data, which comes from this backup; --yes restores it again");
            return Ok(());
        }
        data_mark::require_disk(&configuration.config)?;
        configuration.former_data.as_deref().map(old_data::require_stopped).transpose()?;
        let has_old_data =
            old_data::exists(data) && !(is_repeated && archive::is_interrupted(data));
        if has_old_data {
            old_data::ask(options, layout, node)?;
        }
        let steps = async {
            self.source.verify(&self.backup, options.without_damaged_files).await?;
            options.tell("ok  the backup is checked");
            if has_old_data {
                old_data::set_aside(options, layout, node)?;
            } else if layout.root.is_some() && !configuration.is_new() {
                // A node without its data restarts every few seconds. The unit can be missing.
                let _not_installed = service::stop(&node.name);
            }
            configuration.store(options, layout)?;
            paths::write(&mark, summary.as_bytes(), 0o600)?;
            if layout.root.is_some() {
                service::take_over(data)?;
            }
            restore::only_node(
                &self.source,
                &self.backup,
                &layout.config,
                options.without_damaged_files,
            )
            .await
        };
        let notes = steps.await.map_err(|failure| self.source.explained(failure))?;
        options.tell(format!("ok  restored to {}", data.display()));
        notes.iter().for_each(|note| options.tell(format!("    {note}")));
        options.tell(format!(
            "    unless this is a rehearsal: lead {} to this machine only, and no longer to the lost ones",
            options.domain.name
        ));
        Ok(())
    }
}
