//! Tests of the admission: two routers exchange their packets without a network.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use super::{Introduction, Router};
use crate::clock::{self, Clock};
use crate::cluster::{Class, Inbound as _, Outbound, PeerStatus, Refused};
use crate::facts::{self, Facts, Record, Records};
use crate::ids::{BootId, Incarnation, NodeId, ShardId, Timestamp};
use crate::level::FLOOR;
use crate::packet::Packet;

const A: NodeId = NodeId(1);
const B: NodeId = NodeId(2);

/// Links that keep the sent packets.
#[derive(Clone, Default)]
struct Wire(Arc<Mutex<Vec<Packet>>>);

impl Wire {
    fn take(&self) -> Vec<Packet> {
        std::mem::take(&mut self.0.lock().unwrap())
    }
}

impl Outbound for Wire {
    fn send(&self, _to: NodeId, _class: Class, packets: &[Packet]) -> Result<(), Refused> {
        self.0.lock().unwrap().extend_from_slice(packets);
        Ok(())
    }

    fn status(&self) -> Vec<PeerStatus> {
        Vec::new()
    }

    fn allow_replacement(&self, node: NodeId) {
        panic!("{node} is the expected node");
    }
}

/// Clock whose monotonic time moves on by a minute with each reading.
struct Fast(std::time::Instant, Mutex<u32>);

impl Clock for Fast {
    fn monotonic(&self) -> std::time::Instant {
        let mut minutes = self.1.lock().unwrap();
        *minutes += 1;
        self.0 + Duration::from_secs(60) * *minutes
    }

    fn wall(&self) -> Timestamp {
        clock::wall()
    }
}

struct End {
    me: NodeId,
    router: Router,
    wire: Wire,
}

fn settings(shards: u64) -> Facts {
    let names = ["a", "b"].map(str::to_owned).to_vec();
    Facts::default().with(facts::SHARDS, &shards).with(facts::NODES, &names)
}

impl End {
    fn new(me: NodeId, own: Introduction) -> Self {
        let other = if me == A { B } else { A };
        let clock = Arc::new(Fast(clock::monotonic(), Mutex::new(0)));
        let router = Router::new(me, BootId(u64::from(me.0)), 4, [other].into_iter(), clock);
        let wire = Wire::default();
        router.introduce(own);
        router.set_links(Box::new(wire.clone()));
        Self { me, router, wire }
    }

    fn with(me: NodeId, settings: Facts) -> Self {
        Self::new(me, Introduction { settings, ..Introduction::default() })
    }
}

/// Connects two nodes and delivers their packets.
fn connect(a: &End, b: &End) {
    a.router.up(b.me, b.router.boot());
    b.router.up(a.me, a.router.boot());
    exchange(a, b);
}

fn exchange(a: &End, b: &End) {
    for _ in 0..3 {
        b.router.packets(a.me, a.wire.take());
        a.router.packets(b.me, b.wire.take());
    }
}

fn disconnect(a: &End, b: &End) {
    a.router.down(b.me);
    b.router.down(a.me);
}

/// Returns the facts that a node with this number of shards sends.
fn reported(shards: u64) -> Facts {
    settings(shards).with(facts::OLDEST_LEVEL, &FLOOR).with(facts::NEWEST_LEVEL, &FLOOR)
}

#[test]
fn facts_precede_all_other_packets() {
    let (a, b) = (End::with(A, settings(4)), End::with(B, settings(4)));
    let beat = [Packet::Beat(b.router.beat())];
    a.router.up(B, BootId(2));
    assert_eq!(a.router.send(B, Class::Normal, &beat), Err(Refused::Down));
    assert!(matches!(a.wire.take()[..], [Packet::Facts(_)]));
    a.router.packets(B, beat.to_vec());
    assert!(!a.router.is_up(B) && a.router.peers()[&B].beat.is_none(), "the packet is dropped");
    a.router.packets(B, vec![Packet::Facts(reported(4))]);
    a.router.packets(B, beat.to_vec());
    assert!(a.router.is_up(B) && a.router.peers()[&B].beat.is_some());
    assert_eq!(a.router.send(B, Class::Normal, &beat), Ok(()));
    a.router.down(B);
    assert!(!a.router.is_up(B));
    assert_eq!(a.router.send(B, Class::Normal, &beat), Err(Refused::Down));
}

