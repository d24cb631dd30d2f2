//! Push notifications: finds devices that have not acknowledged messages, for the operator to wake.
//!
//! Owns      volatile state only: pending checks, and recent notifications.
//! Promises  a device that has not acknowledged a message within the configured time causes a
//!           notification. While the conversation stays unread, more notifications follow after
//!           growing pauses. Notifications are never early, and late by at most an eighth of that
//!           time plus one tick, unless `block_filter` must fetch messages. Urgent messages do not
//!           wait (`urgent`), nor do calls (`rings`). Browsers hear of newer messages without these
//!           pauses, and before the configured time if nobody is present (`prompt`). Mentions
//!           and replies can pass a mute (`mentions`). A browser that has stopped looking hears
//!           less often of busy groups (`backoff`).
//! Never     names a sender, contains message text, or reports a blocked user (`block_filter`).
//! Fails by  forgetting. The next leader checks the users with unacknowledged messages. A repeated
//!           notification has the same entry number.

mod backoff;
mod block_filter;
mod mentions;
mod notices;
mod prompt;
mod rate_limiter;
mod rings;
mod shown;
mod urgent;

use std::collections::BTreeMap;
use std::time::Duration;

use super::pending_cursors::PendingCursors;
use super::{Output, ShardLeader, Source};
use crate::ids::{Conversation, DeviceId, Epoch, Number, Timestamp, UserId, millis};
use crate::mailbox::log::ReadResult;
use crate::mailbox::rules::Mailbox;
use crate::message::{DeviceInfo, Entry, EntryKind};
use crate::packet::Fetch;
use crate::router::group_message_cache::{GroupMessageCache, MessageRange};
use crate::shard::state::{PUSH_LOOK_BACK as LOOK_BACK, State};

pub use mentions::MentionReader;
pub use notices::{Notice, Services};
pub(crate) use prompt::ConnectedDevice;
pub(in crate::shard) use rings::Ring;

/// Time in which a running client acknowledges a message or confirms a ring.
const ANSWER_WITHIN: Duration = Duration::from_secs(2);
/// Pause after the first notification of a conversation. It doubles with each further notification
/// until the device acknowledges the messages.
const FIRST_PAUSE: Duration = Duration::from_secs(60);
/// Longest pause between two notifications of a conversation with newer messages.
const LONGEST_PAUSE: Duration = Duration::from_secs(600);
/// Maximum number of notifications that repeat an earlier one, because no newer messages came.
const REMINDERS_MAX: u32 = 4;
/// Time after which a notification is forgotten. Newer messages then cause one without a pause.
const FORGOTTEN_AFTER: Duration = Duration::from_secs(1_200);
/// Maximum number of users checked in one tick.
const AT_ONCE: usize = 256;
/// Interval between two steps of a new leader's scan. Each step reads at most one
/// user from disk.
const SCAN_EVERY: Duration = Duration::from_millis(250);
/// Maximum number of notifications remembered. Conversations beyond it may be reported again too
/// early.
const NOTICES_MAX: usize = 50_000;
/// Number of time steps in the configured time. Due times are rounded up to a step, so that a user
/// with many messages is checked a few times and not once per message.
const STEPS: u32 = 8;

/// Range of log entries: after `after`, up to and including `last`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Span {
    after: Number,
    last: Number,
}

impl Span {
    /// Extends the span to include another one.
    fn include(&mut self, other: Self) {
        *self = Self { after: self.after.min(other.after), last: self.last.max(other.last) };
    }
}

/// Part of a user's log to check: everything if `None`, otherwise one conversation of one device.
/// The other entries in its span were checked before, and the record of their notifications may
/// have expired.
type Scope = Option<(DeviceId, Conversation)>;

/// Entries of a user's log to check for unacknowledged messages.
struct Check {
    scope: Scope,
    span: Span,
}

type Key = (UserId, DeviceId, Conversation);

/// Last notification about a conversation to a device.
#[derive(Debug, Clone, Copy)]
struct LastNotice {
    /// Entry that the notification named.
    n: Number,
    /// Newest message that it covered.
    upto: Number,
    at: Duration,
    /// Number of notifications since the device last acknowledged the conversation.
    count: u32,
    /// Number of notifications that repeated this one.
    reminders: u32,
}

impl LastNotice {
    /// Returns the time from which another notification is possible.
    fn next_at(&self) -> Duration {
        let doublings = self.count.saturating_sub(1).min(16);
        self.at + (FIRST_PAUSE * 2_u32.pow(doublings)).min(LONGEST_PAUSE)
    }
}

