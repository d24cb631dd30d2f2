//! Retries: decides about a notice after a request, with exponential backoff.

use std::time::Duration;

/// Time before the first retry. It doubles with each further retry, up to `LONGEST_WAIT`.
const FIRST_WAIT: Duration = Duration::from_secs(1);
const LONGEST_WAIT: Duration = Duration::from_secs(300);

/// Result of a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::push) enum Reply {
    /// HTTP status, and the time from `Retry-After`.
    Status(u16, Option<Duration>),
    /// No response: the connection failed or the request timed out.
    Nothing,
}

/// Decision about a notice after a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::push) enum Decision {
    /// The service accepted the notice.
    Done,
    /// Send the notice again after this time.
    Again(Duration),
    /// Drop the notice: a newer one of the same conversation is waiting.
    Replaced,
    /// Drop the notice: the service does not know the device.
    Forget,
    /// Drop the notice: the service refused it with this HTTP status.
    Refuse(u16),
    /// Drop the notice: it is too old for another attempt.
    GiveUp,
}

impl Decision {
    /// Returns the label `result` of the metric `rookery_push_total`.
    pub(in crate::push) const fn label(self) -> &'static str {
        match self {
            Self::Done => "done",
            Self::Again(_) => "again",
            Self::Replaced => "replaced",
            Self::Forget => "gone",
            Self::Refuse(_) => "refused",
            Self::GiveUp => "given_up",
        }
    }
}

impl Reply {
    /// Returns the shortest time before a retry.
    pub(super) fn retry_after(self) -> Duration {
        match self {
            Self::Status(_, Some(wait)) => wait,
            Self::Status(_, None) | Self::Nothing => Duration::ZERO,
        }
    }
}

/// Decides about a notice from the result, the number of attempts and the time until it expires.
pub(super) fn decide(answer: Reply, tries: u32, left: Duration, chance: u32) -> Decision {
    match answer {
        Reply::Status(200..=299, _) => Decision::Done,
        Reply::Status(410, _) => Decision::Forget,
        Reply::Status(408 | 429 | 500..=599, _) | Reply::Nothing => {
            let wait = answer.retry_after().max(backoff(tries, chance));
            if wait < left { Decision::Again(wait) } else { Decision::GiveUp }
        }
        Reply::Status(status, _) => Decision::Refuse(status),
    }
}

/// Returns the time before the next attempt: doubled for each attempt, with a random factor from
/// 0.5 to 1.
fn backoff(tries: u32, chance: u32) -> Duration {
    let doubled = 1u32.checked_shl(tries.saturating_sub(1)).unwrap_or(u32::MAX);
    let half = FIRST_WAIT.saturating_mul(doubled).min(LONGEST_WAIT) / 2;
    half + half.mul_f64(f64::from(chance) / f64::from(u32::MAX))
}
