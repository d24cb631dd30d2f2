//! Capacity: a semaphore that limits the clusters of one test program.
//!
//! Tests with processes mostly wait, so several run side by side. Each takes a share of the machine
//! that fits its load. Shares are given in the order of the requests, so a large one cannot starve.

use std::cell::RefCell;
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError, Weak};

/// Permits of the whole machine. `RUST_TEST_THREADS` in `.cargo/config.toml` is not lower.
const PERMITS: usize = 4;

/// Load that a test puts on the machine.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Load {
    /// A cluster with a few clients: one permit.
    Light,
    /// Many clients, messages or restarts: half of the permits.
    Heavy,
    /// All permits.
    Exclusive,
}

/// Permits of one test. Dropping the last reference returns them.
#[derive(Debug)]
pub struct Share {
    semaphore: &'static Semaphore,
    permits: usize,
}

#[derive(Debug)]
struct Semaphore {
    state: Mutex<State>,
    changed: Condvar,
}

#[derive(Debug)]
struct State {
    free: usize,
    /// Number of requests so far.
    requested: u64,
    /// Number of requests that have their permits.
    served: u64,
}

static MACHINE: Semaphore = Semaphore::new();

thread_local! {
    /// Share of the test on this thread.
    static HELD: RefCell<Weak<Share>> = const { RefCell::new(Weak::new()) };
}

/// Blocks until the machine has room for this load. A test that has a share gets the same one again,
/// so a test with two clusters never waits for itself.
#[must_use = "the share ends when it is dropped"]
pub fn reserve(load: Load) -> Arc<Share> {
    HELD.with_borrow_mut(|held| {
        let share = held.upgrade().unwrap_or_else(|| Arc::new(MACHINE.acquire(load)));
        assert!(share.permits >= load.permits(), "reserve {load:?} before starting a cluster");
        *held = Arc::downgrade(&share);
        share
    })
}

impl Load {
    const fn permits(self) -> usize {
        match self {
            Self::Light => 1,
            Self::Heavy => PERMITS / 2,
            Self::Exclusive => PERMITS,
        }
    }
}

impl Semaphore {
    const fn new() -> Self {
        let state = Mutex::new(State { free: PERMITS, requested: 0, served: 0 });
        Self { state, changed: Condvar::new() }
    }

    fn acquire(&'static self, load: Load) -> Share {
        let (mut state, permits) = (self.lock(), load.permits());
        let turn = state.requested;
        state.requested += 1;
        let must_wait = |state: &mut State| state.served != turn || state.free < permits;
        let waited = self.changed.wait_while(state, must_wait);
        let mut state = waited.unwrap_or_else(PoisonError::into_inner);
        state.free -= permits;
        state.served += 1;
        self.changed.notify_all();
        Share { semaphore: self, permits }
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for Share {
    fn drop(&mut self) {
        self.semaphore.lock().free += self.permits;
        self.semaphore.changed.notify_all();
    }
}

#[cfg(test)]
mod tests {
    use std::thread;

    use super::*;

    #[test]
    fn a_small_request_does_not_overtake_a_large_one() {
        static SEMAPHORE: Semaphore = Semaphore::new();
        let order = &Mutex::new(Vec::new());
        let first = SEMAPHORE.acquire(Load::Light);
        thread::scope(|scope| {
            for (requested, load) in [(2, Load::Exclusive), (3, Load::Light)] {
                scope.spawn(move || {
                    let _share = SEMAPHORE.acquire(load);
                    order.lock().unwrap().push(load);
                });
                while SEMAPHORE.lock().requested < requested {
                    thread::yield_now();
                }
            }
            drop(first);
        });
        assert_eq!(*order.lock().unwrap(), [Load::Exclusive, Load::Light]);
        assert_eq!(SEMAPHORE.lock().free, PERMITS);
    }

    #[test]
    fn a_test_with_a_share_gets_the_same_one_again() {
        let (whole, again) = (reserve(Load::Exclusive), reserve(Load::Light));
        assert!(Arc::ptr_eq(&whole, &again));
    }
}
