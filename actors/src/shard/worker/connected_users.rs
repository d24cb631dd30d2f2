//! Connected users: attached sessions, and the `User` actors, which stop while their user is idle.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use hashbrown::HashMap;
use ractor::ActorId;

use super::child_actors::WorkerPort;
use super::{Child, Host};
use crate::ids::{DeviceId, NodeId, Number, SessionId, ShardId, Timestamp, UserId};
use crate::packet::{AttentionReport, DetachReason, ShardEvent};
use crate::shard::leader::ConnectedDevice;
use crate::supervision::{ActorKind, ActorStatus};
use crate::user::attention::{Attention, Reports};
use crate::user::{self, rules};

/// Idle time after which a user's actor may stop.
const STOP_AFTER: Duration = Duration::from_secs(5);
/// Maximum number of actors asked to stop in one round.
const STOP_AT_ONCE: usize = 400;
/// Time for which a connected user's mailbox stays in memory after an attachment or a question. An
/// answer can take several steps.
const ACTIVE_FOR: Duration = Duration::from_secs(10);

/// The users with a session at the shards that a worker leads.
pub(super) struct ConnectedUsers {
    host: Arc<dyn Host>,
    limits: rules::Limits,
    by_user: HashMap<UserId, ConnectedUser>,
    owner_of: HashMap<ActorId, UserId>,
    attention: Reports,
    /// Users whose sessions or attention have changed since the last `take_changed`.
    changed: Vec<UserId>,
    /// Sessions that have ended since the last `take_departures`.
    departures: Vec<Departure>,
}

/// End of a session.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Departure {
    pub(super) user: UserId,
    pub(super) device: DeviceId,
    /// Time of the last sign of life.
    pub(super) heard: Duration,
}

/// An attached session.
struct Attachment {
    session: SessionId,
    generation: u32,
    device: DeviceId,
    /// Time at which the socket was opened, by the clock of its node.
    since: Timestamp,
    /// Time of the last sign of life.
    heard: Duration,
    /// Newest acknowledgement that the user's actor was sent.
    acked: Number,
    /// Whether `Change::Attach` was proposed.
    is_stored: bool,
}

impl Attachment {
    fn departure(&self, user: &UserId) -> Departure {
        Departure { user: user.clone(), device: self.device.clone(), heard: self.heard }
    }
}

/// A user's running actor, or the state of the stopped one.
enum ActorState {
    Active(Box<dyn Child<user::Msg>>),
    Stopped(rules::User),
}

/// A connected user with all attached sessions.
struct ConnectedUser {
    state: ActorState,
    sessions: Vec<Attachment>,
    /// Number of inputs sent to the actor.
    sent: u64,
    /// Value of `sent` at the last check for activity.
    sent_at_check: u64,
    /// Time since which `sent` has had that value.
    idle_since: Duration,
    /// Time of the last attachment or question.
    asked: Duration,
}

impl ConnectedUser {
    fn new(limits: rules::Limits) -> Self {
        let state = ActorState::Stopped(rules::User::new(limits));
        Self {
            state,
            sessions: Vec::new(),
            sent: 0,
            sent_at_check: 0,
            idle_since: Duration::ZERO,
            asked: Duration::ZERO,
        }
    }

    /// Returns the sessions and their generations, which must be told that their attachment is
    /// lost.
    fn lost(self) -> Vec<(SessionId, u32)> {
        self.sessions.into_iter().map(|attached| (attached.session, attached.generation)).collect()
    }
}

impl ConnectedUsers {
    pub(super) fn new(host: Arc<dyn Host>, limits: rules::Limits) -> Self {
        Self {
            host,
            limits,
            by_user: HashMap::new(),
            owner_of: HashMap::new(),
            attention: Reports::default(),
            changed: Vec::new(),
            departures: Vec::new(),
        }
    }

