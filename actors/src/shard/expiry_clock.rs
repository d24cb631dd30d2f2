//! Expiry clock: the replicated time of a shard, and its cautious counterpart for deletions.
//!
//! Accepted messages get the wall clock time of the shard's leader. That clock can be wrong, and a
//! cluster can be off for weeks. So deletions follow `cautious`, which promises:
//!
//! > Data is deleted only after the shard's leaders have run for at least two thirds of its
//! > retention time.
//!
//! `age` counts the monotonic time of the leaders. While it is behind the wall clock, it runs one
//! and a half times as fast, to make up for time that nobody counted. `behind` is the distance from
//! `age` back to a wall clock that was set back. The times of data that was accepted then are too
//! early by that distance, so `cautious` subtracts it until this data is gone.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::ids::{Timestamp, millis};
use crate::mutant::{Mutant, is_planted};

/// Maximum step of the expiry clock per batch of commands, before it counts elapsed time.
const STEP_MAX: Duration = Duration::from_secs(3600);

/// Maximum step back of the wall clock that is ignored. The clocks of two leaders may differ by
/// this much, and clients sort the messages of a conversation by time.
pub(crate) const STEP_BACK_IGNORED: Duration = Duration::from_secs(30);

/// Clocks of a shard.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ExpiryClock {
    /// Wall clock of the leaders. Accepted data gets this time.
    pub wall: Timestamp,
    /// Time that has passed, as a time on the wall clock. Never decreases.
    pub(super) age: Timestamp,
    /// Greatest distance in milliseconds from `age` back to `wall`, since `turned` and in the
    /// period before it.
    behind: [u64; 2],
    /// Value of `age` at the beginning of the current period.
    turned: Timestamp,
}

impl ExpiryClock {
    /// Creates the clocks of a shard that does not count elapsed time yet.
    pub(super) fn first(wall: Timestamp, cautious: Timestamp) -> Self {
        Self { wall, age: cautious, ..Self::default() }
    }

    /// Returns the time that decides about deletions. Never later than `wall`.
    #[must_use]
    pub(crate) const fn cautious(&self) -> Timestamp {
        let [now, before] = self.behind;
        let behind = if now > before { now } else { before };
        Timestamp(self.age.0.saturating_sub(behind))
    }

    /// Advances the clocks before `begin_counting`. The expiry clock follows the wall clock in steps
    /// of up to an hour.
    pub(super) fn advance_by_steps(&mut self, wall: Timestamp) {
        self.wall = self.wall.max(wall);
        let believed = self.age == Timestamp(0) || is_planted(Mutant::ExpiresByLocalClock);
        self.age = if believed { wall } else { self.age.max(wall.min(self.age.after(STEP_MAX))) };
    }

    /// Begins to count elapsed time.
    pub(super) fn begin_counting(&mut self) {
        self.turned = self.age;
    }

