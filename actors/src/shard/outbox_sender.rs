//! Outbox sender: sends queued envelopes to the leaders of other shards until they are applied.
//!
//! This is volatile state of the leader: it records which envelopes were sent, and when. The queues
//! themselves are replicated state and live in `outbox`. Losing the volatile part costs one resend.

use std::collections::BTreeMap;
use std::time::Duration;

use super::outbox::Outbox;
use crate::ids::ShardId;
use crate::packet::Envelope;

/// Maximum number of envelopes in flight to one shard (sent, but not yet acknowledged as applied).
const IN_FLIGHT_MAX: u64 = 1024;
/// Maximum number of envelopes per packet, and their approximate maximum size in bytes.
const COUNT: usize = 128;
const BYTES: usize = 64 * 1024;
/// Time without an acknowledgement after which all envelopes in flight are sent again.
const RESEND_AFTER: Duration = Duration::from_millis(500);
/// Interval at which acknowledgements are committed, which removes their envelopes from the outbox.
const TAKEN_EVERY: Duration = Duration::from_millis(500);
/// Outbox size, in bytes, from which acknowledgements are committed at once.
const OUTBOX_FULL: usize = 1024 * 1024;

/// Consecutive envelopes to one shard, sent in one packet.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EnvelopeBatch {
    /// The receiving shard.
    pub to: ShardId,
    /// The number of the first envelope.
    pub first: u64,
    /// The envelopes, in order. References to consecutive group messages are merged.
    pub envelopes: Vec<Envelope>,
}

/// Progress of sending to one shard.
#[derive(Debug, Clone, Copy)]
struct SendWindow {
    /// Number of the next envelope to send.
    next: u64,
    /// Time of the last acknowledgement, or of the first send after it.
    progress: Duration,
}

/// Progress of sending to other shards and of receiving from them.
#[derive(Debug, Default)]
pub struct OutboxSender {
    windows: BTreeMap<ShardId, SendWindow>,
    /// Per receiving shard: the newest envelope that it has applied. Not yet proposed to this
    /// shard's own replicas.
    taken: BTreeMap<ShardId, u64>,
    /// Time from which `taken` is proposed.
    taken_due: Duration,
    /// Per sending shard: the newest received envelope that this leader has proposed.
    proposed: BTreeMap<ShardId, u64>,
}

impl OutboxSender {
    /// Returns the batches that can be sent to one shard now, within the in-flight limit.
    pub fn send(&mut self, outbox: &Outbox, to: ShardId, now: Duration) -> Vec<EnvelopeBatch> {
        let (first, end) = outbox.range(to);
        let window = self.windows.entry(to).or_insert(SendWindow { next: first, progress: now });
        if window.next <= first {
            (window.next, window.progress) = (first, now);
        }
        let mut batches = Vec::new();
        while window.next < end && window.next - first < IN_FLIGHT_MAX {
            let envelopes = outbox.read(to, window.next, COUNT, BYTES);
            let first = window.next;
            window.next += envelopes.len() as u64;
            batches.push(EnvelopeBatch { to, first, envelopes: Envelope::joined(envelopes) });
        }
        batches
    }

    /// Returns batches to send again, for every shard whose acknowledgement is overdue.
    pub fn resend(&mut self, outbox: &Outbox, now: Duration) -> Vec<EnvelopeBatch> {
        let mut batches = Vec::new();
        for to in outbox.waiting() {
            let (first, _) = outbox.range(to);
            let window =
                self.windows.entry(to).or_insert(SendWindow { next: first, progress: now });
            if window.next > first && now < window.progress + RESEND_AFTER {
                continue;
            }
            window.next = first;
            batches.extend(self.send(outbox, to, now));
        }
        batches
    }

    /// Restarts sending to a shard whose leader has changed. The next `resend` repeats the whole
    /// queue.
    pub fn reroute(&mut self, to: ShardId) {
        self.windows.remove(&to);
    }

    /// Records that another shard has applied all envelopes up to and including `upto`.
    pub fn taken(&mut self, outbox: &Outbox, by: ShardId, upto: u64, now: Duration) {
        let (first, end) = outbox.range(by);
        if upto < first || upto >= end {
            return;
        }
        let known = self.taken.entry(by).or_default();
        *known = upto.max(*known);
        if let Some(window) = self.windows.get_mut(&by) {
            window.progress = now;
            window.next = window.next.max(upto + 1);
        }
    }

    /// Returns the approximate number of unacknowledged bytes for the receiving shard with the
    /// most.
    #[must_use]
    pub fn under_way(&self, outbox: &Outbox) -> usize {
        let left = |to: ShardId| {
            let (first, end) = outbox.range(to);
            let taken = self.taken.get(&to).map_or(0, |upto| (upto + 1).saturating_sub(first));
            let (all, left) = (end - first, (end - first).saturating_sub(taken));
            let bytes = outbox.bytes_for(to) as u64 * left / all.max(1);
            usize::try_from(bytes).unwrap_or(usize::MAX)
        };
        outbox.waiting().map(left).max().unwrap_or(0)
    }

    /// Removes and returns the received acknowledgements, if it is time to propose them to this
    /// shard's replicas.
    pub fn take_acknowledgements(
        &mut self,
        outbox: &Outbox,
        now: Duration,
    ) -> BTreeMap<ShardId, u64> {
        let is_due = outbox.weight() >= OUTBOX_FULL || now >= self.taken_due;
        if is_due && !self.taken.is_empty() {
            self.taken_due = now + TAKEN_EVERY;
            return std::mem::take(&mut self.taken);
        }
        BTreeMap::new()
    }

    /// Decides whether to propose received envelopes: they must follow the last proposed envelope
    /// without a gap and include a new one.
    pub fn admit(&mut self, from: ShardId, first: u64, count: u64, applied: u64) -> bool {
        let known = self.proposed.get(&from).copied().unwrap_or(0).max(applied);
        let fits = first <= known + 1 && first + count > known + 1;
        if fits {
            self.proposed.insert(from, first + count - 1);
        }
        fits
    }

    /// Forgets which received envelopes were proposed, because a proposal was lost. They are
    /// accepted again when they are resent.
    pub fn forget_proposed(&mut self) {
        self.proposed.clear();
    }
}
