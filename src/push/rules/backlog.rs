//! Backlog: counts the waiting notices of each sender, to choose the one that a full queue drops.

use std::collections::{BTreeMap, BTreeSet};

use actors::ids::UserId;

/// Number of waiting notices of one sender above which its notices are dropped first.
const SENDER_SHARE: usize = 256;

/// Tickets of the waiting notices of one class.
#[derive(Debug, Default)]
pub(super) struct Backlog {
    tickets: BTreeSet<u64>,
    senders: BTreeMap<UserId, BTreeSet<u64>>,
    /// Senders with more than their share.
    greedy: BTreeSet<UserId>,
}

impl Backlog {
    pub(super) fn insert(&mut self, sender: &UserId, ticket: u64) {
        self.tickets.insert(ticket);
        let own = self.senders.entry(sender.clone()).or_default();
        own.insert(ticket);
        if own.len() == SENDER_SHARE + 1 {
            self.greedy.insert(sender.clone());
        }
    }

    pub(super) fn len(&self) -> usize {
        self.tickets.len()
    }

    /// Returns the number of notices, and the oldest ticket, of the sender that exceeds its share most.
    pub(super) fn surplus(&self) -> Option<(usize, u64)> {
        let greedy = self.greedy.iter().filter_map(|sender| self.senders.get(sender));
        let most = greedy.max_by_key(|own| own.len())?;
        Some((most.len(), *most.first()?))
    }

    pub(super) fn oldest(&self) -> Option<u64> {
        self.tickets.first().copied()
    }

    pub(super) fn remove(&mut self, sender: &UserId, ticket: u64) {
        self.tickets.remove(&ticket);
        let Some(own) = self.senders.get_mut(sender) else { return };
        own.remove(&ticket);
        match own.len() {
            0 => drop(self.senders.remove(sender)),
            SENDER_SHARE => drop(self.greedy.remove(sender)),
            _ => {}
        }
    }
}
