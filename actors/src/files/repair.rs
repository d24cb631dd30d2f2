//! Repair: brings each file to its storage nodes, and deletes expired and surplus copies.
//!
//! Each node compares its directories with those of the others, and copies the files that it lacks.
//! It never changes another node's files. `rules` makes the decisions.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use tokio::sync::Notify;

use super::directory_digest::Directory;
use super::pace::Pace;
use super::rules::{Action, Member, View};
use super::scrub::Scrubber;
use super::{
    BLOCK_BYTES, DIRECTORIES, Disk, Entries, FileId, FilesError, Plan, Stored, UploadName,
};
use crate::clock;
use crate::ids::{NodeId, Timestamp};
use crate::placement::FileLayout;

/// Time between two searches for abandoned uploads.
const CLEAN_EVERY: Duration = Duration::from_secs(60 * 60);

/// Other nodes of the cluster. Each call must end after a limited time.
pub trait Peers: Send + Sync {
    /// Returns all other nodes, also those that are not reachable.
    fn nodes(&self) -> Vec<NodeId>;

    /// Returns whether a node, which can be this one, leaves the cluster. Its files move to others.
    fn is_leaving(&self, _node: NodeId) -> bool {
        false
    }

    /// Returns the number of nodes that should store each file.
    fn copies(&self) -> usize;

    /// Returns the placement under the present cluster map.
    fn layout(&self) -> Arc<FileLayout> {
        Arc::default()
    }

    /// Returns the time that decides about deletions. Until it is known, returns 0.
    fn now(&self) -> Timestamp;

    /// Calls `Disk::summary` on another node.
    fn summary(&self, node: NodeId) -> impl Future<Output = Result<Summary, NoAnswer>> + Send;

    /// Calls `Disk::list` on another node.
    fn list(
        &self,
        node: NodeId,
        directory: u16,
    ) -> impl Future<Output = Result<Vec<(FileId, Stored)>, NoAnswer>> + Send;

    /// Calls `Disk::known` on another node.
    fn known(
        &self,
        node: NodeId,
        directory: u16,
    ) -> impl Future<Output = Result<Entries, NoAnswer>> + Send;

    /// Calls `Disk::read` on another node, for at most 1 MiB.
    fn read(
        &self,
        node: NodeId,
        id: FileId,
        from: u64,
        length: usize,
    ) -> impl Future<Output = Result<Bytes, NoAnswer>> + Send;
}

/// Another node did not answer, or answered with an error.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("the other node did not answer, or answered with an error")]
pub struct NoAnswer;

/// Summary of the files of one node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Summary {
    /// Digest of each directory.
    pub digests: Vec<u64>,
    /// Whether the node accepts new files.
    pub has_space: bool,
    /// Digest of each directory of the catalogue. Empty for a node of an earlier version.
    #[serde(default)]
    pub catalogue: Vec<u64>,
}

impl Summary {
    /// Returns whether the summary has a digest for each directory.
    pub(super) fn is_valid(&self) -> bool {
        self.digests.len() == usize::from(DIRECTORIES)
    }
}

/// Settings of the repair.
#[derive(Debug, Clone, Copy)]
pub struct RepairOptions {
    /// Time without an answer after which other nodes replace the copies of a node.
    pub patience: Duration,
    /// Pause between two comparisons with the other nodes.
    pub pause: Duration,
    /// Maximum speed of copies and checks, in bytes per second.
    pub bytes_per_second: u64,
    /// Time in which all files are read and checked once.
    pub check_period: Duration,
}

impl Default for RepairOptions {
    fn default() -> Self {
        Self {
            patience: Duration::from_secs(10 * 60),
            pause: Duration::from_secs(20),
            bytes_per_second: 20 * 1024 * 1024,
            check_period: Duration::from_secs(30 * 24 * 60 * 60),
        }
    }
}

/// Counts for metrics.
#[derive(Debug, Default)]
pub struct RepairCounts {
    repaired: AtomicU64,
}

/// Repair of one node.
pub struct Repair<P> {
    me: NodeId,
    disk: Disk,
    peers: Arc<P>,
    options: RepairOptions,
    /// Last answer of each node, or the start of this one. Also whether it had free space.
    seen: BTreeMap<NodeId, (Instant, bool)>,
    pace: Arc<Pace>,
    counts: Arc<RepairCounts>,
    trigger: Arc<Notify>,
}

/// State of the cluster in one round.
struct Round {
    members: Vec<Member>,
    /// Number of nodes that store each file.
    copies: usize,
    layout: Arc<FileLayout>,
    now: Timestamp,
    /// Summaries of the reachable nodes, and of this one.
    summaries: BTreeMap<NodeId, Summary>,
}

/// Result of one round.
#[derive(Default)]
struct Findings {
    /// First error. A full disk or an unreadable file must not prevent the work on other files.
    error: Option<FilesError>,
}

