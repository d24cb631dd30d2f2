//! Group send queue: holds group messages back while earlier ones are on their way to the members.
//!
//! Every group message creates one envelope for each shard that has members. A busy group could
//! therefore fill the outbox much faster than other shards empty it. The number of bytes in transit
//! is limited; further messages wait here before they are proposed. Groups take turns, so a large
//! one does not delay the others. The sessions that write to one group take turns, too.
//!
//! A session that has waited too long repeats all its unanswered messages in a new generation of
//! its stream. They replace the messages that it queued before. Otherwise abandoned messages would
//! fill the queue and delay the current ones.

use std::collections::{BTreeMap, VecDeque};
use std::ops::Bound;
use std::time::Duration;

use super::{Output, ShardLeader};
use crate::ids::{MessageId, SessionId, UserId};
use crate::message::Refusal;
use crate::packet::{LeaderRequest, ShardEvent, ShardRequest};
use crate::shard::replica::Replica;

/// Bytes in transit to one shard above which group messages wait.
const UNDER_WAY_BYTES: usize = 96 * 1024;
/// Maximum number of messages released between two checks of the bytes in transit. Released
/// messages are not in the outbox yet, so the check does not count them.
const AT_ONCE: u32 = 16;
/// Interval between two checks of the bytes in transit.
const LOOK_EVERY: Duration = Duration::from_millis(2);
/// Maximum number of waiting messages. Further ones are refused as `Overloaded`.
const WAITING_MAX: usize = 4_096;

/// Request with a group message, and the id for the message unless it is already stored.
type PendingRequest = (LeaderRequest, MessageId);

/// Waiting messages by group.
#[derive(Default)]
pub(super) struct GroupSendQueue {
    queues: BTreeMap<UserId, GroupQueue>,
    count: usize,
    /// Group served last.
    last: Option<UserId>,
    looked: Duration,
    released: u32,
}

/// Waiting messages of one group.
#[derive(Default)]
struct GroupQueue {
    sessions: BTreeMap<SessionId, SessionQueue>,
    /// Session served last.
    last: Option<SessionId>,
}

/// Waiting messages of one session, all from one generation of its stream.
#[derive(Default)]
struct SessionQueue {
    generation: u32,
    messages: VecDeque<PendingRequest>,
}

impl GroupQueue {
    /// Removes the oldest message of the next session in turn.
    fn pop(&mut self) -> Option<PendingRequest> {
        let session = turn(&self.sessions, self.last.as_ref())?;
        let of_session = self.sessions.get_mut(&session)?;
        let message = of_session.messages.pop_front();
        if of_session.messages.is_empty() {
            self.sessions.remove(&session);
        }
        self.last = Some(session);
        message
    }
}

/// Returns the key after `last`, or the first key after the end (round robin).
fn turn<K: Ord + Clone, V>(all: &BTreeMap<K, V>, last: Option<&K>) -> Option<K> {
    let from = last.map_or(Bound::Unbounded, Bound::Excluded);
    let next = all.range((from, Bound::Unbounded)).next();
    next.or_else(|| all.first_key_value()).map(|(key, _)| key.clone())
}

impl GroupSendQueue {
    pub(super) fn is_empty(&self) -> bool {
        self.count == 0
    }

    /// Adds a message. Returns it if the queue is full.
    fn push(&mut self, message: PendingRequest) -> Option<PendingRequest> {
        let ShardRequest::Send { position, .. } = &message.0.ask else { return None };
        let (generation, session) = (position.generation, message.0.session);
        let queue = self.queues.entry(message.0.user.clone()).or_default();
        let of_session = queue.sessions.entry(session).or_default();
        if generation > of_session.generation {
            self.count -= of_session.messages.len();
            *of_session = SessionQueue { generation, messages: VecDeque::new() };
        }
        // A late message of an earlier generation is dropped: its session does not wait for a
        // reply.
        let is_over = generation < of_session.generation;
        let is_full = self.count >= WAITING_MAX;
        if !is_over && !is_full {
            self.count += 1;
            of_session.messages.push_back(message);
            return None;
        }
        if of_session.messages.is_empty() {
            queue.sessions.remove(&session);
        }
        if queue.sessions.is_empty() {
            self.queues.remove(&message.0.user);
        }
        is_full.then_some(message)
    }

