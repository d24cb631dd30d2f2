//! Rings: urgent signals become notifications for the devices that cannot have received them.
//!
//! A device without a connection gets its notification at once. A connected one that reports its
//! attention must confirm the ring within [`ANSWER_WITHIN`], because its page can be frozen or its
//! socket dead. All other connected devices count as having confirmed.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use super::urgent::URGENT;
use super::{ANSWER_WITHIN, Notice, PushScheduler, notice};
use crate::ids::{Conversation, DeviceId, Timestamp, UserId};
use crate::mailbox::rules::Mailbox;
use crate::message::DeviceInfo;
use crate::packet::Signal;
use crate::shard::leader::{Output, ShardLeader};
use crate::shard::replica::Replica;
use crate::shard::state::State;

/// Maximum number of rings that wait for confirmations. Further ones count as confirmed.
const WAITING_MAX: usize = 10_000;
/// Time after which an overdue ring no longer waits for its mailbox to be read from disk.
const LOADED_WITHIN: Duration = Duration::from_secs(10);

/// Urgent signal to one user, without its body.
pub(in crate::shard) struct Ring {
    user: UserId,
    id: u64,
    conv: Conversation,
    from: UserId,
    since: Timestamp,
    /// Whether the limit of urgent notifications has counted this ring.
    is_admitted: bool,
}

impl Ring {
    pub(in crate::shard) fn new(user: &UserId, signal: &Signal, since: Timestamp) -> Self {
        let (user, conv, from) = (user.clone(), signal.conv.clone(), signal.from.clone());
        Self { user, id: signal.id, conv, from, since, is_admitted: false }
    }
}

/// Rings that wait for confirmations.
#[derive(Default)]
pub(super) struct Unconfirmed {
    /// Each ring with the devices that have not confirmed it, by user and id.
    rings: BTreeMap<(UserId, u64), (Ring, Vec<DeviceId>)>,
    /// Deadlines, the earliest first.
    due: VecDeque<(Duration, (UserId, u64))>,
}

impl Unconfirmed {
    pub(super) fn add(&mut self, ring: Ring, devices: Vec<DeviceId>, now: Duration) {
        if !devices.is_empty() && self.due.len() < WAITING_MAX {
            let key = (ring.user.clone(), ring.id);
            self.due.push_back((now + ANSWER_WITHIN, key.clone()));
            self.rings.insert(key, (ring, devices));
        }
    }

    pub(super) fn confirm(&mut self, user: &UserId, id: u64, device: &DeviceId) {
        let key = (user.clone(), id);
        let Some((_, devices)) = self.rings.get_mut(&key) else { return };
        devices.retain(|other| other != device);
        if devices.is_empty() {
            self.rings.remove(&key);
        }
    }

    /// Removes and returns the next overdue ring, unless `must_wait` is true for its user.
    pub(super) fn take_due(
        &mut self,
        now: Duration,
        mut must_wait: impl FnMut(&UserId) -> bool,
    ) -> Option<(Ring, Vec<DeviceId>)> {
        loop {
            let (at, key) = self.due.front().filter(|(at, _)| *at <= now)?;
            if self.rings.contains_key(key) && now < *at + LOADED_WITHIN && must_wait(&key.0) {
                return None;
            }
            let ring = self.rings.remove(key);
            self.due.pop_front();
            if ring.is_some() {
                return ring;
            }
        }
    }
}

impl PushScheduler {
    /// Sends the notifications about a ring to these devices, within the limit of its user.
    pub(super) fn ring(
        &mut self,
        ring: &mut Ring,
        mailbox: &Mailbox,
        devices: &[DeviceInfo],
        now: Duration,
        out: &mut Vec<Output>,
    ) {
        if self.after.is_none() || devices.is_empty() {
            return;
        }
        ring.is_admitted =
            ring.is_admitted || self.urgent.admit(&URGENT, &ring.user, &ring.from, now);
        if !ring.is_admitted {
            return out.push(Output::UrgentRefused);
        }
        for device in devices {
            let notice = notice(&ring.user, mailbox, device, &ring.conv, mailbox.log().head());
            let (sender, signal, since) = (ring.from.clone(), Some(ring.id), ring.since);
            let notice = Notice { sender, urgent: true, signal, since, ..notice };
            out.push(Output::Wake(Box::new(notice)));
        }
    }
}

impl ShardLeader {
    /// Returns the notifications about an urgent signal, except to connected devices.
    pub fn ring(
        &mut self,
        replica: &Replica,
        user: &UserId,
        signal: &Signal,
        connected: &[DeviceId],
        now: Duration,
        wall: Timestamp,
    ) -> Vec<Output> {
        let ring = Ring::new(user, signal, wall);
        self.ring_until_confirmed(replica.state(), ring, connected, Vec::new(), now)
    }

    /// Like `ring`. The connected devices in `confirming` get a notification, too, unless they
    /// confirm the ring in time.
    pub(in crate::shard) fn ring_until_confirmed(
        &mut self,
        state: &State,
        mut ring: Ring,
        connected: &[DeviceId],
        confirming: Vec<DeviceId>,
        now: Duration,
    ) -> Vec<Output> {
        let mut out = Vec::new();
        if let Some(mailbox) = state.mailbox(&ring.user) {
            let devices = self.unconnected_devices(&ring.user, mailbox, connected);
            self.push.ring(&mut ring, mailbox, &devices, now, &mut out);
            self.push.unconfirmed.add(ring, confirming, now);
        }
        out
    }

    /// Records that a device has received the urgent signal with this id.
    pub(crate) fn confirm_ring(&mut self, user: &UserId, id: u64, device: &DeviceId) {
        self.push.unconfirmed.confirm(user, id, device);
    }

    /// Sends the notifications about the rings that were not confirmed in time.
    pub(in crate::shard::leader) fn push_unconfirmed_rings(
        &mut self,
        state: &State,
        now: Duration,
        out: &mut Vec<Output>,
    ) {
        while let Some((mut ring, silent)) = self.push.unconfirmed.take_due(now, |user| {
            out.extend(state.cold(user).map(|chunks| Output::Load(user.clone(), chunks)));
            state.cold(user).is_some()
        }) {
            let Some(mailbox) = state.mailbox(&ring.user) else { continue };
            let mut devices = self.cursors.devices(&ring.user, mailbox);
            devices.retain(|it| silent.contains(&it.device));
            self.push.ring(&mut ring, mailbox, &devices, now, out);
        }
    }
}