/// Decision about a conversation with unacknowledged messages.
#[derive(Debug, PartialEq, Eq)]
enum Verdict {
    Notify,
    Later(Duration),
    Nothing,
}

/// Pending checks and recent notifications of one shard.
#[derive(Default)]
pub(super) struct PushScheduler {
    /// Time that a device has to acknowledge a message. `None` disables notifications.
    after: Option<Duration>,
    /// Pending checks, by time step, user and scope.
    marks: BTreeMap<(u64, UserId, Scope), Span>,
    last_notices: BTreeMap<Key, LastNotice>,
    /// Progress of a new leader's scan: the last user checked. `None` when it is
    /// complete.
    scan: Option<Option<UserId>>,
    scan_due: Duration,
    forget_due: Duration,
    /// Pending checks for prompt notifications. `None` if browsers wait for `after`, too.
    prompt: Option<prompt::PromptChecks>,
    shown: shown::Shown,
    urgent: rate_limiter::RateLimiter,
    unconfirmed: rings::Unconfirmed,
    waits: block_filter::Waits,
    senders: block_filter::Senders,
    mentions: mentions::Mentions,
    backoff: backoff::Backoff,
}

impl PushScheduler {
    fn new(after: Option<Duration>) -> Self {
        Self { after, scan: after.map(|_| None), ..Self::default() }
    }

    fn step(&self) -> Duration {
        (self.after.unwrap_or_default() / STEPS).max(Duration::from_millis(1))
    }

    /// Schedules a check of these entries, not before `at`.
    fn mark(&mut self, user: UserId, check: Check, at: Duration) {
        let step = self.step().as_millis();
        let due = u64::try_from(at.as_millis().div_ceil(step)).unwrap_or(u64::MAX);
        let Check { scope, span } = check;
        self.marks.entry((due, user, scope)).or_insert(span).include(span);
    }

    /// Schedules a check for a new entry. Returns whether it can cause notifications: a message
    /// that is not silent.
    pub(super) fn logged(&mut self, user: &UserId, entry: &Entry, now: Duration) -> bool {
        let Some(after) = self.after else { return false };
        // Groups have mailboxes, too, but no devices.
        let wakes = can_notify(entry) && user.is_user();
        if wakes {
            let span = Span { after: Number(entry.n.0 - 1), last: entry.last() };
            // Due times are whole milliseconds. One more millisecond keeps the check from being
            // early.
            let at = now + after + Duration::from_millis(1);
            self.mark(user.clone(), Check { scope: None, span }, at);
        }
        wakes
    }

    /// Notes the senders and the mentions in the entries of a span that are in memory.
    fn examine(
        &mut self,
        user: &UserId,
        mailbox: &Mailbox,
        cache: &GroupMessageCache,
        span: Span,
        now: Duration,
    ) {
        self.senders.note(user, mailbox, cache, span, now);
        let may_hold = self.backoff.may_hold(user, mailbox);
        self.mentions.note(user, mailbox, cache, span, may_hold, now);
    }

    /// Returns the messages to fetch before a span is checked. Empty if the check must not wait.
    fn missing(
        &mut self,
        user: &UserId,
        mailbox: &Mailbox,
        cache: &GroupMessageCache,
        span: Span,
        now: Duration,
    ) -> Vec<MessageRange> {
        let reads_messages = mailbox.blocks_anybody()
            || mentions::awaits_mentions(mailbox, span)
            || self.backoff.may_hold(user, mailbox);
        if reads_messages {
            self.waits.missing(user, mailbox, cache, span, now)
        } else {
            Vec::new()
        }
    }

    /// Records the report of a browser. An entry of another epoch, or beyond the log, is ignored.
    pub(super) fn looked(
        &mut self,
        user: &UserId,
        mailbox: &Mailbox,
        device: &DeviceId,
        upto: Option<(Epoch, Number)>,
    ) {
        let upto =
            upto.filter(|(epoch, n)| *epoch == mailbox.epoch() && *n <= mailbox.log().head());
        self.backoff.looked((user.clone(), device.clone()), upto);
    }

