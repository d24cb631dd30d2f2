//! Server: the sockets of the relay, and the loop that applies the rules to their packets.

use std::hash::{BuildHasher, RandomState};
use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::sync::Arc;
use std::time::{Duration, Instant};

use actors::{clock, rate_limit};
use socket2::SockRef;
use tokio::net::{TcpListener, UdpSocket};
use tokio::sync::{mpsc, watch};
use tokio::task::JoinHandle;
use turn_types::AddressFamily;
use turn_types::attribute::Data;
use turn_types::channel::ChannelData;
use turn_types::message::SEND;
use turn_types::stun::message::{BINDING, Message, MessageClass};

use super::peers::Peers;
use super::rules::{Client, LIFETIME, Limits, Refusal, Route, Rules};
use super::tcp::{self, Connections};
use super::wire::{self, PACKET_MAX, Request, Success};
use super::{Credentials, public_address};
use crate::config::{self, Config};
use crate::http::{Stream, limited_address};

/// Maximum number of events that wait for the loop.
const EVENTS_MAX: usize = 256;
/// Requested receive buffer of the port that all clients share, in bytes.
const RECEIVE_BUFFER: usize = 4 << 20;
/// Number of rate limits for responses. Sources share them by a hash, so forged ones use no memory.
const SOURCE_SLOTS: usize = 4_096;
/// Average time between two responses to an unauthenticated source, which can be forged.
const RESPONSE_COST: Duration = Duration::from_millis(10);
/// Burst of such responses, as time at their steady rate.
const RESPONSE_BURST: Duration = Duration::from_secs(5);
/// Number of ports that the system may choose until one is even.
const PORT_ATTEMPTS_MAX: usize = 32;

/// Event of a TCP connection or of the port of an allocation.
pub(super) enum Event {
    FromClient(SocketAddr, Vec<u8>),
    Closed(SocketAddr),
    FromPeer { relayed: SocketAddr, peer: SocketAddr, data: Vec<u8> },
}

/// Task that ends when this handle is dropped.
pub(super) struct Task(JoinHandle<()>);

/// UDP port of an allocation.
struct Port {
    socket: Arc<UdpSocket>,
    _reader: Task,
}

struct Server {
    rules: Rules<Port>,
    credentials: Credentials,
    udp: UdpSocket,
    connections: Connections,
    events: mpsc::Sender<Event>,
    local: IpAddr,
    public: watch::Receiver<Option<IpAddr>>,
    responses: Vec<Duration>,
    hasher: RandomState,
    started: Instant,
}

/// Serves clients. Returns only if the sockets cannot be used.
pub(super) async fn serve(
    config: &Config,
    node: &config::Node,
    udp: std::net::UdpSocket,
    listener: std::net::TcpListener,
    mut encrypted: mpsc::Receiver<(Box<dyn Stream>, SocketAddr)>,
) -> io::Result<()> {
    let settings = config.turn.clone().unwrap_or_default();
    let limits = Limits {
        allocations: settings.allocations_max as usize,
        allocations_per_user: settings.allocations_per_user as usize,
        user_bytes_per_second: settings.user_bytes_per_second,
    };
    let peers = Peers {
        allowed: settings.allowed_networks(),
        is_own: crate::addresses::is_of_this_machine,
    };
    let (events, mut inbox) = mpsc::channel(EVENTS_MAX);
    let _only_smaller = SockRef::from(&udp).set_recv_buffer_size(RECEIVE_BUFFER);
    let mut server = Server {
        connections: Connections::new(limits.allocations, events.clone()),
        rules: Rules::new(limits, peers),
        credentials: Credentials::new(&config.turn_secret()),
        local: udp.local_addr()?.ip(),
        udp: UdpSocket::from_std(udp)?,
        events,
        public: public_address::follow(&node.turn_host()),
        responses: vec![Duration::ZERO; SOURCE_SLOTS],
        hasher: RandomState::new(),
        started: clock::monotonic(),
    };
    let listener = TcpListener::from_std(listener)?;
    let mut second = tokio::time::interval(Duration::from_secs(1));
    let mut buffer = [0; PACKET_MAX + 1];
    loop {
        let handled = tokio::select! {
            (length, from) = receive(&server.udp, &mut buffer) => {
                server.handle_packet(Client::Udp(from), &buffer[..length])
            }
            Some(event) = inbox.recv() => server.handle(event),
            (stream, from) = tcp::accept(&listener) => server.connect(Box::new(stream), from),
            Some((stream, from)) = encrypted.recv() => server.connect(stream, from),
            _ = second.tick() => {
                server.expire();
                Ok(())
            }
        };
        handled.unwrap_or_else(|refusal| count_refusal(refusal.code().1));
    }
}

