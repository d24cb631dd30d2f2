//! Host: simulated timers and child actors of a shard worker, and the links of its node.
//!
//! Mailbox, group and user actors run the production rules. Each of their messages is handled in a
//! turn of its own, at a random time.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use actors::cluster::{Class, Outbound, PeerStatus, Refused};
use actors::group::{self, GroupQueue};
use actors::ids::{BootId, NodeId, UserId};
use actors::mailbox::send_queue::{self, SendQueue};
use actors::packet::Packet;
use actors::shard::worker::{Child, Host, Kind, Msg};
use actors::user::rules::User;
use actors::{mailbox, user};
use ractor::ActorId;
use testbase::rng::SimRng;

use super::environment::Plant;

/// Actor with a waiting message.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Recipient {
    Worker,
    Mailbox(ActorId),
    User(ActorId),
    /// Client connection with a frame from its client.
    Frame(u64),
    /// Client connection with an event from the router.
    Event(u64),
}

/// Message that an actor gets after some time.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Timer {
    Worker(fn() -> Msg),
    MergeDue(ActorId),
}

struct SimulatedMailbox {
    owner: UserId,
    port: Arc<dyn mailbox::Port>,
    send_queue: SendQueue,
    /// Waiting messages and their port, if the owner is a group.
    group: Option<(GroupQueue, Arc<dyn group::Port>)>,
    inbox: VecDeque<group::Msg>,
}

struct SimulatedUser {
    user: UserId,
    port: Arc<dyn user::Port>,
    rules: User,
    inbox: VecDeque<user::Msg>,
}

struct Inner {
    plant: Plant,
    rng: SimRng,
    /// One item for each waiting message.
    ready: Vec<Recipient>,
    worker: VecDeque<Msg>,
    timers: Vec<(Duration, Timer)>,
    mailboxes: BTreeMap<ActorId, SimulatedMailbox>,
    users: BTreeMap<ActorId, SimulatedUser>,
    started: u64,
}

/// Actors of one boot of a node.
#[derive(Clone)]
pub(crate) struct Actors(Arc<Mutex<Inner>>);

impl Actors {
    pub(crate) fn new(seed: u64, plant: Plant) -> Self {
        Self(Arc::new(Mutex::new(Inner {
            plant,
            rng: SimRng::new(seed),
            ready: Vec::new(),
            worker: VecDeque::new(),
            timers: Vec::new(),
            mailboxes: BTreeMap::new(),
            users: BTreeMap::new(),
            started: 0,
        })))
    }