    /// Sends an input to a user's actor and starts the actor if necessary.
    pub(super) fn send(&mut self, shard: ShardId, term: u64, user: UserId, input: rules::Input) {
        let limits = self.limits;
        let connected =
            self.by_user.entry(user.clone()).or_insert_with(|| ConnectedUser::new(limits));
        if let rules::Input::Attach { session, generation, device, since, .. } = &input {
            let (session, generation, device) = (*session, *generation, device.clone());
            connected.sessions.retain(|known| known.session != session);
            // Space for a single session is reserved, because most users have one device.
            connected.sessions.reserve_exact(1);
            connected.sessions.push(Attachment {
                session,
                generation,
                device,
                since: *since,
                heard: Duration::MAX,
                acked: Number(0),
                is_stored: false,
            });
            self.changed.push(user.clone());
        }
        self.deliver(shard, term, &user, input);
    }

    /// Passes an input from a session to the user's actor. If the session is not attached, returns
    /// the `Closed` message for it.
    pub(super) fn send_from_session(
        &mut self,
        shard: ShardId,
        term: u64,
        user: &UserId,
        session: SessionId,
        input: rules::Input,
    ) -> Option<ShardEvent> {
        let generation = match &input {
            rules::Input::Acknowledge { generation, .. }
            | rules::Input::Pull { generation, .. } => *generation,
            _ => return None,
        };
        if let Some(attached) = self.attachment_mut(user, session) {
            if let rules::Input::Acknowledge { n, .. } = input
                && attached.generation == generation
            {
                attached.acked = attached.acked.max(n);
            }
            self.deliver(shard, term, user, input);
            return None;
        }
        Some(ShardEvent::Closed { generation, why: DetachReason::Lost })
    }

    /// Sends an input to a user's actor if the user is connected.
    pub(super) fn send_if_connected(
        &mut self,
        shard: ShardId,
        term: u64,
        user: &UserId,
        input: rules::Input,
    ) {
        if let Some(connected) = self.by_user.get_mut(user)
            && let rules::Input::Detach { session, .. } = &input
        {
            let at = connected.sessions.iter().position(|known| known.session == *session);
            let gone = at.map(|at| connected.sessions.remove(at));
            self.departures.extend(gone.as_ref().map(|gone| gone.departure(user)));
            self.changed.push(user.clone());
            if connected.sessions.is_empty() && matches!(connected.state, ActorState::Stopped(_)) {
                self.by_user.remove(user);
                return;
            }
        }
        self.deliver(shard, term, user, input);
    }

    fn deliver(&mut self, shard: ShardId, term: u64, user: &UserId, input: rules::Input) {
        let Some(connected) = self.activate(shard, term, user) else { return };
        if let ActorState::Active(actor) = &connected.state {
            connected.sent += 1;
            actor.send(user::Msg::Input(Box::new(input)));
        }
    }

    /// Asks the actors of idle users to stop. The number per call is limited, because many users
    /// become idle at the same moment after a wave of logins.
    pub(super) fn stop_idle(&mut self, now: Duration) {
        let mut idle = Vec::new();
        for user in self.owner_of.values() {
            let Some(connected) = self.by_user.get_mut(user) else { continue };
            if connected.sent_at_check != connected.sent {
                (connected.sent_at_check, connected.idle_since) = (connected.sent, now);
            } else if now >= connected.idle_since + STOP_AFTER && idle.len() < STOP_AT_ONCE {
                connected.idle_since = now;
                idle.push(user);
            }
        }
        // The order is that of the users, so that a simulation can be repeated.
        idle.sort_unstable();
        for user in idle {
            if let ActorState::Active(actor) = &self.by_user[user].state {
                actor.send(user::Msg::Idle);
            }
        }
    }

    /// Stops an idle actor and keeps its state, unless it was sent another input in the meantime.
    pub(super) fn user_idle(&mut self, actor: ActorId, user: &UserId, known: rules::User) {
        if let Some(connected) = self.by_user.get_mut(user)
            && let ActorState::Active(active) = &connected.state
            && active.id() == actor
            && connected.sent == known.handled()
        {
            self.owner_of.remove(&actor);
            active.stop();
            connected.state = ActorState::Stopped(known);
            // An input arrived just after the last session had detached.
            if connected.sessions.is_empty() {
                self.by_user.remove(user);
            }
        }
    }

