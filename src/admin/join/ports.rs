//! Ports: the ports of a node, and the test whether another machine reaches them.

use std::fmt;
use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::time::Duration;

use futures_util::future::join_all;
use serde::{Deserialize, Serialize};
use tokio::net::{TcpStream, UdpSocket, lookup_host};
use tokio::time::timeout;

use crate::config::{Node, host_of, port_of_url};

/// Time in which an open port answers.
const ANSWER_WITHIN: Duration = Duration::from_secs(4);
/// Time after which a datagram is sent again.
const AGAIN_AFTER: Duration = Duration::from_millis(500);
/// Binding request of STUN (RFC 8489, section 5).
const BINDING: &[u8; 20] = b"\x00\x01\x00\x00\x21\x12\xa4\x42rookery port";

/// Port of a machine.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Port {
    /// Use of the port, such as "the chat".
    pub purpose: String,
    /// `host:port`.
    pub address: String,
    /// Whether the port takes datagrams. It must then answer STUN.
    pub is_udp: bool,
}

impl Port {
    /// Returns the ports of a node, as other machines reach them.
    #[must_use]
    pub fn all_of(node: &Node) -> Vec<Self> {
        let at = |port: u16| format!("{}:{port}", host_of(&node.cluster_dial));
        let port =
            |purpose: &str, address, is_udp| Self { purpose: purpose.into(), address, is_udp };
        let mut all = vec![
            port("the chat", at(port_of_url(&node.url)), false),
            port("links between nodes", node.cluster_dial.clone(), false),
        ];
        all.extend(node.media.iter().map(|it| port("files between nodes", it.dial.clone(), false)));
        if let Some(turn) = node.turn_listen {
            all.extend([false, true].map(|is_udp| port("calls", at(turn.port()), is_udp)));
        }
        all
    }

    /// Returns the ports that this machine cannot reach.
    pub async fn closed(ports: &[Self]) -> Vec<Self> {
        let results = join_all(ports.iter().map(|port| timeout(ANSWER_WITHIN, port.reach()))).await;
        let all = ports.iter().zip(results);
        all.filter(|(_, result)| !matches!(result, Ok(Ok(()))))
            .map(|(port, _)| port.clone())
            .collect()
    }

    async fn reach(&self) -> io::Result<()> {
        if !self.is_udp {
            return TcpStream::connect(&self.address).await.map(drop);
        }
        let to = lookup_host(&self.address).await?.next().ok_or(io::ErrorKind::NotFound)?;
        let any: IpAddr =
            if to.is_ipv4() { Ipv4Addr::UNSPECIFIED.into() } else { Ipv6Addr::UNSPECIFIED.into() };
        let socket = UdpSocket::bind((any, 0)).await?;
        socket.connect(to).await?;
        loop {
            socket.send(BINDING).await?;
            if let Ok(answer) = timeout(AGAIN_AFTER, socket.recv(&mut [0; 256])).await {
                return answer.map(drop);
            }
        }
    }
}

impl fmt::Display for Port {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let protocol = if self.is_udp { "UDP" } else { "TCP" };
        write!(f, "{} ({protocol}, for {})", self.address, self.purpose)
    }
}
