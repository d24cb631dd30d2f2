//! Census: counts the copies of all files of the cluster, and keeps the catalogue up to date.
//!
//! The census is independent of the repair, so a long copy never delays a count. A count reads only
//! the directories whose digests have changed. Equal digests stand for equal lists, so the
//! catalogue of this node usually replaces the lists of the others.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::time::Duration;

use super::catalogue::{self, Entries};
use super::repair::{NoAnswer, Peers, Summary};
use super::{CatalogueEntry, DIRECTORIES, Disk, FileId, FilesError, Stored, Tally};
use crate::ids::{NodeId, Timestamp};

/// Time before missing copies are counted a second time. The storage nodes of a new file complete
/// it at slightly different moments.
const CONFIRM_AFTER: Duration = Duration::from_millis(250);

/// Census of one node.
pub struct Census<P> {
    me: NodeId,
    disk: Disk,
    peers: P,
    /// Last result of each directory.
    counted: Vec<DirectoryCount>,
}

/// Result of a census.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Count {
    /// Nodes that have answered, including this one. Only their copies count.
    pub nodes: Vec<NodeId>,
    /// Files that are neither expired nor blocked, without the lost ones that were forgotten.
    pub tally: Tally,
}

/// Reason why a census has no result.
#[derive(Debug, thiserror::Error)]
pub enum CensusError {
    /// The files of this node cannot be read.
    #[error(transparent)]
    Disk(#[from] FilesError),
    /// Another node has failed during the census.
    #[error(transparent)]
    Node(#[from] NoAnswer),
}

/// Result of one directory.
#[derive(Debug, Clone, Default)]
struct DirectoryCount {
    digests: Vec<Digests>,
    /// Earliest expiry date of the files.
    earliest: Option<Timestamp>,
    tally: Tally,
    without_copy: Vec<(FileId, Stored)>,
    /// Files without a copy whose loss an operator has accepted.
    forgotten: Vec<(FileId, Stored)>,
}

/// Digests of one directory on one node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Digests {
    node: NodeId,
    copies: u64,
    catalogue: u64,
}

/// Description of each file, and the nodes that have a copy.
type Files = BTreeMap<FileId, (CatalogueEntry, Vec<NodeId>)>;

impl<P: Peers> Census<P> {
    /// Prepares the census of node `me`.
    pub fn new(me: NodeId, disk: Disk, peers: P) -> Self {
        Self { me, disk, peers, counted: vec![DirectoryCount::default(); usize::from(DIRECTORIES)] }
    }

    /// Counts the copies on this node, and on those of `others` that answer.
    pub async fn count(&mut self, others: &[NodeId]) -> Result<Count, CensusError> {
        let (summaries, copies) = (self.summaries(others).await?, self.peers.copies());
        let mut doubtful = Vec::new();
        for prefix in 0..DIRECTORIES {
            let has_changed = self.update(prefix, &summaries).await?;
            let tally = &self.counted[usize::from(prefix)].tally;
            if has_changed && tally.files(|holders| holders.len() < copies) > 0 {
                doubtful.push(prefix);
            }
        }
        if !doubtful.is_empty() {
            tokio::time::sleep(CONFIRM_AFTER).await;
            let later = self.summaries(others).await?;
            if !later.keys().eq(summaries.keys()) {
                return Err(NoAnswer.into());
            }
            for prefix in doubtful {
                self.update(prefix, &later).await?;
            }
        }
        let mut tally = Tally::default();
        self.counted.iter().for_each(|counted| tally.extend(&counted.tally));
        Ok(Count { nodes: summaries.into_keys().collect(), tally })
    }

    /// Returns the files of which the last count has found no copy.
    pub fn without_copy(&self) -> impl Iterator<Item = &(FileId, Stored)> {
        self.counted.iter().flat_map(|counted| &counted.without_copy)
    }

    /// Returns the files without a copy that the last count has left out, because of `forget`.
    pub fn forgotten(&self) -> impl Iterator<Item = &(FileId, Stored)> {
        self.counted.iter().flat_map(|counted| &counted.forgotten)
    }

    /// Leaves the files without a copy out of later counts. The other nodes learn this with their
    /// next count.
    pub async fn forget(&self) -> Result<(), FilesError> {
        let forgotten =
            |&(id, stored): &(FileId, Stored)| (id, CatalogueEntry { stored, is_forgotten: true });
        for (prefix, counted) in (0..).zip(&self.counted) {
            let entries: Entries = counted.without_copy.iter().map(forgotten).collect();
            if !entries.is_empty() {
                self.disk.update_catalogue(prefix, entries, Timestamp(0)).await?;
            }
        }
        Ok(())
    }

