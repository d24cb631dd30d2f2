//! Mailbox actors: the running actors of mailboxes and groups in a shard worker, started on demand.

use std::collections::BTreeSet;
use std::sync::Arc;

use hashbrown::HashMap;
use ractor::ActorId;

use super::child_actors::{GroupPort, WorkerPort};
use super::{Child, Host, Kind};
use crate::group;
use crate::ids::{Owner, ShardId, UserId};
use crate::mailbox::{self, send_queue};
use crate::supervision::ActorStatus;

/// The running mailbox actors of a worker.
pub(super) struct MailboxActors {
    host: Arc<dyn Host>,
    by_owner: HashMap<UserId, RunningActor>,
    owner_of: HashMap<ActorId, UserId>,
    /// Owners of the actors with undelivered inputs.
    due: Vec<UserId>,
    /// Number of actors started so far.
    started: u64,
}

/// Running actor of a mailbox or a group, with its inputs.
struct RunningActor {
    actor: Handle,
    /// Number of actors that the worker had started with this one.
    serial: u64,
    /// Number of inputs sent to the actor, including the undelivered ones.
    sent: u64,
    /// Inputs for the next call of `deliver`.
    undelivered: Vec<send_queue::Input>,
}

/// Address of a running actor.
enum Handle {
    Mailbox(Box<dyn Child<mailbox::Msg>>),
    Group(Box<dyn Child<group::Msg>>),
}

impl Handle {
    const fn kind(&self) -> Kind {
        match self {
            Self::Mailbox(_) => Kind::Mailboxes,
            Self::Group(_) => Kind::Groups,
        }
    }

    fn id(&self) -> ActorId {
        match self {
            Self::Mailbox(actor) => actor.id(),
            Self::Group(actor) => actor.id(),
        }
    }

    fn send(&self, message: mailbox::Msg) {
        match self {
            Self::Mailbox(actor) => actor.send(message),
            Self::Group(actor) => actor.send(message.into()),
        }
    }

    fn stop(&self) {
        match self {
            Self::Mailbox(actor) => actor.stop(),
            Self::Group(actor) => actor.stop(),
        }
    }
}

impl MailboxActors {
    pub(super) fn new(host: Arc<dyn Host>) -> Self {
        Self {
            host,
            by_owner: HashMap::new(),
            owner_of: HashMap::new(),
            due: Vec::new(),
            started: 0,
        }
    }

    /// Whether the actor of a mailbox is running.
    pub(super) fn is_running(&self, user: &UserId) -> bool {
        self.by_owner.contains_key(user)
    }

    /// Returns whether the running actor of an owner has this serial number.
    pub(super) fn is_current(&self, owner: &UserId, serial: u64) -> bool {
        self.by_owner.get(owner).is_some_and(|active| active.serial == serial)
    }

    /// Returns the owners of all running actors, in any order.
    pub(super) fn owners(&self) -> impl Iterator<Item = &UserId> {
        self.by_owner.keys()
    }

    /// Sends an input to the actor of a mailbox or a group, and starts the actor if necessary.
    pub(super) fn send(
        &mut self,
        shard: ShardId,
        term: u64,
        user: UserId,
        input: send_queue::Input,
    ) {
        self.start(shard, term, &user);
        self.send_if_running(&user, input);
    }

    /// Sends an input for its waiting messages to the actor of a group, like `send`.
    pub(super) fn send_to_group(
        &mut self,
        shard: ShardId,
        term: u64,
        group: &UserId,
        input: group::Input,
    ) {
        self.start(shard, term, group);
        if let Some(Handle::Group(actor)) = self.by_owner.get(group).map(|active| &active.actor) {
            actor.send(group::Msg::Queue(input));
        }
    }

