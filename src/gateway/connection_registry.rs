//! Connection registry: counts all connections of this node, and triggers their timeouts.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::Wake;
use std::time::{Duration, Instant};

use actors::clock;
use actors::ids::{SessionId, Timestamp, UserId, millis};
use ractor::{Actor, ActorProcessingErr, ActorRef};
use tokio::sync::Notify;

use super::Limits;
use super::in_flight::Bucket;
use super::load_limit::LoadLimit;
use super::read_throttle::Traffic;
use super::shared_rates::{Cost, SharedRates};
use super::wire::{Error, Request};
use super::work_queue::{KINDS, WorkQueue};

/// Interval between two checks of all connections.
const SWEEP: Duration = Duration::from_millis(200);

/// Messages of the actor `Sessions`.
#[derive(Debug)]
pub enum Msg {
    /// Time for the next check of all connections.
    SweepDue,
}

impl ractor::Message for Msg {}

/// Actor that triggers timeouts. All state is in `ConnectionRegistry`, so a restart loses nothing.
#[derive(Debug)]
pub(crate) struct Sessions;

impl Actor for Sessions {
    type Msg = Msg;
    type State = Arc<ConnectionRegistry>;
    type Arguments = Arc<ConnectionRegistry>;

    async fn pre_start(
        &self,
        myself: ActorRef<Msg>,
        registry: Arc<ConnectionRegistry>,
    ) -> Result<Arc<ConnectionRegistry>, ActorProcessingErr> {
        myself.send_after(SWEEP, || Msg::SweepDue);
        Ok(registry)
    }

    async fn handle(
        &self,
        myself: ActorRef<Msg>,
        msg: Msg,
        registry: &mut Arc<ConnectionRegistry>,
    ) -> Result<(), ActorProcessingErr> {
        match msg {
            Msg::SweepDue => {
                registry.sweep();
                // An interval timer would send missed ticks in a burst.
                myself.send_after(clock::until_multiple(SWEEP), || Msg::SweepDue);
            }
        }
        Ok(())
    }
}

/// Registry of all connections of this node.
#[derive(Debug)]
pub struct ConnectionRegistry {
    started: Instant,
    /// Wall clock time at `started`, in milliseconds since the Unix epoch.
    epoch_ms: AtomicU64,
    /// Number of connections, including those that are still being upgraded.
    slots: AtomicUsize,
    draining: AtomicBool,
    /// Client addresses of the nodes that are up, this one first.
    nodes: Mutex<Arc<[Arc<str>]>>,
    /// Messages in flight of all connections.
    pub(super) load_limit: Arc<LoadLimit>,
    /// Deferred work of all connections.
    pub(super) work_queue: Arc<WorkQueue>,
    crashed: AtomicU64,
    sockets: Mutex<BTreeMap<SessionId, Arc<Pulse>>>,
    /// Time before which no timer of a connection expires, in milliseconds since `started`.
    first_due_ms: Arc<AtomicU64>,
    /// Number of connections of each user.
    users: Mutex<BTreeMap<UserId, usize>>,
    rates: Mutex<SharedRates>,
    /// Rate limiter for new connections.
    coming: Mutex<Bucket>,
    /// Number of unauthenticated connections for each address.
    unauthenticated: Mutex<BTreeMap<IpAddr, usize>>,
}

/// Timer of one connection.
#[derive(Debug)]
pub(super) struct Pulse {
    /// Time of the next check, in milliseconds since the start of the gateway.
    due_ms: AtomicU64,
    /// See `ConnectionRegistry::first_due_ms`.
    first_due_ms: Arc<AtomicU64>,
    notify: Notify,
}

impl Pulse {
    /// Sets the time of the next check, counted from the start of the gateway.
    pub(super) fn set_due(&self, due: Duration) {
        // In this order, a check of all timers sees either the new time or the lowered first one.
        self.due_ms.store(millis(due), Ordering::SeqCst);
        self.first_due_ms.fetch_min(millis(due), Ordering::SeqCst);
    }

