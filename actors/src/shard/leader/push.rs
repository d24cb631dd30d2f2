//! Push notifications: finds devices that have not acknowledged messages, for the operator to wake.
//!
//! Owns      volatile state only: pending checks, and recent notifications.
//! Promises  a device that has not acknowledged a message within the configured time causes a
//!           notification. While the conversation stays unread, more notifications follow after
//!           growing pauses. Notifications are never early, and late by at most an eighth of that
//!           time plus one tick. Urgent messages do not wait (`urgent`).
//! Never     names a sender or contains message text.
//! Fails by  forgetting. The next leader checks all users with recent messages once. A repeated
//!           notification has the same entry number.

mod urgent;

use std::collections::BTreeMap;
use std::time::Duration;

use super::{Acknowledged, Output, ShardLeader};
use crate::ids::{Conversation, DeviceId, Epoch, Kind, Number, Timestamp, UserId, millis};
use crate::mailbox::log::ReadResult;
use crate::mailbox::rules::Mailbox;
use crate::message::{DeviceInfo, Entry, EntryKind};
use crate::shard::replica::Replica;

/// Pause after the first notification of a conversation. It doubles with each further notification
/// until the device acknowledges the messages.
const FIRST_PAUSE: Duration = Duration::from_secs(60);
/// Longest pause between two notifications of a conversation with newer messages.
const LONGEST_PAUSE: Duration = Duration::from_secs(600);
/// Maximum number of notifications that repeat an earlier one, because no newer messages came.
const REMINDERS_MAX: u32 = 4;
/// Time after which a notification is forgotten. Newer messages then cause one without a pause.
const FORGOTTEN_AFTER: Duration = Duration::from_secs(1_200);
/// Maximum age of messages that a new leader checks. Notifications for older ones were sent before.
const LOOK_BACK: Duration = Duration::from_secs(3_600);
/// Maximum number of users checked in one tick.
const AT_ONCE: usize = 256;
/// Interval between two steps of a new leader's check of all users. Each step reads at most one
/// user from disk.
const SCAN_EVERY: Duration = Duration::from_millis(250);
/// Maximum number of notifications remembered. Conversations beyond it may be reported again too
/// early.
const NOTICES_MAX: usize = 50_000;
/// Number of time steps in the configured time. Due times are rounded up to a step, so that a user
/// with many messages is checked a few times and not once per message.
const STEPS: u32 = 8;

/// Push notification: a device has not acknowledged messages of one conversation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Notice {
    /// Owner of the device.
    pub user: UserId,
    /// Device to wake.
    pub device: DeviceId,
    /// Conversation that contains the messages.
    pub conv: Conversation,
    /// Entry number of one unreported message, usually the first.
    pub n: Number,
    /// Kind of the message in entry `n`. `None` if the message is not in memory.
    pub kind: Option<Kind>,
    /// Whether that message is urgent.
    pub urgent: bool,
    /// Signal that causes the notification. Then `n` is the newest entry of the log.
    pub signal: Option<u64>,
    /// Number of messages in this conversation that the user has not read on any device.
    pub unread: u64,
    /// Time at which entry `n` was logged.
    pub since: Timestamp,
    /// Epoch of the log to which `n` belongs.
    pub epoch: Epoch,
    /// Time of the device's last activity.
    pub seen: Timestamp,
    /// Newest entry that the device has acknowledged.
    pub acked: Number,
    /// Push subscription of the device, if it is a browser that has one.
    pub subscription: Option<Box<str>>,
    /// Whether an earlier notification had the same `n`.
    pub is_reminder: bool,
}

/// Range of log entries: after `after`, up to and including `last`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Span {
    after: Number,
    last: Number,
}

/// Part of a user's log to check: everything if `None`, otherwise one conversation of one device.
/// The other entries in its span were checked before, and the record of their notifications may
/// have expired.
type Scope = Option<(DeviceId, Conversation)>;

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
    Tell,
    Later(Duration),
    Nothing,
}

/// Pending checks and recent notifications of one shard.
#[derive(Default)]
pub(super) struct Push {
    /// Time that a device has to acknowledge a message. `None` disables notifications.
    after: Option<Duration>,
    /// Pending checks, by time step, user and scope.
    marks: BTreeMap<(u64, UserId, Scope), Span>,
    last_notices: BTreeMap<(UserId, DeviceId, Conversation), LastNotice>,
    /// Progress of a new leader's check of all users: the last user checked. `None` when it is
    /// complete.
    scan: Option<Option<UserId>>,
    scan_due: Duration,
    forget_due: Duration,
    urgent: urgent::Recent,
}

