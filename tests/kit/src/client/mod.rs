//! Test clients: plain sockets and HTTP requests, independent of the project's client library, a
//! crowd that uses the library, and mocks of the servers that a node calls.

pub mod authenticator;
pub mod backup_owner;
pub mod files;
mod frame_reader;
pub mod greedy_account;
pub mod issuer;
pub mod key_directory;
pub mod mock_server;
pub mod people;
pub mod schema_check;
pub mod signer;
pub mod socket;
pub mod traffic;
pub mod watchers;
pub mod web;
