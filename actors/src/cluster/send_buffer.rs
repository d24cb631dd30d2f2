//! Peer send buffer: packets from all threads that wait for the link to one peer.
//!
//! Senders pass their packets through the `intake`. The first packet after a flush wakes the link.
//! Packets that arrive before the link runs are sent in the same frames. So a busy link sends large
//! batches, and an idle link adds no delay. Normal packets without credit wait in `shard_queues`.
//!
//! Packets that can wait do not wake the link. They leave with the next others, or after `COMPANY`.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::Receiver;
use std::sync::{Mutex, MutexGuard, PoisonError, RwLock};
use std::time::Duration;

use ractor::ActorRef;

use super::flow_control::{Credit, Trip};
use super::frame::Packer;
use super::intake::{Intake, Parcel};
use super::link;
use super::rules::Class;
use super::shard_queues::ShardQueues;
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
    intake: Intake,
    /// Whether the link is about to send.
    waking: AtomicBool,
    /// Whether the link will be woken after `COMPANY`.
    timed: AtomicBool,
    link: RwLock<Option<ActorRef<link::Msg>>>,
    /// State of the link. Senders never lock it.
    inner: Mutex<Inner>,
}

struct Inner {
    parcels: Receiver<Parcel>,
    outgoing: Outgoing,
    /// Number of refusals that the credit knows of.
    refusals: u64,
    boot: Option<BootId>,
    generation: u32,
    /// Time of the last frame, and the means to send another one.
    pulse: Option<(Duration, SubstituteHeartbeat)>,
    counts: Counts,
}

/// Unsent packets and flow control of one session.
#[derive(Default)]
struct Outgoing {
    queues: ShardQueues,
    packers: [Packer; 3],
    /// Route of the packets in the packer of control traffic.
    control_route: Route,
    /// Frames that precede those in the packers.
    packed: Vec<PackedFrame>,
    credit: Credit,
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
    pub(super) cookie_differs: bool,
}

impl SendBuffer {
    pub(super) fn new(node: NodeId, first_generation: u32) -> Self {
        let (intake, parcels) = Intake::new();
        let inner = Mutex::new(Inner {
            parcels,
            outgoing: Outgoing::default(),
            refusals: 0,
            boot: None,
            generation: first_generation,
            pulse: None,
            counts: Counts::default(),
        });
        let (waking, timed) = (AtomicBool::new(false), AtomicBool::new(false));
        Self { node, intake, waking, timed, link: RwLock::default(), inner }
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
        let added = self.intake.add(class, packets, route);
        if matches!(added, Err(Refused::Down | Refused::NoCredit)) {
            return added;
        }
        if !packets.iter().all(Packet::can_wait) {
            if !self.waking.swap(true, Ordering::SeqCst) {
                self.tell(link::Msg::Flush);
            }
        } else if !self.timed.swap(true, Ordering::SeqCst)
            && let Some(link) = &*self.link.read().unwrap_or_else(PoisonError::into_inner)
        {
            link.send_after(COMPANY, || link::Msg::FlushDue);
        }
        added
    }

    /// Removes and returns the frames that have credit, the most urgent class first. The next
    /// packet wakes the link again.
    pub(super) fn take(&self) -> Vec<PackedFrame> {
        // A swap, so that the packets of a sender who has seen the flag are visible here.
        self.waking.swap(false, Ordering::SeqCst);
        let Inner { parcels, outgoing, counts, .. } = &mut *self.lock();
        let had_queues = !outgoing.queues.is_empty();
        // Later senders wake the link again. They must not keep it here.
        let mut waiting = self.intake.bytes();
        while waiting > 0
            && let Ok(parcel) = parcels.try_recv()
        {
            waiting = waiting.saturating_sub(parcel.len());
            if self.intake.take(&parcel) {
                outgoing.add(&parcel);
            }
        }
        let frames = outgoing.take();
        self.publish_room(outgoing, had_queues);
        counts.frames_out += frames.len() as u64;
        frames
    }

