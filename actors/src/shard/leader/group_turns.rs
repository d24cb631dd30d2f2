//! Group turns: holds group messages back while earlier ones are on their way to the members.
//!
//! Every group message creates one envelope for each shard that has members. A busy group could
//! therefore fill the outbox much faster than other shards empty it. The number of bytes in transit
//! is limited. Further messages wait in the actor of their group before they are proposed. Groups
//! take turns, so a large one does not delay the others.

use std::collections::BTreeMap;
use std::time::Duration;

use super::{Output, ShardLeader};
use crate::group::{self, turn};
use crate::ids::{MessageId, UserId};
use crate::message::Refusal;
use crate::packet::{LeaderRequest, ShardEvent, ShardRequest};
use crate::shard::replica::Replica;

/// Bytes in transit to one shard above which group messages wait.
const UNDER_WAY_BYTES: usize = 96 * 1024;

/// Maximum number of released messages that are not in the outbox yet. The check of the bytes in
/// transit does not count them.
const AT_ONCE: u32 = 16;

/// Time after which released messages count no longer. A refused one never reaches the outbox.
const COUNTED_FOR: Duration = Duration::from_millis(2);

/// Maximum number of waiting messages. Further ones are refused as `Overloaded`.
const WAITING_MAX: usize = 4_096;

/// Numbers of the messages that the actors of groups hold.
#[derive(Default)]
pub(super) struct GroupTurns {
    groups: BTreeMap<UserId, Held>,
    /// Messages of all groups.
    count: usize,
    /// Group served last.
    last: Option<UserId>,
    counted_since: Duration,
    released: u32,
}

/// Messages that the actor of one group has got and not given back, and releases without an answer.
#[derive(Default, PartialEq)]
struct Held {
    messages: usize,
    releases: usize,
}

impl GroupTurns {
    /// Counts a message for the actor of a group. Returns whether it is above the limit.
    fn hold(&mut self, group: &UserId) -> bool {
        self.groups.entry(group.clone()).or_default().messages += 1;
        self.count += 1;
        self.count > WAITING_MAX
    }

    /// Returns the next group in turn that has a message without a release.
    fn next(&self) -> Option<UserId> {
        turn(&self.groups, self.last.as_ref(), |held| held.messages > held.releases)
    }

    /// Counts a release.
    fn serve(&mut self, group: &UserId) {
        self.groups.entry(group.clone()).or_default().releases += 1;
        self.last = Some(group.clone());
    }

    /// Counts an output of a group's actor.
    fn left(&mut self, group: &UserId, output: &group::Output) {
        let Some(held) = self.groups.get_mut(group) else { return };
        let (messages, releases) = match output {
            group::Output::Released(message) => (usize::from(message.is_some()), 1),
            group::Output::Dropped(count) => (*count, 0),
            group::Output::Refused(_) => (1, 0),
        };
        let messages = messages.min(held.messages);
        (held.messages, held.releases) =
            (held.messages - messages, held.releases.saturating_sub(releases));
        self.count -= messages;
        if *held == Held::default() {
            self.groups.remove(group);
        }
    }

    /// Forgets the messages of the groups that do not match.
    fn retain(&mut self, matches: impl Fn(&UserId) -> bool) {
        self.groups.retain(|group, _| matches(group));
        self.count = self.groups.values().map(|held| held.messages).sum();
    }

    /// Returns whether another message may be released while `under_way` bytes are in transit to
    /// the busiest shard, and counts it if so.
    fn may_release(&mut self, under_way: usize, now: Duration) -> bool {
        if now >= self.counted_since + COUNTED_FOR {
            (self.counted_since, self.released) = (now, 0);
        }
        let may_release = under_way < UNDER_WAY_BYTES && self.released < AT_ONCE;
        self.released += u32::from(may_release);
        may_release
    }

    /// Counts an entry of a group that has reached the outbox.
    pub(super) const fn enqueued(&mut self) {
        self.released = self.released.saturating_sub(1);
    }
}

impl ShardLeader {
    /// Handles a group message: proposes it, or lets it wait in the actor of its group.
    pub(super) fn send_to_group(
        &mut self,
        replica: &mut Replica,
        ask: LeaderRequest,
        mid: MessageId,
        now: Duration,
        out: &mut Vec<Output>,
    ) {
        // A group that does not exist gets no actor.
        let is_unknown = !replica.state().knows(&ask.user) && !self.has_held_messages(&ask.user);
        if is_unknown || self.group_turns.groups.is_empty() && self.has_room(replica, now) {
            return self.release(replica, ask, mid, out);
        }
        let (group, is_full) = (ask.user.clone(), self.group_turns.hold(&ask.user));
        out.push(Output::Group(
            group,
            group::Input::Hold { message: Box::new((ask, mid)), is_full },
        ));
    }

