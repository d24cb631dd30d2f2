//! Protocol: requests, replies and events as plain values.
//!
//! `docs/protocol/README.md` in the repository describes them. The fields have the names of the
//! protocol. [`frames`](crate::frames) encodes and decodes them.

mod events;
mod groups;
mod profiles;
mod replies;
mod requests;

pub use events::{Entry, Erased, Expired, Hello, Message, Presence, Receipt, Sent, Signal, Typing};
pub use groups::{Change, Group, GroupLink, Listed, Member, News, Posters, Progress, Role, Update};
pub use profiles::{GroupAdd, LastSeen, Privacy, Profile};
pub use replies::{Accepted, Device, Fault, Frame, Reply, Welcome};
pub use requests::{Letter, Request, Resume, conversation_id};