    /// Examines new entries while they are in memory, and schedules their prompt notifications.
    pub(super) fn note_entries(
        &mut self,
        state: &State,
        user: &UserId,
        entries: &[Entry],
        cache: &GroupMessageCache,
        now: Duration,
    ) {
        if self.after.is_some()
            && let (Some(first), Some(last)) = (entries.first(), entries.last())
            && let Some(mailbox) = state.mailbox(user)
        {
            let span = Span { after: Number(first.n.0 - 1), last: last.last() };
            self.examine(user, mailbox, cache, span, now);
            if let Some(checks) = &mut self.prompt
                && mailbox.has_subscriptions()
                && let Some(newest) = entries.iter().rfind(|entry| can_notify(entry))
            {
                checks.logged(user, Span { last: newest.last(), ..span }, now);
            }
        }
    }

    /// Sends the notifications that are due.
    pub(super) fn tick(
        &mut self,
        state: &State,
        cursors: &PendingCursors,
        cache: &GroupMessageCache,
        now: Duration,
        out: &mut Vec<Output>,
    ) {
        if self.after.is_none() {
            return;
        }
        self.forget(now);
        self.scan(state, now, out);
        self.release_held(state, cursors, cache, now, out);
        for _ in 0..AT_ONCE {
            let Some((user, check)) = self.take_due(now) else { return };
            if let Some(mailbox) = state.mailbox(&user) {
                let missing = self.missing(&user, mailbox, cache, check.span, now);
                if missing.is_empty() {
                    let notices = self.look(&user, mailbox, cursors, cache, check, now);
                    send(mailbox, cache, notices, out);
                    continue;
                }
                fetch(state, missing, out);
                self.mark(user, check, now + self.step());
            } else if let Some(chunks) = state.cold(&user) {
                out.push(Output::Load(user.clone(), chunks));
                self.mark(user, check, now + self.step());
            }
        }
    }

    /// Sends the notifications that `backoff` has held until now.
    fn release_held(
        &mut self,
        state: &State,
        cursors: &PendingCursors,
        cache: &GroupMessageCache,
        now: Duration,
        out: &mut Vec<Output>,
    ) {
        for _ in 0..AT_ONCE {
            let Some((user, device)) = self.backoff.take_due(now) else { return };
            if let Some(mailbox) = state.mailbox(&user) {
                let info =
                    cursors.reachable(&user, mailbox).into_iter().find(|it| it.device == device);
                let notice = info.and_then(|it| self.backoff.release(&user, mailbox, &it, now));
                send(mailbox, cache, notice.into_iter().collect(), out);
            } else if let Some(chunks) = state.cold(&user) {
                out.push(Output::Load(user.clone(), chunks));
                self.backoff.postpone((user, device), now + self.step());
            }
        }
    }

    /// Checks the users with recent unacknowledged messages once, in steps. The pending checks of
    /// the previous leader are lost.
    fn scan(&mut self, state: &State, now: Duration, out: &mut Vec<Output>) {
        let (Some(from), Some(after)) = (self.scan.take(), self.after) else { return };
        if now < self.scan_due {
            self.scan = Some(from);
            return;
        }
        self.scan_due = now + SCAN_EVERY;
        let mut last = from.clone();
        for user in state.unacknowledged_after(from.as_ref()).take(AT_ONCE) {
            if let Some(chunks) = state.cold(user).filter(|_| user.is_user()) {
                out.push(Output::Load(user.clone(), chunks));
                self.scan = Some(last);
                return;
            }
            let mailbox = state.mailbox(user).filter(|_| user.is_user());
            let lately = mailbox.and_then(|mailbox| Self::lately(mailbox, state.now().wall));
            if let Some((span, age)) = lately {
                self.mark(
                    user.clone(),
                    Check { scope: None, span },
                    now + after.saturating_sub(age),
                );
            }
            last = Some(user.clone());
        }
        self.scan = (last != from).then_some(last);
    }

    /// Removes and returns the next check that is due.
    fn take_due(&mut self, now: Duration) -> Option<(UserId, Check)> {
        let step = self.step().as_millis();
        let first = self.marks.first_entry()?;
        if u128::from(first.key().0) * step > now.as_millis() {
            return None;
        }
        let ((_, user, scope), span) = first.remove_entry();
        Some((user, Check { scope, span }))
    }

    fn verdict(last: Option<&LastNotice>, acked: Number, newest: Number, now: Duration) -> Verdict {
        match last {
            Some(last) if acked < last.upto && newest <= last.upto => Verdict::Nothing,
            Some(last) if acked < last.upto && now < last.next_at() => {
                Verdict::Later(last.next_at())
            }
            _ => Verdict::Notify,
        }
    }

