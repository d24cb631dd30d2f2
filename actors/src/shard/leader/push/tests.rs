//! Push notification tests: delays, pauses and reminders for one mailbox.

mod backoff;
mod device_states;
mod dormant;
mod mentions;

use std::sync::Arc;

use proptest::prelude::*;

use super::*;
use crate::ids::{Cid, Epoch, GroupId, Kind, MessageId, Seq};
use crate::mailbox::rules::{Effect, Now, Policy};
use crate::message::group::News;
use crate::message::{Content, Extra, Send, people};

const AFTER: Duration = Duration::from_secs(20);
const TICK: Duration = Duration::from_millis(500);
const CREATED_AT: Timestamp = Timestamp(1_000_000_000);

fn user(name: &str) -> UserId {
    UserId::parse(name).unwrap()
}

fn device(name: &str) -> DeviceId {
    DeviceId::parse(name).unwrap()
}

fn club() -> GroupId {
    GroupId::parse("club").unwrap()
}

fn conv(name: &str) -> Conversation {
    Conversation::User(user(name))
}

/// Bob's mailbox, the rules under test, and the notifications with their times.
struct Bench {
    mailbox: Mailbox,
    push: PushScheduler,
    cache: GroupMessageCache,
    now: Duration,
    messages: Vec<(Conversation, Number, Duration)>,
    notices: Vec<(Notice, Duration)>,
}

