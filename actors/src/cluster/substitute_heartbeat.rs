//! Substitute heartbeats: keep the peers connected while the thread of a link is busy.
//!
//! A link shares its thread with a shard worker. If a long queue or a busy machine delays
//! this thread, another one sends an empty frame in place of the late heartbeat.

use std::sync::{Arc, Weak};

use super::bulk_connection::{self, UNORDERED};
use super::connection::Wire;
use super::frame::{self, Head, Kind, Rest, clock};
use super::shared_state::SharedState;

/// Way to the peer, and the header of the last frame.
#[derive(Clone)]
pub(super) struct SubstituteHeartbeat {
    pub(super) to: Weak<Wire>,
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
        let Some(SubstituteHeartbeat { to, head }) = buffer.late_pulse(now, late) else {
            continue;
        };
        // Without an echo, the peer does not take the delay for the round trip time.
        let head = Head {
            kind: Kind::Credit,
            rest: Rest::Whole,
            clock: clock(now),
            clock_echo: 0,
            ..head
        };
        if let Some(wire) = to.upgrade() {
            let frame = frame::bare(&head, None);
            // The session notices a broken connection itself.
            let _broken = wire.send(|out| bulk_connection::append(out, UNORDERED, &frame));
        }
    }
}
