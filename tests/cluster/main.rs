//! Cluster tests: real node processes and real sockets, with one module per guarantee.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::print_stdout,
    clippy::print_stderr,
    reason = "a failed test panics"
)]

mod offline_fixture;
mod program_under_test;
mod sweep_switch;

mod acceptance;
mod accounts;
mod connections;
mod faults;
mod files;
mod messages;
mod operations;
mod shares;
