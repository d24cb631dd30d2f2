//! Unset clock: delays the start of a single node on a machine that does not know the date yet.
//!
//! A machine without a battery for its clock boots in 1970. In a cluster, the other nodes outvote
//! it. A single node would give that date to messages and tokens.

use std::time::Duration;

use actors::clock;
use actors::ids::Timestamp;
use tokio::time::sleep;

use crate::config::Config;

/// Earliest plausible time: the start of 2025, well before the release of this version.
const EARLIEST: Timestamp = Timestamp(1_735_689_600_000);
/// Time between two looks at the clock.
const PAUSE: Duration = Duration::from_millis(500);
/// Number of looks after which the warning is repeated.
const LOG_EVERY: u64 = 120;

/// Returns cause and remedy, if the node of a configuration must wait for the clock of this machine.
#[must_use]
pub fn unset_clock(config: &Config) -> Option<String> {
    let now = Some(clock::wall()).filter(|now| config.is_single() && *now < EARLIEST)?;
    let shown = httpdate::fmt_http_date(std::time::UNIX_EPOCH + Duration::from_millis(now.0));
    Some(format!(
        "the clock shows {shown}, years before this version, so the node waits: set the clock, or \
         run `timedatectl set-ntp true`"
    ))
}

/// Waits until the clock is set.
pub(super) async fn wait(config: &Config) {
    for look in 0_u64.. {
        let Some(reason) = unset_clock(config) else { return };
        if look.is_multiple_of(LOG_EVERY) {
            tracing::warn!("{reason}");
        }
        sleep(PAUSE).await;
    }
}
