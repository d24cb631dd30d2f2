//! Outbox sender: sends queued envelopes to the leaders of other shards until they are applied.
//!
//! This is volatile state of the leader: it records which envelopes were sent, and when. The queues
//! themselves are replicated state and live in `outbox`. Losing the volatile part costs one resend.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::time::Duration;

use super::outbox::Outbox;
use crate::ids::ShardId;
use crate::packet::Envelope;
use crate::resend_timer::ResendTimer;

/// Maximum number of envelopes in flight to one shard (sent, but not yet acknowledged as applied).
const IN_FLIGHT_MAX: u64 = 1024;
/// Maximum number of envelopes per packet, and their approximate maximum size in bytes.
const COUNT: usize = 128;
const BYTES: usize = 64 * 1024;
/// Minimum and maximum time without an acknowledgement after which all envelopes in flight are sent
/// again.
const RESEND_AFTER: Duration = Duration::from_millis(500);
const RESEND_TIMEOUT: RangeInclusive<Duration> = RESEND_AFTER..=Duration::from_secs(4);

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
#[derive(Debug, Clone, Copy, Default)]
struct SendWindow {
    /// Number of the oldest unacknowledged envelope. The outbox keeps older ones until their
    /// acknowledgement is committed.
    first: u64,
    /// Number of the next envelope to send.
    next: u64,
    /// Time of the last acknowledgement, or of the first send after it.
    progress: Duration,
    /// Time from `progress` to the last resend.
    waited: Duration,
}

/// Progress of sending to other shards and of receiving from them.
#[derive(Debug, Default)]
pub(crate) struct OutboxSender {
    /// Windows of the queues that have envelopes.
    windows: BTreeMap<ShardId, SendWindow>,
    /// Per sending shard: the newest received envelope that this leader has proposed.
    proposed: BTreeMap<ShardId, u64>,
    timer: ResendTimer,
}

