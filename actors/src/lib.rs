//! Chat core: actors, mailboxes, consensus and storage, without HTTP, WebSocket or JSON.
//!
//! This crate is internal: its items can change with any version.
//!
//! # The three actors
//!
//! | actor | holds in memory | stored counterpart |
//! |---|---|---|
//! | [`user::User`] | the sessions of a connected user ([`user::rules::User`]) | the user's mailbox |
//! | [`mailbox::Mailbox`] | the send queue of a mailbox | [`mailbox::rules::Mailbox`] |
//! | [`group::GroupActor`] | the send queue and the waiting messages of a group | [`group::Group`] |
//!
//! # Supervision tree
//!
//! ```text
//! root supervisor          stops the process when one of its children fails for good
//! ├─ incarnation service   agrees with the other nodes on the incarnation of this node
//! ├─ shard worker          one per thread; runs its share of the shards: Raft, journal, state
//! │   ├─ mailbox supervisor
//! │   │   └─ mailbox       one per active mailbox; admits messages, merges acknowledgements
//! │   ├─ group supervisor
//! │   │   └─ group         one per active group; admits its messages, lets its senders take turns
//! │   └─ user supervisor
//! │       └─ user          one per connected user; delivers entries to the user's sessions
//! └─ links                 node server, control actor, accept guard, and one link per peer
//! ```
//!
//! A shard's leader starts mailbox, group and user actors on demand. They stop when they are idle.
//! [`ActorKind`] counts them for `rookery actors`.
//!
//! Client sockets are tasks outside this crate, but their decisions are made in [`session`].
//! Journal and checkpoints have their own threads ([`store`]), so no actor waits for a disk.
//!
//! # Failures
//!
//! A failed mailbox, group or user actor loses only volatile state. The lasting state belongs to
//! the shard. Sessions attach again and repeat unanswered messages with the same `cid`. After too
//! many failures the supervisor fails, too, and after too many of those the shard worker.
//!
//! A failed shard worker stops the process, and so do failed links. Confirmed messages are on the
//! disks of a majority, and the other nodes elect new leaders. A service manager must start the
//! node again ([`node`]).
//!
//! The process does not restart a failed worker, for two reasons. Only the start of a node reads
//! journal and checkpoints. And unfinished disk work of the old worker would reach the new one.
//!
//! A node that runs, but has a bad disk, processor or link, hands over its shards by itself
//! ([`fitness`]).
//!
//! # Lost disks
//!
//! Each data directory of a node has its own incarnation, a number on which the nodes agree
//! ([`incarnation`]). A replica's Raft id consists of its node and incarnation. A node without an
//! incarnation takes part in no shard.
//!
//! A node gets the next incarnation if it returns with another data directory, or if it sets a
//! damaged journal aside ([`store`]). The leaders of its shards then remove the old replicas and
//! add the new ones as learners. A learner gets a vote when it has caught up
//! ([`shard::replica::members`]). So no replica contradicts the votes on a lost disk.
//!
//! # Large groups
//!
//! A group has a mailbox, and its log holds the group's messages in one order. In a small group,
//! each member's mailbox gets a copy. In a large group, it gets only references, and the messages
//! are inserted at delivery ([`group`], [`router::group_message_cache`]).
//!
//! # Modules, upper layers first
//!
//! | module | task |
//! |---|---|
//! | [`node`] | starts the components of a node in order and stops them in reverse |
//! | [`router`] | finds the leader of each shard, and delivers packets to workers and sessions |
//! | [`session`] | rules of one client connection: order across failures, numbering, retries |
//! | [`shard`] | one Raft group: log, state machine, outbox, and the leader's side |
//! | [`group`] | actor of a group |
//! | [`mailbox`] | queue of a user or group, and its actor: log, ledger, client ids, expiry |
//! | [`user`] | delivery of a connected user's log to their sessions, and online presence |
//! | [`incarnation`] | incarnation service: the valid data directory of each node |
//! | [`store`] | data directory: journal in raft-engine, checkpoints in sled and a value log |
//! | [`archive`] | archives and backups as plain files, and data directories made from them |
//! | [`files`] | photos, videos and other files: disk storage, choice of nodes, repair |
//! | [`cluster`] | links between nodes: calls through `ractor_cluster`, and a bulk connection |
//! | [`restart`] | limit for the restarts of failed actors |
//! | `fuzzing` | decoders of untrusted bytes, for `fuzz/` and `tests/fuzzing.rs` |
//! | [`mutant`] | planted bugs that the simulation must detect, not in release builds |
//! | [`packet`] | packets between nodes, with the table of all requests |
//! | `features` | contacts, settings, devices, keys, groups and more: requests, state and rules |
//! | [`facts`] | settings and progress that the nodes compare |
//! | [`damage`] | reports of unreadable state, with an account of its repair |
//! | [`fitness`], [`disk_waits`] | detection of nodes that run, but work badly |
//! | [`map`], [`placement`] | nodes of the cluster, and the nodes of each shard and of each file |
//! | [`message`] | data types of messages between users |
//! | `migration` | rules of old levels, and the rise from them |
//! | [`level`] | versions of replicated rules and stored formats |
//! | [`codec`], [`clock`] | binary encoding, and the system's clocks |
//! | [`ids`], [`inbox`] | identifiers, and channels from any thread to a session |
//! | [`disk_space`] | refusal of new messages while a disk is nearly full |
//! | `file_system` | creation and flush of directories, free space |
//! | [`register`] | small values that all nodes share |
//! | `lazy_box`, `tracked_map`, `tracked_queue` | containers for the parts of a mailbox |
//! | `supervision` | kinds and numbers of actors |
//! | [`rate_limit`], `resend_timer`, `hot_shard` | the algorithms of rate limits, of resends, and of the exemption from batching |
//!
//! # Design limits
//!
//! - The modules called `rules`, and [`shard`] outside its workers, never read a clock, draw random
//!   numbers or wait. So the simulation runs whole clusters with this code, in one thread from one
//!   seed.
//! - Messages have no keys of their own on disk. A log is stored in runs of about 16 KiB.
//! - Consensus comes from the `raft` crate.
//! - Other nodes call only the control actor. Mailbox, group and user actors are local.

pub mod archive;
pub mod clock;
pub mod cluster;
pub mod codec;
pub mod damage;

pub mod disk_space;
pub mod disk_waits;
pub mod facts;
mod features;
mod file_system;
pub mod files;
pub mod fitness;
#[doc(hidden)]
pub mod fuzzing;
pub mod group;
mod hot_shard;
pub mod ids;
pub mod inbox;
pub mod incarnation;
mod lazy_box;
pub mod level;
pub mod mailbox;
pub mod map;
pub mod message;
mod migration;
pub mod mutant;
pub mod node;
pub mod packet;
pub mod placement;
pub mod rate_limit;
pub mod register;
mod resend_timer;
pub mod restart;
pub mod router;
pub mod session;
pub mod shard;
pub mod store;
mod supervision;
mod tracked_map;
mod tracked_queue;
pub mod user;

pub use features::directory;
pub use supervision::{ActorKind, ActorStatus, Running};
