//! Requests: frames from the client to a node.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

/// Message to send. Every retry uses the same `cid`, so the cluster stores the message only once.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct Letter {
    /// Conversation: `u:<user>` or `g:<group>`.
    pub to: String,
    /// Id that the client chooses, unique among all messages of the user.
    pub cid: String,
    /// Type of the body, such as `text`.
    pub kind: String,
    /// Content, at most 32 KiB. Nodes do not interpret it.
    pub body: String,
    /// `mid` of the message that this one answers.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reply_to: Option<String>,
    /// Additional data for other clients: a JSON object of at most 1 KiB, delivered unchanged.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub client: Option<serde_json::Value>,
    /// Seconds after which the message disappears for everyone: 5 to 2,592,000.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ttl_s: Option<u32>,
}

/// Returns the full id of a conversation. The id of a group may lack the prefix `g:`.
#[must_use]
pub fn conversation_id(name: &str) -> String {
    /// Lengths of the ids that the cluster gives to the groups of operators and of users.
    const GROUP_ID_CHARACTERS: [usize; 2] = [21, 22];
    let is_group = GROUP_ID_CHARACTERS.contains(&name.len())
        && name.bytes().all(|byte| byte.is_ascii_digit() || byte.is_ascii_uppercase());
    if is_group { format!("g:{name}") } else { name.to_owned() }
}

impl Letter {
    /// Creates a text message to a conversation.
    #[must_use]
    pub fn text(to: &str, cid: String, body: &str) -> Self {
        Self {
            to: to.to_owned(),
            cid,
            kind: "text".to_owned(),
            body: body.to_owned(),
            reply_to: None,
            client: None,
            ttl_s: None,
        }
    }
}

/// Position in the user's log. The client stores it, and sends it at the next login.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Resume {
    /// Number of the newest stored event.
    pub n: u64,
    /// Id of the log.
    pub epoch: String,
    /// Mark of that event. Without it, a client can skip messages after a rollback of the server.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mark: Option<u32>,
}

/// Frame from the client to a node.
#[derive(Debug, Clone, PartialEq)]
#[expect(missing_docs, reason = "the fields have the names of the protocol")]
pub enum Request {
    /// Authenticates the connection. Always the first request. Sent again, it extends the life of the
    /// connection to the end of a newer token.
    Auth {
        id: u64,
        token: String,
        device: String,
        resume: Option<Resume>,
        heartbeat_ms: Option<u64>,
    },
    /// Sends a message.
    Send { id: u64, letter: Arc<Letter> },
    /// Acknowledges all events up to `n`.
    Ack { n: u64 },
    /// Keeps the connection alive. With `n`, also acknowledges all events up to `n`.
    Ping { n: Option<u64> },
    /// Requests at most `limit` events after the number `after` again.
    Pull { id: u64, after: u64, limit: u32 },
    /// Reports that the user has read all messages up to `seq`.
    Read { id: u64, conv: String, seq: u64 },
    /// Any other request, with the parameters of the application.
    Other { id: Option<u64>, op: String, d: serde_json::Value },
}
