//! Protocol: the rules that the WebSocket (`gateway`) and the HTTP API (`rest`) have in common.
//!
//! Owns      nothing.
//! Promises  a name, a message or an error code has the same meaning on both transports.
//! Never     knows frames, routes or connections.
//! Fails by  returning the reason, from which each transport makes its own error.

pub mod codes;
pub(crate) mod draft;
pub(crate) mod expired;
pub(crate) mod group_links;
pub(crate) mod names;
pub(crate) mod schemas;
pub(crate) mod strict_json;
