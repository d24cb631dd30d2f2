//! Nightly backup: chooses its bucket or directory, and tells the nodes.

use std::path::Path;

use rookery::admin::BackupBucket;

use super::{Options, directories};
use crate::cli::admin::{AdminClient, AdminOptions, earlier_version};
use crate::cli::backups::bucket::{self, access};
use crate::cli::backups::place::Place;
use crate::cli::backups::schedule;
use crate::cli::installation::backup_directory::BackupDirectory;
use crate::cli::installation::{config_file, paths, secret, service};
use crate::cli::{Failure, Outcome};

/// Destination that the command sets.
pub(super) enum Destination {
    Unchanged,
    /// The usual directory.
    Local,
    Directory(BackupDirectory),
    Bucket(BackupBucket),
}

/// Returns the bucket of a running cluster.
pub(super) async fn bucket_of(config: &Path) -> Option<BackupBucket> {
    let admin = AdminClient::connect(&AdminOptions::of_file(config)).await.ok()?;
    schedule::read(&admin).await.ok()??.bucket
}

/// Checks the destination of `--backup-to`. The key of a `known` bucket stays.
pub(super) async fn choose(
    options: &Options,
    config: &Path,
    known: Option<&BackupBucket>,
) -> Result<Destination, Failure> {
    let Some(given) = &options.backup_to else { return Ok(Destination::Unchanged) };
    let address = match Place::of(given.as_ref())? {
        Place::Bucket(address) => address,
        Place::Directory(_) if given == "local" => return Ok(Destination::Local),
        Place::Directory(dir) => return directory(&dir, config).map(Destination::Directory),
    };
    let key = known.map_or_else(secret, |known| known.key.clone());
    let access = access::resolve(&address, known, Some(key))?;
    bucket::check(&access, !options.dry_run).await?;
    let finding = if options.dry_run { "can be listed" } else { "can take backups" };
    options.tell(format!("ok  {} {finding}", access.url));
    Ok(Destination::Bucket(access))
}

fn directory(given: &Path, config: &Path) -> Result<BackupDirectory, Failure> {
    // A single word is more likely a mistyped `local` or the name of a bucket.
    if !given.exists() && given.components().count() == 1 {
        return Err(Failure::configuration(
            "--backup-to needs a directory such as /mnt/usb/rookery, a bucket such as \
             s3://BUCKET/FOLDER, or the word `local`",
        ));
    }
    let dir = directories::resolve("--backup-to", given, paths::root_of(config))?;
    directories::require_only_backups(&dir)?;
    Ok(BackupDirectory::at(dir))
}

/// Makes a directory, or else the usual one, the place for the local backups of this machine.
fn set_directory(options: &Options, config: &Path, chosen: Option<&BackupDirectory>) -> Outcome {
    let path = chosen.map(|chosen| chosen.path.as_path());
    path.map(paths::create_directory).transpose()?;
    paths::root_of(config).map(|root| service::permit_backups(root, path)).transpose()?;
    BackupDirectory::store(chosen, config)?;
    BackupDirectory::store_former(None, config)?;
    let Some(chosen) = chosen else { return Ok(()) };
    let disk = if chosen.shares_disk_with(&config_file::load(config)?.nodes[0].data) {
        "the disk of the data"
    } else if chosen.is_on_system_disk(config) {
        "the system disk"
    } else {
        return Ok(());
    };
    options.tell(format!(
        "warning: {} is on {disk}, and is lost with it\n  to do: if you meant another disk, mount it, \
         and repeat the command",
        chosen.path.display()
    ));
    Ok(())
}

