//! Reference tests: mailboxes that only refer to the messages of large groups.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use proptest::prelude::*;

use crate::ids::{DeviceId, Epoch, Kind, Timestamp};
use crate::mailbox::checkpoint::{self, CheckpointIndex, Loader};
use crate::mailbox::groups::*;
use crate::mailbox::log::{ReadResult, page};
use crate::mailbox::receipts::receipt;
use crate::mailbox::rules::Policy;
use crate::message::{Content, Extra};

fn club() -> GroupId {
    GroupId::parse("club").unwrap()
}

fn place(seq: u64, count: u32) -> EntryKind {
    EntryKind::Referred { group: club(), seq: Seq(seq), count }
}

fn at(ms: u64) -> Now {
    let wall = Timestamp(ms);
    Now { level: crate::level::NEWEST, wall, cautious: wall, policy: Policy::default(), large: 2 }
}

fn post(from: UserId) -> Send {
    let kind = Kind::parse("text").unwrap();
    let content = Content { kind, body: "hi".into(), reply_to: None, extra: Extra::None };
    let (device, cid) = (DeviceId::parse("phone").unwrap(), Cid::parse("c-1").unwrap());
    let to = Conversation::Group(club());
    Send { from, device, to, cid, content: Arc::new(content) }
}

/// A group member, with a list of all single entries of their log.
struct Member {
    mailbox: Mailbox,
    stored: CheckpointIndex,
    disk: BTreeMap<Vec<u8>, Vec<u8>>,
    entries: Vec<Entry>,
    seq: u64,
    ms: u64,
}

impl Member {
    fn new() -> Self {
        let bob = UserId::parse("bob").unwrap();
        let mut mailbox = Mailbox::new(bob.clone(), Epoch(1));
        let by = UserId::parse("ann").unwrap();
        let news = News::Created { title: "Club".into(), users: vec![by.clone(), bob] };
        let what = EntryKind::Group {
            group: club(),
            seq: Seq(1),
            at: Timestamp(1),
            by,
            news: Arc::new(news),
        };
        let mut effects = Vec::new();
        mailbox.hear(&what, None, at(1), &mut effects);
        let mut member = Self {
            mailbox,
            stored: CheckpointIndex::default(),
            disk: BTreeMap::new(),
            entries: Vec::new(),
            seq: 1,
            ms: 1,
        };
        member.take(effects);
        member
    }

    fn take(&mut self, effects: Vec<Effect>) {
        for effect in effects {
            if let Effect::Logged(entry) = effect {
                self.entries.extend(entry.each());
            }
        }
        self.mailbox.check();
    }

    fn hear(&mut self, count: u32) {
        let mut effects = Vec::new();
        self.ms += 1;
        self.mailbox.hear(&place(self.seq + 1, count), None, at(self.ms), &mut effects);
        self.seq += u64::from(count);
        self.take(effects);
    }

    fn expired(&mut self) {
        let mut effects = Vec::new();
        let (by, mid) = (UserId::parse("cat").unwrap(), MessageId(9));
        let enclosed = EnvelopeKind::Expired { by, mid, seq: Seq(1) };
        self.ms += 1;
        self.mailbox.receive(enclosed, at(self.ms), &mut effects);
        self.take(effects);
    }

    fn checkpoint(&mut self, cools: bool) {
        let changes = checkpoint::save(&mut self.mailbox, &mut self.stored, crate::level::NEWEST);
        self.disk.extend(changes.puts);
        changes.deletes.iter().for_each(|key| drop(self.disk.remove(key)));
        if cools {
            let to = checkpoint::sealed_to(&self.mailbox);
            checkpoint::evict(&mut self.mailbox, to);
        }
        let owner = self.mailbox.features.owner.clone();
        let chunks = self.disk.iter().filter(|(key, _)| checkpoint::head_of(key).is_some());
        let chunks: Vec<Vec<u8>> = chunks.map(|(_, value)| value.clone()).collect();
        let loader = Loader::new(owner, &chunks).unwrap();
        let values: Vec<Vec<u8>> = loader.keys().iter().map(|key| self.disk[key].clone()).collect();
        let (restored, stored) = loader.finish(&values).unwrap();
        restored.check();
        assert_eq!(
            checkpoint::digest(&restored),
            checkpoint::digest(&self.mailbox),
            "the checkpoint contains the whole mailbox"
        );
        (self.mailbox, self.stored) = (restored, stored);
    }