    /// Stops the actor of a user without sessions, unless it was sent another input in the
    /// meantime.
    pub(super) fn remove_if_idle(&mut self, user: &UserId, handled: u64) {
        if self.by_user.get(user).is_some_and(|connected| connected.sent == handled) {
            self.remove(user);
        }
    }

    /// Removes the selected users and stops their actors, in the order of their names.
    pub(super) fn remove_where(&mut self, is_selected: impl Fn(&UserId) -> bool) {
        let users: BTreeSet<UserId> =
            self.names().filter(|user| is_selected(user)).cloned().collect();
        users.iter().for_each(|user| self.remove(user));
    }

    fn remove(&mut self, user: &UserId) {
        self.changed.push(user.clone());
        if let Some(ActorState::Active(actor)) = self.take(user).map(|c| c.state) {
            self.owner_of.remove(&actor.id());
            actor.stop();
        }
    }

    fn take(&mut self, user: &UserId) -> Option<ConnectedUser> {
        let connected = self.by_user.remove(user)?;
        self.departures.extend(connected.sessions.iter().map(|gone| gone.departure(user)));
        Some(connected)
    }

    /// Removes the user of an actor that has ended. Returns the lost attachments.
    pub(super) fn actor_gone(&mut self, id: ActorId) -> Vec<(SessionId, u32)> {
        let Some(user) = self.owner_of.remove(&id) else { return Vec::new() };
        let lost = self.take(&user).map(ConnectedUser::lost).unwrap_or_default();
        self.changed.push(user);
        lost
    }

    /// Removes all users. Returns the sessions and their generations, which must be told that their
    /// attachment is lost.
    pub(super) fn all_gone(&mut self) -> Vec<(SessionId, u32)> {
        let mut lost = Vec::new();
        for (user, connected) in self.by_user.drain() {
            self.departures.extend(connected.sessions.iter().map(|gone| gone.departure(&user)));
            self.changed.push(user);
            if let ActorState::Active(actor) = &connected.state {
                self.owner_of.remove(&actor.id());
            }
            lost.extend(connected.lost());
        }
        lost
    }

    /// Starts the actor of a connected user, if it is passivated.
    fn activate(&mut self, shard: ShardId, term: u64, user: &UserId) -> Option<&mut ConnectedUser> {
        let connected = self.by_user.get_mut(user)?;
        if let ActorState::Stopped(known) = &connected.state {
            let port = Arc::new(WorkerPort::new(&self.host, shard, term));
            let (known, name) = (known.clone(), user.clone());
            let arguments = user::Arguments { user: name, known, port };
            // Without a supervisor no actor can start. All sessions are about to be told to attach
            // again.
            let actor = self.host.start_user(arguments)?;
            self.owner_of.insert(actor.id(), user.clone());
            connected.state = ActorState::Active(actor);
        }
        Some(connected)
    }

    /// Makes the actor of a connected user fail, also a passivated one.
    pub(super) fn start_and_crash(&mut self, shard: ShardId, term: u64, user: &UserId) {
        self.activate(shard, term, user);
        self.crash(user);
    }

    /// Returns the actor of a connected user.
    pub(super) fn status(&self, user: &UserId) -> Option<ActorStatus> {
        let id = match &self.by_user.get(user)?.state {
            ActorState::Active(actor) => Some(actor.id().pid()),
            ActorState::Stopped(_) => None,
        };
        Some(ActorStatus { kind: ActorKind::User, id })
    }

    /// Makes the actor of a user fail, if it is running.
    pub(super) fn crash(&self, user: &UserId) {
        if let Some(ActorState::Active(actor)) = self.by_user.get(user).map(|it| &it.state) {
            actor.send(user::Msg::Crash);
        }
    }

    /// Returns the users whose sessions or attention have changed since the last call, in the order
    /// of their names.
    pub(super) fn take_changed(&mut self, now: Duration) -> Vec<UserId> {
        let mut changed = std::mem::take(&mut self.changed);
        changed.append(&mut self.attention.take_expired(now));
        changed.sort_unstable();
        changed.dedup();
        changed
    }

