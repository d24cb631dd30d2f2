//! Child actors: the `Mailbox` and `User` actors of a shard worker.

use std::collections::{BTreeSet, HashMap, HashSet};
use std::sync::Arc;

use ractor::ActorId;

use super::connected_users::ConnectedUser;
use super::{Child, Host, Msg, WorkerCore};
use crate::ids::{SessionId, ShardId, UserId, shard_of};
use crate::mailbox::{self, send_queue};
use crate::packet::{DetachReason, ShardEvent};
use crate::user::{self, rules as user_rules};

/// The kind of a child actor.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// `Mailbox` actors.
    Mailboxes,
    /// `User` actors.
    Users,
}

/// A running mailbox actor.
struct MailboxActor {
    actor: Box<dyn Child<mailbox::Msg>>,
    /// Number of inputs sent to the actor.
    sent: u64,
}

/// The child actors of a shard worker.
pub(super) struct ChildActors {
    pub(super) host: Arc<dyn Host>,
    pub(super) limits: user_rules::Limits,
    by_mailbox: HashMap<UserId, MailboxActor>,
    pub(super) by_user: HashMap<UserId, ConnectedUser>,
    /// The owner of each actor.
    pub(super) owners: HashMap<ActorId, UserId>,
    loading: HashSet<UserId>,
    /// Users with sessions attached or detached since the last presence check.
    pub(super) moved: Vec<UserId>,
    /// Number of `Mailbox` actors started so far.
    started: u64,
}

/// Sends the outputs of an actor to the worker, with the term in which the actor was started.
pub(super) struct WorkerPort {
    pub(super) worker: Arc<dyn Host>,
    pub(super) shard: ShardId,
    pub(super) term: u64,
}

impl mailbox::Port for WorkerPort {
    fn carry_out(&self, user: &UserId, outputs: Vec<send_queue::Output>) {
        self.worker.send(Msg::SendQueue(self.shard, self.term, user.clone(), outputs));
    }
}

impl user::Port for WorkerPort {
    fn carry_out(&self, user: &UserId, outputs: Vec<user_rules::Output>) {
        self.worker.send(Msg::User(self.shard, self.term, user.clone(), outputs));
    }

    fn idle(&self, actor: ActorId, user: &UserId, known: user_rules::User) {
        self.worker.send(Msg::UserIdle(actor, user.clone(), known));
    }
}

impl ChildActors {
    pub(super) fn new(host: Arc<dyn Host>, limits: user_rules::Limits) -> Self {
        Self {
            host,
            limits,
            by_mailbox: HashMap::new(),
            by_user: HashMap::new(),
            owners: HashMap::new(),
            loading: HashSet::new(),
            moved: Vec::new(),
            started: 0,
        }
    }

    /// Sends an input to a mailbox actor and starts the actor if necessary.
    pub(super) fn mailbox(
        &mut self,
        shard: ShardId,
        term: u64,
        user: UserId,
        input: send_queue::Input,
    ) {
        if !self.by_mailbox.contains_key(&user) {
            let port = Arc::new(WorkerPort { worker: Arc::clone(&self.host), shard, term });
            // Each actor gets its own range of tickets. So the outcome of a failed actor's proposal
            // cannot be mistaken for one of its successor's.
            self.started += 1;
            let tickets = self.started << 32;
            let arguments = mailbox::Arguments { owner: user.clone(), tickets, port };
            let Some(actor) = self.host.start_mailbox(arguments) else { return };
            self.owners.insert(actor.id(), user.clone());
            self.by_mailbox.insert(user.clone(), MailboxActor { actor, sent: 0 });
        }
        self.tell_mailbox(&user, input);
    }

    /// Sends an input to a mailbox actor, if it is running.
    pub(super) fn tell_mailbox(&mut self, user: &UserId, input: send_queue::Input) {
        if let Some(active) = self.by_mailbox.get_mut(user) {
            active.sent += 1;
            active.actor.send(mailbox::Msg::Input(input));
        }
    }

