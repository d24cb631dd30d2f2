//! Held messages: they wait for their text, or for the owner's trust in new keys.

use rookery_client::protocol::Message;
use serde::{Deserialize, Serialize};

use super::{Stored, Table, Tables};

const HELD: Table<Held> = Table::named("held");
/// Maximum number of held messages. A further one replaces the oldest.
const HELD_MAX: usize = 500;
/// Ids of decrypted messages that were dropped.
const DROPPED: Table<String> = Table::named("dropped");
/// Maximum number of these ids. The encryption can open only fewer messages again.
const DROPPED_MAX: u64 = 2_000;

/// Message from the cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Arrival {
    pub(crate) mid: String,
    pub(crate) conv: String,
    pub(crate) from: String,
    pub(crate) at: u64,
    pub(crate) kind: String,
    pub(crate) body: String,
    pub(crate) reply_to: Option<String>,
    pub(crate) ttl_s: Option<u32>,
    /// Whether the message has `client.as_admin`, which nodes accept only from a group's admin.
    #[serde(default)]
    pub(crate) as_admin: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Held {
    pub(crate) message: Arrival,
    pub(crate) reason: Reason,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Reason {
    /// The message is still encrypted. Its sender is asked for the text.
    Unreadable,
    /// The message is decrypted. It comes from new keys with this safety number.
    NewKeys(String),
}

impl From<Message> for Arrival {
    fn from(message: Message) -> Self {
        let Message { mid, conv, from, at, kind, body, reply_to, client, ttl_s, .. } = message;
        let as_admin = client.is_some_and(|it| it["as_admin"].as_bool() == Some(true));
        Self { mid, conv, from, at, kind, body, reply_to, ttl_s, as_admin }
    }
}

impl From<Arrival> for Message {
    fn from(arrival: Arrival) -> Self {
        let Arrival { mid, conv, from, at, kind, body, reply_to, ttl_s, as_admin } = arrival;
        let client = as_admin.then(|| serde_json::json!({"as_admin": true}));
        let (device, seq, erased) = (String::new(), 0, false);
        Self { mid, conv, from, device, seq, at, kind, body, reply_to, client, ttl_s, erased }
    }
}

impl Tables {
    pub(crate) fn hold(&self, held: &Held) -> Stored<()> {
        self.put(&HELD, &held.message.mid, held)?;
        if self.count(&HELD)? > HELD_MAX as u64 {
            for oldest in self.list(&HELD, "", 1)? {
                tracing::warn!(user = oldest.message.from, "held message dropped: too many wait");
                self.drop_message(&oldest.message.mid)?;
            }
        }
        Ok(())
    }

    /// Returns the held messages, oldest first.
    pub(crate) fn held(&self) -> Stored<Vec<Held>> {
        self.list(&HELD, "", HELD_MAX)
    }

    /// Drops a message for good. Otherwise a repetition could pass after the owner has trusted its
    /// sender, or other keys of its sender.
    pub(crate) fn drop_message(&self, mid: &str) -> Stored<()> {
        self.put(&DROPPED, mid, &mid.to_owned())?;
        if self.count(&DROPPED)? > DROPPED_MAX {
            self.list(&DROPPED, "", 1)?
                .iter()
                .try_for_each(|oldest| self.remove(&DROPPED, oldest))?;
        }
        self.release(mid)
    }

    /// Returns whether a message is passed on, dropped, or held for the owner.
    pub(crate) fn is_decided(&self, mid: &str) -> Stored<bool> {
        Ok(self.record_of_mid(mid)?.is_some()
            || self.get(&DROPPED, mid)?.is_some()
            || self.get(&HELD, mid)?.is_some_and(|held| held.reason != Reason::Unreadable))
    }

    pub(crate) fn release(&self, mid: &str) -> Stored<()> {
        self.remove(&HELD, mid)
    }
}