    /// Removes the oldest message of the next session in turn, from the next group in turn.
    fn pop(&mut self) -> Option<PendingRequest> {
        let group = turn(&self.queues, self.last.as_ref())?;
        let queue = self.queues.get_mut(&group)?;
        let message = queue.pop();
        if queue.sessions.is_empty() {
            self.queues.remove(&group);
        }
        self.count -= usize::from(message.is_some());
        self.last = Some(group);
        message
    }

    /// Returns whether another message may be released while `under_way` bytes are in transit to
    /// the busiest shard, and counts it if so.
    fn may_release(&mut self, under_way: usize, now: Duration) -> bool {
        if now >= self.looked + LOOK_EVERY {
            (self.looked, self.released) = (now, 0);
        }
        let may_release = under_way < UNDER_WAY_BYTES && self.released < AT_ONCE;
        self.released += u32::from(may_release);
        may_release
    }
}

impl ShardLeader {
    /// Handles a group message: proposes it, queues it, or refuses it if the queue is full.
    pub(super) fn send_to_group(
        &mut self,
        replica: &mut Replica,
        ask: LeaderRequest,
        mid: MessageId,
        now: Duration,
        out: &mut Vec<Output>,
    ) {
        if self.group_send_queue.is_empty() && self.has_room(replica, now) {
            self.release(replica, ask, mid, out);
        } else if let Some((ask, _)) = self.group_send_queue.push((ask, mid))
            && let ShardRequest::Send { position, .. } = ask.ask
        {
            let (to, result) = (ask.user, Err(Refusal::Overloaded));
            out.push(Output::Tell(ask.session, ShardEvent::Sent { to, position, result }));
        }
    }

    /// Releases waiting messages while the limits permit.
    pub(super) fn release_group_messages(
        &mut self,
        replica: &mut Replica,
        now: Duration,
        out: &mut Vec<Output>,
    ) {
        while !self.group_send_queue.is_empty() && self.has_room(replica, now) {
            let Some((ask, mid)) = self.group_send_queue.pop() else { return };
            self.release(replica, ask, mid, out);
        }
    }

    fn has_room(&mut self, replica: &Replica, now: Duration) -> bool {
        let under_way = self.outbox_sender.under_way(replica.state().outbox());
        self.group_send_queue.may_release(under_way, now)
    }

