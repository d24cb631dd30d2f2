//! Restore: keeps the shown messages when the cluster has a new log, which repeats some of them.

use rookery_client::{Event, Marks};

use super::Chat;
use super::conversation::{Conversation, Fate, Item};

/// `seq` of a message of an earlier log that was read. All watermarks cover it.
pub(super) const READ: u64 = 0;
/// `seq` of an own message of an earlier log that was not read. No watermark covers it.
pub(super) const NOT_READ: u64 = u64::MAX;

impl Chat {
    /// Handles a lost position. Returns a line about it.
    pub(super) fn lost_position(&mut self, reason: &str) -> String {
        if reason == "trimmed" {
            let text = "messages are missing: this device was away for too long";
            return self.conversation.note(text.to_owned());
        }
        self.conversation.forget_numbers();
        self.others.values_mut().for_each(Conversation::forget_numbers);
        let text =
            "the server was restored from a backup: its newest messages may be missing there";
        self.conversation.note(text.to_owned())
    }

    /// Returns whether an event was shown before. Its message then takes the `seq` of the new log.
    pub(super) fn is_repeated(&mut self, event: &Event) -> bool {
        match event {
            Event::Message { message, .. } => {
                self.of(&message.conv).renumber(&message.mid, message.seq)
            }
            Event::Sent { sent, .. } => self.of(&sent.conv).renumber(&sent.mid, sent.seq),
            Event::Group { change, .. } => {
                !self.of(&change.conv).changes.insert((change.at, change.seq))
            }
            _ => false,
        }
    }
}

impl Conversation {
    /// Forgets all values of `seq`, because the new log gives them to other messages.
    fn forget_numbers(&mut self) {
        for item in &mut self.items {
            match item {
                Item::Mine { fate: Fate::Sent(seq), .. } => {
                    let has_expired = self.expired.iter().any(|range| range.contains(seq));
                    *seq = if *seq <= self.marks.read && !has_expired { READ } else { NOT_READ };
                }
                Item::Theirs { seq, .. } => *seq = READ,
                Item::Mine { .. } | Item::Note(_) => {}
            }
        }
        self.expired.clear();
        (self.marks, self.read, self.is_restored) = (Marks::default(), 0, true);
    }

    /// Gives a message of an earlier log its present `seq`. Returns false for other messages.
    fn renumber(&mut self, mid: &str, present: u64) -> bool {
        let Some(index) = self.mids.get(mid).filter(|_| self.is_restored) else { return false };
        match &mut self.items[*index] {
            Item::Mine { fate: Fate::Sent(READ), .. } => {}
            Item::Mine { fate, .. } => *fate = Fate::Sent(present),
            Item::Theirs { seq, .. } => *seq = present,
            Item::Note(_) => {}
        }
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_new_log_keeps_the_messages_and_drops_their_numbers() {
        let mut conversation = Conversation::new("u:bob");
        for (mid, seq) in [("read", 1), ("repeated", 2), ("lost", 3)] {
            let item = Item::Mine { body: mid.to_owned(), fate: Fate::Sent(seq), at: seq };
            let index = conversation.say(item);
            conversation.learn(mid.to_owned(), index);
        }
        conversation.marks = Marks { sent: 3, delivered: 2, read: 1 };
        conversation.forget_numbers();
        let known = ["read", "repeated", "new"].map(|mid| conversation.renumber(mid, 7));
        assert_eq!(known, [true, true, false]);
        let seqs = conversation.items.iter().map(|item| match item {
            Item::Mine { fate: Fate::Sent(seq), .. } => Some(*seq),
            _ => None,
        });
        assert!(seqs.eq([READ, 7, NOT_READ].map(Some)));
        assert_eq!(conversation.marks, Marks::default());
    }
}
