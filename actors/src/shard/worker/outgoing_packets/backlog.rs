//! Session backlog: messages to sessions on another node, queued while its link is busy.
//!
//! The leader sends each message to a session only once. If a busy link dropped one, the client
//! would wait for it until the next event of its user.

use std::collections::VecDeque;

use crate::cluster::Refused;
use crate::ids::SessionId;
use crate::packet::{DetachReason, Packet, SessionPacket, ShardEvent};

/// Maximum number of packets queued for one node. Further packets are dropped, and their sessions
/// are told to attach again.
const PACKETS_MAX: usize = 1024;
/// Maximum number of packets passed to the link in one call.
const AT_ONCE: usize = 32;

/// The queue for one node.
#[derive(Debug, Default)]
pub(super) struct Backlog {
    packets: VecDeque<Packet>,
}

impl Backlog {
    /// Appends packets to the queue. For packets that did not fit, returns those to send at once: news
    /// of revoked tokens, and `Closed` messages for sessions that lack log entries.
    pub(super) fn put(&mut self, packets: impl IntoIterator<Item = Packet>) -> Vec<Packet> {
        let mut lost = Vec::new();
        for packet in packets {
            if self.packets.len() < PACKETS_MAX {
                self.packets.push_back(packet);
            } else if let Packet::Session(SessionPacket { session, tell }) = &packet {
                match tell {
                    ShardEvent::Revoked(_) => lost.push(packet),
                    _ => lost.extend(attach_again(*session, tell)),
                }
            }
        }
        lost
    }

    /// Sends as many packets as the link accepts. Without a link it drops all packets, because the
    /// sessions attach again after a reconnect.
    pub(super) fn send(&mut self, mut send: impl FnMut(&[Packet]) -> Result<(), Refused>) {
        while !self.packets.is_empty() {
            let many = self.packets.len().min(AT_ONCE);
            let sent = send(&self.packets.make_contiguous()[..many]);
            // Invariant: messages to sessions are far smaller than the frame limit of a link
            // (`page_bytes`).
            debug_assert_ne!(sent, Err(Refused::TooLong));
            match sent {
                Ok(()) | Err(Refused::TooLong) => drop(self.packets.drain(..many)),
                Err(Refused::NoCredit) => return,
                Err(Refused::Down) => self.packets.clear(),
            }
        }
        self.packets.shrink_to(AT_ONCE);
    }

    /// Whether the queue is empty.
    pub(super) fn is_empty(&self) -> bool {
        self.packets.is_empty()
    }
}

fn attach_again(session: SessionId, tell: &ShardEvent) -> Option<Packet> {
    let (ShardEvent::Attached { generation, .. }
    | ShardEvent::Entries { generation, .. }
    | ShardEvent::CaughtUp { generation, .. }
    | ShardEvent::Pulled { generation, .. }) = tell
    else {
        return None;
    };
    let tell = ShardEvent::Closed { generation: *generation, why: DetachReason::Lost };
    Some(Packet::Session(SessionPacket { session, tell }))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ids::{BootId, NodeId, Number};

    fn told(n: u64) -> Packet {
        let session = SessionId { node: NodeId(2), boot: BootId(1), count: n };
        Packet::Session(SessionPacket {
            session,
            tell: ShardEvent::CaughtUp { generation: 7, head: Number(n) },
        })
    }

    #[test]
    fn refused_packets_are_sent_later_in_order() {
        let mut backlog = Backlog::default();
        let (mut sent, mut credit) = (Vec::new(), 2);
        for n in 0..100 {
            assert_eq!(backlog.put([told(n)]), []);
        }
        for _ in 0..2 {
            backlog.send(|packets| {
                if credit == 0 {
                    return Err(Refused::NoCredit);
                }
                credit -= 1;
                sent.extend_from_slice(packets);
                Ok(())
            });
            assert!(backlog.is_empty() == (sent.len() == 100));
            credit = 2;
        }
        assert_eq!(sent, (0..100).map(told).collect::<Vec<_>>());
    }

    #[test]
    fn sessions_of_dropped_packets_attach_again() {
        let mut backlog = Backlog::default();
        assert_eq!(backlog.put((0..PACKETS_MAX as u64).map(told)), []);
        let lost = backlog.put([told(9)]);
        let session = SessionId { node: NodeId(2), boot: BootId(1), count: 9 };
        let tell = ShardEvent::Closed { generation: 7, why: DetachReason::Lost };
        assert_eq!(lost, [Packet::Session(SessionPacket { session, tell })]);
        let revoked = SessionPacket { session, tell: ShardEvent::Revoked(Box::default()) };
        let revoked = Packet::Session(revoked);
        assert_eq!(backlog.put([revoked.clone()]), [revoked], "a session must learn this");
    }

    #[test]
    fn without_a_link_nothing_waits() {
        let mut backlog = Backlog::default();
        backlog.put([told(1), told(2)]);
        backlog.send(|_| Err(Refused::Down));
        assert!(backlog.is_empty());
    }
}
