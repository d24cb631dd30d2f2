//! Round robin: the senders of due notices take turns, each with its oldest notice.

use std::collections::{BTreeMap, BTreeSet};

use actors::ids::UserId;

/// Tickets of the due notices of one class.
#[derive(Debug, Default)]
pub(super) struct Rotation {
    last_turn: u64,
    /// Senders by turn, the next one first.
    turns: BTreeMap<u64, UserId>,
    senders: BTreeMap<UserId, Sender>,
}

#[derive(Debug)]
struct Sender {
    turn: u64,
    /// At least one ticket.
    tickets: BTreeSet<u64>,
}

impl Rotation {
    pub(super) fn insert(&mut self, sender: &UserId, ticket: u64) {
        if let Some(known) = self.senders.get_mut(sender) {
            known.tickets.insert(ticket);
            return;
        }
        self.last_turn += 1;
        self.turns.insert(self.last_turn, sender.clone());
        let first = Sender { turn: self.last_turn, tickets: BTreeSet::from([ticket]) };
        self.senders.insert(sender.clone(), first);
    }

    /// Returns the oldest ticket of the next sender that is admitted.
    pub(super) fn first(&self, is_admitted: impl Fn(&UserId) -> bool) -> Option<u64> {
        let sender = self.turns.values().find(|sender| is_admitted(sender))?;
        self.senders.get(sender)?.tickets.first().copied()
    }

    /// Moves a sender behind all others.
    pub(super) fn end_turn(&mut self, sender: &UserId) {
        let Some(known) = self.senders.get_mut(sender) else { return };
        self.turns.remove(&known.turn);
        self.last_turn += 1;
        known.turn = self.last_turn;
        self.turns.insert(self.last_turn, sender.clone());
    }

    pub(super) fn remove(&mut self, sender: &UserId, ticket: u64) {
        let Some(known) = self.senders.get_mut(sender) else { return };
        known.tickets.remove(&ticket);
        if known.tickets.is_empty() {
            self.turns.remove(&known.turn);
            self.senders.remove(sender);
        }
    }

    #[cfg(test)]
    pub(super) fn tickets(&self) -> impl Iterator<Item = u64> {
        self.turns.values().flat_map(|sender| &self.senders[sender].tickets).copied()
    }
}
