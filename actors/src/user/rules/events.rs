//! Events of the delivery rules: inputs, outputs and limits.

use crate::ids::{DeviceId, Number, SessionId, Timestamp};
use crate::message::{Entry, Position};
use crate::packet::{ShardEvent, Start};

/// Limits for the entries sent to a session.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Limits {
    /// Maximum number of entries sent ahead of the session's acknowledgements.
    pub window: u16,
    /// Approximate maximum size of the entries in one `ShardEvent`, in bytes. They must fit into
    /// one frame between nodes.
    pub page_bytes: u32,
}

impl Default for Limits {
    fn default() -> Self {
        Self { window: 256, page_bytes: 96 * 1024 }
    }
}

impl Limits {
    /// Returns the free room in the window from which a page is read. Without it, acknowledgements
    /// of single entries would cause tiny pages.
    pub(super) fn quarter(self) -> usize {
        usize::from(self.window).div_ceil(4).max(1)
    }
}

/// Inputs of the rules.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Input {
    /// A session attaches.
    Attach {
        /// The session.
        session: SessionId,
        /// Generation of its attachment.
        generation: u32,
        /// Device of the session.
        device: DeviceId,
        /// Time at which the session's socket was opened, by its gateway's clock.
        since: Timestamp,
        /// Requested start position.
        start: Start,
        /// Actual start position.
        position: Position,
        /// Newest entry acknowledged on this socket. Used for `Start::Continue` only.
        acked: Number,
    },
    /// A session's socket was closed.
    Detach {
        /// The session.
        session: SessionId,
        /// Generation of its attachment.
        generation: u32,
    },
    /// A client acknowledges all entries up to `n`.
    Acknowledge {
        /// The session.
        session: SessionId,
        /// Generation of its attachment.
        generation: u32,
        /// Newest entry that the client or device has.
        n: Number,
    },
    /// A client requests entries again.
    Pull {
        /// The session.
        session: SessionId,
        /// Generation of its attachment.
        generation: u32,
        /// Number of the entry after which the requested entries begin.
        after: Number,
        /// Maximum number of entries.
        limit: u16,
    },
    /// The log has new entries: contiguous and in order.
    Logged {
        /// New entries.
        entries: Vec<Entry>,
    },
    /// The log has grown, but the new entries are not in this input. They are read from the log
    /// when a session has room.
    Grown {
        /// Number of the newest entry of the log.
        head: Number,
    },
    /// Reply to `Output::Read`. Every read must get one.
    Page {
        /// The session.
        session: SessionId,
        /// Generation of its attachment.
        generation: u32,
        /// Number of the entry after which the requested page begins.
        after: Number,
        /// Requested entries that the log still contains.
        entries: Vec<Entry>,
        /// Number of the newest entry of the log.
        head: Number,
        /// Whether this page answers a `Pull`.
        pull: bool,
    },
    /// A device was removed from the account.
    DeviceGone(DeviceId),
    /// The log has a new epoch.
    Renewed,
}

/// Effects of the rules, to be carried out in this order.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Output {
    /// Send this to a session.
    Tell(SessionId, ShardEvent),
    /// Read entries of the log. Answered by `Page`, which repeats all fields except the limits.
    Read {
        /// Session that needs the page.
        session: SessionId,
        /// Generation of its attachment.
        generation: u32,
        /// Number of the entry after which the page begins.
        after: Number,
        /// Maximum number of entries.
        count: u16,
        /// Approximate maximum size, in bytes. At least one entry is read.
        bytes: u32,
        /// Whether the page answers a `Pull`.
        pull: bool,
    },
    /// A device has acknowledged all entries up to `n`. The mailbox may know this already.
    Cursor {
        /// Device that acknowledged.
        device: DeviceId,
        /// Newest entry that the client or device has.
        n: Number,
    },
    /// No session is left. The actor may stop unless it was sent more than this many inputs.
    Empty {
        /// Number of inputs handled.
        handled: u64,
    },
}
