//! Moderation model: reports of users, and the operator's questions about reports and groups.
//!
//! The server crate has the calls of users and operators: `src/rest/reports.rs`, `src/admin/groups.rs`
//! and `src/cli/moderation/`.

use std::fmt;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::ids::{BadName, Cid, Conversation, MessageId, Timestamp, UserId};
use crate::message::group;

/// Time after which a report is deleted, open or not.
pub const RETENTION: Duration = Duration::from_secs(90 * 86_400);

/// Id of a report, such as `joe-5d41402a`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReportId {
    /// User who has sent the report.
    pub reporter: UserId,
    /// Key among the reports of this user.
    pub key: ReportKey,
}

/// Key of a report: a hash of its `cid` (XXH3, first 32 bits).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReportKey(pub [u8; 4]);

/// Statement of a reporter. Nodes cannot verify it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Report {
    /// Reported user or group.
    pub conv: Conversation,
    /// Category of the complaint, such as `spam`.
    pub reason: Box<str>,
    /// Words of the reporter. Can be empty.
    pub comment: Box<str>,
    /// Messages that the reporter reveals.
    pub messages: Vec<RevealedMessage>,
}

/// Message in clear text, as a reporter quotes it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RevealedMessage {
    /// Author.
    pub from: UserId,
    /// Text or caption.
    pub text: Box<str>,
    /// Time of the message.
    pub at: Option<Timestamp>,
    /// Id of the message.
    pub mid: Option<MessageId>,
    /// JSON text that describes the attached file, with its key.
    pub file: Option<Box<str>>,
}

/// Open report without its texts.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Summary {
    /// Key of the report.
    pub key: ReportKey,
    /// Time at which the report was stored.
    pub created_at: Timestamp,
    /// Reported user or group.
    pub conv: Conversation,
    /// Category of the complaint.
    pub reason: Box<str>,
    /// Number of revealed messages.
    pub messages: usize,
    /// Number of revealed files.
    pub files: usize,
}

/// Change of the reports of one user. Each can be repeated.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Call {
    /// Store a report.
    Create(ReportKey, Report),
    /// Delete the content of a report.
    Close(ReportKey),
}

/// Kind of mailboxes in a list.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum OwnerKind {
    /// All groups.
    Groups,
    /// Mailboxes that may have reports.
    Reports,
}

/// Question that changes nothing.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Query {
    /// To a shard: list owners of mailboxes in alphabetical order. Answered by `Answer::Users`.
    Owners {
        /// Kind of the mailboxes.
        kind: OwnerKind,
        /// Owner after which the list begins. `None` for the first page.
        after: Option<UserId>,
        /// Maximum number of owners.
        limit: u16,
    },
    /// To a mailbox of reports: list the open ones.
    Reports,
    /// To a mailbox of reports: get an open one.
    Report(ReportKey),
    /// To a group: get its description without being a member.
    Group,
}

/// Answer to a `Query`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Reply {
    /// Open reports, the oldest first.
    Reports(Vec<Summary>),
    /// One report.
    Report(Summary, Report),
    /// Description of a group, access to it, and the time of its newest entry.
    Group(group::Info, group::Access, Timestamp),
}

impl ReportId {
    /// Returns the id of the report that a user sends with this `cid`.
    #[must_use]
    pub fn made_by(reporter: UserId, cid: &Cid) -> Self {
        let hash = xxhash_rust::xxh3::xxh3_64(cid.as_str().as_bytes()).to_be_bytes();
        Self { reporter, key: ReportKey(std::array::from_fn(|at| hash[at])) }
    }

    /// Parses the text form. Ignores case, and white space around it.
    pub fn parse(text: &str) -> Result<Self, BadName> {
        let text = text.trim().to_lowercase();
        let id = text.rsplit_once('-').and_then(|(reporter, key)| {
            let key = ReportKey(u32::from_str_radix(key, 16).ok()?.to_be_bytes());
            Some(Self { reporter: UserId::parse(reporter).ok()?, key })
        });
        id.ok_or(BadName { what: "report", shape: "an id like joe-5d41402a" })
    }
}

impl fmt::Display for ReportId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{:08x}", self.reporter, u32::from_be_bytes(self.key.0))
    }
}

impl Report {
    /// Returns the size in bytes that counts for the limits. Replicas must agree on it.
    #[must_use]
    pub fn weight(&self) -> usize {
        const MESSAGE: usize = 128;
        let of = |one: &RevealedMessage| {
            MESSAGE + one.text.len() + one.file.as_deref().map_or(0, str::len)
        };
        self.comment.len() + self.messages.iter().map(of).sum::<usize>()
    }
}

impl Call {
    /// Returns the approximate encoded size in bytes, without the fixed part.
    #[must_use]
    pub fn weight(&self) -> usize {
        match self {
            Self::Create(_, report) => report.weight(),
            Self::Close(_) => 0,
        }
    }
}