impl Findings {
    /// Notes an error. Returns it if no further work is possible.
    fn note(&mut self, result: Result<(), FilesError>) -> Result<(), FilesError> {
        match result {
            Err(FilesError::Stopped) => return Err(FilesError::Stopped),
            Err(error) => {
                self.error.get_or_insert(error);
            }
            Ok(()) => {}
        }
        Ok(())
    }
}

impl RepairCounts {
    /// Returns the number of files that this node has copied from others since the start.
    #[must_use]
    pub fn repaired(&self) -> u64 {
        self.repaired.load(Ordering::Relaxed)
    }
}

impl<P: Peers> Repair<P> {
    /// Prepares the repair of node `me`.
    pub fn new(me: NodeId, disk: Disk, peers: P, options: RepairOptions) -> Self {
        let pace = Arc::new(Pace::new(options.bytes_per_second));
        let (peers, counts, trigger) = (Arc::new(peers), Arc::default(), Arc::default());
        Self { me, disk, peers, options, seen: BTreeMap::new(), pace, counts, trigger }
    }

    /// Returns the counts, which `run` keeps up to date.
    #[must_use]
    pub fn counts(&self) -> Arc<RepairCounts> {
        Arc::clone(&self.counts)
    }

    /// Returns a signal that ends the pause before the next comparison.
    #[must_use]
    pub fn trigger(&self) -> Arc<Notify> {
        Arc::clone(&self.trigger)
    }

    /// Compares, copies, checks and cleans until the future is dropped.
    pub async fn run(mut self) {
        let (disk, peers, pause) = (self.disk.clone(), Arc::clone(&self.peers), self.options.pause);
        let mut checks =
            Scrubber::new(disk.clone(), Arc::clone(&self.pace), self.options.check_period);
        let compare = async {
            loop {
                report(self.round(clock::monotonic()).await);
                let _triggered_or_due = tokio::time::timeout(pause, self.trigger.notified()).await;
            }
        };
        let check = async {
            let mut cleaned = None;
            loop {
                report(checks.due().await);
                report(disk.retry_suspects().await);
                let now = clock::monotonic();
                if cleaned.is_none_or(|at| now.saturating_duration_since(at) > CLEAN_EVERY) {
                    let expiry_clock = peers.now();
                    report(disk.clean(expiry_clock).await);
                    match disk.cache() {
                        Ok(cache) => report(cache.clean(expiry_clock).await),
                        Err(error) => report(Err(error)),
                    }
                    cleaned = Some(now);
                }
                tokio::time::sleep(pause).await;
            }
        };
        let ((), ()) = tokio::join!(compare, check);
    }

    /// Compares all directories with the other nodes once, and copies and deletes files. `at` is the
    /// monotonic time. Continues after errors, and returns the first one.
    pub async fn round(&mut self, at: Instant) -> Result<(), FilesError> {
        let round = self.look_around(at).await?;
        let mut found = Findings::default();
        for prefix in 0..DIRECTORIES {
            let compared = self.directory(prefix, &round, &mut found).await;
            found.note(compared)?;
        }
        found.error.map_or(Ok(()), Err)
    }

    /// Asks all nodes for their summaries.
    async fn look_around(&mut self, at: Instant) -> Result<Round, FilesError> {
        let mine = self.disk.summary().await?;
        let mut members = vec![Member { node: self.me, has_space: mine.has_space }];
        let mut summaries = BTreeMap::from([(self.me, mine)]);
        for node in self.peers.nodes() {
            let summary = self.peers.summary(node).await.ok().filter(Summary::is_valid);
            if let Some(summary) = &summary {
                self.seen.insert(node, (at, summary.has_space));
            }
            summaries.extend(summary.map(|summary| (node, summary)));
            let (seen, has_space) = *self.seen.entry(node).or_insert((at, true));
            if at.saturating_duration_since(seen) < self.options.patience || seen == at {
                members.push(Member { node, has_space });
            }
        }
        members.retain(|member| !self.peers.is_leaving(member.node));
        let (copies, layout) = (self.peers.copies().max(1), self.peers.layout());
        Ok(Round { members, copies, layout, now: self.peers.now(), summaries })
    }

