//! System: the clock and the random numbers of this machine.

use std::time::{SystemTime, UNIX_EPOCH};

use data_encoding::HEXLOWER;

/// Returns the milliseconds since the Unix epoch.
#[expect(clippy::disallowed_methods, reason = "the only function that reads the clock")]
pub(crate) fn now_ms() -> u64 {
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    u64::try_from(now.as_millis()).unwrap_or(u64::MAX)
}

/// Returns 128 random bits as hexadecimal digits.
pub(crate) fn random() -> String {
    let mut bytes = [0; 16];
    aws_lc_rs::rand::fill(&mut bytes).expect("the system has random numbers");
    HEXLOWER.encode(&bytes)
}
