//! Links between nodes: packet order, crashes, partitions, invalid connections and overload.
//!
//! Each node is a separate process, because the transport's actor registries are global to a
//! process. A test starts its own binary once per node. Both sides exchange lines over the node's
//! standard input and output.
//!
//! These tests check the events. The tests of the rules in `src/cluster` check their times.

mod harness;
mod node;

use std::io::{Read, Write};
use std::net::TcpStream;
use std::time::{Duration, Instant};

use actors::clock::monotonic;
use harness::{
    Cluster, Connection, Node, QUEUED, REAPED, REFUSED, REPORTS, ROLE, UNREADY, UPS, Wire, alone,
};
use rustix::process::Signal;
use testbase::PATIENCE;

/// Entry point of the processes that `Node::start` creates. Does nothing in other test runs.
#[test]
fn child() {
    if let Ok(role) = std::env::var(ROLE) {
        node::run(&role);
    }
}

fn since(then: Instant) -> Duration {
    monotonic().saturating_duration_since(then)
}

#[test]
fn packets_flow_both_ways_in_order() {
    let _alone = alone();
    let cluster = Cluster::of(3);
    let mut nodes = cluster.started();
    for node in &mut nodes {
        node.wait_status(UNREADY, |unready| unready == 0);
    }
    for (from, to) in [(0, 2_u16), (1, 1), (2, 1), (0, 3)] {
        nodes[from].tell(&format!("send {to} 20000 250 1"));
        nodes[from].tell(&format!("send {to} 200 20 0"));
        nodes[from].tell(&format!("send {to} 30 1000000 2"));
    }
    for (from, to) in [(1_u16, 2_usize), (2, 1), (3, 1), (1, 3)] {
        for (class, count) in [(1, 20_000), (0, 200), (2, 30)] {
            nodes[to - 1].wait_received(from, class, count);
        }
    }
    // Half of the control packets were calls, and each peer has a thread of its own.
    nodes[1].wait_status(REPORTS, |reports| reports == 100);
    assert_ne!(nodes[0].ask("lane 2", "lane"), nodes[0].ask("lane 3", "lane"));
    for node in &mut nodes {
        // The newest heartbeat to each peer may be unconfirmed.
        node.wait_status(QUEUED, |queued| queued < 1_000);
        assert_eq!(node.ask("status", "status")[REAPED], 0);
        assert!(!node.events.iter().any(|event| event.starts_with("down")), "a link broke");
    }
}

#[test]
fn a_killed_peer_is_detected_and_reconnects_after_its_restart() {
    let _alone = alone();
    let cluster = Cluster::of(2);
    let mut nodes = cluster.started();
    for round in 0..5_u64 {
        nodes[0].forget();
        drop(nodes.pop());
        nodes[0].wait("down 2", PATIENCE);
        nodes.push(Node::start(&cluster, 2, 77 + round));
        nodes[0].wait(&format!("up 2 {}", 77 + round), PATIENCE);
        nodes[1].wait_status(UPS, |up| up == 1);
        nodes[0].tell("send 2 100 250 1");
        nodes[1].tell("send 1 100 250 1");
        nodes[0].wait_received(2, 1, 100);
        nodes[1].wait_received(1, 1, 100);
    }
}

#[test]
fn a_frozen_peer_is_disconnected_and_memory_stays_bounded() {
    let _alone = alone();
    let cluster = Cluster::with_failure_detector(2);
    let mut nodes = cluster.started();
    for _ in 0..3 {
        nodes[0].forget();
        let before = nodes[0].ask("usage", "usage");
        nodes[1].signal(Signal::STOP);
        nodes[0].tell("flood 2 3000");
        nodes[0].wait("down 2", PATIENCE);
        let flooded = nodes[0].wait("flooded", PATIENCE);
        let counts: Vec<u64> = flooded.split(' ').skip(1).map(|n| n.parse().unwrap()).collect();
        assert!(counts[1] > 0, "no packet was refused for lack of credit: {flooded}");
        assert!(counts[2] > 0, "no packet was refused for lack of a link: {flooded}");
        let after = nodes[0].ask("usage", "usage");
        assert!(after[0] < before[0] + 64 * 1024, "memory grew: {before:?} to {after:?}");
        assert!(after[2] <= before[2] + 1, "open files grew: {before:?} to {after:?}");
        nodes[1].signal(Signal::CONT);
        nodes[0].wait("up 2", PATIENCE);
        nodes[1].wait_status(UPS, |up| up == 1);
        nodes[0].wait_status(UPS, |up| up == 1);
        nodes[0].tell("send 2 100 250 1");
        nodes[1].wait_received(1, 1, 100);
    }
}

