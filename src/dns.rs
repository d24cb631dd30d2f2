//! DNS: looks names up at the name servers of their zone.
//!
//! The resolver of a machine also reads `/etc/hosts`, and remembers a missing record for up to an
//! hour. So its answer can differ from the one that visitors get.
//!
//! Fails by  asking the resolver, and saying so in the result.

use std::io::{self, ErrorKind};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::time::Duration;

use futures_util::future::{join, join_all, select_ok};
use rand::Rng as _;
use simple_dns::rdata::RData;
use simple_dns::{CLASS, Name, Packet, PacketFlag, Question, RCODE, TYPE};
use tokio::net::{UdpSocket, lookup_host};
use tokio::time::{sleep, timeout};

use crate::addresses::{any_for, is_public};

const PORT: u16 = 53;
/// Time for the answer to one question.
const ANSWER_WITHIN: Duration = Duration::from_secs(3);
/// Time after which the next server is asked, too.
const NEXT_AFTER: Duration = Duration::from_millis(200);
/// Number of datagrams for one question. With fewer servers, each gets several.
const ATTEMPTS: u32 = 6;
/// Maximum number of aliases (CNAME) between a name and its addresses.
const ALIASES_MAX: usize = 4;

/// Result of a lookup.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Records {
    /// Addresses of the name, in ascending order.
    pub addresses: Vec<IpAddr>,
    /// Whether the name servers of the zone have answered, and not the resolver of this machine.
    pub is_authoritative: bool,
}

/// Zone of a name. It also answers for the names below that one.
pub(crate) struct Zone {
    resolvers: Vec<SocketAddr>,
    /// Name servers. Empty if they are unknown.
    servers: Vec<SocketAddr>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Asked {
    Resolver,
    NameServer,
}

/// Records in the answer about one name.
#[derive(Default)]
struct Answer {
    addresses: Vec<IpAddr>,
    alias: Option<String>,
    name_servers: Vec<String>,
}

/// Returns the addresses of a name.
pub async fn look_up(name: &str) -> Records {
    Zone::of(name).await.look_up(name).await
}

impl Zone {
    /// Finds the name servers of a name.
    pub(crate) async fn of(name: &str) -> Self {
        let text = std::fs::read_to_string("/etc/resolv.conf").unwrap_or_default();
        let lines = text.lines().filter_map(|line| line.trim().strip_prefix("nameserver"));
        let addresses = lines.filter_map(|rest| rest.split_whitespace().next()?.parse().ok());
        Self::find(addresses.map(|ip| SocketAddr::new(ip, PORT)).collect(), name).await
    }

    async fn find(resolvers: Vec<SocketAddr>, name: &str) -> Self {
        let Some(servers) = name_servers(&resolvers, name).await else {
            return Self { resolvers: Vec::new(), servers: Vec::new() };
        };
        let mut zone = Self { resolvers, servers };
        // The public zone does not know the names of a private network.
        if zone.authoritative(name).await.is_some_and(|found| found.is_empty())
            && zone.resolved(name).await.into_iter().any(|ip| !is_public(ip) && !ip.is_loopback())
        {
            zone.servers.clear();
        }
        zone
    }

    /// Returns the addresses of a name in this zone.
    pub(crate) async fn look_up(&self, name: &str) -> Records {
        let (mut addresses, is_authoritative) = match self.authoritative(name).await {
            Some(addresses) => (addresses, true),
            None => (self.resolved(name).await, false),
        };
        if addresses.is_empty() && !is_authoritative {
            addresses.extend(lookup_host((name, 0)).await.into_iter().flatten().map(|at| at.ip()));
        }
        addresses.sort_unstable();
        addresses.dedup();
        Records { addresses, is_authoritative }
    }

    async fn authoritative(&self, name: &str) -> Option<Vec<IpAddr>> {
        let mut answer = addresses(&self.servers, name, Asked::NameServer).await?;
        for _ in 0..ALIASES_MAX {
            let Some(alias) = answer.alias.filter(|_| answer.addresses.is_empty()) else {
                return Some(answer.addresses);
            };
            let servers = name_servers(&self.resolvers, &alias).await?;
            answer = addresses(&servers, &alias, Asked::NameServer).await?;
        }
        None
    }