    /// Checks entries of a user's log and returns the notifications to send.
    fn look(
        &mut self,
        user: &UserId,
        mailbox: &Mailbox,
        cursors: &PendingCursors,
        cache: &GroupMessageCache,
        Check { scope, span }: Check,
        now: Duration,
    ) -> Vec<Notice> {
        let mut notices = Vec::new();
        self.examine(user, mailbox, cache, span, now);
        for device in cursors.reachable(user, mailbox) {
            let acked = device.acked;
            let open = Span { after: span.after.max(acked), ..span };
            let mut found = self.senders.theirs(user, mailbox, cache, open);
            if let Some((of, only)) = &scope {
                if *of != device.device {
                    continue;
                }
                found.retain(|conv, _| *conv == only);
                if found.is_empty() {
                    notices.extend(self.remind(user, mailbox, cache, &device, only, now));
                }
            }
            for (conv, (first, newest)) in found {
                let key = (user.clone(), device.device.clone(), conv.clone());
                let last_notice = self.last_notices.get(&key).copied();
                let upto = last_notice.map_or(Number(0), |last_notice| last_notice.upto);
                match Self::verdict(last_notice.as_ref(), acked, newest, now) {
                    Verdict::Nothing => continue,
                    Verdict::Later(at) => {
                        let early = notice(user, mailbox, &device, conv, newest);
                        notices.extend(self.for_browser(&key, early, now));
                        let span = Span { after: upto.max(span.after), last: newest };
                        let scope = Some((key.1, key.2));
                        self.mark(user.clone(), Check { scope, span }, at);
                        continue;
                    }
                    Verdict::Notify => {}
                }
                let n = if first > upto { first } else { newest };
                let count = last_notice.filter(|last| acked < last.upto).map_or(0, |l| l.count);
                let mut notice = notice(user, mailbox, &device, conv, n);
                if notice.subscription.is_some() && !self.shown.record(key.clone(), newest, now) {
                    notice.services = Services::Operator;
                }
                self.note(
                    key,
                    LastNotice { n, upto: newest, at: now, count: count + 1, reminders: 0 },
                );
                notices.push(notice);
            }
        }
        self.back_off(mailbox, span.last, &mut notices, now);
        self.mentions.let_through(mailbox, span.last, &mut notices);
        notices
    }

    /// Returns a notification during a pause, if the device is a browser that has not heard of it.
    fn for_browser(&mut self, key: &Key, notice: Notice, now: Duration) -> Option<Notice> {
        let is_new = notice.subscription.is_some() && self.shown.record(key.clone(), notice.n, now);
        is_new.then_some(Notice { services: Services::Browser, ..notice })
    }

    /// Records a notification, and schedules the check whether the conversation stays unread.
    fn note(&mut self, key: Key, last: LastNotice) {
        if self.last_notices.len() < NOTICES_MAX || self.last_notices.contains_key(&key) {
            let (user, device, conv) = key.clone();
            // The span is empty. Newer messages that must wait extend it.
            let span = Span { after: last.upto, last: last.upto };
            self.mark(user, Check { scope: Some((device, conv)), span }, last.next_at());
            self.last_notices.insert(key, last);
        }
    }

    /// Repeats the last notification of a conversation that has stayed unread.
    fn remind(
        &mut self,
        user: &UserId,
        mailbox: &Mailbox,
        cache: &GroupMessageCache,
        device: &DeviceInfo,
        conv: &Conversation,
        now: Duration,
    ) -> Option<Notice> {
        let key = (user.clone(), device.device.clone(), conv.clone());
        let mut last = *self.last_notices.get(&key)?;
        let is_due = now >= last.next_at() && last.reminders < REMINDERS_MAX;
        if !is_due || mailbox.unread(conv) == 0 {
            return None;
        }
        // The device may have acknowledged some of the messages.
        let open = Span { after: device.acked, last: last.upto };
        let (first, _) = *self.senders.theirs(user, mailbox, cache, open).get(conv)?;
        last.n = last.n.max(first);
        (last.at, last.count, last.reminders) = (now, last.count + 1, last.reminders + 1);
        self.note(key, last);
        let notice = notice(user, mailbox, device, conv, last.n);
        Some(Notice { services: Services::Operator, ..notice })
    }

    /// Returns the recent entries that a new leader must check, and the age of the newest one.
    fn lately(mailbox: &Mailbox, wall: Timestamp) -> Option<(Span, Duration)> {
        let age = wall.since(mailbox.log().newest_at());
        let back = millis(LOOK_BACK);
        let floor = mailbox.came_before(Timestamp(wall.0.saturating_sub(back)));
        let last = mailbox.log().head();
        (age <= LOOK_BACK && floor < last).then_some((Span { after: floor, last }, age))
    }