    /// Wakes the connection if its time has come. Returns that time.
    fn trigger(&self, now_ms: u64) -> u64 {
        let due_ms = self.due_ms.load(Ordering::SeqCst);
        if due_ms <= now_ms {
            self.notify.notify_one();
        }
        due_ms
    }

    /// Waits for the next check.
    pub(super) async fn check_due(&self) {
        self.notify.notified().await;
    }
}

impl Wake for Pulse {
    fn wake(self: Arc<Self>) {
        self.notify.notify_one();
    }
}

/// Reserved connection of this node. Released when dropped.
#[derive(Debug)]
pub struct ConnectionSlot {
    registry: Arc<ConnectionRegistry>,
    unauthenticated: Option<UnauthenticatedSocket>,
}

impl ConnectionSlot {
    /// Marks the connection as authenticated.
    pub(super) fn is_known(&mut self) {
        self.unauthenticated = None;
    }
}

impl Drop for ConnectionSlot {
    fn drop(&mut self) {
        self.registry.slots.fetch_sub(1, Ordering::Relaxed);
    }
}

/// Reserved unauthenticated connection of an address. Released when dropped.
#[derive(Debug)]
struct UnauthenticatedSocket(Arc<ConnectionRegistry>, IpAddr);

impl Drop for UnauthenticatedSocket {
    fn drop(&mut self) {
        let mut unauthenticated = lock(&self.0.unauthenticated);
        if let Some(sockets) = unauthenticated.get_mut(&self.1) {
            *sockets -= 1;
            if *sockets == 0 {
                unauthenticated.remove(&self.1);
            }
        }
    }
}

/// Reason why the node accepts no further connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(crate) enum ConnectionRefused {
    /// The node has the maximum number of connections, or shuts down. Try another node.
    #[error("this node accepts no more connections; try another node")]
    Full,
    /// Too many new connections. Try again after this time.
    #[error("too many new connections; try again later")]
    TooFast(Duration),
    /// Too many unauthenticated connections from this address. Authenticate those first.
    #[error("too many unauthenticated connections from this address; authenticate them first")]
    Unauthenticated,
}

impl ConnectionRefused {
    /// Returns the label of this reason in metrics.
    pub(super) const fn label(self) -> &'static str {
        match self {
            Self::Full => "full",
            Self::TooFast(_) => "too_fast",
            Self::Unauthenticated => "strangers",
        }
    }
}

/// Reserved connection of a user. Released when dropped.
#[derive(Debug)]
pub(super) struct UserSlot {
    registry: Arc<ConnectionRegistry>,
    user: UserId,
}

impl UserSlot {
    /// Charges received frames to the account. Returns the pause before the next one is read.
    pub(super) fn charge(&self, traffic: Traffic, limits: &Limits, now: Duration) -> Duration {
        lock(&self.registry.rates).traffic(&self.user, traffic, limits, now)
    }

    /// Returns a request if the rates of the whole account permit it.
    pub(super) fn admit(
        &self,
        request: Request,
        limits: &Limits,
        now: Duration,
    ) -> Result<Request, Error> {
        if let Some(cost) = Cost::of(&request, limits) {
            lock(&self.registry.rates).request(&self.user, cost, now)?;
        }
        Ok(request)
    }
}

impl Drop for UserSlot {
    fn drop(&mut self) {
        let mut users = lock(&self.registry.users);
        if let Some(sockets) = users.get_mut(&self.user) {
            *sockets -= 1;
            if *sockets == 0 {
                users.remove(&self.user);
            }
        }
    }
}

