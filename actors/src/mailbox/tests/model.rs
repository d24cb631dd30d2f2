//! Model test: random steps on a mailbox, its checkpoints and a simple model give the same results.

use proptest::prelude::*;

use super::*;
use crate::mailbox::shares::Size;
use crate::packet::Cost;

#[derive(Debug, Clone)]
enum Step {
    Append {
        from: u8,
        cid: u8,
        size: usize,
    },
    Receive {
        delivered: u64,
    },
    /// The copy of a message that the owner has sent to one of two users.
    Copy {
        cid: u8,
        to: u8,
    },
    Connect(u8),
    Remove(u8),
    /// Acknowledges the entry that is this many numbers before the head.
    Ack(u8, u64),
    Read(u8, u64),
    Pass(Duration),
    Expire,
    Checkpoint,
    Reopen,
}

fn step() -> impl Strategy<Value = Step> {
    prop_oneof![
        8 => (0..3_u8, 0..40_u8, 1..6000_usize)
            .prop_map(|(from, cid, size)| Step::Append { from, cid, size }),
        1 => (0..50_u64).prop_map(|delivered| Step::Receive { delivered }),
        3 => (0..9_u8, 0..2_u8).prop_map(|(cid, to)| Step::Copy { cid, to }),
        1 => (0..3_u8).prop_map(Step::Connect),
        1 => (0..3_u8).prop_map(Step::Remove),
        4 => (0..3_u8, 0..6_u64).prop_map(|(who, back)| Step::Ack(who, back)),
        2 => (0..3_u8, 0..30_u64).prop_map(|(who, seq)| Step::Read(who, seq)),
        2 => (1..200_u64).prop_map(|hours| Step::Pass(Duration::from_secs(hours * 3600))),
        2 => Just(Step::Expire),
        2 => Just(Step::Checkpoint),
        1 => Just(Step::Reopen),
    ]
}

const SENDERS: [&str; 3] = ["alice", "carol", "dave"];
const DEVICES: [&str; 3] = ["phone", "tablet", "desk"];

/// Marks a message as delivered. An expired message stays expired, even if a client that had
/// received it reports it as read later.
fn deliver(undelivered: &mut BTreeSet<MessageId>, expired: &BTreeSet<MessageId>, mid: MessageId) {
    if !expired.contains(&mid) {
        undelivered.remove(&mid);
    }
}

/// Simple model of a mailbox, beside two real ones: one that is saved to checkpoints, and one that
/// never is.
struct World {
    bench: Bench,
    never: Mailbox,
    stored: CheckpointIndex,
    disk: BTreeMap<Vec<u8>, Vec<u8>>,
    entries: Vec<Entry>,
    taken: BTreeMap<(u8, u8), (Accepted, Timestamp)>,
    /// Message for which each of the owner's own ids was used, and when.
    own: BTreeMap<u8, (u8, Timestamp)>,
    undelivered: BTreeSet<MessageId>,
    expired: BTreeSet<MessageId>,
    cursors: BTreeMap<DeviceId, Number>,
    receipts: BTreeMap<UserId, (Seq, Seq)>,
}

impl World {
    fn new(history_days: u32) -> Self {
        let bench = Bench::new(history_days);
        Self {
            never: bench.mailbox.clone(),
            bench,
            stored: CheckpointIndex::default(),
            disk: BTreeMap::new(),
            entries: Vec::new(),
            taken: BTreeMap::new(),
            own: BTreeMap::new(),
            undelivered: BTreeSet::new(),
            expired: BTreeSet::new(),
            cursors: BTreeMap::new(),
            receipts: BTreeMap::new(),
        }
    }

    /// Applies the same change to both mailboxes and compares their answers.
    fn both<T: PartialEq + std::fmt::Debug>(
        &mut self,
        act: impl Fn(&mut Mailbox, Now, &mut Vec<Effect>) -> T,
    ) -> T {
        let now = self.bench.now();
        let (mut effects, mut others) = (Vec::new(), Vec::new());
        let result = act(&mut self.bench.mailbox, now, &mut effects);
        assert_eq!(result, act(&mut self.never, now, &mut others), "replicas agree");
        assert_eq!(effects, others, "replicas agree");
        effects.into_iter().for_each(|effect| self.note(effect));
        result
    }

