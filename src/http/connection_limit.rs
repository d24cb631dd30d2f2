//! Connection limit: connections of a listener, and the share of each client address.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use socket2::SockRef;
use tokio::net::TcpStream;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use super::proxies::{TrustedProxies, remote_address};
use crate::shares::{Place, Shares};
use crate::traffic_metrics;

/// Minimum share of an address, in connections: enough for several browsers.
const SHARE_MIN: usize = 64;
/// Answer to a connection above the share of its address.
const SURPLUS: &[u8] = b"HTTP/1.1 429 Too Many Requests\r\nRetry-After: 5\r\nConnection: close\r\n\
    Content-Type: application/problem+json\r\n\r\n\
    {\"type\":\"about:blank\",\"title\":\"Too Many Requests\",\"status\":429,\
    \"detail\":\"too many connections from this address; close unused ones\",\
    \"code\":\"rate_limited\",\"limit\":\"address_connections\",\"retry\":true,\"retry_after_ms\":5000}";

/// Connection slots, shared by all listeners of one kind.
#[derive(Debug, Clone)]
pub struct ConnectionLimit {
    slots: Arc<Semaphore>,
    addresses: Arc<Shares<IpAddr>>,
}

/// Request extension: the connection's slot among `connections_max`. A WebSocket keeps the slot
/// until it closes.
#[derive(Debug, Clone)]
pub(crate) struct ConnectionPermit(
    #[expect(dead_code, reason = "held, not read")] Arc<OwnedSemaphorePermit>,
);

/// An address has used up its share of the connections.
pub(super) struct ShareUsed;

impl ConnectionLimit {
    /// Creates slots for `connections_max` simultaneous connections. One address gets half of them
    /// for HTTP. WebSockets count for their accounts instead.
    #[must_use]
    pub fn new(connections_max: u32) -> Self {
        let all = connections_max as usize;
        Self {
            slots: Arc::new(Semaphore::new(all)),
            addresses: Shares::new(SHARE_MIN.max(all / 2)),
        }
    }

    /// Takes a slot, if one is free.
    pub(super) fn take(&self) -> Option<ConnectionPermit> {
        let slot = Arc::clone(&self.slots).try_acquire_owned().ok()?;
        Some(ConnectionPermit(Arc::new(slot)))
    }

    /// Counts a connection for its address. Proxies connect for many clients, and need no place.
    pub(super) fn take_share(
        &self,
        peer: SocketAddr,
        proxies: &TrustedProxies,
    ) -> Result<Option<Place<IpAddr>>, ShareUsed> {
        let address = remote_address(peer).filter(|_| !proxies.trusts(peer.ip()));
        address.map(|address| self.addresses.take(address).ok_or(ShareUsed)).transpose()
    }
}

/// Answers a connection above the share of its address, without waiting for the client.
pub(super) fn refuse_surplus(stream: &TcpStream) {
    traffic_metrics::limit_reached("address_connections");
    let _closed_in_any_case = SockRef::from(stream).send(SURPLUS);
}
