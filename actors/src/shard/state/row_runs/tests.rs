//! Tests of partly loaded mailboxes: they act as whole ones do, and read little.

mod equivalence;
mod waits;

use std::sync::Arc;
use std::time::Duration;

use super::*;
use crate::ids::{Cid, Conversation, DeviceId, Epoch, Kind, MessageId, Number, ShardId, Timestamp};
use crate::level::NEWEST;
use crate::mailbox::change::{Change, Outcome};
use crate::mailbox::checkpoint::{self, Loader};
use crate::message::{Content, Extra, Send};
use crate::shard::state::ShardEffect;

const SHARD: ShardId = ShardId(0);
const BEGIN: Timestamp = Timestamp(1_800_000_000_000);

/// The only shard of a cluster, with its checkpoint.
struct Stored {
    state: State,
    disk: Disk,
}

#[derive(Default)]
struct Disk {
    pairs: BTreeMap<Vec<u8>, Vec<u8>>,
    loads_whole: bool,
    bytes_read: usize,
}

impl Disk {
    fn read(&mut self, keys: &[Vec<u8>]) -> Vec<Vec<u8>> {
        self.bytes_read += keys.iter().map(|key| self.pairs[key].len()).sum::<usize>();
        keys.iter().map(|key| self.pairs[key].clone()).collect()
    }

    fn load(&mut self, state: &mut State, user: &UserId) {
        let Some(chunks) = state.cold(user) else { return };
        let head = self.read(&checkpoint::head_keys(user, chunks));
        let loader = Loader::new(user.clone(), &head).unwrap();
        let loader = if self.loads_whole { loader } else { loader.partial() };
        let values = self.read(&loader.keys());
        let (mailbox, stored) = loader.finish(&values).unwrap();
        state.warm(user.clone(), mailbox, stored);
    }

    fn load_runs(&mut self, state: &mut State, user: &UserId, runs: &[RowRun]) {
        for run in runs {
            state.add_run(user, *run, &self.read(&[run.key(user)])[0]).unwrap();
        }
    }
}

impl Stored {
    /// Returns a shard with these users, each with a device.
    fn new(users: &[&str]) -> Self {
        let mut shard = Self { state: State::new(SHARD, 1), disk: Disk::default() };
        shard.run([Command::level(NEWEST)]);
        let connect = Change::Connect { device: phone(), epoch: Epoch::new(BEGIN, 1) };
        shard.run(users.iter().map(|name| Command::Mailbox(user(name), connect.clone())));
        shard
    }

    fn apply(&mut self, batch: Batch) -> (Vec<Outcome>, Vec<ShardEffect>) {
        let Self { state, disk } = self;
        state.missing(&batch).iter().for_each(|(user, _)| disk.load(state, user));
        state
            .missing_runs(&batch)
            .iter()
            .for_each(|(user, runs)| disk.load_runs(state, user, runs));
        assert!(state.missing_runs(&batch).is_empty(), "one read is enough");
        let mut effects = Vec::new();
        (state.apply(state.applied().0 + 1, 1, batch, &mut effects), effects)
    }

    fn run(&mut self, commands: impl IntoIterator<Item = Command>) -> Vec<Outcome> {
        let commands = commands.into_iter().collect();
        self.apply(Batch { wall: BEGIN, elapsed: Duration::ZERO, commands }).0
    }

    fn checkpoint(&mut self) {
        let (_, changes, saved) = self.state.checkpoint();
        changes.deletes.iter().for_each(|key| drop(self.disk.pairs.remove(key)));
        self.disk.pairs.extend(changes.puts);
        self.state.checkpointed(&saved);
    }

    fn evict(&mut self) {
        self.checkpoint();
        self.state.evict(usize::MAX, |_| false);
        self.disk.bytes_read = 0;
    }

    /// Loads a mailbox with some of its runs.
    fn mailbox(&mut self, name: &str, runs: impl Fn(&Mailbox) -> Vec<RowRun>) -> &Mailbox {
        let user = user(name);
        self.disk.load(&mut self.state, &user);
        let runs = runs(self.state.mailbox(&user).unwrap());
        self.disk.load_runs(&mut self.state, &user, &runs);
        self.state.mailbox(&user).unwrap()
    }
}

fn user(name: &str) -> UserId {
    UserId::parse_owner(name).unwrap()
}

fn phone() -> DeviceId {
    DeviceId::parse("phone").unwrap()
}

fn mid(number: u64) -> MessageId {
    MessageId::new(Timestamp(BEGIN.0 + number), 1)
}

fn send(from: &str, to: &str, number: u64) -> Box<Send> {
    let (kind, body) = (Kind::parse("text").unwrap(), "x".repeat(160).into());
    Box::new(Send {
        from: user(from),
        device: phone(),
        to: user(to).group().map_or(Conversation::User(user(to)), Conversation::Group),
        cid: Cid::parse(&format!("c-{number}")).unwrap(),
        content: Arc::new(Content { kind, body, reply_to: None, extra: Extra::None }),
    })
}

fn append(from: &str, to: &str, number: u64) -> Command {
    Command::Mailbox(user(to), Change::Append { mid: mid(number), send: send(from, to, number) })
}

fn is_repetition(outcomes: &[Outcome]) -> bool {
    matches!(outcomes, [Outcome::Accepted(accepted)] if accepted.dup)
}

/// Returns a shard whose only mailbox is on disk, with delivered messages from ann to bob.
fn filled(messages: u64) -> Stored {
    let mut shard = Stored::new(&["bob"]);
    shard.run((0..messages).map(|number| append("ann", "bob", number)));
    let acknowledge = Change::Acknowledge { device: phone(), n: Number(messages) };
    let taken = Command::Taken { by: SHARD, upto: messages };
    shard.run([Command::Mailbox(user("bob"), acknowledge), taken]);
    shard.evict();
    shard
}

#[test]
fn a_message_to_a_cold_mailbox_of_100_000_reads_at_most_400_kib() {
    let mut shard = filled(100_000);
    for (number, is_known) in [(100_000, false), (54_321, true)] {
        assert_eq!(is_repetition(&shard.run([append("ann", "bob", number)])), is_known);
        let (read, memory) = (shard.disk.bytes_read / 1024, shard.state.weight() / 1024);
        println!("{read} KiB read, {memory} KiB in memory");
        assert!(read < 400 && memory < 1024);
        shard.evict();
    }
}

#[test]
fn a_missing_run_is_damage_unless_its_rows_were_removed() {
    let mut shard = filled(1_000);
    let run = shard.mailbox("bob", |_| Vec::new()).runs_on_disk()[0];
    assert_eq!(shard.state.add_run(&user("bob"), run, &[]), Err(BadBytes::Malformed));
    shard.run([Command::Mailbox(user("bob"), Change::Erase)]);
    assert_eq!(shard.state.add_run(&user("bob"), run, &[]), Ok(()));
    shard.checkpoint();
    let keys = shard.disk.pairs.keys().filter(|key| key[0] == checkpoint::PREFIX);
    assert_eq!(keys.filter(|key| checkpoint::head_of(key).is_none()).count(), 0, "no run stays");
}
