//! Presence subscription tests: the client learns each change once, even when leaders fail.

use std::sync::Arc;

use proptest::prelude::{Just, Strategy, any, prop, prop_oneof};
use proptest::{prop_assert, prop_assert_eq, proptest};

use super::*;
use crate::ids::{BootId, DeviceId, NodeId, SessionId, Timestamp, millis};
use crate::message::access::Grant;
use crate::packet::Start;
use crate::session::{Limits, RETRY_MAX};

const SHARDS: u16 = 4;

fn user(name: &str) -> UserId {
    UserId::parse(name).unwrap()
}

fn at(ms: u64) -> Duration {
    Duration::from_millis(ms)
}

fn there(online: bool, seen: u64) -> Presence {
    Presence { online, last_seen: Some(Timestamp(seen)) }
}

struct Bench {
    session: Session,
    out: Vec<Output>,
}

impl Bench {
    fn new(watched_max: usize) -> Self {
        let id = SessionId { node: NodeId(1), boot: BootId(1), count: 1 };
        let limits = Limits { watched_max, ..Limits::default() };
        let mut session = Session::new(id, SHARDS, Arc::new(limits));
        let phone = DeviceId::parse("phone").unwrap();
        let (mut out, ann) = (Vec::new(), Identity::new(user("ann"), phone, Grant::default()));
        session.authenticate(ann, Start::Device, Timestamp(1), at(0), &mut out);
        Self { session, out: Vec::new() }
    }

    fn took(&mut self) -> Vec<Output> {
        self.session.check();
        std::mem::take(&mut self.out)
    }

    fn watch(&mut self, request: u32, users: &[&str], ms: u64) -> Vec<Output> {
        let users = users.iter().map(|name| user(name)).collect();
        self.session.watch(RequestRef(request), users, at(ms), &mut self.out);
        self.took()
    }

    fn told(&mut self, name: &str, presence: Presence, ms: u64) -> Vec<Output> {
        self.session.presence_reported(user(name), Ok(presence), at(ms), &mut self.out);
        self.took()
    }

    /// Returns the presence requests that the session sends when the user's shard gets a new
    /// leader.
    fn moved(&mut self, name: &str, ms: u64) -> Vec<Output> {
        self.session.leader_changed(shard_of(&user(name), SHARDS), at(ms), &mut self.out);
        let mut out = self.took();
        out.retain(is_of_presence);
        out
    }

    fn tick(&mut self, ms: u64) -> Vec<Output> {
        self.session.tick(at(ms), &mut self.out);
        let mut out = self.took();
        out.retain(is_of_presence);
        out
    }
}

fn is_of_presence(output: &Output) -> bool {
    match output {
        Output::LeaderRequest(request) => matches!(request.ask, ShardRequest::PresenceRequest(_)),
        Output::Unavailable => false,
        _ => true,
    }
}

fn request(name: &str, request: PresenceRequest) -> Output {
    let session = SessionId { node: NodeId(1), boot: BootId(1), count: 1 };
    let (user, ask) = (user(name), ShardRequest::PresenceRequest(request));
    Output::LeaderRequest(LeaderRequest { shard: shard_of(&user, SHARDS), user, session, ask })
}

fn asks(name: &str, knows: Option<bool>) -> Output {
    request(name, PresenceRequest::Watch { by: user("ann"), knows })
}

fn rows(request: u32, rows: &[(&str, Presence)]) -> Output {
    let rows = rows.iter().map(|(name, presence)| (user(name), *presence)).collect();
    Output::Answered { request: RequestRef(request), answer: Ok(Answer::Presence(rows)) }
}

#[test]
fn an_answer_has_a_row_for_each_in_the_order_asked() {
    let mut bench = Bench::new(10);
    let asked = bench.watch(1, &["cat", "bob", "cat"], 10);
    assert_eq!(
        asked.iter().filter(|o| is_of_presence(o) && matches!(o, Output::LeaderRequest(_))).count(),
        2
    );
    assert!(asked.contains(&asks("bob", None)) && asked.contains(&asks("cat", None)));
    let shard = shard_of(&user("bob"), SHARDS);
    assert!(
        asked.contains(&Output::Watch(shard)),
        "the session must watch the shard for new leaders"
    );
    assert_eq!(bench.told("bob", there(true, 5), 20), []);
    let (bob, cat) = (there(true, 5), there(false, 3));
    let answered = rows(1, &[("cat", cat), ("bob", bob), ("cat", cat)]);
    assert_eq!(bench.told("cat", cat, 30), [answered]);
    assert!(!bench.session.watching.as_ref().unwrap().asks());
    assert_eq!(bench.watch(2, &[], 40), [rows(2, &[])]);
}

