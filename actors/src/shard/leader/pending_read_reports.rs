//! Pending read reports: positions that users have reported as read, until they are applied.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::ids::{Conversation, DeviceId, Seq, UserId};
use crate::mailbox::change::Change;
use crate::mailbox::rules::Mailbox;
use crate::shard::state::State;

/// Interval at which reports that are applied are forgotten.
const FORGET_EVERY: Duration = Duration::from_secs(1);

/// Newest message read, and the device on which it was read.
type Report = (Seq, Option<DeviceId>);

/// Reports of read messages that may not be applied yet, by conversation.
#[derive(Debug, Default)]
pub(super) struct ReadReports {
    newest: BTreeMap<UserId, BTreeMap<Conversation, Report>>,
    forget_due: Duration,
}

impl ReadReports {
    /// Records a report, before it is proposed.
    pub(super) fn record(
        &mut self,
        user: &UserId,
        conv: &Conversation,
        seq: Seq,
        device: Option<DeviceId>,
    ) {
        let reports = self.newest.entry(user.clone()).or_default();
        let newest = reports.entry(conv.clone()).or_default();
        if seq > newest.0 {
            *newest = (seq, device);
        }
    }

    /// Forgets the reports that are applied.
    pub(super) fn tick(&mut self, state: &State, now: Duration) {
        if now >= self.forget_due {
            self.forget_due = now + FORGET_EVERY;
            self.newest.retain(|user, reports| retain_unapplied(state.mailbox(user), reports));
        }
    }

    /// Returns the changes for a user's reports that are not applied.
    pub(super) fn unapplied(&mut self, state: &State, user: &UserId) -> Vec<Change> {
        let Some(reports) = self.newest.get_mut(user) else { return Vec::new() };
        if !retain_unapplied(state.mailbox(user), reports) {
            self.newest.remove(user);
            return Vec::new();
        }
        let reports = reports.iter();
        let change = |(conv, (seq, device)): (&Conversation, &Report)| {
            Change::read(device.clone(), conv.clone(), *seq)
        };
        reports.map(change).collect()
    }

    #[cfg(test)]
    pub(super) fn is_empty(&self) -> bool {
        self.newest.is_empty()
    }
}

/// Removes the reports that are applied. Returns whether others are left.
fn retain_unapplied(
    mailbox: Option<&Mailbox>,
    reports: &mut BTreeMap<Conversation, Report>,
) -> bool {
    reports.retain(|conv, (seq, _)| mailbox.is_some_and(|mailbox| !mailbox.has_read(conv, *seq)));
    !reports.is_empty()
}
