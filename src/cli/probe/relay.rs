//! Relay test: asks each address of the relay for calls with STUN (RFC 8489), which needs no account.

use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use rand::Rng as _;
use rookery::addresses::{any_for, source_for};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpStream, UdpSocket};
use tokio::time::timeout;
use turn_types::stun::attribute::XorMappedAddress;
use turn_types::stun::message::{
    BINDING, Message, MessageClass, MessageType, MessageWrite as _, MessageWriteVec, TransactionId,
};
use url::Url;

use super::site::{Origin, Site};
use super::{Verdict, addresses_of};

/// Standard port of STUN and TURN.
const PORT: u16 = 3478;
/// Time for one answer.
const ANSWER_WITHIN: Duration = Duration::from_secs(2);
/// Number of requests to one address. A datagram can be lost.
const ATTEMPTS: usize = 3;
/// Size of the header of a message, in bytes.
const HEADER: usize = 20;
/// Maximum number of addresses that are tried.
const URLS_MAX: usize = 8;

/// Address of a relay.
#[derive(PartialEq, Eq)]
struct Relay {
    place: Origin,
    is_tcp: bool,
}

impl Relay {
    /// Reads a URL such as `turn:chat.example.org:3478?transport=tcp`. `None` for one with TLS.
    fn of(url: &str) -> Option<Self> {
        let rest = url.strip_prefix("turn:").or(url.strip_prefix("stun:"))?;
        // Unlike `https`, this scheme has no default port.
        let parsed = Url::parse(&format!("turn://{rest}")).ok()?;
        let place = format!("{}:{}", parsed.host_str()?, parsed.port().unwrap_or(PORT));
        Some(Self { place: place.parse().ok()?, is_tcp: rest.ends_with("transport=tcp") })
    }
}

/// Tries the relay at each of its URLs. Also returns the address that it has seen for this machine.
pub(super) async fn try_all(
    urls: Option<&[String]>,
    site: &Site,
) -> (Vec<Verdict>, Option<IpAddr>) {
    let verdict = match urls {
        None => Verdict::not_tried("the server tells its address only to users; add --relay IP"),
        Some([]) => Verdict::failed(
            "the server has none, so calls between networks fail",
            "set `turn_listen = \"[::]:3478\"` in the [[node]] section, open that port, and restart the node",
        ),
        Some(urls) => return try_each(urls, site).await,
    };
    (vec![verdict], None)
}

async fn try_each(urls: &[String], site: &Site) -> (Vec<Verdict>, Option<IpAddr>) {
    let (mut verdicts, mut tried, mut mapped) = (Vec::new(), Vec::new(), None);
    for url in urls.iter().take(URLS_MAX) {
        match Relay::of(url) {
            None => verdicts.push(Verdict::not_tried(format!("{url} is no address of plain STUN"))),
            Some(relay) if tried.contains(&relay) => {}
            Some(relay) => {
                let (verdict, seen) = try_one(&relay, site).await;
                mapped = seen.or(mapped);
                verdicts.push(verdict);
                tried.push(relay);
            }
        }
    }
    (verdicts, mapped)
}

async fn try_one(Relay { place, is_tcp }: &Relay, site: &Site) -> (Verdict, Option<IpAddr>) {
    let (host, port, by) = (&place.host, place.port, if *is_tcp { "TCP" } else { "UDP" });
    let addresses =
        if *host == site.origin.host { vec![site.address] } else { addresses_of(host).await };
    let Some(&ip) = addresses.iter().find(|ip| source_for(**ip).is_some()) else {
        return (
            Verdict::failed(
                format!("this machine finds no way to {host}"),
                "correct `turn_address` or `turn.urls`",
            ),
            None,
        );
    };
    let to = SocketAddr::new(ip, port);
    for _ in 0..ATTEMPTS {
        if let Ok(Some(seen)) = timeout(ANSWER_WITHIN, ask(to, *is_tcp)).await {
            return (Verdict::ok(format!("{to} answers by {by}")), Some(seen));
        }
    }
    let effect = if *is_tcp {
        "calls fail in networks without UDP"
    } else {
        "calls between networks fail or lag"
    };
    let remedy = format!(
        "open {by} port {port} in each firewall and router, and keep `turn_listen` off loopback. If {ip} is \
         a proxy or a tunnel, run `rookery setup --address IP` with the public address of the server"
    );
    (Verdict::failed(format!("{to} does not answer by {by}, so {effect}"), remedy), None)
}

/// Sends one request. Returns the address that the relay has seen.
async fn ask(to: SocketAddr, is_tcp: bool) -> Option<IpAddr> {
    let id = TransactionId::from(rand::rng().random::<u128>());
    let kind = MessageType::from_class_method(MessageClass::Request, BINDING);
    let request = Message::builder(kind, id, MessageWriteVec::new()).finish();
    let mut packet = vec![0; HEADER + usize::from(u16::MAX)];
    let length = if is_tcp {
        let mut stream = TcpStream::connect(to).await.ok()?;
        stream.write_all(&request).await.ok()?;
        stream.read_exact(&mut packet[..HEADER]).await.ok()?;
        let length = HEADER + usize::from(u16::from_be_bytes([packet[2], packet[3]]));
        stream.read_exact(&mut packet[HEADER..length]).await.ok()?;
        length
    } else {
        let socket = UdpSocket::bind(any_for(to.ip())).await.ok()?;
        socket.connect(to).await.ok()?;
        socket.send(&request).await.ok()?;
        socket.recv(&mut packet).await.ok()?
    };
    let answer =
        Message::from_bytes(&packet[..length]).ok().filter(|it| it.transaction_id() == id)?;
    Some(answer.attribute::<XorMappedAddress>().ok()?.addr(id).ip().to_canonical())
}