/// Gives a restored server the former directory of its backups if it `can_reuse` it, and otherwise
/// only warns. The backups of a rehearsal must not displace the real ones.
pub(super) fn resume(
    options: &Options,
    config: &Path,
    former: &BackupDirectory,
    can_reuse: bool,
) -> Outcome {
    if options.backup_to.is_some() || BackupDirectory::read(config)?.is_some() {
        return Ok(());
    }
    if can_reuse && former.is_present() && directory(&former.path, config).is_ok() {
        options.tell(format!("ok  the backups go to {}, as before", former.path.display()));
        BackupDirectory::store_former(None, config)?;
        return BackupDirectory::store(Some(former), config);
    }
    options.tell(format!(
        "warning: the nightly backups stay on the system disk\n  to do: unless this is a rehearsal, \
         run `rookery setup --backup-to {}` when the server runs",
        paths::quoted(&former.path)
    ));
    BackupDirectory::store_former(Some(&former.path), config)
}

/// Sets a directory before the first start of the node. A bucket needs the running node.
pub(super) fn prepare(options: &Options, config: &Path, destination: &Destination) -> Outcome {
    let Destination::Directory(chosen) = destination else { return Ok(()) };
    set_directory(options, config, Some(chosen))?;
    local_line(config).map(|line| options.tell(line))
}

/// Returns the line about a nightly backup to this machine.
fn local_line(config: &Path) -> Result<String, Failure> {
    Ok(match BackupDirectory::read(config)? {
        Some(chosen) => format!(
            "ok  backup every night to {}; `rookery backup` makes one now",
            chosen.path.display()
        ),
        None => {
            "ok  backup every night to this disk; `rookery setup --backup-to URL` sets a bucket"
                .to_owned()
        }
    })
}

/// Sets the destination, and starts the watch if the server has a timer. Returns the key of a bucket
/// that was set or given up.
pub(super) async fn schedule(
    options: &Options,
    config: &Path,
    admin: &AdminClient,
    destination: Destination,
) -> Result<Option<String>, Failure> {
    let present = match (schedule::read(admin).await?, &destination) {
        (Some(present), _) => present,
        (None, Destination::Unchanged) => return Ok(None),
        (None, _) => return Err(earlier_version()),
    };
    let root = paths::root_of(config);
    root.map(service::update_units).transpose()?;
    match &destination {
        Destination::Directory(chosen) => set_directory(options, config, Some(chosen))?,
        Destination::Local => set_directory(options, config, None)?,
        Destination::Bucket(_) => BackupDirectory::store_former(None, config)?,
        Destination::Unchanged => {}
    }
    let bucket = match &destination {
        Destination::Unchanged if root.is_none() && present.since.is_none() => return Ok(None),
        Destination::Unchanged => present.bucket.clone(),
        Destination::Local | Destination::Directory(_) => None,
        Destination::Bucket(bucket) => Some(bucket.clone()),
    };
    let is_unchanged = matches!(destination, Destination::Unchanged);
    if !is_unchanged || present.since.is_none() {
        schedule::set(admin, bucket.clone()).await?;
    }
    options.tell(match &bucket {
        Some(bucket) if is_unchanged && present.paused => format!(
            "ok  backup every night to this disk. Nothing goes to the bucket, because this may be a \
             rehearsal. If this is the real server now: rookery setup --backup-to {}",
            bucket.url
        ),
        Some(bucket) => format!("ok  encrypted backup every night to {}; `rookery backup` makes one now", bucket.url),
        None => local_line(config)?,
    });
    if root.is_none() {
        options.tell("    this needs your own job that runs `rookery backup --nightly`: no timer was installed");
    }
    let bucket = match (destination, present.bucket) {
        (Destination::Bucket(new), None) if present.since.is_some() => {
            options.tell(
                "backups on the disks are no longer replaced: delete them once the bucket has one",
            );
            new
        }
        (Destination::Bucket(new), _) => new,
        (Destination::Local | Destination::Directory(_), Some(old)) => {
            options.tell(format!("the nodes have forgotten {} and its key", old.url));
            old
        }
        _ => return Ok(None),
    };
    options.tell(format!(
        "keep these two lines and the bucket's access key away from the server. Without them, nobody \
         can restore:\n  backup key: {}\n  rookery setup --restore '{}'",
        bucket.key,
        access::address(&bucket)
    ));
    Ok(Some(bucket.key))
}