impl Push {
    fn new(after: Option<Duration>) -> Self {
        Self { after, scan: after.map(|_| None), ..Self::default() }
    }

    fn step(&self) -> Duration {
        (self.after.unwrap_or_default() / STEPS).max(Duration::from_millis(1))
    }

    /// Schedules a check of these entries, not before `at`.
    fn mark(&mut self, user: UserId, (scope, span): (Scope, Span), at: Duration) {
        let step = self.step().as_millis();
        let due = u64::try_from(at.as_millis().div_ceil(step)).unwrap_or(u64::MAX);
        let known = self.marks.entry((due, user, scope)).or_insert(span);
        known.after = known.after.min(span.after);
        known.last = known.last.max(span.last);
    }

    /// Schedules a check for a new entry. Returns whether it can cause notifications: a message that
    /// is not silent.
    pub(super) fn logged(&mut self, user: &UserId, entry: &Entry, now: Duration) -> bool {
        let Some(after) = self.after else { return false };
        // Groups have mailboxes, too, but no devices.
        let is_message = matches!(
            entry.what,
            EntryKind::Message { .. } | EntryKind::GroupMessage { .. } | EntryKind::Referred { .. }
        );
        let wakes = is_message && !entry.what.is_silent() && user.is_user();
        if wakes {
            let span = Span { after: Number(entry.n.0 - 1), last: entry.last() };
            // Due times are whole milliseconds. One more millisecond keeps the check from being
            // early.
            self.mark(user.clone(), (None, span), now + after + Duration::from_millis(1));
        }
        wakes
    }

    /// Removes and returns the next check that is due.
    fn take_due(&mut self, now: Duration) -> Option<(UserId, (Scope, Span))> {
        let step = self.step().as_millis();
        let first = self.marks.first_entry()?;
        if u128::from(first.key().0) * step > now.as_millis() {
            return None;
        }
        let ((_, user, scope), span) = first.remove_entry();
        Some((user, (scope, span)))
    }

    fn verdict(last: Option<&LastNotice>, acked: Number, newest: Number, now: Duration) -> Verdict {
        match last {
            Some(last) if acked < last.upto && newest <= last.upto => Verdict::Nothing,
            Some(last) if acked < last.upto && now < last.next_at() => {
                Verdict::Later(last.next_at())
            }
            _ => Verdict::Tell,
        }
    }

    /// Checks entries of a user's log and returns the notifications to send.
    fn look(
        &mut self,
        (user, mailbox): (&UserId, &Mailbox),
        acked: &Acknowledged,
        (scope, span): (Scope, Span),
        now: Duration,
    ) -> Vec<Notice> {
        let mut notices = Vec::new();
        for device in devices((user, mailbox), acked) {
            let acked = device.acked;
            let mut found = mailbox.theirs(span.after.max(acked), span.last);
            if let Some((of, only)) = &scope {
                if *of != device.device {
                    continue;
                }
                found.retain(|conv, _| *conv == only);
                if found.is_empty() {
                    notices.extend(self.remind((user, mailbox), &device, only, now));
                }
            }
            for (conv, (first, newest)) in found {
                let key = (user.clone(), device.device.clone(), conv.clone());
                let last_notice = self.last_notices.get(&key).copied();
                let upto = last_notice.map_or(Number(0), |last_notice| last_notice.upto);
                match Self::verdict(last_notice.as_ref(), acked, newest, now) {
                    Verdict::Nothing => continue,
                    Verdict::Later(at) => {
                        let span = Span { after: upto.max(span.after), last: newest };
                        let scope = Some((key.1, key.2));
                        self.mark(user.clone(), (scope, span), at);
                        continue;
                    }
                    Verdict::Tell => {}
                }
                let n = if first > upto { first } else { newest };
                let count = last_notice.filter(|last| acked < last.upto).map_or(0, |l| l.count);
                let last = LastNotice { n, upto: newest, at: now, count: count + 1, reminders: 0 };
                self.note(key, last);
                notices.push(notice((user, mailbox), &device, conv, n));
            }
        }
        notices
    }

    /// Records a notification, and schedules the check whether the conversation stays unread.
    fn note(&mut self, key: (UserId, DeviceId, Conversation), last: LastNotice) {
        if self.last_notices.len() < NOTICES_MAX || self.last_notices.contains_key(&key) {
            let (user, device, conv) = key.clone();
            // The span is empty. Newer messages that must wait extend it.
            let span = Span { after: last.upto, last: last.upto };
            self.mark(user, (Some((device, conv)), span), last.next_at());
            self.last_notices.insert(key, last);
        }
    }