    /// Returns the sessions that have ended since the last call, in the order of their users.
    pub(super) fn take_departures(&mut self) -> Vec<Departure> {
        self.departures.sort_unstable();
        std::mem::take(&mut self.departures)
    }

    /// Returns all connected users, in any order.
    pub(super) fn names(&self) -> impl Iterator<Item = &UserId> {
        self.by_user.keys()
    }

    /// Returns the gateway node and the device of each session of a user.
    pub(super) fn sessions_of(&self, user: &UserId) -> Vec<(NodeId, DeviceId)> {
        let connected = self.by_user.get(user).into_iter();
        connected.flat_map(|c| &c.sessions).map(|a| (a.session.node, a.device.clone())).collect()
    }

    /// Whether a device has an attached session.
    pub(super) fn has_session_of(&self, user: &UserId, device: &DeviceId) -> bool {
        self.by_user.get(user).is_some_and(|it| it.sessions.iter().any(|it| it.device == *device))
    }

    /// Returns the sessions of a user.
    pub(super) fn sessions_at(&self, user: &UserId) -> impl Iterator<Item = SessionId> {
        let connected = self.by_user.get(user).into_iter();
        connected.flat_map(|connected| &connected.sessions).map(|attached| attached.session)
    }

    /// Whether a user is connected. This stays true for a moment after the last session has
    /// detached, until the actor has handled that.
    pub(super) fn is_connected(&self, user: &UserId) -> bool {
        self.by_user.contains_key(user)
    }

    /// Whether a user has an attached session.
    pub(super) fn is_attached(&self, user: &UserId) -> bool {
        self.by_user.get(user).is_some_and(|connected| !connected.sessions.is_empty())
    }

    /// Records whether a person attends to a session, which need not be attached yet.
    pub(super) fn record_attention(
        &mut self,
        user: UserId,
        session: SessionId,
        report: AttentionReport,
        now: Duration,
    ) {
        self.changed.push(user.clone());
        self.attention.record(user, session, report, now);
    }

    /// Forgets the attention of the sessions that have ended.
    pub(super) fn forget_attention(&mut self, now: Duration) {
        self.attention.forget(now, |user, session| {
            self.by_user
                .get(user)
                .is_some_and(|it| it.sessions.iter().any(|it| it.session == session))
        });
    }

    /// Returns the attention of a session.
    pub(super) fn attention(&self, session: SessionId, now: Duration) -> Attention {
        self.attention.of(session, now)
    }

    /// Returns the device and the attention of each session of a user.
    pub(super) fn connected_devices(&self, user: &UserId, now: Duration) -> Vec<ConnectedDevice> {
        let sessions = self.by_user.get(user).into_iter().flat_map(|it| &it.sessions);
        sessions.map(|it| (it.device.clone(), self.attention(it.session, now))).collect()
    }

    /// Whether a user has a session that counts as attended.
    pub(super) fn is_present(&self, user: &UserId, now: Duration) -> bool {
        self.sessions_at(user)
            .any(|it| !matches!(self.attention(it, now), Attention::Unattended(_)))
    }

    /// Records a sign of life of a session.
    pub(super) fn mark_alive(&mut self, user: &UserId, session: SessionId, now: Duration) {
        if let Some(attached) = self.attachment_mut(user, session) {
            attached.heard = now;
        }
    }

    /// Records that an attachment is proposed. Returns false if it was proposed before.
    pub(super) fn mark_stored(&mut self, user: &UserId, session: SessionId) -> bool {
        let attached = self.attachment_mut(user, session);
        attached.is_some_and(|attached| !std::mem::replace(&mut attached.is_stored, true))
    }

    /// Records an attachment, or a question to a user's mailbox.
    pub(super) fn mark_asked(&mut self, user: &UserId, now: Duration) {
        if let Some(connected) = self.by_user.get_mut(user) {
            connected.asked = now;
        }
    }

