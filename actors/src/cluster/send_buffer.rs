//! Peer send buffer: packets from all threads that wait for the link to one peer.
//!
//! Senders encode their packets directly into the next frame. The first packet after a flush wakes
//! the link. Packets that arrive before the link runs are sent in the same frames. So a busy link
//! sends large batches, and an idle link adds no delay. The lock is held only for short times.
//!
//! Packets that can wait do not wake the link. They leave with the next others, or after `COMPANY`.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use ractor::ActorRef;

use super::flow_control::Credit;
use super::frame::Packer;
use super::link;
use super::rules::Class;
use super::substitute_heartbeat::SubstituteHeartbeat;
use super::{PeerStatus, Refused};
use crate::ids::{BootId, NodeId};
use crate::packet::{Beat, Packet};

/// Maximum time for which packets that can wait stay in the buffer. A frame of their own would cost
/// several system calls at both ends.
const COMPANY: Duration = Duration::from_millis(5);

/// Way of a frame to a peer that has both connections.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
pub(super) enum Route {
    /// A call through `ractor_cluster`.
    Call,
    /// The bulk connection.
    #[default]
    Bulk,
}

impl Route {
    /// Returns `Call` for reports, which describe the sending node or the cluster.
    fn of(class: Class, packet: &Packet) -> Self {
        match (class, packet) {
            // Later frames wait for each call, so periodic packets avoid it.
            (_, Packet::Facts(facts)) if facts.is_periodic() => Self::Bulk,
            (Class::Control, Packet::Facts(_) | Packet::Incarnation(_) | Packet::Beat(_)) => {
                Self::Call
            }
            _ => Self::Bulk,
        }
    }
}

/// Frame that lacks only its header.
pub(super) struct PackedFrame {
    pub(super) class: Class,
    pub(super) route: Route,
    pub(super) bytes: Vec<u8>,
}

/// Send buffer of one peer.
pub(super) struct SendBuffer {
    /// Id of the peer.
    pub(super) node: NodeId,
    up: AtomicBool,
    inner: Mutex<Inner>,
}

#[derive(Default)]
struct Inner {
    packers: [Packer; 3],
    /// Route of the packets in the packer of control traffic.
    control_route: Route,
    /// Frames that precede those in the packers.
    packed: Vec<PackedFrame>,
    credit: Credit,
    /// Whether the link is about to send.
    waking: bool,
    /// Whether the link will be woken after `COMPANY`.
    timed: bool,
    boot: Option<BootId>,
    generation: u32,
    link: Option<ActorRef<link::Msg>>,
    /// Time of the last frame, and the means to send another one.
    pulse: Option<(Duration, SubstituteHeartbeat)>,
    counts: Counts,
}

/// Counters of a link since the start of this node, and the last known state of the peer.
#[derive(Debug, Default, Clone, Copy)]
pub(super) struct Counts {
    pub(super) rtt: Option<Duration>,
    pub(super) frames_in: u64,
    pub(super) frames_out: u64,
    pub(super) reports: u64,
    pub(super) packets_in: u64,
    pub(super) undecodable: u64,
    pub(super) stale: u64,
    pub(super) reaped: u64,
    pub(super) no_credit: u64,
    pub(super) too_long: u64,
    pub(super) cookie_differs: bool,
}

impl SendBuffer {
    pub(super) fn new(node: NodeId, first_generation: u32) -> Self {
        let inner = Inner { generation: first_generation, ..Inner::default() };
        Self { node, up: AtomicBool::new(false), inner: Mutex::new(inner) }
    }

    fn lock(&self) -> MutexGuard<'_, Inner> {
        // A panic while the lock is held leaves at worst an incomplete frame. The peer counts and
        // drops it.
        self.inner.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Adds packets to the buffer, or refuses them.
    pub(super) fn send(&self, class: Class, packets: &[Packet]) -> Result<(), Refused> {
        self.add(class, packets, |packet| Route::of(class, packet))
    }

    /// Adds a periodic heartbeat. It takes the bulk connection, which has no other failure detector.
    pub(super) fn send_heartbeat(&self, beat: Beat) -> Result<(), Refused> {
        self.add(Class::Control, &[Packet::Beat(beat)], |_| Route::Bulk)
    }

    fn add(
        &self,
        class: Class,
        packets: &[Packet],
        route: impl Fn(&Packet) -> Route,
    ) -> Result<(), Refused> {
        if !self.is_up() {
            return Err(Refused::Down);
        }
        let mut inner = self.lock();
        if inner.boot.is_none() {
            return Err(Refused::Down);
        }
        if !inner.credit.admits(class) {
            inner.counts.no_credit += 1;
            return Err(Refused::NoCredit);
        }
        let mut too_long = false;
        for packet in packets {
            match inner.packer(class, route(packet)).push(packet) {
                Ok(bytes) => inner.credit.sent(class, bytes),
                Err(refused) => {
                    tracing::error!(%refused, node = %self.node, "packet dropped");
                    inner.counts.too_long += 1;
                    too_long = true;
                }
            }
        }
        let can_wait = packets.iter().all(Packet::can_wait);
        let is_planned = inner.waking || can_wait && inner.timed;
        if !is_planned {
            (inner.waking, inner.timed) = (!can_wait, inner.timed || can_wait);
        }
        let wake = inner.link.clone().filter(|_| !is_planned);
        drop(inner);
        // Sending fails only if the link has failed. The next link starts with an empty buffer.
        match wake {
            Some(link) if can_wait => drop(link.send_after(COMPANY, || link::Msg::FlushDue)),
            Some(link) => drop(link.cast(link::Msg::Flush)),
            None => {}
        }
        if too_long {
            return Err(Refused::TooLong);
        }
        Ok(())
    }