#[test]
fn nodes_with_different_shards_never_connect() {
    let (a, b) = (End::with(A, settings(4)), End::with(B, settings(8)));
    connect(&a, &b);
    for end in [&a, &b] {
        let problems = end.router.problems();
        assert_eq!(problems.len(), 1);
        assert!(problems[0].1.separates && problems[0].1.text.contains("cluster.shards is "));
        assert!(!end.router.is_up(A) || end.me == A, "b must not be connected to a");
        assert!(!end.router.is_up(B) || end.me == B, "a must not be connected to b");
    }
}

#[test]
fn a_warning_does_not_separate_nodes() {
    let days = |end: u64| settings(4).with(facts::EXPIRY, &end).with(facts::HISTORY, &0);
    let (a, b) = (End::with(A, days(5)), End::with(B, days(6)));
    connect(&a, &b);
    assert!(a.router.is_up(B) && b.router.is_up(A));
    assert_eq!(a.router.problems().len(), 1);
    let times = (Duration::from_millis(6), Duration::ZERO);
    assert_eq!(a.router.retention_times(), [Some(times)]);
    disconnect(&a, &b);
    assert_eq!((a.router.retention_times(), a.router.problems()), (vec![None], Vec::new()));
}

#[test]
fn a_node_without_facts_is_an_older_program() {
    let a = End::with(A, settings(4));
    a.router.up(B, BootId(2));
    let beat = a.router.beat();
    a.router.packets(B, vec![Packet::Beat(beat)]);
    let problems = a.router.problems();
    assert!(problems[0].1.text.contains("node b runs an older program"), "{problems:?}");
    a.router.packets(B, vec![Packet::Facts(reported(4))]);
    assert!(a.router.is_up(B) && a.router.problems().is_empty());
}

/// Returns node b with a data directory that holds this many entries.
fn holding(entries: u64) -> End {
    let directory = Some((7, entries));
    End::new(B, Introduction { settings: settings(4), directory, ..Introduction::default() })
}

#[test]
fn an_older_copy_of_a_directory_is_refused_and_a_reconnected_node_is_not() {
    let (a, b) = (End::with(A, settings(4)), holding(100));
    connect(&a, &b);
    a.router.accept(B, Some(Incarnation::FIRST));
    for confirmed in [50, 900] {
        b.router.set_confirmed(ShardId(1), confirmed);
        let _beats = [b.router.beat(), a.router.beat()];
        exchange(&a, &b);
    }
    let _beat = a.router.beat();
    let records = a.router.changed_records().expect("the progress has changed");
    assert_eq!(records.missing(B, 7, 899), Some(1));
    assert_eq!(a.router.changed_records(), None);
    disconnect(&a, &b);
    connect(&a, &b);
    assert!(a.router.is_up(B) && b.router.is_up(A), "b holds more than at its start");
    disconnect(&a, &b);
    let copy = holding(899);
    connect(&a, &copy);
    assert!(!a.router.is_up(B) && !copy.router.is_up(A));
    assert!(a.router.problems()[0].1.text.contains("lacks 1 confirmed"));
    disconnect(&a, &copy);
    let restarted = holding(900);
    connect(&a, &restarted);
    assert!(a.router.is_up(B) && restarted.router.is_up(A));
}

#[test]
fn the_records_of_other_nodes_are_kept() {
    let mut records = Records::default();
    records.record(B, Record { directory: 7, confirmed: 900 });
    let own = Introduction { settings: settings(4), records, ..Introduction::default() };
    let (a, copy) = (End::new(A, own), holding(10));
    connect(&a, &copy);
    assert!(!a.router.is_up(B) && !copy.router.is_up(A));
}
