//! Intake: the way of packets from all threads to the link of one peer, without a lock.
//!
//! Each sender encodes its packets on its own thread. The link publishes how much it can take, so a
//! sender learns of a refusal at once.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::mpsc::{Receiver, Sender, channel};

use super::Refused;
use super::frame;
use super::rules::Class;
use super::send_buffer::Route;
use super::shard_queues::QueueId;
use crate::packet::{LeaderRequest, Packet, ShardRequest};

/// Waiting bytes of a link up to which messages and envelopes can exceed the room of their queue.
/// Gateways limit their number, and a lost one causes a resend of its whole stream.
const BODIES_BYTES_MAX: u64 = 4 << 20;
/// The same for other requests. A session takes their refusal for the loss of its leader.
const REQUESTS_BYTES_MAX: u64 = 16 << 20;

/// Encoded packets of one call.
pub(super) struct Parcel {
    /// Value of `Intake::opening` at the call.
    opening: u64,
    pub(super) class: Class,
    bytes: Vec<u8>,
    /// End, route and queue of each packet.
    packets: Vec<(usize, Route, QueueId)>,
}

impl Parcel {
    pub(super) const fn len(&self) -> u64 {
        self.bytes.len() as u64
    }

    /// Returns each packet in the form of a frame's body.
    pub(super) fn packets(&self) -> impl Iterator<Item = (&[u8], Route, QueueId)> {
        let mut start = 0;
        self.packets.iter().map(move |&(end, route, queue)| {
            (&self.bytes[std::mem::replace(&mut start, end)..end], route, queue)
        })
    }
}

/// Side of the senders.
pub(super) struct Intake {
    parcels: Sender<Parcel>,
    /// Number of times that the link has come up or gone down. Odd while it is up.
    opening: AtomicU64,
    /// Bytes of each class that the link has not taken.
    bytes: [AtomicU64; 3],
    /// Bytes of each class from which packets are refused.
    room: [AtomicU64; 3],
    /// Bytes that wait in all queues.
    pub(super) queued: AtomicU64,
    /// Whether each queue refuses packets.
    is_full: [AtomicBool; QueueId::COUNT],
    /// Number of calls that were refused for lack of room.
    pub(super) refusals: AtomicU64,
    /// Number of packets that exceeded the maximum length.
    pub(super) too_long: AtomicU64,
}

impl Intake {
    /// Creates a closed intake, and the side of the link.
    pub(super) fn new() -> (Self, Receiver<Parcel>) {
        let (parcels, receiver) = channel();
        let intake = Self {
            parcels,
            opening: AtomicU64::new(0),
            bytes: Default::default(),
            room: Default::default(),
            queued: AtomicU64::new(0),
            is_full: std::array::from_fn(|_| AtomicBool::new(false)),
            refusals: AtomicU64::new(0),
            too_long: AtomicU64::new(0),
        };
        (intake, receiver)
    }

    /// Adds packets, or refuses them.
    pub(super) fn add(
        &self,
        class: Class,
        packets: &[Packet],
        route: impl Fn(&Packet) -> Route,
    ) -> Result<(), Refused> {
        let opening = self.opening.load(Ordering::Acquire);
        if opening.is_multiple_of(2) {
            return Err(Refused::Down);
        }
        if !self.has_room(class, packets) {
            self.refusals.fetch_add(1, Ordering::Relaxed);
            return Err(Refused::NoCredit);
        }
        let bytes = Vec::with_capacity(packets.iter().map(expected_bytes).sum());
        let mut parcel =
            Parcel { opening, class, bytes, packets: Vec::with_capacity(packets.len()) };
        let mut result = Ok(());
        for packet in packets {
            if let Err(refused) = frame::append(&mut parcel.bytes, packet) {
                tracing::error!(%refused, "packet dropped");
                self.too_long.fetch_add(1, Ordering::Relaxed);
                result = Err(Refused::TooLong);
            } else {
                parcel.packets.push((parcel.bytes.len(), route(packet), QueueId::of(packet)));
            }
        }
        self.bytes[class.index()].fetch_add(parcel.len(), Ordering::Relaxed);
        self.parcels.send(parcel).map_err(|_| Refused::Down).and(result)
    }