    /// Tells the senders how much the link can take.
    fn publish_room(&self, Outgoing { queues, credit, .. }: &Outgoing, had_queues: bool) {
        self.intake.set_room(Class::Control, credit.room(Class::Control));
        self.intake.set_room(Class::Normal, credit.queue_room());
        self.intake.set_room(Class::Bulk, credit.room(Class::Bulk));
        if had_queues || !queues.is_empty() {
            self.intake.queued.store(queues.bytes(), Ordering::Relaxed);
            self.intake.set_full(|queue| queues.is_full(queue, credit.queue_room()));
        }
    }

    /// Records that the time `COMPANY` has passed.
    pub(super) fn waited(&self) {
        self.timed.swap(false, Ordering::SeqCst);
    }

    /// Takes sent frames back, so that the next ones need no new memory.
    pub(super) fn sent(&self, frames: Vec<PackedFrame>, now: Duration, pulse: SubstituteHeartbeat) {
        let mut inner = self.lock();
        for frame in frames {
            inner.outgoing.packers[frame.class.index()].reuse(frame.bytes);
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
        *self.link.write().unwrap_or_else(PoisonError::into_inner) = Some(link);
    }

    /// Sends a message to the link actor, if there is one.
    pub(super) fn tell(&self, message: link::Msg) {
        if let Some(link) = &*self.link.read().unwrap_or_else(PoisonError::into_inner) {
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
        self.reset(Some(boot));
    }

    /// Empties the buffer and closes it. Returns whether it was open.
    pub(super) fn close(&self) -> bool {
        self.reset(None)
    }

    fn reset(&self, boot: Option<BootId>) -> bool {
        let mut inner = self.lock();
        let was_open = self.intake.set_open(false);
        inner.parcels.try_iter().for_each(|parcel| _ = self.intake.take(&parcel));
        (inner.outgoing, inner.pulse, inner.boot) = (Outgoing::default(), None, boot);
        self.publish_room(&inner.outgoing, true);
        self.waking.store(false, Ordering::SeqCst);
        self.timed.store(false, Ordering::SeqCst);
        self.intake.set_open(boot.is_some());
        was_open
    }

    /// Applies the peer's confirmations: total received bytes by class. Returns whether packets
    /// wait for credit.
    pub(super) fn taken(&self, totals: [u64; 3]) -> bool {
        let outgoing = &mut self.lock().outgoing;
        outgoing.credit.taken(totals);
        self.publish_room(outgoing, false);
        !outgoing.queues.is_empty()
    }

    /// Records a round trip.
    pub(super) fn measure(&self, trip: Trip) {
        let mut inner = self.lock();
        inner.counts.rtt = Some(trip.duration);
        inner.outgoing.credit.measure(trip);
    }

    /// Updates the estimate of the peer's speed.
    pub(super) fn sample(&self, now: Duration) {
        let Inner { outgoing, refusals, .. } = &mut *self.lock();
        let all = self.intake.refusals.load(Ordering::Relaxed);
        if std::mem::replace(refusals, all) != all {
            outgoing.credit.refused();
        }
        outgoing.credit.sample(now);
    }

    /// Changes the counters.
    pub(super) fn count(&self, change: impl FnOnce(&mut Counts)) {
        change(&mut self.lock().counts);
    }

    pub(super) fn is_up(&self) -> bool {
        self.intake.is_open()
    }

    /// Returns the status of the link.
    pub(super) fn status(&self) -> PeerStatus {
        let inner = self.lock();
        let (counts, Outgoing { credit, queues, .. }) = (inner.counts, &inner.outgoing);
        PeerStatus {
            node: self.node,
            up: inner.boot.is_some(),
            boot: inner.boot,
            rtt: counts.rtt,
            queue_delay: credit.queue_delay(),
            bytes_queued: credit.under_way_in_all() + queues.bytes() + self.intake.bytes(),
            frames_in: counts.frames_in,
            frames_out: counts.frames_out,
            reports: counts.reports,
            packets_in: counts.packets_in,
            undecodable: counts.undecodable,
            stale: counts.stale,
            reaped: counts.reaped,
            no_credit: self.intake.refusals.load(Ordering::Relaxed),
            too_long: self.intake.too_long.load(Ordering::Relaxed),
            cookie_differs: counts.cookie_differs,
        }
    }
}

impl Outgoing {
    fn add(&mut self, parcel: &Parcel) {
        for (packet, route, queue) in parcel.packets() {
            let is_free = parcel.class != Class::Normal
                || self.queues.is_empty() && self.credit.admits(Class::Normal);
            if is_free {
                self.pack(parcel.class, route, packet);
            } else {
                self.queues.push(queue, packet);
            }
        }
    }

    fn take(&mut self) -> Vec<PackedFrame> {
        while !self.queues.is_empty()
            && self.credit.admits(Class::Normal)
            && let Some(packet) = self.queues.pop()
        {
            self.pack(Class::Normal, Route::Bulk, &packet);
        }
        for class in Class::ALL {
            self.finish_frames(class);
        }
        std::mem::take(&mut self.packed)
    }

    /// Adds a packet to a frame. Another route begins a new frame, which keeps the order.
    fn pack(&mut self, class: Class, route: Route, packet: &[u8]) {
        if class == Class::Control && route != self.control_route {
            self.finish_frames(class);
            self.control_route = route;
        }
        self.packers[class.index()].push_encoded(packet);
        self.credit.sent(class, packet.len() as u64);
    }

    fn finish_frames(&mut self, class: Class) {
        let route = if class == Class::Control { self.control_route } else { Route::Bulk };
        let frames = self.packers[class.index()].take();
        self.packed.extend(frames.into_iter().map(|bytes| PackedFrame { class, route, bytes }));
    }
}

#[cfg(test)]
mod tests {
    use super::super::flow_control::CREDIT_BYTES_MIN;
    use super::super::frame::{HEAD_BYTES, unpack};
    use super::*;
    use crate::ids::ShardId;

    fn open() -> SendBuffer {
        let buffer = SendBuffer::new(NodeId(2), 1);
        buffer.open(BootId(1));
        buffer
    }

    fn packet(shard: u16, bytes: usize) -> [Packet; 1] {
        [Packet::Raft(ShardId(shard), vec![0; bytes].into())]
    }

    fn packets(frames: &[PackedFrame]) -> Vec<Packet> {
        frames.iter().flat_map(|frame| unpack(&frame.bytes[HEAD_BYTES..]).0).collect()
    }

    #[test]
    fn a_full_link_refuses_only_the_shard_that_fills_it() {
        let (buffer, mut accepted, mut sent) = (open(), 0, Vec::new());
        while buffer.send(Class::Normal, &packet(1, 32_000)).is_ok() {
            accepted += 1;
            sent.extend(buffer.take());
        }
        assert_eq!(packets(&sent).len() as u64, CREDIT_BYTES_MIN.div_ceil(32_000));
        assert_eq!(buffer.send(Class::Normal, &packet(2, 100)), Ok(()));
        assert!(buffer.take().is_empty(), "no packet has credit");
        let mut later = Vec::new();
        while buffer.taken([u64::MAX; 3]) {
            later.extend(packets(&buffer.take()));
        }
        assert!(later[..2].contains(&packet(2, 100)[0]), "the small packet passes the others");
        assert_eq!(packets(&sent).len() + later.len(), accepted + 1);
        assert_eq!(buffer.send(Class::Normal, &packet(1, 32_000)), Ok(()));
    }

    #[test]
    fn senders_need_no_lock_of_the_link_and_no_packet_outlasts_its_session() {
        let buffer = open();
        let locked = buffer.lock();
        assert_eq!(buffer.send(Class::Normal, &packet(1, 1)), Ok(()));
        drop(locked);
        assert!(buffer.close());
        assert_eq!(buffer.send(Class::Control, &packet(1, 2)), Err(Refused::Down));
        buffer.open(BootId(2));
        assert_eq!(buffer.send(Class::Normal, &packet(1, 3)), Ok(()));
        assert_eq!(packets(&buffer.take()), packet(1, 3));
    }
}
