//! Watchdog: notices a node that has stopped answering, long before the heartbeat does.
//!
//! A request without an answer leads to a probe, and a probe without an answer to a standby
//! connection. Any frame of the node ends both. Each standby doubles the patience, so a slow network
//! or an overloaded cluster causes few of them. `web/client/rules/watchdog.js` has the same rules.

use std::time::Duration;

/// First wait for an answer, and then for that of the probe.
const PATIENCE: Duration = Duration::from_secs(1);
/// Longest wait. Two of them exceed the timeout of the usual heartbeat.
const PATIENCE_MAX: Duration = Duration::from_secs(8);
/// Time without a standby connection after which the patience is the first one again.
const FORGOTTEN_AFTER: Duration = Duration::from_secs(60);

/// Watchdog of a client. Times are durations since its start.
#[derive(Debug)]
pub(super) struct Watchdog {
    state: State,
    patience: Duration,
    /// Wait before the next probe. It grows while the node answers only probes.
    pause: Duration,
    standby_at: Duration,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum State {
    Quiet,
    Waiting { until: Duration },
    Probing { until: Duration },
    Replacing,
}

/// Action that is due.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Step {
    /// Send a ping.
    Probe,
    /// Open a socket to another node, but do not authenticate yet.
    Standby,
}

impl Default for Watchdog {
    fn default() -> Self {
        Self {
            state: State::Quiet,
            patience: PATIENCE,
            pause: PATIENCE,
            standby_at: Duration::ZERO,
        }
    }
}

impl Watchdog {
    /// Handles a sent frame that the node must answer.
    pub(super) fn asked(&mut self, now: Duration) {
        if self.state == State::Quiet {
            if now >= self.standby_at + FORGOTTEN_AFTER {
                self.patience = PATIENCE;
            }
            self.pause = self.patience;
            self.state = State::Waiting { until: now + self.pause };
        }
    }

    /// Handles a frame of the node. `is_waiting` says whether requests are still unanswered.
    pub(super) fn heard(&mut self, is_waiting: bool, now: Duration) {
        if matches!(self.state, State::Probing { .. } | State::Replacing) {
            self.pause = (self.pause * 2).min(PATIENCE_MAX);
        }
        self.state =
            if is_waiting { State::Waiting { until: now + self.pause } } else { State::Quiet };
    }

    /// Handles the end of the connection.
    pub(super) fn closed(&mut self) {
        self.state = State::Quiet;
    }

    /// Returns the time of the next step.
    pub(super) const fn wake(&self) -> Option<Duration> {
        match self.state {
            State::Waiting { until } | State::Probing { until } => Some(until),
            State::Quiet | State::Replacing => None,
        }
    }

    /// Returns the step that is due, if any.
    pub(super) fn due(&mut self, now: Duration) -> Option<Step> {
        self.wake().filter(|wake| *wake <= now)?;
        if let State::Waiting { .. } = self.state {
            self.state = State::Probing { until: now + self.patience };
            return Some(Step::Probe);
        }
        self.patience = (self.patience * 2).min(PATIENCE_MAX);
        (self.state, self.standby_at) = (State::Replacing, now);
        Some(Step::Standby)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const fn ms(ms: u64) -> Duration {
        Duration::from_millis(ms)
    }

    /// Returns the steps from `from` to `to`, with their times.
    fn steps(watchdog: &mut Watchdog, from: u64, to: u64) -> Vec<(u64, Step)> {
        (from..to).step_by(100).filter_map(|at| Some((at, watchdog.due(ms(at))?))).collect()
    }

    #[test]
    fn a_silent_node_gets_a_probe_after_one_second_and_a_standby_after_two() {
        let mut watchdog = Watchdog::default();
        assert_eq!(steps(&mut watchdog, 0, 5_000), []);
        watchdog.asked(ms(5_000));
        watchdog.asked(ms(5_900));
        assert_eq!(
            steps(&mut watchdog, 5_000, 60_000),
            [(6_000, Step::Probe), (7_000, Step::Standby)]
        );
    }

    #[test]
    fn a_node_that_answers_probes_gets_fewer_and_fewer_and_keeps_its_client() {
        let (mut watchdog, mut probes) = (Watchdog::default(), Vec::new());
        watchdog.asked(ms(0));
        for at in (0..30_000).step_by(100) {
            if let Some(step) = watchdog.due(ms(at)) {
                assert_eq!(step, Step::Probe);
                probes.push(at / 1_000);
                watchdog.heard(true, ms(at));
            }
        }
        assert_eq!(probes, [1, 3, 7, 15, 23]);
    }

    #[test]
    fn a_slow_network_causes_two_standbys_in_a_minute() {
        let (mut watchdog, mut standbys) = (Watchdog::default(), 0);
        for at in (0..60_000).step_by(5_000) {
            watchdog.asked(ms(at));
            let steps = steps(&mut watchdog, at, at + 5_000);
            standbys += steps.iter().filter(|(_, step)| *step == Step::Standby).count();
            watchdog.heard(false, ms(at + 5_000));
        }
        assert_eq!(standbys, 2);
        watchdog.asked(ms(70_000));
        assert_eq!(watchdog.wake(), Some(ms(71_000)), "the patience is the first one again");
    }
}
