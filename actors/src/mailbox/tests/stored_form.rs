//! Tests of the stored form: checkpoints are complete and small, and leave nothing behind.

use proptest::prelude::*;

use super::*;
use crate::level::READABLE;
use crate::message::ErasureTarget;

const KIB: usize = 1024;

/// A mailbox with its checkpoints.
struct Stored {
    bench: Bench,
    level: u8,
    index: CheckpointIndex,
    disk: BTreeMap<Vec<u8>, Vec<u8>>,
    /// All entries that the log ever had.
    entries: Vec<Entry>,
}

impl Stored {
    fn new(level: u8) -> Self {
        let (index, disk, entries) = Default::default();
        Self { bench: Bench::new(30), level, index, disk, entries }
    }

    fn change<T>(&mut self, change: impl FnOnce(&mut Mailbox, Now, &mut Vec<Effect>) -> T) {
        let (now, mut effects) = (Now { level: self.level, ..self.bench.now() }, Vec::new());
        change(&mut self.bench.mailbox, now, &mut effects);
        for effect in effects {
            if let Effect::Logged(entry) = effect {
                self.entries.push(entry);
            }
        }
    }

    /// Receives a message from one of `peers` users.
    fn receive(&mut self, peers: u128, bytes: usize) {
        self.bench.mids += 1;
        let n = self.bench.mids;
        let mid = MessageId(u128::from(self.bench.clock.0) << 80 | n);
        let from = format!("user{:06}", n * 7_919 % peers);
        let send = message(&from, &n.to_string(), &"x".repeat(bytes));
        self.change(|mailbox, now, out| mailbox.append(send, mid, now, out).unwrap());
    }

    fn send(&mut self) {
        let copy = copied("user000000", &self.entries.len().to_string());
        self.change(|mailbox, now, out| mailbox.receive(copy, now, out));
    }

    fn acknowledge(&mut self) {
        self.change(|mailbox, now, out| {
            mailbox.ensure_device(&device("phone"), now).unwrap();
            mailbox.acknowledge(&device("phone"), mailbox.log().head(), now, out);
        });
    }

    /// Erases the newest message that is at least `back` entries old, and purges the sealed runs.
    fn erase(&mut self, back: usize) {
        let mut older = self.entries.iter_mut().rev().skip(back).map(|entry| &mut entry.what);
        let Some(what) = older.find(|what| matches!(what, EntryKind::Message { .. })) else {
            return;
        };
        let (conv, mid) = (Conversation::User(user("ann")), what.mid().unwrap());
        what.erase();
        let target = ErasureTarget { conv, mid, seq: Seq(1) };
        self.change(|mailbox, now, out| mailbox.erase_copy(target, now, out));
        while let Some(run) = self.bench.mailbox.run_to_purge(None) {
            let entries = checkpoint::entries(&self.disk[&checkpoint::log_key(&user("bob"), run)]);
            self.bench.mailbox.purge_run(run, &entries.unwrap(), self.bench.clock).unwrap();
        }
    }

    /// Writes a checkpoint, and returns its size in bytes.
    fn save(&mut self) -> usize {
        let mailbox = &mut self.bench.mailbox;
        let changes = checkpoint::save(mailbox, &mut self.index, self.level);
        checkpoint::evict(mailbox, checkpoint::sealed_to(mailbox));
        let bytes = changes.puts.iter().map(|(key, value)| key.len() + value.len()).sum();
        self.disk.extend(changes.puts);
        for key in changes.deletes {
            assert!(self.disk.remove(&key).is_some(), "only existing keys are deleted");
        }
        bytes
    }

    /// Reads the checkpoint, and compares it with the mailbox in memory.
    fn load(&self) -> Mailbox {
        let mut unread = self.disk.clone();
        let mut read = |keys: Vec<Vec<u8>>| -> Vec<Vec<u8>> {
            keys.iter().map(|key| unread.remove(key).unwrap()).collect()
        };
        let head = read(checkpoint::head_keys(&user("bob"), self.index.chunks()));
        let loader = Loader::new(user("bob"), &head).unwrap();
        let values = read(loader.keys());
        let (mailbox, index) = loader.finish(&values).unwrap();
        mailbox.check();
        assert!(mailbox == self.bench.mailbox, "the loaded mailbox differs");
        assert_eq!(mailbox.conversations.head(), self.bench.mailbox.conversations.head());
        assert_eq!(index, self.index);
        let log = mailbox.log();
        let sealed =
            read(log.sealed.iter().map(|run| checkpoint::log_key(&user("bob"), *run)).collect());
        let sealed = sealed.iter().flat_map(|run| checkpoint::entries(run).unwrap());
        let kept = sealed.filter(|entry| entry.n > log.low()).chain(log.warm.iter().cloned());
        assert!(kept.eq(self.entries[log.low().0 as usize..].iter().cloned()), "the log differs");
        assert_eq!(unread.keys().next(), None, "no stray key");
        mailbox
    }

    fn contains(&self, text: &str) -> bool {
        self.disk.values().any(|value| value.windows(text.len()).any(|at| at == text.as_bytes()))
    }

