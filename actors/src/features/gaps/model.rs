//! Gaps: ranges of messages that a recipient never received, and lists of dropped messages.

use serde::{Deserialize, Serialize};

use crate::ids::{Conversation, Epoch, Number, Seq};

/// Maximum number of ranges in one list.
pub(crate) const RANGES_MAX: usize = 16;
/// Maximum number of conversations with expired ranges in a mailbox. Each checkpoint writes them.
pub(crate) const EXPIRED_MAX: usize = 1_000;
/// Number of conversations whose newest dropped entries a mailbox remembers at least.
pub(crate) const TRIMMED_KEPT: usize = 10_000;

/// Ranges of sequence numbers in ascending order, with both ends included.
///
/// A full list merges its two closest ranges. So it can cover too many numbers, but never too few.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SeqRanges(Vec<(Seq, Seq)>);

/// Conversations whose visible messages, or whose changes, a log has dropped.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Trimmed {
    /// Epoch of the log.
    pub epoch: Epoch,
    /// Newest dropped entry.
    pub low: Number,
    /// Entry after which the list is complete.
    pub since: Number,
    /// The conversations, in ascending order of `n`.
    pub conversations: Vec<TrimmedConversation>,
}

/// Conversation with dropped messages or changes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TrimmedConversation {
    /// The conversation.
    pub conv: Conversation,
    /// Newest such entry that the log has dropped.
    pub n: Number,
    /// Title, for a group of which the owner is a member.
    pub title: Option<Box<str>>,
}

/// Kind of a dropped entry that leaves a gap.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Loss {
    /// Visible message.
    Message,
    /// Group change, or erasure of a visible message by a user.
    Change,
}

/// Dropped entry: its number, with the highest bit set for a change.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct DroppedEntry(u64);

impl DroppedEntry {
    const CHANGE: u64 = 1 << 63;

    pub(crate) const fn new(n: Number, loss: Loss) -> Self {
        match loss {
            Loss::Message => Self(n.0),
            Loss::Change => Self(n.0 | Self::CHANGE),
        }
    }

    pub(crate) const fn n(self) -> Number {
        Number(self.0 & !Self::CHANGE)
    }

    pub(crate) const fn loss(self) -> Loss {
        if self.0 & Self::CHANGE == 0 { Loss::Message } else { Loss::Change }
    }
}

impl SeqRanges {
    /// Returns whether the list has no range.
    #[must_use]
    pub const fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns the first and the last number of each range.
    pub fn iter(&self) -> impl Iterator<Item = (Seq, Seq)> {
        self.0.iter().copied()
    }

    /// Returns the highest number, or 0.
    #[must_use]
    pub fn newest(&self) -> Seq {
        self.0.last().map_or(Seq(0), |(_, to)| *to)
    }

    /// Returns the numbers after `after`, up to and including `last`.
    #[must_use]
    pub fn within(&self, after: Seq, last: Seq) -> Self {
        let first = Seq(after.0.saturating_add(1));
        self.iter().map(|(from, to)| (from.max(first), to.min(last))).collect()
    }

    /// Returns the approximate memory size in bytes.
    #[must_use]
    pub fn weight(&self) -> usize {
        size_of_val(self.0.as_slice())
    }
}

/// Ignores a range that ends before it begins.
impl Extend<(Seq, Seq)> for SeqRanges {
    fn extend<T: IntoIterator<Item = (Seq, Seq)>>(&mut self, ranges: T) {
        let all = &mut self.0;
        all.extend(ranges);
        all.retain(|(from, to)| from <= to);
        all.sort_unstable();
        all.dedup_by(|(from, to), (_, end)| {
            let touches = from.0 <= end.0.saturating_add(1);
            if touches {
                *end = (*end).max(*to);
            }
            touches
        });
        if all.len() <= RANGES_MAX {
            return;
        }
        // Each range but the first has a distance to the one before it. The widest distances stay.
        let mut starts: Vec<(u64, Seq)> =
            all.windows(2).map(|pair| (pair[1].0.0 - pair[0].1.0, pair[1].0)).collect();
        starts.sort_unstable();
        let kept = &starts[all.len() - RANGES_MAX..];
        all.dedup_by(|(from, to), (_, end)| {
            let is_merged = kept.iter().all(|(_, start)| start != from);
            if is_merged {
                *end = *to;
            }
            is_merged
        });
    }
}

impl FromIterator<(Seq, Seq)> for SeqRanges {
    fn from_iter<T: IntoIterator<Item = (Seq, Seq)>>(ranges: T) -> Self {
        let mut all = Self::default();
        all.extend(ranges);
        all
    }
}
