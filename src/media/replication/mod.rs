//! Replication: writes each file to several nodes or to a bucket, finds its copies, and repairs
//! them.

pub(super) mod backend;
pub(super) mod census;
pub(super) mod download;
pub(super) mod error;
pub(super) mod lookup;
pub(super) mod peer_client;
pub(super) mod peer_server;
pub(super) mod peers;
pub(super) mod repair;
pub(super) mod signature;
pub(super) mod upload;