impl Server {
    fn now(&self) -> Duration {
        clock::monotonic() - self.started
    }

    fn connect(&mut self, stream: Box<dyn Stream>, from: SocketAddr) -> Result<(), Refusal> {
        self.connections.add(stream, from, self.now()).then_some(()).ok_or(Refusal::Capacity)
    }

    fn handle(&mut self, event: Event) -> Result<(), Refusal> {
        match event {
            Event::FromClient(from, packet) => self.handle_packet(Client::Tcp(from), &packet),
            Event::FromPeer { relayed, peer, data } => self.deliver(relayed, peer, &data),
            Event::Closed(from) => {
                self.connections.remove(from);
                self.rules.release(Client::Tcp(from));
                Ok(())
            }
        }
    }

    fn handle_packet(&mut self, client: Client, packet: &[u8]) -> Result<(), Refusal> {
        if let Ok(channel) = ChannelData::parse(packet) {
            return self.forward(client, self.rules.peer_of(client, channel.id())?, channel.data());
        }
        let message = Message::from_bytes(packet).or(Err(Refusal::Malformed))?;
        match (message.class(), message.method()) {
            (MessageClass::Request, _) => {
                if let Some(response) = self.respond(client, &message) {
                    self.send(client, response);
                }
                Ok(())
            }
            (MessageClass::Indication, SEND) => {
                let data = message.attribute::<Data<'_>>().or(Err(Refusal::Malformed))?;
                self.forward(client, wire::peers(&message)?[0], data.data())
            }
            // Clients send it to keep their NAT open.
            (MessageClass::Indication, BINDING) => Ok(()),
            _ => Err(Refusal::Malformed),
        }
    }

    fn respond(&mut self, client: Client, request: &Message<'_>) -> Option<Vec<u8>> {
        let (address, now_s) = (client.address(), clock::wall().0 / 1_000);
        if request.has_method(BINDING) {
            self.charge_response(client)?;
            return wire::binding(request, address);
        }
        match wire::authenticate(request, &self.credentials, address, now_s) {
            Ok((user, key)) => wire::unknown_attributes(request, &key).or_else(|| {
                let result = self.perform(client, &user, request);
                let result = result.inspect_err(|refusal| count_refusal(refusal.code().1));
                wire::response(request, result, &key)
            }),
            Err(refusal) => {
                self.charge_response(client)?;
                count_refusal(refusal.code().1);
                wire::challenge(request, refusal, &self.credentials.nonce(address, now_s))
            }
        }
    }

    /// Charges a response to an unauthenticated source; `None` above its limit.
    fn charge_response(&mut self, client: Client) -> Option<()> {
        let Client::Udp(from) = client else { return Some(()) };
        let slot = self.hasher.hash_one(limited_address(from)) as usize % SOURCE_SLOTS;
        let (free_at, wait) =
            rate_limit::charge(self.responses[slot], self.now(), RESPONSE_COST, RESPONSE_BURST);
        if !wait.is_zero() {
            count_refusal("source_rate");
            return None;
        }
        self.responses[slot] = free_at;
        Some(())
    }

    fn perform(
        &mut self,
        client: Client,
        user: &str,
        request: &Message<'_>,
    ) -> Result<Success, Refusal> {
        let now = self.now();
        match Request::of(request)? {
            Request::Allocate { family, needs_even_port } => {
                let public = self.public.borrow().ok_or(Refusal::Capacity)?;
                if family.is_some_and(|family| (family == AddressFamily::IPV4) != public.is_ipv4())
                {
                    return Err(Refusal::Family);
                }
                let open = || Port::open(self.local, public, self.events.clone()).ok();
                let fits =
                    |(at, _): &(SocketAddr, Port)| !needs_even_port || at.port().is_multiple_of(2);
                let open = || std::iter::from_fn(open).take(PORT_ATTEMPTS_MAX).find(fits);
                let id = request.transaction_id().into();
                let relayed = self.rules.allocate(client, user, id, now, open)?;
                Ok(Success::Allocated { relayed, client: client.address() })
            }
            Request::Refresh => {
                self.rules.refresh(client, user, now).map(|()| Success::Lifetime(LIFETIME))
            }
            Request::Release => {
                self.rules.refresh(client, user, now)?;
                self.rules.release(client);
                Ok(Success::Lifetime(Duration::ZERO))
            }
            Request::Permit(peers) => {
                self.rules.permit(client, user, &peers, now).map(|()| Success::Empty)
            }
            Request::Bind(channel, peer) => {
                self.rules.bind(client, user, channel, peer, now).map(|()| Success::Empty)
            }
        }
    }