#[test]
fn invalid_and_silent_connections_do_not_disturb_the_links() {
    let _alone = alone();
    let cluster = Cluster::of(2);
    let mut nodes = cluster.started();
    let before = nodes[0].ask("usage", "usage")[0];
    let port = cluster.ports[&1];
    let mut connections = Vec::new();
    for round in 0..300_u32 {
        let mut connection = TcpStream::connect(("127.0.0.1", port)).unwrap();
        let bytes: Vec<u8> = match round % 5 {
            // Each connection sends no bytes, arbitrary bytes, a frame length above the limit, the
            // start of a bulk connection, or an incomplete frame of valid length.
            0 => Vec::new(),
            1 => (0..5_000_u32).map(|n| (n * (round + 7) % 251) as u8).collect(),
            2 => u64::MAX.to_be_bytes().to_vec(),
            3 => vec![b'B', 1, 2, 0],
            _ => [&(250_000_u64).to_be_bytes()[..], &[1; 100_000]].concat(),
        };
        // The node may have closed the connection already.
        let _ = connection.write_all(&bytes);
        connections.push(connection);
    }
    nodes[0].wait_status(UNREADY, |unready| unready == 0);
    let after = nodes[0].ask("usage", "usage")[0];
    assert!(after < before + 16 * 1024, "memory grew from {before} KiB to {after} KiB");
    nodes[0].tell("send 2 1000 250 1");
    nodes[1].tell("send 1 1000 250 1");
    nodes[0].wait_received(2, 1, 1_000);
    nodes[1].wait_received(1, 1, 1_000);
    assert_eq!(nodes[0].ask("status", "status")[REAPED], 0);
    drop(connections);
}

#[test]
fn a_wrong_cookie_or_cluster_is_refused() {
    let _alone = alone();
    let cluster = Cluster::of(3);
    let mut first = Node::start(&cluster, 1, 5);
    let mut wrong = Node::start_as(&cluster, 2, 6, "rookery", "wrong");
    let mut other = Node::start_as(&cluster, 3, 7, "another", "cookie");
    first.wait_status(REFUSED, |refused| refused > 3);
    for node in [&mut first, &mut wrong, &mut other] {
        assert_eq!(node.ask("status", "status")[UPS], 0);
        assert!(!node.events.iter().any(|event| event.starts_with("up")));
    }
    drop(wrong);
    let mut right = Node::start(&cluster, 2, 8);
    first.wait("up 2 8", PATIENCE);
    right.wait("up 1 5", PATIENCE);
}

#[test]
fn a_link_recovers_from_a_panic_and_other_links_stay_up() {
    let _alone = alone();
    let cluster = Cluster::of(3);
    let mut nodes = cluster.started();
    for node in &mut nodes {
        node.forget();
    }
    for _ in 0..3 {
        nodes[0].tell("panic 2");
        nodes[1].wait("down 1", PATIENCE);
        nodes[1].wait("up 1", PATIENCE);
        nodes[0].wait("down 2", PATIENCE);
        nodes[0].wait("up 2", PATIENCE);
        nodes[0].wait_status(UPS, |up| up == 2);
        nodes[0].tell("send 2 100 250 1");
        nodes[1].wait_received(1, 1, 100);
    }
    assert!(!nodes[2].events.iter().any(|event| event.starts_with("down")));
}

#[test]
fn a_network_partition_is_detected_and_the_link_recovers_after_it() {
    let _alone = alone();
    let cluster = Cluster::with_failure_detector(2);
    let wire = Wire::default();
    let mut nodes =
        [Node::start_wired(&cluster, 1, 1, &wire), Node::start_wired(&cluster, 2, 2, &wire)];
    for _ in 0..3 {
        for (node, other) in nodes.iter_mut().zip([2, 1]) {
            node.wait_status(UPS, |up| up == 1);
            node.forget();
            node.tell(&format!("send {other} 1000 250 1"));
        }
        let cut = monotonic();
        wire.cut(&[Connection::Control, Connection::Bulk]);
        for (node, other) in nodes.iter_mut().zip([2, 1]) {
            node.wait(&format!("down {other}"), PATIENCE);
        }
        // The partition lasts long enough for connection attempts to fail at every stage.
        while since(cut) < Duration::from_secs(3) {
            nodes[0].breathe();
        }
        assert_eq!(nodes[0].ask("status", "status")[UPS], 0);
        wire.cut(&[]);
        for (node, other) in nodes.iter_mut().zip([2, 1]) {
            node.wait(&format!("up {other}"), PATIENCE);
        }
        let [left, right] = &mut nodes;
        flows(left, right, 2);
        flows(right, left, 1);
    }
}

#[test]
fn one_silent_connection_of_the_two_ends_the_session() {
    let _alone = alone();
    let (cluster, wire) = (Cluster::with_failure_detector(2), Wire::default());
    let [mut left, mut right] = [1, 2].map(|me| Node::start_wired(&cluster, me, me.into(), &wire));
    for silent in [Connection::Control, Connection::Bulk] {
        flows(&mut left, &mut right, 2);
        wire.cut(&[silent]);
        left.ask("send 2 10 20 0", "sent");
        right.wait_status(UPS, |up| up == 0);
        left.wait_status(UPS, |up| up == 0);
        let received = right.ask("report 1 0", "report")[0];
        let before_the_gap = u64::from(silent == Connection::Bulk);
        assert!(received <= before_the_gap, "{received} packets have overtaken a lost one");
        wire.cut(&[]);
    }
    flows(&mut right, &mut left, 1);
}

