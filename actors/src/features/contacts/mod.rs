//! Contacts: the users whom the owner knows, and the counters of the messages with each user.

use std::collections::BTreeMap;
use std::ops::Bound;

use serde::{Deserialize, Serialize};

use super::change::Change;
use super::{Applied, Events, Feature, Features, Now};
use crate::features::groups::Watermarks;
use crate::features::request::{propose, reply, requests};
use crate::ids::{Kind, Seq, UserId};
use crate::message::people::{AccountPart, Call, Permitted};
use crate::message::{Limit, Refusal};
use crate::migration;
use crate::mutant::{Mutant, is_planted};
use crate::tracked_map::TrackedMap;
use crate::tracked_queue::TrackedQueue;

/// Number of peers from which on only messages add more. Those count as storage of their authors.
pub(crate) const FREE_PEERS_MAX: usize = 10_000;
/// Maximum number of contacts in one reply.
const PAGE: usize = 1_000;

requests! {
    /// Makes `user` a contact, which accepts a message request.
    AcceptContact { user: UserId } -> (), to User,
        |_| propose(Change::People(Call::Accept(user)));

    /// Lists a page of the contacts after a name, in alphabetical order. Empty after the last one.
    ListContacts { after: Option<UserId> } -> Vec<UserId>, to User,
        |view| reply(view.account()?.contacts(after.as_ref()));

    /// Selects the users whose messages to the owner are message requests.
    SelectStrangers { users: Vec<UserId> } -> Vec<UserId>, to User, |view| {
        let account = view.account()?;
        let is_stranger = |user: &UserId| !account.is_known(user);
        reply(users.into_iter().filter(is_stranger).collect())
    };
}

/// Progress of the messages in one conversation.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Marks {
    /// Newest message that has arrived in this mailbox.
    pub(crate) received: Seq,
    /// Messages of other users that were delivered to the owner and read.
    pub(crate) had: Watermarks,
    /// Messages of the owner that were delivered to and read by all other participants.
    pub(crate) sent: Watermarks,
}

impl Marks {
    /// Returns whether the owner has read the messages up to `seq`.
    pub(crate) fn has_read(self, seq: Seq) -> bool {
        seq.min(self.received) <= self.had.read
    }
}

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
    pub(crate) standing: Standing,
}

/// Part of a `Peer` that old heads lack.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Standing {
    /// Whether the other user is a contact. `None` if any message of the owner makes one.
    is_contact: Option<bool>,
    /// Whether the first message between both users came since mailboxes know strangers.
    is_new: bool,
    /// Number of messages from the other user since the last one that was not silent.
    silent_tail: u64,
}

impl Peer {
    /// Returns whether the other user is a contact of the owner.
    pub(crate) fn is_contact(&self) -> bool {
        self.standing.is_contact.unwrap_or(self.sent > Seq(0))
    }

    /// Returns whether the other user is a contact, or counts as one from older data.
    pub(crate) fn is_known(&self) -> bool {
        self.is_contact() || self.has_messages() && !self.standing.is_new
    }

    const fn has_messages(&self) -> bool {
        self.received.0 > 0 || self.sent.0 > 0
    }

    /// Returns whether all undelivered messages of the other user are silent.
    pub(crate) const fn has_only_silent_waiting(&self) -> bool {
        self.received.0.saturating_sub(self.delivered.0) <= self.standing.silent_tail
    }

    /// Returns the progress of the conversation.
    pub(crate) const fn marks(&self) -> Marks {
        Marks {
            received: self.received,
            had: Watermarks { delivered: self.delivered, read: self.read },
            sent: Watermarks { delivered: self.sent_delivered, read: self.sent_read },
        }
    }
}

/// Counters for each user with whom the owner has exchanged messages.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub(crate) struct Peers {
    counters: TrackedMap<UserId, Peer>,
}

impl Peers {
    /// Restores the counters from their stored rows.
    pub(crate) fn restore(rows: TrackedQueue<(UserId, Peer, Standing)>) -> Self {
        let rows = rows.map(|(user, peer, standing)| (user, Some(Peer { standing, ..peer })));
        Self { counters: TrackedMap::restore(rows) }
    }

    /// Returns the user of each row for a checkpoint, and the counters of all users.
    pub(crate) fn changes(&mut self) -> (&mut TrackedQueue<UserId>, &BTreeMap<UserId, Peer>) {
        self.counters.rows()
    }

    /// Returns the counters of a user for a change.
    fn change(&mut self, user: &UserId) -> &mut Peer {
        self.counters.get_or_default(user)
    }

    pub(crate) fn get(&self, user: &UserId) -> Option<&Peer> {
        self.counters.get(user)
    }

    /// Returns the standings that differ from the default.
    pub(crate) fn standings(&self) -> impl Iterator<Item = (&UserId, Standing)> {
        let all = self.counters.iter().map(|(user, peer)| (user, peer.standing));
        all.filter(|(_, standing)| *standing != Standing::default())
    }

