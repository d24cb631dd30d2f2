//! Time: dates, and the time since or until a moment.

use std::fmt;
use std::time::Duration;

use actors::clock;
use actors::ids::Timestamp;
use time::OffsetDateTime;

/// Moment that is shown in UTC.
#[derive(Clone, Copy)]
pub(crate) struct Date(pub(crate) Timestamp);

impl fmt::Display for Date {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let seconds = i64::try_from(self.0.0 / 1_000).unwrap_or_default();
        let at = OffsetDateTime::from_unix_timestamp(seconds).unwrap_or(OffsetDateTime::UNIX_EPOCH);
        let (year, month, day) = (at.year(), u8::from(at.month()), at.day());
        let (hour, minute, second) = at.to_hms();
        write!(f, "{year:04}-{month:02}-{day:02} {hour:02}:{minute:02}:{second:02} UTC")
    }
}

/// Returns the time since a moment, such as `3 h ago`.
pub(crate) fn ago(at_ms: u64) -> String {
    let passed: Duration = clock::wall().since(Timestamp(at_ms));
    let seconds = passed.as_secs();
    match seconds {
        0..60 => "just now".to_owned(),
        60..3_600 => format!("{} min ago", seconds / 60),
        3_600..172_800 => format!("{} h ago", seconds / 3_600),
        _ => format!("{} days ago", seconds / 86_400),
    }
}

/// Returns the rounded time until a moment, such as `7 days`.
pub(crate) fn time_left(until_ms: u64) -> String {
    match Timestamp(until_ms).since(clock::wall()).as_secs() / 60 {
        minutes @ 0..120 => format!("{minutes} min"),
        minutes @ 120..2_160 => format!("{} hours", (minutes + 30) / 60),
        minutes => format!("{} days", (minutes + 720) / 1_440),
    }
}