    fn release(
        &mut self,
        replica: &mut Replica,
        ask: LeaderRequest,
        mid: MessageId,
        out: &mut Vec<Output>,
    ) {
        let Some(ask) = self.load_queue.admit_again(replica.state(), ask, out) else { return };
        self.send(replica, ask, mid, out);
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::ids::{
        BootId, Cid, Conversation, DeviceId, GroupId, Kind, NodeId, SessionId, ShardId,
    };
    use crate::message::{Content, Extra, Send};
    use crate::packet::StreamPosition;

    fn message(group: &str, count: u32) -> PendingRequest {
        sent(group, 1, StreamPosition { generation: 1, count })
    }

    fn sent(group: &str, session: u64, position: StreamPosition) -> PendingRequest {
        let group = GroupId::parse(group).unwrap();
        let user = UserId::of_group(&group);
        let kind = Kind::parse("text").unwrap();
        let send = Box::new(Send {
            from: UserId::parse("ann").unwrap(),
            device: DeviceId::parse("phone").unwrap(),
            to: Conversation::Group(group),
            cid: Cid::parse("c").unwrap(),
            content: Arc::new(Content {
                kind,
                body: "".into(),
                reply_to: None,
                extra: Extra::None,
            }),
        });
        let session = SessionId { node: NodeId(1), boot: BootId(1), count: session };
        let ask = ShardRequest::Send { position, send };
        (LeaderRequest { shard: ShardId(1), user, session, ask }, MessageId(position.count.into()))
    }

    #[test]
    fn groups_take_turns_and_each_keeps_its_order() {
        let mut group_send_queue = GroupSendQueue::default();
        for count in 1..=3 {
            assert!(group_send_queue.push(message("large", count)).is_none());
        }
        assert!(group_send_queue.push(message("small", 1)).is_none());
        assert!(group_send_queue.push(message("tiny", 1)).is_none());
        let turns: Vec<String> = std::iter::from_fn(|| group_send_queue.pop())
            .map(|(ask, mid)| format!("{} {}", ask.user, mid.0))
            .collect();
        assert_eq!(turns, ["g:large 1", "g:small 1", "g:tiny 1", "g:large 2", "g:large 3"]);
        assert!(group_send_queue.is_empty());
    }

    /// Empties the queue and returns session, generation and count of each message.
    fn turns(group_send_queue: &mut GroupSendQueue) -> Vec<(u64, u32, u32)> {
        let all = std::iter::from_fn(|| group_send_queue.pop()).map(|(asked, _)| match asked.ask {
            ShardRequest::Send { position, .. } => {
                (asked.session.count, position.generation, position.count)
            }
            _ => panic!("not a send"),
        });
        all.collect()
    }

    #[test]
    fn sessions_take_turns_and_repeated_messages_replace_earlier_ones() {
        let mut group_send_queue = GroupSendQueue::default();
        for (session, generation, count) in
            [(1, 1, 1), (1, 1, 2), (1, 1, 3), (2, 5, 1), (2, 5, 2), (3, 1, 1)]
        {
            assert!(
                group_send_queue
                    .push(sent("club", session, StreamPosition { generation, count }))
                    .is_none()
            );
        }
        for (generation, count) in [(2, 1), (2, 2), (1, 4), (2, 3)] {
            assert!(
                group_send_queue
                    .push(sent("club", 1, StreamPosition { generation, count }))
                    .is_none()
            );
        }
        assert_eq!(group_send_queue.count, 6, "a repeated message replaces the earlier copy");
        let expected = [(1, 2, 1), (2, 5, 1), (3, 1, 1), (1, 2, 2), (2, 5, 2), (1, 2, 3)];
        assert_eq!(turns(&mut group_send_queue), expected);
        assert!(group_send_queue.is_empty() && group_send_queue.queues.is_empty());
    }

    #[test]
    fn the_queue_is_limited() {
        let mut group_send_queue = GroupSendQueue::default();
        for count in 1..=u32::try_from(WAITING_MAX).unwrap() {
            assert!(group_send_queue.push(message("club", count)).is_none());
        }
        assert!(group_send_queue.push(message("club", 1)).is_some());
        assert!(
            group_send_queue
                .push(sent("club", 2, StreamPosition { generation: 1, count: 1 }))
                .is_some()
        );
        assert_eq!(
            group_send_queue.queues.values().map(|queue| queue.sessions.len()).sum::<usize>(),
            1
        );
        group_send_queue.pop();
        assert!(group_send_queue.push(message("club", 1)).is_none());
        assert!(
            group_send_queue
                .push(sent("club", 1, StreamPosition { generation: 2, count: 1 }))
                .is_none()
        );
        assert_eq!(turns(&mut group_send_queue), [(1, 2, 1)], "replaced by the new generation");
    }

    #[test]
    fn messages_are_released_while_few_bytes_are_in_transit() {
        let (mut group_send_queue, now) = (GroupSendQueue::default(), Duration::from_secs(1));
        assert!(!group_send_queue.may_release(UNDER_WAY_BYTES, now));
        for _ in 0..AT_ONCE {
            assert!(group_send_queue.may_release(UNDER_WAY_BYTES - 1, now));
        }
        assert!(!group_send_queue.may_release(0, now));
        assert!(group_send_queue.may_release(0, now + LOOK_EVERY));
    }
}
