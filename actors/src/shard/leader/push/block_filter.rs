//! Block filter: keeps the messages of blocked users from causing notifications.
//!
//! The conversation index excludes most of them. It still has messages from before the block, and
//! references to messages of large groups, which name no sender. A check waits briefly while such
//! messages are fetched. Only a message with a known sender passes the filter. Log entries can move
//! to disk before their check, so the filter remembers the newest passing message of each group.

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
const FETCH_WITHIN: Duration = Duration::from_secs(10);
/// Maximum number of ranges that a check fetches at once.
const RANGES_MAX: usize = 8;
/// Maximum number of remembered waits. Further checks do not wait.
const WAITS_MAX: usize = 10_000;

/// Maximum number of remembered senders.
const SENDERS_MAX: usize = 50_000;

/// Deadlines of the checks that wait for group messages, by user and start of the span.
#[derive(Default)]
pub(super) struct Waits(BTreeMap<(UserId, Number), Duration>);

impl Waits {
    /// Returns the messages of a span that are not cached. Empty if the check must not wait.
    pub(super) fn missing(
        &mut self,
        user: &UserId,
        mailbox: &Mailbox,
        cache: &GroupMessageCache,
        span: Span,
        now: Duration,
    ) -> Vec<MessageRange> {
        if span.after >= span.last || self.0.len() >= WAITS_MAX {
            return Vec::new();
        }
        let mut entries = read(mailbox, cache, span.after, span.last);
        entries.retain(|entry| !entry.what.is_silent());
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

/// Group message that has passed the filter.
struct Passed {
    n: Number,
    from: UserId,
    at: Duration,
}

/// Newest passing message, by user and group. Only for users who have blocked somebody.
#[derive(Default)]
pub(super) struct Senders(BTreeMap<(UserId, GroupId), Passed>);

impl Senders {
    /// Examines the entries of a span that are in memory.
    pub(super) fn note(
        &mut self,
        user: &UserId,
        mailbox: &Mailbox,
        cache: &GroupMessageCache,
        span: Span,
        now: Duration,
    ) {
        if !mailbox.blocks_anybody() {
            return;
        }
        for entry in read(mailbox, cache, span.after, span.last) {
            let Some((group, from)) = passing(mailbox, &entry) else { continue };
            let key = (user.clone(), group.clone());
            if self.0.get(&key).map_or(self.0.len() < SENDERS_MAX, |known| known.n < entry.n) {
                self.0.insert(key, Passed { n: entry.n, from: from.clone(), at: now });
            }
        }
    }

    /// Returns the result of `Mailbox::theirs` without the messages of blocked or unknown senders.
    pub(super) fn theirs<'a>(
        &self,
        user: &UserId,
        mailbox: &'a Mailbox,
        cache: &GroupMessageCache,
        Span { after, last }: Span,
    ) -> BTreeMap<&'a Conversation, (Number, Number)> {
        let mut found = mailbox.theirs(after, last);
        if found.is_empty() || !mailbox.blocks_anybody() {
            return found;
        }
        let entries = read(mailbox, cache, after, last);
        found.retain(|conv, span| {
            let group = match conv {
                Conversation::User(from) => return !mailbox.blocks(from),
                Conversation::Group(group) => group,
            };
            let known = self.0.get(&(user.clone(), group.clone()));
            let known =
                known.filter(|it| after < it.n && it.n <= last && !mailbox.blocks(&it.from));
            let passes =
                |entry: &&Entry| passing(mailbox, entry).is_some_and(|(of, _)| of == group);
            let passed = entries.iter().filter(passes).map(|it| it.n).chain(known.map(|it| it.n));
            let Some(ends) = passed.clone().min().zip(passed.max()) else { return false };
            *span = ends;
            true
        });
        found
    }

    /// Forgets the messages from before `time`.
    pub(super) fn forget(&mut self, time: Duration) {
        self.0.retain(|_, passed| time <= passed.at);
    }
}

/// Returns the newest entries after `after` up to `last` that are in memory.
pub(super) fn read(
    mailbox: &Mailbox,
    cache: &GroupMessageCache,
    after: Number,
    last: Number,
) -> Vec<Entry> {
    let on_disk = mailbox.log().warm_from().0.saturating_sub(1);
    let after = after.0.max(on_disk).max(last.0.saturating_sub(EXAMINED_MAX));
    let count = usize::try_from(last.0.saturating_sub(after)).unwrap_or_default();
    let result = mailbox.log().read(Number(after), count, usize::MAX);
    let ReadResult::Entries(mut entries) = result else { return Vec::new() };
    cache.fill(&mut entries);
    entries
}

/// Returns group and sender of a group message that may cause a notification.
pub(super) fn passing<'a>(
    mailbox: &Mailbox,
    entry: &'a Entry,
) -> Option<(&'a GroupId, &'a UserId)> {
    let EntryKind::GroupMessage { group, from, .. } = &entry.what else { return None };
    (!entry.what.is_silent() && !mailbox.blocks(from)).then_some((group, from))
}
