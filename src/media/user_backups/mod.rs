//! Backups of users: checks the files that a head lists, and keeps them while no device is online.
//!
//! Promises  until a head is due, its files have at least 40 days left. So they also outlast the 30
//!           days of a replaced head.
//! Never     deletes a file, or counts references. A file that no head lists simply expires.
//! Fails by  leaving the head due, which is replicated. Any node can repeat a renewal.

mod files;
mod inventory;
mod renewal;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use actors::files::FileId;
use actors::router::Router;
use futures_util::{StreamExt as _, stream};
use tokio::runtime::Handle;
use tokio::time::timeout;

use super::Media;
use crate::accounts::Pending;
use crate::api::{BackupFiles, CheckedFiles, Code, Problem};
use crate::config;
use files::{ListCache, ListedFiles, unanswered};
use inventory::{Inventory, Listed};
use renewal::Renewal;

/// Minimum time that a file has left when it is first listed, and after each renewal.
const KEPT: Duration = Duration::from_hours(60 * 24);
/// Further time that an extended file gets, so that repetitions and other backups skip it.
const SLACK: Duration = Duration::from_hours(24);
/// Time between two renewals of a head.
const RENEW_AFTER: Duration = Duration::from_hours(20 * 24);
/// Maximum number of files of a head that are handled at the same time.
const AT_ONCE: usize = 16;
/// Maximum time for the lists and the required files of a new head.
const CHECK_WITHIN: Duration = Duration::from_secs(30);
/// Maximum time for each step of a request that a renewal can finish instead.
const OPTIONAL_WITHIN: Duration = Duration::from_secs(2);

/// Checks the files of new heads, on the threads of the media service.
struct Checker {
    media: Arc<Media>,
    threads: Handle,
    bytes_max: u64,
}

impl BackupFiles for Checker {
    fn check(
        &self,
        list: FileId,
        previous: Option<FileId>,
    ) -> Pending<'_, Result<CheckedFiles, Problem>> {
        let work = check(ListedFiles::new(&self.media), list, previous, self.bytes_max);
        let done = self.within(CHECK_WITHIN, Box::pin(work));
        Box::pin(async { done.await.ok_or_else(unanswered)? })
    }

    fn extend(&self, files: Vec<(FileId, u64)>) -> Pending<'_, bool> {
        let listed = ListedFiles::new(&self.media);
        let work = async move { listed.extend_all(files).await.is_ok() };
        let done = self.within(OPTIONAL_WITHIN, Box::pin(work));
        Box::pin(async { done.await == Some(true) })
    }
}

impl Checker {
    /// Runs work that ends with its time or with its request.
    async fn within<T: Send + 'static>(
        &self,
        time: Duration,
        work: Pending<'static, T>,
    ) -> Option<T> {
        let mut task = tokio::task::JoinSet::new();
        task.spawn_on(work, &self.threads);
        timeout(time, task.join_next()).await.ok()??.ok()
    }
}

/// Serves the HTTP API and renews due heads, until the threads end.
pub(super) fn start(
    media: &Arc<Media>,
    threads: &Handle,
    router: Router,
    settings: config::Backup,
) {
    let bytes_max = settings.bytes_max;
    let checker =
        Arc::new(Checker { media: Arc::clone(media), threads: threads.clone(), bytes_max });
    media.api.backup_files.get_or_init(|| Arc::<Checker>::downgrade(&checker));
    if settings.enabled || settings.keep {
        let renewal = Renewal { media: Arc::clone(media), router };
        threads.spawn(async move {
            // A node accepts heads only while it renews them.
            let _checker = checker;
            renewal.run().await;
        });
    }
}

async fn check(
    files: ListedFiles,
    list: FileId,
    previous: Option<FileId>,
    bytes_max: u64,
) -> Result<CheckedFiles, Problem> {
    let mut cache = ListCache::new();
    let new = files.inventory(list, &mut cache).await?;
    let bytes = new.bytes();
    if bytes > bytes_max {
        let detail = format!(
            "the backup has {bytes} bytes, and {bytes_max} are allowed (`backup.mib_per_user`); \
             leave older files out"
        );
        return Err(Problem::new(Code::TooLarge, detail).limit("backup_bytes"));
    }
    let old = match previous {
        Some(list) => files.inventory(list, &mut cache).await?,
        None => Inventory::default(),
    };
    if let Some(id) = new.lost.difference(&old.lost).next() {
        return Err(not_stored(*id));
    }
    let mut added = new.files;
    added.retain(|id, file| old.files.get(id) != Some(&*file));
    let (mut required, mut optional): (BTreeMap<_, _>, _) =
        added.into_iter().partition(|(_, file)| file.is_required);
    let mut missing = Vec::new();
    remove_settled(&files, &mut required, &mut missing).await?;
    if let Some(id) = missing.first() {
        return Err(not_stored(*id));
    }
    let _rest_is_extended =
        timeout(OPTIONAL_WITHIN, remove_settled(&files, &mut optional, &mut missing)).await;
    missing.extend(new.lost);
    let to_extend =
        required.into_iter().chain(optional).map(|(id, file)| (id, file.size)).collect();
    Ok(CheckedFiles { bytes, missing, to_extend, renew_at: files.now.after(RENEW_AFTER) })
}

/// Removes the files from `open` that last long enough, or are missing.
async fn remove_settled(
    files: &ListedFiles,
    open: &mut BTreeMap<FileId, Listed>,
    missing: &mut Vec<FileId>,
) -> Result<(), Problem> {
    let search =
        |(id, file): (FileId, Listed)| async move { (id, files.find(id, file.size).await) };
    let mut results = stream::iter(open.clone()).map(search).buffer_unordered(AT_ONCE);
    while let Some((id, found)) = results.next().await {
        let found = found?;
        if found.is_none() {
            missing.push(id);
        }
        if found.is_none_or(|found| files.lasts(&found)) {
            open.remove(&id);
        }
    }
    Ok(())
}

fn not_stored(id: FileId) -> Problem {
    let must = format!("lists the file {id}, which is not stored or is larger; upload it first");
    Problem::field("head", &must).because("missing")
}
