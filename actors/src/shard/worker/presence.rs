//! Presence and typing: tracks which users are online, and notifies the sessions that watch them.

mod attachments;
mod deferred_events;

use std::collections::BTreeMap;
use std::time::Duration;

use super::WorkerCore;
use crate::ids::{Conversation, GroupId, NodeId, SessionId, ShardId, UserId};
use crate::mailbox::rules::Mailbox;
use crate::message::Refusal;
use crate::packet::{
    Answer, LeaderRequest, Packet, Presence, PresenceRequest, Requester, ShardEvent, ShardRequest,
    Typing,
};
use crate::router::Peer;
use crate::shard::leader::{last_attended, presence_of, was_there_lately};
use crate::user::presence::{Change, Observation, TooManyWatchers};
use crate::user::rules as user;
pub(super) use deferred_events::DeferredEvents;
use deferred_events::Event;

/// Time without a link after which the sessions of a node count as disconnected. They have either
/// lost the way to their users' leaders or stopped with the node.
const OUT_OF_REACH: Duration = Duration::from_secs(5);
/// Time without a sign of life after which a session counts as disconnected. A live session sends
/// one every 30 s.
const SILENT: Duration = Duration::from_secs(100);
/// Number of ticks between two searches for silent sessions.
const SILENT_TICKS: u64 = 199;

/// Nodes whose link was lost, with the time of the loss. Their sessions are kept until
/// `OUT_OF_REACH` has passed.
#[derive(Debug, Default)]
pub(super) struct LostNodes(BTreeMap<NodeId, Duration>);

impl LostNodes {
    /// Records the loss of the link to a node.
    pub(super) fn lost(&mut self, node: NodeId, now: Duration) {
        self.0.entry(node).or_insert(now);
    }

    /// Removes and returns the nodes whose links were lost at least `OUT_OF_REACH` ago.
    fn due(&mut self, now: Duration) -> Vec<NodeId> {
        let due = self.0.extract_if(.., |_, since| now >= *since + OUT_OF_REACH);
        due.map(|(node, _)| node).collect()
    }
}

impl WorkerCore {
    /// Updates which users are online, and notifies the sessions that watch them.
    pub(super) fn update_presence(&mut self, now: Duration) {
        self.detach_dead_sessions(now);
        self.store_departures();
        let mut changes = Vec::new();
        for user in self.users.take_changed(now) {
            let shard = self.router.shard_of(&user);
            let attached = self.users.is_present(&user, now);
            if let Some(hosted) = self.shards.get_mut(&shard) {
                hosted.watchers.look(&user, attached, now, &mut changes);
            }
        }
        for hosted in self.shards.values_mut() {
            if hosted.role.serves {
                hosted.watchers.tick(now, &mut changes);
            }
        }
        self.tell_changes(changes);
    }

    /// Detaches sessions that ended without a message: their node has stopped, or the message was
    /// lost.
    fn detach_dead_sessions(&mut self, now: Duration) {
        let due = self.lost_nodes.due(now);
        let mut dead = Vec::new();
        if !due.is_empty() {
            let peers = self.router.peers();
            dead.extend(self.users.attachments_where(|session, _| {
                due.contains(&session.node) && !is_reachable(&peers, session)
            }));
        }
        if self.ticks.is_multiple_of(SILENT_TICKS) {
            self.users.forget_attention(now);
            dead.extend(
                self.users.attachments_where(|_, heard| now.saturating_sub(heard) >= SILENT),
            );
        }
        for (user, session, generation) in dead {
            self.detach_dead_session(&user, session, generation);
        }
    }