    fn note(&mut self, effect: Effect) {
        match effect {
            Effect::Logged(entry) => {
                assert_eq!(entry.n.0, self.entries.len() as u64 + 1, "entry numbers have no gaps");
                assert!(
                    self.entries.last().is_none_or(|last| last.at <= entry.at),
                    "times never decrease"
                );
                self.entries.push(entry);
            }
            Effect::Enclose(Envelope { to, what }) => match what {
                EnvelopeKind::Receipt { delivered, read, .. } => {
                    let before = self.receipts.insert(to, (delivered, read)).unwrap_or_default();
                    assert!(read <= delivered, "read messages are delivered");
                    assert!(before.0 <= delivered && before.1 <= read, "receipts never decrease");
                    assert!(before != (delivered, read), "each receipt has a change");
                }
                EnvelopeKind::Expired { mid, .. } => {
                    assert!(self.expired.insert(mid), "a message expires once");
                    assert!(self.undelivered.contains(&mid), "only undelivered messages expire");
                }
                EnvelopeKind::Sent { mid, .. } => {
                    assert!(self.undelivered.insert(mid), "copied once")
                }
                other => panic!("this test has no groups and erases nothing: {other:?}"),
            },
            Effect::DeviceGone(device) => drop(self.cursors.remove(&device)),
            Effect::Visibility(_)
            | Effect::Changed(_)
            | Effect::DeviceNew(_)
            | Effect::Revoked(_)
            | Effect::Renewed
            | Effect::Spread(_) => panic!("this test changes no settings and has no groups"),
        }
    }

    fn append(&mut self, from: u8, cid: u8, size: usize) {
        self.bench.mids += 1;
        let mid = MessageId(self.bench.mids);
        let body = "x".repeat(size % 7 + 1000 * (usize::from(cid) % 5));
        let name = SENDERS[usize::from(from)];
        let send = message(name, &cid.to_string(), &body);
        let conflicts = self.taken.get(&(from, cid)).copied();
        let result = self.both(|m, now, out| m.append(send.clone(), mid, now, out));
        match (conflicts, result) {
            (Some((first, at)), answer) if self.bench.clock < at.after(30 * DAY) => {
                let dup = Accepted { dup: true, ..first };
                assert!(
                    answer == Ok(dup) || answer == Err(Refusal::Conflict),
                    "a retry got another answer"
                );
            }
            (_, Ok(accepted)) if !accepted.dup => {
                self.taken.insert((from, cid), (accepted, accepted.at));
            }
            _ => {}
        }
    }

    fn ack(&mut self, who: u8, back: u64) {
        let name = device(DEVICES[usize::from(who)]);
        let n = Number(self.bench.mailbox.log().head().0.saturating_sub(back));
        self.both(|m, now, out| m.acknowledge(&name, n, now, out));
        if self.bench.mailbox.device(&name).is_some() {
            let delivered = self.entries.iter().filter(|entry| entry.n <= n);
            for entry in delivered {
                if let EntryKind::Message { mid, .. } = &entry.what {
                    deliver(&mut self.undelivered, &self.expired, *mid);
                }
            }
        }
    }

    fn read(&mut self, who: u8, seq: u64) {
        let name = SENDERS[usize::from(who)];
        let conv = Conversation::User(user(name));
        self.both(|m, _, out| m.read(&conv, Seq(seq), crate::level::NEWEST, out));
        for entry in &self.entries {
            if let EntryKind::Message { mid, from, seq: place, .. } = &entry.what
                && from.as_str() == name
                && place.0 <= seq
            {
                deliver(&mut self.undelivered, &self.expired, *mid);
            }
        }
    }

    fn checkpoint(&mut self) {
        let changes = checkpoint::save(&mut self.bench.mailbox, &mut self.stored, NEWEST);
        for key in changes.deletes {
            assert!(self.disk.remove(&key).is_some(), "only existing keys are deleted");
        }
        self.disk.extend(changes.puts);
        let to = checkpoint::sealed_to(&self.bench.mailbox);
        checkpoint::evict(&mut self.bench.mailbox, to);
    }

    fn reopen(&mut self) {
        self.checkpoint();
        let owner = user("bob");
        let at = |keys: Vec<Vec<u8>>| -> Vec<Vec<u8>> {
            keys.iter().map(|key| self.disk[key].clone()).collect()
        };
        let chunks = at(checkpoint::head_keys(&owner, self.stored.chunks()));
        let loader = Loader::new(owner, &chunks).unwrap();
        let values = at(loader.keys());
        let (mailbox, stored) = loader.finish(&values).unwrap();
        assert_eq!(mailbox, self.bench.mailbox);
        assert_eq!(stored, self.stored);
        let runs = mailbox.log().sealed.len();
        assert!(self.disk.len() >= runs + chunks.len(), "every run is on disk");
        (self.bench.mailbox, self.stored) = (mailbox, stored);
    }

    fn whole_log(&self, mailbox: &Mailbox) -> Vec<Entry> {
        let mut all: Vec<Entry> = Vec::new();
        let mut after = Number(0);
        loop {
            let page = match mailbox.log().read(after, 7, 5000) {
                ReadResult::Entries(page) => page,
                ReadResult::OnDisk(run) => {
                    let run =
                        checkpoint::entries(&self.disk[&checkpoint::log_key(&user("bob"), run)]);
                    let first = after.max(mailbox.log().low());
                    run.unwrap().into_iter().filter(|entry| entry.n > first).collect()
                }
            };
            let Some(last) = page.last() else { return all };
            after = last.n;
            all.extend(page);
        }
    }

