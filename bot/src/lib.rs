//! Bot: holds the keys of a bot's account, and lets other programs send and receive through it.
//!
//! Owns      one folder with the keys, the queue of messages and the updates.
//! Promises  to deliver each accepted message once, and those of a chat in order. An update is on disk
//!           before its event is acknowledged.
//! Never     sends clear text, or passes any on. A node could have written it.
//! Fails by  refusing a request with its cause. After an error of the disk, the program ends.
//!
//! | module | job |
//! |---|---|
//! | `cli` | commands of `rookery-bot` |
//! | `listener`, `hook`, `telegram`, `exchange` | HTTP for other programs |
//! | `control` | socket by which a command reaches the process that has the keys |
//! | `trust` | list of the chats, and the consent of the owner |
//! | `session`, `inbound`, `outbound` | connection to the cluster, and its two directions |
//! | `bot` | state that these parts share, and the entry of the queue |
//! | `store`, `spool` | database, and files that wait for their upload |
//! | `account`, `link` | login and secrets, and the link that gives them |
//! | `markup`, `text`, `buttons`, `chat_id`, `loose` | content and address of messages |
//! | `refusal`, `system` | errors for callers; clock and random numbers |
//!
//! All tasks run in one thread, so nothing changes between two steps without an `await`.

mod account;
mod bot;
mod buttons;
mod chat_id;
pub mod cli;
mod control;
mod exchange;
#[doc(hidden)]
pub mod fuzzing;
mod hook;
mod inbound;
mod link;
mod listener;
mod loose;
mod markup;
mod outbound;
mod refusal;
mod session;
mod spool;
mod store;
mod system;
mod telegram;
mod text;
mod trust;