impl OutboxSender {
    /// Returns the batches that can be sent to one shard now, within the in-flight limit.
    pub(crate) fn send(
        &mut self,
        outbox: &Outbox,
        to: ShardId,
        now: Duration,
    ) -> Vec<EnvelopeBatch> {
        let (first, end) = outbox.range(to);
        let window = self.windows.entry(to).or_default();
        let first = first.max(window.first);
        window.first = first;
        if window.next <= first {
            (window.next, window.progress) = (first, now.saturating_sub(window.waited));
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
    pub(crate) fn resend(&mut self, outbox: &Outbox, now: Duration) -> Vec<EnvelopeBatch> {
        self.windows.retain(|to, _| outbox.bytes_for(*to) > 0);
        let mut batches = Vec::new();
        for to in outbox.waiting() {
            if let Some(window) = self.windows.get_mut(&to) {
                let due = self.timer.next(window.waited, RESEND_TIMEOUT);
                let waited = now.saturating_sub(window.progress);
                if window.next > window.first && waited >= due {
                    (window.next, window.waited) = (window.first, waited);
                }
            }
            batches.extend(self.send(outbox, to, now));
        }
        batches
    }

    /// Restarts sending to a shard. The next `resend` repeats all unacknowledged envelopes.
    pub(crate) fn reroute(&mut self, to: ShardId) {
        if let Some(window) = self.windows.get_mut(&to) {
            (window.next, window.waited) = (window.first, Duration::ZERO);
        }
    }

    /// Records that another shard has applied all envelopes up to and including `upto`. Returns
    /// whether this is new. The caller must then remove them from the outbox.
    pub(crate) fn taken(&mut self, outbox: &Outbox, by: ShardId, upto: u64, now: Duration) -> bool {
        let (first, end) = outbox.range(by);
        let window = self.windows.entry(by).or_default();
        let is_new = (first.max(window.first)..end).contains(&upto);
        if is_new {
            if upto < window.next {
                self.timer.answered(now.saturating_sub(window.progress), RESEND_TIMEOUT);
            }
            (window.first, window.progress, window.waited) = (upto + 1, now, Duration::ZERO);
        }
        is_new
    }

    /// Returns the approximate number of unacknowledged bytes for the receiving shard with the
    /// most.
    #[must_use]
    pub(crate) fn under_way(&self, outbox: &Outbox) -> usize {
        let left = |to: ShardId| {
            let (first, end) = outbox.range(to);
            let taken =
                self.windows.get(&to).map_or(0, |window| window.first.saturating_sub(first));
            let (all, left) = (end - first, (end - first).saturating_sub(taken));
            let bytes = outbox.bytes_for(to) as u64 * left / all.max(1);
            usize::try_from(bytes).unwrap_or(usize::MAX)
        };
        outbox.waiting().map(left).max().unwrap_or(0)
    }

    /// Decides whether to propose received envelopes: they must follow the last proposed envelope
    /// without a gap and include a new one.
    pub(crate) fn admit(&mut self, from: ShardId, first: u64, count: u64, applied: u64) -> bool {
        let known = self.proposed.get(&from).copied().unwrap_or(0).max(applied);
        let fits = first <= known + 1 && first + count > known + 1;
        if fits {
            self.proposed.insert(from, first + count - 1);
        }
        fits
    }

    /// Forgets which received envelopes were proposed, because a proposal was lost. They are
    /// accepted again when they are resent.
    pub(crate) fn forget_proposed(&mut self) {
        self.proposed.clear();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ids::{Seq, UserId};
    use crate::packet::EnvelopeKind;

    const TO: ShardId = ShardId(1);

    fn outbox(envelopes: u64) -> Outbox {
        let (mut outbox, user) = (Outbox::default(), UserId::parse("bob").unwrap());
        for delivered in (1..=envelopes).map(Seq) {
            let what = EnvelopeKind::Receipt { by: user.clone(), delivered, read: Seq(0) };
            outbox.put(TO, Envelope { to: user.clone(), what });
        }
        outbox
    }

    fn ranges(batches: &[EnvelopeBatch]) -> Vec<(u64, usize)> {
        batches.iter().map(|batch| (batch.first, batch.envelopes.len())).collect()
    }

    #[test]
    fn only_unacknowledged_envelopes_are_sent_again() {
        let (mut outbox, mut sender, now) = (outbox(3), OutboxSender::default(), Duration::ZERO);
        assert_eq!(ranges(&sender.send(&outbox, TO, now)), [(1, 3)]);
        assert_eq!(
            [2, 2, 1, 4].map(|n| sender.taken(&outbox, TO, n, now)),
            [true, false, false, false]
        );
        assert_eq!(sender.resend(&outbox, RESEND_AFTER / 2), []);
        assert_eq!(ranges(&sender.resend(&outbox, RESEND_AFTER)), [(3, 1)]);
        sender.reroute(TO);
        assert_eq!(ranges(&sender.resend(&outbox, RESEND_AFTER)), [(3, 1)]);
        assert!(sender.taken(&outbox, TO, 3, RESEND_AFTER));
        assert_eq!(sender.resend(&outbox, RESEND_AFTER * 9), []);
        outbox.taken(TO, 3);
        sender.resend(&outbox, RESEND_AFTER * 9);
        assert!(sender.windows.is_empty(), "an empty queue needs no window");
    }

    #[test]
    fn resends_back_off_and_follow_the_delay_of_acknowledgements() {
        let (outbox, mut sender, at) = (outbox(2), OutboxSender::default(), Duration::from_millis);
        let sends = |sender: &mut OutboxSender, times: std::ops::Range<u64>| -> Vec<u64> {
            times.step_by(100).filter(|ms| !sender.resend(&outbox, at(*ms)).is_empty()).collect()
        };
        assert_eq!(sends(&mut sender, 0..3_500), [0, 500, 1_000, 2_000]);
        sender.taken(&outbox, TO, 1, at(3_500));
        assert_eq!(sends(&mut sender, 3_500..12_000), [7_500, 11_500]);
    }

    #[test]
    fn an_acknowledgement_opens_the_window_before_it_is_committed() {
        let (outbox, mut sender) = (outbox(IN_FLIGHT_MAX + 1), OutboxSender::default());
        sender.send(&outbox, TO, Duration::ZERO);
        assert_eq!(sender.resend(&outbox, Duration::ZERO), []);
        sender.taken(&outbox, TO, 1, Duration::ZERO);
        assert_eq!(ranges(&sender.resend(&outbox, Duration::ZERO)), [(IN_FLIGHT_MAX + 1, 1)]);
    }
}
