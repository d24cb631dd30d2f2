//! Questions: the table of all typed requests, with their encoding and that of their replies.

use serde::{Deserialize, Serialize};

use super::wire::{Handler, Reply, Wire, questions, views};
use super::{GroupClaim, MessageClaim, Presence, Reserved, Signal, backup};
use crate::directory;
use crate::ids::{
    Conversation, DeviceId, Epoch, GroupId, MessageId, NodeId, Number, SessionId, Timestamp, UserId,
};
use crate::map::ClusterMap;
use crate::message::access::{Access, Grant, LoginId, Revocation};
use crate::message::history::{ConversationSummary, HistoryFilter};
use crate::message::{
    CidUse, DeviceInfo, Entry, EntryMark, bots, gaps, group, invitation, keys, moderation, people,
    privacy, provisional, recovery, sign_in, standing, uploaders,
};
use crate::register::{self, Register};
use crate::supervision::ActorStatus;

// Each row has a variant of `Question`, and the requests that it carries, with their modules.
// `-> Name` is the variant of `Answer` for the reply. Without it, the reply's type implements `Reply`.
// The position of a row is its encoding, so new rows go to the end.
questions! {
    Devices: {} => devices::ListDevices {} -> Devices;
    RemoveDevice { device: DeviceId, by: Option<LoginId> }:
        { device, by } => devices::RemoveDevice { device, by };
    Register(Box<str>): (password) => password::CreateAccount { password };
    Credentials: {} => password::GetPassword {} -> Credentials;
    Sessions: {} => devices::ListSessions {} -> Sessions;
    Cids { uses: Vec<CidUse>, all: bool }: { uses, all } => queue::CheckCids { uses, all };
    Groups: {} => groups::ListGroups {} -> Groups;
    Group { by: UserId, call: Box<group::Call> }: { by, call } => groups::ChangeGroup { by, call };
    GroupInfo { by: UserId }: { by } => groups::DescribeGroup { by };
    Progress { by: UserId }: { by } => groups::ListReceipts { by };
    Conversations { before: Option<Number>, limit: u16 }:
        { before, limit } => queue::ListConversations { before, limit };
    History(Box<HistoryFilter>): (wanted) => queue::ReadHistory { wanted };
    GroupLog { by: UserId, wanted: Box<HistoryFilter> }:
        { by, wanted } => queue::ReadGroupLog { by, wanted };
    Presence { by: UserId }: { by } => queue::GetPresence { by } -> Presence;
    Open: {} => queue::OpenMailbox {};
    Password { old: Box<str>, new: Box<str>, revocation: Option<Revocation> }:
        { old, new, revocation } => password::ChangePassword { old, new, revocation };
    Erase: {} => queue::EraseMailbox {};
    People(people::Call):
        (people::Call::Block(user)) => settings::Block { user },
        (people::Call::Unblock(user)) => settings::Unblock { user },
        (people::Call::LastSeen(users)) => settings::SetLastSeen { users },
        (people::Call::Describe(profile)) => settings::SetProfile { profile } -> Profile,
        (people::Call::Privacy(update)) => settings::SetPrivacy { update },
        (people::Call::Accept(user)) => contacts::AcceptContact { user },
        (people::Call::Mute(mutes)) => settings::Mute { mutes },
        (people::Call::MuteExceptMentions { mutes, groups })
            => settings::MuteExceptMentions { mutes, groups };
    Blocked: {} => settings::ListBlocked {} -> Blocked;
    Settings: {} => settings::GetSettings {};
    Profile { by: UserId }: { by } => settings::GetProfile { by } -> Profile;
    Copied(CidUse): (cid) => queue::FindCopy { cid };
    Access: {} => logins::GetAccess {} -> Access;
    LogIn { device: DeviceId, grant: Box<Grant> }:
        { device, grant } => devices::LogIn { device, grant };
    Revoke(Revocation): (revocation) => logins::Revoke { revocation };
    Users { after: Option<UserId>, limit: u16 }:
        { after, limit } => queue::ListUsers { after, limit };
    EraseMessage { by: UserId, mid: MessageId }: { by, mid } => queue::EraseMessage { by, mid };
    IsErased(MessageId): (mid) => queue::FindErasure { mid };
    Subscribe { device: DeviceId, subscription: Option<Box<str>> }:
        { device, subscription } => push::Subscribe { device, subscription };
    EndSubscription(Box<str>): (subscription) => push::EndSubscription { subscription };
    Signal(Box<Signal>): (signal) => queue::SendSignal { signal } -> Told;
    Keys(keys::Call):
        (keys::Call::Append(entry)) => keys::AppendToChain { entry },
        (keys::Call::Replace { device, single, last })
            => keys::ReplacePackages { device, single, last },
        (keys::Call::Take { request, except }) => keys::TakePackages { request, except },
        (keys::Call::ReplaceWithLong { device, single, last, long })
            => keys::ReplaceWithLong { device, single, last, long },
        (keys::Call::TakeShare { request, except, by }) => keys::TakeShare { request, except, by },
        (keys::Call::Recovery(call)) => recovery::ChangeRecovery { call },
        (keys::Call::Provisional(call)) => provisional::ChangeProvisional { call },
        (keys::Call::ReplaceWithFormat { device, single, last, long, format })
            => keys::ReplaceWithFormat { device, single, last, long, format };
    DeviceChain: {} => keys::GetChain {} -> DeviceChain;
    KeysLeft(DeviceId): (device) => keys::CountPackages { device };
    KeysTaken(u128): (request) => keys::GetTaken { request };
    ChangeMap(Box<ClusterMap>): (map) => queue::ChangeMap { map };
    Backup(Box<backup::Request>): (step) => queue::BackUp { step } -> Backup;
    SignIn(sign_in::Query):
        (sign_in::Query::Account) => sign_in::GetCredentials {} -> Account,
        (sign_in::Query::Invitations) => sign_in::ListInvitations {} -> Invitations,
        (sign_in::Query::Invitation(hash)) => sign_in::FindInvitation { hash },
        (sign_in::Query::GroupTitle(hash)) => groups::GetGroupTitle { hash } -> Title;
    ChangeSignIn(Box<sign_in::Call>): (call) => sign_in::ChangeSignIn { call };
    Directory(directory::Request):
        (directory::Request::Search(search)) => directory::SearchDirectory { search } -> Matches,
        (directory::Request::Entry) => directory::GetEntry {} -> DirectoryEntry,
        (directory::Request::Change(change)) => directory::ChangeEntry { change };
    Uploaders(uploaders::Request):
        (uploaders::Request::File(file)) => uploaders::GetUploaders { file } -> Uploaders,
        (uploaders::Request::User(user)) => uploaders::ListUploads { user } -> Uploaders,
        (uploaders::Request::Change(file, call))
            => uploaders::ChangeUploaders { file, call } -> Uploaders,
        (uploaders::Request::Charge(charge)) => uploaders::ChargeFile { charge };
    GetRegister(Box<str>): (key) => queue::GetRegister { key } -> Register;
    SetRegister(Box<register::Write>): (write) => queue::SetRegister { write };
    Reserve { claims: Vec<MessageClaim>, all: bool }:
        { claims, all } => queue::Reserve { claims, all };
    ReserveForGroup(Box<GroupClaim>): (claim) => queue::ReserveForGroup { claim } -> Reserved;
    MayAdd { by: UserId }: { by } => settings::MayAdd { by };
    Moderation(moderation::Query):
        (moderation::Query::Owners { kind, after, limit })
            => reports::ListOwners { kind, after, limit },
        (moderation::Query::Reports) => reports::ListReports {},
        (moderation::Query::Report(key)) => reports::GetReport { key },
        (moderation::Query::Group) => groups::InspectGroup {};
    Report(Box<moderation::Call>): (call) => reports::ChangeReports { call };
    Strangers(Vec<UserId>): (users) => contacts::SelectStrangers { users } -> Strangers;
    Contacts(Option<UserId>): (after) => contacts::ListContacts { after } -> Contacts;
    Recovery(recovery::Query):
        (recovery::Query::Present) => recovery::GetRecovery {},
        (recovery::Query::Replaced) => recovery::GetReplaced {},
        (recovery::Query::DueHeads(at)) => recovery::ListDueHeads { at },
        (recovery::Query::DueOwners { at, after }) => recovery::ListDueOwners { at, after };
    Actors { crash: bool }: { crash } => queue::FindActors { crash } -> Actors;
    FileUsage: {} => uploaders::GetFileUsage {} -> Bytes;
    Standing: {} => standing::GetStanding {} -> Standing;
    ChangeStanding(Box<standing::Call>): (call) => standing::ChangeStanding { call };
    OrderErasure { device: DeviceId, order: Option<Box<Signal>> }:
        { device, order } => standing::OrderErasure { device, order };
    Provisional: {} => provisional::GetProvisional {} -> Provisional;
    Bots: {} => bots::GetBots {} -> Bots;
    ChangeBots(Box<bots::Call>): (call) => bots::ChangeBots { call };
    Formats: {} => keys::GetFormats {} -> Formats;
    Expired(Vec<Conversation>): (convs) => gaps::GetExpired { convs } -> Expired;
    Trimmed { after: Number, conv: Option<Conversation> }:
        { after, conv } => gaps::ListTrimmed { after, conv } -> Trimmed;
    KeptInvitations(Box<HistoryFilter>): (wanted) => queue::ReadInvitations { wanted };
    Chains: {} => keys::GetChains {} -> Chains;
    Digests(DeviceId): (device) => keys::GetDigests { device } -> Digests;
    DormantDevices: {} => devices::ListDormantDevices {} -> Devices;
    Mark(Number): (n) => rollback::GetMark { n } -> Mark;
    Renew: {} => rollback::RenewMailbox {};
    Mailboxes { after: Option<UserId>, limit: u16 }:
        { after, limit } => rollback::ListMailboxes { after, limit };
    TrimmedChanges(Number): (after) => gaps::ListTrimmedChanges { after } -> Trimmed;
    Forks: {} => forks::ListForks {} -> Forks;
    GroupLink: {} => groups::GetGroupLink {} -> GroupLink;
    Mutes: {} => settings::ListMutes {} -> Mutes;
    Look { device: DeviceId, upto: Option<(Epoch, Number)> }:
        { device, upto } => push::ReportLook { device, upto };
}

