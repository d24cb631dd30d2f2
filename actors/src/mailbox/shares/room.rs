//! Room: the messages that a mailbox can still take from a sender, and the proposals that take it.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::ids::{SessionId, UserId};
use crate::message::{CidUse, Content, Limit, Refusal, Send};
use crate::packet::{Cost, StreamPosition};

/// Number and size of messages.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Size {
    /// Number of messages.
    pub messages: u64,
    /// Size of the messages in bytes.
    pub bytes: u64,
}

impl Size {
    pub(super) const ZERO: Self = Self { messages: 0, bytes: 0 };

    pub(super) fn of(content: &Content) -> Self {
        Self { messages: 1, bytes: Cost::of_copy(content.weight()) }
    }

    pub(super) const fn plus(self, other: Self) -> Self {
        let messages = self.messages.saturating_add(other.messages);
        Self { messages, bytes: self.bytes.saturating_add(other.bytes) }
    }

    pub(super) const fn minus(self, other: Self) -> Self {
        let messages = self.messages.saturating_sub(other.messages);
        Self { messages, bytes: self.bytes.saturating_sub(other.bytes) }
    }

    pub(super) const fn part(self, divisor: u64) -> Self {
        Self { messages: self.messages / divisor, bytes: self.bytes / divisor }
    }

    pub(super) const fn fits(self, room: Self) -> bool {
        self.messages <= room.messages && self.bytes <= room.bytes
    }
}

/// Room for one sender, by the applied state of a mailbox.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Room {
    pub(in crate::mailbox) mailbox: Size,
    /// `None` for a contact.
    pub(super) stranger: Option<StrangerRoom>,
}

/// Rest of the shares that limit a stranger.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct StrangerRoom {
    /// Rest for this stranger.
    pub(super) own: Size,
    /// Rest for all strangers.
    pub(super) all: Size,
}

impl Room {
    /// Checks that messages fit: those of all senders, of all strangers, and of this sender.
    fn admit(self, all: Size, of_strangers: Size, own: Size) -> Result<(), Refusal> {
        if self.stranger.is_some_and(|room| !own.fits(room.own) || !of_strangers.fits(room.all)) {
            return Err(Limit::StrangerShare.into());
        }
        if all.fits(self.mailbox) { Ok(()) } else { Err(Refusal::MailboxFull) }
    }
}

/// A proposed message without an outcome.
#[derive(Debug)]
pub(in crate::mailbox) struct Proposal {
    pub(in crate::mailbox) session: SessionId,
    pub(in crate::mailbox) position: StreamPosition,
    from: UserId,
    is_stranger: bool,
    /// Hash of the `cid`.
    cid: u64,
    /// Room that the message takes.
    size: Size,
}

/// Proposals of one mailbox, by ticket.
///
/// The shard worker passes messages and outcomes to the send queue in one order. So these are
/// exactly the messages that the `Room` of the next message does not count.
#[derive(Debug)]
pub(in crate::mailbox) struct InFlight {
    proposals: BTreeMap<u64, Proposal>,
    size: Size,
}

impl InFlight {
    pub(in crate::mailbox) const NEW: Self = Self { proposals: BTreeMap::new(), size: Size::ZERO };

    /// Adds a proposal if it fits beside the others. `room` is `None` if the message takes none.
    pub(in crate::mailbox) fn insert(
        &mut self,
        ticket: u64,
        session: SessionId,
        position: StreamPosition,
        send: &Send,
        room: Option<Room>,
    ) -> Result<(), Refusal> {
        let cid = CidUse::hash_of(&send.cid);
        let size = room.map_or(Ok(Size::ZERO), |room| self.admit(send, cid, room))?;
        let is_stranger = room.is_some_and(|room| room.stranger.is_some());
        let proposal =
            Proposal { session, position, from: send.from.clone(), is_stranger, cid, size };
        self.proposals.insert(ticket, proposal);
        self.size = self.size.plus(size);
        Ok(())
    }

    pub(in crate::mailbox) fn remove(&mut self, ticket: u64) -> Option<Proposal> {
        let proposal = self.proposals.remove(&ticket)?;
        self.size = self.size.minus(proposal.size);
        Some(proposal)
    }

    pub(in crate::mailbox) fn tickets(&self) -> impl ExactSizeIterator<Item = &u64> {
        self.proposals.keys()
    }

    /// Returns the room that a message takes. A retry of a message in flight always fits.
    fn admit(&self, send: &Send, cid: u64, room: Room) -> Result<Size, Refusal> {
        let size = Size::of(&send.content);
        let all = self.size.plus(size);
        if room.admit(all, all, all).is_ok() {
            return Ok(size);
        }
        let (mut of_strangers, mut own) = (size, size);
        for other in self.proposals.values() {
            if other.from == send.from {
                if other.cid == cid {
                    return Ok(Size::ZERO);
                }
                own = own.plus(other.size);
            }
            if other.is_stranger {
                of_strangers = of_strangers.plus(other.size);
            }
        }
        room.admit(all, of_strangers, own).map(|()| size)
    }
}
