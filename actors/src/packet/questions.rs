//! Questions: requests to a shard leader that have exactly one answer.

use serde::{Deserialize, Serialize};

use super::{GroupClaim, MessageClaim, Presence, Reserved, Signal, backup};
use crate::directory;
use crate::ids::{DeviceId, Epoch, GroupId, MessageId, NodeId, Number, SessionId, UserId};
use crate::map::ClusterMap;
use crate::message::access::{Access, Grant, LoginId, Revocation};
use crate::message::history::{ConversationSummary, HistoryFilter};
use crate::message::{
    CidUse, DeviceInfo, Entry, group, invitation, keys, moderation, people, privacy, recovery,
    sign_in, uploaders,
};
use crate::register::{self, Register};

/// Request to the leader of a mailbox's shard, with exactly one answer.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Question {
    /// List the user's devices.
    Devices,
    /// Remove a device and revoke its tokens.
    RemoveDevice {
        /// The device.
        device: DeviceId,
        /// Login of the request. It stays valid, except on this device.
        by: Option<LoginId>,
    },
    /// Create an account with this password hash (PHC string).
    Register(Box<str>),
    /// Get the account's password hash.
    Credentials,
    /// List the user's connected sockets. For operators.
    Sessions,
    /// Check which of these `cid`s the user has already used for a different message.
    Cids {
        /// The `cid`s, with the messages for which they are intended.
        uses: Vec<CidUse>,
        /// Whether the answer should also list all `cid`s in use.
        all: bool,
    },
    /// List the user's groups.
    Groups,
    /// To a group: apply a command.
    Group {
        /// User who sends the command.
        by: UserId,
        /// The command.
        call: Box<group::Call>,
    },
    /// To a group: get its description and its members.
    GroupInfo {
        /// User who asks.
        by: UserId,
    },
    /// To a group: get each member's progress.
    Progress {
        /// User who asks.
        by: UserId,
    },
    /// List the user's conversations, newest first.
    Conversations {
        /// Only conversations whose newest entry is before this one.
        before: Option<Number>,
        /// Maximum number of conversations.
        limit: u16,
    },
    /// Search the user's stored messages.
    History(Box<HistoryFilter>),
    /// To a group: search the messages since a member joined. Entries are numbered by `seq`.
    GroupLog {
        /// User who asks.
        by: UserId,
        /// Filter for the messages.
        wanted: Box<HistoryFilter>,
    },
    /// Get the user's presence.
    Presence {
        /// User who asks.
        by: UserId,
    },
    /// Create the mailbox if it does not exist. Needed for users who authenticate through another
    /// token issuer.
    Open,
    /// Replace a password hash with another (both PHC strings). Refused with `Conflict` if the
    /// current hash is not `old`.
    Password {
        /// The hash that was verified. Empty for a user without a password.
        old: Box<str>,
        /// The new hash.
        new: Box<str>,
        /// Tokens to revoke.
        revocation: Option<Revocation>,
    },
    /// Erase the account.
    Erase,
    /// Change the user's settings. Answered by the changed settings or profile, otherwise by
    /// `Done`.
    People(people::Call),
    /// List the blocked users.
    Blocked,
    /// Get the privacy settings.
    Settings,
    /// Get the user's profile.
    Profile {
        /// User who asks.
        by: UserId,
    },
    /// Check whether the copy of a message that the user has sent has arrived. Refused with
    /// `NotFound` if not.
    Copied(CidUse),
    /// Get the user's logins and revoked tokens.
    Access,
    /// Register the device of a new token.
    LogIn {
        /// The device.
        device: DeviceId,
        /// The token.
        grant: Box<Grant>,
    },
    /// Revoke tokens of the user, or lock the account.
    Revoke(Revocation),
    /// To a shard: list its users in alphabetical order. For operators.
    Users {
        /// User after whom the list begins. `None` for the first page.
        after: Option<UserId>,
        /// Maximum number of users.
        limit: u16,
    },
    /// Erase a message for everyone. To the mailbox that has accepted it: the recipient's or the
    /// group's. Since level 2.
    EraseMessage {
        /// User who asks.
        by: UserId,
        /// The message.
        mid: MessageId,
    },
    /// Check whether the user's copy of a message is erased. Refused with `NotFound` if not. Since
    /// level 2.
    IsErased(MessageId),
    /// Replace the push subscription of a device. Since level 2.
    Subscribe {
        /// The device.
        device: DeviceId,
        /// JSON text of the browser. `None` ends the subscription.
        subscription: Option<Box<str>>,
    },
    /// End a push subscription that its push service does not know. Since level 2.
    EndSubscription(Box<str>),
    /// Pass a signal to the user's connected devices. Since level 2.
    Signal(Box<Signal>),
    /// To a key directory: change it. Answered by the taken packages, otherwise by `Done`. Since
    /// level 2.
    Keys(keys::Call),
    /// To a key directory: get the device chain.
    DeviceChain,
    /// To a key directory: get the number of single-use packages that a device has left.
    KeysLeft(DeviceId),
    /// To a key directory: get the packages that a request has taken. Only for the leader itself.
    KeysTaken(u128),
    /// To `map::SHARD`: replace the cluster map by its next version. Refused with `Conflict` if
    /// that version exists with another content. Since level 2.
    ChangeMap(Box<ClusterMap>),
    /// One step of a backup of the shard.
    Backup(Box<backup::Request>),
    /// Get credentials or links. Since level 3.
    SignIn(sign_in::Query),
    /// Change credentials or links. Since level 3.
    ChangeSignIn(Box<sign_in::Call>),
    /// Search, read or change the directory of accounts. Since level 3.
    Directory(directory::Request),
    /// To a table of uploaders: read or change it. Since level 3.
    Uploaders(uploaders::Request),
    /// To `register::SHARD`: read the register with this key. Since level 3.
    GetRegister(Box<str>),
    /// To `register::SHARD`: write a register. Refused with `Conflict` if it has another version
    /// than the expected one. Since level 3.
    SetRegister(Box<register::Write>),
    /// Check `cid`s like `Cids`, and reserve storage for their messages. Since level 3.
    Reserve {
        /// The messages, in the order in which they will be sent.
        claims: Vec<MessageClaim>,
        /// Whether the answer should also list all `cid`s in use.
        all: bool,
    },
    /// Reserve storage for the user's command to a group. Since level 3.
    ReserveForGroup(Box<GroupClaim>),
    /// Check whether the user can be added to a group. Answered by `Done`. Since level 3.
    MayAdd {
        /// User who adds.
        by: UserId,
    },
    /// Read reports, or groups as an operator. Since level 3.
    Moderation(moderation::Query),
    /// To a mailbox of reports: change them. Since level 3.
    Report(Box<moderation::Call>),
    /// Select the users whose messages to this user are message requests. Since level 3.
    Strangers(Vec<UserId>),
    /// List a page of the user's contacts after this name. Since level 3.
    Contacts(Option<UserId>),
    /// Read spare keys and backups of users. Since level 3.
    Recovery(recovery::Query),
}

