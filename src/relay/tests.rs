//! Tests of the relay's rules. None of them opens a socket.

use std::net::SocketAddr;
use std::time::Duration;

use proptest::collection::vec;
use proptest::prelude::{any, proptest};
use proptest::sample::select;
use turn_types::stun::message::Message;

use super::credentials::user_of;
use super::peers::Peers;
use super::rules::{Client, LIFETIME, Limits, PEERS_MAX, Refusal, Route, Rules};
use super::{Credentials, wire};

const START: Duration = Duration::ZERO;

fn at(address: &str) -> SocketAddr {
    address.parse().unwrap()
}

fn client(number: u16) -> Client {
    Client::Udp(([11, 0, 0, 9], number).into())
}

fn relayed(number: u16) -> SocketAddr {
    ([11, 0, 0, 1], 40_000 + number).into()
}

fn allocate(rules: &mut Rules<()>, number: u16, user: &str) -> Result<SocketAddr, Refusal> {
    rules.allocate(client(number), user, 1, START, || Some((relayed(number), ())))
}

/// Returns a relay at 11.0.0.1, on a machine that also has 11.0.0.2. Ann has the allocation 1.
fn relay() -> Rules<()> {
    let limits = Limits { allocations: 3, allocations_per_user: 2, user_bytes_per_second: 2_000 };
    let allowed = vec!["10.7.0.0/16".parse().unwrap()];
    let mut rules = Rules::new(limits, Peers { allowed, is_own: |ip| ip == at("11.0.0.2:1").ip() });
    allocate(&mut rules, 1, "ann").unwrap();
    rules
}

fn credentials() -> Credentials {
    Credentials::new(&serde_json::from_str("\"north\"").unwrap())
}

#[test]
fn special_addresses_and_those_of_the_machine_are_forbidden() {
    let mut rules = relay();
    let forbidden = "0.0.0.0 10.0.0.1 100.127.0.1 127.0.0.2 169.254.1.1 172.31.255.255 192.168.0.1 \
        192.0.0.8 198.19.0.1 224.0.0.251 255.255.255.255 :: ::1 ::ffff:127.0.0.1 ::ffff:11.0.0.3 \
        ::10.0.0.1 64:ff9b::a00:1 2002:a00:1:: 2001::1 fd00::1 fe80::1 fec0::1 ff02::1 11.0.0.2";
    for ip in forbidden.split(' ') {
        let peer = SocketAddr::new(ip.parse().unwrap(), 5_000);
        let refused = Err(Refusal::ForbiddenPeer);
        assert_eq!(rules.permit(client(1), "ann", &[peer.ip()], START), refused, "{ip}");
        assert_eq!(rules.bind(client(1), "ann", 0x4000, peer, START), refused, "{ip}");
        assert_eq!(rules.send(client(1), peer, 1, START), Err(Refusal::NoPermission), "{ip}");
    }
    for peer in ["11.0.0.3:1024", "172.32.0.1:5000", "10.7.0.1:5000"].map(at) {
        rules.permit(client(1), "ann", &[peer.ip()], START).unwrap();
        assert_eq!(rules.send(client(1), peer, 1, START), Ok(Route::Network(&())));
    }
    assert_eq!(rules.send(client(1), at("11.0.0.3:53"), 1, START), Err(Refusal::ForbiddenPeer));
    let other_family = rules.permit(client(1), "ann", &[at("[2a00::1]:1").ip()], START);
    assert_eq!(other_family, Err(Refusal::PeerFamily));
}

#[test]
fn the_address_of_the_relay_leads_only_to_allocations() {
    let mut rules = relay();
    allocate(&mut rules, 2, "bob").unwrap();
    rules.bind(client(1), "ann", 0x4000, relayed(2), START).unwrap();
    assert_eq!(rules.send(client(1), relayed(2), 1, START), Ok(Route::Internal(relayed(1))));
    assert_eq!(rules.receive(relayed(2), relayed(1), 1, START), Err(Refusal::NoPermission));
    assert_eq!(rules.receive(relayed(1), relayed(2), 1, START), Ok((client(1), Some(0x4000))));
    rules.release(client(2));
    assert_eq!(rules.send(client(1), relayed(2), 1, START), Err(Refusal::ForbiddenPeer));
}

