//! Listed files: reads the lists of a head, and moves the expiry dates of their files.

use std::collections::BTreeMap;
use std::sync::Arc;

use actors::files::FileId;
use actors::ids::Timestamp;
use futures_util::future::join_all;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};

use super::inventory::Inventory;
use super::{AT_ONCE, KEPT, SLACK};
use crate::api::{Code, Problem};
use crate::media::Media;
use crate::media::replication::download::Download;
use crate::media::replication::error::StoreError;
use crate::media::replication::lookup::{FileLocation, Search};

/// Contents of the lists that were read. Two successive heads share most lists.
pub(super) type ListCache = BTreeMap<FileId, Vec<u8>>;

/// Access to the files of backups at one moment.
pub(super) struct ListedFiles {
    media: Arc<Media>,
    pub(super) now: Timestamp,
}

impl ListedFiles {
    pub(super) fn new(media: &Arc<Media>) -> Self {
        Self { media: Arc::clone(media), now: (media.clock)() }
    }

    /// Reads a list, and all lists that it names.
    pub(super) async fn inventory(
        &self,
        list: FileId,
        cache: &mut ListCache,
    ) -> Result<Inventory, Problem> {
        let mut inventory = Inventory::new(list);
        while let Some(lists) = inventory.take_unread() {
            let mut uncached = Vec::new();
            for id in &lists {
                match cache.get(id) {
                    Some(content) => inventory.reserve(content.len() as u64)?,
                    None => uncached.push(*id),
                }
            }
            let searches = stream::iter(uncached).map(|id| self.find(id, u64::MAX));
            let found: Vec<_> = searches.buffer_unordered(AT_ONCE).try_collect().await?;
            let found: Vec<FileLocation> = found.into_iter().flatten().collect();
            inventory.reserve(found.iter().map(|list| list.stored.size).sum())?;
            let reads = stream::iter(found).map(read).buffer_unordered(AT_ONCE);
            cache.extend(reads.try_collect::<Vec<_>>().await?);
            for id in lists {
                match cache.get(&id) {
                    Some(content) => inventory.add_list(id, content)?,
                    None => inventory.lost.extend([id]),
                }
            }
        }
        Ok(inventory)
    }

    /// Finds a file. `None` if it is gone, blocked, or larger than `size`.
    pub(super) async fn find(
        &self,
        id: FileId,
        size: u64,
    ) -> Result<Option<FileLocation>, Problem> {
        match self.media.search(&id).await {
            Search::Found(found) => Ok(Some(found).filter(|found| found.stored.size <= size)),
            Search::Blocked | Search::Missing => Ok(None),
            // An absent node must not stop each backup that lists an expired photo.
            Search::Unknown if self.media.survey(&id).await == (None, true) => Ok(None),
            Search::Unknown => Err(unanswered()),
        }
    }

    /// Returns whether a file needs no later expiry date before the next renewal.
    pub(super) fn lasts(&self, file: &FileLocation) -> bool {
        file.stored.until >= self.now.after(KEPT)
    }

    /// Extends files, also after one has failed. Returns those that are gone.
    pub(super) async fn extend_all(
        &self,
        files: Vec<(FileId, u64)>,
    ) -> Result<Vec<FileId>, Problem> {
        let each =
            stream::iter(files).map(|(id, size)| async move { (id, self.extend(id, size).await) });
        let mut results = each.buffer_unordered(AT_ONCE);
        let (mut gone, mut failure) = (Vec::new(), None);
        while let Some((id, result)) = results.next().await {
            match result {
                Ok(()) => {}
                Err(problem) if problem.code() == Code::NotFound => gone.push(id),
                Err(problem) => failure = Some(problem),
            }
        }
        failure.map_or(Ok(gone), Err)
    }

    async fn extend(&self, id: FileId, size: u64) -> Result<(), Problem> {
        let found = self.find(id, size).await?.ok_or(StoreError::Missing)?;
        if self.lasts(&found) {
            return Ok(());
        }
        let until = self.now.after(KEPT + SLACK);
        self.media.keep_uploaders(&id, until).await?;
        // The first of `found.stores` can be the cache of this node, which keeps nothing.
        let mut stores = found.stores;
        for store in stores.iter_mut().filter(|store| store.node() == Some(self.media.me)) {
            *store = self.media.here();
        }
        let kept = join_all(stores.iter().map(|store| store.keep(&id, until))).await;
        // Nodes that did not answer learn the later date from the others.
        if kept.iter().any(Result::is_ok) { Ok(()) } else { Err(unanswered()) }
    }
}

pub(super) fn unanswered() -> Problem {
    Problem::new(Code::Unavailable, "a node with files of the backup does not answer; try again")
}

async fn read(list: FileLocation) -> Result<(FileId, Vec<u8>), Problem> {
    let (mut download, mut content) = (Download::new(&list, 0..list.stored.size), Vec::new());
    while let Some(piece) = download.next().await.map_err(|_| unanswered())? {
        content.extend_from_slice(&piece);
    }
    Ok((list.id, content))
}
