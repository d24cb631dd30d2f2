//! Peer counters: the message counters of the owner's conversations with single users.

use std::collections::BTreeMap;
use std::ops::Bound;

use serde::{Deserialize, Serialize};

use super::checkpoint::TrackedQueue;
use super::receipts::Marks;
use crate::group::Watermarks;
use crate::ids::{Kind, Seq, UserId};
use crate::message::{Limit, privacy};
use crate::mutant::{Mutant, is_planted};

/// Number of peers from which on only messages add more. Those count as storage of their authors.
pub(super) const FREE_PEERS_MAX: usize = 10_000;

/// Message counters between the owner and another user.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Peer {
    /// Newest message from the other user.
    pub received: Seq,
    /// Newest message from the other user that reached a device of the owner.
    pub delivered: Seq,
    /// Newest message from the other user that the owner has read.
    pub read: Seq,
    /// Newest message to the other user.
    pub sent: Seq,
    /// Newest message of the owner that was delivered to the other user.
    pub sent_delivered: Seq,
    /// Newest message of the owner that the other user has read.
    pub sent_read: Seq,
    /// Stored separately from the other fields.
    #[serde(skip)]
    pub(super) standing: Standing,
}

/// Part of a `Peer` that exists since level 3.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Standing {
    /// Whether the other user is a contact. `None` if any message of the owner makes one.
    is_contact: Option<bool>,
    /// Whether the first message between both users came at level 3 or later.
    is_new: bool,
    /// Number of messages from the other user since the last one that was not silent.
    silent_tail: u64,
}

impl Peer {
    /// Returns whether the other user is a contact of the owner.
    pub(super) fn is_contact(&self) -> bool {
        self.standing.is_contact.unwrap_or(self.sent > Seq(0))
    }

    /// Returns whether the other user is a contact, or has exchanged messages below level 3.
    pub(super) fn is_known(&self) -> bool {
        self.is_contact() || self.has_messages() && !self.standing.is_new
    }

    const fn has_messages(&self) -> bool {
        self.received.0 > 0 || self.sent.0 > 0
    }

    /// Returns whether all undelivered messages of the other user are silent.
    pub(super) const fn has_only_silent_waiting(&self) -> bool {
        self.received.0.saturating_sub(self.delivered.0) <= self.standing.silent_tail
    }

    /// Returns the progress of the conversation.
    pub(super) const fn marks(&self) -> Marks {
        Marks {
            received: self.received,
            had: Watermarks { delivered: self.delivered, read: self.read },
            sent: Watermarks { delivered: self.sent_delivered, read: self.sent_read },
        }
    }
}

/// Counters for each user with whom the owner has exchanged messages.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(transparent)]
pub(super) struct Peers {
    counters: BTreeMap<UserId, Peer>,
    /// User of each stored row. A change appends a row, and the last row of a user is valid. Empty if
    /// the next checkpoint must write all counters.
    #[serde(skip)]
    changed: TrackedQueue<UserId>,
}

impl PartialEq for Peers {
    /// Compares the counters only, because the stored rows differ between replicas.
    fn eq(&self, other: &Self) -> bool {
        self.counters == other.counters
    }
}

impl Eq for Peers {}

impl Peers {
    /// Restores the counters from their stored rows.
    pub(super) fn restore(rows: TrackedQueue<(UserId, Peer, Standing)>) -> Self {
        let mut counters = BTreeMap::new();
        for (user, peer, standing) in rows.iter().cloned() {
            counters.insert(user, Peer { standing, ..peer });
        }
        Self { counters, changed: rows.map(|(user, ..)| user) }
    }

    /// Returns the user of each row for a checkpoint, and the counters of all users.
    pub(super) fn changes(&mut self) -> (&mut TrackedQueue<UserId>, &BTreeMap<UserId, Peer>) {
        if self.changed.is_empty() {
            self.changed = self.counters.keys().cloned().collect();
        }
        (&mut self.changed, &self.counters)
    }

    /// Returns the counters of a user for a change. Starts the rows anew when half are outdated.
    fn change(&mut self, user: &UserId) -> &mut Peer {
        const SEARCHED_ROWS: usize = 16;
        if self.changed.len() > 2 * self.counters.len() {
            self.changed = TrackedQueue::NEW;
        }
        let has_row = self.changed.unwritten().rev().take(SEARCHED_ROWS).any(|row| row == user);
        if !has_row && !self.changed.is_empty() {
            self.changed.push_back(user.clone());
        }
        self.counters.entry(user.clone()).or_default()
    }