    /// Reads a page of the log, from memory or disk.
    fn read(&self, after: u64, count: usize) -> Vec<Entry> {
        match self.mailbox.log().read(Number(after), count, usize::MAX) {
            ReadResult::Entries(entries) => entries,
            ReadResult::OnDisk(run) => {
                let key = checkpoint::log_key(&self.mailbox.features.owner, run);
                let run = checkpoint::entries(&self.disk[&key]).unwrap();
                let after = Number(after).max(self.mailbox.log().low());
                page(run.iter(), after, count, usize::MAX)
            }
        }
    }
}

#[derive(Debug, Clone)]
enum Step {
    Hear(u32),
    Other,
    Drop(u64),
    Checkpoint(bool),
    Read(u64, usize),
}

fn step() -> impl Strategy<Value = Step> {
    prop_oneof![
        4 => (1..400_u32).prop_map(Step::Hear),
        2 => Just(Step::Other),
        1 => (0..300_u64).prop_map(Step::Drop),
        2 => any::<bool>().prop_map(Step::Checkpoint),
        4 => (0..2_000_u64, 1..300_usize).prop_map(|(after, count)| Step::Read(after, count)),
    ]
}

proptest! {
    /// A page always holds single entries without gaps. It does not matter how the messages
    /// arrived, where they are stored, and which ones were dropped.
    #[test]
    fn a_log_of_references_reads_like_single_entries(steps in prop::collection::vec(step(), 1..60)) {
        let mut member = Member::new();
        for step in steps {
            match step {
                Step::Hear(count) => member.hear(count),
                Step::Other => member.expired(),
                Step::Drop(more) => {
                    let to = Number(member.mailbox.log.low().0 + more);
                    let to = to.min(member.mailbox.log.head());
                    member.mailbox.expire_to(to, crate::level::NEWEST, &mut Vec::new());
                    member.mailbox.check();
                }
                Step::Checkpoint(cools) => member.checkpoint(cools),
                Step::Read(after, count) => {
                    let low = member.mailbox.log.low().0;
                    let page = member.read(after, count);
                    let from = usize::try_from(after.max(low)).unwrap();
                    let rest = member.entries.get(from..).unwrap_or_default();
                    prop_assert!(page.len() <= count);
                    prop_assert_eq!(page.is_empty(), rest.is_empty());
                    prop_assert_eq!(&page[..], &rest[..page.len()]);
                }
            }
        }
    }
}

#[test]
fn references_take_little_memory() {
    let mut member = Member::new();
    for _ in 0..1_000 {
        member.hear(100);
    }
    let known = member.mailbox.memberships.get(&club()).unwrap();
    assert_eq!((known.pairs(), known.waits()), (2, 100_000));
    member.expired();
    assert!(member.mailbox.undelivered_bytes() < 4 << 20, "references take little disk space");
    assert_eq!(member.mailbox.log.head(), Number(100_002));
    assert!(member.mailbox.log.weight() < 100_000 * 8, "references take little memory");
    let mut effects = Vec::new();
    member.mailbox.ensure_device(&DeviceId::parse("phone").unwrap(), at(9_000)).unwrap();
    member.mailbox.acknowledge(
        &DeviceId::parse("phone").unwrap(),
        Number(50_000),
        at(9_000),
        &mut effects,
    );
    let had = Watermarks { delivered: Seq(50_000), read: Seq(1) };
    let receipt = receipt(UserId::of_group(&club()), &member.mailbox.features.owner, had);
    assert!(effects.contains(&receipt), "{effects:?}");
}

