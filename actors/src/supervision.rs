//! Supervision tree: the kinds of actors, with the numbers of running and failed ones in this process.

use std::sync::atomic::{AtomicU64, Ordering};

use serde::{Deserialize, Serialize};

macro_rules! kinds {
    ($($(#[$doc:meta])* $kind:ident = $name:literal, $supervisor:expr;)*) => {
        /// Kind of an actor. Nodes exchange the position of a variant, so new ones go to the end.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
        pub enum ActorKind {
            $($(#[$doc])* $kind,)*
        }

        impl ActorKind {
            const ALL: &[Self] = &[$(Self::$kind,)*];

            /// Returns the name in metrics and in the admin API.
            #[must_use]
            pub const fn name(self) -> &'static str {
                match self { $(Self::$kind => $name,)* }
            }

            /// Returns the kind of the supervisor. `None` at the top of a tree.
            #[must_use]
            pub const fn supervisor(self) -> Option<Self> {
                match self { $(Self::$kind => $supervisor,)* }
            }
        }
    };
}

kinds! {
    /// Root supervisor.
    Root = "root", None;
    /// Incarnation service.
    IncarnationService = "incarnation_service", Some(Self::Root);
    /// Shard worker.
    ShardWorker = "shard_worker", Some(Self::Root);
    /// Supervisor of a worker's users.
    UserSupervisor = "user_supervisor", Some(Self::ShardWorker);
    /// Connected user, unless passivated.
    User = "user", Some(Self::UserSupervisor);
    /// Supervisor of a worker's groups.
    GroupSupervisor = "group_supervisor", Some(Self::ShardWorker);
    /// Active group.
    Group = "group", Some(Self::GroupSupervisor);
    /// Supervisor of a worker's mailboxes.
    MailboxSupervisor = "mailbox_supervisor", Some(Self::ShardWorker);
    /// Active mailbox.
    Mailbox = "mailbox", Some(Self::MailboxSupervisor);
    /// Supervisor of the links.
    LinkSupervisor = "link_supervisor", Some(Self::Root);
    /// Link to another node.
    Link = "link", Some(Self::LinkSupervisor);
    /// Node server of `ractor_cluster`.
    NodeServer = "node_server", Some(Self::LinkSupervisor);
    /// Receiver of the calls of other nodes.
    Control = "control", Some(Self::LinkSupervisor);
    /// Unused. Keeps the positions of the later kinds.
    FrameReceiver = "frame_receiver", Some(Self::LinkSupervisor);
    /// Acceptor of connections from other nodes.
    AcceptGuard = "accept_guard", Some(Self::LinkSupervisor);
    /// Supervisor of the connection registry.
    RegistrySupervisor = "registry_supervisor", None;
    /// Registry of the client sockets.
    ConnectionRegistry = "connection_registry", Some(Self::RegistrySupervisor);
}

static RUNNING: [AtomicU64; ActorKind::ALL.len()] = [const { AtomicU64::new(0) }; _];
static FAILURES: [AtomicU64; ActorKind::ALL.len()] = [const { AtomicU64::new(0) }; _];

/// Actor of one user or group.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ActorStatus {
    /// Kind of the actor.
    pub kind: ActorKind,
    /// Id in its process. A restarted actor has a new one. `None` for a passivated user.
    pub id: Option<u64>,
}

/// Counts an actor as running until this value is dropped.
#[derive(Debug)]
pub struct Running(ActorKind);

impl ActorKind {
    /// Returns the kinds that a node runs.
    pub fn all() -> impl Iterator<Item = Self> {
        Self::ALL.iter().copied().filter(|kind| *kind != Self::FrameReceiver)
    }

    /// Counts the start of an actor.
    #[must_use]
    pub fn started(self) -> Running {
        RUNNING[self as usize].fetch_add(1, Ordering::Relaxed);
        Running(self)
    }

    /// Counts the failure of an actor.
    pub fn failed(self) {
        FAILURES[self as usize].fetch_add(1, Ordering::Relaxed);
    }

    /// Returns the number of running actors.
    #[must_use]
    pub fn running(self) -> u64 {
        RUNNING[self as usize].load(Ordering::Relaxed)
    }

    /// Returns the number of failures since the start of the process.
    #[must_use]
    pub fn failures(self) -> u64 {
        FAILURES[self as usize].load(Ordering::Relaxed)
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        RUNNING[self.0 as usize].fetch_sub(1, Ordering::Relaxed);
    }
}
