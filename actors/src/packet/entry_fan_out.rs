//! Push packet: sends the same log entries to many sessions of one node only once.

use serde::{Deserialize, Serialize};

use super::{Packet, SessionPacket, ShardEvent};
use crate::ids::{Number, SessionId};
use crate::message::Entry;

/// Maximum number of sessions per packet.
const SESSIONS_MAX: usize = 256;

/// The same group entries for many sessions.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Push {
    /// The entries, with the numbers of the first session's log.
    entries: Vec<Entry>,
    to: Vec<Recipient>,
}

/// A receiving session, with the values that differ from session to session.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct Recipient {
    session: SessionId,
    generation: u32,
    /// Number of the first entry in this session's log.
    first: Number,
    head: Number,
}

impl Push {
    /// Adds a session to the last packet for its node, if that packet carries the same entries.
    /// Otherwise returns `new`.
    pub fn join(last: &mut Packet, new: SessionPacket) -> Option<SessionPacket> {
        let SessionPacket { session, tell: ShardEvent::Entries { generation, entries, head } } =
            &new
        else {
            return Some(new);
        };
        let Some(first) = entries.first() else { return Some(new) };
        let to =
            Recipient { session: *session, generation: *generation, first: first.n, head: *head };
        match last {
            Packet::Push(push) if push.to.len() < SESSIONS_MAX && same(&push.entries, entries) => {
                push.to.push(to);
            }
            Packet::Session(SessionPacket {
                session,
                tell: ShardEvent::Entries { generation, entries: one, head },
            }) if same(one, entries) => {
                let first = one.first().map_or(first.n, |entry| entry.n);
                let before =
                    Recipient { session: *session, generation: *generation, first, head: *head };
                let entries = std::mem::take(one);
                *last = Packet::Push(Push { entries, to: vec![before, to] });
            }
            _ => return Some(new),
        }
        None
    }

    /// Returns the push for each session.
    pub fn each(self) -> impl Iterator<Item = SessionPacket> {
        let Self { entries, to } = self;
        to.into_iter().map(move |Recipient { session, generation, first, head }| {
            let numbered = (first.0..).map(Number).zip(&entries);
            let entries = numbered.map(|(n, entry)| Entry { n, ..entry.clone() }).collect();
            SessionPacket { session, tell: ShardEvent::Entries { generation, entries, head } }
        })
    }
}

/// Returns whether two lists from different logs hold the same group entries.
fn same(ours: &[Entry], theirs: &[Entry]) -> bool {
    let alike = |(a, b): (&Entry, &Entry)| a.at == b.at && a.what.is_shared_with(&b.what);
    ours.len() == theirs.len() && ours.iter().zip(theirs).all(alike)
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::ids::{BootId, DeviceId, GroupId, Kind, MessageId, NodeId, Seq, Timestamp, UserId};
    use crate::message::{Content, EntryKind, Extra};

    fn post(seq: u64) -> EntryKind {
        let kind = Kind::parse("text").unwrap();
        let content = Content { kind, body: "hi".into(), reply_to: None, extra: Extra::None };
        EntryKind::GroupMessage {
            group: GroupId::parse("club").unwrap(),
            mid: MessageId(seq.into()),
            from: UserId::parse("ann").unwrap(),
            device: DeviceId::parse("phone").unwrap(),
            seq: Seq(seq),
            at: Timestamp(5),
            content: Arc::new(content),
        }
    }

    fn told(count: u64, first: u64, posts: &[EntryKind]) -> SessionPacket {
        let session = SessionId { node: NodeId(1), boot: BootId(1), count };
        let numbered = (first..).map(Number).zip(posts);
        let entry =
            |(n, what): (Number, &EntryKind)| Entry { n, at: Timestamp(7), what: what.clone() };
        let entries = numbered.map(entry).collect();
        let tell = ShardEvent::Entries { generation: 3, entries, head: Number(first + 10) };
        SessionPacket { session, tell }
    }

    #[test]
    fn equal_entries_share_one_packet() {
        let posts = [post(1), post(2)];
        let all: Vec<SessionPacket> =
            (1..=5).map(|count| told(count, 10 * count, &posts)).collect();
        let mut packet = Packet::Session(all[0].clone());
        for one in &all[1..] {
            assert_eq!(Push::join(&mut packet, one.clone()), None);
        }
        let Packet::Push(push) = packet.clone() else {
            panic!("the sessions must share one packet")
        };
        assert_eq!(push.each().collect::<Vec<_>>(), all);
        // Other messages, fewer messages, and an empty list are not merged.
        for other in [told(6, 60, &[post(1), post(2)]), told(6, 60, &posts[..1]), told(6, 60, &[])]
        {
            assert_eq!(Push::join(&mut packet, other.clone()), Some(other));
        }
        let more = SESSIONS_MAX as u64 - 5;
        for count in 0..more {
            assert_eq!(Push::join(&mut packet, told(count, 1, &posts)), None);
        }
        assert!(
            Push::join(&mut packet, told(9, 1, &posts)).is_some(),
            "the number of sessions per packet is limited"
        );
    }
}