#[test]
fn only_large_groups_keep_their_log_for_references() {
    for (large, kept, gone) in [(2, 91, 94), (3, 30, 31)] {
        let owner = UserId::of_group(&club());
        let (ann, bob) = (UserId::parse("ann").unwrap(), UserId::parse("bob").unwrap());
        let mut group = Mailbox::new(owner, Epoch(1));
        let now = |days: u32| Now { large, ..at(1 + u64::from(days) * 86_400_000) };
        let call = Call::Create { title: "Club".into(), members: vec![bob] };
        group.apply_group_call(&ann, &call, 4, now(0), &mut Vec::new()).unwrap();
        let mut effects = Vec::new();
        group.append(post(ann), MessageId(1), now(0), &mut effects).unwrap();
        let refers = effects.iter().any(|e| matches!(e, Effect::Spread(s) if s.refers));
        assert_eq!(refers, large == 2);
        for days in 1..=100 {
            group.expire(now(days), &mut Vec::new());
            group.check();
            let is_due = group.due(Policy::default()).is_some_and(|due| due <= now(days).cautious);
            assert!(!is_due, "`expire` left work on day {days}");
            let is_kept = group.log.low() < group.log.head();
            assert!(is_kept || days > kept, "on day {days}");
            assert!(!is_kept || days < gone, "on day {days}");
        }
    }
}

#[test]
fn only_invitations_and_urgent_messages_reach_the_members_of_a_large_group_as_copies() {
    let (urgent, newest) = (Extra::None.urgent(), crate::level::NEWEST);
    for (level, kind, body, extra, refers) in [
        (1, ".reaction", "+", Extra::None, true),
        (2, ".reaction", "+", Extra::None, false),
        (5, ".reaction", "+", Extra::None, false),
        (newest, ".reaction", "+", Extra::None, true),
        (newest, ".mls", "AAAA", Extra::None, true),
        (newest, ".mls", "AAAA BBBB", Extra::None, false),
        (newest, ".mls", "AAAA", urgent.clone(), false),
        (newest, "text", "hi", urgent, false),
    ] {
        let now = Now { large: 2, level, ..at(1) };
        let mut group = Mailbox::new(UserId::of_group(&club()), Epoch(1));
        let (ann, bob) = (UserId::parse("ann").unwrap(), UserId::parse("bob").unwrap());
        let call = Call::Create { title: "Club".into(), members: vec![bob] };
        group.apply_group_call(&ann, &call, 4, now, &mut Vec::new()).unwrap();
        let content =
            Content { kind: Kind::parse(kind).unwrap(), body: body.into(), reply_to: None, extra };
        let mut effects = Vec::new();
        let send = Send { content: content.into(), ..post(ann) };
        group.append(send, MessageId(1), now, &mut effects).unwrap();
        let referred = effects.iter().any(|e| matches!(e, Effect::Spread(s) if s.refers));
        assert_eq!(referred, refers, "level {level}, {kind}, {body}");
    }
}

#[test]
fn a_silent_reference_is_delivered_but_neither_unread_nor_the_last_message() {
    let (mut member, conv) = (Member::new(), Conversation::Group(club()));
    member.hear(1);
    let mut effects = Vec::new();
    let reactions = EntryKind::ReferredSilent { group: club(), seq: Seq(3), count: 2 };
    member.mailbox.hear(&reactions, None, at(3), &mut effects);
    member.take(effects);
    member.checkpoint(true);
    assert!(member.read(2, 9).iter().map(|entry| entry.what.is_silent()).eq([true, true]));
    assert_eq!(member.mailbox.unread(&conv), 1);
    assert_eq!(member.mailbox.conversations(None, 9)[0].1, Some(Number(2)));
    assert!(member.mailbox.theirs(Number(2), Number(4)).is_empty(), "no notification");
    let (phone, mut effects) = (DeviceId::parse("phone").unwrap(), Vec::new());
    member.mailbox.ensure_device(&phone, at(4)).unwrap();
    member.mailbox.acknowledge(&phone, Number(4), at(4), &mut effects);
    let had = Watermarks { delivered: Seq(4), read: Seq(1) };
    assert_eq!(effects, [receipt(conv.owner(), &member.mailbox.features.owner, had)]);
}

