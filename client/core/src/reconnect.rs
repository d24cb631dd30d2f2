//! Reconnect: reactions to close codes, and exponential backoff with jitter.

use std::time::Duration;

/// Maximum of the first wait.
const FIRST_WAIT_MAX: Duration = Duration::from_millis(500);
/// Maximum of every wait.
const WAIT_MAX: Duration = Duration::from_secs(30);

/// Minimum of a shortened pause.
const SHORT_PAUSE: Duration = Duration::from_secs(2);

/// Reaction to the end of a connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum After {
    /// Connect again and resume at the stored position.
    Resume,
    /// Get a new token, then connect again and resume.
    Renew,
    /// Connect again without `resume`.
    Afresh,
    /// Do not reconnect. The next connection would end in the same way.
    Stop,
}

/// Returns the reaction to a close code. `None` stands for a connection that broke without one.
#[must_use]
pub fn after(code: Option<u16>) -> After {
    match code {
        Some(1000 | 4300..) => After::Stop,
        Some(4100..=4199) => After::Renew,
        Some(4200..=4299) => After::Afresh,
        Some(_) | None => After::Resume,
    }
}

/// Wait times between attempts: exponential backoff with full jitter.
///
/// The jitter prevents that all clients of a failed node reconnect at the same moment.
#[derive(Debug, Default)]
pub struct Backoff {
    failures: u32,
    nodes: u32,
}

impl Backoff {
    /// Creates a backoff for attempts that try `nodes` nodes in turn.
    ///
    /// The waits grow only after every node has failed once more. One failed node says nothing
    /// about the next.
    #[must_use]
    pub fn over(nodes: usize) -> Self {
        Self { failures: 0, nodes: u32::try_from(nodes).unwrap_or(u32::MAX) }
    }

    /// Returns the next wait. `chance` is a new random number from 0 to 1.
    pub fn next(&mut self, chance: f64) -> Duration {
        let rounds = self.failures / self.nodes.max(1);
        let ceiling = WAIT_MAX.min(FIRST_WAIT_MAX * 2_u32.pow(rounds.min(6)));
        self.failures = self.failures.saturating_add(1);
        ceiling.mul_f64(chance.clamp(0.0, 1.0))
    }

    /// Restarts the waits after a success.
    pub fn reset(&mut self) {
        self.failures = 0;
    }
}

/// Pause before the next attempt.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Pause {
    /// End of the pause.
    pub(super) until: Duration,
    /// End of the pause after [`Pause::shorten`].
    shortened: Duration,
    /// End of the pause after [`Pause::skip`].
    earliest: Duration,
}

impl Pause {
    /// Creates a pause of `length`, but not shorter than the node requires.
    pub(super) fn new(length: Duration, required: Duration, now: Duration) -> Self {
        Self {
            until: now + length.max(required),
            shortened: now + required.max(SHORT_PAUSE + length / 16),
            earliest: now + required,
        }
    }

    /// Shortens the pause because the application has a new message or request.
    pub(super) fn shorten(&mut self) {
        self.until = self.until.min(self.shortened);
    }

    /// Ends the pause as early as the node allows.
    pub(super) fn skip(&mut self) {
        self.until = self.until.min(self.earliest);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_range_of_close_codes_has_its_reaction() {
        let reactions = [
            (Some(1000), After::Stop),
            (Some(1001), After::Resume),
            (Some(1011), After::Resume),
            (None, After::Resume),
            (Some(4001), After::Resume),
            (Some(4099), After::Resume),
            (Some(4101), After::Renew),
            (Some(4200), After::Afresh),
            (Some(4300), After::Stop),
            (Some(4305), After::Stop),
        ];
        for (code, reaction) in reactions {
            assert_eq!(after(code), reaction, "{code:?}");
        }
    }

    #[test]
    fn waits_double_up_to_30_seconds_and_restart_after_a_success() {
        let mut backoff = Backoff::default();
        let waits: Vec<_> = (0..8).map(|_| backoff.next(1.0).as_millis()).collect();
        assert_eq!(waits, [500, 1_000, 2_000, 4_000, 8_000, 16_000, 30_000, 30_000]);
        backoff.reset();
        assert_eq!(backoff.next(0.5), Duration::from_millis(250));
        assert_eq!(backoff.next(0.0), Duration::ZERO);
    }

    #[test]
    fn waits_double_after_every_node_has_failed() {
        let mut backoff = Backoff::over(3);
        let waits: Vec<_> = (0..7).map(|_| backoff.next(1.0).as_millis()).collect();
        assert_eq!(waits, [500, 500, 500, 1_000, 1_000, 1_000, 2_000]);
    }

    #[test]
    fn a_pause_is_never_shorter_than_the_node_requires() {
        let ms = Duration::from_millis;
        let shortened = |length, required| {
            let mut pause = Pause::new(ms(length), ms(required), ms(100));
            pause.shorten();
            pause.until.as_millis()
        };
        assert_eq!(shortened(30_000, 0), 3_975);
        assert_eq!(shortened(300, 0), 400);
        assert_eq!(shortened(300, 5_000), 5_100);
        assert_eq!(shortened(30_000, 5_000), 5_100);
        let mut pause = Pause::new(ms(30_000), ms(5_000), ms(100));
        pause.skip();
        assert_eq!(pause.until, ms(5_100));
    }
}