impl From<directory::Change> for Question {
    fn from(change: directory::Change) -> Self {
        Self::Directory(directory::Request::Change(change))
    }
}

/// Sender of a `Question`, who receives its answer.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Requester {
    /// Session that has sent the question.
    pub session: SessionId,
    /// Request id that the answer repeats.
    pub request: u32,
}

/// Answer to a `Question`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Answer {
    /// The user's devices.
    Devices(Vec<DeviceInfo>),
    /// The request was carried out.
    Done,
    /// The password hash (PHC string), or `None` for a user without a password.
    Credentials(Option<Box<str>>),
    /// Logins and revoked tokens.
    Access(Box<Access>),
    /// The user's sockets: gateway node and device.
    Sessions(Vec<(NodeId, DeviceId)>),
    /// Answer to `Question::Cids`.
    Cids {
        /// For each requested `cid`, whether it belongs to a different message. In the order of the
        /// request.
        taken: Vec<bool>,
        /// Short hashes of all `cid`s in use. `None` if not requested, or if there are too many.
        all: Option<Vec<u32>>,
    },
    /// The user's groups: id, title, and whether the user is an admin.
    Groups(Vec<(GroupId, Box<str>, bool)>),
    /// Description of a group.
    Group(GroupId, Box<group::Info>),
    /// Progress of each member.
    Progress(Vec<group::Progress>),
    /// Conversations, newest first.
    Conversations {
        /// The conversations.
        conversations: Vec<ConversationSummary>,
        /// Epoch of the log.
        epoch: Epoch,
        /// Newest entry of the log at the time of the answer.
        head: Number,
        /// Value of `before` for the next page. `None` on the last page.
        more: Option<Number>,
    },
    /// Messages, oldest first.
    History {
        /// The messages.
        entries: Vec<Entry>,
        /// Newest entry of the log at the start of the search.
        head: Number,
        /// Whether more messages may match beyond these.
        more: bool,
    },
    /// Presence of users.
    Presence(Vec<(UserId, Presence)>),
    /// The blocked users, in alphabetical order.
    Blocked(Vec<UserId>),
    /// The privacy settings.
    Settings(people::Settings),
    /// The user's profile, as the asking user may see it.
    Profile(Box<people::Profile>),
    /// Result of a search that ran out of time before it found enough messages. Otherwise like
    /// `History`.
    Searched {
        /// The messages found.
        entries: Vec<Entry>,
        /// Newest entry of the log at the start of the search.
        head: Number,
        /// Last entry examined. Continue the search from here.
        upto: Number,
    },
    /// Description of a group and access to it. Shards of level 1 answer with `Group`.
    GroupAccess(GroupId, Box<group::Info>, group::Access),
    /// Users of a shard, in alphabetical order, and whether more follow.
    Users(Vec<UserId>, bool),
    /// Number of devices that a signal was passed to.
    Told(u32),
    /// Entries of a device chain.
    DeviceChain(Vec<Box<str>>),
    /// Number of single-use packages. `None` if the device has no packages.
    KeysLeft(Option<usize>),
    /// One key package of each device.
    Keys(keys::Packages),
    /// Like `KeysLeft`, and whether the device has a long-lived package. Since level 3.
    KeysLeftWithLong(Option<usize>, bool),
    /// Like `Keys`, with the long-lived package of each device that has one. Since level 3.
    KeysWithLong(Vec<(DeviceId, keys::Package, Option<keys::Package>)>),
    /// Reply to a step of a backup.
    Backup(Box<backup::Reply>),
    /// Accounts of a shard that match a search. Since level 3.
    Matches(Box<directory::Matches>),
    /// The user's entry in the directory. Since level 3.
    DirectoryEntry(Box<directory::Entry>),
    /// Credentials of an account. Since level 3.
    Account(Box<sign_in::Account>),
    /// Invitations, the oldest first. Since level 3.
    Invitations(Vec<invitation::Invitation>),
    /// Files with their uploaders. Since level 3.
    Uploaders(Vec<(uploaders::FileKey, uploaders::Uploaders)>),
    /// Title of a group. Since level 3.
    Title(Box<str>),
    /// Content of a register. Since level 3.
    Register(Register),
    /// Result of a reservation. Since level 3.
    Reserved(Box<Reserved>),
    /// Like `Settings`, if the options differ from their defaults. Since level 3.
    Privacy(people::Settings, privacy::Options),
    /// Reports or a group. Since level 3.
    Moderation(Box<moderation::Reply>),
    /// Users whose messages are message requests. Since level 3.
    Strangers(Vec<UserId>),
    /// Page of contacts, in alphabetical order. Empty after the last one. Since level 3.
    Contacts(Vec<UserId>),
    /// Spare keys or backup of a user. Since level 3.
    Recovery(Box<recovery::Reply>),
    /// Like `GroupAccess`, for a group that has had an encrypted message. Since level 4.
    EncryptedGroup(GroupId, Box<group::Info>, group::Access),
}

impl Answer {
    /// Returns the description of a group, and access to it.
    #[must_use]
    pub fn into_group(self) -> Option<(GroupId, Box<group::Info>, group::Access)> {
        match self {
            Self::Group(group, info) => Some((group, info, group::Access::default())),
            Self::GroupAccess(group, info, access) => Some((group, info, access)),
            Self::EncryptedGroup(group, info, access) => {
                Some((group, info, group::Access { is_encrypted: true, ..access }))
            }
            _ => None,
        }
    }

    /// Returns the privacy settings.
    #[must_use]
    pub fn into_settings(self) -> Option<(people::Settings, privacy::Options)> {
        match self {
            Self::Settings(settings) => Some((settings, privacy::Options::default())),
            Self::Privacy(settings, options) => Some((settings, options)),
            _ => None,
        }
    }
}