    /// Advances the clocks. `elapsed` is the leader's monotonic time since the previous batch.
    /// `longest` is the longest retention time.
    pub(crate) fn advance(&mut self, wall: Timestamp, elapsed: Duration, longest: Duration) {
        let step_back = self.wall.since(wall);
        self.wall = if step_back > STEP_BACK_IGNORED { wall } else { self.wall.max(wall) };
        let elapsed = millis(elapsed);
        let lag = self.wall.0.saturating_sub(self.age.0);
        let step = lag.clamp(elapsed, elapsed.saturating_add(elapsed / 2));
        self.age = Timestamp(self.age.0.saturating_add(step));
        if is_planted(Mutant::ExpiresByLocalClock) || is_planted(Mutant::ExpiresWhileOff) {
            (self.age, self.behind) = (self.wall, [0, 0]);
        }
        let behind = self.age.0.saturating_sub(self.wall.0);
        if self.age.since(self.turned) >= longest {
            (self.turned, self.behind) = (self.age, [behind, self.behind[0]]);
        } else {
            self.behind[0] = self.behind[0].max(behind);
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const DAY_MS: u64 = 86_400_000;
    const BEGIN: Timestamp = Timestamp(1_800_000_000_000);
    const LONGEST: Duration = Duration::from_secs(120 * 86_400);

    fn begun() -> ExpiryClock {
        let mut clock = ExpiryClock::default();
        clock.advance_by_steps(BEGIN);
        clock.begin_counting();
        clock
    }

    /// Runs a shard with a batch each ten minutes. The wall clock is ahead by `ahead` days.
    fn run(clock: &mut ExpiryClock, days: u64, since: u64, ahead: i64) {
        const STEP_MS: u64 = 600_000;
        let ahead = ahead * i64::try_from(DAY_MS).unwrap();
        for step in 1..=days * DAY_MS / STEP_MS {
            let now = BEGIN.0 + since * DAY_MS + step * STEP_MS;
            let wall = Timestamp(now.saturating_add_signed(ahead));
            clock.advance(wall, Duration::from_millis(STEP_MS), LONGEST);
        }
    }

    fn days(clock: &ExpiryClock) -> f64 {
        (clock.cautious().0 as f64 - BEGIN.0 as f64) / DAY_MS as f64
    }

    #[test]
    fn a_month_ahead_expires_nothing_early() {
        let mut clock = begun();
        run(&mut clock, 1, 0, 30);
        assert!((0.99..=1.51).contains(&days(&clock)), "{}", days(&clock));
        assert_eq!(clock.wall, Timestamp(BEGIN.0 + 31 * DAY_MS));
        run(&mut clock, 1, 1, 0);
        assert_eq!(clock.wall, Timestamp(BEGIN.0 + 2 * DAY_MS), "times are right again");
        assert!(clock.cautious() <= clock.wall);
    }

    #[test]
    fn forty_days_without_power_hardly_count() {
        let mut clock = begun();
        clock.advance(Timestamp(BEGIN.0 + 40 * DAY_MS), Duration::ZERO, LONGEST);
        assert_eq!(clock.cautious(), BEGIN);
        run(&mut clock, 10, 40, 0);
        assert!((14.9..=15.0).contains(&days(&clock)), "{}", days(&clock));
        run(&mut clock, 80, 50, 0);
        assert!((129.9..=130.0).contains(&days(&clock)), "the clock catches up: {}", days(&clock));
    }

    #[test]
    fn data_from_a_clock_that_was_late_is_kept_and_the_rest_expires_again() {
        let mut clock = begun();
        run(&mut clock, 10, 0, 0);
        // A machine without a battery starts in 1970.
        clock.advance(Timestamp(5_000), Duration::from_secs(5), LONGEST);
        assert_eq!(clock.cautious(), Timestamp(5_000));
        run(&mut clock, 119, 10, 0);
        assert!(clock.cautious() < Timestamp(130 * DAY_MS), "{:?}", clock.cautious());
        run(&mut clock, 122, 129, 0);
        assert!((250.0..=251.0).contains(&days(&clock)), "{}", days(&clock));
    }

    #[test]
    fn small_differences_between_leaders_never_move_times_back() {
        let mut clock = begun();
        for (wall, shown) in [(20_000, 20_000), (1_000, 20_000), (21_000, 21_000)] {
            let elapsed = Duration::from_secs(1);
            clock.advance(Timestamp(BEGIN.0 + wall), elapsed, LONGEST);
            assert_eq!(clock.wall.0 - BEGIN.0, shown);
        }
    }

    proptest! {
        /// However the wall clock jumps, data is deleted only after two thirds of its retention
        /// time have passed.
        #[test]
        fn nothing_expires_early_whatever_the_clock_says(
            steps in prop::collection::vec((0_u64..20, 0_u64..3, 0_u64..400), 1..200),
            retention in 1_u64..=120,
        ) {
            let mut clock = begun();
            let (mut passed, mut jump) = (0, 200);
            let mut kept: Vec<(u64, Timestamp)> = vec![(0, clock.wall)];
            for (hours, turn, to) in steps {
                let elapsed = hours * DAY_MS / 24;
                passed += elapsed;
                if turn == 0 { jump = to; }
                let wall = Timestamp(BEGIN.0 + passed + jump * DAY_MS - 200 * DAY_MS);
                clock.advance(wall, Duration::from_millis(elapsed), LONGEST);
                prop_assert!(clock.cautious() <= clock.wall);
                for (since, at) in &kept {
                    let expires = at.after(Duration::from_millis(retention * DAY_MS));
                    let lived = passed - since;
                    if expires <= clock.cautious() {
                        prop_assert!(lived + lived / 2 >= retention * DAY_MS, "lived {lived} ms");
                    }
                }
                kept.push((passed, clock.wall));
            }
        }

        /// After the clocks are right, everything expires on time again.
        #[test]
        fn the_clock_recovers_from_every_jump(jumps in prop::collection::vec(-300_i64..300, 0..9)) {
            let mut clock = begun();
            let mut since = 0;
            for jump in jumps {
                run(&mut clock, 3, since, jump);
                since += 3;
            }
            run(&mut clock, 400, since, 0);
            let late = (since + 400) as f64 - days(&clock);
            prop_assert!((-0.01..=15.0).contains(&late), "{late} days late");
        }
    }
}
