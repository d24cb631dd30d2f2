//! Group queue: the messages to one group that wait for their turn.
//!
//! A session that has waited too long repeats all its unanswered messages in a new generation of
//! its stream. They replace the messages that it queued before. Otherwise abandoned messages would
//! fill the queue and delay the current ones.

use std::collections::{BTreeMap, VecDeque};
use std::ops::Bound;

use crate::ids::{MessageId, SessionId};
use crate::packet::{LeaderRequest, ShardRequest};

/// Request with a group message, and the id for the message unless it is already stored.
pub type HeldMessage = (LeaderRequest, MessageId);

/// Input of the queue.
#[derive(Debug)]
pub enum Input {
    /// Keep a message.
    Hold {
        /// The message.
        message: Box<HeldMessage>,
        /// Whether the shard holds its maximum of messages. This one must then replace others.
        is_full: bool,
    },
    /// Give the next message back.
    Release,
}

/// Output of the queue. Each held message leaves it in exactly one output.
#[derive(Debug, PartialEq, Eq)]
pub enum Output {
    /// Answer to `Release`. `None` if the queue is empty.
    Released(Option<Box<HeldMessage>>),
    /// Number of messages for whose replies no session waits.
    Dropped(usize),
    /// Message without room.
    Refused(Box<HeldMessage>),
}

/// Waiting messages of one group.
#[derive(Debug, Default)]
pub struct GroupQueue {
    sessions: BTreeMap<SessionId, SessionQueue>,
    /// Session served last.
    last: Option<SessionId>,
}

/// Waiting messages of one session, all from one generation of its stream. Never empty.
#[derive(Debug)]
struct SessionQueue {
    generation: u32,
    messages: VecDeque<HeldMessage>,
    /// Number of messages that this generation has replaced. It may hold as many in a full shard.
    replaced: usize,
}

impl GroupQueue {
    /// Handles one input.
    pub fn handle(&mut self, input: Input) -> Option<Output> {
        match input {
            Input::Hold { message, is_full } => self.hold(*message, is_full),
            Input::Release => Some(Output::Released(self.pop().map(Box::new))),
        }
    }

    fn hold(&mut self, message: HeldMessage, is_full: bool) -> Option<Output> {
        let LeaderRequest { session, ask: ShardRequest::Send { position, .. }, .. } = message.0
        else {
            return Some(Output::Dropped(1));
        };
        let generation = position.generation;
        match self.sessions.get_mut(&session) {
            Some(queue) if generation < queue.generation => Some(Output::Dropped(1)),
            Some(queue) if generation > queue.generation => {
                let replaced = queue.messages.len();
                *queue = SessionQueue { generation, messages: [message].into(), replaced };
                Some(Output::Dropped(replaced))
            }
            queue
                if is_full
                    && queue
                        .as_ref()
                        .is_none_or(|queue| queue.messages.len() >= queue.replaced) =>
            {
                Some(Output::Refused(Box::new(message)))
            }
            _ => {
                let new = SessionQueue { generation, messages: VecDeque::new(), replaced: 0 };
                self.sessions.entry(session).or_insert(new).messages.push_back(message);
                None
            }
        }
    }

    /// Removes the oldest message of the next session in turn.
    fn pop(&mut self) -> Option<HeldMessage> {
        let session = turn(&self.sessions, self.last.as_ref(), |_| true)?;
        let of_session = self.sessions.get_mut(&session)?;
        let message = of_session.messages.pop_front();
        if of_session.messages.is_empty() {
            self.sessions.remove(&session);
        }
        self.last = Some(session);
        message
    }
}

/// Returns the next key after `last` whose value is due, continuing at the start (round robin).
pub(crate) fn turn<K: Ord + Clone, V>(
    all: &BTreeMap<K, V>,
    last: Option<&K>,
    is_due: impl Fn(&V) -> bool,
) -> Option<K> {
    let after = all.range((last.map_or(Bound::Unbounded, Bound::Excluded), Bound::Unbounded));
    after.chain(all).find(|(_, value)| is_due(value)).map(|(key, _)| key.clone())
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::ids::{BootId, Cid, Conversation, DeviceId, GroupId, Kind, NodeId, ShardId, UserId};
    use crate::message::{Content, Extra, Send};
    use crate::packet::StreamPosition;

    /// Session, generation and count of a message.
    type Place = (u64, u32, u32);

    fn hold(
        queue: &mut GroupQueue,
        (session, generation, count): Place,
        is_full: bool,
    ) -> Option<Output> {
        let (group, kind) = (GroupId::parse("club").unwrap(), Kind::parse("text").unwrap());
        let user = UserId::of_group(&group);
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
        let ask = ShardRequest::Send { position: StreamPosition { generation, count }, send };
        let request = LeaderRequest { shard: ShardId(1), user, session, ask };
        queue.handle(Input::Hold { message: Box::new((request, MessageId(1))), is_full })
    }

    fn release_all(queue: &mut GroupQueue) -> Vec<Place> {
        let all = std::iter::from_fn(|| queue.pop()).map(|(asked, _)| match asked.ask {
            ShardRequest::Send { position, .. } => {
                (asked.session.count, position.generation, position.count)
            }
            _ => panic!("not a send"),
        });
        all.collect()
    }

    #[test]
    fn sessions_take_turns_and_repeated_messages_replace_earlier_ones() {
        let mut queue = GroupQueue::default();
        for place in [(1, 1, 1), (1, 1, 2), (1, 1, 3), (2, 5, 1), (2, 5, 2), (3, 1, 1)] {
            assert_eq!(hold(&mut queue, place, false), None);
        }
        let outputs =
            [(1, 2, 1), (1, 2, 2), (1, 1, 4), (1, 2, 3)].map(|it| hold(&mut queue, it, false));
        assert_eq!(outputs, [Some(Output::Dropped(3)), None, Some(Output::Dropped(1)), None]);
        let expected = [(1, 2, 1), (2, 5, 1), (3, 1, 1), (1, 2, 2), (2, 5, 2), (1, 2, 3)];
        assert_eq!(release_all(&mut queue), expected);
        assert_eq!(queue.handle(Input::Release), Some(Output::Released(None)));
    }

    #[test]
    fn a_full_shard_takes_only_a_message_that_replaces_others() {
        let mut queue = GroupQueue::default();
        hold(&mut queue, (1, 1, 1), false);
        hold(&mut queue, (1, 1, 2), false);
        for place in [(1, 1, 3), (2, 1, 1)] {
            assert!(matches!(hold(&mut queue, place, true), Some(Output::Refused(_))));
        }
        assert_eq!(hold(&mut queue, (1, 2, 1), true), Some(Output::Dropped(2)));
        assert_eq!(hold(&mut queue, (1, 2, 2), true), None);
        assert!(matches!(hold(&mut queue, (1, 2, 3), true), Some(Output::Refused(_))));
        assert_eq!(release_all(&mut queue), [(1, 2, 1), (1, 2, 2)]);
    }
}
