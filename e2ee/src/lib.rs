//! End-to-end encryption for clients of rookery chat servers.
#![doc = include_str!("../README.md")]
//!
//! # Design
//!
//! Owns      the keys of one device, and all decisions about them.
//! Promises  that a message leaves only after its key state is on disk. No key encrypts two
//!           messages.
//! Never     opens a connection or reads a clock. The application passes the time, and loads device
//!           chains and key packages.
//! Fails by  refusing a message with a text for the user. It never sends a message unencrypted in a
//!           conversation that was encrypted before.
//!
//! | module | job |
//! |---|---|
//! | `store` | [`Store`]: the rules in one file |
//! | `rules` | [`Rules`]: all decisions |
//! | `chain` | signed list of a user's devices |
//! | `digits` | digits that people compare |
//! | `streams` | names of MLS groups |
//! | `mls` | key packages, groups and messages, through openmls |
//! | `body` | text form of encrypted messages |
//! | `keys` | signatures and hashes |

mod body;
mod chain;
mod digits;
mod keys;
mod mls;
mod rules;
mod store;
mod streams;
#[cfg(test)]
mod tests;

pub use chain::ChainError;
pub use keys::PublicKey;
pub use mls::MlsError;
pub use rules::split_answer;
pub use rules::{Approval, ApproveError, Contact, Keys, Need, Readable, Rules, Task};
pub use rules::{Incoming, Opened, Outgoing, Readers, Refusal, Sealed, Unencrypted, Unreadable};
pub use rules::{Supply, Upload};
pub use store::{Store, StoreError};