    /// Repeats the last notification of a conversation that has stayed unread.
    fn remind(
        &mut self,
        (user, mailbox): (&UserId, &Mailbox),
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
        let (first, _) = *mailbox.theirs(device.acked, last.upto).get(conv)?;
        last.n = last.n.max(first);
        (last.at, last.count, last.reminders) = (now, last.count + 1, last.reminders + 1);
        self.note(key, last);
        let notice = notice((user, mailbox), device, conv, last.n);
        Some(Notice { is_reminder: true, ..notice })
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
        }
    }
}

/// Returns a user's devices, with the acknowledgements that the mailbox does not contain yet.
fn devices((user, mailbox): (&UserId, &Mailbox), acked: &Acknowledged) -> Vec<DeviceInfo> {
    let mut devices = mailbox.devices();
    for device in &mut devices {
        let known = acked.get(&(user.clone(), device.device.clone()));
        device.acked = device.acked.max(known.copied().unwrap_or_default());
    }
    devices
}

/// Creates the notification about entry `n`.
fn notice(
    (user, mailbox): (&UserId, &Mailbox),
    device: &DeviceInfo,
    conv: &Conversation,
    n: Number,
) -> Notice {
    Notice {
        user: user.clone(),
        device: device.device.clone(),
        conv: conv.clone(),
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
        is_reminder: false,
    }
}

impl ShardLeader {
    /// Enables notifications for devices that have not acknowledged a message within `push_after`.
    #[must_use]
    pub fn with_push(mut self, push_after: Option<Duration>) -> Self {
        self.push = Push::new(push_after);
        self
    }

    /// Sends the notifications that are due.
    pub(super) fn wake(&mut self, replica: &Replica, now: Duration, out: &mut Vec<Output>) {
        if self.push.after.is_none() {
            return;
        }
        self.push.forget(now);
        self.scan(replica, now, out);
        for _ in 0..AT_ONCE {
            let Some((user, what)) = self.push.take_due(now) else { return };
            let state = replica.state();
            if let Some(mailbox) = state.mailbox(&user) {
                let notices = self.push.look((&user, mailbox), &self.acked, what, now);
                self.tell_kinds(mailbox, notices, out);
            } else if let Some(chunks) = state.cold(&user) {
                out.push(Output::Load(user.clone(), chunks));
                let again = now + self.push.step();
                self.push.mark(user, what, again);
            }
        }
    }

    /// Adds the kinds of the messages to notifications, and sends them.
    fn tell_kinds(&self, mailbox: &Mailbox, notices: Vec<Notice>, out: &mut Vec<Output>) {
        for mut notice in notices {
            let before = Number(notice.n.0.saturating_sub(1));
            if let ReadResult::Entries(mut entries) = mailbox.log().read(before, 1, 0) {
                self.group_messages.fill(&mut entries);
                let what =
                    entries.first().map(|entry| &entry.what).filter(|what| !what.is_erased());
                notice.kind = what.and_then(|what| what.kind()).cloned();
                notice.urgent = entries.first().is_some_and(|entry| entry.what.is_urgent());
            }
            out.push(Output::Wake(Box::new(notice)));
        }
    }

