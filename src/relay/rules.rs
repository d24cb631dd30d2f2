//! Allocation table: lifetimes, permissions, channels and quotas of TURN.
//!
//! All times count from the start of the relay.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use actors::rate_limit;

use super::peers::{Peers, Reach};

/// Lifetime of an allocation and of a channel without a refresh.
pub(super) const LIFETIME: Duration = Duration::from_secs(600);
/// Lifetime of a permission without a refresh.
const PERMISSION_LIFETIME: Duration = Duration::from_secs(300);
/// Maximum number of permissions, and of channels, of one allocation.
pub(super) const PEERS_MAX: usize = 64;
/// Minimum size at which a packet counts, in bytes, so that the quota also limits their number.
const PACKET_COST_MIN: usize = 256;

/// All allocations of a node. `P` is the port of an allocation, which closes when it is dropped.
pub(super) struct Rules<P> {
    limits: Limits,
    peers: Peers,
    allocations: BTreeMap<Client, Allocation<P>>,
    /// Owners of the relayed addresses.
    owners: BTreeMap<SocketAddr, Client>,
    /// State of the rate limit of each user with recent traffic.
    traffic: BTreeMap<String, Duration>,
}

/// Quotas.
pub(super) struct Limits {
    pub(super) allocations: usize,
    pub(super) allocations_per_user: usize,
    pub(super) user_bytes_per_second: u64,
}

/// Transport and address of a client.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Client {
    Udp(SocketAddr),
    Tcp(SocketAddr),
}

struct Allocation<P> {
    user: String,
    /// Id of the creating request, which a client repeats after a lost response.
    transaction: u128,
    relayed: SocketAddr,
    port: P,
    end: Duration,
    permissions: BTreeMap<IpAddr, (Reach, Duration)>,
    channels: BTreeMap<u16, (SocketAddr, Duration)>,
}

/// Way of a packet from a client.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Route<'a, P> {
    /// Out of this port.
    Network(&'a P),
    /// To another allocation, from this relayed address.
    Internal(SocketAddr),
}

/// Reason to refuse a request or to drop a packet.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Refusal {
    Malformed,
    Unauthenticated,
    StaleNonce,
    ForbiddenPeer,
    NoPermission,
    AllocationMismatch,
    OtherUser,
    Transport,
    Family,
    PeerFamily,
    UserQuota,
    UserRate,
    Capacity,
}

impl Client {
    /// Returns the address as the client knows it. A socket for both families maps IPv4 to IPv6.
    pub(super) fn address(self) -> SocketAddr {
        let (Self::Udp(address) | Self::Tcp(address)) = self;
        SocketAddr::new(address.ip().to_canonical(), address.port())
    }
}

impl<P> Rules<P> {
    pub(super) fn new(limits: Limits, peers: Peers) -> Self {
        let (allocations, owners, traffic) = Default::default();
        Self { limits, peers, allocations, owners, traffic }
    }

    /// Creates an allocation with the relayed address and the port of `open`. Returns the address.
    pub(super) fn allocate(
        &mut self,
        client: Client,
        user: &str,
        transaction: u128,
        now: Duration,
        open: impl FnOnce() -> Option<(SocketAddr, P)>,
    ) -> Result<SocketAddr, Refusal> {
        if let Some(known) = self.allocations.get(&client) {
            let is_repeated = known.transaction == transaction && known.user == user;
            return is_repeated.then_some(known.relayed).ok_or(Refusal::AllocationMismatch);
        }
        let of_user = self.allocations.values().filter(|other| other.user == user);
        if of_user.count() >= self.limits.allocations_per_user {
            return Err(Refusal::UserQuota);
        }
        if self.allocations.len() >= self.limits.allocations {
            return Err(Refusal::Capacity);
        }
        let (relayed, port) = open().ok_or(Refusal::Capacity)?;
        let allocation = Allocation {
            user: user.to_owned(),
            transaction,
            relayed,
            port,
            end: now + LIFETIME,
            permissions: BTreeMap::new(),
            channels: BTreeMap::new(),
        };
        self.allocations.insert(client, allocation);
        self.owners.insert(relayed, client);
        Ok(relayed)
    }

    /// Extends the lifetime of an allocation.
    pub(super) fn refresh(
        &mut self,
        client: Client,
        user: &str,
        now: Duration,
    ) -> Result<(), Refusal> {
        self.owned(client, user)?.end = now + LIFETIME;
        Ok(())
    }

    /// Permits packets from and to all of the peers, or none of them.
    pub(super) fn permit(
        &mut self,
        client: Client,
        user: &str,
        peers: &[IpAddr],
        now: Duration,
    ) -> Result<(), Refusal> {
        let allocation = self.owned(client, user)?;
        let (public, mut permissions) = (allocation.relayed.ip(), allocation.permissions.clone());
        for peer in peers {
            let reach = self.peers.reach(*peer, public).ok_or(Refusal::ForbiddenPeer)?;
            if peer.is_ipv4() != public.is_ipv4() {
                return Err(Refusal::PeerFamily);
            }
            permissions.insert(*peer, (reach, now + PERMISSION_LIFETIME));
            if permissions.len() > PEERS_MAX {
                return Err(Refusal::Capacity);
            }
        }
        self.owned(client, user)?.permissions = permissions;
        Ok(())
    }