#[test]
fn a_client_gets_only_changes() {
    let mut bench = Bench::new(10);
    bench.watch(1, &["bob"], 0);
    bench.told("bob", there(true, 5), 10);
    assert_eq!(bench.told("bob", there(true, 9), 20), [], "the user is still online");
    let gone = Output::Presence(user("bob"), there(false, 9));
    assert_eq!(bench.told("bob", there(false, 9), 30), [gone]);
    assert_eq!(bench.told("bob", there(false, 9), 40), []);
    let later = Output::Presence(user("bob"), there(false, 11));
    assert_eq!(bench.told("bob", there(false, 11), 50), [later]);
}

#[test]
fn a_user_who_returns_before_the_deferred_event_causes_none() {
    let mut bench = Bench::new(10);
    bench.watch(1, &["bob", "cat"], 0);
    bench.told("bob", there(true, 5), 10);
    bench.told("cat", there(true, 5), 10);
    bench.session.deferral.is_on = true;
    for (name, online) in [("bob", false), ("cat", false), ("bob", true)] {
        assert_eq!(bench.told(name, there(online, 6), 20), []);
    }
    bench.session.begin(at(30), &mut bench.out);
    assert_eq!(bench.took(), [Output::Presence(user("cat"), there(false, 6))]);
}

#[test]
fn a_hidden_user_sees_no_presence_of_others() {
    let mut bench = Bench::new(10);
    bench.session.hide(true, at(0), &mut bench.out);
    bench.watch(1, &["bob", "ann"], 0);
    bench.told("ann", there(true, 5), 10);
    let answered = rows(1, &[("bob", Presence::default()), ("ann", there(true, 5))]);
    assert_eq!(bench.told("bob", there(true, 5), 10), [answered]);
    assert_eq!(bench.told("bob", there(false, 6), 20), [], "a hidden user gets no presence events");
    assert_eq!(bench.told("bob", there(true, 7), 30), []);
    // When the user stops hiding or hides again, the presence of others appears or disappears at
    // once.
    for (hides, shown) in [(false, there(true, 7)), (true, Presence::default())] {
        bench.session.hide(hides, at(40), &mut bench.out);
        assert_eq!(bench.took(), [Output::Presence(user("bob"), shown)]);
        bench.session.hide(hides, at(50), &mut bench.out);
        assert_eq!(bench.took(), [], "repeating the setting has no effect");
    }
}

#[test]
fn typing_events_pass_the_own_leader_which_knows_the_blocked_users() {
    let mut bench = Bench::new(10);
    bench.session.typing(&Conversation::User(user("bob")), true, &mut bench.out);
    let typing = PresenceRequest::TypingTo { to: user("bob"), on: true };
    assert_eq!(bench.took(), [request("ann", typing)]);
}

#[test]
fn a_new_leader_is_told_the_presence_that_the_client_knows() {
    let mut bench = Bench::new(10);
    bench.watch(1, &["bob"], 0);
    bench.told("bob", there(true, 5), 10);
    assert_eq!(bench.moved("bob", 100), [asks("bob", Some(true))]);
    // The subscription is repeated until it is answered.
    assert_eq!(bench.tick(1_599), []);
    assert_eq!(bench.tick(1_600), [asks("bob", Some(true))]);
    assert_eq!(bench.told("bob", there(true, 5), 1_700), []);
    assert_eq!(bench.tick(9_000), []);
    // A node that does not lead the shard causes an early repetition.
    bench.watch(2, &["bob"], 10_000);
    bench.session.tell(
        crate::packet::ShardEvent::NotLeader { shard: shard_of(&user("bob"), SHARDS) },
        at(10_010),
        &mut bench.out,
    );
    bench.took();
    assert_eq!(bench.tick(10_110), [asks("bob", Some(true))]);
}

#[test]
fn a_refused_request_changes_nothing() {
    let mut bench = Bench::new(10);
    bench.watch(1, &["bob"], 0);
    bench.told("bob", there(true, 5), 10);
    bench.watch(2, &["bob", "cat", "nobody"], 20);
    let refused = (user("nobody"), Err(Refusal::NotFound));
    bench.session.presence_reported(refused.0, refused.1, at(30), &mut bench.out);
    let out = bench.took();
    assert!(out.contains(&Output::Unknown { request: RequestRef(2), user: user("nobody") }));
    assert!(out.contains(&request("cat", PresenceRequest::Unwatch)));
    assert!(
        !out.contains(&request("bob", PresenceRequest::Unwatch)),
        "the earlier subscription to bob must stay"
    );
    let gone = Output::Presence(user("bob"), there(false, 9));
    assert_eq!(bench.told("bob", there(false, 9), 40), [gone]);
    // The request was refused, because one of its users does not exist. A late presence report
    // about another of its users makes the session end that subscription again.
    assert_eq!(bench.told("cat", there(true, 1), 50), [request("cat", PresenceRequest::Unwatch)]);
}

