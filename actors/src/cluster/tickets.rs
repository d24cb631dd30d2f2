//! Tickets: secrets that admit one bulk connection each.
//!
//! Only an authenticated session can request a ticket. So a ticket proves the cookie, also if the
//! links are not encrypted.

use std::collections::VecDeque;
use std::time::Duration;

use aws_lc_rs::constant_time::verify_slices_are_equal;
use rand::Rng;

use crate::ids::{BootId, NodeId};

/// Maximum number of unused tickets: more than two for each node of the largest cluster.
const UNUSED_MAX: usize = 256;
/// Time for which a ticket is valid. Far longer than the timeouts of a new connection.
const LIFETIME: Duration = Duration::from_secs(10);

/// Random secret. After its use, it identifies the bulk connection. Has no `Debug`, to stay out of
/// the log.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct Ticket(pub(super) u128);

/// Unused tickets, the oldest first.
#[derive(Default)]
pub(super) struct Tickets(VecDeque<IssuedTicket>);

struct IssuedTicket {
    ticket: Ticket,
    node: NodeId,
    boot: BootId,
    expires: Duration,
}

impl Tickets {
    /// Issues a ticket to a process. If too many are unused, the oldest one ends.
    pub(super) fn issue(&mut self, node: NodeId, boot: BootId, now: Duration) -> Ticket {
        if self.0.len() == UNUSED_MAX {
            self.0.pop_front();
        }
        let ticket = Ticket(rand::rng().random());
        self.0.push_back(IssuedTicket { ticket, node, boot, expires: now + LIFETIME });
        ticket
    }

    /// Uses a ticket up. Returns the boot id of its owner, if the ticket is valid for this node.
    pub(super) fn redeem(&mut self, ticket: Ticket, node: NodeId, now: Duration) -> Option<BootId> {
        let shown = ticket.0.to_le_bytes();
        let at = self.0.iter().position(|issued| {
            verify_slices_are_equal(&issued.ticket.0.to_le_bytes(), &shown).is_ok()
        })?;
        let issued = self.0.remove(at)?;
        (issued.node == node && now < issued.expires).then_some(issued.boot)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NODE: NodeId = NodeId(2);
    const BOOT: BootId = BootId(7);
    const START: Duration = Duration::ZERO;

    #[test]
    fn a_ticket_admits_its_node_once_and_in_time() {
        let mut tickets = Tickets::default();
        let [good, foreign, late] = [(); 3].map(|()| tickets.issue(NODE, BOOT, START));
        assert_eq!(tickets.redeem(Ticket(good.0 ^ 1), NODE, START), None);
        assert_eq!(tickets.redeem(good, NODE, START), Some(BOOT));
        assert_eq!(tickets.redeem(good, NODE, START), None);
        assert_eq!(tickets.redeem(foreign, NodeId(3), START), None);
        assert_eq!(tickets.redeem(late, NODE, LIFETIME), None);
    }

    #[test]
    fn the_oldest_of_too_many_tickets_ends() {
        let mut tickets = Tickets::default();
        let all: Vec<_> = (0..=UNUSED_MAX).map(|_| tickets.issue(NODE, BOOT, START)).collect();
        assert_eq!(tickets.redeem(all[0], NODE, START), None);
        assert_eq!(tickets.redeem(all[1], NODE, START), Some(BOOT));
    }
}
