//! Directory backfill: creates the entries of accounts that were stored before the directory's level.
//!
//! Each replica does this itself. The checkpoint after the shard's next log entry keeps the result,
//! and a restart before that repeats the work.
//!
//! A disk thread reads the heads, so no mailbox is loaded. Each worker has one read at a time,
//! which leaves room for other reads.

use std::sync::Arc;

use super::{HostedShard, Msg, StateVersion, WorkerCore};
use crate::directory::AccountSummary;
use crate::ids::UserId;
use crate::mailbox::checkpoint;
use crate::store::StoreError;

/// Number of heads in one read.
const HEADS_AT_ONCE: usize = 64;

/// Summaries from the heads of some users. `None` for a head that could not be read.
pub(crate) type Summaries = Vec<(UserId, Option<AccountSummary>)>;

impl WorkerCore {
    /// Starts to read the next heads, if a shard lacks entries.
    pub(super) fn backfill_directory(&mut self) {
        let Some((version, users)) = self.shards.values().find_map(next_heads) else { return };
        if !self.reads.begin_backfill() {
            return;
        }
        let keys = users.iter().flat_map(|(user, chunks)| checkpoint::head_keys(user, *chunks));
        let (worker, keys) = (Arc::clone(&self.host), keys.collect());
        let reply = Box::new(move |values: Result<Vec<Option<Vec<u8>>>, StoreError>| {
            worker.send(Msg::SummariesRead(version, summaries(users, values.unwrap_or_default())));
        });
        self.storage.load(version.shard, keys, reply);
    }

    /// Adds the entries for the heads that were read, and continues.
    pub(super) fn summaries_read(&mut self, version: StateVersion, summaries: Summaries) {
        self.reads.end_backfill();
        let Some(hosted) = self.shards.get_mut(&version.shard) else { return };
        if hosted.version() != version || !matches_disk(hosted) {
            return;
        }
        let (state, mut failed) = (hosted.replica.state_mut(), Vec::new());
        for (user, summary) in summaries {
            match summary {
                Some(summary) => state.index_head(&user, summary),
                None => failed.extend(state.cold(&user).map(|chunks| (user, chunks))),
            }
        }
        if failed.is_empty() {
            self.backfill_directory();
        }
        // Loading the whole mailbox reports a damaged head. The next tick continues the backfill.
        for (user, chunks) in failed {
            self.load(version.shard, &user, chunks);
        }
    }
}

/// Returns whether the checkpoint on disk belongs to the state in memory.
fn matches_disk(hosted: &HostedShard) -> bool {
    !hosted.replica.is_installing() && !hosted.replica.lacks_state()
}

fn next_heads(hosted: &HostedShard) -> Option<(StateVersion, Vec<(UserId, u16)>)> {
    let users = hosted.replica.state().heads_to_index(HEADS_AT_ONCE);
    (!users.is_empty() && matches_disk(hosted)).then(|| (hosted.version(), users))
}

fn summaries(users: Vec<(UserId, u16)>, values: Vec<Option<Vec<u8>>>) -> Summaries {
    let mut values = values.into_iter();
    let summary = |(user, count): (UserId, u16)| {
        let chunks: Vec<Vec<u8>> = values.by_ref().take(count.into()).flatten().collect();
        let head = (chunks.len() == usize::from(count)).then(|| chunks.concat());
        (user, head.and_then(|head| checkpoint::account_summary(&head).ok()))
    };
    users.into_iter().map(summary).collect()
}