    fn inner(&self) -> MutexGuard<'_, Inner> {
        self.0.lock().expect("no thread panics with this lock")
    }

    /// Returns the actors that have got messages since the last call, once for each message.
    pub(crate) fn take_ready(&self) -> Vec<Recipient> {
        std::mem::take(&mut self.inner().ready)
    }

    pub(crate) fn take_timers(&self) -> Vec<(Duration, Timer)> {
        std::mem::take(&mut self.inner().timers)
    }

    /// Returns the next message for the shard worker.
    pub(crate) fn next_message(&self) -> Option<Msg> {
        self.inner().worker.pop_front()
    }

    pub(crate) fn timer(&self, timer: Timer) {
        match timer {
            Timer::Worker(message) => self.send(message()),
            Timer::MergeDue(id) => {
                self.tell_mailbox(id, mailbox::Msg::Inputs(vec![send_queue::Input::FlushDue]));
            }
        }
    }

    fn tell_mailbox(&self, id: ActorId, message: impl Into<group::Msg>) {
        let mut inner = self.inner();
        if let Some(actor) = inner.mailboxes.get_mut(&id) {
            actor.inbox.push_back(message.into());
            inner.ready.push(Recipient::Mailbox(id));
        }
    }

    /// Starts the actor of a mailbox, or with a `group` port that of a group.
    fn start_queue(
        &self,
        arguments: mailbox::Arguments,
        group: Option<Arc<dyn group::Port>>,
    ) -> Box<ChildHandle> {
        let mailbox::Arguments { owner, tickets, port } = arguments;
        let send_queue = SendQueue::numbered_from(owner.clone(), tickets);
        let mut inner = self.inner();
        inner.started += 1;
        let id = ActorId::Local(inner.started);
        let (inbox, group) = (VecDeque::new(), group.map(|port| (GroupQueue::default(), port)));
        inner.mailboxes.insert(id, SimulatedMailbox { owner, port, send_queue, group, inbox });
        Box::new(ChildHandle { actors: self.clone(), id })
    }

    fn tell_user(&self, id: ActorId, message: user::Msg) {
        let mut inner = self.inner();
        if let Some(actor) = inner.users.get_mut(&id) {
            actor.inbox.push_back(message);
            inner.ready.push(Recipient::User(id));
        }
    }

    /// Sends a message to the mailbox actor of a user, if it is running. For planted bugs.
    pub(crate) fn tell_mailbox_of(&self, owner: &UserId, message: mailbox::Msg) {
        let inner = self.inner();
        let found = inner.mailboxes.iter().find(|(_, actor)| actor.owner == *owner);
        let id = found.map(|(id, _)| *id);
        drop(inner);
        if let Some(id) = id {
            self.tell_mailbox(id, message);
        }
    }

    /// Sends a message to the actor of a connected user. For planted bugs.
    pub(crate) fn tell_user_of(&self, user: &UserId, message: user::Msg) {
        let inner = self.inner();
        let found = inner.users.iter().find(|(_, actor)| actor.user == *user);
        let id = found.map(|(id, _)| *id);
        drop(inner);
        if let Some(id) = id {
            self.tell_user(id, message);
        }
    }

    /// Handles the next message of a mailbox actor. The actor is outside the lock meanwhile,
    /// because its outputs are messages to the worker.
    pub(crate) fn mailbox_turn(&self, id: ActorId, now: Duration) {
        let Some(mut actor) = self.inner().mailboxes.remove(&id) else { return };
        match actor.inbox.pop_front() {
            Some(group::Msg::Queue(input)) => {
                let (queue, port) = actor.group.as_mut().expect("only groups get such inputs");
                queue
                    .handle(input)
                    .into_iter()
                    .for_each(|output| port.carry_out(&actor.owner, output));
            }
            Some(group::Msg::Mailbox(mailbox::Msg::Inputs(inputs))) => {
                let mut out = Vec::new();
                for input in inputs {
                    actor.send_queue.handle(now, input, &mut out);
                    actor.send_queue.check();
                }
                if actor.send_queue.is_idle() && self.inner().rng.one_in(20) {
                    out.push(send_queue::Output::Idle { handled: actor.send_queue.handled() });
                }
                out.retain(|output| {
                    if let send_queue::Output::FlushIn(span) = output {
                        self.inner().timers.push((*span, Timer::MergeDue(id)));
                    }
                    !matches!(output, send_queue::Output::FlushIn(_))
                });
                if !out.is_empty() {
                    actor.port.carry_out(&actor.owner, out);
                }
            }
            Some(group::Msg::Mailbox(mailbox::Msg::Crash)) => {
                let kind = if actor.group.is_some() { Kind::Groups } else { Kind::Mailboxes };
                return self.send(Msg::ChildGone(kind, id));
            }
            Some(group::Msg::Mailbox(mailbox::Msg::IdleDue)) | None => {}
        }
        self.inner().mailboxes.insert(id, actor);
    }

    /// Handles the next message of a user's actor.
    pub(crate) fn user_turn(&self, id: ActorId) {
        let Some(mut actor) = self.inner().users.remove(&id) else { return };
        match actor.inbox.pop_front() {
            Some(user::Msg::Input(input)) => {
                let mut out = Vec::new();
                actor.rules.handle(*input, &mut out);
                actor.rules.check();
                if !out.is_empty() {
                    actor.port.carry_out(&actor.user, out);
                }
            }
            Some(user::Msg::Idle) => actor.port.idle(id, &actor.user, actor.rules.clone()),
            Some(user::Msg::Crash) => return self.send(Msg::ChildGone(Kind::Users, id)),
            None => {}
        }
        self.inner().users.insert(id, actor);
    }

    /// Prints the progress of the sessions that the actors of users know.
    pub(crate) fn explain(&self) {
        for actor in self.inner().users.values() {
            eprintln!("  {}: {:?}", actor.user, actor.rules);
        }
    }

    /// Ends all actors. They refer to this object and would keep it in memory.
    pub(crate) fn end(&self) {
        let (mailboxes, users, messages) = {
            let mut inner = self.inner();
            let worker = std::mem::take(&mut inner.worker);
            (std::mem::take(&mut inner.mailboxes), std::mem::take(&mut inner.users), worker)
        };
        drop((mailboxes, users, messages));
    }
}

impl Host for Actors {
    fn send(&self, mut message: Msg) {
        let mut inner = self.inner();
        if let Msg::Packets(_, packets) = &mut message {
            lose_some(packets, inner.plant);
        }
        inner.worker.push_back(message);
        inner.ready.push(Recipient::Worker);
    }

