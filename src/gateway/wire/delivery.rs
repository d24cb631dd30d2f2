//! Delivery frames: requests and events about the device's position in the user's log.

use super::Error;
use super::encode::outgoing;
use super::field::{self, Field, incoming, optional};

/// Maximum number of entries in one `pull`.
const PULL_MAX: u16 = 256;

incoming! {
    /// Position up to which the client has stored the log.
    pub(super) struct AckRequest {
        /// Number of the newest stored entry.
        pub n: u64 = field::whole,
    }

    /// Optional acknowledgement.
    pub(super) struct PingRequest {
        /// Number of the newest stored entry. Acts as an `ack`.
        pub n: Option<u64> = optional(field::whole),
    }

    /// Range of log entries to send again.
    pub(crate) struct PullRequest {
        /// Number of the entry before the first one requested, or 0 for the start of the log.
        pub after: u64 = field::whole,
        /// Maximum number of entries, 1 to 256. Default: 256.
        #[schema(minimum = 1, maximum = 256)]
        pub limit: u16 as Option<u16> = read_limit,
    }
}

fn read_limit(field: Field<'_>) -> Result<u16, Error> {
    let limit = optional(field::whole)(field)?.map_or(Some(PULL_MAX), |n| n.try_into().ok());
    let limit = limit.filter(|limit| (1..=PULL_MAX).contains(limit));
    limit.ok_or_else(|| field.must_be("an integer from 1 to 256"))
}

outgoing! {
    /// End of the entries that were waiting when the client logged in.
    pub(super) struct CatchUpPosition {
        /// Number of the newest entry sent to the client.
        pub n: u64,
    }

    /// Time of the node, and newest entry of the user's log.
    pub(crate) struct PongStatus {
        /// Current time of the node, in milliseconds since the Unix epoch.
        pub server_time_ms: u64,
        /// Number of the newest entry in the user's log.
        pub head: u64,
    }

    /// No content.
    pub(super) struct NoContent {}
}
