//! Expiry timer: proposes the retention times, and the expiry of the entries that exceed them.

use std::time::Duration;

use super::{ShardLeader, retention};
use crate::ids::{Timestamp, UserId};
use crate::mailbox::change::Change;
use crate::mailbox::rules::Policy;
use crate::shard::replica::{Origin, Replica};
use crate::shard::state::Command;

/// Interval at which an idle shard commits the current time, so that its replicated clock advances.
const CLOCK_EVERY: Duration = Duration::from_secs(600);
/// Interval between comparisons of the nodes' retention times.
const POLICY_EVERY: Duration = Duration::from_secs(1);
/// Interval between searches for expired entries.
const SEARCH_EVERY: Duration = Duration::from_secs(10);
/// Maximum number of mailboxes per search.
const MAILBOXES_MAX: usize = 64;

/// Due times of the periodic work for expiry.
pub(super) struct ExpiryTimer {
    /// Retention times of this node.
    own_policy: Policy,
    policy_due: Duration,
    search_due: Duration,
    clock_due: Duration,
    /// Time until which devices may be attached. Their last-seen time is that of the newest entry.
    attached_until: Duration,
    /// Time of the newest entry at the previous search.
    searched_at: Timestamp,
    /// First user of a search that has left work. The next search follows within a second after
    /// this user is done.
    backlog: Option<UserId>,
    /// Whether a checkpoint waits for an entry.
    is_entry_requested: bool,
}

impl ExpiryTimer {
    pub(super) const fn new(own_policy: Policy) -> Self {
        Self {
            own_policy,
            policy_due: Duration::ZERO,
            search_due: Duration::ZERO,
            clock_due: Duration::ZERO,
            attached_until: Duration::ZERO,
            searched_at: Timestamp(0),
            backlog: None,
            is_entry_requested: false,
        }
    }

    /// Returns whether a tick at this time searches for expired entries.
    pub(super) fn is_search_due(&self, now: Duration) -> bool {
        now >= self.search_due
    }

    /// Proposes the commands that are due. `policies` returns the retention times of each other
    /// node, `None` if it is unreachable.
    pub(super) fn tick(
        &mut self,
        replica: &mut Replica,
        now: Duration,
        policies: impl FnOnce() -> Vec<Option<Policy>>,
    ) {
        if now < self.policy_due.min(self.search_due) {
            return;
        }
        self.policy_due = now + POLICY_EVERY;
        let present = replica.state().policy();
        let policy = retention::next(present, self.own_policy, &policies());
        if std::mem::take(&mut self.is_entry_requested) || policy != present {
            let _again_next_time = replica.propose(Command::Policy(policy), Origin::Shard);
        }
        let is_done = |first| replica.state_mut().due(1).first() != Some(first);
        if self.is_search_due(now) || self.backlog.as_ref().is_some_and(is_done) {
            self.search(replica, now, policy);
        }
    }

    fn search(&mut self, replica: &mut Replica, now: Duration, policy: Policy) {
        let due = replica.state_mut().due(MAILBOXES_MAX);
        if self.is_search_due(now) {
            self.search_due = now + SEARCH_EVERY;
        }
        self.backlog = due.first().filter(|_| due.len() == MAILBOXES_MAX).cloned();
        let clock = replica.state().now();
        // With attached devices, every second search of an idle shard causes an entry.
        let is_idle = std::mem::replace(&mut self.searched_at, clock.wall) == clock.wall;
        let needs_time = now >= self.clock_due || is_idle && now < self.attached_until;
        if due.is_empty() && needs_time {
            self.clock_due = now + CLOCK_EVERY;
            let _again_next_time = replica.propose(Command::Policy(policy), Origin::Shard);
        }
        for user in due {
            let command = Command::Mailbox(user, Change::Expire);
            let _again_next_time = replica.propose(command, Origin::Shard);
        }
    }
}

impl ShardLeader {
    /// Keeps the shard's time accurate to 20 seconds until `until`, for an attached device.
    pub(crate) const fn keep_time_until(&mut self, until: Duration) {
        self.expiry.attached_until = until;
    }

    /// Requests a log entry within a second.
    pub(crate) const fn request_entry(&mut self) {
        self.expiry.is_entry_requested = true;
    }
}
