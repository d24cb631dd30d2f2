//! Map sync: stores each newer cluster map, and looks for one while links are missing.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;

use super::Health;
use super::data_dir::{ANSWER_WITHIN, LOOK_UP_EVERY, ask_all};
use crate::cluster::Lookup;
use crate::map::remote_lookup::{Answer, Request};
use crate::map::{ClusterMap, Contact, Role};
use crate::router::Router;
use crate::store::{IncarnationStore, Incarnations, MapStore, StoreError};

/// Time for which a removed node still runs, so that other nodes and commands see the end of the
/// change.
const REMOVED_FOR: Duration = Duration::from_secs(1);

/// Parts of a node that follow the map.
pub(super) struct MapSync {
    pub(super) router: Router,
    pub(super) maps: MapStore,
    pub(super) incarnations: IncarnationStore,
    pub(super) lookup: Lookup,
    pub(super) cluster: String,
    /// Name of this node in its configuration.
    pub(super) name: String,
    /// Nodes of the configuration.
    pub(super) configured: Vec<Contact>,
    pub(super) health: Arc<watch::Sender<Health>>,
}

impl MapSync {
    /// Runs until the node must stop, and reports the reason.
    pub(super) async fn run(self) {
        let ended = tokio::select! {
            ended = self.store_maps() => ended,
            ended = self.look_up() => ended,
        };
        self.health.send_replace(ended.unwrap_or_else(|error| {
            tracing::error!(%error, "cannot follow the cluster map: stopping the node");
            Health::Failed
        }));
    }

    async fn store_maps(&self) -> Result<Health, StoreError> {
        loop {
            let map = self.router.next_map().await;
            let (store, stored) = (self.maps.clone(), Arc::clone(&map));
            blocking(move || store.keep(&stored)).await?;
            let names: Vec<&str> = map.nodes.values().map(|member| member.name.as_str()).collect();
            let (version, changing) = (map.version, map.is_changing);
            tracing::info!(version, changing, nodes = names.join(", "), "cluster map adopted");
            let (me, before) = (self.router.me(), self.router.map());
            let is_removed = !map.nodes.contains_key(&me);
            self.router.adopt(map);
            if is_removed {
                tokio::time::sleep(REMOVED_FOR).await;
                let has_left = before.nodes.get(&me).is_some_and(|own| own.role == Role::Leaving);
                return Ok(if has_left { Health::Left } else { Health::Removed });
            }
        }
    }

    /// Asks the nodes without a link for their map. They may refuse the number of this node.
    async fn look_up(&self) -> Result<Health, StoreError> {
        loop {
            tokio::time::sleep(LOOK_UP_EVERY).await;
            if self.router.is_duplicate() {
                return Ok(Health::Duplicate);
            }
            let own = self.router.map();
            let grown_from = Some(own.founders.clone()).filter(|_| !own.is_first());
            let request = Request { cluster: self.cluster.clone(), grown_from, waiting: None };
            let answers = ask_all(&self.lookup, &self.unlinked(), &request, ANSWER_WITHIN).await;
            if answers.is_empty() {
                continue;
            }
            let store = self.incarnations.clone();
            let record = blocking(move || store.read()).await?;
            let misplaces = |answer: &Answer| is_misplaced(&own, &answer.map, &self.name);
            if own.is_first() && record.is_unused() && answers.iter().any(misplaces) {
                return Ok(Health::Misplaced);
            }
            for answer in answers.into_iter().filter(|answer| is_trusted(answer, &own, &record)) {
                self.router.offer(Arc::new(answer.map));
            }
        }
    }

    /// Returns all known addresses of the nodes without a link.
    fn unlinked(&self) -> BTreeSet<String> {
        let nodes = self.router.nodes();
        let mut addresses = BTreeSet::new();
        for (_, member) in nodes.nodes.iter().filter(|(node, _)| !self.router.is_up(**node)) {
            addresses.insert(member.first_address(&self.configured).to_owned());
            addresses.insert(member.contact.dial.clone());
        }
        addresses
    }
}

/// Returns whether a start that knew the map `theirs` would give an empty node another place.
fn is_misplaced(own: &ClusterMap, theirs: &ClusterMap, name: &str) -> bool {
    let has_appended =
        own.founders != theirs.founders && own.founders.starts_with(&theirs.founders);
    !theirs.is_first() || theirs.find(name).is_none() || has_appended
}

/// Returns whether an answer is from this cluster, and not from the one before a restore.
fn is_trusted(answer: &Answer, own: &ClusterMap, record: &Incarnations) -> bool {
    let known = record.known.get(&answer.node);
    (&answer.map.founders, answer.map.shards()) == (&own.founders, own.shards())
        && known.map_or(own.nodes.contains_key(&answer.node), |known| {
            known.incarnation <= answer.incarnation
        })
}

async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, StoreError> + Send + 'static,
) -> Result<T, StoreError> {
    tokio::task::spawn_blocking(work).await.unwrap_or(Err(StoreError::Stopped))
}
