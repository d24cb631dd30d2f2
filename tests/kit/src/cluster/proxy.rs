//! Proxy: TCP proxies between all pairs of nodes, which block, delay or throttle the traffic.
//!
//! The proxies run in user space and need no special rights. After a fault, held bytes continue in
//! order, as after TCP retransmissions.

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use testbase::rng::SimRng;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{mpsc, watch};
use tokio::time::{Instant, sleep_until};

/// Condition of the connection from one node to another.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LinkCondition {
    /// Forwards bytes immediately.
    Clear,
    /// Holds all bytes.
    Cut,
    /// Delays all bytes by this time, and by up to half of it more.
    Distant(Duration),
    /// Carries this many bits per second, for all connections together.
    Thin(u32),
    /// Delays one chunk in this many by a TCP retransmission timeout.
    Lossy(u64),
}

/// Minimum retransmission timeout of TCP.
const SENT_AGAIN: Duration = Duration::from_millis(200);

/// Number of chunks that one connection has on their way.
const CHUNKS_MAX: usize = 256;

/// Direction between two nodes.
#[derive(Clone)]
struct Way {
    condition: watch::Sender<LinkCondition>,
    /// Time until which a thin link is in use.
    busy_until: Arc<Mutex<Instant>>,
}

/// Proxies between all pairs of nodes, by node index.
pub struct Proxy {
    ways: BTreeMap<(usize, usize), Way>,
    /// Address of the proxy from the first node to the second.
    dials: BTreeMap<(usize, usize), SocketAddr>,
}

impl Proxy {
    /// Starts a proxy for each pair of nodes. `targets` are the real addresses of the nodes.
    pub async fn start(targets: &[SocketAddr], seed: u64) -> std::io::Result<Self> {
        let (mut ways, mut dials) = (BTreeMap::new(), BTreeMap::new());
        let indexes = 0..targets.len();
        let pairs = indexes.clone().flat_map(|from| indexes.clone().map(move |to| (from, to)));
        for pair in pairs.filter(|(from, to)| from != to) {
            let condition = watch::Sender::new(LinkCondition::Clear);
            ways.insert(pair, Way { condition, busy_until: Arc::new(Mutex::new(Instant::now())) });
        }
        for &(from, to) in ways.keys() {
            let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?;
            dials.insert((from, to), listener.local_addr()?);
            let (there, back) = (ways[&(from, to)].clone(), ways[&(to, from)].clone());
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
    pub fn dial(&self, from: usize, to: usize) -> SocketAddr {
        self.dials[&(from, to)]
    }

    /// Sets the condition in the direction from one node to another.
    pub fn set(&self, from: usize, to: usize, condition: LinkCondition) {
        self.ways[&(from, to)].condition.send_replace(condition);
    }

    /// Sets the condition between a node and all others, in both directions.
    pub fn set_around(&self, index: usize, condition: LinkCondition) {
        for (from, to) in self.ways.keys() {
            if *from == index || *to == index {
                self.set(*from, *to, condition);
            }
        }
    }

    /// Restores all connections.
    pub fn clear(&self) {
        for way in self.ways.values() {
            way.condition.send_replace(LinkCondition::Clear);
        }
    }
}

async fn accept(listener: TcpListener, target: SocketAddr, there: Way, back: Way, seed: u64) {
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
async fn carry(from: OwnedReadHalf, mut to: OwnedWriteHalf, way: Way, rng: SimRng) {
    let (chunks, mut on_the_way) = mpsc::channel::<(Instant, Vec<u8>)>(CHUNKS_MAX);
    let deliver = async move {
        while let Some((due, chunk)) = on_the_way.recv().await {
            wait_until(due).await;
            if to.write_all(&chunk).await.is_err() {
                return;
            }
        }
    };
    tokio::join!(take(from, chunks, way, rng), deliver);
}

/// Reads chunks, and passes each on with the time of its arrival.
async fn take(
    mut from: OwnedReadHalf,
    chunks: mpsc::Sender<(Instant, Vec<u8>)>,
    way: Way,
    mut rng: SimRng,
) {
    let (mut bytes, mut condition) = (vec![0; 64 * 1024], way.condition.subscribe());
    loop {
        let is_thin = matches!(*condition.borrow(), LinkCondition::Thin(_));
        let most = if is_thin { 4 * 1024 } else { bytes.len() };
        let Ok(count @ 1..) = from.read(&mut bytes[..most]).await else { return };
        let open = condition.wait_for(|it| *it != LinkCondition::Cut).await.map(|it| *it);
        let delay = match open.expect("the way has the sender") {
            LinkCondition::Distant(delay) => delay + delay * rng.below(50) as u32 / 100,
            LinkCondition::Lossy(one_in) if rng.one_in(one_in) => SENT_AGAIN,
            LinkCondition::Thin(bits) => {
                wait_until(way.occupy(Duration::from_secs(8 * count as u64) / bits)).await;
                Duration::ZERO
            }
            LinkCondition::Clear | LinkCondition::Cut | LinkCondition::Lossy(_) => Duration::ZERO,
        };
        if chunks.send((Instant::now() + delay, bytes[..count].to_vec())).await.is_err() {
            return;
        }
    }
}

impl Way {
    /// Uses a thin link after all earlier bytes. Returns the end of the use.
    fn occupy(&self, span: Duration) -> Instant {
        let mut until = self.busy_until.lock().unwrap();
        *until = Instant::now().max(*until) + span;
        *until
    }
}

/// Sleeps only if necessary, because a timer takes at least a millisecond.
async fn wait_until(time: Instant) {
    if time > Instant::now() {
        sleep_until(time).await;
    }
}