    /// Passes the data of a client to a peer.
    fn forward(&mut self, client: Client, peer: SocketAddr, data: &[u8]) -> Result<(), Refusal> {
        let route = self.rules.send(client, peer, data.len(), self.now())?;
        metrics::counter!("rookery_relay_bytes_total", "direction" => "in")
            .increment(data.len() as u64);
        match route {
            Route::Internal(from) => return self.deliver(peer, from, data),
            Route::Network(port) => count_loss(send_datagram(&port.socket, peer, data)),
        }
        Ok(())
    }

    /// Passes the data of a peer to the client of a relayed address.
    fn deliver(
        &mut self,
        relayed: SocketAddr,
        peer: SocketAddr,
        data: &[u8],
    ) -> Result<(), Refusal> {
        let (client, channel) = self.rules.receive(relayed, peer, data.len(), self.now())?;
        metrics::counter!("rookery_relay_bytes_total", "direction" => "out")
            .increment(data.len() as u64);
        self.send(client, wire::data(peer, channel, data).ok_or(Refusal::Malformed)?);
        Ok(())
    }

    fn send(&self, client: Client, packet: Vec<u8>) {
        count_loss(match client {
            Client::Udp(to) => send_datagram(&self.udp, to, &packet),
            Client::Tcp(to) => self.connections.send(to, packet),
        });
    }

    fn expire(&mut self) {
        let now = self.now();
        self.rules.expire(now);
        self.connections.expire(now, |from| self.rules.knows(Client::Tcp(from)));
        metrics::gauge!("rookery_relay_allocations").set(self.rules.count() as f64);
    }
}

impl Port {
    /// Opens a free port at `local`. Returns it with its address for peers.
    fn open(
        local: IpAddr,
        public: IpAddr,
        events: mpsc::Sender<Event>,
    ) -> io::Result<(SocketAddr, Self)> {
        let local = match (local, public) {
            (IpAddr::V6(_), IpAddr::V4(_)) => Ipv4Addr::UNSPECIFIED.into(),
            (IpAddr::V4(_), IpAddr::V6(_)) => Ipv6Addr::UNSPECIFIED.into(),
            _ => local,
        };
        let socket = std::net::UdpSocket::bind((local, 0))?;
        socket.set_nonblocking(true)?;
        let relayed = SocketAddr::new(public, socket.local_addr()?.port());
        let socket = Arc::new(UdpSocket::from_std(socket)?);
        let shared = Arc::clone(&socket);
        let reader = Task::spawn(async move {
            let mut buffer = [0; PACKET_MAX + 1];
            loop {
                let (length, peer) = receive(&shared, &mut buffer).await;
                let data = buffer[..length].to_vec();
                let _stopping = events.send(Event::FromPeer { relayed, peer, data }).await;
            }
        });
        Ok((relayed, Self { socket, _reader: reader }))
    }
}

impl Task {
    pub(super) fn spawn(task: impl Future<Output = ()> + Send + 'static) -> Self {
        Self(tokio::spawn(task))
    }
}

impl Drop for Task {
    fn drop(&mut self) {
        self.0.abort();
    }
}

/// Waits for a datagram within the size limit.
async fn receive(socket: &UdpSocket, buffer: &mut [u8; PACKET_MAX + 1]) -> (usize, SocketAddr) {
    loop {
        match socket.recv_from(buffer).await {
            Ok((length, from)) if length <= PACKET_MAX => return (length, from),
            _ => count_refusal(Refusal::Malformed.code().1),
        }
    }
}

/// Sends without waiting. `try_send_to` would fail until the runtime has polled a new socket.
fn send_datagram(socket: &UdpSocket, to: SocketAddr, packet: &[u8]) -> bool {
    SockRef::from(socket).send_to(packet, &to.into()).is_ok()
}

fn count_loss(is_sent: bool) {
    if !is_sent {
        count_refusal("send_failed");
    }
}

fn count_refusal(reason: &'static str) {
    metrics::counter!("rookery_relay_refused_total", "reason" => reason).increment(1);
}
