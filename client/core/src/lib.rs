//! Core of the client library: connections, messages, groups and files. Applications use it through
//! the crate `rookery-client`.
//!
//! Owns      one connection at a time, and the state that must survive its loss: unanswered
//!           messages, the position in the user's log, and watermarks.
//! Promises  to repeat each message with the same `cid` until a node replies. The application gets
//!           each numbered event once and in order. The client stores a position before it
//!           acknowledges it. Watermarks never decrease.
//! Never     uses code of the server. `docs/protocol/` describes all that the client needs.
//! Fails by  stopping with a last [`Event::Disconnected`] without `retry_in`. The outcome of
//!           unanswered messages is then unknown. They can be sent again with the same `cid`.
//!
//! | module | job |
//! |---|---|
//! | `handle` | [`Client`] and its background task |
//! | `groups`, `people` | requests about groups, blocked users, privacy settings and profiles |
//! | `connection` | connects the rules with a socket and a clock |
//! | `dial`, [`http`] | login, WebSocket handshake and HTTP calls |
//! | `stream` | connections, encrypted for `https://` addresses |
//! | `rules` | state machine that makes all decisions |
//! | `outbox`, `request_queue` | unanswered messages and requests |
//! | `reorder`, `watermarks`, `expired_ranges` | order of events, check marks |
//! | `nodes`, `reconnect` | addresses of nodes, wait times |
//! | `watchdog`, `dial_race` | change from a silent node to another one |
//! | [`protocol`], [`frames`] | requests, replies and events, and their encoding |
//! | `events` | events for the application |
//! | `timers` | time after which the messages of each conversation disappear |
//! | `deletion` | messages that the user has deleted on another device |
//! | [`media`] | encrypted photos, videos and other files |
//!
//! Hidden public items serve `rookery-client-encryption`, and can change with any version.

mod clock;
mod connection;
mod deletion;
mod dial;
mod dial_race;
mod event_marks;
mod events;
mod expired_ranges;
pub mod frames;
mod groups;
mod handle;
pub mod http;
pub mod media;
mod nodes;
mod options;
mod outbox;
mod people;
pub mod protocol;
mod reconnect;
mod reorder;
mod request_queue;
mod rules;
mod stream;
#[cfg(test)]
mod tests;
mod timers;
mod verdict;
mod watchdog;
mod watermarks;

pub use connection::{Connection, Happened};
pub use deletion::Deletion;
pub use dial::Credential;
pub use events::{Event, Why};
pub use frames::Format;
pub use groups::GroupRefused;
#[doc(hidden)]
pub use handle::Gate;
pub use handle::{Client, SendTicket};
pub use options::{Keeper, Observer, Options, Seen};
pub use protocol::{Accepted, Device, Fault, Letter, Presence, Resume};
pub use protocol::{
    Change, Group, GroupLink, Listed, Member, News, Posters, Progress, Role, Update,
};
pub use protocol::{GroupAdd, LastSeen, Privacy, Profile};
pub use reconnect::{After, Backoff, after};
pub use rules::{Acks, Effect, Rules, Settings};
pub use timers::Timers;
pub use watermarks::Marks;

/// Another name for [`protocol`].
#[doc(hidden)]
pub use protocol as said;
/// Another name for [`Resume`].
pub use protocol::Resume as Bookmark;