#[test]
fn without_history_small_groups_keep_no_messages() {
    let policy = Policy { history: Duration::ZERO, ..Policy::default() };
    let now = Now { policy, ..at(1) };
    let mut group = Mailbox::new(UserId::of_group(&club()), Epoch(1));
    let (ann, bob) = (UserId::parse("ann").unwrap(), UserId::parse("bob").unwrap());
    let call = Call::Create { title: "Club".into(), members: vec![bob] };
    let mut effects = Vec::new();
    group.apply_group_call(&ann, &call, 4, now, &mut effects).unwrap();
    group.append(post(ann), MessageId(1), now, &mut effects).unwrap();
    assert_eq!(effects.len(), 2);
    assert!(effects.iter().all(|effect| !matches!(effect, Effect::Spread(s) if s.refers)));
    assert_eq!(group.log.low(), group.log.head());
}

const HOUR: u64 = 3_600_000;

/// A group and one of its members, simulated over their whole retention time.
struct Pair {
    group: Mailbox,
    member: Mailbox,
    /// Messages on their way to the member: time of sending and sequence number.
    under_way: VecDeque<(u64, Seq)>,
    /// Devices that connect every day.
    awake: BTreeSet<DeviceId>,
    hours: u64,
}

impl Pair {
    fn new() -> Self {
        let (ann, bob) = (UserId::parse("ann").unwrap(), UserId::parse("bob").unwrap());
        let mut group = Mailbox::new(UserId::of_group(&club()), Epoch(1));
        let call = Call::Create { title: "Club".into(), members: vec![bob] };
        group.apply_group_call(&ann, &call, 4, at(HOUR), &mut Vec::new()).unwrap();
        let member = Member::new().mailbox;
        Self { group, member, under_way: VecDeque::new(), awake: BTreeSet::new(), hours: 2 }
    }

    fn now(&self) -> Now {
        at(self.hours * HOUR)
    }

    fn post(&mut self) {
        let ann = UserId::parse("ann").unwrap();
        let (cid, now) = (Cid::parse(&format!("c-{}", self.hours)).unwrap(), self.now());
        let send = Send { cid, ..post(ann) };
        let accepted = self.group.append(send, MessageId(1), now, &mut Vec::new()).unwrap();
        if !accepted.dup {
            self.under_way.push_back((self.hours, accepted.seq));
        }
    }

    /// Lets hours pass. Messages arrive up to twelve hours late.
    fn pass(&mut self, hours: u64) {
        for _ in 0..hours {
            self.hours += 1;
            let now = self.now();
            while let Some((_, seq)) =
                self.under_way.pop_front_if(|(at, _)| *at + 12 < now.wall.0 / HOUR)
            {
                self.member.hear(&place(seq.0, 1), None, now, &mut Vec::new());
            }
            for device in self.awake.iter().filter(|_| self.hours.is_multiple_of(24)) {
                self.member.ensure_device(device, now).unwrap();
            }
            for mailbox in [&mut self.member, &mut self.group] {
                mailbox.expire(now, &mut Vec::new());
                mailbox.check();
                let due = mailbox.due(Policy::default());
                assert!(due.is_none_or(|due| due > now.cautious), "`expire` left work");
            }
            self.check();
        }
    }

    /// Checks that the group still stores every message to which the member's log refers.
    fn check(&self) {
        let low = self.member.log.low();
        let kept = self.member.log.warm.iter().filter_map(|entry| entry.clone().after(low));
        for entry in kept {
            if let EntryKind::Referred { seq, .. } = entry.what {
                let (gone, hours) = (self.group.log.low().0, self.hours);
                assert!(
                    seq.0 > gone,
                    "after {hours} hours, the group has deleted {seq:?}: its log starts after {gone}"
                );
            }
        }
    }
}

