//! Retries: attempts of a message that wait for the proposal of an earlier attempt.

use std::collections::BTreeMap;

use super::dedup_ledger::Ledger;
use crate::ids::{SessionId, UserId};
use crate::message::{Refusal, Send};
use crate::packet::StreamPosition;

/// Maximum number of retries that wait for one proposal. Each connection needs one.
const RETRIES_MAX: usize = 16;

/// Identity of a message, by the rules of the ledger.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct MessageKey {
    key: u128,
    fingerprint: u128,
    from: UserId,
}

/// Session that waits for an answer, and the position of the message in its stream.
pub(super) type Attempt = (SessionId, StreamPosition);

/// Proposed messages of one mailbox, with their retries.
#[derive(Debug)]
pub(super) struct Retries {
    by_message: BTreeMap<MessageKey, Vec<Attempt>>,
    by_ticket: BTreeMap<u64, MessageKey>,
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

impl Retries {
    pub(super) const NEW: Self = Self { by_message: BTreeMap::new(), by_ticket: BTreeMap::new() };

    /// Records the proposal of a message.
    pub(super) fn proposed(&mut self, ticket: u64, message: MessageKey) {
        self.by_message.insert(message.clone(), Vec::new());
        self.by_ticket.insert(ticket, message);
    }

    /// Adds an attempt to the proposal of its message. Returns `None` if there is no proposal.
    pub(super) fn join(
        &mut self,
        message: &MessageKey,
        new: Attempt,
    ) -> Option<Result<(), Refusal>> {
        let retries = self.by_message.get_mut(message)?;
        let (session, position) = new;
        retries.retain(|old| {
            *old != new && (old.0 != session || old.1.generation >= position.generation)
        });
        if retries.len() >= RETRIES_MAX {
            return Some(Err(Refusal::Overloaded));
        }
        retries.push(new);
        Some(Ok(()))
    }

    /// Removes a proposal, and returns its retries.
    pub(super) fn take(&mut self, ticket: u64) -> Vec<Attempt> {
        let message = self.by_ticket.remove(&ticket);
        message.and_then(|message| self.by_message.remove(&message)).unwrap_or_default()
    }
}