    /// Whether the sessions of a user need the mailbox in memory. `is_pending` tells whether an
    /// acknowledgement of a device may not be committed yet.
    pub(super) fn is_active(
        &self,
        user: &UserId,
        now: Duration,
        is_pending: impl Fn(&DeviceId) -> bool,
    ) -> bool {
        let Some(connected) = self.by_user.get(user) else { return false };
        let ActorState::Stopped(known) = &connected.state else { return true };
        known.is_reading()
            || now < connected.asked + ACTIVE_FOR
            || connected.sessions.iter().any(|attached| is_pending(&attached.device))
    }

    /// Whether the user's actor was sent this acknowledgement of a session before.
    pub(super) fn has_acknowledged(&self, user: &UserId, session: SessionId, n: Number) -> bool {
        let mut sessions = self.by_user.get(user).into_iter().flat_map(|it| &it.sessions);
        sessions.any(|attached| attached.session == session && n <= attached.acked)
    }

    fn attachment_mut(&mut self, user: &UserId, session: SessionId) -> Option<&mut Attachment> {
        self.by_user.get_mut(user)?.sessions.iter_mut().find(|a| a.session == session)
    }

    /// Returns the attachments for which `wanted` is true, given their session and the time of the
    /// last sign of life.
    pub(super) fn attachments_where(
        &self,
        wanted: impl Fn(SessionId, Duration) -> bool,
    ) -> Vec<(UserId, SessionId, u32)> {
        let mut found = Vec::new();
        for (user, connected) in &self.by_user {
            let selected = connected.sessions.iter().filter(|a| wanted(a.session, a.heard));
            found.extend(selected.map(|a| (user.clone(), a.session, a.generation)));
        }
        found.sort_unstable();
        found
    }

    /// Returns the sessions of a device whose sockets were opened after `since`, each with its
    /// generation.
    pub(super) fn opened_after(
        &self,
        user: &UserId,
        device: &DeviceId,
        since: Timestamp,
    ) -> Vec<(SessionId, u32)> {
        let sessions = self.by_user.get(user).into_iter().flat_map(|it| &it.sessions);
        let later = sessions.filter(|a| a.device == *device && a.since > since);
        later.map(|a| (a.session, a.generation)).collect()
    }

    /// Returns all sessions of a user, but none if `session` is one of them.
    pub(super) fn sessions_beside(
        &self,
        user: &UserId,
        session: SessionId,
    ) -> impl Iterator<Item = SessionId> {
        let connected = self.by_user.get(user).into_iter();
        let sessions = connected.map(|connected| &connected.sessions);
        let beside = sessions.filter(move |all| all.iter().all(|a| a.session != session));
        beside.flatten().map(|a| a.session)
    }

    /// Returns the device of an attached session.
    pub(super) fn device_of(&self, user: &UserId, session: SessionId) -> Option<DeviceId> {
        let sessions = &self.by_user.get(user)?.sessions;
        sessions.iter().find(|a| a.session == session).map(|a| a.device.clone())
    }

    /// Returns the generation of a session's attachment, if the user has further sessions.
    pub(super) fn generation_among_several(
        &self,
        user: &UserId,
        session: SessionId,
    ) -> Option<u32> {
        let sessions = &self.by_user.get(user)?.sessions;
        sessions.iter().find(|a| sessions.len() > 1 && a.session == session).map(|a| a.generation)
    }
}

#[cfg(test)]
mod tests {
    use super::super::Msg;
    use super::super::tests::WorkerInbox;
    use super::*;
    use crate::ids::{BootId, Epoch};
    use crate::message::{Position, Resumed};
    use crate::packet::Start;

    struct Fixture {
        users: ConnectedUsers,
        heard: WorkerInbox,
    }

    impl Fixture {
        async fn new() -> Self {
            let (heard, host) = WorkerInbox::with_host().await;
            Self { users: ConnectedUsers::new(host, rules::Limits::default()), heard }
        }

        /// Waits for the next outputs of the user's actor.
        async fn outputs(&mut self) -> Vec<rules::Output> {
            loop {
                if let Msg::User(_, _, _, outputs) = self.heard.receive().await {
                    return outputs;
                }
            }
        }

