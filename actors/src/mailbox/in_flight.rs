//! Messages in flight: the proposals of one mailbox, the room that they take, and their retries.

use std::collections::BTreeMap;

use super::dedup_ledger::Ledger;
use super::shares::{Room, Size};
use crate::ids::{SessionId, UserId};
use crate::message::{Refusal, Send};
use crate::packet::StreamPosition;

/// Maximum number of retries that wait for one proposal. Each connection needs one.
const RETRIES_MAX: usize = 16;

/// Session that waits for an answer, and the position of the message in its stream.
pub(super) type Attempt = (SessionId, StreamPosition);

/// Identity of a message, by the rules of the ledger.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct MessageKey {
    key: u128,
    fingerprint: u128,
    from: UserId,
}

/// A proposed message without an outcome.
#[derive(Debug)]
pub(super) struct Proposal {
    pub(super) first: Attempt,
    pub(super) retries: Vec<Attempt>,
    message: MessageKey,
    is_stranger: bool,
    /// Room that the message takes.
    size: Size,
}

/// Proposals of one mailbox.
///
/// The shard worker passes messages and outcomes to the send queue in one order. So these are
/// exactly the messages that the `Room` of the next message does not count.
#[derive(Debug)]
pub(super) struct InFlight {
    proposals: BTreeMap<u64, Proposal>,
    tickets: BTreeMap<MessageKey, u64>,
    size: Size,
}

impl MessageKey {
    pub(super) fn of(send: &Send) -> Self {
        Self {
            key: Ledger::key(&send.from, &send.cid),
            fingerprint: send.content.fingerprint(&send.to),
            from: send.from.clone(),
        }
    }
}

impl Proposal {
    /// Adds a retry. It replaces those of its session from earlier generations.
    pub(super) fn join(&mut self, new: Attempt) -> Result<(), Refusal> {
        let (session, position) = new;
        self.retries.retain(|old| {
            *old != new && (old.0 != session || old.1.generation >= position.generation)
        });
        if self.retries.len() >= RETRIES_MAX {
            return Err(Refusal::Overloaded);
        }
        self.retries.push(new);
        Ok(())
    }
}

impl InFlight {
    pub(super) const NEW: Self =
        Self { proposals: BTreeMap::new(), tickets: BTreeMap::new(), size: Size::ZERO };

    pub(super) fn find(&mut self, message: &MessageKey) -> Option<&mut Proposal> {
        self.proposals.get_mut(self.tickets.get(message)?)
    }

    /// Adds a proposal if its size fits beside the others. `needs` is `None` if it takes no room.
    pub(super) fn insert(
        &mut self,
        ticket: u64,
        first: Attempt,
        message: MessageKey,
        needs: Option<(Size, Room)>,
    ) -> Result<(), Refusal> {
        let (size, is_stranger) = match needs {
            Some((size, room)) => {
                self.admit(&message.from, size, room)?;
                (size, room.is_for_stranger())
            }
            None => (Size::ZERO, false),
        };
        self.tickets.insert(message.clone(), ticket);
        let proposal = Proposal { first, retries: Vec::new(), message, is_stranger, size };
        self.proposals.insert(ticket, proposal);
        self.size = self.size.plus(size);
        Ok(())
    }

    pub(super) fn remove(&mut self, ticket: u64) -> Option<Proposal> {
        let proposal = self.proposals.remove(&ticket)?;
        self.tickets.remove(&proposal.message);
        self.size = self.size.minus(proposal.size);
        Some(proposal)
    }

    pub(super) fn tickets(&self) -> impl ExactSizeIterator<Item = &u64> {
        self.proposals.keys()
    }

    fn admit(&self, from: &UserId, size: Size, room: Room) -> Result<(), Refusal> {
        let all = self.size.plus(size);
        if room.admit(all, all, all).is_ok() {
            return Ok(());
        }
        let (mut of_strangers, mut own) = (size, size);
        for other in self.proposals.values() {
            if other.message.from == *from {
                own = own.plus(other.size);
            }
            if other.is_stranger {
                of_strangers = of_strangers.plus(other.size);
            }
        }
        room.admit(all, of_strangers, own)
    }
}