    async fn summaries(&self, others: &[NodeId]) -> Result<BTreeMap<NodeId, Summary>, FilesError> {
        let mut summaries = BTreeMap::from([(self.me, self.disk.summary().await?)]);
        for node in others {
            // `Count::nodes` reports a missing answer.
            let summary = self.peers.summary(*node).await.ok().filter(Summary::is_valid);
            summaries.extend(summary.map(|summary| (*node, summary)));
        }
        Ok(summaries)
    }

    /// Counts a directory again if it has changed. Returns whether it had.
    async fn update(
        &mut self,
        prefix: u16,
        summaries: &BTreeMap<NodeId, Summary>,
    ) -> Result<bool, CensusError> {
        let at = usize::from(prefix);
        let of_node = |(node, summary): (&NodeId, &Summary)| Digests {
            node: *node,
            copies: summary.digests[at],
            catalogue: summary.catalogue.get(at).copied().unwrap_or_default(),
        };
        let digests = summaries.iter().map(of_node);
        let digests: Vec<Digests> =
            digests.filter(|it| it.copies != 0 || it.catalogue != 0).collect();
        let last = &self.counted[at];
        if last.digests == digests && last.earliest.is_none_or(|until| until >= self.peers.now()) {
            return Ok(false);
        }
        let (mut files, now) = (self.files(prefix, &digests).await?, self.peers.now());
        files.retain(|_, (known, _)| !known.stored.has_expired(now));
        let entries = files.iter().map(|(id, (known, _))| (*id, *known)).collect();
        if let Err(error) = self.disk.update_catalogue(prefix, entries, now).await {
            // The count is right without the catalogue.
            tracing::warn!(%error, "catalogue of the files not updated");
        }
        self.counted[at] = DirectoryCount::of(files, digests);
        Ok(true)
    }

    /// Returns the files of a directory that any node has or knows.
    async fn files(&self, prefix: u16, digests: &[Digests]) -> Result<Files, CensusError> {
        let own = self.disk.known(prefix).await?;
        let now = self.peers.now();
        let kept = own.iter().filter(|(_, it)| !it.stored.has_expired(now)).copied().collect();
        let mut lists =
            BTreeMap::from([Vec::new(), kept, own].map(|list| (catalogue::digest(&list), list)));
        let mut holders: BTreeMap<FileId, Vec<NodeId>> = BTreeMap::new();
        for &Digests { node, copies, catalogue } in digests {
            if let Entry::Vacant(list) = lists.entry(copies) {
                list.insert(self.copies_on(node, prefix).await?);
            }
            for (id, _) in lists[&copies].iter().filter(|(_, it)| !it.stored.is_tombstone()) {
                holders.entry(*id).or_default().push(node);
            }
            if node != self.me && !lists.contains_key(&catalogue) {
                lists.insert(catalogue, self.peers.known(node, prefix).await?);
            }
        }
        let mut files = Files::new();
        for (id, known) in lists.into_values().flatten().filter(|(id, _)| id.prefix() == prefix) {
            let new = || (known, holders.remove(&id).unwrap_or_default());
            let (merged, _) = files.entry(id).or_insert_with(new);
            *merged = merged.merged(known);
        }
        Ok(files)
    }

    async fn copies_on(&self, node: NodeId, prefix: u16) -> Result<Entries, CensusError> {
        let list = match node == self.me {
            true => self.disk.list(prefix).await?,
            false => self.peers.list(node, prefix).await?,
        };
        Ok(list.into_iter().map(|(id, stored)| (id, stored.into())).collect())
    }
}

impl DirectoryCount {
    fn of(files: Files, digests: Vec<Digests>) -> Self {
        let mut counted = Self { digests, ..Self::default() };
        for (id, (CatalogueEntry { stored, is_forgotten }, holders)) in files {
            if stored.blocked {
                continue;
            }
            counted.earliest = counted.earliest.into_iter().chain([stored.until]).min();
            match (holders.is_empty(), is_forgotten) {
                (true, true) => {
                    counted.forgotten.push((id, stored));
                    continue;
                }
                (true, false) => counted.without_copy.push((id, stored)),
                (false, _) => {}
            }
            counted.tally.add(holders, 1);
        }
        counted
    }
}
