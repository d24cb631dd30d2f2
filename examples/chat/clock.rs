//! Clock: the only code of this example that reads the system's clocks.

#![expect(clippy::disallowed_methods, reason = "the one reader of the clocks")]

use std::time::{SystemTime, UNIX_EPOCH};

/// Returns the time since the Unix epoch, in milliseconds.
pub(crate) fn wall_ms() -> u64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    u64::try_from(since.as_millis()).unwrap_or(u64::MAX)
}
