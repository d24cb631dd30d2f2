//! Options: settings of a client.

use std::sync::Arc;
use std::time::Duration;

use super::dial::Credential;
use super::frames::Format;
use super::protocol::Resume;
use super::rules::Acks;

/// Frame or change of the connection, for an [`Observer`].
#[derive(Debug, Clone, Copy)]
pub enum Seen<'a> {
    /// The client has connected to this address.
    Opened(&'a str),
    /// The client sends this frame.
    Out(&'a [u8]),
    /// The client has received this frame.
    In(&'a [u8]),
    /// The connection has ended.
    Ended,
}

/// Function that gets all frames in order, for logs and tests.
pub type Observer = Arc<dyn Fn(Seen<'_>) + Send + Sync>;
/// Function that stores a position. The client calls it before it acknowledges the position.
pub type Keeper = Arc<dyn Fn(&Resume) + Send + Sync>;

/// Settings of a client.
#[derive(Clone)]
pub struct Options {
    /// Addresses of nodes, `http://host:port` or `https://host:port`. After a failure, the client tries the next one, and
    /// then the other nodes that the cluster has named.
    pub urls: Vec<String>,
    /// Name of the user.
    pub user: String,
    /// Proof of the user's identity.
    pub credential: Credential,
    /// Name of the device, unique for the user.
    pub device: String,
    /// Name of the device for people, such as "Firefox on Linux". Only used with
    /// [`Credential::Password`].
    pub label: Option<String>,
    /// Encoding of frames.
    pub format: Format,
    /// Position at which an earlier client stopped.
    pub resume: Option<Resume>,
    /// Acknowledgement of numbered events.
    pub acks: Acks,
    /// Interval in which the client sends at least one frame, 1 s to 300 s. `None` for the interval
    /// of the node. Longer intervals save power on a phone; a lost connection is noticed later.
    pub heartbeat: Option<Duration>,
    /// Maximum number of unanswered messages per conversation on one connection. Others wait.
    pub window: usize,
    /// Maximum number of messages in the outbox. Further ones are refused.
    pub outbox_max: usize,
    /// Number of unread events above which events without a number are dropped.
    pub events_max: usize,
    /// Function that gets all frames.
    pub observer: Option<Observer>,
    /// Function that stores positions.
    pub keeper: Option<Keeper>,
}

impl Options {
    /// Creates the default settings for a user.
    #[must_use]
    pub fn new(urls: &[String], user: &str, credential: Credential) -> Self {
        Self {
            urls: urls.to_vec(),
            user: user.to_owned(),
            credential,
            device: "main".to_owned(),
            label: None,
            format: Format::Json,
            resume: None,
            acks: Acks::Taken,
            heartbeat: None,
            window: 32,
            outbox_max: 10_000,
            events_max: 1_024,
            observer: None,
            keeper: None,
        }
    }
}