#[derive(Debug, Clone)]
enum Turn {
    Post,
    Pass(u64),
    /// A device connects, and does so every day from then on.
    Connect(u8),
    Sleep(u8),
    Acknowledge(u8, u64),
    Remove(u8),
}

fn turn() -> impl Strategy<Value = Turn> {
    prop_oneof![
        3 => Just(Turn::Post),
        2 => (1..48_u64).prop_map(Turn::Pass),
        4 => (500..725_u64).prop_map(Turn::Pass),
        3 => (0..3_u8).prop_map(Turn::Connect),
        3 => (0..3_u8, 0..12_u64).prop_map(|(device, behind)| Turn::Acknowledge(device, behind)),
        1 => (0..3_u8).prop_map(Turn::Sleep),
        1 => (0..3_u8).prop_map(Turn::Remove),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(testbase::cases(500)))]

    /// The group keeps every message to which a mailbox refers, whether devices are added late,
    /// stay away or never fetch anything.
    #[test]
    fn references_are_deleted_before_their_messages(turns in prop::collection::vec(turn(), 1..40)) {
        let mut pair = Pair::new();
        for turn in turns {
            let (device, now) = (|at: u8| DeviceId::parse(&format!("d{at}")).unwrap(), pair.now());
            match turn {
                Turn::Post => pair.post(),
                Turn::Pass(hours) => pair.pass(hours),
                Turn::Connect(at) => {
                    pair.awake.insert(device(at));
                    pair.member.ensure_device(&device(at), now).unwrap();
                }
                Turn::Sleep(at) => drop(pair.awake.remove(&device(at))),
                Turn::Acknowledge(at, behind) => {
                    let n = Number(pair.member.log.head().0.saturating_sub(behind));
                    pair.member.acknowledge(&device(at), n, now, &mut Vec::new());
                }
                Turn::Remove(at) => {
                    pair.awake.remove(&device(at));
                    let _unknown = pair.member.remove_device(&device(at), now, &mut Vec::new());
                }
            }
            pair.member.check();
            pair.check();
        }
    }
}

#[test]
fn a_device_that_fetches_nothing_holds_history_back_for_a_month_and_no_longer() {
    let mut pair = Pair::new();
    let device = |name| DeviceId::parse(name).unwrap();
    pair.member.ensure_device(&device("phone"), pair.now()).unwrap();
    pair.post();
    pair.pass(24);
    let head = pair.member.log.head();
    pair.pass(28 * 24);
    pair.member.acknowledge(&device("phone"), head, pair.now(), &mut Vec::new());
    pair.pass(29 * 24);
    for day in 0..=40 {
        // Both devices connect every day, but never acknowledge anything.
        for name in ["phone", "tablet"] {
            pair.member.ensure_device(&device(name), pair.now()).unwrap();
        }
        let is_kept = pair.member.log.low() < head;
        assert!(is_kept || day > 30, "on day {day}");
        assert!(!is_kept || day < 34, "on day {day}");
        pair.pass(24);
    }
    let acked = pair.member.device(&device("tablet")).map(|tablet| tablet.acked);
    assert_eq!(acked, Some(head), "a device counts as having the deleted entries");
}

#[test]
fn a_reference_to_too_many_messages_is_limited() {
    // A reference with more messages than allowed, close to the largest sequence number.
    let mut member = Member::new();
    let last = Seq(u64::MAX - 1);
    let what = EntryKind::Referred { group: club(), seq: last, count: u32::MAX };
    member.mailbox.hear(&what, None, at(2), &mut Vec::new());
    member.mailbox.check();
    assert_eq!(member.mailbox.log.head(), Number(1 + u64::from(REFERENCES_MAX)));
    assert!(member.mailbox.memberships.undelivered() > 0);
    let entry = Entry { n: Number(1), at: Timestamp(1), what };
    assert_eq!(entry.each().take(5).count(), 5);
}
