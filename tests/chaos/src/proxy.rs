//! Proxy: TCP proxies between all pairs of nodes, which block or delay the traffic.
//!
//! The proxies run in user space and need no special rights. After a fault, held bytes continue in
//! order, as after TCP retransmissions.

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddr};
use std::time::Duration;

use testbase::rng::SimRng;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;

/// Condition of the connection from one node to another.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum LinkCondition {
    /// Forwards bytes immediately.
    Clear,
    /// Holds all bytes.
    Cut,
    /// Delays each chunk by this time.
    Slow(Duration),
    /// Delays one chunk in this many by a TCP retransmission timeout.
    Lossy(u64),
}

/// Minimum retransmission timeout of TCP.
const SENT_AGAIN: Duration = Duration::from_millis(200);

/// Proxies between all pairs of nodes, by node index.
pub(crate) struct Proxy {
    ways: BTreeMap<(usize, usize), watch::Sender<LinkCondition>>,
    /// Address of the proxy from the first node to the second.
    dials: BTreeMap<(usize, usize), SocketAddr>,
}

impl Proxy {
    /// Starts a proxy for each pair of nodes. `targets` are the real addresses of the nodes.
    pub(crate) async fn start(targets: &[SocketAddr], seed: u64) -> std::io::Result<Self> {
        let (mut ways, mut dials) = (BTreeMap::new(), BTreeMap::new());
        let indexes = 0..targets.len();
        let pairs = indexes.clone().flat_map(|from| indexes.clone().map(move |to| (from, to)));
        for pair in pairs.filter(|(from, to)| from != to) {
            ways.insert(pair, watch::Sender::new(LinkCondition::Clear));
        }
        for &(from, to) in ways.keys() {
            let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?;
            dials.insert((from, to), listener.local_addr()?);
            let there = ways[&(from, to)].subscribe();
            let back = ways[&(to, from)].subscribe();
            tokio::spawn(accept(listener, targets[to], there, back, seed));
        }
        let closed = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?;
        let address = closed.local_addr()?;
        dials.extend(indexes.map(|index| ((index, index), address)));
        tokio::spawn(async move { while closed.accept().await.is_ok() {} });
        Ok(Self { ways, dials })
    }

    /// Returns the address at which `from` connects to `to`.
    ///
    /// The address from a node to itself closes all connections. The node reports this address to
    /// the others, which could otherwise bypass a cut link.
    pub(crate) fn dial(&self, from: usize, to: usize) -> SocketAddr {
        self.dials[&(from, to)]
    }

    /// Sets the condition in the direction from one node to another.
    pub(crate) fn set(&self, from: usize, to: usize, condition: LinkCondition) {
        self.ways[&(from, to)].send_replace(condition);
    }

    /// Sets the condition between a node and all others, in both directions.
    pub(crate) fn set_around(&self, index: usize, condition: LinkCondition) {
        for (from, to) in self.ways.keys() {
            if *from == index || *to == index {
                self.set(*from, *to, condition);
            }
        }
    }

    /// Restores all connections.
    pub(crate) fn clear(&self) {
        for way in self.ways.values() {
            way.send_replace(LinkCondition::Clear);
        }
    }
}

async fn accept(
    listener: TcpListener,
    target: SocketAddr,
    there: watch::Receiver<LinkCondition>,
    back: watch::Receiver<LinkCondition>,
    seed: u64,
) {
    let mut count = seed;
    while let Ok((near, _)) = listener.accept().await {
        let (there, back) = (there.clone(), back.clone());
        count += 2;
        tokio::spawn(async move {
            // Without a connection to the target, the accepted connection closes.
            let Ok(far) = TcpStream::connect(target).await else { return };
            let _both = (near.set_nodelay(true), far.set_nodelay(true));
            let ((near_in, near_out), (far_in, far_out)) = (near.into_split(), far.into_split());
            tokio::select! {
                () = carry(near_in, far_out, there, SimRng::new(count)) => {}
                () = carry(far_in, near_out, back, SimRng::new(count + 1)) => {}
            }
        });
    }
}

/// Forwards bytes in one direction until the connection ends.
async fn carry(
    mut from: OwnedReadHalf,
    mut to: OwnedWriteHalf,
    mut condition: watch::Receiver<LinkCondition>,
    mut rng: SimRng,
) {
    let mut bytes = vec![0; 64 * 1024];
    loop {
        let Ok(count @ 1..) = from.read(&mut bytes).await else { return };
        if condition.wait_for(|condition| *condition != LinkCondition::Cut).await.is_err() {
            return;
        }
        let now = *condition.borrow();
        match now {
            LinkCondition::Slow(delay) => tokio::time::sleep(delay).await,
            LinkCondition::Lossy(one_in) if rng.one_in(one_in) => {
                tokio::time::sleep(SENT_AGAIN).await;
            }
            LinkCondition::Clear | LinkCondition::Cut | LinkCondition::Lossy(_) => {}
        }
        if to.write_all(&bytes[..count]).await.is_err() {
            return;
        }
    }
}
