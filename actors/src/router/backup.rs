//! Backups: passes their steps to the shard leaders, and tells other nodes of the last backup and
//! of the restore from which this node's data comes.

use std::time::Duration;

use super::Router;
use crate::codec;
use crate::facts::{self, Facts};
use crate::ids::{NodeId, ShardId, Timestamp};
use crate::map::remote_lookup::{self, Origin};
use crate::message::Refusal;
use crate::packet::backup::{Reply, Request};
use crate::packet::{BackUp, LeaderRequest, Question, ShardRequest};

impl Router {
    /// Asks the leader of a shard for one step of a backup.
    pub async fn backup_step(
        &self,
        shard: ShardId,
        request: Request,
        within: Duration,
    ) -> Result<Reply, Refusal> {
        Ok(*self.request_shard(shard, BackUp { step: Box::new(request) }, within).await?)
    }

    /// Returns the node that answers a step of a backup in the place of a leader.
    pub(super) fn backup_source(&self, asked: &LeaderRequest) -> Option<NodeId> {
        match asked.ask {
            ShardRequest::Question { question: Question::Backup(_), .. } => {
                self.stalled_replica(asked.shard)
            }
            _ => None,
        }
    }

    /// Returns the time of the last complete backup that each linked node reports.
    #[must_use]
    pub fn last_backups_of_peers(&self) -> Vec<Timestamp> {
        let of = |node| self.read_facts(node, |facts| facts.get(facts::LAST_BACKUP))??;
        self.map().nodes.keys().copied().filter_map(of).collect()
    }

    /// Reports the time of the last complete backup to the other nodes.
    pub fn report_last_backup(&self, at: Timestamp) {
        self.add_facts(&Facts::default().with(facts::LAST_BACKUP, &Some(at)));
    }

    /// Sets the restore from which this node's data comes. Must precede the links.
    pub(crate) fn set_origin(&self, origin: Origin) {
        let _set_once = self.0.origin.set(origin);
    }

    /// Returns the restore from which this node's data comes.
    #[must_use]
    pub fn origin(&self) -> Option<Origin> {
        self.0.origin.get().copied()
    }

    /// Answers a restored node that asks for the origin. A node without data does not answer.
    pub(super) fn answer_origin(&self, request: &[u8]) -> Option<Vec<u8>> {
        codec::open::<()>(remote_lookup::ORIGIN, request).ok()?;
        let origin = self.0.origin.get();
        let has_data = origin.is_some() || self.replica(self.me()).is_some();
        has_data.then(|| codec::seal(remote_lookup::ORIGIN, &origin))
    }
}