impl ConnectionRegistry {
    /// Creates an empty registry. `started` is the start of the gateway.
    #[must_use]
    pub fn new(started: Instant) -> Arc<Self> {
        let registry = Self {
            started,
            epoch_ms: AtomicU64::new(0),
            slots: AtomicUsize::new(0),
            draining: AtomicBool::new(false),
            nodes: Mutex::new(Arc::new([])),
            load_limit: Arc::default(),
            work_queue: Arc::default(),
            crashed: AtomicU64::new(0),
            sockets: Mutex::default(),
            first_due_ms: Arc::default(),
            users: Mutex::default(),
            rates: Mutex::default(),
            coming: Mutex::default(),
            unauthenticated: Mutex::default(),
        };
        registry.set_clock(clock::wall());
        Arc::new(registry)
    }

    /// Sets the present wall clock time. Between two calls it follows the monotonic clock, so that
    /// reading it is cheap.
    pub fn set_clock(&self, now: Timestamp) {
        let running_ms = millis(clock::monotonic().saturating_duration_since(self.started));
        self.epoch_ms.store(now.0.saturating_sub(running_ms), Ordering::Relaxed);
    }

    /// Sets the client addresses of the nodes that are up, this one first.
    pub(crate) fn set_nodes(&self, urls: Vec<Arc<str>>) {
        let mut nodes = lock(&self.nodes);
        if **nodes != *urls {
            *nodes = urls.into();
        }
    }

    /// Returns the client addresses of the nodes that are up.
    pub(super) fn nodes(&self) -> Arc<[Arc<str>]> {
        Arc::clone(&lock(&self.nodes))
    }

    /// Returns the wall clock time at this time since the start of the gateway.
    pub(super) fn wall(&self, running: Duration) -> Timestamp {
        Timestamp(self.epoch_ms.load(Ordering::Relaxed).saturating_add(millis(running)))
    }

    /// Returns the number of open connections.
    #[must_use]
    pub fn sockets(&self) -> usize {
        lock(&self.sockets).len()
    }

    /// Returns the number of connections that ended by a panic.
    #[must_use]
    pub fn crashed(&self) -> u64 {
        self.crashed.load(Ordering::Relaxed)
    }

    /// Returns the number of connections of a user to this node.
    #[must_use]
    pub fn sockets_of(&self, user: &UserId) -> usize {
        lock(&self.users).get(user).copied().unwrap_or_default()
    }

    /// Returns the number of connections that are still being upgraded to a WebSocket.
    #[must_use]
    pub(crate) fn upgrading(&self) -> usize {
        self.slots.load(Ordering::Relaxed).saturating_sub(self.sockets())
    }

    /// Sets whether all new connections are refused.
    pub(crate) fn set_draining(&self, is_draining: bool) {
        self.draining.store(is_draining, Ordering::Relaxed);
    }

    /// Reserves a connection for a client at this address.
    pub(crate) fn take_slot(
        self: &Arc<Self>,
        limits: &Limits,
        from: Option<IpAddr>,
        now: Duration,
    ) -> Result<ConnectionSlot, ConnectionRefused> {
        if self.draining.load(Ordering::Relaxed) {
            return Err(ConnectionRefused::Full);
        }
        let unauthenticated =
            from.map(|from| self.take_unauthenticated(from, limits)).transpose()?.flatten();
        if self.slots.fetch_add(1, Ordering::Relaxed) >= limits.sockets_max {
            self.slots.fetch_sub(1, Ordering::Relaxed);
            return Err(ConnectionRefused::Full);
        }
        let slot = ConnectionSlot { registry: Arc::clone(self), unauthenticated };
        if let Some(UnauthenticatedSocket(_, from)) = &slot.unauthenticated {
            lock(&self.rates).connection(*from, limits, now).map_err(ConnectionRefused::TooFast)?;
        }
        let (rate, burst) = (limits.sockets_per_second, limits.sockets_burst);
        lock(&self.coming).take(10, rate, burst, now).map_err(ConnectionRefused::TooFast)?;
        Ok(slot)
    }