#[test]
fn allocations_have_an_owner_and_limits() {
    let mut rules = relay();
    assert_eq!(allocate(&mut rules, 1, "ann"), Ok(relayed(1)), "a repeated request");
    let second = rules.allocate(client(1), "ann", 2, START, || None);
    assert_eq!(second, Err(Refusal::AllocationMismatch));
    assert_eq!(rules.refresh(client(1), "bob", START), Err(Refusal::OtherUser));
    allocate(&mut rules, 2, "ann").unwrap();
    assert_eq!(allocate(&mut rules, 3, "ann"), Err(Refusal::UserQuota));
    allocate(&mut rules, 3, "bob").unwrap();
    assert_eq!(allocate(&mut rules, 4, "bob"), Err(Refusal::Capacity));
}

#[test]
fn channels_are_unique_and_peers_are_limited() {
    let mut rules = relay();
    let mut bind =
        |number: u16, peer| rules.bind(client(1), "ann", 0x4000 + number, relayed(peer), START);
    (0..PEERS_MAX as u16).for_each(|number| bind(number, number).unwrap());
    let (malformed, full) = (Err(Refusal::Malformed), Err(Refusal::Capacity));
    assert_eq!(
        [bind(0, 0), bind(0, 99), bind(99, 0), bind(99, 99)],
        [Ok(()), malformed, malformed, full]
    );
    let peers: Vec<_> = (0..PEERS_MAX as u8).map(|last| [11, 0, 1, last].into()).collect();
    assert_eq!(rules.permit(client(1), "ann", &peers, START), full);
    assert_eq!(rules.send(client(1), at("11.0.1.0:5000"), 1, START), Err(Refusal::NoPermission));
}

#[test]
fn the_allocations_of_a_user_share_one_rate() {
    let (mut rules, peer) = (relay(), at("11.0.0.3:5000"));
    for (number, user) in [(1, "ann"), (2, "ann"), (3, "bob")] {
        allocate(&mut rules, number, user).unwrap();
        rules.permit(client(number), user, &[peer.ip()], START).unwrap();
    }
    rules.send(client(1), peer, 1_000, START).unwrap();
    rules.receive(relayed(1), peer, 1_000, START).unwrap();
    assert_eq!(rules.send(client(2), peer, 1, START), Err(Refusal::UserRate));
    rules.send(client(3), peer, 1_000, START).unwrap();
    rules.send(client(2), peer, 1_000, Duration::from_millis(500)).unwrap();
}

#[test]
fn everything_expires_without_a_refresh() {
    let (mut rules, peer, half) = (relay(), at("11.0.0.3:5000"), LIFETIME / 2);
    rules.bind(client(1), "ann", 0x4000, peer, START).unwrap();
    rules.expire(half);
    assert_eq!(rules.send(client(1), peer, 1, half), Err(Refusal::NoPermission));
    rules.refresh(client(1), "ann", half).unwrap();
    rules.expire(LIFETIME);
    assert_eq!((rules.count(), rules.peer_of(client(1), 0x4000)), (1, Err(Refusal::NoPermission)));
    rules.expire(LIFETIME + half);
    assert_eq!(rules.count(), 0);
}

#[test]
fn credentials_and_nonces_expire() {
    assert_eq!(
        [user_of("10:ann", 9), user_of("10:ann", 10), user_of("ann", 0)],
        [Some("ann"), None, None]
    );
    let (credentials, from) = (credentials(), client(1).address());
    let nonce = credentials.nonce(from, 0);
    assert!(credentials.is_fresh(&nonce, from, 3_599));
    assert!(!credentials.is_fresh(&nonce, from, 3_600));
    assert!(!credentials.is_fresh(&nonce, client(2).address(), 0));
}

proptest! {
    #[test]
    fn malformed_attributes_are_refused_without_a_panic(
        method in select(vec![3_u8, 4, 8, 9]),
        attributes in vec((select(vec![8_u8, 12, 13, 18, 19, 23, 25, 28]), vec(0..3_u8, 0..24)), 0..6),
        id in any::<[u8; 12]>(),
    ) {
        let mut body = b"\0\x06\0\x049:an\0\x15\0\x04once".to_vec();
        for (kind, value) in attributes {
            body.extend([0, kind, 0, value.len() as u8].into_iter().chain(value));
            body.resize(body.len().next_multiple_of(4), 0);
        }
        let packet = [&[0, method, 0, body.len() as u8, 0x21, 0x12, 0xa4, 0x42][..], &id, &body].concat();
        let message = Message::from_bytes(&packet).unwrap();
        drop(wire::Request::of(&message));
        let checked = wire::authenticate(&message, &credentials(), relayed(1), 0);
        assert_eq!(checked.err(), Some(Refusal::Unauthenticated));
    }
}