    fn detach_dead_session(&mut self, user: &UserId, session: SessionId, generation: u32) {
        let shard = self.router.shard_of(user);
        let Some(hosted) = self.shards.get_mut(&shard) else { return };
        hosted.leader.ended(session, generation);
        let term = hosted.role.term;
        tracing::debug!(%user, ?session, "detaching a dead session");
        let gone = user::Input::Detach { session, generation };
        // The last-seen time is that of the last sign of life.
        self.users.send_if_connected(shard, term, user, gone);
        // `Lost` makes the session attach again, if it is still alive after all.
        let why = crate::packet::DetachReason::Lost;
        self.outgoing.tell(session, ShardEvent::Closed { generation, why });
        self.schedule();
    }

    /// Sends an input to a user's actor. An `Attach` input also counts as a sign of life of the
    /// device.
    pub(super) fn send_to_user(
        &mut self,
        shard: ShardId,
        term: u64,
        user: UserId,
        input: user::Input,
    ) {
        let user::Input::Attach { session, device, since, .. } = &input else {
            return self.users.send(shard, term, user, input);
        };
        // If the clock of a lost node was ahead, its dead socket looks newer and would stay.
        for (rival, generation) in self.users.opened_after(&user, device, *since) {
            if rival.node != self.router.me() && !is_reachable(&self.router.peers(), rival) {
                self.detach_dead_session(&user, rival, generation);
            }
        }
        let session = *session;
        self.users.send(shard, term, user.clone(), input);
        self.users.mark_asked(&user, self.now());
        self.alive(shard, user, session);
    }

    /// Handles a session's request about presence or typing.
    pub(super) fn presence_request(
        &mut self,
        shard: ShardId,
        user: &UserId,
        session: SessionId,
        request: PresenceRequest,
    ) {
        match request {
            PresenceRequest::Watch { by, knows } => self.watch(shard, user, session, by, knows),
            PresenceRequest::Unwatch => {
                if let Some(hosted) = self.shards.get_mut(&shard) {
                    hosted.watchers.unwatch(user, session);
                }
            }
            PresenceRequest::Typing { from, on } => self.typing(shard, user, from, on, &[]),
            PresenceRequest::TypingExcept { from, on, blocked } => {
                self.typing(shard, user, from, on, &blocked);
            }
            PresenceRequest::TypingIn { group, on } => self.typing_in(user, session, &group, on),
            PresenceRequest::TypingTo { to, on } => self.typing_to(shard, user, to, on),
        }
    }

    fn watch(
        &mut self,
        shard: ShardId,
        user: &UserId,
        session: SessionId,
        by: UserId,
        knows: Option<bool>,
    ) {
        let (wall, now) = (self.wall(), self.now());
        let attached = self.users.is_present(user, now);
        let Some(hosted) = self.shards.get_mut(&shard) else { return };
        let Some(mailbox) = hosted.replica.state().mailbox(user) else { return };
        // `knows` is the state that the session saw last. It counts only if the viewer is allowed
        // to see this user.
        let knows = knows.filter(|_| mailbox.shows_itself_to(&by));
        let terms = hosted.replica.state().terms();
        let is_connected = self.users.is_attached(user);
        let lately =
            knows.unwrap_or_else(|| !is_connected && was_there_lately(mailbox, terms, wall));
        let (sight, mut changes) = (Observation { attached, lately, now }, Vec::new());
        let watched = hosted.watchers.watch(user, session, by.clone(), sight, &mut changes);
        let presence = match watched {
            Ok(online) => Ok(self.presence(user, &by, online)),
            Err(TooManyWatchers) => Err(Refusal::Overloaded),
        };
        self.outgoing.tell(session, ShardEvent::Presence(user.clone(), presence));
        self.tell_profile_tag(user, session, &by);
        self.tell_changes(changes);
    }

    /// Answers whether a user is online.
    pub(super) fn tell_presence(
        &mut self,
        shard: ShardId,
        user: &UserId,
        Requester { session, request }: Requester,
        by: &UserId,
    ) {
        let (wall, now) = (self.wall(), self.now());
        let Some(hosted) = self.shards.get(&shard) else { return };
        let Some(mailbox) = hosted.replica.state().mailbox(user) else { return };
        let terms = hosted.replica.state().terms();
        let lately = !self.users.is_attached(user) && was_there_lately(mailbox, terms, wall);
        let sight = Observation { attached: self.users.is_present(user, now), lately, now };
        let online = hosted.watchers.is_online(user, sight);
        let presence = self.presence(user, by, online);
        let answer = Ok(Answer::Presence(vec![(user.clone(), presence)]));
        self.outgoing.tell(session, ShardEvent::Answer { request, answer });
    }

