//! Tests of idle mailboxes: schedule, last-seen times and eviction.

mod dormant;

use std::time::Duration;

use super::*;

const HOUR: Duration = Duration::from_secs(3_600);
const DAY: Duration = Duration::from_secs(86_400);

/// A shard with its disk and its clock.
struct Shard {
    state: State,
    disk: BTreeMap<Vec<u8>, Vec<u8>>,
    wall: Timestamp,
    term: u64,
}

fn phone() -> DeviceId {
    DeviceId::parse("phone").unwrap()
}

impl Shard {
    /// Creates a shard whose users `u0`, `u1` … have a phone.
    fn new(level: u8, users: usize) -> Self {
        let state = State::new(ShardId(0), 1);
        let mut shard = Self { state, disk: BTreeMap::new(), wall: Timestamp(1 << 40), term: 1 };
        let connect = Change::Connect { device: phone(), epoch: Epoch(1 << 80) };
        let all = (0..users).map(|at| Command::Mailbox(user(&format!("u{at}")), connect.clone()));
        shard.apply(Duration::ZERO, [Command::level(level)].into_iter().chain(all).collect());
        shard
    }

    fn apply(&mut self, elapsed: Duration, commands: Vec<Command>) {
        self.wall = self.wall.after(elapsed);
        let batch = Batch { wall: self.wall, elapsed, commands };
        self.state.missing(&batch).iter().for_each(|(user, _)| self.load(user));
        self.state.apply(self.state.applied().0 + 1, self.term, batch, &mut Vec::new());
        self.state.check();
    }

    fn pass(&mut self, span: Duration) {
        self.apply(span, Vec::new());
    }

    fn change(&mut self, name: &str, change: Change) {
        self.apply(Duration::ZERO, vec![Command::Mailbox(user(name), change)]);
    }

    fn send(&mut self, to: &str, extra: Extra) {
        let (kind, number) = (Kind::parse("text").unwrap(), self.state.applied().0);
        let send = Box::new(Send {
            from: user("ann"),
            device: phone(),
            to: Conversation::User(user(to)),
            cid: Cid::parse(&format!("c-{number}")).unwrap(),
            content: Arc::new(Content { kind, body: "hi".into(), reply_to: None, extra }),
        });
        self.change(to, Change::Append { mid: MessageId(number.into()), send });
    }

    fn acknowledge(&mut self, name: &str) {
        self.change(name, Change::Acknowledge { device: phone(), n: Number(u64::MAX) });
    }

    fn load(&mut self, user: &UserId) {
        let Some(chunks) = self.state.cold(user) else { return };
        let read = |keys: Vec<Vec<u8>>| keys.iter().map(|key| self.disk[key].clone()).collect();
        let head: Vec<_> = read(checkpoint::head_keys(user, chunks));
        let loader = checkpoint::Loader::new(user.clone(), &head).unwrap();
        let runs = read(loader.keys());
        let (mailbox, stored) = loader.finish(&runs).unwrap();
        self.state.warm(user.clone(), mailbox, stored);
    }

    /// Returns the head, and the number of bytes written for the schedule.
    fn checkpoint(&mut self) -> (Vec<u8>, usize) {
        let (head, changes, saved) = self.state.checkpoint();
        let segments = changes.puts.iter().filter(|(key, _)| key[0] == SCHEDULE_PREFIX);
        let bytes = segments.map(|(_, value)| value.len()).sum();
        self.disk.extend(changes.puts);
        changes.deletes.iter().for_each(|key| drop(self.disk.remove(key)));
        self.state.checkpointed(&saved);
        (head, bytes)
    }

    fn scan(&self, prefix: u8) -> Vec<checkpoint::Pair> {
        let pairs = self.disk.range(vec![prefix]..vec![prefix + 1]);
        pairs.map(|(key, value)| (key.clone(), value.clone())).collect()
    }

    fn restart(&mut self) {
        let (head, _) = self.checkpoint();
        let users = self.state.users().map(|user| (user.clone(), 1)).collect();
        self.state = State::restore(ShardId(0), 1, self.state.applied(), &head, users).unwrap();
        self.state.restore_directory(&self.scan(KEY_PREFIX)).unwrap();
        self.state.restore_schedule(&self.scan(SCHEDULE_PREFIX)).unwrap();
        self.term += 1;
    }

    /// Acts as the leader's search. Returns the number of commands.
    fn expire(&mut self) -> usize {
        let due = self.state.due(64);
        due.iter().for_each(|user| self.change(user.as_str(), Change::Expire));
        if due.is_empty() { 0 } else { due.len() + self.expire() }
    }

    fn last_seen(&mut self, name: &str) -> Option<Timestamp> {
        self.load(&user(name));
        self.state.mailbox(&user(name)).unwrap().last_seen(self.state.terms())
    }
}

#[test]
fn a_restart_with_10_000_mailboxes_loads_only_those_with_work() {
    let mut shard = Shard::new(3, 10_000);
    shard.checkpoint();
    shard.state.evict(usize::MAX, |_| false);
    shard.send("u5000", Extra::None);
    shard.send("u9999", Extra::new(Some(60), None));
    shard.checkpoint();
    shard.acknowledge("u9999");
    shard.restart();
    assert_eq!((shard.expire(), shard.state.ended(shard.wall)), (0, vec![]));
    assert!(shard.state.unacknowledged_after(None).eq([&user("u5000")]));
    assert_eq!(shard.state.ended(shard.wall.after(HOUR)), [(user("u9999"), vec![])]);
    assert!(shard.state.weight() < 10_000 * 260);
    shard.load(&user("u5000"));
    assert!(!shard.state.is_dirty(), "a read causes no write");
    shard.pass(HOUR);
    shard.restart();
    assert_eq!(shard.state.unacknowledged_after(None).count(), 0);
}

