//! Limits: the shares of an account that a shard leader can find used up.

use serde::{Deserialize, Serialize};

/// Share of an account that is used up.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum Limit {
    /// Storage of the account, at a message. The message can wait in the client's outbox.
    #[error(
        "your account has used up its storage; wait until old messages are deleted, or ask the \
         operator to raise mailbox.stored_max_mib"
    )]
    StoredMessages,
    /// Storage of the account, at a change of a group. Clients must not wait for it.
    #[error("{}", Self::StoredMessages)]
    StoredChanges,
    /// Room for this stranger, or for all strangers, in the recipient's mailbox.
    #[error("the recipient's mailbox is full for senders who are no contacts; try again later")]
    StrangerShare,
    /// Groups that the account has created or joined.
    #[error(
        "you have created or joined too many groups lately; wait, or ask the operator to raise \
         mailbox.groups_max"
    )]
    Groups,
    /// Groups to which others have added a user.
    #[error("this user was added to too many groups; send the link of the group instead")]
    Memberships,
    /// Free space on the disk of a node.
    #[error("a disk of the server is nearly full; try again later, and tell the operator")]
    DiskSpace,
    /// The same, for a change of a group or a new account.
    #[error("{}", Self::DiskSpace)]
    DiskSpaceForChanges,
    /// Open reports to the operator.
    #[error("you have too many open reports; wait until the operator has closed some")]
    Reports,
    /// Contacts without a message.
    #[error("you have too many contacts and conversations; send this user a message instead")]
    Contacts,
    /// Total size of the account's files.
    #[error(
        "this file does not fit into the storage of your account; wait until old files expire, \
         cancel an unfinished upload, or ask the operator to raise media.user_stored_max_mib"
    )]
    StoredFiles,
    /// Unfinished uploads through all nodes.
    #[error("you have too many unfinished uploads; complete or cancel one, or wait two days")]
    OpenUploads,
    /// Conversations about which browsers get no notifications.
    #[error("you have too many muted and archived conversations; unmute some")]
    Mutes,
    /// Bots of one owner.
    #[error("a user can have at most 20 bots; delete one first")]
    Bots,
}

impl Limit {
    /// Returns the name in errors and metrics.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::StoredMessages | Self::StoredChanges => "stored_bytes",
            Self::StrangerShare => "stranger_share",
            Self::Groups => "groups",
            Self::Memberships => "memberships",
            Self::DiskSpace | Self::DiskSpaceForChanges => "disk_space",
            Self::Reports => "reports",
            Self::Contacts => "contacts",
            Self::StoredFiles => "stored_files",
            Self::OpenUploads => "open_uploads",
            Self::Mutes => "mutes",
            Self::Bots => "bots",
        }
    }

    /// Returns whether clients should repeat the request.
    #[must_use]
    pub const fn retry(self) -> bool {
        matches!(
            self,
            Self::StoredMessages
                | Self::StrangerShare
                | Self::DiskSpace
                | Self::DiskSpaceForChanges
        )
    }
}
