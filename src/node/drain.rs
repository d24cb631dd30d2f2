//! Graceful drain: moves load balancers, shard leaderships and clients to the other nodes, before
//! this node stops or when an operator asks for it. An unfit node moves its clients in the same way.
//!
//! Promises  clients are accepted until they are told to leave; they leave at a rate that the other
//!           nodes accept. `drain_timeout_s` limits the whole drain.
//! Fails by  closing the remaining connections when the node stops. Clients then reconnect with a
//!           random backoff.

use std::collections::VecDeque;
use std::io;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use actors::clock;
use actors::ids::millis;
use actors::node as chat;
use actors::router::{Peer, Router};
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio::time::{sleep, timeout};

use super::status::View;
use crate::admin::{Drain, StopInProgress};
use crate::config::Config;
use crate::gateway::ConnectionRegistry;
use crate::http::ListenerStage;

/// Time between two checks of a condition.
const POLL: Duration = Duration::from_millis(20);
/// Time in which the upgrades of the last accepted sockets end.
const UPGRADES_WITHIN: Duration = Duration::from_secs(1);
/// Time within which the clients of an unfit node leave, however many they are.
const UNFIT_WITHIN: Duration = Duration::from_secs(10);
/// Time after which an unfit node sends away the clients that have come meanwhile.
const UNFIT_EVERY: Duration = Duration::from_secs(1);

/// Drain of this node.
pub(super) struct NodeDrain {
    /// Limit for the whole drain.
    timeout: Duration,
    /// Time in which load balancers notice it.
    notice: Duration,
    sockets_per_second: u32,
    router: Router,
    workers: chat::Workers,
    registry: Arc<ConnectionRegistry>,
    view: Arc<View>,
    /// Stage of the client listener.
    listener: watch::Sender<ListenerStage>,
    progress: Mutex<Progress>,
}

enum Progress {
    Serving,
    /// Steps of the drain. They are over when the node is empty.
    Draining(JoinHandle<()>),
    Stopping,
}

impl NodeDrain {
    /// Creates the drain of a running node, with the receiver for its client listener.
    pub(super) fn new(
        config: &Config,
        node: &chat::Node,
        registry: &Arc<ConnectionRegistry>,
        view: &Arc<View>,
    ) -> (Arc<Self>, watch::Receiver<ListenerStage>) {
        let (listener, listening) = watch::channel(ListenerStage::Open);
        let draining = Self {
            timeout: config.process.drain_timeout,
            notice: config.process.drain_notice,
            sockets_per_second: config.limits.sockets_per_second,
            router: node.router().clone(),
            workers: node.workers().clone(),
            registry: Arc::clone(registry),
            view: Arc::clone(view),
            listener,
            progress: Mutex::new(Progress::Serving),
        };
        (Arc::new(draining), listening)
    }

    /// Drains the node, if nobody has done it before. Then closes the client listener and waits for
    /// the `servers`.
    pub(super) async fn finish(self: &Arc<Self>, servers: &mut [JoinHandle<io::Result<()>>]) {
        let end = clock::monotonic() + self.timeout;
        let left = || end.saturating_duration_since(clock::monotonic());
        let before = std::mem::replace(&mut *self.progress(), Progress::Stopping);
        let steps = match before {
            Progress::Draining(steps) => steps,
            Progress::Serving | Progress::Stopping => tokio::spawn(Arc::clone(self).empty()),
        };
        let _its_own_limits_end_it = timeout(left(), steps).await;
        self.listener.send_replace(ListenerStage::Closed);
        let answered = async {
            for server in servers {
                let _ended = server.await;
            }
        };
        if timeout(left(), answered).await.is_err() {
            tracing::warn!("drain timeout: aborting the remaining HTTP requests");
        }
    }

    /// Sends the clients away while the fitness of this node demands it. Never returns.
    ///
    /// New sockets are accepted, because `hello` may be their only way to another address.
    pub(super) async fn follow_fitness(self: Arc<Self>) {
        let mut reports = self.router.watch_fitness();
        while reports.changed().await.is_ok() {
            let is_serving = matches!(*self.progress(), Progress::Serving);
            if is_serving
                && self.view.yields_clients(self.router.me())
                && self.registry.sockets() > 0
            {
                self.say_farewell(UNFIT_WITHIN);
                sleep(UNFIT_EVERY).await;
            }
        }
    }

    /// Returns whether a drain has taken all its steps.
    pub(super) fn is_over(&self) -> bool {
        matches!(&*self.progress(), Progress::Draining(steps) if steps.is_finished())
    }

    fn progress(&self) -> MutexGuard<'_, Progress> {
        self.progress.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Moves everything to the other nodes.
    async fn empty(self: Arc<Self>) {
        let end = clock::monotonic() + self.timeout;
        let left = || end.saturating_duration_since(clock::monotonic());
        // `readyz` answers 503 from here on.
        self.router.set_draining(true);
        self.router.announce();
        self.listener.send_replace(ListenerStage::Leaving);
        let notice = if self.view.is_probed() { self.notice } else { Duration::ZERO };
        let notice = notice.min(left() / 2);
        tracing::info!(notice_s = notice.as_secs_f32(), "node draining");
        let hand_over = self.workers.hand_over(&self.router, left() / 2);
        tokio::select! {
            // The nodes of a whole cluster often stop together. Then nothing can take over.
            biased;
            () = all_others_stopping(&self.router) => {
                tracing::info!("no other node stays: shard leaderships not transferred");
            }
            _ = async { tokio::join!(sleep(notice), hand_over) } => {}
        }
        self.send_away(left()).await;
        let gone = async {
            while self.registry.sockets() > 0 {
                sleep(POLL).await;
            }
        };
        if timeout(left(), gone).await.is_err() {
            let sockets = self.registry.sockets();
            tracing::warn!(sockets, "drain timeout: some clients have not left");
        }
    }

