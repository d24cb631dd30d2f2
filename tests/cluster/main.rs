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
mod agreement;
mod archive;
mod auth;
mod backup;
mod command_line;
mod crowd;
mod damage;
mod delivery;
mod devices;
mod documents;
mod draining;
mod edited;
mod encryption;
mod erasing;
mod failover;
mod file_copies;
mod greeting;
mod group_access;
mod groups;
mod history;
mod keys;
mod kinds;
mod large;
mod leaving;
mod limits;
mod logging;
mod media;
mod media_bucket;
mod media_edge;
mod media_limits;
mod media_plain_bucket;
mod membership;
mod monitoring;
mod msgpack;
mod operator_page;
mod operators;
mod overload;
mod people;
mod presence;
mod published_secrets;
mod push;
mod rejoin;
mod replicas;
mod sending;
mod settings;
mod signals;
mod signs_of_life;
mod sizes;
mod slow;
mod starved;
mod stopping;
mod stored;
mod tls;
mod tokens;
mod upgrade;
mod web_push;