    /// Reserves an unauthenticated connection. Loopback addresses are exempt, because a proxy on
    /// this machine connects for many clients.
    fn take_unauthenticated(
        self: &Arc<Self>,
        from: IpAddr,
        limits: &Limits,
    ) -> Result<Option<UnauthenticatedSocket>, ConnectionRefused> {
        let from = network(from);
        if from.is_loopback() {
            return Ok(None);
        }
        let mut unauthenticated = lock(&self.unauthenticated);
        let sockets = unauthenticated.get(&from).copied().unwrap_or_default();
        if sockets >= limits.strangers_per_address_max {
            return Err(ConnectionRefused::Unauthenticated);
        }
        unauthenticated.insert(from, sockets + 1);
        Ok(Some(UnauthenticatedSocket(Arc::clone(self), from)))
    }

    /// Reserves a connection of this user; `None` at the limit.
    pub(super) fn take_user_slot(self: &Arc<Self>, user: &UserId, max: usize) -> Option<UserSlot> {
        let mut users = lock(&self.users);
        let sockets = users.entry(user.clone()).or_default();
        if *sockets >= max {
            return None;
        }
        *sockets += 1;
        Some(UserSlot { registry: Arc::clone(self), user: user.clone() })
    }

    /// Adds a connection.
    pub(super) fn enter(&self, id: SessionId) -> Arc<Pulse> {
        let (due_ms, first_due_ms) = (AtomicU64::new(u64::MAX), Arc::clone(&self.first_due_ms));
        let pulse = Arc::new(Pulse { due_ms, first_due_ms, notify: Notify::new() });
        metrics::counter!("rookery_sockets_opened_total").increment(1);
        lock(&self.sockets).insert(id, Arc::clone(&pulse));
        pulse
    }

    /// Removes a connection. Counts it as crashed if its task panics.
    pub(super) fn leave(&self, id: SessionId) {
        lock(&self.sockets).remove(&id);
        if std::thread::panicking() {
            self.crashed.fetch_add(1, Ordering::Relaxed);
        }
    }

    /// Triggers a check of each connection whose time has come, and updates the metrics.
    pub fn sweep(&self) {
        let now_ms = millis(clock::monotonic().saturating_duration_since(self.started));
        lock(&self.rates).forget_unused(Duration::from_millis(now_ms));
        let sockets = lock(&self.sockets);
        if self.first_due_ms.load(Ordering::SeqCst) <= now_ms {
            self.first_due_ms.store(u64::MAX, Ordering::SeqCst);
            let first = sockets.values().map(|pulse| pulse.trigger(now_ms)).min();
            self.first_due_ms.fetch_min(first.unwrap_or(u64::MAX), Ordering::SeqCst);
        }
        let number = |number: usize| u32::try_from(number).unwrap_or(u32::MAX);
        metrics::gauge!("rookery_sessions").set(number(sockets.len()));
        let figures = self.load_limit.figures();
        metrics::gauge!("rookery_sends_in_flight").set(number(figures.in_flight));
        metrics::gauge!("rookery_sends_without_place").set(number(figures.without_slot));
        metrics::counter!("rookery_sends_turned_away_total").absolute(figures.turned_away);
        for (work, label) in KINDS {
            let waiting = number(self.work_queue.waiting(work));
            metrics::gauge!("rookery_sessions_waiting", "work" => label).set(waiting);
        }
    }
}

/// Returns the part of an address that identifies a client. For IPv6, the first 64 bits: one
/// customer usually has all addresses with the same prefix.
fn network(address: IpAddr) -> IpAddr {
    match address.to_canonical() {
        IpAddr::V6(v6) if !v6.is_loopback() => {
            let kept = u128::MAX << 64;
            IpAddr::V6((v6.to_bits() & kept).into())
        }
        other => other,
    }
}

/// Locks a map, also after a panic of another thread: each change is one call and leaves the map
/// intact.
fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