        async fn attach(&mut self) {
            let resumed = Resumed::NotAsked;
            let position = Position { epoch: EPOCH, from: Number(3), head: Number(3), resumed };
            let attach = rules::Input::Attach {
                session: session(),
                generation: 1,
                device: DeviceId::parse("phone").expect("a name"),
                since: Timestamp(1),
                start: Start::Device,
                position,
                acked: Number(0),
            };
            self.users.send(ShardId(0), 1, ann(), attach);
            self.outputs().await;
        }

        /// Simulates an idle time. Returns the answer of the actor to the request to stop.
        async fn asked_to_rest(&mut self) -> (ActorId, rules::User) {
            self.users.stop_idle(Duration::from_secs(1));
            self.users.stop_idle(Duration::from_secs(1) + STOP_AFTER);
            loop {
                if let Msg::UserIdle(actor, _, known) = self.heard.receive().await {
                    return (actor, known);
                }
            }
        }

        fn rests(&self) -> bool {
            matches!(self.users.by_user[&ann()].state, ActorState::Stopped(_))
        }
    }

    const EPOCH: Epoch = Epoch(7);

    fn ann() -> UserId {
        UserId::parse("ann").expect("a name")
    }

    fn session() -> SessionId {
        SessionId { node: NodeId(1), boot: BootId(1), count: 1 }
    }

    fn acknowledge(n: u64) -> rules::Input {
        rules::Input::Acknowledge { session: session(), generation: 1, n: Number(n) }
    }

    #[tokio::test]
    async fn the_failure_of_an_actor_ends_its_attachments() {
        let mut stage = Fixture::new().await;
        stage.attach().await;
        let (device, heard) = (DeviceId::parse("phone").expect("a name"), Duration::from_secs(3));
        stage.users.mark_alive(&ann(), session(), heard);
        let (actor, _) = stage.asked_to_rest().await;
        stage.users.actor_gone(actor);
        assert_eq!(stage.users.take_departures(), [Departure { user: ann(), device, heard }]);
    }

    #[tokio::test]
    async fn an_idle_users_actor_stops_and_its_state_is_kept() {
        let mut stage = Fixture::new().await;
        stage.attach().await;
        assert!(!stage.rests());
        let (actor, known) = stage.asked_to_rest().await;
        stage.users.user_idle(actor, &ann(), known);
        assert!(stage.rests());
        assert!(
            stage.users.device_of(&ann(), session()).is_some(),
            "the session must stay attached"
        );
        let lost = stage.users.send_from_session(ShardId(0), 1, &ann(), session(), acknowledge(3));
        assert_eq!(lost, None);
        assert!(!stage.rests());
        // The acknowledgement is valid only if the actor still knows that it has sent three
        // entries.
        let device = DeviceId::parse("phone").expect("a name");
        let cursor = rules::Output::Cursor { device, n: Number(3) };
        assert_eq!(stage.outputs().await, [cursor]);
    }

    #[tokio::test]
    async fn an_input_during_the_stop_request_keeps_the_actor() {
        let mut stage = Fixture::new().await;
        stage.attach().await;
        let (actor, known) = stage.asked_to_rest().await;
        stage.users.send_if_connected(ShardId(0), 1, &ann(), acknowledge(3));
        stage.users.user_idle(actor, &ann(), known);
        assert!(!stage.rests(), "the actor was sent another input");
        assert_eq!(stage.outputs().await.len(), 1);
    }

    #[tokio::test]
    async fn an_idle_user_without_sessions_is_removed() {
        let mut stage = Fixture::new().await;
        stage.attach().await;
        let detach = rules::Input::Detach { session: session(), generation: 1 };
        stage.users.send_if_connected(ShardId(0), 1, &ann(), detach);
        // The actor's request to end after the detach is ignored, because this input arrives first.
        stage.users.send_if_connected(ShardId(0), 1, &ann(), acknowledge(3));
        let (actor, known) = stage.asked_to_rest().await;
        stage.users.user_idle(actor, &ann(), known);
        assert!(!stage.users.is_connected(&ann()));
    }
}
