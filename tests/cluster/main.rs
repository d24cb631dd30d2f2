//! Cluster tests: real node processes and real sockets, with one module per guarantee.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::print_stdout,
    clippy::print_stderr,
    reason = "a failed test panics"
)]

mod chat;
mod program;
mod sweep;

mod acceptance;
mod accounts;
mod connections;
mod faults;
mod files;
mod messages;
mod operations;
