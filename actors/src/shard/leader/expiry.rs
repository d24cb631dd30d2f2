//! Expiry timer: proposes the retention times, and the expiry of the entries that exceed them.

use std::time::Duration;

use super::retention;
use crate::ids::UserId;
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
    /// Last user checked for expired entries.
    searched_to: Option<UserId>,
}

impl ExpiryTimer {
    pub(super) const fn new(own_policy: Policy) -> Self {
        Self {
            own_policy,
            policy_due: Duration::ZERO,
            search_due: Duration::ZERO,
            clock_due: Duration::ZERO,
            searched_to: None,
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
        if policy != present {
            let _again_next_time = replica.propose(Command::Policy(policy), Origin::Shard);
        }
        if self.is_search_due(now) {
            self.search(replica, now, policy);
        }
    }

    fn search(&mut self, replica: &mut Replica, now: Duration, policy: Policy) {
        let (due, last) = replica.state().due(self.searched_to.as_ref(), MAILBOXES_MAX);
        self.search_due = if due.len() == MAILBOXES_MAX { now } else { now + SEARCH_EVERY };
        self.searched_to = last;
        let clock = replica.state().now();
        // From level 2 on, more entries would not make the expiry clock faster.
        let clock_lags = clock.level < 2 && clock.cautious < clock.wall;
        if due.is_empty() && now >= self.clock_due || clock_lags {
            self.clock_due = now + CLOCK_EVERY;
            let _again_next_time = replica.propose(Command::Policy(policy), Origin::Shard);
        }
        for user in due {
            let command = Command::Mailbox(user, Change::Expire);
            let _again_next_time = replica.propose(command, Origin::Shard);
        }
    }
}
