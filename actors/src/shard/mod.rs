//! Shard: one Raft group of mailboxes, with its log, its state machine and the leader's side.
//!
//! Owns      the replicated state of its mailboxes (`state`), the queues of envelopes to other
//!           shards (`outbox`), and the Raft log (`raft_log`).
//! Promises  an acknowledged command is on the disks of a majority, and every replica applies it
//!           once, in the same order.
//! Never     reads a clock, draws random numbers or touches a disk outside `worker`. All other
//!           modules are pure rules, so the simulation runs the same code.
//! Fails by  losing the leader's volatile state (`leader`, `outbox_sender`). Journal and
//!           checkpoints restore the replicated state.

pub mod command;
mod envelopes;
pub mod expiry_clock;
mod head;
pub mod leader;
mod migration;
pub mod outbox;
pub mod outbox_sender;
pub mod raft_log;
pub mod replica;
pub mod state;
pub mod wire;
pub mod worker;
