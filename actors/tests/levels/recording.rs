//! Recording: a random command log of two shards, and samples of all stored data.

use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::sync::Arc;
use std::time::Duration;

use actors::codec;
use actors::directory::{self, MailAddress};
use actors::fuzzing;
use actors::ids::{
    Cid, Conversation, DeviceId, Epoch, GroupId, Kind, MessageId, Number, ReplicaId, Seq, ShardId,
    Timestamp, UserId, shard_of,
};
use actors::mailbox::change::{Change, Outcome};
use actors::mailbox::rules::Policy;
use actors::message::group::{Call, LinkHash, Posters};
use actors::message::{Content, Extra, Send, keys, people};
use actors::packet::{Envelope, EnvelopeKind, Packet};
use actors::shard::replica::members;
use actors::shard::state::{Batch, Command, State};

use super::{DIGEST_EVERY, Log, SHARDS, absences, accounts, clubs, hex, new_state};

pub(super) const BEGIN: Timestamp = Timestamp(1_767_225_600_000);
pub(super) const DAY: Duration = Duration::from_secs(86_400);
const NAMES: [&str; 7] = ["ann", "bob", "cat", "dan", "eve", "fay", "gus"];

/// SplitMix64 generator (Steele, Lea and Flood, 2014).
struct SplitMix64(u64, Vec<(UserId, UserId, MessageId)>);

