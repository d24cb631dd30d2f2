//! Clock: monotonic time of the client.

use std::time::Instant;

/// Returns the monotonic time.
#[expect(clippy::disallowed_methods, reason = "the only function that reads the clock")]
pub(crate) fn monotonic() -> Instant {
    Instant::now()
}
