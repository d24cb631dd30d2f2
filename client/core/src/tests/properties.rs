//! Properties: the rules against a simulated node, with random faults in any order.

use std::collections::BTreeMap;
use std::time::Duration;

use proptest::prelude::*;

use super::simulation::{Simulation, Step, settings};
use crate::events::{Event, Why};
use crate::protocol::{Fault, Frame, Hello, Letter, Request, Signal};
use crate::rules::{Effect, Rules};

fn steps() -> impl Strategy<Value = Vec<Step>> {
    let step = prop_oneof![
        4 => (0..3_u8).prop_map(Step::Send),
        1 => (0..3_u8).prop_map(Step::Receive),
        8 => Just(Step::Pass),
        2 => Just(Step::Store),
        1 => Just(Step::LoseReply),
        1 => Just(Step::LoseEvent),
        1 => Just(Step::RepeatEvent),
        1 => Just(Step::SwapEvents),
        1 => Just(Step::DelayMessages(1)),
        1 => Just(Step::Cut),
        1 => Just(Step::Reconnect),
        2 => (1..2_000_u16).prop_map(Step::Wait),
    ];
    proptest::collection::vec(step, 0..150)
}

#[test]
fn a_new_message_shortens_a_long_pause_between_attempts() {
    let (mut rules, mut fx, mut now) = (Rules::new(settings(), None), Vec::new(), Duration::ZERO);
    let gone = || Why::Unreachable("gone".into());
    rules.start(&mut fx);
    for _ in 0..8 {
        rules.dial_failed(gone(), Duration::ZERO, now, 1.0, &mut fx);
        now = rules.wake().unwrap();
        rules.due(now, 1.0, &mut fx);
    }
    rules.dial_failed(gone(), Duration::ZERO, now, 1.0, &mut fx);
    assert_eq!(rules.wake(), Some(now + Duration::from_secs(30)));
    let sent_at = now + Duration::from_millis(100);
    rules.send(Letter::text("u:a", "c1".into(), "hi"), sent_at, &mut fx).unwrap();
    let soon = now + Duration::from_millis(3_875);
    assert_eq!(rules.wake(), Some(soon));
    fx.clear();
    rules.due(soon, 1.0, &mut fx);
    assert_eq!(fx, [Effect::Dial { renew: true }]);
}

#[test]
fn a_requested_reconnect_ends_a_long_pause_unless_the_node_demands_it() {
    let (mut rules, mut fx, now) = (Rules::new(settings(), None), Vec::new(), Duration::ZERO);
    for (demanded, at) in [(0, 0), (20, 20)] {
        let not_before = Duration::from_secs(demanded);
        rules.dial_failed(Why::Unreachable("gone".into()), not_before, now, 1.0, &mut fx);
        rules.reconnect(now);
        assert_eq!(rules.wake(), Some(Duration::from_secs(at)));
    }
}

#[test]
fn a_requested_reconnect_finds_a_dead_connection_earlier() {
    for is_requested in [false, true] {
        let mut simulation = Simulation::new(settings());
        simulation.step(Step::Exchange);
        simulation.step(Step::Freeze);
        if is_requested {
            simulation.step(Step::Reconnect);
        }
        simulation.step(Step::Timer);
        simulation.step(Step::Timer);
        assert_eq!(simulation.client.rules.is_live(), !is_requested);
    }
}

proptest! {
    #[test]
    fn despite_all_faults_each_message_is_stored_and_delivered_once_and_in_order(steps in steps()) {
        let mut simulation = Simulation::new(settings());
        for step in steps {
            simulation.step(step);
        }
        simulation.settle();
        prop_assert_eq!(simulation.accepted.len() as u64, simulation.sent);
        prop_assert!(simulation.answered.values().all(Result::is_ok));
        // The events arrived without gaps or repetitions.
        let all: Vec<u64> = (1..=simulation.log.len() as u64).collect();
        prop_assert_eq!(&simulation.received, &all);
        // Each conversation has its messages in the order of sending.
        let mut newest: BTreeMap<&str, u64> = BTreeMap::new();
        for event in simulation.log.iter().filter(|event| event["ev"] == "sent") {
            let written: u64 = event["d"]["cid"].as_str().unwrap()[1..].parse().unwrap();
            let before = newest.insert(event["d"]["conv"].as_str().unwrap(), written).unwrap_or(0);
            prop_assert!(written > before, "{} overtook {}", before, written);
        }
    }
}

#[test]
fn a_malformed_auth_is_not_repeated() {
    let (mut rules, mut fx, now) = (Rules::new(settings(), None), Vec::new(), Duration::ZERO);
    rules.start(&mut fx);
    rules.dialed("token", now);
    let hello = Hello { node: "a".into(), heartbeat_ms: 5_000, window: 256, nodes: Vec::new() };
    rules.arrived(Frame::Signal(Signal::Hello(hello)), now, 1.0, &mut fx);
    let id = fx.iter().find_map(|effect| match effect {
        Effect::Write(Request::Auth { id, .. }) => Some(*id),
        _ => None,
    });
    let fault = Fault::here("bad_request", "device: must be 1 to 32 of A-Z a-z 0-9 . _ -", false);
    fx.clear();
    rules.arrived(Frame::Err { re: id, fault: fault.clone() }, now, 1.0, &mut fx);
    let why = Why::Refused(fault);
    assert_eq!(fx, [Effect::HangUp, Effect::Tell(Event::Disconnected { why, retry_in: None })]);
    assert!(rules.is_stopped());
}