    /// Checks all users once, in steps, after a change of leader. The pending checks of the
    /// previous leader are lost.
    fn scan(&mut self, replica: &Replica, now: Duration, out: &mut Vec<Output>) {
        let (Some(from), Some(after)) = (self.push.scan.take(), self.push.after) else { return };
        if now < self.push.scan_due {
            self.push.scan = Some(from);
            return;
        }
        self.push.scan_due = now + SCAN_EVERY;
        let (state, mut last) = (replica.state(), from.clone());
        for user in state.users_after(from.as_ref()).take(AT_ONCE) {
            if let Some(chunks) = state.cold(user).filter(|_| user.is_user()) {
                out.push(Output::Load(user.clone(), chunks));
                self.push.scan = Some(last);
                return;
            }
            let mailbox = state.mailbox(user).filter(|_| user.is_user());
            let lately = mailbox.and_then(|mailbox| Push::lately(mailbox, state.now().wall));
            if let Some((span, age)) = lately {
                self.push.mark(user.clone(), (None, span), now + after.saturating_sub(age));
            }
            last = Some(user.clone());
        }
        self.push.scan = (last != from).then_some(last);
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use proptest::prelude::*;

    use super::*;
    use crate::ids::{Cid, Kind, MessageId};
    use crate::mailbox::rules::{Effect, Now, Policy};
    use crate::message::{Content, Extra, Send};

    const AFTER: Duration = Duration::from_secs(20);
    const TICK: Duration = Duration::from_millis(500);
    const CREATED_AT: Timestamp = Timestamp(1_000_000_000);

    fn user(name: &str) -> UserId {
        UserId::parse(name).unwrap()
    }

    fn device(name: &str) -> DeviceId {
        DeviceId::parse(name).unwrap()
    }

    fn conv(name: &str) -> Conversation {
        Conversation::User(user(name))
    }

    /// Bob's mailbox, the rules under test, and the notifications with their times.
    struct Bench {
        mailbox: Mailbox,
        push: Push,
        now: Duration,
        messages: Vec<(Conversation, Number, Duration)>,
        notices: Vec<(Notice, Duration)>,
    }

    impl Bench {
        fn new(devices: &[&str]) -> Self {
            let mut mailbox = Mailbox::new(user("bob"), Epoch(1));
            let push = Push::new(Some(AFTER));
            let now = Now {
                level: crate::level::NEWEST,
                wall: CREATED_AT,
                cautious: CREATED_AT,
                policy: Policy::default(),
                large: crate::mailbox::rules::LARGE_GROUP,
            };
            for name in devices {
                mailbox.ensure_device(&device(name), now).unwrap();
            }
            Self { mailbox, push, now: Duration::ZERO, messages: Vec::new(), notices: Vec::new() }
        }

        fn wall(&self) -> Now {
            let wall = CREATED_AT.after(self.now);
            Now {
                level: crate::level::NEWEST,
                wall,
                cautious: wall,
                policy: Policy::default(),
                large: crate::mailbox::rules::LARGE_GROUP,
            }
        }

        fn message(&mut self, from: &str) {
            let (cid, kind) = (format!("c{}", self.messages.len()), Kind::parse("text").unwrap());
            let content = Content { kind, body: "hi".into(), reply_to: None, extra: Extra::None };
            let send = Send {
                from: user(from),
                device: device("phone"),
                to: conv("bob"),
                cid: Cid::parse(&cid).unwrap(),
                content: Arc::new(content),
            };
            let (mut effects, now) = (Vec::new(), self.wall());
            let mid = MessageId(self.messages.len() as u128);
            self.mailbox.append(send, mid, now, &mut effects).unwrap();
            for effect in effects {
                let Effect::Logged(entry) = effect else { continue };
                self.messages.push((conv(from), entry.n, self.now));
                self.push.logged(&user("bob"), &entry, self.now);
            }
        }

        fn acknowledge(&mut self, name: &str, n: u64) {
            let now = self.wall();
            self.mailbox.acknowledge(&device(name), Number(n), now, &mut Vec::new());
        }

        fn tick(&mut self) {
            self.push.forget(self.now);
            while let Some((user, what)) = self.push.take_due(self.now) {
                let who = (&user, &self.mailbox);
                let notices = self.push.look(who, &Acknowledged::new(), what, self.now);
                self.notices.extend(notices.into_iter().map(|notice| (notice, self.now)));
            }
        }

        fn pass(&mut self, span: Duration) {
            let until = self.now + span;
            while self.now < until {
                self.now += TICK;
                self.tick();
            }
        }

        /// Returns device, conversation and entry number of each notification.
        fn notices(&mut self) -> Vec<(String, String, u64)> {
            let notices = std::mem::take(&mut self.notices);
            notices
                .iter()
                .map(|(one, _)| (one.device.to_string(), one.conv.to_string(), one.n.0))
                .collect()
        }

        #[track_caller]
        fn check(&mut self, expected: &[(&str, &str, u64)]) {
            let notices = self.notices();
            let notices: Vec<(&str, &str, u64)> =
                notices.iter().map(|(d, c, n)| (d.as_str(), c.as_str(), *n)).collect();
            assert_eq!(notices, expected);
        }
    }

    #[test]
    fn each_conversation_causes_one_notification_after_the_delay() {
        let mut bench = Bench::new(&["laptop", "phone"]);
        bench.pass(TICK * 3);
        for from in ["ann", "ann", "cat", "ann"] {
            bench.message(from);
        }
        bench.acknowledge("laptop", 2);
        bench.pass(AFTER);
        bench.check(&[]);
        bench.pass(AFTER / STEPS);
        let seen: Vec<(u64, Timestamp)> =
            bench.notices.iter().map(|(one, _)| (one.unread, one.since)).collect();
        let came = CREATED_AT.after(TICK * 3);
        assert_eq!(seen, [(3, came), (1, came), (3, came), (1, came)]);
        let all = [("laptop", "u:ann", 4), ("laptop", "u:cat", 3)];
        bench.check(&[all[0], all[1], ("phone", "u:ann", 1), ("phone", "u:cat", 3)]);
        bench.message("ann");
        bench.pass(AFTER * 2);
        bench.check(&[]);
        bench.acknowledge("phone", 4);
        bench.message("ann");
        bench.pass(AFTER * 2);
        // A minute has passed since the first notifications.
        let again = [("laptop", "u:ann", 5), ("laptop", "u:cat", 3), ("phone", "u:ann", 5)];
        bench.check(&again);
    }

    #[test]
    fn newer_messages_are_reported_after_growing_pauses() {
        let mut bench = Bench::new(&["phone"]);
        // A message every 30 s, for an hour.
        for _ in 0..120 {
            bench.message("ann");
            bench.pass(Duration::from_secs(30));
        }
        let times: Vec<u64> = bench.notices.iter().map(|(_, at)| at.as_secs()).collect();
        let pauses: Vec<u64> = times.windows(2).map(|two| (two[1] - two[0]).div_ceil(60)).collect();
        assert_eq!(pauses, [1, 2, 4, 8, 10, 10, 10, 10], "in minutes");
        let numbers: Vec<u64> = bench.notices.iter().map(|(one, _)| one.n.0).collect();
        assert!(numbers.is_sorted_by(|n, next| n < next), "{numbers:?}");
    }

    #[test]
    fn an_unread_conversation_is_reported_a_few_times() {
        let mut bench = Bench::new(&["phone"]);
        bench.message("ann");
        bench.pass(Duration::from_secs(7_200));
        let times: Vec<u64> = bench.notices.iter().map(|(_, at)| at.as_secs() / 60).collect();
        assert_eq!(times, [0, 1, 3, 7, 15], "in minutes");
        let id = |notice: &Notice| (notice.n, notice.since, notice.epoch);
        let first = id(&bench.notices[0].0);
        assert!(bench.notices.iter().all(|(one, _)| id(one) == first), "all have the same id");
        // A message that was read on another device, or acknowledged, is not repeated.
        for reads in [true, false] {
            bench.notices.clear();
            bench.message("cat");
            bench.pass(AFTER * 2);
            assert_eq!(bench.notices.len(), 1);
            if reads {
                bench.mailbox.read(&conv("cat"), crate::ids::Seq(9), &mut Vec::new());
            } else {
                bench.acknowledge("phone", 99);
            }
            bench.pass(Duration::from_secs(600));
            assert_eq!(bench.notices.len(), 1);
        }
    }

    #[test]
    fn a_delayed_check_covers_only_its_conversation() {
        let mut bench = Bench::new(&["phone"]);
        let rounds: [(&[&str], u64); 4] = [
            (&["dan"], 300),
            (&["cat", "dan"], 3),
            (&["ann", "cat"], 300),
            (&["dan", "cat", "cat"], 1_800),
        ];
        for (from, secs) in rounds {
            from.iter().for_each(|from| bench.message(from));
            bench.pass(Duration::from_secs(secs));
        }
        let mut times = BTreeMap::new();
        let mut notices = bench.notices();
        notices.retain(|(_, _, n)| {
            *times.entry(*n).or_insert(0) += 1;
            times[n] == 1
        });
        assert_eq!(notices.iter().map(|(_, _, n)| *n).collect::<Vec<_>>(), [1, 2, 4, 5, 3, 7, 6]);
        // Message 6 (dan) is reported after the last report of message 4 (ann).
        assert!(times.values().all(|times| *times <= 1 + REMINDERS_MAX), "{times:?}");
    }

    #[test]
    fn uncommitted_acknowledgements_prevent_notifications() {
        let mut bench = Bench::new(&["phone"]);
        bench.message("ann");
        bench.now += AFTER * 2;
        let (bob, what) = bench.push.take_due(bench.now).unwrap();
        let acked = Acknowledged::from([((bob.clone(), device("phone")), Number(1))]);
        let notices = bench.push.look((&bob, &bench.mailbox), &acked, what, bench.now);
        assert_eq!(notices, []);
    }

    #[test]
    fn a_new_leader_repeats_only_recent_notifications() {
        let mut bench = Bench::new(&["phone"]);
        for from in ["ann", "cat", "ann"] {
            bench.message(from);
        }
        bench.pass(AFTER * 2);
        bench.check(&[("phone", "u:ann", 1), ("phone", "u:cat", 2)]);
        let lately = |bench: &Bench| Push::lately(&bench.mailbox, bench.wall().wall);
        let (span, age) = lately(&bench).unwrap();
        assert_eq!(age, AFTER * 2);
        bench.push = Push::new(Some(AFTER));
        bench.push.mark(user("bob"), (None, span), bench.now);
        bench.pass(AFTER);
        bench.check(&[("phone", "u:ann", 1), ("phone", "u:cat", 2)]);
        bench.now += LOOK_BACK + TICK;
        assert_eq!(lately(&bench), None);
        assert_eq!(lately(&Bench::new(&[])), None, "the mailbox is empty");
    }

    #[test]
    fn without_a_push_service_no_check_is_scheduled() {
        let mut bench = Bench::new(&["phone"]);
        bench.push = Push::default();
        bench.message("ann");
        assert!(bench.push.marks.is_empty());
    }

    /// Notification: entry number, newest entry that it covers, and time.
    type Known = (Number, Number, Duration);

    #[derive(Debug, Clone)]
    enum Step {
        Message(u8),
        Acknowledge(bool, u64),
        Pass(u64),
    }

    fn steps() -> impl Strategy<Value = Vec<Step>> {
        let step = prop_oneof![
            4 => (0..3u8).prop_map(Step::Message),
            2 => (any::<bool>(), 0..40u64).prop_map(|(laptop, n)| Step::Acknowledge(laptop, n)),
            3 => (0..60u64).prop_map(Step::Pass),
            1 => (300..700u64).prop_map(Step::Pass),
        ];
        prop::collection::vec(step, 0..60)
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(1_000))]

