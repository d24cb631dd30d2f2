//! Mentions and replies: the group messages that reach a browser in spite of a mute or a backoff.
//!
//! Only a mute that excepts them lets them through. They have the timing of all other messages: a
//! notification that the mute would stop names the newest such message instead, once for each device.
//! They also pass the pause of a busy group (`backoff`).
//! Log entries can move to disk before their check, so that message is remembered.

use std::collections::BTreeMap;
use std::time::Duration;

use super::block_filter::{passing, read};
use super::rate_limiter::{Rate, RateLimiter};
use super::{NOTICES_MAX, Notice, Services, Span};
use crate::ids::{Conversation, DeviceId, GroupId, Number, Seq, Timestamp, UserId};
use crate::mailbox::rules::Mailbox;
use crate::message::{Content, EntryKind};
use crate::router::group_message_cache::GroupMessageCache;

/// Messages that pass the mutes of one user, and as many that pass the backoff.
const PASSING: Rate = Rate { total: 20, per_sender: 5, period: Duration::from_secs(600) };

/// Returns whether the data of a sender's client mentions a user in a way that may pass a mute.
pub type MentionReader = fn(client: &str, user: &UserId) -> bool;

/// Message that mentions a user, or replies to one of the user's messages.
struct Mention {
    n: Number,
    seq: Seq,
    from: UserId,
    at: Duration,
    /// Browsers that have had their notification.
    notified: Vec<DeviceId>,
}

/// Newest passing message, by user and group.
#[derive(Default)]
pub(super) struct Mentions {
    /// Without a reader, only replies pass.
    pub(super) reader: Option<MentionReader>,
    newest: BTreeMap<(UserId, GroupId), Mention>,
    muted: RateLimiter,
    unmuted: RateLimiter,
}

impl Mentions {
    /// Examines the entries of a span that are in memory. With `may_hold`, unmuted groups count.
    pub(super) fn note(
        &mut self,
        user: &UserId,
        mailbox: &Mailbox,
        cache: &GroupMessageCache,
        span: Span,
        may_hold: bool,
        now: Duration,
    ) {
        if !may_hold && !awaits_mentions(mailbox, span) {
            return;
        }
        for entry in read(mailbox, cache, span.after, span.last) {
            let Some((group, from)) = passing(mailbox, &entry) else { continue };
            let EntryKind::GroupMessage { seq, content, .. } = &entry.what else { continue };
            let is_excepted = mailbox.mentions_excepted_until(group) > entry.at;
            let is_unmuted =
                || mailbox.muted_until(&Conversation::Group(group.clone())) <= entry.at;
            let can_pass = is_excepted || may_hold && is_unmuted();
            if !can_pass || !self.concerns(user, mailbox, content) {
                continue;
            }
            let limiter = if is_excepted { &mut self.muted } else { &mut self.unmuted };
            let key = (user.clone(), group.clone());
            let known = self.newest.get(&key);
            if known.map_or(self.newest.len() < NOTICES_MAX, |known| known.n < entry.n)
                && limiter.admit(&PASSING, user, from, now)
            {
                let (n, seq, from) = (entry.n, *seq, from.clone());
                self.newest.insert(key, Mention { n, seq, from, at: now, notified: Vec::new() });
            }
        }
    }

    fn concerns(&self, user: &UserId, mailbox: &Mailbox, content: &Content) -> bool {
        let client = content.extra.client();
        content.reply_to.is_some_and(|mid| mailbox.has_lately_written(mid))
            || self.reader.zip(client).is_some_and(|(mentions, client)| mentions(client, user))
    }

    /// Lifts the mute from the notifications of browsers that miss a message up to entry `last`.
    pub(super) fn let_through(
        &mut self,
        mailbox: &Mailbox,
        last: Number,
        notices: &mut Vec<Notice>,
    ) {
        let mut passed = Vec::new();
        for notice in &mut *notices {
            let Some(n) = self.take(mailbox, last, notice) else { continue };
            let (since, muted_until) = (mailbox.came(n), Timestamp(0));
            let services = Services::Browser;
            let unmuted = Notice { n, since, muted_until, services, ..notice.clone() };
            match notice.services {
                Services::Browser | Services::LookingBrowser => *notice = unmuted,
                // The operator's service hears of all messages, by their own numbers.
                Services::Both | Services::Operator => {
                    notice.services = Services::Operator;
                    passed.push(unmuted);
                }
            }
        }
        notices.append(&mut passed);
    }

    /// Like `take_missed`, for a browser's notification that a mute with the exception would stop.
    fn take(&mut self, mailbox: &Mailbox, last: Number, notice: &Notice) -> Option<Number> {
        let Conversation::Group(group) = &notice.conv else { return None };
        let is_for_browser = notice.subscription.is_some() && notice.services != Services::Operator;
        if !is_for_browser || mailbox.mentions_excepted_until(group) <= notice.since {
            return None;
        }
        self.take_missed(mailbox, last, notice)
    }

    /// Returns the entry that a browser has yet to hear of, and records that it does.
    pub(super) fn take_missed(
        &mut self,
        mailbox: &Mailbox,
        last: Number,
        notice: &Notice,
    ) -> Option<Number> {
        let Conversation::Group(group) = &notice.conv else { return None };
        let mention = self.newest.get_mut(&(notice.user.clone(), group.clone()))?;
        let is_missed = notice.acked < mention.n
            && mention.n <= last
            && !mention.notified.contains(&notice.device)
            && !mailbox.blocks(&mention.from)
            && !mailbox.has_read(&notice.conv, mention.seq);
        is_missed.then(|| {
            mention.notified.push(notice.device.clone());
            mention.n
        })
    }

    /// Forgets the messages that are older than `kept_for`.
    pub(super) fn forget(&mut self, kept_for: Duration, now: Duration) {
        self.newest.retain(|_, mention| now <= mention.at + kept_for);
        self.muted.forget(now);
        self.unmuted.forget(now);
    }
}

/// Returns whether a span has messages of a group whose mentions and replies can pass a mute.
pub(super) fn awaits_mentions(mailbox: &Mailbox, span: Span) -> bool {
    let is_excepted = |conv: &Conversation| match conv {
        Conversation::Group(group) => mailbox.mentions_excepted_until(group) > Timestamp(0),
        Conversation::User(_) => false,
    };
    mailbox.excepts_any_mentions()
        && mailbox.has_subscriptions()
        && mailbox.theirs(span.after, span.last).into_keys().any(is_excepted)
}
