//! Deleted messages: finds and replaces the text of messages that were erased for everyone.

use rookery_client::{Client, GroupRefused};

use super::commands::Outcome;
use super::conversation::{Conversation, Item};

/// Text in place of an erased message.
pub(super) const DELETED: &str = "(message deleted)";

impl Conversation {
    /// Records the id of a message, with its index in `items`.
    pub(super) fn learn(&mut self, mid: String, index: usize) {
        self.mids.insert(mid, index);
    }

    /// Returns the id of the user's newest message that is not deleted.
    pub(super) fn newest_mine(&self) -> Option<String> {
        let mine = self.mids.iter().filter(
            |(_, index)| matches!(&self.items[**index], Item::Mine { body, .. } if body != DELETED),
        );
        mine.max_by_key(|(_, index)| **index).map(|(mid, _)| mid.clone())
    }

    /// Replaces the text of an erased message. Returns a line about it.
    pub(super) fn erased(&mut self, mid: &str) -> Option<String> {
        let index = *self.mids.get(mid)?;
        let (Item::Mine { body, .. } | Item::Theirs { body, .. }) = &mut self.items[index] else {
            return None;
        };
        if body == DELETED {
            return None;
        }
        let line = format!("* deleted: {}", super::one_line(body));
        DELETED.clone_into(body);
        Some(line)
    }
}

/// Erases a message for everyone.
pub(super) async fn erase(
    client: Client,
    conv: String,
    mid: String,
) -> Result<Outcome, GroupRefused> {
    client.erase(&conv, &mid).await?;
    Ok(Outcome::Done)
}