    async fn resolved(&self, name: &str) -> Vec<IpAddr> {
        addresses(&self.resolvers, name, Asked::Resolver).await.unwrap_or_default().addresses
    }
}

/// Returns the name servers of the nearest zone above a name. `None` if no resolver answers.
async fn name_servers(resolvers: &[SocketAddr], name: &str) -> Option<Vec<SocketAddr>> {
    let (mut zone, port) = (name, resolvers.first()?.port());
    while let Some((_, parent)) = zone.split_once('.') {
        let hosts = ask(resolvers, zone, TYPE::NS, Asked::Resolver).await?.name_servers;
        if !hosts.is_empty() {
            let hosts = hosts.iter().take(ATTEMPTS as usize / 2);
            let found = join_all(hosts.map(|it| addresses(resolvers, it, Asked::Resolver))).await;
            let found = found.into_iter().flatten().flat_map(|answer| answer.addresses);
            return Some(found.map(|ip| SocketAddr::new(ip, port)).collect());
        }
        zone = parent;
    }
    Some(Vec::new())
}

async fn addresses(servers: &[SocketAddr], name: &str, asked: Asked) -> Option<Answer> {
    let [v4, v6] = [TYPE::A, TYPE::AAAA].map(|kind| ask(servers, name, kind, asked));
    let (v4, v6) = join(v4, v6).await;
    let mut answer = v4?;
    answer.addresses.extend(v6?.addresses);
    Some(answer)
}

/// Returns the first usable answer of these servers.
async fn ask(servers: &[SocketAddr], name: &str, kind: TYPE, asked: Asked) -> Option<Answer> {
    servers.first()?;
    let attempts = (0..ATTEMPTS).zip(servers.iter().copied().cycle()).map(|(n, server)| {
        Box::pin(async move {
            sleep(NEXT_AFTER * n).await;
            exchange(server, name, kind, asked).await
        })
    });
    let attempts: Vec<_> = attempts.collect();
    timeout(ANSWER_WITHIN, select_ok(attempts)).await.ok()?.ok().map(|(answer, _)| answer)
}

async fn exchange(server: SocketAddr, name: &str, kind: TYPE, asked: Asked) -> io::Result<Answer> {
    let mut query = Packet::new_query(rand::rng().random());
    let qname = Name::new(name).map_err(io::Error::other)?;
    query.questions.push(Question::new(qname, kind.into(), CLASS::IN.into(), false));
    if asked == Asked::Resolver {
        query.set_flags(PacketFlag::RECURSION_DESIRED);
    }
    let (socket, mut datagram) = (UdpSocket::bind(any_for(server.ip())).await?, vec![0; 1_500]);
    socket.connect(server).await?;
    socket.send(&query.build_bytes_vec().map_err(io::Error::other)?).await?;
    let length = socket.recv(&mut datagram).await?;
    let reply = Packet::parse(&datagram[..length]).map_err(io::Error::other)?;
    let is_usable = reply.id() == query.id()
        && matches!(reply.rcode(), RCODE::NoError | RCODE::NameError)
        && !reply.has_flags(PacketFlag::TRUNCATION)
        && (asked == Asked::Resolver || reply.has_flags(PacketFlag::AUTHORITATIVE_ANSWER));
    if is_usable { Ok(Answer::of(&reply, name)) } else { Err(ErrorKind::InvalidData.into()) }
}

impl Answer {
    fn of(reply: &Packet<'_>, name: &str) -> Self {
        let mut answer = Self::default();
        for record in &reply.answers {
            match &record.rdata {
                RData::A(it) => answer.addresses.push(Ipv4Addr::from(it.address).into()),
                RData::AAAA(it) => answer.addresses.push(Ipv6Addr::from(it.address).into()),
                RData::CNAME(it) => answer.alias = Some(it.0.to_string()),
                // For an alias, a resolver names the servers of its target.
                RData::NS(it) if record.name.to_string().eq_ignore_ascii_case(name) => {
                    answer.name_servers.push(it.0.to_string());
                }
                _ => {}
            }
        }
        answer
    }
}

#[cfg(test)]
mod tests {
    use simple_dns::rdata::{CNAME, NS};
    use simple_dns::{QTYPE, ResourceRecord};

    use super::*;

    /// Returns the record of a name. The resolver has outdated ones.
    fn record(name: &str, kind: QTYPE, is_resolver: bool) -> Option<RData<'static>> {
        let address = |ip: [u8; 4]| Some(RData::A(Ipv4Addr::from(ip).into()));
        match (name, kind, is_resolver) {
            ("zone.test" | "dynamic.test" | "lame.test", QTYPE::TYPE(TYPE::NS), true) => {
                Some(RData::NS(NS(Name::new_unchecked("ns.zone.test"))))
            }
            ("alias.zone.test", _, false) => {
                Some(RData::CNAME(CNAME(Name::new_unchecked("home.dynamic.test"))))
            }
            (_, kind, _) if kind != QTYPE::TYPE(TYPE::A) => None,
            ("ns.zone.test", _, true) => address([127, 0, 0, 1]),
            ("inner.zone.test", _, true) => address([10, 0, 0, 1]),
            (_, _, true) => address([11, 0, 0, 1]),
            ("chat.zone.test", _, false) => address([11, 0, 0, 2]),
            ("home.dynamic.test", _, false) => address([11, 0, 0, 3]),
            _ => None,
        }
    }

    /// Answers as resolver and as name server.
    async fn serve(socket: UdpSocket) {
        let mut datagram = [0; 512];
        while let Ok((length, from)) = socket.recv_from(&mut datagram).await {
            let query = Packet::parse(&datagram[..length]).unwrap();
            let Question { qname, qtype, .. } = query.questions[0].clone();
            let (name, mut reply) = (qname.to_string(), Packet::new_reply(query.id()));
            let data = record(&name, qtype, query.has_flags(PacketFlag::RECURSION_DESIRED));
            reply.answers.extend(data.map(|data| ResourceRecord::new(qname, CLASS::IN, 60, data)));
            if !name.ends_with("lame.test") {
                reply.set_flags(PacketFlag::AUTHORITATIVE_ANSWER);
            }
            socket.send_to(&reply.build_bytes_vec().unwrap(), from).await.unwrap();
        }
    }

    #[tokio::test]
    async fn the_zone_decides_unless_it_does_not_answer_or_the_name_is_private() {
        let socket = UdpSocket::bind("127.0.0.1:0").await.unwrap();
        let resolvers = vec![socket.local_addr().unwrap()];
        tokio::spawn(serve(socket));
        for (name, address, is_authoritative) in [
            ("chat.zone.test", Some([11, 0, 0, 2]), true),
            ("alias.zone.test", Some([11, 0, 0, 3]), true),
            ("deleted.zone.test", None, true),
            ("inner.zone.test", Some([10, 0, 0, 1]), false),
            ("chat.lame.test", Some([11, 0, 0, 1]), false),
            ("chat.unknown.test", Some([11, 0, 0, 1]), false),
        ] {
            let found = Zone::find(resolvers.clone(), name).await.look_up(name).await;
            let addresses = address.into_iter().map(IpAddr::from).collect();
            assert_eq!(found, Records { addresses, is_authoritative }, "{name}");
        }
    }
}