#[test]
fn a_request_without_an_answer_is_given_up() {
    let mut bench = Bench::new(10);
    bench.watch(1, &["bob"], 0);
    assert_eq!(bench.tick(1_500), [asks("bob", None)]);
    let answer = Err(Refusal::Unavailable);
    let given_up = Output::Answered { request: RequestRef(1), answer };
    let out = bench.tick(3_000);
    assert!(
        out.contains(&given_up) && out.contains(&request("bob", PresenceRequest::Unwatch)),
        "{out:?}"
    );
    assert!(bench.session.watching.is_none(), "no subscription is left");
}

#[test]
fn a_watch_ends_after_its_time_and_is_renewed_by_watching_again() {
    let mut bench = Bench::new(2);
    bench.watch(1, &["bob", "cat"], 0);
    bench.told("bob", there(true, 5), 10);
    bench.told("cat", there(true, 5), 10);
    assert_eq!(
        bench.watch(2, &["bob"], 300_000),
        [asks("bob", Some(true))],
        "the subscription is renewed at the leader"
    );
    bench.told("bob", there(true, 5), 300_010);
    let out = bench.told("cat", there(false, 6), 600_000);
    assert!(out.contains(&request("cat", PresenceRequest::Unwatch)), "{out:?}");
    assert_eq!(bench.told("bob", there(false, 6), 600_001).len(), 1, "the client gets the event");
    let more = |bench: &mut Bench, ms| {
        let users = [user("dan"), user("eve")];
        bench.session.may_watch(&users, at(ms), &mut bench.out).is_ok()
    };
    assert!(!more(&mut bench, 600_002), "the session can watch at most two users");
    assert!(more(&mut bench, 900_000), "the subscription to bob has expired");
    assert!(bench.took().contains(&request("bob", PresenceRequest::Unwatch)));
}

#[test]
fn a_watch_that_ends_is_ended_at_the_leader_and_frees_the_shard() {
    let mut bench = Bench::new(10);
    bench.watch(1, &["bob", "cat"], 0);
    bench.told("bob", there(true, 5), 10);
    bench.session.unwatch(&[user("cat")], &mut bench.out);
    let out = bench.took();
    assert!(out.contains(&rows(1, &[("bob", there(true, 5)), ("cat", Presence::default())])));
    bench.session.unwatch(&[user("bob")], &mut bench.out);
    let shard = shard_of(&user("bob"), SHARDS);
    let own_shard = bench.session.own_shard;
    let out = bench.took();
    assert!(out.contains(&request("bob", PresenceRequest::Unwatch)));
    assert_eq!(out.contains(&Output::Unwatch(shard)), shard != own_shard);
    bench.watch(2, &["bob"], 20);
    bench.session.close(&mut bench.out);
    assert!(
        bench.took().contains(&request("bob", PresenceRequest::Unwatch)),
        "closing the session must end the subscription"
    );
}

#[test]
fn a_user_watched_again_before_the_first_answer_is_in_the_second() {
    let mut bench = Bench::new(3);
    bench.watch(1, &["bob", "cat"], 0);
    bench.session.unwatch(&[user("cat")], &mut bench.out);
    bench.watch(2, &["cat"], 10);
    let first = bench.told("bob", there(true, 5), 20);
    assert_eq!(first, [rows(1, &[("bob", there(true, 5)), ("cat", Presence::default())])]);
    let out = bench.told("cat", there(true, 6), 30);
    assert_eq!(out, [rows(2, &[("cat", there(true, 6))])]);
    let news = Output::Presence(user("cat"), there(false, 40));
    assert_eq!(bench.told("cat", there(false, 40), 40), [news]);
}

#[derive(Debug, Clone)]
enum Step {
    Watch(Vec<usize>),
    Unwatch(usize),
    Truth(usize, bool),
    Moved(usize),
    Pass(u64),
    Hide(bool),
    /// The node admits the deferred work.
    Admit,
}

const NAMES: [&str; 3] = ["bob", "cat", "dan"];

fn steps() -> impl Strategy<Value = Vec<Step>> {
    let step = prop_oneof![
        prop::collection::vec(0..3_usize, 1..4).prop_map(Step::Watch),
        (0..3_usize).prop_map(Step::Unwatch),
        (0..3_usize, any::<bool>()).prop_map(|(who, online)| Step::Truth(who, online)),
        (0..3_usize).prop_map(Step::Moved),
        (1..2_000_u64).prop_map(Step::Pass),
        any::<bool>().prop_map(Step::Hide),
        Just(Step::Admit),
    ];
    prop::collection::vec(step, 1..60)
}

