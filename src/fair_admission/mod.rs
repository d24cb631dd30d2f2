//! Fair admission: limits the work that each account has in flight on this node.
//!
//! Owns      a window for each account that has lately sent, and the measurement of the workers'
//!           delay.
//! Promises  an account that floods waits itself. An account that is alone has a window that fills
//!           a distant link.
//! Never     refuses a request of a socket. The socket is read later, and TCP holds the client
//!           back.
//! Fails by  nothing: a dropped ticket returns its cost.
//!
//! Rates do not protect others, because a permitted burst fills the queues of workers and links.
//! Their length follows from the bytes in flight. `rules` has the window and its limits, and
//! `queue_delay` adapts them to the machine.

mod queue_delay;
mod rules;

use std::collections::HashMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use actors::clock;
use actors::ids::UserId;
use tokio::runtime::Handle;
use tokio::sync::Notify;
use tokio::time::{sleep, timeout};

use queue_delay::QueueDelay;
pub(crate) use rules::Cost;
use rules::{Account, OTHERS_FOR, Share, Weight};

/// Longest wait for room in a window. Requests that take longer wait for a leader, and load
/// nothing.
pub(crate) const STALL: Duration = Duration::from_millis(500);

/// Windows of all accounts on one node.
#[derive(Debug)]
pub struct FairAdmission {
    windows: Mutex<HashMap<UserId, Arc<Window>>>,
    node: Arc<NodeLoad>,
}

/// State that decides about the size of all windows.
#[derive(Debug)]
struct NodeLoad {
    started: Instant,
    /// Time until which the last light account counts as present, in microseconds.
    light_until_us: AtomicU64,
    /// The same for the light account before that one.
    earlier_until_us: AtomicU64,
    delay: QueueDelay,
}

/// Window of one account, which its sockets and HTTP requests share.
#[derive(Debug)]
pub(crate) struct Window {
    node: Arc<NodeLoad>,
    account: Mutex<Account>,
    /// Value of `NodeLoad::light_until_us` that this account has set last.
    own_mark: AtomicU64,
    /// Held by the first of the waiting HTTP requests.
    turn: tokio::sync::Mutex<()>,
    freed: Notify,
}

/// Cost of a request in flight. Returned when dropped.
#[derive(Debug)]
pub(crate) struct Ticket {
    window: Arc<Window>,
    bytes: u32,
}

impl Default for FairAdmission {
    fn default() -> Self {
        let (light_until_us, earlier_until_us, delay) = Default::default();
        let node = Arc::new(NodeLoad {
            started: clock::monotonic(),
            light_until_us,
            earlier_until_us,
            delay,
        });
        Self { windows: Mutex::default(), node }
    }
}

impl FairAdmission {
    /// Starts to measure the delay on the threads of the shard workers, until they end.
    pub(crate) fn watch(&self, workers: &[Handle]) {
        for worker in workers {
            let node = Arc::clone(&self.node);
            worker.spawn(async move { node.delay.measure(|| node.now()).await });
        }
    }

    /// Returns the pause that an account has earned, so that a new connection avoids none.
    pub(crate) fn pause_of(&self, user: &UserId) -> Duration {
        lock(&self.windows).get(user).map_or(Duration::ZERO, |window| window.pause())
    }

    /// Returns the window of an account.
    pub(crate) fn window(&self, user: &UserId) -> Arc<Window> {
        let mut windows = lock(&self.windows);
        if windows.len() == windows.capacity() {
            let now = self.node.now();
            windows.retain(|_, it| Arc::strong_count(it) > 1 || !lock(&it.account).is_light(now));
            // So the next search comes only after as many new accounts.
            let kept = windows.len();
            windows.reserve(kept);
        }
        let new = || {
            let (node, own_mark) = (Arc::clone(&self.node), AtomicU64::new(0));
            let (account, turn, freed) = Default::default();
            Arc::new(Window { node, account, own_mark, turn, freed })
        };
        Arc::clone(windows.entry(user.clone()).or_insert_with(new))
    }
}

impl NodeLoad {
    fn now(&self) -> Duration {
        clock::monotonic().saturating_duration_since(self.started)
    }
}