    /// Stops an idle mailbox actor, unless it was sent another input after the `handled` ones.
    pub(super) fn passivate(&mut self, user: &UserId, handled: u64) {
        if self.by_mailbox.get(user).is_some_and(|active| active.sent == handled) {
            self.end_mailbox(user);
        }
    }

    fn end_mailbox(&mut self, user: &UserId) {
        if let Some(active) = self.by_mailbox.remove(user) {
            self.owners.remove(&active.actor.id());
            active.actor.stop();
        }
    }

    /// Stops all actors of a shard that this node does not lead any more.
    pub(super) fn leave(&mut self, shard: ShardId, shards: u16) {
        let here = |user: &UserId| shard_of(user, shards) == shard;
        let mailboxes: BTreeSet<UserId> =
            self.by_mailbox.keys().filter(|user| here(user)).cloned().collect();
        let users: BTreeSet<UserId> =
            self.by_user.keys().filter(|user| here(user)).cloned().collect();
        mailboxes.iter().for_each(|user| self.end_mailbox(user));
        users.iter().for_each(|user| self.end_user(user));
    }

    /// Removes a stopped actor. Returns the sessions and their generations, which must be told that
    /// their attachment is lost.
    fn gone(&mut self, kind: Kind, id: ActorId) -> Vec<(SessionId, u32)> {
        let Some(user) = self.owners.remove(&id) else { return Vec::new() };
        match kind {
            Kind::Mailboxes => {
                self.by_mailbox.remove(&user);
                Vec::new()
            }
            Kind::Users => {
                let lost = self.by_user.remove(&user).map(ConnectedUser::lost).unwrap_or_default();
                self.moved.push(user);
                lost
            }
        }
    }

    pub(super) fn crash(&self, user: &UserId) {
        if let Some(active) = self.by_mailbox.get(user) {
            active.actor.send(mailbox::Msg::Crash);
        }
        if let Some(connected) = self.by_user.get(user) {
            connected.crash();
        }
    }

    pub(super) fn crash_one(&self, chance: u64) {
        let count = self.by_mailbox.len() + self.by_user.len();
        let at = usize::try_from(chance).unwrap_or_default().checked_rem(count).unwrap_or_default();
        if let Some(user) = self.by_mailbox.keys().chain(self.by_user.keys()).nth(at) {
            self.crash(user);
        }
    }

    /// Whether the actor of a mailbox is running.
    pub(super) fn has_mailbox(&self, user: &UserId) -> bool {
        self.by_mailbox.contains_key(user)
    }

    /// Whether a user has a running mailbox actor or is connected.
    pub(super) fn has(&self, user: &UserId) -> bool {
        self.by_mailbox.contains_key(user) || self.by_user.contains_key(user)
    }

    /// Marks a mailbox as being loaded from disk. Returns false if it was already marked.
    pub(super) fn start_loading(&mut self, user: &UserId) -> bool {
        self.loading.insert(user.clone())
    }

    pub(super) fn end_loading(&mut self, user: &UserId) {
        self.loading.remove(user);
    }
}

impl WorkerCore {
    /// Handles the failure of the supervisor of all actors of one kind. The sessions attach again.
    pub(super) fn all_gone(&mut self, kind: Kind) {
        let children = &mut self.children;
        match kind {
            Kind::Mailboxes => {
                for (_, active) in children.by_mailbox.drain() {
                    children.owners.remove(&active.actor.id());
                }
            }
            Kind::Users => {
                // This includes users whose actor is stopped. An attempt to start it may have
                // failed together with the supervisor.
                let lost = children.all_lost();
                self.tell_lost(lost);
            }
        }
    }

    pub(super) fn child_gone(&mut self, kind: Kind, id: ActorId) {
        let lost = self.children.gone(kind, id);
        self.tell_lost(lost);
    }

    fn tell_lost(&mut self, lost: Vec<(SessionId, u32)>) {
        let attachments: BTreeSet<(SessionId, u32)> = lost.into_iter().collect();
        for (session, generation) in attachments {
            self.outgoing.tell(session, ShardEvent::Closed { generation, why: DetachReason::Lost });
            self.schedule();
        }
    }
}
