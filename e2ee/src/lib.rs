//! End-to-end encryption for clients of rookery chat servers.
#![doc = include_str!("../README.md")]
//!
//! # The whole feature
//!
//! Only devices hold keys. Nodes keep a directory of public keys, and treat an encrypted message
//! like any other. `docs/clients/encryption-format.md` has the formats, and
//! `docs/security.md` the limits of the protection.
//!
//! 1. **Devices.** Each user has a *device chain*: a signed list in which an active device approves
//!    each new one. Nodes store the chain, and every client checks it, so a node cannot add a device
//!    unnoticed.
//! 2. **Key packages.** Each device uploads public keys, so that others can invite it while it is
//!    offline. The mailbox of its user gives out each single-use package once.
//! 3. **Sending.** The sender loads the chains of all participants. If their devices have changed,
//!    it creates a new MLS group for the *stream*, and sends an invitation first. Groups are replaced
//!    and never changed, so senders need no agreement about an order of changes.
//! 4. **Receiving.** A device joins a group by its invitation, checks the sender against the chain,
//!    and stores its keys before it acknowledges the message. It reports members of the group whom no
//!    event or chain explains.
//! 5. **Earlier messages.** A device asks for a message that it cannot decrypt. Another device of its
//!    user, or the sender, sends the content again in a current group. The sender's devices answer
//!    only the readers that were recorded with the encryption.
//! 6. **Recovery.** A *spare key* in the chain comes from a code, and approves a new device. It also
//!    opens the backup, to which all devices add their messages and the keys of their contacts.
//!
//! | part | place |
//! |---|---|
//! | decisions and cryptography for Rust clients | this crate |
//! | their requests, timers and order of sending | `client/encryption/src` |
//! | the same format for browsers, with `ts-mls` | `web/e2ee` |
//! | its calls from the JavaScript library | `web/client/seal.js` |
//! | approval, safety numbers and locks on the screen | `web/chat/encryption` |
//! | chains and key packages on the nodes | `actors/src/features/keys/mod.rs` |
//! | their HTTP calls | `src/rest/keys.rs` |
//! | recorded conversations that both implementations must read | `tests/e2ee` |
//!
//! # This crate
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
//! | `json_sanitizer` | repair of foreign JSON that the parser would refuse |
//! | `rules` | [`Rules`]: all decisions |
//! | `backup_head` | signed and encrypted head of the backup |
//! | `spare` | recovery codes, and records of spare keys |
//! | `chain` | signed list of a user's devices |
//! | `digits` | digits that people compare |
//! | `streams` | names of MLS groups |
//! | `mls` | key packages, groups and messages, through openmls |
//! | `body` | text form of encrypted messages |
//! | `keys` | signatures and hashes |

mod backup_head;
mod body;
mod chain;
mod digits;
mod json_sanitizer;
mod keys;
mod mls;
mod rules;
mod spare;
mod store;
mod streams;
#[cfg(test)]
mod tests;

pub use backup_head::BackupError;
pub use chain::{ChainError, hash as entry_hash};
pub use keys::PublicKey;
pub use mls::MlsError;
pub use rules::split_answer;
pub use rules::{Approval, ApproveError, Contact, Keys, Need, Readable, Rules, Task};
pub use rules::{BACKUP, Batch, OpenBackup, SavedMessage, SpareChange};
pub use rules::{GroupSize, ReaderCheck, ReaderWarning, RoleChange, Supply, Upload};
pub use rules::{Incoming, Opened, Outgoing, Readers, Refusal, Sealed, Unencrypted, Unreadable};
pub use spare::{CodeError, RecoveryCode, Spare};
pub use store::{Store, StoreError};
