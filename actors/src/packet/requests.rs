//! Requests that belong to no feature: those to the queue of a mailbox, and to a whole shard.

use super::{GroupClaim, MessageClaim, Presence, Reserved, Signal, backup};
use crate::features::change::Change;
use crate::features::request::{propose, reply, requests};
use crate::ids::{MessageId, Number, UserId};
use crate::map::ClusterMap;
use crate::message::CidUse;
use crate::message::history::{ConversationPage, HistoryFilter, HistoryPage};
use crate::register::{self, Register};
use crate::supervision::ActorStatus;

requests! {
    /// Creates the mailbox if it does not exist, for a user who has a token without a registration.
    OpenMailbox {} -> (), to User, |view| match view.live()?.features {
        Some(_) => reply(()),
        None => propose(Change::Open { epoch: view.epoch }),
    };

    /// Erases an account or a key directory.
    EraseMailbox {} -> (), to Any, |_| propose(Change::Erase);

    /// Checks which `cid`s belong to different messages. With `all`, also lists the short hashes of
    /// all `cid`s in use, unless there are too many.
    CheckCids { uses: Vec<CidUse>, all: bool } -> (Vec<bool>, Option<Vec<u32>>), to User;

    /// Checks `cid`s like [`CheckCids`], and reserves storage for their messages, in this order.
    Reserve { claims: Vec<MessageClaim>, all: bool } -> Reserved, to User;

    /// Reserves storage for the user's command to a group.
    ReserveForGroup { claim: Box<GroupClaim> } -> Box<Reserved>, to User;

    /// Checks that the copy of a sent message has arrived. Refused with `NotFound` if not.
    FindCopy { cid: CidUse } -> (), to User;

    /// Lists the conversations whose newest entry is before `before`, newest first.
    ListConversations { before: Option<Number>, limit: u16 } -> ConversationPage, to User;

    /// Searches the stored messages.
    ReadHistory { wanted: Box<HistoryFilter> } -> HistoryPage, to User;

    /// Searches the kept invitations. Their numbers are not those of the user's log.
    ReadInvitations { wanted: Box<HistoryFilter> } -> HistoryPage,
        to KeptInvitations;

    /// Searches the messages since the member `by` joined. Entries are numbered by `seq`.
    ReadGroupLog { by: UserId, wanted: Box<HistoryFilter> } -> HistoryPage, to Group;

    /// Erases a message for everyone. To the mailbox that has accepted it: the recipient's or the
    /// group's.
    EraseMessage { by: UserId, mid: MessageId } -> (), to Any;

    /// Checks that the user's copy of a message is erased. Refused with `NotFound` if not.
    FindErasure { mid: MessageId } -> (), to User;

    /// Gets the presence as the user `by` may see it, as a list of one.
    GetPresence { by: UserId } -> Vec<(UserId, Presence)>, to User;

    /// Passes a signal to the connected devices. Replies with their number.
    SendSignal { signal: Box<Signal> } -> u32, to User;

    /// Finds the actors of a user or a group. With `crash`, first starts them, and then makes them
    /// fail. Refused with `NotFound` if the mailbox does not exist.
    FindActors { crash: bool } -> Vec<ActorStatus>, to Any;

    /// Lists a page of the users in alphabetical order, and whether more follow.
    ListUsers { after: Option<UserId>, limit: u16 } -> (Vec<UserId>, bool), to Shard;

    /// Replaces the cluster map in `map::SHARD` by its next version. Refused with `Conflict` if that
    /// version exists with another content.
    ChangeMap { map: Box<ClusterMap> } -> (), to Shard;

    /// Takes one step of a backup. The router checks by a fact whether all nodes know backups.
    BackUp { step: Box<backup::Request> } -> Box<backup::Reply>, to Shard;

    /// Reads a register of `register::SHARD`.
    GetRegister { key: Box<str> } -> Register, to Shard;

    /// Writes a register. Refused with `Conflict` if it has another version than the expected one.
    SetRegister { write: Box<register::Write> } -> (), to Shard;
}