    fn send_after(&self, wait: Duration, message: fn() -> Msg) {
        self.inner().timers.push((wait, Timer::Worker(message)));
    }

    fn random(&self) -> u128 {
        self.inner().rng.wide()
    }

    fn start_mailbox(&self, arguments: mailbox::Arguments) -> Option<Box<dyn Child<mailbox::Msg>>> {
        Some(self.start_queue(arguments, None))
    }

    fn start_group(&self, arguments: group::Arguments) -> Option<Box<dyn Child<group::Msg>>> {
        Some(self.start_queue(arguments.mailbox, Some(arguments.port)))
    }

    fn start_user(&self, arguments: user::Arguments) -> Option<Box<dyn Child<user::Msg>>> {
        let user::Arguments { user, known, port } = arguments;
        let mut inner = self.inner();
        inner.started += 1;
        let id = ActorId::Local(inner.started);
        inner.users.insert(id, SimulatedUser { user, port, rules: known, inbox: VecDeque::new() });
        Some(Box::new(ChildHandle { actors: self.clone(), id }))
    }
}

/// Host with only the methods of version 0.3.0. Never add one: such hosts must keep working.
pub(crate) struct ReleasedHost(pub(crate) Actors);

impl Host for ReleasedHost {
    fn send(&self, message: Msg) {
        self.0.send(message);
    }

    fn send_after(&self, wait: Duration, message: fn() -> Msg) {
        self.0.send_after(wait, message);
    }

    fn random(&self) -> u128 {
        self.0.random()
    }

    fn start_mailbox(&self, arguments: mailbox::Arguments) -> Option<Box<dyn Child<mailbox::Msg>>> {
        self.0.start_mailbox(arguments)
    }

    fn start_user(&self, arguments: user::Arguments) -> Option<Box<dyn Child<user::Msg>>> {
        self.0.start_user(arguments)
    }
}

/// Handle of the worker to a child actor.
struct ChildHandle {
    actors: Actors,
    id: ActorId,
}

impl Child<mailbox::Msg> for ChildHandle {
    fn id(&self) -> ActorId {
        self.id
    }

    fn send(&self, message: mailbox::Msg) {
        self.actors.tell_mailbox(self.id, message);
    }

    fn stop(&self) {
        let _actor = self.actors.inner().mailboxes.remove(&self.id);
    }
}

impl Child<group::Msg> for ChildHandle {
    fn id(&self) -> ActorId {
        self.id
    }

    fn send(&self, message: group::Msg) {
        self.actors.tell_mailbox(self.id, message);
    }

    fn stop(&self) {
        let _actor = self.actors.inner().mailboxes.remove(&self.id);
    }
}

impl Child<user::Msg> for ChildHandle {
    fn id(&self) -> ActorId {
        self.id
    }

    fn send(&self, message: user::Msg) {
        self.actors.tell_user(self.id, message);
    }

    fn stop(&self) {
        let _actor = self.actors.inner().users.remove(&self.id);
    }
}

/// Removes the envelopes if the planted bug loses them.
fn lose_some(packets: &mut Vec<Packet>, plant: Plant) {
    if plant == Plant::LosesEnvelopes {
        packets.retain(|packet| !matches!(packet, Packet::Envelopes { .. }));
    }
}

/// Packets to another node: the node, the generation of the link, the class, and the packets.
pub(crate) type Sent = (NodeId, u64, Class, Vec<Packet>);

struct LinksInner {
    plant: Plant,
    rng: SimRng,
    /// Connected nodes, with the generation and the status of each link.
    up: BTreeMap<NodeId, (u64, PeerStatus)>,
    sent: Vec<Sent>,
    /// Whether a link without a queue accepts all packets.
    is_calm: bool,
}

/// Links of a node to all others.
#[derive(Clone)]
pub(crate) struct Links(Arc<Mutex<LinksInner>>);

impl Links {
    pub(crate) fn new(seed: u64, plant: Plant) -> Self {
        let (rng, up, sent) = (SimRng::new(seed), BTreeMap::new(), Vec::new());
        Self(Arc::new(Mutex::new(LinksInner { plant, rng, up, sent, is_calm: false })))
    }

