//! Erasure: removes messages and accounts from all mailboxes, in memory and on disk.
//!
//! An erased message keeps its log entry, with number, sender and time. Only its content is
//! replaced. So logs have no gaps, and cursors and receipts stay valid.
//!
//! Erasure has two phases. *Hiding* is a replicated change: the mailbox adds the message to its
//! `ErasedIds`, and no reader gets the content from then on. The *purge* follows on each replica by
//! itself, and removes the content from the disk.
//!
//! Files without a folder are in `mailbox/erasure/`. Other paths are relative to `actors/src/`,
//! except for `src/` and `docs/` at the top of the repository.
//!
//! # A message is erased for everyone
//!
//! 1. The request arrives on a socket (`src/gateway/erase_message.rs`) or by HTTP
//!    (`src/rest/one_message.rs`).
//! 2. `router/erase_message.rs` sends it to the mailbox that has accepted the message: the
//!    recipient's or the group's.
//! 3. `shard/leader/erase_message.rs` proposes `Change::EraseMessage`. If the ledger has forgotten
//!    the message, the leader first searches the log for author and time.
//! 4. `message.rs` checks the permission: authors may erase within `erase_hours`, and admins of a
//!    group at any time. It hides the message, and sends an envelope to each mailbox with a copy.
//!    Envelopes keep their order, so an erasure never overtakes the copy. A group also reaches its
//!    former members (`features/groups/former_members.rs`), and those who joined after the message:
//!    an admin may have shared the history with them, which the nodes cannot know.
//! 5. Each user's mailbox hides its copy and logs `EntryKind::Erased`. Devices get that entry as
//!    the event `erased`, and delete their own copy. A device that misses it has a gap
//!    (`features/gaps/mod.rs`), unless the message is a silent one between two users.
//! 6. The router answers when the copy of the requesting user is hidden, or after a time limit.
//!
//! `message/erasure.rs` replaces the content of one entry. Entries in memory lose it at once. Runs
//! on disk, cached runs and the messages of a large group pass `Mailbox::hide_erased` on their way
//! to a reader (`erased_ids.rs`). `router/group_message_cache.rs` also clears its cache of group
//! messages.
//!
//! # A message disappears
//!
//! A message with `ttl_s` is erased when that time has passed since its acceptance. Nobody sends a
//! request: each mailbox ends its own copy.
//!
//! 1. `purge.rs` knows the next end in each log, and `shard/state/purge.rs` the next end of each
//!    mailbox in the shard.
//! 2. `shard/leader/disappearing.rs` proposes `Change::EndMessages` for the messages that are due.
//! 3. `message.rs` hides them as above. A group also tells its members, because their mailboxes may
//!    hold only a reference, without the time. These erasures leave no gap.
//!
//! Readers do not wait for these steps. `router/erase_message.rs` removes overdue content from the
//! entries that it passes to a session.
//!
//! # Content is purged from the disk
//!
//! The next checkpoint writes the open runs of a log without the content. Sealed runs need more:
//!
//! 1. Hiding a message adds the runs that may contain it to the log's `PurgeSchedule` (`purge.rs`).
//!    Checkpoints store the schedule (`mailbox/checkpoint/erasure_part.rs`), so a restart continues
//!    the work.
//! 2. `shard/worker/purge.rs` reads these runs between two checkpoints. The leader also reads the
//!    runs with overdue messages, and proposes their end.
//! 3. `Mailbox::purge_run` removes the content, and the next checkpoint writes the run again.
//!
//! The purge changes no replicated state, so replicas may do it at different times. Old bytes stay
//! in the journal and in freed parts of the files until the node writes over them.
//! `docs/reference/promises.md` states this limit.
//!
//! # An account is erased
//!
//! 1. `src/rest/account_data.rs` removes the user from all groups. It then requests `Change::Erase`
//!    for the user's key directory, and last for the user's mailbox.
//! 2. `account.rs` deletes log, devices, logins and settings. Senders of undelivered messages learn
//!    that these expired. The next checkpoint deletes the runs on disk.
//! 3. The empty mailbox stays and reserves the name. `shard/state.rs` refuses new messages and
//!    logins for it.
//!
//! The user's kept invitations end with the same command (`shard/state/kept_invitations.rs`).
//! Messages that the user has sent stay with their recipients. The key directory keeps the ended
//! chains that these messages need (`features/keys/ended.rs`).

mod account;
mod erased_ids;
mod message;
mod purge;

pub(super) use erased_ids::ErasedIds;
pub(super) use message::ARRIVES_WITHIN;
pub(super) use purge::PurgeSchedule;