    /// Accepts no further sockets, and tells the clients of all others when and where to reconnect.
    async fn send_away(&self, left: Duration) {
        self.registry.set_draining(true);
        let upgraded = async {
            while self.registry.upgrading() > 0 {
                sleep(POLL).await;
            }
        };
        let _upgrades_ended = timeout(UPGRADES_WITHIN.min(left), upgraded).await;
        self.say_farewell(left);
    }

    /// Sends `goaway` to all clients that have not got it, with waits that end within `left`.
    fn say_farewell(&self, left: Duration) {
        let (sockets, elsewhere) = (self.registry.sockets(), self.view.elsewhere());
        let spread = spread(sockets, elsewhere.len(), self.sockets_per_second, left);
        tracing::info!(sockets, spread_s = spread.as_secs_f32(), "sending clients to other nodes");
        let interval = spread / number(sockets).max(1);
        let mut wait = Duration::ZERO;
        let mut places = elsewhere.iter().cycle();
        self.router.drain_sessions(|| {
            wait += interval;
            (millis(wait), places.next().cloned())
        });
    }
}

impl Drain for NodeDrain {
    fn begin(self: Arc<Self>) {
        let mut progress = self.progress();
        if matches!(*progress, Progress::Serving) {
            *progress = Progress::Draining(tokio::spawn(Arc::clone(&self).empty()));
        }
    }

    fn undo(&self) -> Result<(), StopInProgress> {
        let mut progress = self.progress();
        match &*progress {
            Progress::Draining(steps) => steps.abort(),
            Progress::Serving => return Ok(()),
            Progress::Stopping => return Err(StopInProgress),
        }
        *progress = Progress::Serving;
        self.registry.set_draining(false);
        self.router.set_draining(false);
        self.workers.take_back();
        self.router.announce();
        self.listener.send_replace(ListenerStage::Open);
        tracing::info!("drain ended: the node accepts clients again");
        Ok(())
    }
}

/// Returns the time over which clients reconnect to `others` nodes. The clients use half of the rate
/// at which those nodes accept sockets, but leave before the drain ends.
fn spread(sockets: usize, others: usize, per_second: u32, left: Duration) -> Duration {
    let accepted_per_second = per_second.saturating_mul(number(others).max(1));
    let time = Duration::from_secs(2) * number(sockets) / accepted_per_second.max(1);
    time.min(left * 3 / 4)
}

fn number(count: usize) -> u32 {
    u32::try_from(count).unwrap_or(u32::MAX)
}

/// Waits until every other node is down or draining.
async fn all_others_stopping(router: &Router) {
    let stops = |peer: &Peer| !peer.up || peer.beat.as_ref().is_some_and(|beat| beat.draining);
    while !router.peers().values().all(stops) {
        sleep(POLL).await;
    }
}

/// Recent requests of `readyz`, to find out whether a load balancer uses it.
#[derive(Debug, Default)]
pub(super) struct Probes {
    last: Option<Instant>,
    /// Times between successive requests.
    gaps: VecDeque<Duration>,
}

impl Probes {
    /// Longest interval of a load balancer's health check.
    const INTERVAL_MAX: Duration = Duration::from_secs(60);
    /// Number of intervals that are remembered: several load balancers may ask in turn.
    const GAPS_MAX: usize = 8;

    /// Records a request.
    pub(super) fn asked(&mut self, now: Instant) {
        let gap = self.last.replace(now).map(|last| now.saturating_duration_since(last));
        match gap {
            Some(gap) if gap <= Self::INTERVAL_MAX => self.gaps.push_back(gap),
            _ => self.gaps.clear(),
        }
        if self.gaps.len() > Self::GAPS_MAX {
            self.gaps.pop_front();
        }
    }

    /// Returns whether requests still arrive at regular intervals. Scripts that wait for the start
    /// of a node ask often, and then no more.
    pub(super) fn are_regular(&self, now: Instant) -> bool {
        let silence = self.last.map(|last| now.saturating_duration_since(last));
        self.gaps
            .iter()
            .max()
            .zip(silence)
            .is_some_and(|(longest, silence)| silence <= *longest * 2)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    #[test]
    fn clients_leave_at_half_the_rate_that_the_other_nodes_accept() {
        assert_eq!(spread(20_000, 2, 2_000, 25 * SECOND), 10 * SECOND);
        assert_eq!(spread(20_000, 1, 2_000, 24 * SECOND), 18 * SECOND, "the time is limited");
        assert!(spread(3, 2, 2_000, 25 * SECOND) < SECOND / 100);
        assert_eq!(spread(0, 0, 2_000, 25 * SECOND), Duration::ZERO);
    }

    #[test]
    fn only_regular_health_checks_count_as_a_load_balancer() {
        let start = clock::monotonic();
        let at = |ms: u64| start + Duration::from_millis(ms);
        let after = |times: &[u64]| {
            let mut probes = Probes::default();
            times.iter().for_each(|ms| probes.asked(at(*ms)));
            probes
        };
        assert!(!after(&[]).are_regular(at(1)));
        assert!(!after(&[0]).are_regular(at(1)), "one request shows no interval");
        let balancer = after(&[0, 10_000, 20_000]);
        assert!(balancer.are_regular(at(29_000)) && !balancer.are_regular(at(41_000)));
        let two_balancers = after(&[0, 100, 10_000, 10_100, 20_000, 20_100]);
        assert!(two_balancers.are_regular(at(29_000)));
        let script = after(&[0, 20, 40, 60, 80]);
        assert!(!script.are_regular(at(200)), "the script has ended");
        let person = after(&[0, 3_600_000]);
        assert!(!person.are_regular(at(3_600_001)));
    }
}
