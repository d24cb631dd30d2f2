//! Erasure: removes messages and accounts from mailboxes, in memory and on disk.

mod account;
mod erased_ids;
mod message;
mod purge;

pub(super) use erased_ids::ErasedIds;
pub(super) use purge::PurgeSchedule;
