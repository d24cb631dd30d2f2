//! Typed requests: each names its reply, the owner of its mailbox, and its level.
//!
//! A feature declares its requests with [`requests!`]. The table in `packet/questions.rs` gives them
//! their encoding, and passes each to its handler on the shard leader.

use super::Features;
use super::change::Change;
use super::groups::Group;
use crate::ids::{Epoch, GroupId, UserId};
use crate::message::Refusal;

/// Request to a shard leader, with exactly one reply.
pub trait Request {
    /// Reply, unless the request is refused.
    type Reply;
    /// Recipient: an [`Address`] of a mailbox, or a whole shard.
    type Owner;

    /// Level that the shard must have. No program without it gets the request.
    const LEVEL: u8;
}

/// Kind of mailbox that a request is sent to.
pub trait Address {
    /// Name from which the owner of the mailbox follows.
    type Subject: Sync;

    /// Returns the owner of the mailbox.
    fn owner(subject: &Self::Subject) -> UserId;
}

/// Name by which a caller chooses the mailbox for a request.
pub type Subject<R> = <<R as Request>::Owner as Address>::Subject;

/// Recipients of requests.
pub(crate) mod to {
    use super::{Address, GroupId, UserId};

    macro_rules! addresses {
        ($($(#[$doc:meta])* $name:ident: $subject:ty => $owner:expr;)*) => {$(
            $(#[$doc])*
            pub enum $name {}

            impl Address for $name {
                type Subject = $subject;

                fn owner(subject: &$subject) -> UserId {
                    $owner(subject)
                }
            }
        )*};
    }

    addresses! {
        /// Mailbox of a user.
        User: UserId => UserId::clone;
        /// Mailbox of a group.
        Group: GroupId => UserId::of_group;
        /// Key directory of a user.
        Keys: UserId => UserId::of_keys;
        /// Kept invitations of a user.
        KeptInvitations: UserId => UserId::of_kept_invitations;
        /// Reports of a user.
        Reports: UserId => UserId::of_reports;
        /// Uploaders of the files with one placement prefix.
        Files: u16 => |prefix: &u16| UserId::of_files(*prefix);
        /// Total size of a user's files.
        FileUsage: UserId => UserId::of_file_usage;
        /// Mailbox of one of several kinds, by the whole name of its owner.
        Any: UserId => UserId::clone;
    }

    /// Whole shard.
    pub enum Shard {}
}

/// Declares requests: fields, reply, recipient, level, and the rule that answers the request from a
/// [`View`]. A request without a rule needs a handler in `shard/leader/questions.rs`.
///
/// Only a request that the floor lacks names its level: `to User, level N`.
macro_rules! requests {
    ($(
        $(#[$doc:meta])*
        $name:ident $fields:tt -> $reply:ty, to $owner:ident $(, level $level:expr)?
        $(, |$view:pat_param| $plan:expr)?;
    )*) => {$(
        requests!(@type $(#[$doc])* $name $fields);
        requests!(@request $name $reply, $owner $(, $level)?);
        $(requests!(@rule $name $fields $view, $plan);)?
    )*};
    (@type $(#[$doc:meta])* $name:ident {}) => {
        $(#[$doc])*
        #[derive(Clone)]
        pub struct $name;
    };
    (@type $(#[$doc:meta])* $name:ident { $($field:ident: $type:ty),+ }) => {
        $(#[$doc])*
        #[derive(Clone)]
        #[allow(missing_docs, reason = "the text of the request explains its fields")]
        pub struct $name { $(pub $field: $type),+ }
    };
    (@request $name:ident $reply:ty, $owner:ident) => {
        requests!(@request $name $reply, $owner, $crate::level::FLOOR);
    };
    (@request $name:ident $reply:ty, $owner:ident, $level:expr) => {
        impl $crate::features::request::Request for $name {
            type Reply = $reply;
            type Owner = $crate::features::request::to::$owner;

            const LEVEL: u8 = $level;
        }
    };
    (@rule $name:ident { $($field:ident: $type:ty),* } $view:pat_param, $plan:expr) => {
        impl $crate::features::request::Rule for $name {
            fn plan(
                self,
                $view: &$crate::features::request::View<'_>,
            ) -> $crate::features::request::Planned<Self::Reply> {
                let Self { $($field),* } = self;
                $plan
            }
        }
    };
}
pub(crate) use requests;

/// Request that needs only the replicated state of its mailbox.
pub(crate) trait Rule: Request {
    /// Returns the reply, or the change that must precede it.
    fn plan(self, view: &View<'_>) -> Planned<Self::Reply>;
}

/// Decision about a request.
pub(crate) enum Plan<R> {
    /// Reply at once.
    Reply(R),
    /// Propose a change. Unless that is refused, read the reply after it is applied.
    Change(Change, LaterReply<R>),
}

pub(crate) type Planned<R> = Result<Plan<R>, Failure>;
pub(crate) type LaterReply<R> = Box<dyn FnOnce(&View<'_>) -> Result<R, Failure> + Send>;

/// Reason why a request has no reply.
pub(crate) enum Failure {
    Refused(Refusal),
    /// The leader lacks the mailbox. Another node may lead by now and have it, so a majority must
    /// confirm the refusal.
    Unknown,
}

impl<T: Into<Refusal>> From<T> for Failure {
    fn from(refusal: T) -> Self {
        Self::Refused(refusal.into())
    }
}

impl Failure {
    /// Returns the refusal, without a confirmation.
    pub(crate) const fn refusal(self) -> Refusal {
        match self {
            Self::Refused(refusal) => refusal,
            Self::Unknown => Refusal::NotFound,
        }
    }
}

pub(crate) const fn reply<R>(reply: R) -> Planned<R> {
    Ok(Plan::Reply(reply))
}

pub(crate) fn propose(change: Change) -> Planned<()> {
    propose_then(change, |_| Ok(()))
}

pub(crate) fn propose_then<R>(
    change: Change,
    reply: impl FnOnce(&View<'_>) -> Result<R, Failure> + Send + 'static,
) -> Planned<R> {
    Ok(Plan::Change(change, Box::new(reply)))
}

/// Applied state of the mailbox that a request is sent to.
pub(crate) struct View<'a> {
    /// `None` if the leader has no such mailbox.
    pub(crate) features: Option<&'a Features>,
    pub(crate) group: Option<&'a Group>,
    pub(crate) is_erased: bool,
    /// Epoch for a mailbox that the request creates.
    pub(crate) epoch: Epoch,
}

impl<'a> View<'a> {
    /// Returns the features, also of an erased account. Refuses a missing mailbox at once.
    pub(crate) fn any(&self) -> Result<&'a Features, Failure> {
        Ok(self.features.ok_or(Refusal::NotFound)?)
    }

    /// Returns the features, also of an erased account. A majority confirms a missing mailbox.
    pub(crate) fn known(&self) -> Result<&'a Features, Failure> {
        self.features.ok_or(Failure::Unknown)
    }

    /// Refuses an erased account.
    pub(crate) fn live(&self) -> Result<&Self, Failure> {
        if self.is_erased { Err(Refusal::Gone.into()) } else { Ok(self) }
    }

    /// Returns the features of an account that is not erased, like `known`.
    pub(crate) fn account(&self) -> Result<&'a Features, Failure> {
        self.live()?.known()
    }
}
