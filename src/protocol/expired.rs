//! Expired ranges: their form in receipts and lists, on the socket and over HTTP.

use actors::message::gaps::SeqRanges;
use serde::Serialize;
use utoipa::ToSchema;

/// Range of `seq` numbers whose messages a recipient never received, because they expired. A range
/// can also cover messages that were delivered.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, ToSchema)]
pub(crate) struct ExpiredRange {
    /// First `seq` of the range.
    pub from: u64,
    /// Last `seq` of the range.
    pub to: u64,
}

/// Returns the value of a field `expired`, which is missing without ranges.
pub(crate) fn field(ranges: &SeqRanges) -> Option<Vec<ExpiredRange>> {
    let all = ranges.iter().map(|(from, to)| ExpiredRange { from: from.0, to: to.0 });
    (!ranges.is_empty()).then(|| all.collect())
}
