//! Renewal: finds the heads that are due, and gives their files later expiry dates.
//!
//! The schedule of each shard knows the due heads, so no other mailbox is loaded. A node renews
//! those of the shards that it leads. Their leader may run without files or fall behind, so all
//! nodes renew the heads that are overdue.

use std::sync::Arc;
use std::time::Duration;

use actors::ids::{ShardId, Timestamp, UserId, millis};
use actors::message::recovery::{Call, Head};
use actors::packet::{ChangeRecovery, ListDueHeads, ListDueOwners};
use actors::router::Router;

use super::RENEW_AFTER;
use super::files::{ListCache, ListedFiles};
use crate::api::Problem;
use crate::media::Media;

/// Time before the first pass, in which the shards elect their leaders.
const FIRST_AFTER: Duration = Duration::from_secs(30);
/// Time between two passes.
const PAUSE: Duration = Duration::from_mins(10);
/// Time after which a due head is overdue.
const OVERDUE_AFTER: Duration = Duration::from_hours(6);
/// Timeout of a question to a shard.
const PATIENCE: Duration = Duration::from_secs(5);

pub(super) struct Renewal {
    pub(super) media: Arc<Media>,
    pub(super) router: Router,
}

impl Renewal {
    /// Never returns.
    pub(super) async fn run(self) {
        let pause = self.media.faults.repair.map(|(pause, _)| pause);
        let gauge = metrics::gauge!("rookery_user_backups_not_renewed");
        gauge.set(0);
        tokio::time::sleep(pause.unwrap_or(FIRST_AFTER)).await;
        loop {
            let mut shards: Vec<ShardId> = (0..self.router.shards()).map(ShardId).collect();
            shards.sort_by_cached_key(|shard| !self.leads(*shard));
            let mut failed = 0;
            for shard in shards {
                failed += self.renew_shard(shard).await;
            }
            gauge.set(failed);
            tokio::time::sleep(pause.unwrap_or(PAUSE)).await;
        }
    }

    fn leads(&self, shard: ShardId) -> bool {
        self.router.leader(shard).is_some_and(|(_, node)| node == self.router.me())
    }

    /// Returns the number of backups that stay due.
    async fn renew_shard(&self, shard: ShardId) -> u32 {
        let delay = if self.leads(shard) { 0 } else { millis(OVERDUE_AFTER) };
        let at = Timestamp((self.media.clock)().0.saturating_sub(delay));
        let (mut after, mut failed) = (None, 0);
        loop {
            let question = ListDueOwners { at, after };
            // The status reports a shard without a leader.
            let Ok((mut owners, more)) = self.router.request_shard(shard, question, PATIENCE).await
            else {
                return failed;
            };
            for user in owners.iter().filter_map(UserId::user_of_keys) {
                let Err(problem) = self.renew_user(&user, at).await else { continue };
                failed += 1;
                if failed == 1 {
                    let error = problem.detail();
                    tracing::warn!(%user, error, "backup of a user not renewed; trying again later");
                }
            }
            if !more {
                return failed;
            }
            after = owners.pop();
        }
    }

    async fn renew_user(&self, user: &UserId, at: Timestamp) -> Result<(), Problem> {
        let heads = self.media.api.accounts.ask(user, ListDueHeads { at }).await?;
        let mut result = Ok(());
        for head in heads {
            result = result.and(self.renew_head(user, &head).await);
        }
        result
    }

    async fn renew_head(&self, user: &UserId, head: &Head) -> Result<(), Problem> {
        let files = ListedFiles::new(&self.media);
        let inventory = files.inventory(head.list.into(), &mut ListCache::new()).await?;
        let all = inventory.files.iter().map(|(id, file)| (*id, file.size)).collect();
        let mut gone = files.extend_all(all).await?;
        gone.retain(|id| inventory.files.get(id).is_some_and(|file| file.is_required));
        let lost = gone.len() + inventory.lost.len();
        if lost > 0 {
            tracing::warn!(%user, files = lost, "backup of a user lacks files");
        }
        let call = Call::Renewed { n: head.n, next: files.now.after(RENEW_AFTER) };
        self.media.api.accounts.ask(user, ChangeRecovery { call: Box::new(call) }).await?;
        let result = if lost > 0 { "damaged" } else { "complete" };
        metrics::counter!("rookery_user_backup_renewals_total", "result" => result).increment(1);
        Ok(())
    }
}