// Each of these requests takes a part of the reply to a row above.
views! {
    groups::GetGroup { by } => DescribeGroup, |it| (it.id, it.info, it.access), |(id, info, access)| {
        group::Details::new(id, info, access)
    };
}

/// Sender of a `Question`, who receives its answer.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Requester {
    /// Session that has sent the question.
    pub session: SessionId,
    /// Request id that the answer repeats.
    pub request: u32,
}

/// Encoded reply to a `Question`. New variants go to the end.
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
    /// Description of a group and access to it.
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
    /// Like `KeysLeft`, and whether the device has a long-lived package.
    KeysLeftWithLong(Option<usize>, bool),
    /// Like `Keys`, with the long-lived package of each device that has one.
    KeysWithLong(Vec<(DeviceId, keys::Package, Option<keys::Package>)>),
    /// Reply to a step of a backup.
    Backup(Box<backup::Reply>),
    /// Accounts of a shard that match a search.
    Matches(Box<directory::Matches>),
    /// The user's entry in the directory.
    DirectoryEntry(Box<directory::Entry>),
    /// Credentials of an account.
    Account(Box<sign_in::Account>),
    /// Invitations, the oldest first.
    Invitations(Vec<invitation::Invitation>),
    /// Files with their uploaders.
    Uploaders(Vec<(uploaders::FileKey, uploaders::Uploaders)>),
    /// Title of a group.
    Title(Box<str>),
    /// Content of a register.
    Register(Register),
    /// Result of a reservation.
    Reserved(Box<Reserved>),
    /// Like `Settings`, if the options differ from their defaults.
    Privacy(people::Settings, privacy::Options),
    /// Reports or a group.
    Moderation(Box<moderation::Reply>),
    /// Users whose messages are message requests.
    Strangers(Vec<UserId>),
    /// Page of contacts, in alphabetical order. Empty after the last one.
    Contacts(Vec<UserId>),
    /// Spare keys or backup of a user.
    Recovery(Box<recovery::Reply>),
    /// Like `GroupAccess`, for a group that has had an encrypted message.
    EncryptedGroup(GroupId, Box<group::Info>, group::Access),
    /// Actors of a user or a group.
    Actors(Vec<ActorStatus>),
    /// Size of the files of an account.
    Bytes(u64),
    /// Standing of an account.
    Standing(Box<standing::Standing>),
    /// Provisional keys of a user.
    Provisional(Box<(recovery::Present, provisional::Provisional)>),
    /// Data of a bot, or the list of an owner.
    Bots(Box<bots::Account>),
    /// Formats of a user's key packages.
    Formats(keys::Formats),
    /// Like `Progress`, if a member has expired messages.
    ProgressWithExpired(Vec<(group::Progress, gaps::SeqRanges)>),
    /// Expired messages of each requested conversation.
    Expired(Vec<gaps::SeqRanges>),
    /// Conversations with dropped messages or changes.
    Trimmed(Box<gaps::Trimmed>),
    /// Present and ended device chains.
    Chains(keys::Chains),
    /// Hashes of a device's key packages.
    Digests(Vec<String>),
    /// Mark of a log entry, if that is in memory.
    Mark(Option<EntryMark>),
    /// Earlier epochs of a log, each with its newest shared entry.
    Forks(Vec<(Epoch, Number)>),
    /// Group with control or with terms of its link, and whether it has had an encrypted message.
    GroupDetails(Box<(group::Details, bool)>),
    /// Like `ProgressWithExpired`, with the start of each membership.
    Receipts(Vec<group::Receipts>),
    /// Title and link of a group.
    GroupLink(Box<(Box<str>, Option<group::LinkState>)>),
    /// End of each mute, and whether mentions and replies pass it.
    Mutes(Vec<(Conversation, Timestamp, bool)>),
}

impl Answer {
    /// Returns the description of a group, and access to it.
    #[must_use]
    pub fn into_group(self) -> Option<(GroupId, Box<group::Info>, group::Access)> {
        GetGroup::reply(self).ok()
    }

    /// Returns the answer to `Question::Reserve`.
    #[must_use]
    pub(crate) fn into_reserved(self) -> Option<Reserved> {
        Reply::decode(self).ok()
    }
}

impl From<directory::Change> for Question {
    fn from(change: directory::Change) -> Self {
        Self::Directory(directory::Request::Change(change))
    }
}
