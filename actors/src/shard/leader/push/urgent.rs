//! Urgent messages: devices without a connection get a notification at once, even if they
//! got one shortly before.
//!
//! Connected devices have the usual time to acknowledge a message.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use super::{LastNotice, Notice, PushScheduler, notice, send, sender_of};
use crate::ids::{DeviceId, Number, UserId};
use crate::mailbox::log::ReadResult;
use crate::mailbox::rules::Mailbox;
use crate::message::DeviceInfo;
use crate::shard::leader::{Output, ShardLeader};
use crate::shard::replica::Replica;

/// Maximum number of urgent messages and signals to one user in `PERIOD`. Further messages count as
/// usual ones, and further signals cause no notification.
const URGENT_MAX: usize = 30;
/// Part of `URGENT_MAX` for one sender, so that the calls of others still ring.
const URGENT_PER_SENDER: usize = 10;
const PERIOD: Duration = Duration::from_secs(60);

/// Rate limiter: times and senders of the latest urgent messages to each user.
#[derive(Default)]
pub(super) struct UrgentLimiter(BTreeMap<UserId, VecDeque<(Duration, UserId)>>);

impl UrgentLimiter {
    /// Records an urgent message. Returns `false` if the user has had too many.
    pub(super) fn admit(&mut self, user: &UserId, sender: &UserId, now: Duration) -> bool {
        let times = self.0.entry(user.clone()).or_default();
        while times.pop_front_if(|(at, _)| now >= *at + PERIOD).is_some() {}
        let own = times.iter().filter(|(_, other)| other == sender).count();
        let is_admitted = times.len() < URGENT_MAX && own < URGENT_PER_SENDER;
        if is_admitted {
            times.push_back((now, sender.clone()));
        }
        is_admitted
    }

    /// Forgets users without recent urgent messages.
    pub(super) fn forget(&mut self, now: Duration) {
        self.0.retain(|_, times| times.back().is_some_and(|(at, _)| now < *at + PERIOD));
    }
}

impl PushScheduler {
    /// Returns the notifications about the urgent message in entry `n`, for these devices.
    /// `None` above the limit.
    fn hurry(
        &mut self,
        user: &UserId,
        mailbox: &Mailbox,
        n: Number,
        devices: &[DeviceInfo],
        now: Duration,
    ) -> Option<Vec<Notice>> {
        let mut notices = Vec::new();
        let found = mailbox.theirs(Number(n.0.saturating_sub(1)), n);
        let Some(conv) = found.into_keys().next().filter(|_| !devices.is_empty()) else {
            return Some(notices);
        };
        let sender = match mailbox.log().read(Number(n.0.saturating_sub(1)), 1, 0) {
            ReadResult::Entries(entries) => sender_of(&entries),
            _ => None,
        };
        if !self.urgent.admit(user, &sender.unwrap_or_else(|| conv.owner()), now) {
            return None;
        }
        for device in devices {
            let key = (user.clone(), device.device.clone(), conv.clone());
            let before = self.last_notices.get(&key).filter(|last| device.acked < last.upto);
            let count = before.map_or(1, |last| last.count + 1);
            self.shown.record(key.clone(), n, now);
            self.note(key, LastNotice { n, upto: n, at: now, count, reminders: 0 });
            notices.push(notice(user, mailbox, device, conv, n));
        }
        Some(notices)
    }
}

impl ShardLeader {
    /// Returns a user's devices, except the connected ones.
    pub(super) fn unconnected_devices(
        &self,
        user: &UserId,
        mailbox: &Mailbox,
        connected: &[DeviceId],
    ) -> Vec<DeviceInfo> {
        let mut devices = self.cursors.reachable(user, mailbox);
        devices.retain(|device| !connected.contains(&device.device));
        devices
    }

    /// Sends the notifications about the urgent message in entry `n`, except to connected devices.
    pub fn hurry(
        &mut self,
        replica: &Replica,
        user: &UserId,
        n: Number,
        connected: &[DeviceId],
        now: Duration,
        out: &mut Vec<Output>,
    ) {
        if let Some(mailbox) = replica.state().mailbox(user) {
            let devices = self.unconnected_devices(user, mailbox, connected);
            let Some(notices) = self.push.hurry(user, mailbox, n, &devices, now) else {
                return out.push(Output::UrgentRefused);
            };
            send(mailbox, &self.group_messages, notices, out);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_user_gets_ten_urgent_messages_of_each_sender_in_a_minute() {
        let (bob, ann) = (UserId::parse("bob").unwrap(), UserId::parse("ann").unwrap());
        let mut limiter = UrgentLimiter::default();
        let at = Duration::from_secs;
        for second in 0..10 {
            assert!(limiter.admit(&bob, &ann, at(second)));
        }
        assert!(!limiter.admit(&bob, &ann, at(59)) && limiter.admit(&ann, &ann, at(59)));
        assert!(limiter.admit(&bob, &ann, at(60)) && !limiter.admit(&bob, &ann, at(60)));
        assert!(limiter.admit(&bob, &UserId::parse("eve").unwrap(), at(60)));
        limiter.forget(at(119));
        assert!(limiter.0.contains_key(&bob) && !limiter.0.contains_key(&ann));
    }
}
