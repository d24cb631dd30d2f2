//! Expiry: retention rules that remove old devices, messages and `cid`s from a mailbox.

use std::time::Duration;

use super::rules::{Effect, Mailbox, Now, Policy};
use super::time_index::{TimeMark, to_the_end_of};
use crate::features::groups::Group;
use crate::ids::{Number, Owner, Timestamp};
use crate::migration;
use crate::packet::EnvelopeKind;

impl Policy {
    /// Returns the longest time for which a mailbox keeps a message, or a reference to it.
    pub(super) fn history_of_references(self) -> Duration {
        const CLOCKS_APART: Duration = Duration::from_secs(86_400);
        let span = self.expiry.saturating_mul(2).saturating_add(self.history);
        to_the_end_of(span).saturating_add(CLOCKS_APART)
    }

    /// Returns the time for which invitations and ended chains are kept. A message can need them
    /// until it leaves the log.
    pub(crate) fn history_of_keys(self) -> Duration {
        /// Seven days in which a sender uses an MLS group, and three for clocks and outboxes.
        const KEYS_IN_USE: Duration = Duration::from_secs(10 * 86_400);
        self.history_of_references().saturating_add(KEYS_IN_USE)
    }

    /// Returns the longest time for which data is kept.
    #[must_use]
    pub fn longest(self) -> Duration {
        to_the_end_of(self.history_of_references()).saturating_add(self.expiry)
    }
}

impl Mailbox {
    /// Applies the passing of time: removes inactive devices, expires messages that were never
    /// fetched, and drops old history and old `cid`s.
    pub fn expire(&mut self, now: Now, effects: &mut Vec<Effect>) {
        let expiry = now.policy.expiry;
        self.features.expire(now, effects);
        self.settle(now);
        let gone = self.overdue(now);
        if gone > self.log.low() {
            self.expire_to(gone, now.level, effects);
        }
        self.drop_history(now);
        // Rows of undelivered messages stay, because their senders must still get a receipt or
        // learn that the message expired.
        let done = self.delivered.max(self.log.low());
        let (old, ahead) = (|at| now.is_over(at, expiry), |at: Timestamp| at > now.wall);
        self.ledger.forget(self.ledger.count_old(old, ahead), done);
        self.cids.forget_old(old, ahead);
    }

    /// Returns the time for which an entry is kept after every device has acknowledged it.
    ///
    /// A group message must be kept for longer if members' mailboxes only refer to it. Such a
    /// reference may wait for `expiry` and then belong to the history for `history`. After that it
    /// may wait for another `expiry` for a device that was added late (`history_ends`). One more
    /// day covers differing clocks and slow delivery.
    pub(super) fn kept_for(&self, policy: Policy) -> Duration {
        if self.features.owner.kind() == Owner::KeptInvitations {
            return policy.history_of_keys();
        }
        let refers = |group: &Group| group.referred().0 > self.log.low().0;
        if self.group.as_deref().is_some_and(refers) {
            return policy.history_of_references();
        }
        policy.history
    }

    /// Drops entries whose history time is over.
    pub(super) fn drop_history(&mut self, now: Now) {
        let at_once = self.kept_for(now.policy).is_zero();
        let slowest = self.slowest();
        while let Some(oldest) = self.settled.oldest() {
            let clock = if at_once && oldest.n <= slowest { now.wall } else { now.cautious };
            if self.history_ends(oldest, slowest, now.policy) > clock {
                break;
            }
            self.drop_entries(oldest.n);
            self.settled.drop_oldest();
        }
        self.forget_gone(now.level);
    }

    /// Returns the time at which entries that had reached every device are dropped.
    ///
    /// A device that was added later may still lack them, and delays this by at most `expiry`.
    /// Without that limit, groups would have to keep their messages for ever.
    fn history_ends(&self, settled: TimeMark, slowest: Number, policy: Policy) -> Timestamp {
        let end = settled.since.after(to_the_end_of(self.kept_for(policy)));
        if settled.n <= slowest { end } else { end.after(policy.expiry) }
    }