    /// Starts the actor of an owner, unless it runs.
    pub(super) fn start(&mut self, shard: ShardId, term: u64, owner: &UserId) {
        if self.by_owner.contains_key(owner) {
            return;
        }
        let port = Arc::new(WorkerPort::new(&self.host, shard, term));
        // Each actor gets its own range of tickets. So the outcome of a failed actor's proposal
        // cannot be mistaken for one of its successor's.
        self.started += 1;
        let (serial, tickets) = (self.started, self.started << 32);
        let mailbox = mailbox::Arguments { owner: owner.clone(), tickets, port };
        let actor = match owner.kind() {
            Owner::Group => {
                let port = Arc::new(GroupPort { worker: Arc::clone(&self.host), shard, serial });
                self.host.start_group(group::Arguments { mailbox, port }).map(Handle::Group)
            }
            _ => self.host.start_mailbox(mailbox).map(Handle::Mailbox),
        };
        let Some(actor) = actor else { return };
        self.owner_of.insert(actor.id(), owner.clone());
        let running = RunningActor { actor, serial, sent: 0, undelivered: Vec::new() };
        self.by_owner.insert(owner.clone(), running);
    }

    /// Returns kind and id of an owner's actor, if it runs.
    pub(super) fn status(&self, owner: &UserId) -> Option<ActorStatus> {
        let actor = &self.by_owner.get(owner)?.actor;
        Some(ActorStatus { kind: actor.kind().actor(), id: Some(actor.id().pid()) })
    }

    /// Sends an input to a mailbox actor, if it is running.
    pub(super) fn send_if_running(&mut self, user: &UserId, input: send_queue::Input) {
        if let Some(active) = self.by_owner.get_mut(user) {
            active.sent += 1;
            if active.undelivered.is_empty() {
                self.due.push(user.clone());
            }
            active.undelivered.push(input);
        }
    }

    /// Passes all inputs since the last call to their actors, in one message for each actor.
    pub(super) fn deliver(&mut self) {
        for user in self.due.drain(..) {
            if let Some(active) = self.by_owner.get_mut(&user) {
                active.actor.send(mailbox::Msg::Inputs(std::mem::take(&mut active.undelivered)));
            }
        }
    }

    /// Stops an idle mailbox actor, unless it was sent another input after the `handled` ones.
    pub(super) fn passivate(&mut self, user: &UserId, handled: u64) {
        if self.by_owner.get(user).is_some_and(|active| active.sent == handled) {
            self.stop(user);
        }
    }

    /// Stops the actors of the selected owners, in the order of their names.
    pub(super) fn stop_where(&mut self, is_selected: impl Fn(&UserId) -> bool) {
        let owners: BTreeSet<UserId> =
            self.owners().filter(|user| is_selected(user)).cloned().collect();
        owners.iter().for_each(|user| self.stop(user));
    }

    /// Removes an actor that has ended.
    pub(super) fn actor_gone(&mut self, id: ActorId) {
        if let Some(user) = self.owner_of.remove(&id) {
            self.by_owner.remove(&user);
        }
    }

    /// Removes all actors of a kind after the failure of their supervisor.
    pub(super) fn all_gone(&mut self, kind: Kind) {
        self.by_owner.retain(|_, active| active.actor.kind() != kind);
        self.owner_of.retain(|_, owner| self.by_owner.contains_key(owner));
    }

    /// Makes the actor of a mailbox fail, if it is running.
    pub(super) fn crash(&self, user: &UserId) {
        if let Some(active) = self.by_owner.get(user) {
            active.actor.send(mailbox::Msg::Crash);
        }
    }

    fn stop(&mut self, user: &UserId) {
        if let Some(active) = self.by_owner.remove(user) {
            self.owner_of.remove(&active.actor.id());
            active.actor.stop();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::Msg;
    use super::super::tests::WorkerInbox;
    use super::*;

    #[tokio::test]
    async fn an_output_from_before_the_failure_of_the_supervisor_is_not_the_successors() {
        let (mut inbox, host) = WorkerInbox::with_host().await;
        let mut actors = MailboxActors::new(host);
        let club = UserId::parse_owner("g:club").unwrap();
        let mut serials = Vec::new();
        for _ in 0..2 {
            actors.all_gone(Kind::Groups);
            actors.send_to_group(ShardId(0), 1, &club, group::Input::Release);
            let Msg::Group(_, serial, ..) = inbox.receive().await else { panic!("another output") };
            serials.push(serial);
        }
        assert!(!actors.is_current(&club, serials[0]));
        assert!(actors.is_current(&club, serials[1]));
    }
}
