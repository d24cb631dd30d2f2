//! Property test: a shard with partly loaded mailboxes equals one that loads them whole.

use proptest::prelude::*;
use proptest::sample::select;

use super::*;
use crate::ids::Seq;
use crate::mailbox::cids::LISTED_MAX;
use crate::mailbox::rules::Policy;
use crate::message::CidUse;
use crate::message::group::Call;
use crate::packet::{Question, ShardRequest, StreamPosition};

const USERS: &[&str] = &["ann", "bob", "cat"];
const OWNERS: &[&str] = &["ann", "bob", "cat", CLUB];
/// Most messages go to two mailboxes, so that these have many runs.
const RECIPIENTS: &[&str] = &["bob", "bob", "bob", CLUB, CLUB, CLUB, "ann"];
const CLUB: &str = "g:club";
/// Few numbers, so that messages are repeated and `cid`s clash.
const NUMBERS: std::ops::Range<u64> = 0..40;

#[derive(Debug, Clone)]
enum Step {
    /// Applies commands and waiting envelopes, with a wall clock that is ahead by some minutes.
    Apply {
        commands: Vec<Command>,
        envelopes: usize,
        ahead: u64,
        evicts: bool,
    },
    Ask(&'static str, &'static str, u64),
    Checkpoint,
}

fn minutes(count: u64) -> Duration {
    Duration::from_secs(count * 60)
}

fn policy(expiry: u64) -> Command {
    Command::Policy(Policy { expiry: minutes(expiry), history: minutes(10) })
}

fn call(by: &str, call: Call) -> Command {
    let (call, epoch) = (Box::new(call), Epoch::new(BEGIN, 1));
    Command::Mailbox(user(CLUB), Change::Group { by: user(by), call, epoch })
}

fn own_change() -> impl Strategy<Value = Change> {
    let read = |(of, seq)| Change::read(Some(phone()), send("ann", of, 0).to, Seq(seq));
    prop_oneof![
        30 => (0..150_u64).prop_map(|n| Change::Acknowledge { device: phone(), n: Number(n) }),
        30 => (select(RECIPIENTS), 0..60_u64).prop_map(read),
        8 => Just(Change::Connect { device: phone(), epoch: Epoch(1) }),
        2 => Just(Change::RemoveDevice(phone())),
        1 => Just(Change::Erase),
    ]
}

fn command() -> impl Strategy<Value = Command> {
    let message = || (select(USERS), select(RECIPIENTS), NUMBERS);
    let erase = |(by, of, number)| {
        let (by, mid, since) = (user(by), mid(number), Timestamp(0));
        Command::Mailbox(user(of), Change::EraseMessage { by, mid, since, place: None })
    };
    prop_oneof![
        120 => message().prop_map(|(from, to, number)| append(from, to, number)),
        40 => (select(USERS), own_change()).prop_map(|(of, it)| Command::Mailbox(user(of), it)),
        25 => select(OWNERS).prop_map(|of| Command::Mailbox(user(of), Change::Expire)),
        4 => message().prop_map(erase),
        2 => select(USERS).prop_map(|by| call(by, Call::Leave)),
        2 => select(USERS).prop_map(|by| call(by, Call::Link(None))),
        6 => select(USERS).prop_map(|by| call(by, Call::Add(everybody()))),
        2 => select(&[0, 5, 15, 30, 1_000][..]).prop_map(policy),
    ]
}

fn step() -> impl Strategy<Value = Step> {
    let ahead = prop_oneof![8 => Just(0), 1 => 0..100_u64];
    let batch = (prop::collection::vec(command(), 0..8), 0..16_usize, ahead, any::<bool>());
    prop_oneof![
        8 => batch.prop_map(|(commands, envelopes, ahead, evicts)| {
            Step::Apply { commands, envelopes, ahead, evicts }
        }),
        2 => (select(USERS), select(RECIPIENTS), NUMBERS).prop_map(|(a, b, n)| Step::Ask(a, b, n)),
        1 => Just(Step::Checkpoint),
    ]
}

fn everybody() -> Vec<UserId> {
    USERS.iter().copied().map(user).collect()
}

