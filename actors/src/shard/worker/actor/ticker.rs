//! Ticker: timer for the ticks of a shard worker.
//!
//! While all shards have a leader, the ticks of all nodes coincide with each other and with the
//! heartbeats of the links. An idle node then wakes up less often. Elections need different times:
//! two replicas that start one at the same moment split the votes.

use std::time::Duration;

use rand::Rng;
use tokio::sync::watch;

use crate::clock;

/// Times of the ticks.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Phase {
    /// The same times on all nodes.
    Common,
    /// Random times, for elections.
    Own,
}

/// Handle of the timer. The timer ends when it is dropped.
pub(super) struct Ticker(watch::Sender<Phase>);

impl Ticker {
    /// Calls `tick` at once, and then at intervals. Late ticks are not repeated.
    pub(super) fn start(every: Duration, tick: impl Fn() + Send + Sync + 'static) -> Self {
        let (sender, phase) = watch::channel(Phase::Own);
        tokio::spawn(run(every, phase, tick));
        Self(sender)
    }

    /// Sets the times of all further ticks, including the next one.
    pub(super) fn set(&self, phase: Phase) {
        self.0.send_if_modified(|known| std::mem::replace(known, phase) != phase);
    }
}

async fn run(every: Duration, mut phase: watch::Receiver<Phase>, tick: impl Fn()) {
    tick();
    loop {
        let shift = match *phase.borrow_and_update() {
            Phase::Common => Duration::ZERO,
            Phase::Own => every.mul_f64(rand::rng().random()),
        };
        let ticking = async {
            loop {
                tokio::time::sleep(clock::until_phase(every, shift)).await;
                tick();
            }
        };
        tokio::select! {
            () = ticking => {}
            changed = phase.changed() => if changed.is_err() { return },
        }
    }
}