    /// Returns the presence of a user, as `by` may see it. If the mailbox is not in memory, the
    /// user is offline, and the last-seen time is left out.
    fn presence(&self, user: &UserId, by: &UserId, online: bool) -> Presence {
        let state = self.shards.get(&self.router.shard_of(user)).map(|it| it.replica.state());
        let Some((state, mailbox)) = state.and_then(|it| Some((it, it.mailbox(user)?))) else {
            return Presence::default();
        };
        let mut presence = presence_of(mailbox, state.terms(), by, online);
        if presence.last_seen.is_some() && self.users.is_attached(user) && !online {
            let connected = self.users.connected_devices(user, self.now());
            presence.last_seen = last_attended(mailbox, state.terms(), &connected, self.wall());
        }
        presence
    }

    fn tell_changes(&mut self, mut changes: Vec<Change>) {
        changes.retain(|it| !self.defer_event(&it.user, || Event::Presence(it.clone())));
        for Change { user, online, to } in changes {
            for (session, by) in to {
                let presence = self.presence(&user, &by, online);
                self.outgoing.tell(session, ShardEvent::Presence(user.clone(), Ok(presence)));
                self.schedule();
            }
        }
    }

    /// Forwards a typing event for a user or group of this shard to the connected recipients.
    fn typing(
        &mut self,
        shard: ShardId,
        owner: &UserId,
        from: UserId,
        on: bool,
        except: &[UserId],
    ) {
        let Some(hosted) = self.shards.get(&shard) else { return };
        let Some(mailbox) = hosted.replica.state().mailbox(owner) else { return };
        let Some(group) = owner.group() else {
            let conv = Conversation::User(from.clone());
            return self.forward_typing(Typing { conv, from, on, to: vec![owner.clone()] });
        };
        let Some(held) = mailbox.group().filter(|held| held.has(&from)) else { return };
        let mut by_node: BTreeMap<NodeId, Vec<UserId>> = BTreeMap::new();
        let is_told = |member: &&UserId| **member != from && except.binary_search(member).is_err();
        for member in held.members().filter(is_told) {
            if let Some((_, node)) = self.router.leader(self.router.shard_of(member)) {
                by_node.entry(node).or_default().push(member.clone());
            }
        }
        for (node, to) in by_node {
            let (conv, from) = (Conversation::Group(group.clone()), from.clone());
            self.outgoing.node(node, Packet::Typing(Box::new(Typing { conv, from, on, to })));
        }
        self.schedule();
    }

    /// Forwards a typing event from a user of this shard, unless that user has blocked the
    /// recipient.
    fn typing_to(&mut self, shard: ShardId, from: &UserId, to: UserId, on: bool) {
        let Some(hosted) = self.shards.get(&shard) else { return };
        let Some(mailbox) = hosted.replica.state().mailbox(from) else { return };
        let leader = self.router.leader(self.router.shard_of(&to));
        if let Some((_, node)) = leader.filter(|_| !mailbox.blocks(&to)) {
            let (conv, from) = (Conversation::User(from.clone()), from.clone());
            let typing = Typing { conv, from, on, to: vec![to] };
            self.outgoing.node(node, Packet::Typing(Box::new(typing)));
            self.schedule();
        }
    }