    /// Counts a parcel as taken by the link. Returns whether it is for the present session.
    pub(super) fn take(&self, parcel: &Parcel) -> bool {
        self.bytes[parcel.class.index()].fetch_sub(parcel.len(), Ordering::Relaxed);
        parcel.opening == self.opening.load(Ordering::Acquire)
    }

    /// Sets the bytes of a class that may wait here.
    pub(super) fn set_room(&self, class: Class, bytes: u64) {
        self.room[class.index()].store(bytes, Ordering::Relaxed);
    }

    /// Sets which queues refuse packets.
    pub(super) fn set_full(&self, is_full: impl Fn(QueueId) -> bool) {
        for (queue, flag) in QueueId::all().zip(&self.is_full) {
            flag.store(is_full(queue), Ordering::Relaxed);
        }
    }

    /// Opens or closes the intake. Returns whether it was open. Only the link calls this.
    pub(super) fn set_open(&self, is_open: bool) -> bool {
        let was_open = self.is_open();
        self.opening.fetch_add(if was_open == is_open { 2 } else { 1 }, Ordering::AcqRel);
        was_open
    }

    pub(super) fn is_open(&self) -> bool {
        !self.opening.load(Ordering::Acquire).is_multiple_of(2)
    }

    /// Returns the bytes that the link has not taken.
    pub(super) fn bytes(&self) -> u64 {
        self.bytes.iter().map(|bytes| bytes.load(Ordering::Relaxed)).sum()
    }

    fn has_room(&self, class: Class, packets: &[Packet]) -> bool {
        let is_full = |it| self.is_full[QueueId::of(it).index()].load(Ordering::Relaxed);
        let [bytes, room] = [&self.bytes, &self.room].map(|it| &it[class.index()]);
        let bytes = bytes.load(Ordering::Relaxed);
        let fits = bytes < room.load(Ordering::Relaxed);
        if class != Class::Normal {
            return fits;
        }
        let waiting = bytes + self.queued.load(Ordering::Relaxed);
        packets.iter().all(|packet| (fits && !is_full(packet)) || waiting < overdraft(packet))
    }
}

/// Returns the waiting bytes of a link up to which a packet needs no room in its queue.
const fn overdraft(packet: &Packet) -> u64 {
    match packet {
        Packet::LeaderRequest(LeaderRequest { ask: ShardRequest::Send { .. }, .. })
        | Packet::Envelopes { .. } => BODIES_BYTES_MAX,
        Packet::LeaderRequest(_) | Packet::EnvelopesTaken { .. } => REQUESTS_BYTES_MAX,
        _ => 0,
    }
}

/// Returns a size that is enough for most packets, so that a parcel seldom moves in memory.
fn expected_bytes(packet: &Packet) -> usize {
    match packet {
        Packet::Raft(_, bytes) | Packet::Snapshot(_, bytes) => bytes.len() + 16,
        _ => 1_024,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ids::{BootId, NodeId, SessionId, ShardId, UserId};

    #[test]
    fn a_full_queue_takes_the_requests_of_sessions_up_to_a_limit() {
        let (intake, _parcels) = Intake::new();
        intake.set_open(true);
        intake.set_full(|_| true);
        let add = |packet| intake.add(Class::Normal, &[packet], |_| Route::Bulk);
        let (shard, user) = (ShardId(0), UserId::parse("bob").unwrap());
        let session = SessionId { node: NodeId(1), boot: BootId(1), count: 1 };
        let request =
            Packet::LeaderRequest(LeaderRequest { shard, user, session, ask: ShardRequest::Alive });
        assert_eq!(add(Packet::Raft(shard, Default::default())), Err(Refused::NoCredit));
        assert_eq!(add(request.clone()), Ok(()));
        intake.queued.store(REQUESTS_BYTES_MAX, Ordering::Relaxed);
        assert_eq!(add(request), Err(Refused::NoCredit));
    }
}
