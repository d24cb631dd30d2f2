//! Migration: takes a shard from any older level to the [floor](crate::level::FLOOR).
//!
//! Owns      the table of all rules and forms that differ between the levels.
//! Promises  an old log entry has the result that it had in its release. All replicas finish the old
//!           entries under the old rules, and rise at one index.
//! Never     converts a disk. Each replica has its checkpoint at another index, so each would apply
//!           another stretch of the log under the new rules.
//! Fails by  waiting for a majority of whole replicas. The shard serves nothing until then.
//!
//! 1. **A leader below the floor proposes `Command::Level`**, once it has applied the entries of
//!    earlier terms (`shard/worker/levels.rs`). It waits for no absent node: a program that lacks the
//!    floor is refused anyway (`facts/rules.rs`). New shards begin in the same way.
//! 2. **Until that is applied**, the replica serves nothing and writes no checkpoint, and its node is
//!    not ready. So a failed attempt converts no mailbox.
//! 3. **Restores and archives** replay the log, and apply the same rise (`archive/replay.rs`).
//!
//! Mailboxes keep their old form on disk until they change, so the readers of old forms are
//! permanent. They lie beside the private types that they fill: `shard/migration.rs` and
//! `mailbox/checkpoint/migration.rs`. No other code names a level below the floor.
//!
//! `actors/tests/levels` replays the recorded log of each level.

/// Level in the header of the blocks of directory and schedule, whose form has not changed since.
pub(crate) const BLOCKS_LEVEL: u8 = 3;

/// Defines predicates that are true from a level on.
macro_rules! since {
    ($($first:literal: $($(#[$doc:meta])* $name:ident),+;)*) => {$($(
        $(#[$doc])*
        pub(crate) const fn $name(level: u8) -> bool {
            level >= $first
        }
    )+)*};
}

since! {
    2:
    /// The expiry clock counts elapsed time, and times follow a clock that is set back. Before, it
    /// follows the wall clock in steps, and times never decrease.
    counts_elapsed_time,
    /// A full outbox refuses changes of a group's members.
    limits_outbox,
    /// Groups record their former members.
    records_former_members,
    /// Members of a large group get copies of the messages whose content their mailbox needs.
    copies_in_large_groups,
    /// Silent messages cause no notification.
    mutes_silent_messages,
    /// A user without a password can get one.
    sets_first_password,
    /// An erased user of an external issuer keeps its mark.
    keeps_issuer_mark;

    3:
    /// Mailboxes count the storage of accounts and the room of strangers.
    counts_shares,
    /// Mailboxes tell new strangers from contacts, and silent messages make no contact.
    knows_strangers,
    /// Blocks and privacy settings withhold receipts.
    withholds_receipts,
    /// Messages of blocked users cause no notification.
    mutes_blocked_users,
    /// Groups record the times of removals.
    records_removals,
    /// Device chains can have spare keys.
    knows_spare_keys,
    /// Each shard has a directory of its accounts, with the times of their creation.
    has_directory,
    /// Checkpoints store when each mailbox is due.
    has_schedule;

    4:
    /// Groups record their first encrypted message.
    marks_encrypted_groups,
    /// Blocked senders get the receipts of the other members.
    sends_blocked_receipts,
    /// A new member can be a bot, so an addition causes no receipts.
    knows_bots,
    /// Key directories keep further heads of a day if a spare key loses them.
    keeps_lost_heads,
    /// Accounts have a standing, and the invitations of locked ones can be revoked.
    knows_standing;

    5:
    /// Receipts name expired messages, and mailboxes record dropped ones.
    records_gaps,
    /// Invitations to MLS groups outlast their messages, as a second copy.
    keeps_invitations,
    /// Key directories keep ended chains.
    keeps_ended_chains,
    /// Silent devices keep their push subscriptions.
    keeps_dormant_devices;

    6:
    /// Large groups send silent messages as references, and invitations as copies.
    refers_to_silent_messages,
    /// Mailboxes record dropped erasures and group changes.
    records_dropped_changes,
    /// A user's mailbox records its earlier epochs.
    records_forks,
    /// Mailboxes record their owner's messages in groups.
    records_own_messages,
    /// Groups check who may call, and who claims to be an admin.
    checks_control,
    /// A change of a group's link is an entry.
    logs_link_changes,
    /// Receipts name the messages from before all other members.
    reports_unaddressed_messages,
    /// Leaving a group appends a row to the additions, instead of rewriting them.
    appends_ended_additions;

    7:
    /// A user's erasure of a group message also reaches the members who have joined after it.
    erases_for_later_members;
}