    /// Returns the newest entry that has waited longer than `expiry`, or 0.
    fn overdue(&self, now: Now) -> Number {
        let expiry = now.policy.expiry;
        let count = self.ledger.count_old(|at| now.is_over(at, expiry), |at| at > now.wall);
        let exact = self.ledger.last_of(count);
        let due = exact.max(self.overdue_by_marks(now));
        // Entries that every device has are dropped by the history limit, not by expiry.
        if due > self.slowest() { due } else { Number(0) }
    }

    /// Returns the newest entry whose time mark is older than `expiry`, or 0.
    pub(super) fn overdue_by_marks(&self, now: Now) -> Number {
        self.arrived.newest_old(|since| now.is_over(since, to_the_end_of(now.policy.expiry)))
    }

    /// Drops the entries up to `n`, and tells the senders of undelivered messages that these
    /// expired.
    pub(super) fn expire_to(&mut self, n: Number, level: u8, effects: &mut Vec<Effect>) {
        for row in self.ledger.between(self.delivered.max(self.log.low()), n) {
            let delivered =
                self.features.peers.get(&row.from).is_some_and(|p| row.seq <= p.delivered);
            if !delivered {
                let what = EnvelopeKind::Expired {
                    by: self.features.owner.clone(),
                    mid: row.mid,
                    seq: row.seq,
                };
                effects.push(Effect::envelope(row.from.clone(), what));
            }
        }
        self.drop_entries(n);
        self.delivered = self.delivered.max(n);
        self.free_room(n);
        // A bot sends no receipts to groups.
        let reports = migration::records_gaps(level) && self.features.bot().is_none();
        self.memberships.expire_to(n, |group, range, delivered| {
            if reports {
                self.features.gaps.add_unreported(group.clone(), range, delivered);
            }
        });
        self.forget_gone(level);
    }

    /// Drops the entries up to `n` from the log.
    fn drop_entries(&mut self, n: Number) {
        self.log.drop_to(n);
        self.features.devices.skip_to(n);
    }

    /// Removes dropped entries from the indexes.
    fn forget_gone(&mut self, level: u8) {
        let low = self.log.low();
        let before = Number(self.conversations.first() - 1);
        if before < low
            && migration::records_gaps(level)
            && self.features.owner.is_user()
            && !self.erased
        {
            let newest = self.conversations.newest_up_to(low, Some(&self.mirror()), level);
            self.features.gaps.add_trimmed(before, low, newest);
        }
        if let Some(conversations) = self.conversations.used() {
            conversations.drop_to(low);
        }
        self.erasures.drop_to(low);
        // Entries that every device has are subject only to the history limit. Their arrival time
        // is not needed.
        self.arrived.drop_to(low.max(self.slowest()));
        self.settled.drop_to(low);
    }

    /// Returns the earliest time at which `expire` may have something to do.
    #[must_use]
    pub fn due(&self, policy: Policy) -> Option<Timestamp> {
        let (expiry, slowest) = (policy.expiry, self.slowest());
        [
            self.features.due(policy),
            self.ledger_due(expiry),
            // The due time of `cid`s is rounded up, so that one run of `expire` removes many.
            // Removing them later has no visible effect.
            self.cids.oldest_at().map(|at| at.after(to_the_end_of(expiry))),
            self.arrived.oldest().map(|m| m.since.after(to_the_end_of(expiry))),
            self.settled.oldest().map(|m| self.history_ends(m, slowest, policy)),
        ]
        .into_iter()
        .flatten()
        .min()
    }

    /// Returns the due time of the ledger. It is rounded up like that of `cid`s, but not beyond the
    /// expiry of an entry that a device lacks.
    fn ledger_due(&self, expiry: Duration) -> Option<Timestamp> {
        let oldest = self.ledger.oldest_at()?;
        let (exact, rounded) = (oldest.after(expiry), oldest.after(to_the_end_of(expiry)));
        if self.slowest() >= self.log.head() {
            return Some(rounded);
        }
        let waiting = self.arrived.oldest();
        Some(waiting.map_or(exact, |mark| mark.since.after(expiry).clamp(exact, rounded)))
    }
}
