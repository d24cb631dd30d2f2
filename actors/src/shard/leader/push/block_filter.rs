//! Block filter: keeps the messages of blocked users from causing notifications.
//!
//! The conversation index excludes most of them. It still has messages from before the block, and
//! references to messages of large groups, which name no sender. A check waits briefly while such
//! messages are fetched. A message that is still not in memory passes the filter, because a missing
//! notification is worse than a surplus one.

use std::collections::BTreeMap;
use std::time::Duration;

use super::Span;
use crate::ids::{Conversation, GroupId, Number, UserId};
use crate::mailbox::log::ReadResult;
use crate::mailbox::rules::Mailbox;
use crate::message::{Entry, EntryKind};
use crate::router::group_message_cache::{GroupMessageCache, MessageRange, missing_ranges};

/// Maximum number of entries examined for one check.
const EXAMINED_MAX: u64 = 4_096;
/// Time after which a check goes on without the missing messages.
const FETCH_WITHIN: Duration = Duration::from_secs(2);
/// Maximum number of ranges that a check fetches at once.
const RANGES_MAX: usize = 8;
/// Maximum number of remembered waits. Further checks do not wait.
const WAITS_MAX: usize = 10_000;

/// Deadlines of the checks that wait for group messages, by user and start of the span.
#[derive(Default)]
pub(super) struct Waits(BTreeMap<(UserId, Number), Duration>);

impl Waits {
    /// Returns the messages to fetch before a span is checked. Empty if the check must not wait.
    pub(super) fn missing(
        &mut self,
        user: &UserId,
        mailbox: &Mailbox,
        cache: &GroupMessageCache,
        span: Span,
        now: Duration,
    ) -> Vec<MessageRange> {
        if !mailbox.blocks_anybody() || span.after >= span.last || self.0.len() >= WAITS_MAX {
            return Vec::new();
        }
        let entries = read(mailbox, cache, span.after, span.last).unwrap_or_default();
        let mut ranges = missing_ranges(&entries);
        let key = (user.clone(), span.after);
        if ranges.is_empty() || now >= *self.0.entry(key).or_insert(now + FETCH_WITHIN) {
            return Vec::new();
        }
        ranges.truncate(RANGES_MAX);
        ranges
    }

    /// Forgets the waits that have ended before `time`.
    pub(super) fn forget(&mut self, time: Duration) {
        self.0.retain(|_, deadline| time <= *deadline);
    }
}

/// Returns the result of `Mailbox::theirs` without the messages of blocked users.
pub(super) fn theirs<'a>(
    mailbox: &'a Mailbox,
    cache: &GroupMessageCache,
    after: Number,
    last: Number,
) -> BTreeMap<&'a Conversation, (Number, Number)> {
    let mut found = mailbox.theirs(after, last);
    if found.is_empty() || !mailbox.blocks_anybody() {
        return found;
    }
    let entries = read(mailbox, cache, after, last);
    found.retain(|conv, span| match (conv, &entries) {
        (Conversation::User(user), _) => !mailbox.blocks(user),
        (Conversation::Group(_), None) => true,
        (Conversation::Group(group), Some(entries)) => {
            let mut passed = entries.iter().filter(|entry| passes(mailbox, group, &entry.what));
            let Some(first) = passed.next() else { return false };
            *span = (first.n, passed.next_back().unwrap_or(first).n);
            true
        }
    });
    found
}

/// Returns the entries after `after` up to `last`. `None` if they are on disk, or too many.
fn read(
    mailbox: &Mailbox,
    cache: &GroupMessageCache,
    after: Number,
    last: Number,
) -> Option<Vec<Entry>> {
    let count = last.0.checked_sub(after.0).filter(|count| *count <= EXAMINED_MAX)?;
    let result = mailbox.log().read(after, usize::try_from(count).ok()?, usize::MAX);
    let ReadResult::Entries(mut entries) = result else { return None };
    cache.fill(&mut entries);
    (entries.last()?.n == last).then_some(entries)
}

fn passes(mailbox: &Mailbox, wanted: &GroupId, what: &EntryKind) -> bool {
    match what {
        EntryKind::GroupMessage { group, from, .. } => {
            group == wanted && !what.is_silent() && !mailbox.blocks(from)
        }
        EntryKind::Referred { group, .. } => group == wanted,
        _ => false,
    }
}