impl Bench {
    fn new(devices: &[&str]) -> Self {
        let mut mailbox = Mailbox::new(user("bob"), Epoch(1));
        let push = PushScheduler::new(Some(AFTER));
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
        let cache = GroupMessageCache::default();
        Self {
            mailbox,
            push,
            cache,
            now: Duration::ZERO,
            messages: Vec::new(),
            notices: Vec::new(),
        }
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

    fn block(&mut self, name: &str) {
        self.mailbox.change_settings(people::Call::Block(user(name)), &mut Vec::new()).unwrap();
    }

    /// Applies the next entry of a group.
    fn hear(&mut self, what: &EntryKind) {
        let (mut effects, now) = (Vec::new(), self.wall());
        self.mailbox.hear(what, None, now, &mut effects);
        for effect in effects {
            let Effect::Logged(entry) = effect else { continue };
            self.push.logged(&user("bob"), &entry, self.now);
            let span = Span { after: Number(entry.n.0 - 1), last: entry.last() };
            self.push.examine(&user("bob"), &self.mailbox, &self.cache, span, self.now);
        }
    }

    /// Adds a message of a group, as a reference if the group is large.
    fn post(&mut self, from: &str, seq: Seq, is_large: bool) {
        let kind = Kind::parse("text").unwrap();
        let content = Content { kind, body: "hi".into(), reply_to: None, extra: Extra::None };
        let mut what = EntryKind::GroupMessage {
            group: club(),
            mid: MessageId(seq.0.into()),
            from: user(from),
            device: device("phone"),
            seq,
            at: CREATED_AT,
            content: Arc::new(content),
        };
        if is_large {
            self.cache.put([&Entry { n: Number(seq.0), at: CREATED_AT, what }]);
            what = EntryKind::Referred { group: club(), seq, count: 1 };
        }
        self.hear(&what);
    }

    fn acknowledge(&mut self, name: &str, n: u64) {
        let now = self.wall();
        self.mailbox.acknowledge(&device(name), Number(n), now, &mut Vec::new());
    }

    fn tick(&mut self) {
        self.push.forget(self.now);
        while let Some((user, device)) = self.push.backoff.take_due(self.now) {
            let info = self.mailbox.devices().into_iter().find(|it| it.device == device).unwrap();
            let notice = self.push.backoff.release(&user, &self.mailbox, &info, self.now);
            self.notices.extend(notice.map(|notice| (notice, self.now)));
        }
        while let Some((user, check)) = self.push.take_due(self.now) {
            let cursors = PendingCursors::default();
            let notices =
                self.push.look(&user, &self.mailbox, &cursors, &self.cache, check, self.now);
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
fn a_block_ends_the_notifications_about_earlier_messages() {
    let mut bench = Bench::new(&["phone"]);
    bench.message("eve");
    bench.pass(2 * AFTER);
    assert_eq!(bench.notices().len(), 1);
    bench.message("eve");
    bench.block("eve");
    bench.pass(LONGEST_PAUSE);
    assert_eq!(bench.notices(), []);
}

#[test]
fn a_blocked_member_of_a_group_causes_no_notification() {
    for is_large in [false, true] {
        let mut bench = Bench::new(&["phone"]);
        let news = Arc::new(News::Created { title: "Club".into(), users: vec![user("bob")] });
        let (group, by) = (club(), user("ann"));
        bench.hear(&EntryKind::Group { group, seq: Seq(1), at: CREATED_AT, by, news });
        bench.block("eve");
        bench.post("eve", Seq(2), is_large);
        bench.pass(2 * AFTER);
        assert_eq!(bench.notices(), []);
        for (from, seq) in [("eve", 3), ("ann", 4), ("eve", 5)] {
            bench.post(from, Seq(seq), is_large);
        }
        bench.pass(2 * AFTER);
        let named: Vec<u64> = bench.notices().into_iter().map(|(.., n)| n).collect();
        assert_eq!(named, [4]);
    }
}

#[test]
fn a_block_holds_for_messages_that_have_left_the_memory() {
    let losses: [fn(&mut Bench); 2] = [
        |bench| bench.cache = GroupMessageCache::default(),
        |bench| crate::mailbox::checkpoint::evict(&mut bench.mailbox, Number(9)),
    ];
    for lose in losses {
        let mut bench = Bench::new(&["phone"]);
        let news = Arc::new(News::Created { title: "Club".into(), users: vec![user("bob")] });
        let (group, by) = (club(), user("ann"));
        bench.hear(&EntryKind::Group { group, seq: Seq(1), at: CREATED_AT, by, news });
        bench.block("eve");
        for (from, seq) in [("eve", 2), ("ann", 3), ("eve", 4)] {
            bench.post(from, Seq(seq), true);
            lose(&mut bench);
            bench.pass(3 * AFTER);
        }
        bench.check(&[("phone", "g:club", 3), ("phone", "g:club", 3)]);
        bench.block("ann");
        bench.pass(LONGEST_PAUSE);
        bench.check(&[]);
    }
}

#[test]
fn a_check_waits_briefly_for_the_senders_of_uncached_messages() {
    let mut bench = Bench::new(&["phone"]);
    let news = Arc::new(News::Created { title: "Club".into(), users: vec![user("bob")] });
    let (group, by) = (club(), user("ann"));
    bench.hear(&EntryKind::Group { group, seq: Seq(1), at: CREATED_AT, by, news });
    bench.post("eve", Seq(2), true);
    let (mut push, empty) = (PushScheduler::default(), GroupMessageCache::default());
    let span = Span { after: Number(1), last: Number(2) };
    let mut missing = |bench: &Bench, cache: &GroupMessageCache, now| {
        push.missing(&user("bob"), &bench.mailbox, cache, span, now)
    };
    assert_eq!(missing(&bench, &empty, TICK), [], "nobody is blocked");
    bench.block("eve");
    assert_eq!(missing(&bench, &empty, TICK), [(club(), Seq(2), Seq(2))]);
    assert_eq!(missing(&bench, &bench.cache, 2 * TICK), [], "the message has come");
    assert_eq!(missing(&bench, &empty, AFTER), [], "the wait is over");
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
            bench.mailbox.read(
                &conv("cat"),
                crate::ids::Seq(9),
                crate::level::NEWEST,
                &mut Vec::new(),
            );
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
    let (bob, check) = bench.push.take_due(bench.now).unwrap();
    let mut cursors = PendingCursors::default();
    cursors.advance(&bob, device("phone"), Number(1));
    let notices = bench.push.look(&bob, &bench.mailbox, &cursors, &bench.cache, check, bench.now);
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
    let lately = |bench: &Bench| PushScheduler::lately(&bench.mailbox, bench.wall().wall);
    let (span, age) = lately(&bench).unwrap();
    assert_eq!(age, AFTER * 2);
    bench.push = PushScheduler::new(Some(AFTER));
    bench.push.mark(user("bob"), Check { scope: None, span }, bench.now);
    bench.pass(AFTER);
    bench.check(&[("phone", "u:ann", 1), ("phone", "u:cat", 2)]);
    bench.now += LOOK_BACK + TICK;
    assert_eq!(lately(&bench), None);
    assert_eq!(lately(&Bench::new(&[])), None, "the mailbox is empty");
}

#[test]
fn without_a_push_service_no_check_is_scheduled() {
    let mut bench = Bench::new(&["phone"]);
    bench.push = PushScheduler::default();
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

#[test]
fn a_browser_hears_of_each_message_once_and_the_operator_after_pauses() {
    let mut bench = Bench::new(&["web"]);
    bench.mailbox.subscribe(device("web"), Some("{}".into())).unwrap();
    for _ in 0..3 {
        bench.message("ann");
        bench.pass(Duration::from_secs(10));
    }
    bench.pass(FIRST_PAUSE + AFTER);
    let sent: Vec<_> = bench.notices.iter().map(|(it, _)| (it.n.0, it.services)).collect();
    let early = Services::Browser;
    assert_eq!(sent, [(1, Services::Both), (2, early), (3, early), (2, Services::Operator)]);
}