    /// Removes and returns all frames, the most urgent class first. The next packet wakes the link
    /// again.
    pub(super) fn take(&self) -> Vec<PackedFrame> {
        let mut inner = self.lock();
        inner.waking = false;
        for class in Class::ALL {
            inner.finish_frames(class);
        }
        let frames = std::mem::take(&mut inner.packed);
        inner.counts.frames_out += frames.len() as u64;
        frames
    }

    /// Records that the time `COMPANY` has passed.
    pub(super) fn waited(&self) {
        self.lock().timed = false;
    }

    /// Takes sent frames back, so that the next ones need no new memory.
    pub(super) fn sent(&self, frames: Vec<PackedFrame>, now: Duration, pulse: SubstituteHeartbeat) {
        let mut inner = self.lock();
        for frame in frames {
            inner.packers[frame.class.index()].reuse(frame.bytes);
        }
        inner.pulse = inner.boot.map(|_| (now, pulse));
    }

    /// Returns the way to the peer if no frame was sent for the time `late`.
    pub(super) fn late_pulse(&self, now: Duration, late: Duration) -> Option<SubstituteHeartbeat> {
        let inner = self.lock();
        let (sent, pulse) = inner.pulse.as_ref()?;
        (now.saturating_sub(*sent) >= late).then(|| pulse.clone())
    }

    /// Sets the link actor that sends the frames.
    pub(super) fn serve(&self, link: ActorRef<link::Msg>) {
        self.lock().link = Some(link);
    }

    /// Sends a message to the link actor, if there is one.
    pub(super) fn tell(&self, message: link::Msg) {
        let link = self.lock().link.clone();
        if let Some(link) = link {
            // Sending fails only if the link has failed. A new link will replace it.
            let _ = link.cast(message);
        }
    }

    /// Returns the generation of a new session. The number never repeats while this node runs, even
    /// if the link restarts.
    pub(super) fn next_generation(&self) -> u32 {
        let mut inner = self.lock();
        inner.generation = inner.generation.wrapping_add(1).max(1);
        inner.generation
    }

    /// Empties the buffer and opens it for packets to this process of the peer.
    pub(super) fn open(&self, boot: BootId) {
        let mut inner = self.lock();
        inner.clear();
        inner.boot = Some(boot);
        self.up.store(true, Ordering::Release);
    }

    /// Empties the buffer and closes it. Returns whether it was open.
    pub(super) fn close(&self) -> bool {
        let mut inner = self.lock();
        inner.clear();
        inner.boot = None;
        self.up.swap(false, Ordering::AcqRel)
    }

    /// Applies the peer's confirmations: total received bytes by class.
    pub(super) fn taken(&self, totals: [u64; 3]) {
        self.lock().credit.taken(totals);
    }

    /// Records a round trip.
    pub(super) fn round_trip(&self, rtt: Duration) {
        let mut inner = self.lock();
        inner.counts.rtt = Some(rtt);
        inner.credit.round_trip(rtt);
    }

    /// Updates the estimate of the peer's speed.
    pub(super) fn sample(&self, now: Duration) {
        self.lock().credit.sample(now);
    }

    /// Changes the counters.
    pub(super) fn count(&self, change: impl FnOnce(&mut Counts)) {
        change(&mut self.lock().counts);
    }

    pub(super) fn is_up(&self) -> bool {
        self.up.load(Ordering::Acquire)
    }

    /// Returns the status of the link.
    pub(super) fn status(&self) -> PeerStatus {
        let inner = self.lock();
        let counts = inner.counts;
        PeerStatus {
            node: self.node,
            up: inner.boot.is_some(),
            boot: inner.boot,
            rtt: counts.rtt,
            queue_delay: inner.credit.queue_delay(),
            bytes_queued: inner.credit.under_way_in_all(),
            frames_in: counts.frames_in,
            frames_out: counts.frames_out,
            reports: counts.reports,
            packets_in: counts.packets_in,
            undecodable: counts.undecodable,
            stale: counts.stale,
            reaped: counts.reaped,
            no_credit: counts.no_credit,
            too_long: counts.too_long,
            cookie_differs: counts.cookie_differs,
        }
    }
}

impl Inner {
    /// Returns the packer for a packet. Another route begins a new frame, which keeps the order.
    fn packer(&mut self, class: Class, route: Route) -> &mut Packer {
        if class == Class::Control && route != self.control_route {
            self.finish_frames(class);
            self.control_route = route;
        }
        &mut self.packers[class.index()]
    }

    fn finish_frames(&mut self, class: Class) {
        let route = if class == Class::Control { self.control_route } else { Route::Bulk };
        let frames = self.packers[class.index()].take();
        self.packed.extend(frames.into_iter().map(|bytes| PackedFrame { class, route, bytes }));
    }

    fn clear(&mut self) {
        self.packed.clear();
        self.packers.iter_mut().for_each(Packer::clear);
        self.credit = Credit::default();
        (self.waking, self.timed) = (false, false);
        self.pulse = None;
    }
}
