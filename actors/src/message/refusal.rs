//! Refusal: the reasons for which a mailbox refuses a request.

use serde::{Deserialize, Serialize};

use super::{Limit, sign_in};

/// Reason for which a request to a mailbox was refused.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum Refusal {
    /// The user, group, device or message does not exist. Check the name.
    #[error("no such user, group, device or message")]
    NotFound,
    /// The `cid` was used for a different message. Use a new one.
    #[error("this cid was already used for a different message; use a new one")]
    Conflict,
    /// The user name is taken. Choose another.
    #[error("this user name is taken; choose another")]
    Taken,
    /// Too many undelivered messages wait in the recipient's mailbox. Try again after the recipient
    /// was online.
    #[error("the recipient's mailbox is full; try again later")]
    MailboxFull,
    /// The user already has eight devices. Remove one first.
    #[error("a user can have at most 8 devices; remove one with device.remove first")]
    TooManyDevices,
    /// No majority of the shard's replicas answers. Repeat later with the same `cid`.
    #[error("no majority of the replicas answers; retry with the same cid")]
    Unavailable,
    /// The node is overloaded. Repeat later.
    #[error("the node is overloaded; retry later")]
    Overloaded,
    /// Only members may do this. Ask an admin to be added.
    #[error("you are not a member of this group; ask an admin to add you")]
    NotAMember,
    /// Only admins may do this. Ask an admin.
    #[error("only admins of the group may do this")]
    NotAnAdmin,
    /// The user is not a member of the group. Check the name.
    #[error("this user is not a member of the group")]
    NoSuchMember,
    /// The group has the maximum number of members.
    #[error("a group can have at most 1024 members")]
    GroupFull,
    /// The account was erased. Its name cannot be used again.
    #[error("this account was deleted; its name cannot be used again")]
    Gone,
    /// A group needs an admin. Make another member an admin first.
    #[error("a group needs an admin; make another member an admin first")]
    LastAdmin,
    /// The recipient has blocked this user. Only the recipient can change that.
    #[error("this user does not accept messages from you")]
    Blocked,
    /// Users cannot block themselves. Name another user.
    #[error("user: you cannot block yourself")]
    Oneself,
    /// The user has blocked the maximum number of users. Unblock one first.
    #[error("you can block at most 1000 users; unblock one first")]
    TooManyBlocked,
    /// The device was removed before. A client that repeats a request on another connection has
    /// succeeded.
    #[error("this device was removed before")]
    AlreadyRemoved,
    /// The token was revoked. Log in again.
    #[error("the token was revoked; log in again")]
    Revoked,
    /// The token belongs to another device. Log in with the name of this device.
    #[error("the token belongs to another device; log in again with `device`")]
    OtherDevice,
    /// An operator has locked the account. Only an operator can unlock it.
    #[error("this account is locked; ask the operator of the server")]
    Locked,
    /// The group accepts messages of its admins only. Ask an admin.
    #[error("only admins can post in this group; reactions and votes are open to all members")]
    OnlyAdminsPost,
    /// An admin has removed the user since the group's link was created. Ask an admin.
    #[error("an admin has removed you from this group; ask an admin to add you or for a new link")]
    Removed,
    /// The user may not erase the message. Ask its author, or an admin of the group.
    #[error("only the author can erase a message, for a limited time; in a group also an admin")]
    MayNotErase,
    /// Some nodes run an older program, which does not know the request. Repeat after the upgrade.
    #[error("the cluster is being upgraded and does not support this request yet; retry later")]
    Upgrading,
    /// The entry does not follow the newest one. Load the device chain, and create the entry again.
    #[error("another device has changed the device chain; load it and create the entry again")]
    ChainMoved,
    /// The device chain has the maximum length, or the maximum number of devices.
    #[error(
        "a device chain has at most 8 devices, 4 spare keys and 256 entries; remove one, or begin anew"
    )]
    ChainFull,
    /// A link or a passkey was refused.
    #[error(transparent)]
    SignIn(#[from] sign_in::Refused),
    /// A share of the account is used up.
    #[error(transparent)]
    Limit(#[from] Limit),
    /// The user's setting does not let the caller add them to groups.
    #[error("this user does not let you add them to groups; send them a link to the group")]
    NotAddable,
    /// A bot that only writes has asked for the messages of a group.
    #[error("this bot only writes in groups; its owner can add another bot that reads everything")]
    OnlyWrites,
}

impl Refusal {
    /// Returns whether repeating the same request can succeed.
    #[must_use]
    pub const fn retry(self) -> bool {
        matches!(self, Self::MailboxFull | Self::Unavailable | Self::Overloaded | Self::Upgrading)
            || matches!(self, Self::Limit(limit) if limit.retry())
    }

    /// Returns the name of the limit that was reached, for errors and metrics.
    #[must_use]
    pub const fn limit(self) -> Option<&'static str> {
        Some(match self {
            Self::Limit(limit) => limit.name(),
            Self::MailboxFull => "mailbox",
            Self::TooManyDevices => "devices",
            Self::GroupFull => "group_members",
            Self::TooManyBlocked => "blocked_users",
            Self::ChainFull => "device_chain",
            Self::SignIn(sign_in::Refused::TooManyInvitations) => "invitations",
            Self::SignIn(sign_in::Refused::TooManyPasskeys) => "passkeys",
            _ => return None,
        })
    }
}
