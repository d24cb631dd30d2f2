//! Disappearing messages: their end on this device, without the event `erased`, which can expire.

use std::collections::BTreeSet;
use std::time::Duration;

use super::{Kept, Rules, UnknownFields};

impl Kept {
    /// Returns the id of the message that this one edits.
    pub(super) fn edited(&self) -> Option<&str> {
        self.edits.as_deref().or_else(|| edited(&self.kind, &self.unknown))
    }
}

impl Rules {
    /// Returns the ids of the edits that the next [`Rules::delete_old`] deletes with their message.
    pub(super) fn edits_of_disappeared(&self, now: Duration) -> BTreeSet<&str> {
        let ended = self.disappeared(now);
        let copies = self.messages.values().filter_map(|it| it.mid.as_deref().zip(it.edited()));
        let handed = self.earlier.contents.iter();
        let handed = handed.filter_map(|(mid, it)| Some((&**mid, edited(&it.kind, &it.unknown)?)));
        let edits = copies.chain(handed);
        edits.filter(|(_, target)| ended.contains(target)).map(|(mid, _)| mid).collect()
    }

    /// Returns the ids of the stored messages whose timer has ended.
    fn disappeared(&self, now: Duration) -> BTreeSet<&str> {
        let copies = self.messages.values().filter(|kept| now > kept.until);
        let copies = copies.filter_map(|kept| Some((kept.mid.as_deref()?, &kept.unknown)));
        let handed = self.earlier.contents.iter().filter(|(_, content)| now > content.until);
        let handed = handed.map(|(mid, content)| (mid.as_str(), &content.unknown));
        // Older clients encrypt no timer.
        let has_timer = |(mid, fields): &(&str, &UnknownFields)| {
            fields.ttl_or(None).is_some() || self.backup.is_disappearing(mid)
        };
        copies.chain(handed).filter(has_timer).map(|(mid, _)| mid).collect()
    }

    /// Deletes the messages whose timer has ended, with their edits, which have no timer.
    pub(super) fn delete_disappeared(&mut self, now: Duration) {
        let ended: Vec<String> = self.disappeared(now).into_iter().map(str::to_owned).collect();
        for mid in ended {
            self.forget(&mid, now);
        }
        // Releases up to 0.6.0 have deleted such messages without their edits.
        let copies = self.messages.values().filter_map(|kept| kept.mid.as_ref());
        let others = self.earlier.contents.keys().chain(self.earlier.missing.keys());
        let present: BTreeSet<String> = copies.chain(others).cloned().collect();
        let is_over = |mid: &str| self.backup.is_disappearing(mid) && !present.contains(mid);
        self.messages.retain(|_, kept| !kept.edited().is_some_and(is_over));
        self.earlier.contents.retain(|_, it| !edited(&it.kind, &it.unknown).is_some_and(is_over));
    }
}

/// Returns the id of the message that a content edits, by its envelope.
pub(super) fn edited<'a>(kind: &str, fields: &'a UnknownFields) -> Option<&'a str> {
    fields.reply_to().filter(|_| kind == ".edit")
}