    /// Compares one directory, and copies and deletes its files.
    async fn directory(
        &self,
        prefix: u16,
        round: &Round,
        found: &mut Findings,
    ) -> Result<(), FilesError> {
        let digest = |node: NodeId| {
            round.summaries.get(&node).map(|summary| summary.digests[usize::from(prefix)])
        };
        let holders: Vec<NodeId> =
            round.summaries.keys().copied().filter(|node| digest(*node) != Some(0)).collect();
        let view = self.view(round);
        let nodes = view.storage_nodes(prefix, |_| false);
        let has_expired = self.disk.has_expired(prefix, round.now);
        if holders == [self.me] && !has_expired {
            return Ok(());
        }
        let is_concerned = holders.contains(&self.me) || nodes.contains(&self.me);
        let is_settled = holders.len() == nodes.len()
            && nodes.iter().all(|node| holders.contains(node) && digest(*node) == digest(nodes[0]));
        if holders.is_empty() || !is_concerned || is_settled && !has_expired {
            return Ok(());
        }
        let mut files: BTreeMap<FileId, BTreeMap<NodeId, Stored>> = BTreeMap::new();
        let own = self.disk.list(prefix).await?;
        // A surplus copy is deleted only after fresh lists of the storage nodes.
        let keeps_all = view.storage_nodes(prefix, |_| true) == nodes && nodes.contains(&self.me);
        let likely = if keeps_all { likely_lists(&own, round.now) } else { BTreeMap::new() };
        for node in holders {
            let list = if node == self.me {
                own.clone()
            } else if let Some(list) = digest(node).and_then(|digest| likely.get(&digest)) {
                list.clone()
            } else {
                // Without this list, the decisions would be wrong. The next round tries again.
                let Ok(list) = self.peers.list(node, prefix).await else { return Ok(()) };
                list
            };
            for (id, stored) in list.into_iter().filter(|(id, _)| id.prefix() == prefix) {
                files.entry(id).or_default().insert(node, stored);
            }
        }
        for (id, holders) in files {
            // A round can take hours. Nodes with different layouts would both delete their copies.
            if self.peers.layout() != round.layout {
                break;
            }
            if let Some(action) = view.decide(prefix, &holders) {
                found.note(self.perform(&id, action, &holders, round.now).await)?;
            }
        }
        Ok(())
    }

    fn view<'a>(&self, round: &'a Round) -> View<'a> {
        let Round { members, copies, layout, now, .. } = round;
        View { me: self.me, members, copies: *copies, layout, now: *now }
    }

    async fn perform(
        &self,
        id: &FileId,
        action: Action,
        holders: &BTreeMap<NodeId, Stored>,
        now: Timestamp,
    ) -> Result<(), FilesError> {
        let mine = holders.get(&self.me);
        match (action, mine) {
            (Action::Copy(stored), _) => {
                let sources = holders.keys().copied().filter(|node| *node != self.me);
                self.copy(id, stored, sources).await
            }
            (Action::Update(stored), _) => self.disk.merge(id, stored).await,
            (Action::Expire | Action::Surplus, Some(seen)) => {
                let is_deleted = self.disk.delete_unchanged(id, *seen).await?;
                if is_deleted && action == Action::Expire {
                    tracing::debug!(file = %id, until = seen.until.0, now = now.0, "file expired");
                }
                Ok(())
            }
            (Action::Expire | Action::Surplus, None) => Ok(()),
        }
    }

    /// Copies a file. After a failure of the other nodes, the next round continues.
    async fn copy(
        &self,
        id: &FileId,
        stored: Stored,
        sources: impl Iterator<Item = NodeId>,
    ) -> Result<(), FilesError> {
        let name = UploadName::of_copy(id);
        let plan = Plan { length: stored.size, sha256: Some(stored.sha256), sealed: stored.sealed };
        let mut at = self.disk.begin(&name, plan).await?.flushed;
        for node in sources {
            while at < stored.size {
                // The client's own upload can reach this node while it copies.
                if matches!(self.disk.stored(id).await, Ok(Some(_))) {
                    return self.disk.discard(&name).await;
                }
                let bytes = self.peers.read(node, *id, at, BLOCK_BYTES).await.unwrap_or_default();
                if bytes.is_empty() {
                    break;
                }
                self.pace.wait(bytes.len()).await;
                at = self.disk.append(&name, at, bytes).await?;
            }
        }
        if at < stored.size {
            tracing::debug!(file = %id, at, "copy of a file interrupted");
            return Ok(());
        }
        self.disk.finish(&name, id, stored.until).await?;
        self.counts.repaired.fetch_add(1, Ordering::Relaxed);
        Ok(())
    }
}

/// Returns the lists that other storage nodes usually have, by their digests: the list of this node,
/// with and without the expired files. So an expiry needs no list from another node.
fn likely_lists(own: &[(FileId, Stored)], now: Timestamp) -> BTreeMap<u64, Vec<(FileId, Stored)>> {
    let kept = own.iter().filter(|(_, stored)| !stored.has_expired(now)).copied().collect();
    [own.to_vec(), kept].map(|list| (Directory::of(&list).digest, list)).into()
}

fn report(result: Result<(), FilesError>) {
    if let Err(error) = result {
        tracing::warn!(%error, "maintenance of stored files interrupted");
    }
}
