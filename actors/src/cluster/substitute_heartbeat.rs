//! Substitute heartbeats: keep the peers connected while the runtime of the links is busy.
//!
//! The links can share their thread with a shard worker. If a long queue or a busy machine delays
//! this thread, another one sends an empty frame in place of the late heartbeat.

use std::sync::{Arc, Weak};

use super::cast_format;
use super::connection::Wire;
use super::frame::{self, Head, Kind, Rest};
use super::link::clock;
use super::shared_state::SharedState;

/// Way to the peer, and the header of the last frame.
#[derive(Clone)]
pub(super) struct SubstituteHeartbeat {
    pub(super) wire: Weak<Wire>,
    /// Id of the peer's frame receiver.
    pub(super) to: u64,
    pub(super) head: Head,
}

/// Sends a frame to each peer whose heartbeat is late. Runs until the links are gone.
pub(super) async fn run(links: Weak<SharedState>) {
    while let Some(shared) = links.upgrade() {
        beat(&shared);
        let every = shared.timing.probe;
        drop(shared);
        tokio::time::sleep(crate::clock::until_multiple(every)).await;
    }
}

fn beat(shared: &Arc<SharedState>) {
    let (now, late) = (shared.now(), shared.timing.probe * 5 / 4);
    for buffer in shared.buffers() {
        let Some(SubstituteHeartbeat { wire, to, head }) = buffer.late_pulse(now, late) else {
            continue;
        };
        if let Some(wire) = wire.upgrade() {
            // Without an echo, the peer does not take the delay for the round trip time.
            let head = Head {
                kind: Kind::Credit,
                rest: Rest::Whole,
                clock: clock(now),
                clock_echo: 0,
                ..head
            };
            // If the connection is broken, its session ends.
            let _ = wire.send(|out| cast_format::append(out, to, &frame::bare(&head, None)));
        }
    }
}
