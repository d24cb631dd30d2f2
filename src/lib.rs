//! rookery: a self-hosted chat server that runs as a cluster.
//!
//! Clients connect to any node by WebSocket or HTTP. Messages that a user has not fetched yet are
//! stored in a *mailbox*. Each mailbox belongs to a *shard*, a Raft group of usually three nodes.
//! The sender gets a check mark when a majority of these nodes has the message on disk. So one node
//! may fail at any time: no confirmed message is lost, and none is delivered twice.
//!
//! This crate is internal: its items can change with any version.
//!
//! # Path of a message
//!
//! ```text
//! sender ─ gateway ─ router ─ shard leader ─ Raft log ─ mailbox ─ router ─ gateway ─ recipient
//! ```
//!
//! `docs/internals/node.md` follows a message through the functions on this path.
//!
//! # Modules
//!
//! | module | job |
//! |---|---|
//! | `main.rs`, `cli` | commands, signals and exit codes |
//! | [`config`] | reads and validates `cluster.toml` |
//! | [`node`] | starts and stops the components of a node |
//! | [`gateway`] | WebSocket protocol: frames, rate limits, sessions |
//! | [`rest`] | HTTP API for clients |
//! | [`media`] | photos, videos and other files: uploads, downloads, copies on several nodes |
//! | [`admin`] | admin API: health, metrics, cluster status |
//! | `api` | problem documents, limits and middleware that these three share |
//! | `accounts` | workflows that span shards: registration, invitations, departure |
//! | [`audit`] | log of logins, refusals and actions of operators |
//! | [`pages`] | serves the web chat, the JavaScript client library and the operator's page |
//! | [`push`] | notifies a push service about devices with unacknowledged messages |
//! | `previews` | fetches web pages for link previews |
//! | [`relay`] | STUN and TURN for calls |
//! | [`auth`] | passwords, passkeys, tokens, single sign-on, external token issuers |
//! | [`acme`] | gets and renews certificates |
//! | [`http`] | HTTP transport: listeners, proxies, TLS, and clients for other servers |
//! | `protocol` | rules that the WebSocket and the HTTP API share: [`codes`], names, message fields |
//! | `addresses` | public and private network addresses |
//! | `cipher` | encrypts backups in buckets, and audit logs between nodes |
//! | `dns` | looks names up at the name servers of their zone |
//! | `fair_admission` | limits the work that each account has in flight |
//! | `log_queue` | writes the log on a thread of its own |
//! | `object_storage` | connects to buckets |
//! | `private_file` | replaces files that can contain secrets |
//! | `run_queue` | limits how many connections are ready to run on one thread |
//! | `shares` | places that each account or address holds of a common resource |
//! | `traffic_metrics` | metrics of messages |
//! | `fuzzing` | entry points for the fuzz targets in `fuzz/` |
//! | [`client`] | Rust client library, a crate of its own |
//! | crate [`actors`] | chat logic: sessions, mailboxes, groups, shards, storage, node links |
//!
//! # Design rules
//!
//! - The crate `actors` contains no HTTP, WebSocket, JSON or command line code. This crate accesses
//!   neither the stored mailboxes nor Raft directly.
//! - Files named `rules.rs` read no clock, draw no random numbers and never wait. So a simulation
//!   can run whole clusters in one thread and repeat each run from its seed.
//! - All nodes are equal. A client may connect to any of them.
//! - Message bodies are never parsed.
//! - No message is confirmed before it is durable.
//! - A process runs one node only, because actor registries are global to the process.

mod accounts;
pub mod acme;
#[doc(hidden)]
pub mod addresses;
pub mod admin;
mod api;
pub mod audit;
pub mod auth;
#[doc(hidden)]
pub mod cipher;
pub mod config;
#[doc(hidden)]
pub mod dns;
mod fair_admission;
#[doc(hidden)]
pub mod fuzzing;
pub mod gateway;
pub mod http;
#[doc(hidden)]
pub mod log_queue;
pub mod media;
pub mod node;
#[doc(hidden)]
pub mod object_storage;
pub mod pages;
mod previews;
#[doc(hidden)]
pub mod private_file;
#[doc(hidden)]
pub mod probe;
mod protocol;
pub mod push;
pub mod relay;
pub mod rest;
mod run_queue;
mod shares;
mod traffic_metrics;

pub use protocol::codes;
pub use rookery_client as client;

/// Whether this program was built without `--release`. It is then several times slower.
pub const IS_UNOPTIMISED: bool = cfg!(debug_assertions);