    /// Counts a new message from a user, and returns its sequence number.
    pub(crate) fn count_received(&mut self, from: &UserId, kind: &Kind, level: u8) -> Seq {
        let peer = self.change(from);
        peer.standing.is_new |= migration::knows_strangers(level) && !peer.has_messages();
        peer.standing.silent_tail = match migration::knows_strangers(level) && kind.is_silent() {
            true => peer.standing.silent_tail.saturating_add(1),
            false => 0,
        };
        peer.received = peer.received.next();
        peer.received
    }

    /// Counts a message of the owner. Returns whether it has made the user a contact.
    ///
    /// Clients send silent messages by themselves, also in reply to strangers.
    pub(crate) fn count_sent(&mut self, to: &UserId, seq: Seq, kind: &Kind, level: u8) -> bool {
        let peer = self.change(to);
        peer.standing.is_new |= migration::knows_strangers(level) && !peer.has_messages();
        let was_contact = peer.is_contact();
        let stays_stranger = !was_contact && migration::knows_strangers(level) && kind.is_silent();
        peer.standing.is_contact = stays_stranger.then_some(false);
        peer.sent = peer.sent.max(seq);
        !was_contact && !stays_stranger
    }

    /// Makes a user a contact without a message.
    pub(crate) fn add_contact(&mut self, user: &UserId) -> Result<(), Limit> {
        if self.counters.len() >= FREE_PEERS_MAX && self.get(user).is_none() {
            return Err(Limit::Contacts);
        }
        self.change(user).standing.is_contact = Some(true);
        Ok(())
    }

    /// Returns the contacts after a name, in alphabetical order.
    pub(crate) fn contacts(&self, after: Option<&UserId>) -> impl Iterator<Item = &UserId> {
        let start = after.map_or(Bound::Unbounded, Bound::Excluded);
        let peers = self.counters.range::<UserId, _>((start, Bound::Unbounded));
        peers.filter(|(_, peer)| peer.is_contact()).map(|(user, _)| user)
    }

    /// Marks the messages of a user up to `seq` as delivered. Returns the watermarks for a receipt
    /// if they have moved.
    pub(crate) fn deliver(&mut self, from: &UserId, seq: Seq) -> Option<Watermarks> {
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
    pub(crate) fn read(&mut self, from: &UserId, seq: Seq) -> Option<Watermarks> {
        self.get(from).filter(|peer| !peer.marks().has_read(seq))?;
        let peer = self.change(from);
        peer.read = seq.min(peer.received);
        peer.delivered = peer.delivered.max(peer.read);
        Some(peer.marks().had)
    }

    /// Applies a user's receipt for the owner's messages. Returns the watermarks if they have
    /// moved.
    pub(crate) fn apply_receipt(&mut self, by: &UserId, new: Watermarks) -> Option<Watermarks> {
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

    /// Panics if an invariant is broken.
    pub(crate) fn check(&self) {
        for peer in self.counters.values() {
            assert!(
                peer.read <= peer.delivered && peer.delivered <= peer.received,
                "read <= delivered <= received"
            );
            assert!(peer.sent_read <= peer.sent_delivered, "read <= delivered for sent messages");
        }
    }
}

impl Features {
    /// Returns the message counters between the owner and another user.
    pub(crate) fn peer(&self, user: &UserId) -> Peer {
        self.peers.get(user).copied().unwrap_or_default()
    }

    /// Returns a page of the contacts after a name, in alphabetical order.
    pub(crate) fn contacts(&self, after: Option<&UserId>) -> Vec<UserId> {
        self.peers.contacts(after).filter(|user| **user != self.owner).take(PAGE).cloned().collect()
    }

    /// Makes a user a contact without a message.
    pub(crate) fn accept(&mut self, user: &UserId, events: &mut dyn Events) -> Applied {
        if *user == self.owner {
            return Err(Refusal::Oneself);
        }
        if !self.is_contact(user) {
            self.peers.add_contact(user)?;
            self.first_wrote_to(user, events);
            events.changed(AccountPart::Contacts);
        }
        Ok(())
    }

    /// Returns whether a user is the owner, or has got a direct message from the owner that was
    /// not silent, or was accepted.
    pub(crate) fn is_contact(&self, user: &UserId) -> bool {
        *user == self.owner || self.peer(user).is_contact()
    }

    /// Returns whether a user is a contact, or counts as one from older data.
    pub(crate) fn is_known(&self, user: &UserId) -> bool {
        *user == self.owner || self.peer(user).is_known()
    }

    /// Handles the owner's first message to a user: the user becomes a contact, and may thereby see
    /// the owner's presence.
    pub(crate) fn first_wrote_to(&self, user: &UserId, events: &mut dyn Events) {
        if self.settings.last_seen == Permitted::Contacts {
            events.visibility(Some(user.clone()));
        }
    }
}

impl Feature for Peers {
    type Call = UserId;

    fn apply(all: &mut Features, user: Self::Call, _: Now, events: &mut dyn Events) -> Applied {
        all.accept(&user, events)
    }

    fn weight(&self) -> usize {
        const PEER: usize = 112;
        self.counters.len() * PEER + self.counters.weight_of_changes()
    }
}
