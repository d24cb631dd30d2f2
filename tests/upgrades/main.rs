//! Upgrades: an older and a newer version run side by side.
//!
//! `tests/cluster/stored_data` has the recorded data of older releases.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::print_stdout,
    clippy::print_stderr,
    reason = "a failed test panics"
)]

mod previous_release;
mod procedures;
mod recorded_nodes;
mod release_0_2;
mod release_0_3;
mod release_0_4;
mod release_0_5;
#[cfg(debug_assertions)]
mod side_by_side;

// With long timers, the first election of a release takes long.
testkit::program_under_test!(ProductTimers);