    fn inner(&self) -> MutexGuard<'_, LinksInner> {
        self.0.lock().expect("no thread panics with this lock")
    }

    /// Sets the generation of the link to a node, or `None` if the link is lost.
    pub(crate) fn set(&self, node: NodeId, boot: BootId, generation: Option<u64>) {
        let status = PeerStatus { node, up: true, boot: Some(boot), ..PeerStatus::default() };
        let up = &mut self.inner().up;
        match generation {
            Some(generation) => drop(up.insert(node, (generation, status))),
            None => drop(up.remove(&node)),
        }
    }

    /// Sets the time for which data to each node waits, in microseconds.
    pub(crate) fn set_queues(&self, queue: impl Fn(NodeId) -> u64) {
        for (node, (_, status)) in &mut self.inner().up {
            status.queue_delay = Duration::from_micros(queue(*node));
        }
    }

    pub(crate) fn set_calm(&self, is_calm: bool) {
        self.inner().is_calm = is_calm;
    }

    pub(crate) fn peers(&self) -> Vec<NodeId> {
        self.inner().up.keys().copied().collect()
    }

    /// Returns the packets that were sent since the last call.
    pub(crate) fn take_sent(&self) -> Vec<Sent> {
        std::mem::take(&mut self.inner().sent)
    }
}

impl Outbound for Links {
    /// Sometimes refuses packets, like a busy link. Loses one group message in three, which the
    /// receiver must then fetch.
    fn send(&self, to: NodeId, class: Class, packets: &[Packet]) -> Result<(), Refused> {
        let mut inner = self.inner();
        let (generation, status) = inner.up.get(&to).ok_or(Refused::Down)?;
        let (generation, has_queue) = (*generation, !status.queue_delay.is_zero());
        let can_be_busy = class != Class::Control && (has_queue || !inner.is_calm);
        if can_be_busy && inner.rng.one_in(if has_queue { 5 } else { 100 }) {
            return Err(Refused::NoCredit);
        }
        let mut packets = packets.to_vec();
        lose_some(&mut packets, inner.plant);
        packets
            .retain(|packet| !matches!(packet, Packet::GroupMessages(_)) || !inner.rng.one_in(3));
        inner.sent.push((to, generation, class, packets));
        Ok(())
    }

    fn status(&self) -> Vec<PeerStatus> {
        self.inner().up.values().map(|(_, status)| status.clone()).collect()
    }

    fn allow_replacement(&self, node: NodeId) {
        panic!("{node} is the expected node");
    }
}

#[cfg(test)]
mod tests {
    use actors::ids::{Cid, Conversation, DeviceId, GroupId, MessageId, SessionId, ShardId};
    use actors::message::{Content, Extra, Send};
    use actors::packet::{LeaderRequest, ShardRequest, StreamPosition};

    use super::*;

    #[derive(Default)]
    struct Outputs(Mutex<Vec<group::Output>>);

    impl group::Port for Outputs {
        fn carry_out(&self, _: &UserId, output: group::Output) {
            self.0.lock().unwrap().push(output);
        }
    }

    impl mailbox::Port for Outputs {
        fn carry_out(&self, _: &UserId, _: Vec<send_queue::Output>) {}
    }

    fn message(group: &GroupId) -> Box<group::HeldMessage> {
        let kind = actors::ids::Kind::parse("text").unwrap();
        let content = Content { kind, body: "".into(), reply_to: None, extra: Extra::None };
        let send = Box::new(Send {
            from: UserId::parse("ann").unwrap(),
            device: DeviceId::parse("phone").unwrap(),
            to: Conversation::Group(group.clone()),
            cid: Cid::parse("c").unwrap(),
            content: Arc::new(content),
        });
        let session = SessionId { node: NodeId(1), boot: BootId(1), count: 1 };
        let ask = ShardRequest::Send { position: StreamPosition { generation: 1, count: 1 }, send };
        let user = UserId::of_group(group);
        Box::new((LeaderRequest { shard: ShardId(1), user, session, ask }, MessageId(1)))
    }

    #[test]
    fn a_host_of_version_0_3_holds_the_messages_of_a_busy_group() {
        let (club, port) = (GroupId::parse("club").unwrap(), Arc::new(Outputs::default()));
        let owner = UserId::of_group(&club);
        let mailbox = mailbox::Arguments { owner, tickets: 0, port: port.clone() };
        let host = ReleasedHost(Actors::new(1, Plant::Nothing));
        let actor = host.start_group(group::Arguments { mailbox, port: port.clone() }).unwrap();
        let hold = group::Input::Hold { message: message(&club), is_full: false };
        for input in [hold, group::Input::Release, group::Input::Release] {
            actor.send(group::Msg::Queue(input));
        }
        let released = [Some(message(&club)), None].map(group::Output::Released);
        assert_eq!(*port.0.lock().unwrap(), released);
    }
}
