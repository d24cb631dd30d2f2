//! Urgent messages: devices without a connection get a notification at once, even if they
//! got one shortly before.
//!
//! Connected devices have the usual time to acknowledge a message.

use std::time::Duration;

use super::rate_limiter::Rate;
use super::{LastNotice, Notice, PushScheduler, Span, notice, send, sender_of};
use crate::ids::{DeviceId, Number, UserId};
use crate::mailbox::log::ReadResult;
use crate::mailbox::rules::Mailbox;
use crate::message::DeviceInfo;
use crate::shard::leader::{Output, ShardLeader};
use crate::shard::replica::Replica;

/// Urgent messages and signals to one user. Further messages count as usual ones, and further
/// signals cause no notification.
pub(super) const URGENT: Rate = Rate { total: 30, per_sender: 10, period: Duration::from_secs(60) };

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
        if !self.urgent.admit(&URGENT, user, &sender.unwrap_or_else(|| conv.owner()), now) {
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
    pub(crate) fn hurry(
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
            let Some(mut notices) = self.push.hurry(user, mailbox, n, &devices, now) else {
                return out.push(Output::UrgentRefused);
            };
            let span = Span { after: Number(n.0.saturating_sub(1)), last: n };
            self.push.mentions.note(user, mailbox, &self.group_messages, span, false, now);
            self.push.mentions.let_through(mailbox, n, &mut notices);
            send(mailbox, &self.group_messages, notices, out);
        }
    }
}