impl Stored {
    /// Takes a step, and returns the outcomes and effects.
    fn step(&mut self, step: Step) -> (Vec<Outcome>, Vec<ShardEffect>) {
        let Step::Apply { mut commands, envelopes, ahead, evicts } = step else {
            self.checkpoint();
            return Default::default();
        };
        if evicts {
            self.evict();
        }
        let upto = self.state.received(SHARD);
        let envelopes = self.state.outbox().read(SHARD, upto + 1, envelopes, usize::MAX);
        let receive = Command::Receive { from: SHARD, first: upto + 1, envelopes };
        commands.insert(commands.len() / 2, receive);
        commands.push(Command::Taken { by: SHARD, upto });
        let wall = BEGIN.after(minutes(self.state.applied().0 + ahead));
        self.apply(Batch { wall, elapsed: minutes(1), commands })
    }

    /// Returns the keys and values of all mailboxes. The schedule may differ between replicas: each
    /// read corrects a due time that was too early.
    fn stored_mailboxes(&self) -> Vec<(&Vec<u8>, &Vec<u8>)> {
        self.disk.pairs.iter().filter(|(key, _)| key[0] == checkpoint::PREFIX).collect()
    }

    /// Loads a mailbox anew, with only the runs for one request.
    fn asked(&mut self, name: &str, request: &ShardRequest) -> &Mailbox {
        self.evict();
        self.mailbox(name, |mailbox| mailbox.runs_for_request(request))
    }

    /// Returns the answers to all questions that a leader has about a message.
    fn answers(&mut self, from: &str, to: &str, number: u64) -> String {
        let (send, mid, now) = (send(from, to, number), mid(number), self.state.now());
        let cid = CidUse::new(&send.cid, &send.to, &send.content);
        let ask = |question| ShardRequest::Question { request: 1, question };
        let cids = |all| ask(Question::Cids { uses: vec![cid], all });
        let position = StreamPosition { generation: 0, count: 1 };
        let settled = ShardRequest::Settled { ticket: 1, copies: vec![cid] };
        let answers = (
            self.asked(to, &ShardRequest::Send { position, send: send.clone() }).remembers(&send),
            self.asked(to, &ask(Question::EraseMessage { by: user(from), mid })).has_accepted(mid),
            self.asked(to, &ShardRequest::Alive).due(now.policy),
            self.asked(from, &cids(false)).cids().clash(cid, now),
            self.asked(from, &cids(true)).cids().short(LISTED_MAX),
            self.asked(from, &ask(Question::Copied(cid))).cids().contains(cid),
            self.asked(from, &settled).cids().contains(cid),
        );
        format!("{answers:?}")
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(testbase::cases(32)))]

    #[test]
    fn partly_loaded_mailboxes_have_the_results_and_the_stored_form_of_whole_ones(
        run_rows in 1..6_u64,
        steps in prop::collection::vec(step(), 1..100),
    ) {
        checkpoint::set_run_rows(Some(run_rows));
        let [mut whole, mut partial] = [true, false].map(|loads_whole| {
            let mut shard = Stored::new(USERS);
            shard.disk.loads_whole = loads_whole;
            let create = Call::Create { title: "Club".into(), members: everybody() };
            shard.run([policy(20), call("ann", create)]);
            shard
        });
        for step in steps {
            if let Step::Ask(from, to, number) = step {
                prop_assert_eq!(whole.answers(from, to, number), partial.answers(from, to, number));
                let n = Number(number);
                let delivers = |it: &mut Stored| it.mailbox(to, |_| vec![]).delivers(n);
                prop_assert!(delivers(&mut partial) >= delivers(&mut whole), "no receipt is late");
            } else {
                prop_assert_eq!(whole.step(step.clone()), partial.step(step));
            }
            prop_assert_eq!(whole.stored_mailboxes(), partial.stored_mailboxes());
        }
        for owner in OWNERS {
            let all = Mailbox::runs_on_disk;
            prop_assert_eq!(whole.mailbox(owner, all), partial.mailbox(owner, all));
        }
        partial.state.check();
    }
}