    /// Drops old notifications.
    fn forget(&mut self, now: Duration) {
        if now >= self.forget_due {
            self.forget_due = now + FORGOTTEN_AFTER / 20;
            self.last_notices.retain(|_, last| now < last.at + FORGOTTEN_AFTER);
            self.urgent.forget(now);
            self.backoff.forget(now);
            self.shown.forget(now.saturating_sub(FORGOTTEN_AFTER));
            let kept_for = self.after.unwrap_or_default() + LONGEST_PAUSE * (REMINDERS_MAX + 2);
            self.senders.forget(now.saturating_sub(kept_for));
            self.mentions.forget(kept_for, now);
            self.waits.forget(now.saturating_sub(FORGOTTEN_AFTER));
        }
    }
}

impl ShardLeader {
    /// Enables notifications for devices that have not acknowledged a message within `push_after`.
    #[must_use]
    pub(crate) fn with_push(mut self, push_after: Option<Duration>) -> Self {
        self.push = PushScheduler::new(push_after);
        self
    }

    /// Lets mentions pass the mutes that except them. Must follow `with_push`.
    pub(crate) const fn set_mention_reader(&mut self, reader: Option<MentionReader>) {
        self.push.mentions.reader = reader;
    }
}

/// Returns whether an entry is a message that is not silent.
fn can_notify(entry: &Entry) -> bool {
    let is_message = matches!(
        entry.what,
        EntryKind::Message { .. } | EntryKind::GroupMessage { .. } | EntryKind::Referred { .. }
    );
    is_message && !entry.what.is_silent()
}

/// Requests the group messages that the block filter lacks.
fn fetch(state: &State, missing: Vec<MessageRange>, out: &mut Vec<Output>) {
    for (group, first, last) in missing {
        // No reader has this ticket, so the reply only fills the cache.
        let fetch = Fetch { from: state.shard(), ticket: 0, group, first, last };
        out.push(Output::Fetch(fetch, Source::Leader));
    }
}

/// Creates the notification about entry `n`.
fn notice(
    user: &UserId,
    mailbox: &Mailbox,
    device: &DeviceInfo,
    conv: &Conversation,
    n: Number,
) -> Notice {
    Notice {
        user: user.clone(),
        device: device.device.clone(),
        conv: conv.clone(),
        sender: conv.owner(),
        n,
        kind: None,
        urgent: false,
        signal: None,
        unread: mailbox.unread(conv),
        since: mailbox.came(n),
        epoch: mailbox.epoch(),
        seen: device.last_seen,
        acked: device.acked,
        subscription: mailbox.subscription(&device.device).map(Into::into),
        muted_until: mailbox.muted_until(conv),
        services: if mailbox.is_dormant(&device.device) {
            Services::Browser
        } else {
            Services::Both
        },
    }
}

/// Adds the kinds of the messages to notifications, and sends them.
fn send(mailbox: &Mailbox, cache: &GroupMessageCache, notices: Vec<Notice>, out: &mut Vec<Output>) {
    for mut notice in notices {
        // The operator's service does not hear of dormant devices.
        if notice.services == Services::Operator && mailbox.is_dormant(&notice.device) {
            continue;
        }
        let before = Number(notice.n.0.saturating_sub(1));
        if let ReadResult::Entries(mut entries) = mailbox.log().read(before, 1, 0) {
            cache.fill(&mut entries);
            let what = entries.first().map(|entry| &entry.what).filter(|what| !what.is_erased());
            notice.kind = what.and_then(|what| what.kind()).cloned();
            notice.sender = sender_of(&entries).unwrap_or(notice.sender);
            notice.urgent = entries.first().is_some_and(|entry| entry.what.is_urgent());
        }
        // The token of a dormant browser has usually expired, and it then cannot look.
        let looks = mailbox.looking_browsers().contains(&notice.device)
            && !mailbox.is_dormant(&notice.device);
        if looks && notice.services != Services::Operator {
            let services = Services::LookingBrowser;
            out.push(Output::Wake(Box::new(Notice { services, ..notice.clone() })));
            if notice.services == Services::Browser {
                continue;
            }
            notice.services = Services::Operator;
        }
        out.push(Output::Wake(Box::new(notice)));
    }
}

/// Returns the sender of the message in the first entry.
fn sender_of(entries: &[Entry]) -> Option<UserId> {
    match &entries.first()?.what {
        EntryKind::Message { from, .. } | EntryKind::GroupMessage { from, .. } => {
            Some(from.clone())
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests;
