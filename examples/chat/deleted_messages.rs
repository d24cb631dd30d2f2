//! Deleted messages: replaces the text of messages that were erased for everyone, and removes
//! those that the user has deleted on another device.

use rookery_client::{Client, Deletion, Event, GroupRefused};

use super::Chat;
use super::commands::Outcome;
use super::conversation::{Conversation, Item};

/// Text in place of an erased message.
pub(super) const DELETED: &str = "(message deleted)";

/// Place of a message in the user's log.
pub(super) struct Place {
    n: u64,
    at: u64,
    /// Message that this silent one is about.
    target: Option<String>,
}

impl Chat {
    /// Applies the deletions of an event. Returns whether the event has nothing to show.
    pub(super) fn follow_deletions(&mut self, event: &Event) -> bool {
        for deletion in Deletion::of(event, &self.arguments.user) {
            let (Deletion::Message { conv, .. } | Deletion::UpTo { conv, .. }) = &deletion;
            let removed = self.of(conv).delete(&deletion);
            if let Some(count) = self.elsewhere.remove(conv).filter(|count| *count > removed) {
                self.elsewhere.insert(conv.clone(), count - removed);
            }
        }
        let (n, conv, mid, at, kind, target) = match event {
            Event::Message { n, message } => {
                (*n, &message.conv, &message.mid, message.at, &*message.kind, &message.reply_to)
            }
            Event::Sent { n, sent } => {
                let kind = sent.kind.as_deref().unwrap_or_default();
                (*n, &sent.conv, &sent.mid, sent.at, kind, &sent.reply_to)
            }
            _ => return false,
        };
        let target = target.clone().filter(|_| kind.starts_with('.'));
        let Conversation { places, deleted, .. } = self.of(conv);
        if kind == Deletion::KIND || target.iter().chain([mid]).any(|id| deleted.contains(id)) {
            return true;
        }
        places.insert(mid.clone(), Place { n, at, target });
        false
    }
}

impl Conversation {
    /// Removes messages. Returns the number of those from other users.
    fn delete(&mut self, deletion: &Deletion) -> u64 {
        match deletion {
            Deletion::Message { mid, .. } => self.deleted.extend([mid.clone()]),
            Deletion::UpTo { n, at, .. } => {
                let covered = self.places.iter().filter(|(_, of)| of.n <= *n && of.at <= *at);
                self.deleted.extend(covered.map(|(mid, _)| mid.clone()));
            }
        }
        let mut theirs = 0;
        for (mid, index) in &self.mids {
            let target = self.places.get(mid).and_then(|place| place.target.as_ref());
            if !target.into_iter().chain([mid]).any(|id| self.deleted.contains(id)) {
                continue;
            }
            // Replies refer to entries by index, so an empty one stays.
            let item = std::mem::replace(&mut self.items[*index], Item::Note(String::new()));
            theirs += u64::from(matches!(item, Item::Theirs { .. }));
            let (Item::Mine { body, .. } | Item::Theirs { body, .. }) = item else { continue };
            let end = format!(": {}", super::one_line(&body));
            if let Some(line) = self.missed.iter().position(|line| line.ends_with(&end)) {
                self.missed.remove(line);
            }
        }
        theirs
    }

    /// Records the id of a message, with its index in `items`.
    pub(super) fn learn(&mut self, mid: String, index: usize) {
        self.mids.insert(mid, index);
    }

    /// Records the place of a message from the backup.
    pub(super) fn place(&mut self, mid: &str, n: u64, at: u64) {
        self.places.entry(mid.to_owned()).or_insert(Place { n, at, target: None });
    }

    /// Returns the id of the user's newest message that is not deleted.
    pub(super) fn newest_mine(&self) -> Option<String> {
        let mine = self.mids.iter().filter(
            |(_, index)| matches!(&self.items[**index], Item::Mine { body, .. } if body != DELETED),
        );
        // An id begins with its time. Earlier messages from the backup have later indexes.
        mine.map(|(mid, _)| mid).max().cloned()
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

#[cfg(test)]
mod tests {
    use clap::Parser;
    use rookery_client::said::Message;

    use super::*;
    use crate::Arguments;

    #[test]
    fn only_own_deletions_remove_messages_and_their_edits() {
        let arguments = Arguments::parse_from(["chat", "--user", "ann", "--with", "eve"]);
        let mut chat = Chat::new(arguments, time::UtcOffset::UTC);
        let log = [
            ("bob", "text", "cleared", None),
            ("bob", "text", "kept", Some("1")),
            ("bob", "text", "deleted", None),
            ("bob", ".edit", "earlier edit", Some("3")),
            ("bob", ".delete", r#"[{"conv":"u:bob","mid":"2"}]"#, None),
            ("ann", ".delete", r#"[7,{"conv":"u:bob","mid":"3"}]"#, None),
            ("ann", ".delete", r#"[{"conv":"u:bob","n":1,"at":9}]"#, None),
            ("bob", ".edit", "later edit", Some("1")),
        ];
        for (n, (from, kind, body, target)) in (1_u64..).zip(log) {
            let message = Message {
                mid: n.to_string(),
                conv: format!("u:{from}"),
                from: from.into(),
                device: "web".into(),
                seq: n,
                at: n,
                kind: kind.into(),
                body: body.into(),
                reply_to: target.map(String::from),
                client: None,
                ttl_s: None,
                erased: false,
            };
            chat.heard(Event::Message { n, message });
        }
        assert_eq!(chat.elsewhere, [("u:bob".to_owned(), 1)].into());
        let Conversation { items, missed, .. } = chat.of("u:bob");
        assert_eq!(*missed, ["bob: kept"]);
        assert_eq!(items.iter().filter(|item| matches!(item, Item::Theirs { .. })).count(), 1);
    }
}