impl Window {
    /// Counts a request. Returns its ticket, and the pause before the account's next request.
    pub(crate) fn begin(self: &Arc<Self>, cost: Cost) -> (Ticket, Duration) {
        let now = self.node.now();
        let share = self.share(now);
        let (mut account, bytes) = (lock(&self.account), cost.bytes(share));
        match account.begin(bytes, share, now) {
            Weight::Light => self.mark(micros(now + OTHERS_FOR)),
            Weight::Heavy if share != Share::Alone => self.node.delay.want(now),
            Weight::Heavy | Weight::Between => {}
        }
        (Ticket { window: Arc::clone(self), bytes }, account.pause(now))
    }

    /// Returns whether the account may begin a further request.
    pub(crate) fn has_room(&self) -> bool {
        lock(&self.account).has_room(self.share(self.node.now()))
    }

    /// Counts an HTTP request when its turn has come.
    pub(crate) async fn wait(self: &Arc<Self>, cost: Cost) -> Ticket {
        let _turn = self.turn.lock().await;
        let pause = self.pause();
        if !pause.is_zero() {
            sleep(pause).await;
        }
        let room = async {
            while !self.has_room() {
                self.freed.notified().await;
            }
        };
        // The account's sockets may take all room that becomes free.
        let _late = timeout(STALL, room).await;
        self.begin(cost).0
    }

    fn pause(&self) -> Duration {
        lock(&self.account).pause(self.node.now())
    }

    /// Shows all other accounts that this light one is present.
    fn mark(&self, until_us: u64) {
        let last = self.node.light_until_us.swap(until_us, Ordering::Relaxed);
        if last != self.own_mark.swap(until_us, Ordering::Relaxed) {
            self.node.earlier_until_us.store(last, Ordering::Relaxed);
        }
    }

    fn share(&self, now: Duration) -> Share {
        let mut until = self.node.light_until_us.load(Ordering::Relaxed);
        if until == self.own_mark.load(Ordering::Relaxed) {
            until = self.node.earlier_until_us.load(Ordering::Relaxed);
        }
        if until <= micros(now) {
            return Share::Alone;
        }
        Share::BesideOthers { doublings: self.node.delay.doublings() }
    }
}

impl Drop for Ticket {
    fn drop(&mut self) {
        lock(&self.window.account).end(self.bytes);
        self.window.freed.notify_one();
    }
}

fn micros(time: Duration) -> u64 {
    u64::try_from(time.as_micros()).unwrap_or(u64::MAX)
}

/// Locks a value, also after a panic of another thread: each change leaves it intact.
fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::*;

    fn window(admission: &FairAdmission, user: &str) -> Arc<Window> {
        admission.window(&UserId::parse(user).unwrap())
    }

    #[tokio::test]
    async fn an_http_request_waits_for_the_window_that_sockets_have_filled() {
        let admission = FairAdmission::default();
        let (of_socket, _) = window(&admission, "ann").begin(Cost::of_bytes(1 << 20));
        let (ann, bob) = (window(&admission, "ann"), window(&admission, "bob"));
        let mut waiting = Box::pin(ann.wait(Cost::of_bytes(1)));
        assert!((&mut waiting).now_or_never().is_none());
        drop(of_socket);
        assert!(waiting.now_or_never().is_some());
        assert!(bob.wait(Cost::of_bytes(1)).now_or_never().is_some());
    }

    #[test]
    fn only_the_requests_of_another_account_reduce_the_share() {
        let admission = FairAdmission::default();
        let (ann, bob) = (window(&admission, "ann"), window(&admission, "bob"));
        let now = admission.node.now();
        ann.begin(Cost::of_bytes(1));
        let beside = Share::BesideOthers { doublings: 0 };
        assert_eq!((ann.share(now), bob.share(now)), (Share::Alone, beside));
        bob.begin(Cost::of_bytes(1));
        assert_eq!(bob.share(now), beside, "an own request hides no earlier one");
        assert_eq!(bob.share(admission.node.now() + OTHERS_FOR), Share::Alone);
    }

    #[test]
    fn unused_windows_are_forgotten() {
        let admission = FairAdmission::default();
        let ann = window(&admission, "ann");
        (0..1_000).for_each(|number| drop(window(&admission, &format!("user{number}"))));
        assert!(lock(&admission.windows).len() < 10);
        assert!(Arc::ptr_eq(&ann, &window(&admission, "ann")));
    }
}
