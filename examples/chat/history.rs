//! History: shows earlier messages from the backup.

use rookery_client_encryption::SavedMessage;
use time::OffsetDateTime;

use super::conversation::{Fate, Item};
use super::encryption::marked;
use super::restore::{NOT_READ, READ};
use super::{Chat, one_line};

/// Number of messages that one command shows.
pub(super) const PAGE: usize = 30;

/// Result of a command about the backup.
pub(super) struct Page {
    pub(super) conv: String,
    /// Earlier messages with their edits, if the command asks for them.
    pub(super) messages: Option<Vec<SavedMessage>>,
    pub(super) notes: Vec<String>,
}

impl Chat {
    /// Shows a page. Returns the lines to print in pipe mode.
    pub(super) fn show_page(&mut self, Page { conv, messages, mut notes }: Page) -> Vec<String> {
        let mut lines = Vec::new();
        if let Some(all) = messages {
            let page: Vec<_> = all.iter().filter(|message| message.target().is_none()).collect();
            let has_more = page.len() == PAGE;
            self.of(&conv).oldest_saved = has_more.then(|| page[0].mid.clone());
            let mut day = None;
            for message in page.into_iter().filter(|message| !message.kind.starts_with('.')) {
                let at = OffsetDateTime::from_unix_timestamp((message.at / 1_000).cast_signed());
                let date = at.unwrap_or(OffsetDateTime::UNIX_EPOCH).to_offset(self.offset).date();
                if day.replace(date) != Some(date) {
                    lines.push(self.of(&conv).note(format!("from the backup: {date}")));
                }
                lines.push(self.show_saved(message, &all));
            }
            let end = "the backup has no earlier messages of this conversation";
            notes.insert(0, if has_more { "/history shows earlier messages" } else { end }.into());
        }
        lines.extend(self.notes(notes.iter().map(|note| one_line(note))));
        lines
    }

    fn show_saved(&mut self, message: &SavedMessage, all: &[SavedMessage]) -> String {
        let SavedMessage { mid, conv, kind, at, n, client, .. } = message;
        let is_edit = |edit: &&SavedMessage| {
            let is_trusted = !edit.is_unencrypted() || message.is_unencrypted();
            edit.kind == ".edit"
                && edit.target() == Some(mid)
                && edit.from == message.from
                && is_trusted
        };
        let body = &all.iter().rfind(is_edit).unwrap_or(message).body;
        let body = if message.is_unencrypted() { marked(kind, body) } else { body.clone() };
        let (from, is_own) = (one_line(&message.from), message.from == self.arguments.user);
        let conversation = self.of(conv);
        let mut body = conversation.text_of(kind, &body);
        let admin = client.as_ref().and_then(|client| client["shared_by"].as_str());
        if let Some(admin) = admin.filter(|_| *n == 0) {
            body = format!("(shared by {}) {body}", one_line(admin));
        }
        let line = format!("{from} (earlier): {}", one_line(&body));
        // A message has one place on the screen, so that an erasure leaves no copy.
        let shown = conversation.mids.get(mid).map(|index| &mut conversation.items[*index]);
        let item = match shown.map(|item| std::mem::replace(item, Item::Note(String::new()))) {
            Some(Item::Mine { fate, .. }) => Item::Mine { body, fate, at: *at },
            Some(Item::Theirs { seq, .. }) => Item::Theirs { from, body, seq, at: *at },
            _ if is_own => Item::Mine { body, fate: Fate::Sent(NOT_READ), at: *at },
            _ => Item::Theirs { from, body, seq: READ, at: *at },
        };
        let index = conversation.say(item);
        conversation.learn(mid.clone(), index);
        conversation.place(mid, *n, *at);
        line
    }
}

#[cfg(test)]
mod tests {
    use clap::Parser;
    use serde_json::json;

    use super::*;
    use crate::Arguments;

    #[test]
    fn earlier_messages_have_their_valid_edits_and_marks() {
        let arguments = Arguments::parse_from(["chat", "--user", "ann", "--with", "bob"]);
        let mut chat = Chat::new(arguments, time::UtcOffset::UTC);
        let newest =
            chat.conversation.say(Item::Mine { body: "new".into(), fate: Fate::Sent(9), at: 9 });
        chat.conversation.learn("9".to_owned(), newest);
        let saved = [
            ("ann", "text", "helo", false),
            ("ann", ".edit", "hello", false),
            ("bob", ".edit", "by another user", false),
            ("ann", ".edit", "by a node", true),
            ("bob", "text", "pay\u{1b}me", true),
        ];
        let messages = (1..).zip(saved).map(|(mid, (from, kind, body, is_clear))| SavedMessage {
            mid: format!("{mid}"),
            conv: "u:bob".into(),
            from: from.into(),
            kind: kind.into(),
            body: body.into(),
            reply_to: Some("1".into()),
            client: Some(json!({"unencrypted": is_clear})),
            ..SavedMessage::default()
        });
        let page = Page { conv: "u:bob".into(), messages: Some(messages.collect()), notes: vec![] };
        let lines = chat.show_page(page);
        assert_eq!(lines[0], "* from the backup: 1970-01-01");
        assert_eq!(lines[1..3], ["ann (earlier): hello", "bob (earlier): (not encrypted) pay me"]);
        assert_eq!(chat.conversation.newest_mine().as_deref(), Some("9"), "target of /delete");
    }
}