    /// Asks the actors of groups for waiting messages while the limits permit.
    pub(super) fn release_group_messages(
        &mut self,
        replica: &Replica,
        now: Duration,
        out: &mut Vec<Output>,
    ) {
        while let Some(group) = self.group_turns.next()
            && self.has_room(replica, now)
        {
            self.group_turns.serve(&group);
            out.push(Output::Group(group, group::Input::Release));
        }
    }

    /// Handles an output of a group's actor.
    pub(crate) fn group_output(
        &mut self,
        replica: &mut Replica,
        group: &UserId,
        output: group::Output,
        now: Duration,
        out: &mut Vec<Output>,
    ) {
        self.group_turns.left(group, &output);
        match output {
            group::Output::Released(Some(message)) => {
                self.release(replica, message.0, message.1, out)
            }
            group::Output::Refused(message) => {
                let LeaderRequest { user: to, session, ask, .. } = message.0;
                let ShardRequest::Send { position, .. } = ask else { return };
                let result = Err(Refusal::Overloaded);
                out.push(Output::Tell(session, ShardEvent::Sent { to, position, result }));
            }
            group::Output::Released(None) | group::Output::Dropped(_) => {}
        }
        // Messages may have arrived behind the last release.
        self.release_group_messages(replica, now, out);
    }

    /// Returns whether the actor of a group holds messages.
    pub(crate) fn has_held_messages(&self, group: &UserId) -> bool {
        self.group_turns.groups.contains_key(group)
    }

    /// Forgets the messages that ended actors have held. Their sessions repeat them.
    pub(crate) fn forget_held_messages(&mut self, is_running: impl Fn(&UserId) -> bool) {
        self.group_turns.retain(is_running);
    }

    fn has_room(&mut self, replica: &Replica, now: Duration) -> bool {
        let under_way = self.outbox_sender.under_way(replica.state().outbox());
        self.group_turns.may_release(under_way, now)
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
    use super::*;

    fn name(group: &str) -> UserId {
        UserId::parse_owner(group).unwrap()
    }

    fn serve_all(turns: &mut GroupTurns) -> Vec<String> {
        let served = std::iter::from_fn(|| turns.next().inspect(|group| turns.serve(group)));
        served.map(|group| group.to_string()).collect()
    }

    #[test]
    fn groups_take_turns_with_one_release_for_each_message() {
        let mut turns = GroupTurns::default();
        for group in ["g:large", "g:large", "g:large", "g:small", "g:tiny"] {
            assert!(!turns.hold(&name(group)));
        }
        assert_eq!(serve_all(&mut turns), ["g:large", "g:small", "g:tiny", "g:large", "g:large"]);
    }

    #[test]
    fn a_group_counts_until_its_actor_has_answered_each_release() {
        let (mut turns, club) = (GroupTurns::default(), name("g:club"));
        turns.hold(&club);
        turns.serve(&club);
        turns.left(&club, &group::Output::Dropped(1));
        assert!(turns.count == 0 && !turns.groups.is_empty(), "no message may overtake the answer");
        turns.left(&club, &group::Output::Released(None));
        assert!(turns.groups.is_empty());
    }

    #[test]
    fn the_messages_of_a_failed_actor_take_no_room() {
        let (mut turns, club, other) = (GroupTurns::default(), name("g:club"), name("g:other"));
        assert!((0..WAITING_MAX).all(|_| !turns.hold(&club)));
        assert!(turns.hold(&other));
        turns.retain(|group| *group != club);
        assert!(!turns.hold(&other));
        assert_eq!(serve_all(&mut turns), ["g:other", "g:other"]);
    }

    #[test]
    fn messages_are_released_while_few_bytes_are_in_transit() {
        let (mut turns, now) = (GroupTurns::default(), Duration::from_secs(1));
        assert!(!turns.may_release(UNDER_WAY_BYTES, now));
        for _ in 0..AT_ONCE {
            assert!(turns.may_release(UNDER_WAY_BYTES - 1, now));
        }
        assert!(!turns.may_release(0, now));
        turns.enqueued();
        assert!(turns.may_release(0, now) && !turns.may_release(0, now));
        assert!(turns.may_release(0, now + COUNTED_FOR));
    }
}
