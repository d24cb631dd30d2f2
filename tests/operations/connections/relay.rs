//! Relay: STUN and TURN of a node. All clients and peers are loopback sockets of these tests.

use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream, UdpSocket};

use serde_json::{Value, json};
use socket2::Socket;
use testkit::client::web;
use testkit::cluster::Cluster;
use testkit::cluster::config_edit::edited_copy;
use testkit::deadline::PATIENCE;
use turn_types::attribute::{
    ChannelNumber, Data, Lifetime, RequestedTransport, XorPeerAddress, XorRelayedAddress,
};
use turn_types::message::{ALLOCATE, CHANNEL_BIND, CREATE_PERMISSION, REFRESH};
use turn_types::stun::attribute::{
    AttributeWrite, ErrorCode, Nonce, Realm, Username, XorMappedAddress,
};
use turn_types::stun::message::{
    BINDING, IntegrityAlgorithm, LongTermKeyCredentials, Message, MessageClass, MessageType,
    MessageWrite, MessageWriteExt, MessageWriteVec, Method,
};

use crate::ROOKERY;

/// Id of all requests.
const ID: u128 = 7;

/// Client of the relay, with the answer of `GET /v1/turn`.
struct Device {
    socket: Socket,
    access: Value,
    nonce: String,
}

impl Device {
    fn new(socket: impl Into<Socket>, access: &Value) -> Self {
        let socket: Socket = socket.into();
        socket.set_read_timeout(Some(PATIENCE)).unwrap();
        Self { socket, access: access.clone(), nonce: "none".into() }
    }

    fn udp(relay: SocketAddr, access: &Value) -> Self {
        let socket = UdpSocket::bind("127.0.0.1:0").unwrap();
        socket.connect(relay).unwrap();
        Self::new(socket, access)
    }

    fn receive(&mut self) -> Vec<u8> {
        let mut packet = [0; 2_048];
        let length = self.socket.read(&mut packet).unwrap();
        packet[..length].to_vec()
    }

    /// Returns the response to a request, or its error code. Takes a new nonce if the relay has one.
    fn ask(&mut self, method: Method, attributes: &[&dyn AttributeWrite]) -> Result<Vec<u8>, u16> {
        let [name, password] =
            ["username", "credential"].map(|key| self.access[key].as_str().unwrap().to_owned());
        let kind = MessageType::from_class_method(MessageClass::Request, method);
        let mut request = Message::builder(kind, ID.into(), MessageWriteVec::new());
        attributes.iter().for_each(|attribute| request.add_attribute(*attribute).unwrap());
        request.add_attribute(&Username::new(&name).unwrap()).unwrap();
        request.add_attribute(&Realm::new("rookery").unwrap()).unwrap();
        request.add_attribute(&Nonce::new(&self.nonce).unwrap()).unwrap();
        let key = LongTermKeyCredentials::new(name, password, "rookery".into());
        request.add_message_integrity(&key.into(), IntegrityAlgorithm::Sha1).unwrap();
        self.socket.write_all(&request.finish()).unwrap();
        let packet = self.receive();
        let response = Message::from_bytes(&packet).unwrap();
        if let Ok(nonce) = response.attribute::<Nonce>() {
            self.nonce = nonce.nonce().to_owned();
        }
        response.attribute::<ErrorCode>().map_or(Ok(packet.clone()), |error| Err(error.code()))
    }

    fn allocate(&mut self) -> Result<SocketAddr, u16> {
        let udp = RequestedTransport::new(RequestedTransport::UDP);
        let packet = match self.ask(ALLOCATE, &[&udp]) {
            Err(ErrorCode::STALE_NONCE) => self.ask(ALLOCATE, &[&udp]),
            response => response,
        }?;
        let response = Message::from_bytes(&packet).unwrap();
        Ok(response.attribute::<XorRelayedAddress>().unwrap().addr(ID.into()))
    }

    fn bind(&mut self, channel: u16, peer: SocketAddr) -> Result<(), u16> {
        let peer = XorPeerAddress::new(peer, ID.into());
        self.ask(CHANNEL_BIND, &[&ChannelNumber::new(channel), &peer]).map(drop)
    }
}

/// Starts a node that listens at 127.0.0.1 and, as behind a NAT, has the public address 127.0.0.2.
async fn start(turn: &str) -> (Cluster, SocketAddr) {
    let cluster = Cluster::prepared(ROOKERY, 1, "");
    let mut relay: SocketAddr = cluster.url("a").trim_start_matches("http://").parse().unwrap();
    relay.set_port(relay.port() + 1);
    let edit =
        format!("node.a = {{ turn_listen = '{relay}', turn_address = '127.0.0.2' }}\n{turn}");
    cluster.start_node_with("a", &edited_copy(&cluster, &edit));
    cluster.ready().await;
    (cluster, relay)
}

