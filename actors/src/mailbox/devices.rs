//! Devices: how the owner's devices connect, acknowledge entries and read conversations.

use std::collections::BTreeMap;

use super::rules::{DEVICES_MAX, Device, Effect, Mailbox, Now, Peer};
use crate::ids::{Conversation, DeviceId, Number, Seq, UserId};
use crate::message::{EntryKind, Refusal};
use crate::mutant::{Mutant, is_planted};
use crate::packet::{Envelope, EnvelopeKind};

impl Mailbox {
    /// Registers a device, starting at the oldest entry still kept. For a known device, updates
    /// only the time of its last activity.
    pub fn ensure_device(&mut self, device: &DeviceId, now: Now) -> Result<(), Refusal> {
        if let Some(known) = self.devices.iter_mut().find(|d| d.id == *device) {
            known.seen = now.time_after(known.seen);
            return Ok(());
        }
        if self.devices.len() >= DEVICES_MAX {
            return Err(Refusal::TooManyDevices);
        }
        let acked = self.log.low();
        // Most users have one device. Each replica stores this list, so it must not reserve more.
        self.devices.reserve_exact(1);
        self.devices.push(Device { id: device.clone(), acked, seen: now.wall });
        Ok(())
    }

    /// Removes a device. Entries that it had not acknowledged need not be kept for it.
    pub fn remove_device(
        &mut self,
        device: &DeviceId,
        now: Now,
        effects: &mut Vec<Effect>,
    ) -> Result<(), Refusal> {
        let before = self.devices.len();
        self.devices.retain(|d| d.id != *device);
        if self.devices.len() == before {
            return Err(Refusal::NotFound);
        }
        self.subscriptions.retain(|(of, _)| of != device);
        effects.push(Effect::DeviceGone(device.clone()));
        self.settle(now);
        Ok(())
    }

    /// Records that a device is active and has all entries up to `n`. The acknowledged number never
    /// decreases.
    pub fn acknowledge(
        &mut self,
        device: &DeviceId,
        n: Number,
        now: Now,
        effects: &mut Vec<Effect>,
    ) {
        let n = n.min(self.log.head());
        let Some(known) = self.devices.iter_mut().find(|d| d.id == *device) else {
            return;
        };
        known.seen = now.time_after(known.seen);
        if n <= known.acked {
            return;
        }
        known.acked = n;
        if is_planted(Mutant::CursorGoesBack) && n.0.is_multiple_of(5) {
            known.acked = Number(n.0 - 5);
        }
        self.deliver(n, effects);
        self.settle(now);
    }

    /// Sends delivery receipts to the senders of all entries up to `n`.
    fn deliver(&mut self, n: Number, effects: &mut Vec<Effect>) {
        if n <= self.delivered {
            return;
        }
        let mut newest: BTreeMap<&UserId, Seq> = BTreeMap::new();
        for row in self.ledger.between(self.delivered, n) {
            newest.insert(&row.from, row.seq);
        }
        for (from, seq) in newest {
            let Some(peer) = self.peers.get_mut(from) else {
                continue;
            };
            if seq > peer.delivered && !(is_planted(Mutant::TicksStop) && peer.delivered > Seq(0)) {
                peer.delivered = seq;
                effects.push(receipt_to(from, &self.owner, *peer));
            }
        }
        self.deliver_groups(n, effects);
        self.delivered = n;
        self.waiting.drop_to(n);
    }

    /// Records that the user has read a conversation on a device. The other devices get an event.
    pub fn read_on(
        &mut self,
        device: DeviceId,
        conv: Conversation,
        seq: Seq,
        now: Now,
        effects: &mut Vec<Effect>,
    ) {
        let read = self.read(&conv, seq, effects);
        let others = self.devices.iter().any(|other| other.id != device);
        if let Some(seq) = read.filter(|_| others) {
            self.record(EntryKind::Read { conv, seq, device }, now, effects);
        }
    }

    /// Records that the user has read a conversation up to and including `seq`. Reading implies
    /// delivery. Returns the newest message read, or `None` if nothing has changed.
    pub fn read(
        &mut self,
        conv: &Conversation,
        seq: Seq,
        effects: &mut Vec<Effect>,
    ) -> Option<Seq> {
        let from = match conv {
            Conversation::User(from) => from,
            Conversation::Group(group) => return self.read_group(group, seq, effects),
        };
        let peer = self.peers.get_mut(from).filter(|peer| !peer.has_read(seq))?;
        let seq = seq.min(peer.received);
        peer.read = seq;
        peer.delivered = peer.delivered.max(seq);
        let peer = *peer;
        effects.push(receipt_to(from, &self.owner, peer));
        Some(seq)
    }

    /// Returns the newest entry that every device has acknowledged. Without devices, returns
    /// `delivered`.
    pub(super) fn slowest(&self) -> Number {
        self.devices.iter().map(|d| d.acked).min().unwrap_or(self.delivered)
    }
}

fn receipt_to(to: &UserId, by: &UserId, peer: Peer) -> Effect {
    let what = EnvelopeKind::Receipt { by: by.clone(), delivered: peer.delivered, read: peer.read };
    Effect::Enclose(Envelope { to: to.clone(), what })
}