        /// For any order of messages and acknowledgements: no notification is early, names an
        /// acknowledged message, or follows another one within a minute before the device
        /// acknowledged. In the end every unacknowledged message was reported.
        #[test]
        fn every_unacknowledged_message_is_reported(steps in steps()) {
            let mut bench = Bench::new(&["laptop", "phone"]);
            let mut notices: BTreeMap<(DeviceId, Conversation), Vec<Known>> = BTreeMap::new();
            let end = [Step::Pass((LONGEST_PAUSE + AFTER * 3).as_secs())];
            for step in steps.into_iter().chain(end) {
                let ticks = match step {
                    Step::Message(from) => {
                        bench.message(["ann", "cat", "dan"][usize::from(from)]);
                        0
                    }
                    Step::Acknowledge(laptop, n) => {
                        bench.acknowledge(if laptop { "laptop" } else { "phone" }, n);
                        0
                    }
                    Step::Pass(secs) => u32::try_from(secs * 2).unwrap(),
                };
                bench.pass(TICK * ticks);
                for (one, at) in std::mem::take(&mut bench.notices) {
                    let mut of = bench.messages.iter().filter(|(conv, ..)| *conv == one.conv);
                    let newest = of.clone().map(|(_, n, _)| *n).max().unwrap();
                    let (_, _, came) = of.find(|(_, n, _)| *n == one.n).expect("the notification names a message of its conversation");
                    prop_assert!(*came + AFTER <= at, "a notification came too early");
                    prop_assert!(one.n > bench.mailbox.device(&one.device).unwrap().acked);
                    let before = notices.entry((one.device.clone(), one.conv.clone())).or_default();
                    if let Some((n, _, then)) = before.last() {
                        prop_assert!(one.n >= *n, "a notification went back");
                        prop_assert!(
                            one.acked >= *n || at >= *then + FIRST_PAUSE,
                            "two notifications were less than a minute apart"
                        );
                    }
                    before.push((one.n, newest, at));
                }
            }
            for name in ["laptop", "phone"] {
                let acked = bench.mailbox.device(&device(name)).unwrap().acked;
                for (conv, n, came) in bench.messages.iter().filter(|(_, n, _)| *n > acked) {
                    let notices = notices.get(&(device(name), conv.clone()));
                    let mut notices = notices.into_iter().flatten();
                    let is_notified =
                        notices.any(|(_, newest, at)| newest >= n && *at >= *came + AFTER);
                    prop_assert!(is_notified, "{} got no notification for entry {}", name, n);
                }
            }
        }
    }
}