impl SplitMix64 {
    fn next(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9E37_79B9_7F4A_7C15);
        let n = (self.0 ^ (self.0 >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
        let n = (n ^ (n >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
        n ^ (n >> 31)
    }

    fn below(&mut self, count: u64) -> u64 {
        self.next() % count
    }

    fn one_in(&mut self, count: u64) -> bool {
        self.below(count) == 0
    }

    fn one_of<T: Clone>(&mut self, all: &[T]) -> T {
        all[usize::try_from(self.below(all.len() as u64)).unwrap()].clone()
    }

    fn wide(&mut self) -> u128 {
        u128::from(self.next()) << 64 | u128::from(self.next())
    }

    fn user(&mut self) -> UserId {
        user(self.one_of(&NAMES))
    }

    fn users(&mut self) -> Vec<UserId> {
        (0..=self.below(3)).map(|_| self.user()).collect()
    }

    fn device(&mut self) -> DeviceId {
        DeviceId::parse(self.one_of(&["phone", "tablet", "laptop"])).unwrap()
    }

    fn group(&mut self) -> GroupId {
        self.one_of(&groups())
    }

    fn conversation(&mut self, user: UserId) -> Conversation {
        if self.one_in(2) { Conversation::User(user) } else { Conversation::Group(self.group()) }
    }
}

pub(super) fn user(name: &str) -> UserId {
    UserId::parse(name).unwrap()
}

pub(super) fn groups() -> [GroupId; 2] {
    ["club", "team"].map(|name| GroupId::parse(name).unwrap())
}

fn content(text: &str, rich: bool) -> Arc<Content> {
    Arc::new(Content {
        kind: Kind::parse("text").unwrap(),
        body: text.into(),
        reply_to: rich.then_some(MessageId(77)),
        extra: Extra::new(None, rich.then(|| "{\"a\":1}".into())),
    })
}

fn group_call(chance: &mut SplitMix64) -> Call {
    if chance.one_in(3) {
        return match chance.below(6) {
            0 => access_calls()[chance.below(2) as usize].clone(),
            1 => Call::Link(None),
            2 | 3 => Call::Link(Some(LinkHash([1; 32]))),
            _ => Call::Join(LinkHash([1; 32])),
        };
    }
    match chance.below(9) {
        0 => Call::Update { title: Some("Club 2".into()), icon: None, status: Some("hi".into()) },
        1 => Call::Update { title: None, icon: Some("i".into()), status: Some("".into()) },
        2..5 => Call::Add(chance.users()),
        5 | 6 => Call::Remove(chance.users()),
        7 => Call::Role { user: chance.user(), admin: chance.one_in(2) },
        _ => Call::Leave,
    }
}

/// Returns the commands about access to a group.
fn access_calls() -> [Call; 4] {
    let configure = |posters| {
        let (title, icon, status) = (Some("Club".into()), None, None);
        Call::Configure { title, icon, status, posters }
    };
    let link = LinkHash([7; 32]);
    let [all, admins] = [Posters::All, Posters::Admins].map(configure);
    [all, admins, Call::Link(Some(link)), Call::Join(link)]
}

/// Returns changes that create an account outside the directory.
fn directory_changes() -> Vec<Change> {
    let mail = MailAddress::parse("hidden@example.org").unwrap();
    vec![
        Change::Open { epoch: Epoch::new(BEGIN, 1) },
        Change::Directory(directory::Change::Listed(false)),
        Change::Directory(directory::Change::Mail(Some(mail))),
    ]
}

/// Returns the changes of a key directory.
fn key_changes() -> Vec<Change> {
    let device = DeviceId::parse("phone").unwrap();
    let package = |text: &str| keys::Package::from(text.as_bytes());
    let first = format!(
        "rookery device 1\nuser ann\nn 1\nbefore {:064}\nadd phone ed25519:AAAA\nsign phone AAAA\n",
        0
    );
    let (single, last) = (vec![package("one"), package("two")], package("last"));
    let calls = [
        keys::Call::Append(first.into()),
        keys::Call::Replace { device: device.clone(), single: single.clone(), last: last.clone() },
        keys::Call::Take { request: 7, except: None },
        keys::Call::ReplaceWithLong { device, single, last, long: package("long") },
        keys::Call::TakeShare { request: 8, except: None, by: UserId::parse("bob").ok() },
    ];
    calls.map(|call| Change::Keys { call, epoch: Epoch::new(BEGIN, 6) }).into()
}

/// Returns a message. Some are repeated, and some reuse the id of another one.
fn message(chance: &mut SplitMix64, wall: Timestamp, sent: &mut u64) -> (UserId, Change) {
    let to = chance.user();
    let to = chance.conversation(to);
    *sent += 1;
    let number = if chance.one_in(8) { *sent - chance.below(4).min(*sent) } else { *sent };
    let cid = Cid::parse(&format!("c{number}")).unwrap();
    let mut content = content(chance.one_of(&["hi", "hi", "hi", "hello"]), chance.one_in(9));
    if chance.one_in(8) {
        let invitation = Arc::make_mut(&mut content);
        (invitation.kind, invitation.body) = (Kind::parse(".mls").unwrap(), "AAAA BBBB".into());
    } else if chance.one_in(4) {
        Arc::make_mut(&mut content).kind = Kind::parse(".reaction").unwrap();
    }
    let (from, device) = (chance.user(), chance.device());
    let send = Box::new(Send { from, device, to: to.clone(), cid, content });
    let mid = MessageId::new(wall, chance.wide());
    chance.1.push((to.owner(), send.from.clone(), mid));
    (to.owner(), Change::Append { mid, send })
}

fn change(chance: &mut SplitMix64, wall: Timestamp, sent: &mut u64) -> (UserId, Change) {
    let epoch = Epoch::new(wall, chance.wide());
    let owner = chance.user();
    let change = match chance.below(63) {
        0..24 => return message(chance, wall, sent),
        24..27 => Change::Register { epoch, password: "$argon2id$old".into() },
        27..34 => Change::Connect { device: chance.device(), epoch },
        34..42 => Change::Acknowledge { device: chance.device(), n: Number(chance.below(60)) },
        42..46 => {
            let with = chance.user();
            Change::Read { conv: chance.conversation(with), seq: Seq(chance.below(20)) }
        }
        46 => Change::RemoveDevice(chance.device()),
        47..50 => Change::Expire,
        50..54 => {
            let (by, group) = (chance.user(), chance.group());
            let call = Box::new(group_call(chance));
            return (UserId::of_group(&group), Change::Group { by, call, epoch });
        }
        60.. if !chance.1.is_empty() => {
            let (owner, by, mid) = chance.one_of(&chance.1.clone());
            let since = Timestamp(wall.0 - 86_400_000);
            return (owner, Change::EraseMessage { by, mid, since, place: None });
        }
        54 => Change::Open { epoch },
        55 => Change::Password { old: "$argon2id$old".into(), new: "$argon2id$new".into() },
        56 if chance.one_in(6) => Change::Erase,
        57 => Change::People(people::Call::Block(chance.user())),
        58 => Change::People(people::Call::Unblock(chance.user())),
        59 => Change::People(people::Call::LastSeen(people::Permitted::Contacts)),
        _ => {
            let (name, avatar) = (Some("Ann".into()), Some("a".into()));
            Change::People(people::Call::Describe(people::Profile { name, about: None, avatar }))
        }
    };
    (owner, change)
}

struct Shard {
    state: State,
    log: Log,
}

impl Shard {
    fn apply(
        &mut self,
        wall: Timestamp,
        elapsed: Duration,
        commands: Vec<Command>,
    ) -> Vec<Outcome> {
        let bytes = Batch { wall, elapsed, commands }.encode(self.state.level());
        let batch = Batch::decode(&bytes).unwrap();
        let (entries, digests) = &mut self.log;
        entries.push(bytes);
        let outcomes = self.state.apply(entries.len() as u64, 1, batch, &mut Vec::new());
        self.state.check();
        if entries.len().is_multiple_of(DIGEST_EVERY) {
            digests.push(self.state.digest());
        }
        outcomes
    }
}

/// Applies the steps of the absences, and delivers all envelopes after each step.
fn apply_absences(shards: &mut [Shard]) {
    let mut before = absences::BEGIN;
    for (wall, changes) in absences::steps() {
        let mut elapsed = wall.since(std::mem::replace(&mut before, wall));
        let mut batches: Vec<Vec<Command>> = shards.iter().map(|_| Vec::new()).collect();
        for (owner, change) in changes {
            batches[usize::from(shard_of(&owner, SHARDS).0)].push(Command::Mailbox(owner, change));
        }
        while batches.iter().any(|commands| !commands.is_empty()) {
            for (shard, commands) in shards.iter_mut().zip(&mut batches) {
                let outcomes = shard.apply(wall, elapsed, std::mem::take(commands));
                assert!(
                    !outcomes.iter().any(|it| matches!(it, Outcome::Refused(_))),
                    "{outcomes:?}"
                );
            }
            elapsed = Duration::ZERO;
            exchange(|| true, shards, &mut batches);
        }
    }
}

fn scripted_changes() -> impl Iterator<Item = (UserId, Change)> {
    accounts::changes().into_iter().chain(clubs::changes())
}

/// Returns two shards with the groups, and with the accounts that get no random commands.
fn prepared(chance: &mut SplitMix64, level: u8) -> Vec<Shard> {
    let wall = BEGIN;
    let shards = (0..SHARDS).map(|shard| Shard { state: new_state(shard), log: Log::default() });
    let mut shards: Vec<Shard> = shards.collect();
    let policy = Policy { expiry: 3 * DAY, history: 2 * DAY };
    for shard in &mut shards {
        let commands = vec![Command::Policy(policy), Command::level(level)];
        shard.apply(absences::BEGIN, Duration::ZERO, commands);
    }
    apply_absences(&mut shards);
    for (group, count) in groups().into_iter().zip([5, 2]) {
        let owner = UserId::of_group(&group);
        let members = NAMES[..count].iter().map(|name| user(name)).collect();
        let call = Box::new(Call::Create { title: "Club".into(), members });
        let epoch = Epoch::new(wall, chance.wide());
        let change = Change::Group { by: user("ann"), call, epoch };
        let at = usize::from(shard_of(&owner, SHARDS).0);
        shards[at].apply(wall, Duration::ZERO, vec![Command::Mailbox(owner, change)]);
    }
    let directory = UserId::of_keys(&user("ann"));
    for change in key_changes() {
        let commands = vec![Command::Mailbox(directory.clone(), change)];
        shards[usize::from(shard_of(&directory, SHARDS).0)].apply(wall, Duration::ZERO, commands);
    }
    let hidden = user("hidden");
    for change in directory_changes() {
        let commands = vec![Command::Mailbox(hidden.clone(), change)];
        shards[usize::from(shard_of(&hidden, SHARDS).0)].apply(wall, Duration::ZERO, commands);
    }
    for (owner, change) in scripted_changes() {
        let shard = &mut shards[usize::from(shard_of(&owner, SHARDS).0)];
        let command = Command::Mailbox(owner, change);
        let outcomes = shard.apply(wall, Duration::ZERO, vec![command.clone()]);
        assert!(!matches!(outcomes[0], Outcome::Refused(_)), "{command:?}: {outcomes:?}");
    }
    shards
}

/// Runs two shards that send each other envelopes, with this number of entries each.
fn run(level: u8, entries: usize) -> Vec<Shard> {
    let (mut chance, mut wall, mut sent) = (SplitMix64(7, Vec::new()), BEGIN, 0);
    let mut shards = prepared(&mut chance, level);
    while shards.iter().any(|shard| shard.log.0.len() < entries) {
        let step = if chance.one_in(300) { 40 * 3_600_000 } else { chance.below(1_800_000) };
        let step = Duration::from_millis(step);
        wall = wall.after(step);
        // Some leaders have a clock that is late, and one is ahead for a moment.
        let late = Timestamp(wall.0 - if chance.one_in(20) { 5_000 } else { 0 });
        let shown = if chance.one_in(200) { wall.after(30 * DAY) } else { late };
        let mut batches: Vec<Vec<Command>> = shards.iter().map(|_| Vec::new()).collect();
        for _ in 0..=chance.below(4) {
            let (owner, change) = change(&mut chance, wall, &mut sent);
            let at = usize::from(shard_of(&owner, SHARDS).0);
            batches[at].push(Command::Mailbox(owner, change));
        }
        exchange(|| chance.one_in(2), &shards, &mut batches);
        for (shard, commands) in shards.iter_mut().zip(batches) {
            if !commands.is_empty() && shard.log.0.len() < entries {
                shard.apply(shown, step, commands);
            }
        }
    }
    shards
}

/// Adds envelopes between the shards, and their confirmations. `arrives` decides for each pair.
fn exchange(mut arrives: impl FnMut() -> bool, shards: &[Shard], batches: &mut [Vec<Command>]) {
    for (from, sender) in (0..).zip(shards) {
        for (to, receiver) in (0..).zip(shards) {
            let (from_id, to_id) = (ShardId(from), ShardId(to));
            let (first, end) = sender.state.outbox().range(to_id);
            if first < end && arrives() {
                let envelopes = sender.state.outbox().read(to_id, first, 12, 4_000);
                let envelopes = Envelope::joined(envelopes);
                let receive = Command::Receive { from: from_id, first, envelopes };
                batches[usize::from(to)].push(receive);
            }
            let upto = receiver.state.received(from_id);
            if first <= upto {
                batches[usize::from(from)].push(Command::Taken { by: to_id, upto });
            }
        }
    }
}

/// Returns the log of each shard.
pub(crate) fn logs(level: u8, entries: usize) -> Vec<Log> {
    run(level, entries).into_iter().map(|shard| shard.log).collect()
}

/// Returns one batch with each kind of command, and with each kind of envelope in these logs.
fn all_commands(level: u8, shards: &[Shard]) -> Batch {
    let (ann, bob) = (user("ann"), user("bob"));
    let (device, epoch) = (DeviceId::parse("phone").unwrap(), Epoch::new(BEGIN, 5));
    let (mid, [group, _]) = (MessageId::new(BEGIN, 9), groups());
    let send = |to| {
        let (cid, content) = (Cid::parse("c-1").unwrap(), content("hello", true));
        Box::new(Send { from: user("ann"), device: device.clone(), to, cid, content })
    };
    let calls = [
        Call::Create { title: "Club".into(), members: vec![bob.clone()] },
        Call::Update { title: Some("Club".into()), icon: None, status: Some("".into()) },
        Call::Add(vec![bob.clone()]),
        Call::Remove(vec![bob.clone()]),
        Call::Leave,
        Call::Role { user: bob.clone(), admin: true },
    ];
    let (name, about) = (Some("Ann".into()), Some("here".into()));
    let people = [
        people::Call::Block(bob.clone()),
        people::Call::Unblock(bob.clone()),
        people::Call::LastSeen(people::Permitted::Nobody),
        people::Call::Describe(people::Profile { name, about, avatar: None }),
    ];
    let mut changes = vec![
        Change::Append { mid, send: send(Conversation::User(bob.clone())) },
        Change::Append { mid, send: send(Conversation::Group(group)) },
        Change::Register { epoch, password: "$argon2id$".into() },
        Change::Connect { device: device.clone(), epoch },
        Change::Acknowledge { device: device.clone(), n: Number(300) },
        Change::Read { conv: Conversation::User(bob.clone()), seq: Seq(7) },
        Change::RemoveDevice(device.clone()),
        Change::Expire,
        Change::Open { epoch },
        Change::Password { old: "$a$".into(), new: "$b$".into() },
        Change::Erase,
    ];
    let call = |call| Change::Group { by: ann.clone(), call: Box::new(call), epoch };
    changes.extend(calls.map(call));
    changes.extend(access_calls().map(call));
    changes.push(Change::Subscribe { device: device.clone(), subscription: Some("{}".into()) });
    changes.push(Change::EndSubscription("{}".into()));
    changes.extend(people.map(Change::People));
    changes.extend(key_changes());
    changes.extend(directory_changes());
    changes.extend(scripted_changes().map(|(_, change)| change));
    changes.push(Change::Renew { epoch, is_reported: true });
    let changes = changes.into_iter().map(|change| Command::Mailbox(bob.clone(), change));
    let mut commands: Vec<Command> = changes.collect();
    commands.push(Command::Taken { by: ShardId(1), upto: 70_000 });
    commands.push(Command::Policy(Policy::default()));
    commands.push(Command::level(level));
    let batches = shards.iter().flat_map(|shard| &shard.log.0);
    let mut seen = BTreeSet::new();
    for command in batches.flat_map(|bytes| Batch::decode(bytes).unwrap().commands) {
        let Command::Receive { from, first, envelopes } = command else { continue };
        let new = envelopes.into_iter().filter(|envelope| seen.insert(kind_of(envelope)));
        commands.extend(new.map(|one| Command::Receive { from, first, envelopes: vec![one] }));
    }
    Batch { wall: BEGIN, elapsed: Duration::from_secs(u64::from(level) - 1), commands }
}

fn kind_of(envelope: &Envelope) -> String {
    let name = |text: String| text.split(' ').next().unwrap_or_default().to_owned();
    let kind = name(format!("{:?}", envelope.what));
    match &envelope.what {
        EnvelopeKind::Spread { what, .. } => kind + &name(format!("{what:?}")),
        _ => kind,
    }
}

/// Returns samples of all data that a shard stores and sends: lines with a kind and the bytes in
/// hexadecimal.
pub(crate) fn samples(level: u8) -> String {
    let mut lines = String::new();
    let mut line = |kind: &str, bytes: &[u8]| writeln!(lines, "{kind} {}", hex(bytes)).unwrap();
    line("batch", &all_commands(level, &run(level, 400)).encode(level));
    let replica = ReplicaId(65_538);
    for change in [
        members::Change::Remove(ReplicaId(2)),
        members::Change::Learn(replica),
        members::Change::Promote(replica),
    ] {
        line("members", &codec::encode(&change));
    }
    for shard in &mut run(level, 80) {
        let (head, changes, _) = shard.state.checkpoint();
        line("head", &head);
        for (key, value) in changes.puts {
            line("key", &key);
            line("value", &value);
        }
    }
    for seed in fuzzing::peers_seeds() {
        if codec::decode::<Packet>(&seed).is_ok_and(|packet| codec::encode(&packet) == seed) {
            line("packet", &seed);
        }
    }
    // The first seeds are files of the data directory. The others are covered above.
    fuzzing::stored_seeds().iter().take(5).for_each(|seed| line("stored", seed));
    lines
}