#[test]
fn a_purge_continues_after_a_restart() {
    let (mut shard, owner) = (Shard::new(3, 2), user("u1"));
    shard.send("u1", Extra::new(Some(60), Some("x".repeat(40_000).into())));
    shard.pass(HOUR);
    let (_, ended) = shard.state.ended(shard.wall).remove(0);
    shard.checkpoint();
    shard.change("u1", Change::EndMessages(ended));
    shard.restart();
    assert_eq!(shard.state.unloaded_to_purge(), [(owner.clone(), 1)]);
    shard.load(&owner);
    assert_eq!(shard.state.evict(usize::MAX, |_| false), 0);
    let (_, run) = shard.state.runs_to_clean(None).remove(0);
    let entries = checkpoint::entries(&shard.disk[&checkpoint::log_key(&owner, run)]).unwrap();
    shard.state.clean_run(&owner, run, &entries, shard.wall);
    shard.restart();
    assert_eq!(shard.state.unloaded_to_purge(), []);
    assert!(shard.disk.values().all(|value| !value.windows(8).any(|it| it == b"xxxxxxxx")));
}

#[test]
fn the_schedule_writes_little_and_stays_small() {
    let mut shard = Shard::new(3, 600);
    shard.restart();
    let mut written = 0;
    for at in 0..100 {
        shard.pass(HOUR);
        shard.acknowledge(&format!("u{at}"));
        written += shard.checkpoint().1;
        assert!(shard.scan(SCHEDULE_PREFIX).len() <= 21);
    }
    assert!(written < 100 * 1024, "{written}");
    shard.restart();
    shard.pass(30 * DAY - 90 * HOUR);
    assert_eq!(shard.expire(), 510);
}

#[test]
fn mailboxes_from_before_the_schedule_are_loaded_once() {
    let mut shard = Shard::new(2, 40);
    shard.restart();
    shard.acknowledge("u7");
    assert_eq!(shard.checkpoint().1, 0, "this level has no schedule");
    shard.apply(HOUR, vec![Command::level(3)]);
    shard.restart();
    assert_eq!(shard.state.unacknowledged_after(None).count(), 39);
    assert_eq!(shard.expire(), 39);
    shard.restart();
    assert_eq!(shard.expire(), 0);
}

#[test]
fn a_shorter_retention_time_reaches_mailboxes_on_disk() {
    let mut shard = Shard::new(3, 1);
    shard.restart();
    shard.apply(2 * DAY, vec![Command::Policy(Policy { expiry: DAY, history: 90 * DAY })]);
    shard.restart();
    assert_eq!((shard.expire(), shard.last_seen("u0")), (1, None));
}

#[test]
fn delivered_messages_expire_together_and_others_on_time() {
    let mut shard = Shard::new(3, 2);
    for _ in 0..4 {
        shard.send("u0", Extra::None);
        shard.send("u1", Extra::None);
        shard.pass(HOUR);
    }
    shard.acknowledge("u0");
    shard.change("u1", Change::Attach(phone()));
    shard.pass(30 * DAY - 4 * HOUR);
    for _ in 0..4 {
        assert_eq!((shard.state.due(64), shard.expire()), (vec![user("u1")], 1));
        shard.pass(HOUR);
    }
}

#[test]
fn an_attached_device_is_seen_without_writes_and_does_not_expire() {
    let mut shard = Shard::new(3, 2);
    shard.change("u0", Change::Attach(phone()));
    shard.change("u1", Change::Attach(phone()));
    shard.pass(2 * HOUR);
    let seen = Timestamp(shard.wall.0 - 100_000);
    shard.change("u1", Change::Detach { device: phone(), seen });
    shard.checkpoint();
    shard.state.evict(usize::MAX, |_| false);
    shard.pass(DAY);
    assert_eq!([shard.last_seen("u0"), shard.last_seen("u1")], [Some(shard.wall), Some(seen)]);
    assert!(!shard.state.is_dirty());
    shard.pass(40 * DAY);
    shard.expire();
    shard.pass(HOUR);
    assert_eq!([shard.last_seen("u0"), shard.last_seen("u1")], [Some(shard.wall), None]);
}

#[test]
fn a_device_keeps_the_time_of_its_leaders_failure_through_many_terms() {
    let mut shard = Shard::new(3, 2);
    shard.change("u0", Change::Attach(phone()));
    shard.pass(DAY);
    let (failure, mut updates) = (shard.wall, 0);
    for _ in 0..40 {
        shard.restart();
        shard.pass(HOUR);
        shard.change("u1", Change::Attach(phone()));
        updates += shard.expire();
        assert_eq!(shard.last_seen("u0"), Some(failure));
    }
    assert_eq!(updates, 1);
}

#[test]
fn eviction_examines_few_mailboxes_and_spares_recently_changed_ones() {
    let mut shard = Shard::new(3, 100);
    assert_eq!(shard.state.evict(usize::MAX, |_| false), 0, "no mailbox is on disk");
    shard.restart();
    (0..100).for_each(|at| shard.load(&user(&format!("u{at}"))));
    shard.acknowledge("u0");
    shard.checkpoint();
    let (before, examined) = (shard.state.weight(), std::cell::Cell::new(0));
    let freed = shard.state.evict(1, |owner| {
        examined.set(examined.get() + 1);
        *owner == user("u1")
    });
    assert_eq!((examined.get(), shard.state.cold(&user("u2"))), (3, Some(1)));
    assert_eq!(shard.state.weight(), before - freed);
}
