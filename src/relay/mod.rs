//! Relay: STUN (RFC 8489) and TURN (RFC 8656) for calls. Clients use UDP, TCP, or TLS on the
//! port of the chat. Peers use UDP.
//!
//! Owns      the port `turn_listen`, one UDP port for each allocation, and one thread.
//! Promises  a datagram without valid credentials leaves no state; each user has a limit of
//!           allocations and of bytes; two clients of this node need no port but `turn_listen`.
//! Never     sends to a private network or to another service of this machine, unless
//!           `turn.allowed_peers` names it.
//! Fails by  dropping packets, as a network does.
//!
//! The crate `turn-types` has the messages and their cryptography. The allocations are kept here: the
//! crates `turn`, `turn-server` and `turn-server-proto` store nonces for unauthenticated sources
//! without a limit, and have no quota for a user.

mod credentials;
mod peers;
mod public_address;
mod rules;
mod server;
mod tcp;
#[cfg(test)]
mod tests;
mod wire;

use std::io;
use std::net::{SocketAddr, TcpListener, UdpSocket};

use tokio::sync::{mpsc, oneshot};

use crate::config::{self, Config};
use crate::http::RelayInbox;

pub use crate::addresses::{is_of_this_machine, is_public};
pub(crate) use credentials::Credentials;

/// Maximum number of encrypted connections that wait for the relay.
const WAITING_MAX: usize = 256;

/// Running relay. Stops when it is dropped.
#[derive(Debug)]
pub struct Relay {
    inbox: RelayInbox,
    _stop: oneshot::Sender<()>,
}

impl Relay {
    /// Opens `listen` for UDP and TCP. A thread of its own serves it, so calls do not wait for shards.
    pub fn start(config: &Config, node: &config::Node, listen: SocketAddr) -> io::Result<Self> {
        let (udp, tcp) = (UdpSocket::bind(listen)?, TcpListener::bind(listen)?);
        udp.set_nonblocking(true)?;
        tcp.set_nonblocking(true)?;
        let (config, node) = (config.clone(), node.clone());
        let (stop, stopped) = oneshot::channel();
        let (inbox, encrypted) = mpsc::channel(WAITING_MAX);
        let serve = async move {
            tokio::select! {
                ended = server::serve(&config, &node, udp, tcp, encrypted) => ended,
                _dropped = stopped => Ok(()),
            }
        };
        std::thread::Builder::new().name("relay".into()).spawn(move || {
            let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
            if let Err(error) = runtime.and_then(|runtime| runtime.block_on(serve)) {
                tracing::error!(%error, "relay for calls failed: restart the node");
            }
        })?;
        Ok(Self { inbox, _stop: stop })
    }

    /// Returns the queue for connections that arrive at the port of the chat.
    #[must_use]
    pub fn inbox(&self) -> RelayInbox {
        self.inbox.clone()
    }
}