    fn step(&mut self, step: Step) {
        match step {
            Step::Append { from, cid, size } => self.append(from, cid, size),
            Step::Receive { delivered } => {
                let (delivered, read) = (Seq(delivered), Seq(delivered / 2));
                let what = EnvelopeKind::Receipt { by: user("erin"), delivered, read };
                self.both(|m, now, out| m.receive(what.clone(), now, out));
            }
            Step::Copy { cid, to } => {
                let what = copied(SENDERS[usize::from(to)], &cid.to_string());
                self.both(|m, now, out| m.receive(what.clone(), now, out));
                let at = self.entries.last().unwrap().at;
                let known = self.own.entry(cid).or_insert((to, at));
                if known.0 == to || known.1.after(30 * DAY) <= at {
                    *known = (to, at);
                }
            }
            Step::Connect(who) => {
                let name = device(DEVICES[usize::from(who)]);
                self.both(|m, now, _| m.ensure_device(&name, now)).unwrap();
            }
            Step::Remove(who) => {
                let name = device(DEVICES[usize::from(who)]);
                let _known = self.both(|m, now, out| m.remove_device(&name, now, out));
            }
            Step::Ack(who, back) => self.ack(who, back),
            Step::Read(who, seq) => self.read(who, seq),
            Step::Pass(span) => self.bench.pass(span),
            Step::Expire => {
                self.both(|m, now, out| m.expire(now, out));
                self.own.retain(|_, (_, at)| at.after(30 * DAY) > self.bench.clock);
                let due = self.bench.mailbox.due(self.bench.policy);
                assert!(due.is_none_or(|at| at > self.bench.clock), "`expire` left work");
            }
            Step::Checkpoint => self.checkpoint(),
            Step::Reopen => self.reopen(),
        }
        self.check();
    }

    fn check(&mut self) {
        let mailbox = &self.bench.mailbox;
        mailbox.check();
        self.never.check();
        assert_eq!(checkpoint::digest(mailbox), checkpoint::digest(&self.never), "replicas agree");
        let cids = mailbox.cids();
        for (cid, (to, at)) in &self.own {
            let (now, lasts) = (self.bench.now(), at.after(30 * DAY) > self.bench.clock);
            let clash = |to: u8| cids.clash(used(SENDERS[usize::from(to)], &cid.to_string()), now);
            assert_eq!((clash(*to), clash(1 - *to)), (false, lasts), "{cid} is to {to}");
        }
        let max = Size { messages: u64::MAX, bytes: u64::MAX };
        let bytes = max.bytes - mailbox.room_for(&user("bob"), max).mailbox.bytes;
        let waits = self.entries.iter().filter(|entry| entry.n > mailbox.delivered);
        let size = |entry: &Entry| match &entry.what {
            EntryKind::Message { content, .. } => Cost::of_copy(content.weight()),
            _ => 0,
        };
        let exact = waits.map(size).sum::<u64>();
        assert!((exact..=exact + 16 * 1024).contains(&bytes), "{bytes} bytes, not {exact}");
        for info in mailbox.devices() {
            let before = self.cursors.insert(info.device, info.acked).unwrap_or_default();
            assert!(before <= info.acked, "cursors never go back");
        }
        let low = usize::try_from(mailbox.log().low().0).unwrap();
        assert_eq!(self.whole_log(mailbox), self.entries[low..], "the log can be read");
        assert_eq!(self.whole_log(&self.never), self.entries[low..], "the log can be read");
    }

    /// Lets time pass without any client: all undelivered messages must expire.
    fn end(&mut self) {
        for _ in 0..3 {
            self.step(Step::Pass(35 * DAY));
            self.step(Step::Expire);
        }
        self.step(Step::Reopen);
        assert_eq!(self.undelivered, self.expired, "each undelivered message ended as expired");
        let log = self.bench.mailbox.log();
        assert_eq!(log.low(), log.head(), "all entries are dropped in the end");
        let (log, rows) = (checkpoint::sealed_to(&self.bench.mailbox), self.disk.len());
        assert!(rows <= usize::from(self.stored.chunks()), "{rows} keys are left, up to {log}");
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(testbase::cases(150)))]

    #[test]
    fn a_mailbox_agrees_with_the_model(
        history in prop_oneof![Just(0), Just(7), Just(30), Just(90)],
        steps in prop::collection::vec(step(), 1..120),
    ) {
        let mut world = World::new(history);
        for step in steps {
            world.step(step);
        }
        if history <= 30 {
            world.end();
        }
    }
}