    pub(super) fn get(&self, user: &UserId) -> Option<&Peer> {
        self.counters.get(user)
    }

    /// Returns the standings that differ from the default.
    pub(super) fn standings(&self) -> impl Iterator<Item = (&UserId, Standing)> {
        let all = self.counters.iter().map(|(user, peer)| (user, peer.standing));
        all.filter(|(_, standing)| *standing != Standing::default())
    }

    /// Counts a new message from a user, and returns its sequence number.
    pub(super) fn count_received(&mut self, from: &UserId, kind: &Kind, level: u8) -> Seq {
        let peer = self.change(from);
        peer.standing.is_new |= level >= privacy::LEVEL && !peer.has_messages();
        peer.standing.silent_tail = match level >= privacy::LEVEL && kind.is_silent() {
            true => peer.standing.silent_tail.saturating_add(1),
            false => 0,
        };
        peer.received = peer.received.next();
        peer.received
    }

    /// Counts a message of the owner. Returns whether it has made the user a contact.
    ///
    /// Clients send silent messages by themselves, also in reply to strangers.
    pub(super) fn count_sent(&mut self, to: &UserId, seq: Seq, kind: &Kind, level: u8) -> bool {
        let peer = self.change(to);
        peer.standing.is_new |= level >= privacy::LEVEL && !peer.has_messages();
        let was_contact = peer.is_contact();
        let stays_stranger = !was_contact && level >= privacy::LEVEL && kind.is_silent();
        peer.standing.is_contact = stays_stranger.then_some(false);
        peer.sent = peer.sent.max(seq);
        !was_contact && !stays_stranger
    }

    /// Makes a user a contact without a message.
    pub(super) fn add_contact(&mut self, user: &UserId) -> Result<(), Limit> {
        if self.counters.len() >= FREE_PEERS_MAX && self.get(user).is_none() {
            return Err(Limit::Contacts);
        }
        self.change(user).standing.is_contact = Some(true);
        Ok(())
    }

    /// Returns the contacts after a name, in alphabetical order.
    pub(super) fn contacts(&self, after: Option<&UserId>) -> impl Iterator<Item = &UserId> {
        let start = after.map_or(Bound::Unbounded, Bound::Excluded);
        let peers = self.counters.range::<UserId, _>((start, Bound::Unbounded));
        peers.filter(|(_, peer)| peer.is_contact()).map(|(user, _)| user)
    }

    /// Marks the messages of a user up to `seq` as delivered. Returns the watermarks for a receipt
    /// if they have moved.
    pub(super) fn deliver(&mut self, from: &UserId, seq: Seq) -> Option<Watermarks> {
        self.get(from).filter(|peer| seq > peer.delivered)?;
        let peer = self.change(from);
        if is_planted(Mutant::TicksStop) && peer.delivered > Seq(0) {
            return None;
        }
        peer.delivered = seq;
        Some(peer.marks().had)
    }

    /// Marks the messages of a user up to `seq` as read and delivered. Returns the watermarks for a
    /// receipt if they have moved.
    pub(super) fn read(&mut self, from: &UserId, seq: Seq) -> Option<Watermarks> {
        self.get(from).filter(|peer| !peer.marks().has_read(seq))?;
        let peer = self.change(from);
        peer.read = seq.min(peer.received);
        peer.delivered = peer.delivered.max(peer.read);
        Some(peer.marks().had)
    }

    /// Applies a user's receipt for the owner's messages. Returns the watermarks if they have
    /// moved.
    pub(super) fn apply_receipt(&mut self, by: &UserId, new: Watermarks) -> Option<Watermarks> {
        let peer = self.change(by);
        if new.delivered <= peer.sent_delivered && new.read <= peer.sent_read {
            return None;
        }
        peer.sent_delivered = peer.sent_delivered.max(new.delivered);
        peer.sent_read = peer.sent_read.max(new.read);
        // Invariant: watermarks never decrease, and a message is delivered before it is read.
        debug_assert!(peer.sent_read <= peer.sent_delivered);
        Some(peer.marks().sent)
    }

    /// Returns the approximate memory size in bytes.
    pub(super) fn weight(&self) -> usize {
        const PEER: usize = 112;
        self.counters.len() * PEER + self.changed.len() * size_of::<UserId>()
    }

    /// Panics if an invariant is broken.
    pub(super) fn check(&self) {
        for peer in self.counters.values() {
            assert!(
                peer.read <= peer.delivered && peer.delivered <= peer.received,
                "read <= delivered <= received"
            );
            assert!(peer.sent_read <= peer.sent_delivered, "read <= delivered for sent messages");
        }
    }
}
