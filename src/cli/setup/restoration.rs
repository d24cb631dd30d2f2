//! Restoration: `rookery setup --restore`, which brings a lost or damaged server back as a
//! cluster of one.

use std::collections::BTreeMap;
use std::path::Path;

use actors::archive::{self, Snapshot};
use actors::store::Identity;
use rookery::admin::BackupBucket;
use rookery::config::Config;
use toml_edit::value;

use super::configuration::{Membership, parse};
use super::former_data::{Placement, Search};
use super::{Configuration, Layout, Options, address, nightly_backup, old_data, settings};
use crate::cli::backups::locations::Locations;
use crate::cli::backups::source::Source;
use crate::cli::backups::{restore, snapshots};
use crate::cli::installation::backup_directory::BackupDirectory;
use crate::cli::installation::domain::Domain;
use crate::cli::installation::{config_file, data_mark, last_error, paths, service};
use crate::cli::{Failure, Outcome};

/// File beside the configuration that describes the restored backup.
const MARK: &str = "restored-backup";
/// End of that file, if only the configuration was restored.
const ONLY_CONFIGURATION: &str = ", only the configuration";

/// Backup that the command restores.
pub(super) struct Restoration {
    source: Source,
    backup: Snapshot,
    /// Saved configuration, with its text.
    saved: (Config, String),
    locations: Option<Locations>,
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
            archive::check_level(&backup)?;
            let locations = match Locations::read(&backup.dir) {
                Err(_) if options.without_damaged_files => None,
                read => read?,
            };
            Ok((backup.config()?, locations, backup))
        };
        let (text, locations, backup) = read.await.map_err(|failure| source.explained(failure))?;
        let text = text.and_then(|text| String::from_utf8(text).ok());
        let text = text.ok_or_else(|| by_hand("this backup has no configuration"))?;
        let config = Config::parse("the saved configuration", &text)
            .map_err(|it| by_hand(&it.to_string()))?;
        options.tell(format!("ok  found {}", snapshots::summary(&backup.contents)));
        Ok(Some(Self { source, backup, saved: (config, text), locations }))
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
    pub(super) fn bytes_for(&self, configuration: &Configuration) -> u64 {
        let is_needed = !configuration.keeps_data
            && !archive::is_interrupted(&configuration.node().data)
            && self.saved.0.media.bucket.is_none();
        self.backup.contents.files.filter(|_| is_needed).map_or(0, |files| files.bytes)
    }

    /// Returns the configuration of an earlier attempt, or the saved one for this machine.
    pub(super) fn configuration(
        &self,
        found: Option<Configuration>,
        options: &Options,
        layout: &Layout,
    ) -> Result<Configuration, Failure> {
        let configuration = match found {
            Some(found) => self.accept(found, options, layout)?,
            None => self.compose(options, layout)?,
        };
        if !configuration.keeps_data {
            let refusal = restore::refuse_loss(&self.backup, options.incomplete);
            refusal.map_err(|failure| self.source.explained(failure))?;
        }
        Ok(configuration)
    }

    /// Checks the whole backup, and then writes the configuration and the data.
    pub(super) async fn write(
        &self,
        options: &Options,
        layout: &Layout,
        configuration: &Configuration,
    ) -> Outcome {
        if configuration.keeps_data {
            return self.write_configuration(options, layout, configuration);
        }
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
            self.store(options, layout, configuration)?;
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

    /// Accepts the configuration on this machine, if it is that of the saved server.
    fn accept(
        &self,
        mut found: Configuration,
        options: &Options,
        layout: &Layout,
    ) -> Result<Configuration, Failure> {
        let (file, data) = (layout.config.display(), &found.node().data);
        if !found.config.cluster.peers.is_empty() {
            return Err(Failure::configuration(format!(
                "this machine is one of several, and each restored one would become a separate server\n  \
                 to do: on every machine, stop the node, and move {file} and its data away. Repeat this \
                 command on one machine. The others join with `rookery nodes invite`"
            )));
        }
        if !shares_secret(&found.config, &self.saved.0) && !self.is_saved_directory(data) {
            return Err(Failure::configuration(format!(
                "this machine has another server\n  to do: stop its node, move {file} and {} away, and \
                 repeat the command. If it is the same server with all its secrets replaced, keep that \
                 file, and use `rookery restore`",
                data.display()
            )));
        }
        let has_data = found.former_data.is_none() && data_mark::has_data(data);
        if options.keep_data && !has_data {
            return Err(Failure::configuration(format!(
                "{file} exists, and names no data to keep in {}\n  to do: mount the disk of the data. If \
                 the data has moved, run `rookery setup --data DIR`. To restore the backup, leave out \
                 --keep-data",
                data.display()
            )));
        }
        let mark = std::fs::read_to_string(layout.config.with_file_name(MARK));
        let is_repeated = mark.is_ok_and(|mark| mark == self.mark_of_kept_data());
        let has_failed = last_error::read(&found.config).is_some();
        found.keeps_data =
            options.keep_data || is_repeated && has_data && !has_failed && !options.yes;
        Ok(found)
    }

    /// Returns whether the backup was made from this data directory.
    fn is_saved_directory(&self, data: &Path) -> bool {
        let recorded = self.locations.as_ref().and_then(|it| it.data.as_ref());
        let identity = Identity::read(data).ok().flatten();
        recorded.zip(identity).is_some_and(|(it, found)| it.store_id == found.store_id.to_string())
    }

    /// Composes the saved configuration for a machine that has none.
    fn compose(&self, options: &Options, layout: &Layout) -> Result<Configuration, Failure> {
        let ((saved, text), locations) = (&self.saved, self.locations.as_ref());
        let new =
            Configuration::adapt(text, BTreeMap::new(), &Membership::SINGLE, options, layout)?;
        let (node, time) = (&saved.nodes[0], self.backup.contents.time);
        let data = match (Search { saved, node, locations, time, options, layout }).place()? {
            Placement::Keep(data) => data,
            Placement::Restore(data) => {
                return new.edit(|file| file["node"][0]["data"] = value(&*data.to_string_lossy()));
            }
        };
        // This is the same machine, so its addresses stay, except those that an option names.
        let moved = options.address.and_then(|address| address::changed(text, node, address));
        let mut former = parse(moved.as_ref().unwrap_or(text))?;
        settings::set_ports(options, saved, &mut former)?;
        let has_same_front = new.is_behind_proxy() == saved.is_behind_proxy();
        let mut new = new.edit(|file| {
            if has_same_front {
                file["node"] = former["node"].clone();
            }
            file["node"][0]["name"] = value(&node.name);
            file["node"][0]["data"] = value(&*data.to_string_lossy());
        })?;
        new.keeps_data = true;
        Ok(new)
    }

    /// Restores the files of the system disk, and leaves the data as it is.
    fn write_configuration(
        &self,
        options: &Options,
        layout: &Layout,
        configuration: &Configuration,
    ) -> Outcome {
        let data = configuration.node().data.display();
        if !configuration.is_new() {
            options.tell(format!("ok  kept the data in {data}; --yes restores the backup instead"));
            return Ok(());
        }
        let mark = self.mark_of_kept_data();
        paths::write(&layout.config.with_file_name(MARK), mark.as_bytes(), 0o600)?;
        self.store(options, layout, configuration)?;
        let config = config_file::load(&layout.config)?;
        data_mark::record(&config)?;
        options.tell(format!("ok  kept the data in {data}, and restored only the configuration"));
        options
            .tell("    repeat your changes of cluster.toml since the backup, such as new secrets");
        let notes = restore::write_audit_logs(&self.backup, &config);
        notes.iter().for_each(|note| options.tell(format!("    {note}")));
        Ok(())
    }

    /// Writes the configuration. A new one also gets the former directory of the backups.
    fn store(&self, options: &Options, layout: &Layout, configuration: &Configuration) -> Outcome {
        if let Some(former) = self.former_backups(layout).filter(|_| configuration.is_new()) {
            // A source that is only a guess can be a copy, which the nightly backup would prune.
            let can_reuse = configuration.keeps_data && self.locations.is_some();
            nightly_backup::resume(options, &layout.config, &former, can_reuse)?;
        }
        configuration.store(options, layout)
    }

    /// Returns the directory that had the backups, unless it is the usual one or a bucket. For a
    /// backup without that record, it is the source, if that is on another disk.
    fn former_backups(&self, layout: &Layout) -> Option<BackupDirectory> {
        match &self.locations {
            _ if self.source.access().is_some() => None,
            Some(locations) => locations.backups.clone(),
            None => {
                let dir = self.backup.dir.canonicalize().ok()?.parent()?.to_owned();
                let source = BackupDirectory::at(dir);
                (!source.is_on_system_disk(&layout.backups)).then_some(source)
            }
        }
    }

    fn mark_of_kept_data(&self) -> String {
        snapshots::summary(&self.backup.contents) + ONLY_CONFIGURATION
    }
}

/// Returns whether two configurations have a secret in common. An operator can replace any of them,
/// but two servers share none.
fn shares_secret(one: &Config, other: &Config) -> bool {
    let all = |Config { cluster, auth, admin, .. }: &Config| -> Vec<_> {
        let always = [&cluster.cookie, &auth.token_secret];
        always.into_iter().chain(&auth.old_secrets).chain(&admin.token).cloned().collect()
    };
    let others = all(other);
    all(one).iter().any(|secret| others.contains(secret))
}
