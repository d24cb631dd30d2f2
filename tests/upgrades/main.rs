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
mod side_by_side;

// With long timers, the first election of a release takes long.
testkit::program_under_test!(ProductTimers);