    /// Binds a channel number to a peer, and permits the peer.
    pub(super) fn bind(
        &mut self,
        client: Client,
        user: &str,
        channel: u16,
        peer: SocketAddr,
        now: Duration,
    ) -> Result<(), Refusal> {
        let channels = &self.owned(client, user)?.channels;
        let is_taken =
            channels.iter().any(|(number, (bound, _))| (*number == channel) != (*bound == peer));
        if is_taken || !(0x4000..0x8000).contains(&channel) {
            return Err(Refusal::Malformed);
        }
        if channels.len() >= PEERS_MAX && !channels.contains_key(&channel) {
            return Err(Refusal::Capacity);
        }
        self.permit(client, user, &[peer.ip()], now)?;
        self.owned(client, user)?.channels.insert(channel, (peer, now + LIFETIME));
        Ok(())
    }

    /// Returns the peer of a channel.
    pub(super) fn peer_of(&self, client: Client, channel: u16) -> Result<SocketAddr, Refusal> {
        let bound = self.allocations.get(&client).and_then(|known| known.channels.get(&channel));
        bound.map(|(peer, _)| *peer).ok_or(Refusal::NoPermission)
    }

    /// Routes a packet of a client.
    pub(super) fn send(
        &mut self,
        client: Client,
        peer: SocketAddr,
        bytes: usize,
        now: Duration,
    ) -> Result<Route<'_, P>, Refusal> {
        let is_internal = self.owners.contains_key(&peer);
        let (allocation, reach) = self.charge(client, peer, bytes, now)?;
        if is_internal {
            Ok(Route::Internal(allocation.relayed))
        } else if reach.permits_datagram(peer) {
            Ok(Route::Network(&allocation.port))
        } else {
            Err(Refusal::ForbiddenPeer)
        }
    }

    /// Routes a packet of a peer. Returns its client, and the channel of the peer if it has one.
    pub(super) fn receive(
        &mut self,
        relayed: SocketAddr,
        peer: SocketAddr,
        bytes: usize,
        now: Duration,
    ) -> Result<(Client, Option<u16>), Refusal> {
        let client = *self.owners.get(&relayed).ok_or(Refusal::NoPermission)?;
        let (allocation, _) = self.charge(client, peer, bytes, now)?;
        let channel = allocation.channels.iter().find(|(_, (bound, _))| *bound == peer);
        Ok((client, channel.map(|(number, _)| *number)))
    }

    /// Removes the allocation of a client.
    pub(super) fn release(&mut self, client: Client) {
        if let Some(allocation) = self.allocations.remove(&client) {
            self.owners.remove(&allocation.relayed);
        }
    }

    /// Removes everything that has reached the end of its lifetime.
    pub(super) fn expire(&mut self, now: Duration) {
        self.allocations.retain(|_, allocation| {
            allocation.permissions.retain(|_, (_, end)| *end > now);
            allocation.channels.retain(|_, (_, end)| *end > now);
            allocation.end > now
        });
        self.owners.retain(|_, client| self.allocations.contains_key(client));
        self.traffic.retain(|_, free_at| *free_at > now);
    }

    /// Returns whether a client has an allocation.
    pub(super) fn knows(&self, client: Client) -> bool {
        self.allocations.contains_key(&client)
    }

    /// Returns the number of allocations.
    pub(super) fn count(&self) -> usize {
        self.allocations.len()
    }

    fn owned(&mut self, client: Client, user: &str) -> Result<&mut Allocation<P>, Refusal> {
        let allocation = self.allocations.get_mut(&client).ok_or(Refusal::AllocationMismatch)?;
        (allocation.user == user).then_some(allocation).ok_or(Refusal::OtherUser)
    }

    /// Charges a permitted packet to the user of an allocation.
    fn charge(
        &mut self,
        client: Client,
        peer: SocketAddr,
        bytes: usize,
        now: Duration,
    ) -> Result<(&Allocation<P>, Reach), Refusal> {
        let allocation = self.allocations.get(&client).ok_or(Refusal::NoPermission)?;
        let (reach, _) = allocation.permissions.get(&peer.ip()).ok_or(Refusal::NoPermission)?;
        let bytes = bytes.max(PACKET_COST_MIN) as u64;
        let cost = Duration::from_nanos(bytes * 1_000_000_000 / self.limits.user_bytes_per_second);
        let free_at = self.traffic.entry(allocation.user.clone()).or_default();
        let (charged, wait) = rate_limit::charge(*free_at, now, cost, Duration::from_secs(1));
        if !wait.is_zero() {
            return Err(Refusal::UserRate);
        }
        *free_at = charged;
        Ok((allocation, *reach))
    }
}
