//! Census: counts the copies of the files, and gives out only counts that are still valid.
//!
//! A count is valid while the same processes are connected under the same cluster map. So a node that
//! returns with an empty disk never counts with its earlier copies.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use actors::clock;
use actors::files::census::{Census, CensusError, Count};
use actors::files::{FileId, Stored};
use actors::ids::{BootId, NodeId};
use futures_util::future::join_all;
use tokio::sync::{Mutex, Notify, watch};
use tokio::time::timeout;

use super::backend::Store;
use crate::media::{Media, RemoteNodes, number};

/// Time between two counts while all files have their copies.
const EVERY: Duration = Duration::from_secs(20);
/// Time between two counts while a copy or an answer is missing.
const EVERY_WHILE_INCOMPLETE: Duration = Duration::from_secs(2);
/// Age after which a count is invalid.
const VALID_FOR: Duration = Duration::from_secs(60);
/// Age up to which a count answers an operator, and time that an operator waits for a newer one.
const FRESH: Duration = Duration::from_secs(1);

/// Processes of the cluster at one moment.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Roster {
    /// Version of the cluster map.
    pub version: u64,
    /// Other nodes that are connected, with the boot id from their last heartbeat.
    pub up: BTreeMap<NodeId, Option<BootId>>,
}

/// Completed census.
#[derive(Debug)]
pub struct CensusResult {
    /// Copies of all files.
    pub count: Count,
    /// Whether all nodes have answered that may still have files. Files without a copy are then lost.
    pub is_complete: bool,
    roster: Roster,
    began: Instant,
}

/// Census of this node, with its last result.
pub(crate) struct CensusRunner {
    pub(crate) census: Mutex<Census<RemoteNodes>>,
    roster: watch::Sender<Roster>,
    last: watch::Sender<Option<Arc<CensusResult>>>,
    /// Signal that ends the pause before the next count.
    wanted: Notify,
    /// Signal that ends the pause before the next repair.
    repair: Arc<Notify>,
}

impl CensusResult {
    /// Returns the number of files that have no copy on any node.
    #[must_use]
    pub fn lost(&self) -> u64 {
        if self.is_complete { self.count.tally.files(<[NodeId]>::is_empty) } else { 0 }
    }

    fn is_for(&self, roster: &Roster, age_max: Duration) -> bool {
        self.roster == *roster && clock::monotonic().saturating_duration_since(self.began) < age_max
    }
}

impl CensusRunner {
    pub(crate) fn new(census: Census<RemoteNodes>, repair: Arc<Notify>) -> Self {
        Self {
            census: Mutex::new(census),
            roster: watch::Sender::default(),
            last: watch::Sender::default(),
            wanted: Notify::new(),
            repair,
        }
    }
}

impl Media {
    /// Returns the last count if it is valid for these processes. Other processes start a new count.
    pub fn counted(&self, roster: &Roster) -> Option<Arc<CensusResult>> {
        self.counter
            .roster
            .send_if_modified(|known| std::mem::replace(known, roster.clone()) != *roster);
        self.counter.last.borrow().clone().filter(|last| last.is_for(roster, VALID_FOR))
    }

    /// Counts again unless the last count is fresh. Waits for the result for a short time.
    pub(crate) async fn recount(&self, roster: &Roster) {
        let mut last = self.counter.last.subscribe();
        if !self.counted(roster).is_some_and(|last| last.is_for(roster, FRESH)) {
            self.counter.wanted.notify_one();
            // Without a result, the caller has the last valid count or none.
            let _late = timeout(FRESH, last.changed()).await;
        }
    }

    /// Counts regularly, and after each change of the processes. Never returns.
    pub(in crate::media) async fn count_regularly(self: Arc<Self>) {
        // The alerts need these gauges from the start.
        for name in ["rookery_media_lost_files", "rookery_media_single_copies"] {
            metrics::gauge!(name).set(0.0);
        }
        let mut rosters = self.counter.roster.subscribe();
        loop {
            rosters.mark_unchanged();
            tokio::select! {
                () = self.count_and_pause() => {}
                _changed = rosters.changed() => self.counter.repair.notify_one(),
            }
        }
    }

    async fn count_and_pause(&self) {
        let counted = self.count(&mut *self.counter.census.lock().await).await;
        let pause = match counted {
            Ok(it) if it.is_complete && it.count.tally.short_of(self.copies()) == 0 => EVERY,
            Ok(_) | Err(CensusError::Node(_)) => EVERY_WHILE_INCOMPLETE,
            Err(CensusError::Disk(error)) => {
                tracing::warn!(%error, "files not counted");
                EVERY
            }
        };
        let _wanted_or_due = timeout(pause, self.counter.wanted.notified()).await;
    }

    /// Counts the copies on all connected nodes, and publishes the result.
    pub(in crate::media) async fn count(
        &self,
        census: &mut Census<RemoteNodes>,
    ) -> Result<Arc<CensusResult>, CensusError> {
        let (roster, began) = (self.counter.roster.borrow().clone(), clock::monotonic());
        let peers = self.peers.all();
        let connected = peers.values().filter(|peer| roster.up.contains_key(&peer.id));
        join_all(connected.clone().map(|peer| peer.ask_status())).await;
        let asked: Vec<NodeId> = connected.filter(|it| !it.is_silent()).map(|it| it.id).collect();
        let count = census.count(&asked).await?;
        let is_complete =
            peers.keys().all(|node| count.nodes.contains(node) || self.peers.is_lost(*node));
        let counted = Arc::new(CensusResult { count, is_complete, roster, began });
        let before = self.counter.last.send_replace(Some(Arc::clone(&counted)));
        if counted.lost() > before.map_or(0, |before| before.lost()) {
            let files = counted.lost();
            tracing::error!(files, "files have no copy on any node: see `rookery files lost`");
        }
        let short = counted.count.tally.short_of(self.copies());
        metrics::gauge!("rookery_media_short_files").set(number(short));
        metrics::gauge!("rookery_media_lost_files").set(number(counted.lost()));
        metrics::gauge!("rookery_media_single_copies").set(number(self.single_copies()));
        Ok(counted)
    }

    /// Returns the number of files that only this node had at the last count, although others should
    /// have them, too.
    pub(in crate::media) fn single_copies(&self) -> u64 {
        let last = self.counter.last.borrow().clone().filter(|_| self.copies() > 1);
        last.map_or(0, |last| last.count.tally.files(|holders| holders == [self.me]))
    }

    /// Adds a new file to the catalogues of all nodes, in the background.
    pub(in crate::media) fn announce(self: &Arc<Self>, id: FileId, stored: Stored) {
        let media = Arc::clone(self);
        let remember = async move |store: Store| {
            if let Err(error) = store.remember(&id, stored).await {
                // The next census of that node finds the file.
                tracing::debug!(file = %id, at = %store, %error, "file not added to a catalogue");
            }
        };
        tokio::spawn(async move {
            let stores = media.others(id.prefix()).into_iter().chain([media.here()]);
            join_all(stores.map(|store| remember(store))).await;
        });
    }
}