    /// Forwards a typing event to a group, with the users whom its sender has blocked.
    fn typing_in(&mut self, from: &UserId, session: SessionId, group: &GroupId, on: bool) {
        let Some(blocked) = self.loaded_mailbox(from).map(Mailbox::blocked) else { return };
        let (user, from) = (UserId::of_group(group), from.clone());
        let shard = self.router.shard_of(&user);
        let Some((_, node)) = self.router.leader(shard) else { return };
        let typing = PresenceRequest::TypingExcept { from, on, blocked: blocked.into() };
        let ask = ShardRequest::PresenceRequest(typing);
        self.outgoing.replica(
            node,
            shard,
            Packet::LeaderRequest(LeaderRequest { shard, user, session, ask }),
        );
        self.schedule();
    }

    /// Returns a user's mailbox if this worker has it in memory.
    pub(super) fn loaded_mailbox(&self, user: &UserId) -> Option<&Mailbox> {
        self.shards.get(&self.router.shard_of(user))?.replica.state().mailbox(user)
    }

    /// Sends updated presence after a user's visibility has changed, for one viewer (`whom`) or for
    /// all. If for all, the user's own sessions also learn whether the user is hidden.
    pub(super) fn visibility(&mut self, shard: ShardId, user: &UserId, whom: Option<&UserId>) {
        let now = self.now();
        if let Some(by) = whom {
            self.change_profile(user, by);
        }
        let Some(hosted) = self.shards.get(&shard) else { return };
        let Some(mailbox) = hosted.replica.state().mailbox(user) else { return };
        let mut events = Vec::new();
        if whom.is_none() {
            let hides = ShardEvent::Hides(mailbox.hides());
            events.extend(self.users.sessions_at(user).map(|session| (session, hides.clone())));
        }
        if let Some(Change { online, to, .. }) = hosted.watchers.watching(user, now) {
            for (session, by) in to.into_iter().filter(|(_, by)| whom.is_none_or(|it| it == by)) {
                let presence = self.presence(user, &by, online);
                events.push((session, ShardEvent::Presence(user.clone(), Ok(presence))));
            }
        }
        for (session, tell) in events {
            self.outgoing.tell(session, tell);
        }
    }

    /// Sends a typing event to the sessions of the recipients who are connected here.
    pub(super) fn forward_typing(&mut self, typing: Typing) {
        let Typing { conv, from, on, mut to } = typing;
        to.retain(|user| {
            let (conv, from) = (conv.clone(), from.clone());
            let event = || Event::Typing(Typing { conv, from, on, to: vec![user.clone()] });
            self.users.is_attached(user) && !self.defer_event(user, event)
        });
        let is_told = |mailbox: &Mailbox| !mailbox.blocks(&from) && mailbox.reads(&conv);
        to.retain(|user| self.loaded_mailbox(user).is_some_and(is_told));
        for session in to.iter().flat_map(|user| self.users.sessions_at(user)) {
            let tell = ShardEvent::Typing { conv: conv.clone(), from: from.clone(), on };
            self.outgoing.tell(session, tell);
        }
        self.schedule();
    }
}

/// Returns whether the process that has a session on another node is running and reachable.
fn is_reachable(peers: &BTreeMap<NodeId, Peer>, session: SessionId) -> bool {
    let beat = peers.get(&session.node).filter(|peer| peer.up).and_then(|peer| peer.beat.as_ref());
    beat.is_some_and(|beat| beat.boot == session.boot)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_sessions_of_a_lost_node_time_out_once() {
        let mut lost_nodes = LostNodes::default();
        lost_nodes.lost(NodeId(2), Duration::from_secs(1));
        lost_nodes.lost(NodeId(3), Duration::from_secs(3));
        lost_nodes.lost(NodeId(2), Duration::from_secs(4));
        assert_eq!(lost_nodes.due(Duration::from_millis(5_999)), []);
        assert_eq!(lost_nodes.due(Duration::from_secs(6)), [NodeId(2)]);
        assert_eq!(lost_nodes.due(Duration::from_secs(7)), []);
        assert_eq!(lost_nodes.due(Duration::from_secs(8)), [NodeId(3)]);
    }
}