#[test]
fn a_bulk_connection_needs_a_ticket_also_without_encryption() {
    let _alone = alone();
    let mut cluster = Cluster::of(2);
    cluster.encrypts = false;
    let mut nodes = cluster.started();
    // A wrong ticket, an unknown node, and an unknown version.
    for (version, node) in [(1, 2), (1, 9), (2, 2)] {
        let before = nodes[0].ask("status", "status")[REFUSED];
        let mut connection = TcpStream::connect(("127.0.0.1", cluster.ports[&1])).unwrap();
        connection.write_all(&[&[b'B', version, node, 0][..], &[7; 16]].concat()).unwrap();
        connection.set_read_timeout(Some(PATIENCE)).unwrap();
        assert_eq!(connection.read(&mut [0]).unwrap_or(0), 0, "the node has answered");
        nodes[0].wait_status(REFUSED, |refused| refused > before);
    }
    // Each of these packets needs several frames.
    nodes[1].tell("send 1 4 600000 0");
    nodes[0].wait_received(2, 0, 4);
}

#[test]
fn links_recover_after_an_actor_is_killed() {
    let _alone = alone();
    let cluster = Cluster::with_failure_detector(2);
    let mut nodes = cluster.started();
    for _ in 0..10 {
        let (left, right) = nodes.split_at_mut(1);
        let (left, right) = (&mut left[0], &mut right[0]);
        left.ask("kill", "killed");
        flows(left, right, 2);
        flows(right, left, 1);
    }
}

#[test]
fn a_stopped_node_is_detected_by_its_peer() {
    let _alone = alone();
    let cluster = Cluster::of(2);
    let mut nodes = cluster.started();
    drop(nodes[1].input.take());
    nodes[0].wait("down 2", PATIENCE);
    assert!(nodes[1].process.wait().unwrap().success());
}

/// Sends batches of packets until one arrives. Earlier batches can be lost while the link goes down
/// or comes up.
fn flows(from: &mut Node, to: &mut Node, number: u16) {
    let until = monotonic() + PATIENCE;
    let sender = 3 - number;
    loop {
        let sent = from.ask(&format!("send {number} 50 250 1"), "sent");
        let patience = monotonic() + Duration::from_millis(500);
        while monotonic() < patience {
            let report = to.ask(&format!("report {sender} 1"), "report");
            assert_eq!(report[1], 0, "out of order");
            if sent[0] == 50 && report[2] == sent[2] {
                return;
            }
            to.breathe();
        }
        assert!(monotonic() < until, "no batch arrived within the timeout");
    }
}

/// Prints throughput, processor time and round trip time. Runs only if `ROOKERY_FIGURES` is set,
/// because it takes long and checks nothing.
#[test]
fn figures() {
    if std::env::var_os("ROOKERY_FIGURES").is_none() {
        testbase::skip("a measurement: set ROOKERY_FIGURES to run it");
        return;
    }
    let _alone = alone();
    let cluster = Cluster::of(3);
    let mut nodes = cluster.started();
    let count = 2_000_000_u64;
    let usage = |nodes: &mut Vec<Node>| -> Vec<u64> {
        nodes.iter_mut().map(|n| n.ask("usage", "usage")[1]).collect()
    };
    let frames = nodes[0].ask("status", "status")[6];
    let (then, before) = (monotonic(), usage(&mut nodes));
    nodes[0].tell(&format!("send 2 {count} 250 1"));
    nodes[1].wait_received(1, 1, count);
    let (took, after) = (since(then), usage(&mut nodes));
    let frames = nodes[0].ask("status", "status")[6] - frames;
    let each = |node: usize| (after[node] - before[node]) as f64 * 1_000.0 / count as f64;
    let rate = count as f64 / took.as_secs_f64();
    let mut out = std::io::stdout().lock();
    let packed = count / frames.max(1);
    writeln!(out, "packets of 250 bytes: {rate:.0}/s, {packed} per frame").unwrap();
    writeln!(out, "CPU per packet: {:.2} µs to send, {:.2} µs to receive", each(0), each(1))
        .unwrap();
    nodes[0].wait_status(QUEUED, |queued| queued == 0);
    let (then, before) = (monotonic(), usage(&mut nodes));
    while since(then) < Duration::from_secs(10) {
        nodes[0].breathe();
    }
    let (took, after) = (since(then), usage(&mut nodes));
    let rtt = nodes[0].ask("status", "status")[5];
    for node in 0..nodes.len() {
        let share = (after[node] - before[node]) as f64 / took.as_secs_f64() / 10.0;
        writeln!(out, "idle node {}: {share:.2} % of a core", node + 1).unwrap();
    }
    writeln!(out, "round trip time: {rtt} µs").unwrap();
}
