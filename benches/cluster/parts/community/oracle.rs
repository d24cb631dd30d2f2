//! Oracle: checks that each user receives each message once, unchanged, and in one common order.

use std::collections::HashMap;

use anyhow::Context;

use super::mix::{self, Chat, Mix};

/// Sent messages, and the progress of their recipients.
pub(super) struct Oracle {
    /// Highest `seq` that each chat has when all messages so far are stored.
    heads: HashMap<Chat, u64>,
    /// Highest `seq` of each chat that the active users have acknowledged without a download.
    skipped: HashMap<Chat, u64>,
    /// Highest `seq` that a user has received in a chat.
    positions: HashMap<(usize, Chat), u64>,
    /// Number of the message at each `seq`, as the first recipient saw it.
    order: HashMap<(Chat, u64), u64>,
    /// Number of the newest message, by recipient, chat and sender.
    newest: HashMap<(usize, Chat, usize), u64>,
}

/// Numbered event of a chat.
pub(super) struct Entry<'a> {
    pub(super) chat: Chat,
    pub(super) seq: u64,
    /// Sender and body. `None` for the user's own message, and for the creation of a group.
    pub(super) message: Option<(usize, &'a str)>,
}

impl Oracle {
    pub(super) fn new(mix: &Mix) -> Self {
        Self {
            // The creation of a group takes its first `seq`.
            heads: (0..mix.groups.len()).map(|group| (Chat::Group(group), 1)).collect(),
            skipped: HashMap::new(),
            positions: HashMap::new(),
            order: HashMap::new(),
            newest: HashMap::new(),
        }
    }

    pub(super) fn record_sent(&mut self, chat: Chat) {
        *self.heads.entry(chat).or_default() += 1;
    }

    /// Expects the messages so far only from absent users.
    pub(super) fn record_skip(&mut self) {
        self.skipped.clone_from(&self.heads);
    }

    /// Checks the next entry that a user has received.
    pub(super) fn check(&mut self, user: usize, entry: &Entry<'_>) -> anyhow::Result<()> {
        let Entry { chat, seq, message } = *entry;
        if seq <= self.start(user, chat) {
            return Ok(());
        }
        let expected = self.position(user, chat) + 1;
        anyhow::ensure!(seq == expected, "received `seq` {seq} instead of {expected}");
        anyhow::ensure!(seq <= self.head(chat), "received more messages than were sent");
        self.positions.insert((user, chat), seq);
        let Some((from, body)) = message else { return Ok(()) };
        let number = body.split_once(':').and_then(|(number, _)| number.parse().ok());
        let number = number.filter(|number| mix::body(*number) == body);
        let number = number.with_context(|| format!("the body at `seq` {seq} has changed"))?;
        anyhow::ensure!(
            *self.order.entry((chat, seq)).or_insert(number) == number,
            "another member received a different message at `seq` {seq}"
        );
        anyhow::ensure!(
            self.newest.insert((user, chat, from), number) < Some(number),
            "the message at `seq` {seq} is a duplicate, or out of its sender's order"
        );
        Ok(())
    }

    /// Returns the number of entries of a chat that a user has yet to receive.
    pub(super) fn missing(&self, user: usize, chat: Chat) -> u64 {
        self.head(chat) - self.position(user, chat)
    }

    /// Returns the number of distinct messages that were received.
    pub(super) fn checked_messages(&self) -> usize {
        self.order.len()
    }

    fn head(&self, chat: Chat) -> u64 {
        self.heads.get(&chat).copied().unwrap_or(0)
    }

    fn position(&self, user: usize, chat: Chat) -> u64 {
        self.positions.get(&(user, chat)).copied().unwrap_or_else(|| self.start(user, chat))
    }

    fn start(&self, user: usize, chat: Chat) -> u64 {
        self.skipped.get(&chat).copied().filter(|_| !mix::is_absent(user)).unwrap_or(0)
    }
}
