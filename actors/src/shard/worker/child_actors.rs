//! Child actors: outputs and failures of the mailbox, group and user actors of a shard worker.

use std::collections::BTreeSet;
use std::sync::Arc;

use ractor::ActorId;

use super::{Host, Msg, WorkerCore};
use crate::group;
use crate::ids::{SessionId, ShardId, UserId, shard_of};
use crate::mailbox::{self, send_queue};
use crate::message::Refusal;
use crate::packet::{DetachReason, ShardEvent};
use crate::supervision::{ActorKind, ActorStatus};
use crate::user::{self, rules as user_rules};

/// The kind of a child actor.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// `Mailbox` actors.
    Mailboxes,
    /// `User` actors.
    Users,
    /// Actors of groups.
    Groups,
}

impl Kind {
    pub(super) const fn actor(self) -> ActorKind {
        match self {
            Self::Mailboxes => ActorKind::Mailbox,
            Self::Users => ActorKind::User,
            Self::Groups => ActorKind::Group,
        }
    }

    pub(super) const fn supervisor(self) -> ActorKind {
        self.actor().supervisor().expect("each child actor has a supervisor")
    }
}

/// Sends the outputs of an actor to the worker, with the term in which the actor was started.
pub(super) struct WorkerPort {
    worker: Arc<dyn Host>,
    shard: ShardId,
    term: u64,
}

impl WorkerPort {
    pub(super) fn new(worker: &Arc<dyn Host>, shard: ShardId, term: u64) -> Self {
        Self { worker: Arc::clone(worker), shard, term }
    }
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

/// Sends the outputs of a group's actor to the worker, with the serial number of the actor.
pub(super) struct GroupPort {
    pub(super) worker: Arc<dyn Host>,
    pub(super) shard: ShardId,
    pub(super) serial: u64,
}

impl group::Port for GroupPort {
    fn carry_out(&self, group: &UserId, output: group::Output) {
        self.worker.send(Msg::Group(self.shard, self.serial, group.clone(), output));
    }
}

impl WorkerCore {
    /// Stops all actors of a shard whose leadership has changed.
    pub(super) fn stop_children(&mut self, shard: ShardId) {
        let shards = self.router.shards();
        let is_in_shard = |user: &UserId| shard_of(user, shards) == shard;
        self.mailboxes.stop_where(is_in_shard);
        self.users.remove_where(is_in_shard);
    }

    /// Handles the end of one actor. The sessions of a user's actor attach again.
    pub(super) fn child_gone(&mut self, kind: Kind, id: ActorId) {
        match kind {
            // The default of `Host::start_group` runs a group on a mailbox actor.
            Kind::Mailboxes | Kind::Groups => {
                self.mailboxes.actor_gone(id);
                self.forget_held_messages();
            }
            Kind::Users => {
                let lost = self.users.actor_gone(id);
                self.tell_lost(lost);
            }
        }
    }

    /// Handles the failure of the supervisor of all actors of one kind. The sessions attach again.
    pub(super) fn all_gone(&mut self, kind: Kind) {
        match kind {
            Kind::Mailboxes | Kind::Groups => {
                self.mailboxes.all_gone(kind);
                self.forget_held_messages();
            }
            Kind::Users => {
                // This includes users whose actor is stopped. An attempt to start it may have
                // failed together with the supervisor.
                let lost = self.users.all_gone();
                self.tell_lost(lost);
            }
        }
    }

    /// Answers [`FindActors`](crate::packet::FindActors) on the leader of a shard.
    pub(super) fn find_actors(
        &mut self,
        shard: ShardId,
        owner: &UserId,
        crash: bool,
    ) -> Result<Vec<ActorStatus>, Refusal> {
        let hosted = self.shards.get(&shard).filter(|hosted| hosted.replica.state().knows(owner));
        let term = hosted.ok_or(Refusal::NotFound)?.role.term;
        if crash {
            self.mailboxes.start(shard, term, owner);
            self.mailboxes.crash(owner);
            self.users.start_and_crash(shard, term, owner);
        }
        Ok(self.users.status(owner).into_iter().chain(self.mailboxes.status(owner)).collect())
    }

    fn forget_held_messages(&mut self) {
        for hosted in self.shards.values_mut() {
            hosted.leader.forget_held_messages(|group| self.mailboxes.is_running(group));
        }
    }

    /// Makes the running actors of a user or a group fail.
    pub(super) fn crash(&self, user: &UserId) {
        self.mailboxes.crash(user);
        self.users.crash(user);
    }

    /// Makes the actors of one user or group fail. `chance` selects it.
    pub(super) fn crash_one(&self, chance: u64) {
        let all: Vec<&UserId> = self.mailboxes.owners().chain(self.users.names()).collect();
        if let Some(at) = usize::try_from(chance).unwrap_or_default().checked_rem(all.len()) {
            self.crash(all[at]);
        }
    }

    fn tell_lost(&mut self, lost: Vec<(SessionId, u32)>) {
        let attachments: BTreeSet<(SessionId, u32)> = lost.into_iter().collect();
        for (session, generation) in attachments {
            self.outgoing.tell(session, ShardEvent::Closed { generation, why: DetachReason::Lost });
            self.schedule();
        }
    }
}
