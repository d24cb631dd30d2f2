//! Bootstrap: starts this node's replicas as soon as the node has an incarnation.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;
use tokio::sync::watch;

use super::{Health, Options, Workers};
use crate::cluster::Class;
use crate::ids::{Incarnation, NodeId, ShardId};
use crate::incarnation;
use crate::packet::Packet;
use crate::router::Router;
use crate::shard::worker::{self, Disks, HostedShard, Settings};
use crate::store::{DamageLog, Incarnations, ShardRecovery, StoreError};

/// Connection of the incarnation service to the rest of the node.
pub(super) struct Port {
    pub(super) router: Router,
    pub(super) damage: DamageLog,
    pub(super) granted: watch::Sender<Option<Incarnations>>,
    pub(super) health: Arc<watch::Sender<Health>>,
}

impl incarnation::Port for Port {
    fn tell(&self, node: NodeId, note: Bytes) {
        // The incarnation service repeats lost notes.
        let _down = self.router.send(node, Class::Control, &[Packet::Incarnation(note)]);
    }

    fn accepted(&self, node: NodeId, incarnation: Option<Incarnation>) {
        self.router.accept(node, incarnation);
    }

    fn first_replicas(&self) -> Option<u16> {
        self.router.first_replicas()
    }

    fn can_spare(&self, node: NodeId) -> bool {
        self.router.can_spare(node)
    }

    fn emptied(&self, nodes: BTreeSet<NodeId>) {
        self.router.set_emptied(nodes);
    }

    fn first_start_awaits(&self, nodes: Vec<NodeId>) {
        self.router.set_awaited(nodes);
    }

    fn granted(&self, incarnations: &Incarnations) {
        self.router.accept(self.router.me(), incarnations.incarnation);
        if let Some(replicas) = incarnations.first_replicas {
            self.router.set_first_replicas(replicas);
        }
        self.granted.send_replace(Some(incarnations.clone()));
    }

    fn superseded(&self) {
        self.health.send_replace(Health::Superseded);
    }

    fn outdated(&self) {
        // Only the start that has cut an invalid last batch can tell damage from an older copy. If
        // the node restarts before it reaches the others, it is refused as an older copy.
        if self.damage.suspects_journal() {
            tracing::error!(
                "the last batch of the journal was damaged: the next start repairs this"
            );
            self.damage.abandon_journal();
            self.health.send_replace(Health::Failed);
        } else {
            self.health.send_replace(Health::Outdated);
        }
    }
}

/// Settings and disk contents from which this node's replicas are built.
pub(super) struct Replicas {
    router: Router,
    disks: Disks,
    settings: Settings,
    workers: usize,
    /// Contents of the disk for each shard.
    found: BTreeMap<ShardId, ShardRecovery>,
}

impl Replicas {
    pub(super) fn new(
        options: &Options,
        router: Router,
        disks: Disks,
        found: BTreeMap<ShardId, ShardRecovery>,
    ) -> Self {
        let (settings, workers) = (options.settings.clone(), options.workers.max(1));
        Self { router, disks, settings, workers, found }
    }

    /// Returns an empty list of replicas for each shard worker.
    pub(super) fn none(&self) -> Vec<Vec<HostedShard>> {
        (0..self.workers).map(|_| Vec::new()).collect()
    }

    /// Builds the replicas and returns those of each shard worker. Blocks while it reads the disk.
    pub(super) fn open(
        self,
        incarnations: &Incarnations,
    ) -> Result<Vec<Vec<HostedShard>>, StoreError> {
        let (map, me) = (self.router.map(), self.router.me());
        let mut hosted = self.none();
        for opened in worker::open(&map, me, incarnations, self.found, &self.disks, &self.settings)?
        {
            hosted[usize::from(opened.shard().0) % self.workers].push(opened);
        }
        Ok(hosted)
    }
}

/// Replicas of this node before it takes part in the cluster.
pub(super) enum PendingReplicas {
    /// The replicas of a node that has an incarnation.
    Opened(Vec<Vec<HostedShard>>),
    /// The replicas of a node without an incarnation. Their ids are unknown.
    Closed(Box<Replicas>),
}

impl PendingReplicas {
    /// Waits until the node takes part, then passes the replicas to the shard workers.
    pub(super) async fn follow(
        self,
        mut granted: watch::Receiver<Option<Incarnations>>,
        workers: Workers,
        health: Arc<watch::Sender<Health>>,
    ) {
        let granted = granted.wait_for(Option::is_some).await.map(|known| known.clone());
        let Ok(Some(incarnations)) = granted else { return };
        let replicas = match self {
            Self::Opened(hosted) => return workers.host(hosted),
            Self::Closed(replicas) => replicas,
        };
        let opened = tokio::task::spawn_blocking(move || replicas.open(&incarnations)).await;
        match opened {
            Ok(Ok(hosted)) => workers.host(hosted),
            Ok(Err(error)) => {
                tracing::error!(%error, "cannot open the replicas: stopping the node");
                health.send_replace(Health::after(&error.into()));
            }
            Err(error) => {
                tracing::error!(%error, "cannot open the replicas: stopping the node");
                health.send_replace(Health::Failed);
            }
        }
    }
}