async fn access(cluster: &Cluster, name: &str) -> Value {
    let (url, user) = (format!("{}/v1/turn", cluster.url("a")), cluster.user(name).await);
    let answer = web::call(hyper::Method::GET, &url, Some(&user.token), None).await.unwrap();
    serde_json::from_str(&answer.text).unwrap()
}

#[tokio::test]
async fn clients_reach_each_other_and_no_service_of_the_machine() {
    let (cluster, relay) = start("").await;
    let mut ann = Device::udp(relay, &access(&cluster, "ann").await);
    let of_bob = access(&cluster, "bob").await;
    let mut bob = Device::new(TcpStream::connect(relay).unwrap(), &of_bob);
    assert_eq!(of_bob["urls"][0], format!("stun:127.0.0.2:{}", relay.port()));

    ann.socket.write_all(b"\0\x01\0\x40\x21\x12\xa4\x42is truncated").unwrap();
    let binding = ann.ask(BINDING, &[]).unwrap();
    let seen = Message::from_bytes(&binding).unwrap().attribute::<XorMappedAddress>().unwrap();
    assert_eq!(Some(seen.addr(ID.into())), ann.socket.local_addr().unwrap().as_socket());
    assert!(!cluster.log("a").contains("stun_types"), "{}", cluster.log("a"));

    // The ports are those of this test, which the system gives to no allocation.
    let services =
        ["127.0.0.1", "127.0.0.2"].map(|ip| UdpSocket::bind((ip, relay.port() + 1)).unwrap());
    let (at_ann, at_bob) = (ann.allocate().unwrap(), bob.allocate().unwrap());
    assert_eq!(at_ann.ip().to_string(), "127.0.0.2");
    assert_eq!(ann.bind(0x4001, services[0].local_addr().unwrap()), Err(ErrorCode::FORBIDDEN));
    ann.bind(0x4002, services[1].local_addr().unwrap()).unwrap();
    ann.bind(0x4000, at_bob).unwrap();
    bob.bind(0x4005, at_ann).unwrap();
    for packet in [b"\x40\x01\0\x02no", b"\x40\x02\0\x02no", b"\x40\0\0\x02hi"] {
        ann.socket.write_all(packet).unwrap();
    }
    assert_eq!(bob.receive(), b"\x40\x05\0\x02hi\0\0");
    bob.socket.write_all(b"\x40\x05\0\x01a\0\0\0\x40\x05\0\x01b\0\0\0").unwrap();
    assert_eq!([ann.receive(), ann.receive()], [b"\x40\0\0\x01a", b"\x40\0\0\x01b"]);
    for service in services {
        service.set_nonblocking(true).unwrap();
        assert!(service.recv(&mut [0; 8]).is_err(), "{service:?} has a packet");
    }
    let metrics = web::get(&format!("{}/metrics", cluster.admin_url("a"))).await.unwrap().text;
    assert!(
        metrics.contains("rookery_relay_refused_total{reason=\"forbidden_peer\"} 2"),
        "{metrics}"
    );
    assert!(metrics.contains("rookery_relay_bytes_total{direction=\"out\"} 4"), "{metrics}");

    bob.socket.write_all(b"\x40\x05\xff\xff").unwrap();
    assert_eq!(bob.receive(), b"", "a packet above the limit closes the connection");
}

#[tokio::test]
async fn credentials_quota_and_allowed_peers_apply() {
    let (cluster, relay) =
        start("turn = { allowed_peers = ['127.0.0.1/32'], allocations_per_user = 1 }").await;
    let access = access(&cluster, "ann").await;
    let other_name = json!({"username": "99999999999:bob", "credential": access["credential"]});
    assert_eq!(Device::udp(relay, &other_name).allocate(), Err(ErrorCode::UNAUTHORIZED));
    let (mut first, mut second) = (Device::udp(relay, &access), Device::udp(relay, &access));
    let behind_nat = SocketAddr::new(relay.ip(), first.allocate().unwrap().port());
    assert_eq!(second.allocate(), Err(ErrorCode::ALLOCATION_QUOTA_REACHED));
    let tcp = RequestedTransport::new(RequestedTransport::TCP);
    assert_eq!(second.ask(ALLOCATE, &[&tcp]), Err(ErrorCode::UNSUPPORTED_TRANSPORT_PROTOCOL));

    let mut peer = Device::udp(behind_nat, &Value::Null);
    let at_peer = peer.socket.local_addr().unwrap().as_socket().unwrap();
    first.ask(CREATE_PERMISSION, &[&XorPeerAddress::new(at_peer, ID.into())]).unwrap();
    peer.socket.write_all(b"hello").unwrap();
    let packet = first.receive();
    assert_eq!(
        Message::from_bytes(&packet).unwrap().attribute::<Data<'_>>().unwrap().data(),
        b"hello"
    );
    first.bind(0x4000, at_peer).unwrap();
    first.socket.write_all(b"\x40\0\0\x02hi").unwrap();
    assert_eq!(peer.receive(), b"hi");

    first.ask(REFRESH, &[&Lifetime::new(0)]).unwrap();
    second.allocate().unwrap();
}