/// Simulated leader that loses every `lossy`-th request, with the client's side of a session.
struct LossyLeader {
    bench: Bench,
    now: u64,
    truth: [bool; 3],
    leased: BTreeSet<UserId>,
    client: BTreeMap<UserId, Presence>,
    open: BTreeMap<RequestRef, Vec<UserId>>,
    said: usize,
    lossy: usize,
}

impl LossyLeader {
    fn index(user: &UserId) -> usize {
        NAMES.iter().position(|name| *name == user.as_str()).unwrap()
    }

    /// Carries out the session's outputs until there are none left.
    fn settle(&mut self) {
        let mut todo = self.bench.took();
        while !todo.is_empty() {
            for output in std::mem::take(&mut todo) {
                self.carry_out(output);
            }
            todo = self.bench.took();
        }
    }

    fn carry_out(&mut self, output: Output) {
        match output {
            Output::LeaderRequest(LeaderRequest {
                user,
                ask: ShardRequest::PresenceRequest(request),
                ..
            }) => {
                self.said += 1;
                if self.said.is_multiple_of(self.lossy) {
                    return;
                }
                if request == PresenceRequest::Unwatch {
                    self.leased.remove(&user);
                } else {
                    self.leased.insert(user.clone());
                    let report = Ok(there(self.truth[Self::index(&user)], 1));
                    let now = at(self.now);
                    self.bench.session.presence_reported(user, report, now, &mut self.bench.out);
                }
            }
            Output::Presence(user, presence) => {
                let before = self.client.insert(user, presence).expect("a watched user");
                assert!(is_news(before, presence), "each event must have a change");
                assert!(!self.bench.session.hides || presence == Presence::default());
            }
            Output::Answered { request, answer } => {
                let users = self.open.remove(&request).expect("answered once");
                let Ok(Answer::Presence(rows)) = answer else {
                    assert_eq!(answer, Err(Refusal::Unavailable));
                    return;
                };
                let of: Vec<UserId> = rows.iter().map(|(user, _)| user.clone()).collect();
                assert_eq!(of, users, "the reply must have the order of the request");
                self.client.extend(rows);
            }
            _ => {}
        }
    }

    fn step(&mut self, number: u32, step: Step) {
        let now = at(self.now);
        match step {
            Step::Watch(who) => {
                let users: Vec<UserId> = who.iter().map(|index| user(NAMES[*index])).collect();
                self.open.insert(RequestRef(number), users.clone());
                self.bench.session.watch(RequestRef(number), users, now, &mut self.bench.out);
            }
            Step::Unwatch(who) => {
                self.client.remove(&user(NAMES[who]));
                self.bench.session.unwatch(&[user(NAMES[who])], &mut self.bench.out);
            }
            Step::Truth(who, online) => {
                self.truth[who] = online;
                let user = user(NAMES[who]);
                if self.leased.contains(&user) {
                    let presence = Ok(there(online, 1));
                    self.bench.session.presence_reported(user, presence, now, &mut self.bench.out);
                }
            }
            Step::Moved(who) => {
                let shard = shard_of(&user(NAMES[who]), SHARDS);
                self.leased.retain(|user| shard_of(user, SHARDS) != shard);
                self.bench.session.watch_again(shard, now, &mut self.bench.out);
            }
            Step::Hide(hides) => self.bench.session.hide(hides, now, &mut self.bench.out),
            Step::Admit => self.bench.session.continue_watches(now, &mut self.bench.out),
            Step::Pass(ms) => {
                self.now += ms;
                self.bench.session.tick_watching(at(self.now), &mut self.bench.out);
            }
        }
        self.settle();
    }
}

proptest! {
    #[test]
    fn every_request_gets_one_reply_and_the_client_the_final_presence(
        steps in steps(),
        lossy in 2..6_usize,
        defers in any::<bool>(),
    ) {
        let mut play = LossyLeader {
            bench: Bench::new(3),
            now: 0,
            truth: [false; 3],
            leased: BTreeSet::new(),
            client: BTreeMap::new(),
            open: BTreeMap::new(),
            said: 0,
            lossy,
        };
        play.bench.session.deferral.is_on = defers;
        let calm = (0..8).flat_map(|_| [Step::Admit, Step::Pass(millis(RETRY_MAX)), Step::Admit]);
        for (number, step) in (1..).zip(steps.into_iter().chain(calm)) {
            play.step(number, step);
        }
        prop_assert!(play.open.is_empty(), "some request got no reply");
        let watching = play.bench.session.watching.as_ref();
        let users: Vec<UserId> = watching.iter().flat_map(|w| w.users.keys()).cloned().collect();
        for user in users {
            prop_assert!(play.leased.contains(&user));
            let truth = match play.bench.session.hides {
                true => Presence::default(),
                false => there(play.truth[LossyLeader::index(&user)], 1),
            };
            prop_assert_eq!(play.client.get(&user), Some(&truth));
        }
    }
}