    fn step(&mut self, step: Step) {
        match step {
            Step::Receive { count, peers, bytes } => {
                (0..count).for_each(|_| self.receive(peers, bytes));
            }
            Step::Send(count) => (0..count).for_each(|_| self.send()),
            Step::Live { times, is_online } => (0..times).for_each(|_| self.live(is_online)),
            Step::Acknowledge => self.acknowledge(),
            Step::Erase(back) if self.level >= 2 => self.erase(back),
            Step::Erase(_) => {}
            Step::Expire { days } => {
                self.bench.pass(days * DAY);
                self.change(Mailbox::expire);
            }
            Step::Rise => self.level = NEWEST.min(self.level + 1),
            Step::Save => {
                self.save();
                self.load();
            }
            Step::Restart => {
                self.save();
                self.bench.mailbox = self.load();
            }
        }
    }

    /// Receives one message after enough time for a new time mark, and writes a checkpoint.
    fn live(&mut self, is_online: bool) {
        self.bench.pass(DAY / 3);
        self.receive(40, 160);
        if is_online {
            self.acknowledge();
        }
        self.save();
    }
}

#[derive(Debug, Clone)]
enum Step {
    Receive { count: u32, peers: u128, bytes: usize },
    Send(u32),
    Live { times: u32, is_online: bool },
    Acknowledge,
    Erase(usize),
    Expire { days: u32 },
    Rise,
    Save,
    Restart,
}

fn step() -> impl Strategy<Value = Step> {
    let receive = |(count, peers, bytes)| Step::Receive { count, peers, bytes };
    prop_oneof![
        6 => (1..6_u32, 1..40_u128, 1..600_usize).prop_map(receive),
        1 => (1..60_u32, 1..40_u128, 9_000..17_000_usize).prop_map(receive),
        1 => (1..600_u32, 1..2_000_u128, 1..9_usize).prop_map(receive),
        2 => prop_oneof![3 => 1..20_u32, 1 => 1..700_u32].prop_map(Step::Send),
        2 => (1..40_u32, any::<bool>()).prop_map(|(times, is_online)| Step::Live { times, is_online }),
        2 => Just(Step::Acknowledge),
        2 => (0..40_usize).prop_map(Step::Erase),
        3 => (0..25_u32).prop_map(|days| Step::Expire { days }),
        2 => Just(Step::Rise),
        4 => Just(Step::Save),
        3 => Just(Step::Restart),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(40))]

    #[test]
    fn any_changes_saves_and_loads_give_an_equal_mailbox_and_no_stray_key(
        level in READABLE..=NEWEST,
        steps in prop::collection::vec(step(), 1..50),
    ) {
        let mut stored = Stored::new(level);
        steps.into_iter().chain([Step::Save]).for_each(|step| stored.step(step));
        stored.change(|mailbox, now, out| mailbox.erase(now.level, out));
        stored.step(Step::Restart);
        assert_eq!(stored.disk.len(), 1, "an erased account has only its head");
        assert!(!stored.contains("user0") && !stored.contains("xxxx"));
    }
}

#[test]
fn a_clock_that_is_set_back_replaces_stored_time_marks() {
    for hours in (0..240).step_by(20) {
        let mut stored = Stored::new(NEWEST);
        stored.step(Step::Live { times: 40, is_online: true });
        stored.bench.clock.0 -= hours * 3_600_000;
        stored.live(true);
        stored.load();
    }
}

#[test]
fn expired_text_leaves_the_open_runs_with_the_next_checkpoint() {
    let (mut stored, text) = (Stored::new(NEWEST), "x".repeat(200));
    stored.receive(1, text.len());
    stored.step(Step::Live { times: 20, is_online: false });
    assert!(stored.contains(&text));
    stored.step(Step::Expire { days: 24 });
    stored.step(Step::Save);
    assert!(!stored.contains(&text) && stored.contains(&text[..160]));
}

/// Returns the mean size of a checkpoint with one new message, after a month with these messages.
fn bytes_for_a_message(messages: u32, peers: u128) -> usize {
    const SAMPLES: usize = 256;
    let mut stored = Stored::new(NEWEST);
    stored.bench.clock = Timestamp(1_767_225_600_000);
    for _ in 0..100 {
        stored.bench.pass(29 * DAY / 100);
        stored.step(Step::Receive { count: messages / 100, peers, bytes: 160 });
        stored.step(Step::Send(3));
        stored.acknowledge();
        stored.entries.clear();
    }
    stored.save();
    let sizes = (0..SAMPLES).map(|_| {
        stored.receive(peers, 160);
        stored.acknowledge();
        stored.save()
    });
    let bytes = sizes.sum::<usize>() / SAMPLES;
    println!("{messages} messages, {peers} conversations: {bytes} bytes");
    bytes
}

#[test]
fn the_size_of_a_checkpoint_does_not_follow_the_size_of_the_mailbox() {
    let month = bytes_for_a_message(300, 10);
    assert!(month <= 3 * KIB);
    assert!(bytes_for_a_message(5_000, 5_000) <= month * 3 / 2);
    assert!(bytes_for_a_message(100_000, 10) <= month * 3 / 2);
}
