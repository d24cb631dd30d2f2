//! Bot model: the account of a program, the list of a person's bots, and their changes.

use serde::{Deserialize, Serialize};

use crate::ids::{DeviceId, GroupId, Timestamp, UserId};
use crate::message::Refusal;
use crate::message::group::LinkHash;

/// Maximum number of bots of one owner.
pub(crate) const BOTS_MAX: usize = 20;
/// Number of hexadecimal digits in the name of a bot's device.
const DEVICE_DIGITS: usize = 24;

/// Access of a bot to the messages of its groups.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum BotAccess {
    /// The bot is a writer: it gets no messages of other members.
    Write,
    /// The bot reads everything.
    Read,
}

/// Part of a user's mailbox.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Bots {
    /// Data of the account, if it is a bot.
    pub bot: Option<Box<Bot>>,
    /// Names that the user has reserved for bots, the oldest first.
    pub owned: Vec<Reservation>,
}

/// Name in the list of an owner. The account can be missing, deleted, or that of somebody else.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reservation {
    /// Name of the bot.
    pub user: UserId,
    /// Latest time at which the account can be created.
    pub until: Timestamp,
}

/// Account of a program.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Bot {
    /// Person who is responsible for the bot.
    pub owner: UserId,
    /// Access to groups. It never changes.
    pub access: BotAccess,
    /// Commands that clients offer, each with its description.
    pub commands: Vec<(Box<str>, Box<str>)>,
    /// Newest link.
    pub link: Option<Link>,
    /// Hash of the key with which the bot logs in. `None` before it has joined.
    pub key: Option<LinkHash>,
    /// Groups that the bot enters when it joins.
    pub groups: Option<FirstGroups>,
    /// Whether an operator has locked the bot itself.
    pub is_locked: bool,
    /// Whether the owner is locked, closed or erased.
    pub is_owner_shut: bool,
}

/// Link that sets the key of a bot once.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Link {
    /// Hash of the secret.
    pub hash: LinkHash,
    /// End of the validity.
    pub expires_at: Timestamp,
    /// Whether the link has set the present key.
    pub is_used: bool,
}

/// Groups that the creator of a bot has chosen.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FirstGroups {
    /// The creator: the owner, or the operators.
    pub by: UserId,
    /// Time of the choice.
    pub at: Timestamp,
    /// Ids and titles.
    pub groups: Vec<(GroupId, Box<str>)>,
}

/// State of an account at one moment.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Account {
    /// The stored part.
    pub bots: Bots,
    /// Display name.
    pub name: Option<Box<str>>,
    /// Number of revocations. New tokens carry it.
    pub revocations: u32,
}

/// Change of a mailbox. A node can repeat each one, but a repeated `Create` gets `Taken`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Call {
    /// To the owner: add a name to the list.
    Reserve {
        /// The name.
        new: Reservation,
        /// Entries of the list that can never be a bot of this owner. They make room.
        void: Vec<Reservation>,
        /// Whether the owner needs the right to invite.
        needs_right: bool,
    },
    /// Create the account of a bot.
    Create {
        /// The bot, with its first link.
        bot: Bot,
        /// Display name.
        name: Option<Box<str>>,
        /// End of the reservation.
        until: Timestamp,
    },
    /// Replace the link.
    SetLink(Link),
    /// Use the link: replace the key, and end all logins and devices.
    Join {
        /// Hash of the link's secret.
        link: LinkHash,
        /// Hash of the new key.
        key: LinkHash,
    },
    /// Forget the first groups, because the bot has entered them.
    Entered,
    /// Replace the commands.
    SetCommands(Vec<(Box<str>, Box<str>)>),
}

/// Content of an envelope about a bot.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Notice {
    /// From a bot to a group that has added it.
    Member(BotAccess),
    /// From the owner: whether that account is locked, closed or erased.
    OwnerShut(bool),
    /// From the owner: a theft of that account has ended.
    OwnerSecured,
}

impl BotAccess {
    /// Returns the name in the protocol.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Write => "write",
            Self::Read => "read",
        }
    }

    /// Returns the beginning of the names of such a bot's devices.
    #[must_use]
    pub const fn device_prefix(self) -> &'static str {
        match self {
            Self::Write => "writer-",
            Self::Read => "bot-",
        }
    }

    /// Returns whether the name of a device stands for this access.
    #[must_use]
    pub fn fits(self, device: &DeviceId) -> bool {
        device.as_str().strip_prefix(self.device_prefix()).is_some_and(|digits| {
            digits.len() == DEVICE_DIGITS
                && digits.bytes().all(|digit| matches!(digit, b'0'..=b'9' | b'a'..=b'f'))
        })
    }
}

impl Bot {
    /// Creates a bot that has not joined.
    #[must_use]
    pub const fn new(owner: UserId, access: BotAccess, link: Link) -> Self {
        Self {
            owner,
            access,
            commands: Vec::new(),
            link: Some(link),
            key: None,
            groups: None,
            is_locked: false,
            is_owner_shut: false,
        }
    }

    /// Returns the approximate size in bytes.
    #[must_use]
    pub fn weight(&self) -> usize {
        let groups = self.groups.iter().flat_map(|first| &first.groups);
        let titles: usize = groups.map(|(_, title)| title.len()).sum();
        size_of::<Self>() + titles + weight_of(&self.commands)
    }
}

impl Call {
    /// Returns whether the shard must first create the mailbox. Refuses a creation that finds a
    /// mailbox or comes too late.
    pub(crate) fn creates_mailbox(&self, exists: bool, now: Timestamp) -> Result<bool, Refusal> {
        match self {
            Self::Create { .. } if exists => Err(Refusal::Taken),
            Self::Create { until, .. } if now > *until => Err(Refusal::Unavailable),
            call => Ok(matches!(call, Self::Create { .. })),
        }
    }

    /// Returns the approximate encoded size in bytes, without the fixed part.
    #[must_use]
    pub fn weight(&self) -> usize {
        match self {
            Self::Reserve { void, .. } => size_of_val(void.as_slice()),
            Self::Create { bot, .. } => bot.weight(),
            Self::SetCommands(commands) => weight_of(commands),
            Self::SetLink(_) | Self::Join { .. } | Self::Entered => 0,
        }
    }
}

fn weight_of(commands: &[(Box<str>, Box<str>)]) -> usize {
    size_of_val(commands) + commands.iter().map(|(name, it)| name.len() + it.len()).sum::<usize>()
}
