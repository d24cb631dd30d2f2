//! Block filter: keeps the messages of blocked users from causing notifications.
//!
//! The conversation index excludes most of them. It still has messages from before the block, and
//! references to messages of large groups, which name no sender. A message that is not in memory
//! passes the filter, because a missing notification is worse than a surplus one.

use std::collections::BTreeMap;

use crate::ids::{Conversation, GroupId, Number};
use crate::mailbox::log::ReadResult;
use crate::mailbox::rules::Mailbox;
use crate::message::{Entry, EntryKind};
use crate::router::group_message_cache::GroupMessageCache;

/// Maximum number of entries examined for one check.
const EXAMINED_MAX: u64 = 4_096;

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
