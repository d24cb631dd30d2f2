//! Envelopes: messages from one mailbox to another.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::ids::{Cid, Conversation, DeviceId, GroupId, MessageId, Seq, Timestamp, UserId};
use crate::message::gaps::SeqRanges;
use crate::message::privacy::BlockList;
use crate::message::{Content, EntryKind, ErasureTarget, REFERENCES_MAX, bots};
use crate::mutant::{Mutant, is_planted};

/// Message from one mailbox to another, possibly in a different shard. Envelopes are numbered per
/// pair of shards.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Envelope {
    /// Owner of the receiving mailbox.
    pub to: UserId,
    /// Content of the envelope.
    pub what: EnvelopeKind,
}

/// Content of an envelope.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum EnvelopeKind {
    /// The sender's own copy of an accepted message.
    Sent {
        /// Server id of the message.
        mid: MessageId,
        /// Conversation in which it was sent.
        conv: Conversation,
        /// Sequence number in the conversation.
        seq: Seq,
        /// Time at which it was accepted.
        at: Timestamp,
        /// Id that the sender gave to it.
        cid: Cid,
        /// Device that sent it.
        device: DeviceId,
        /// Content of the message.
        #[serde(deserialize_with = "Content::decode_shared")]
        content: Arc<Content>,
    },
    /// Receipt: messages were delivered to `by`, or read by them.
    Receipt {
        /// The user who received them.
        by: UserId,
        /// Newest delivered message.
        delivered: Seq,
        /// Newest read message.
        read: Seq,
    },
    /// A message expired, because its recipient never fetched it.
    Expired {
        /// The recipient.
        by: UserId,
        /// Server id of the message.
        mid: MessageId,
        /// Sequence number of the message.
        seq: Seq,
    },
    /// Next entry of a group, for all members in one shard. Here `to` is the group that sends it.
    /// An envelope with a reference counts as one envelope for each message to which it refers.
    Spread {
        /// The members, in alphabetical order.
        members: Arc<[UserId]>,
        /// Group message, group change, or reference to group messages.
        what: EntryKind,
        /// Id that the sender gave to a group message. Present only if the sender is one of these
        /// members.
        cid: Option<Cid>,
    },
    /// Receipt to a group member: all other members have received or read the member's messages.
    Ticks {
        /// The group.
        group: GroupId,
        /// Newest message delivered to all others.
        delivered: Seq,
        /// Newest message read by all others.
        read: Seq,
    },
    /// Notice to a group: a member's account was erased. The group must remove the member.
    Left {
        /// The erased user.
        by: UserId,
    },
    /// Notice to the author of a message: the message was erased for everyone.
    Erased(ErasureTarget),
    /// Notice to the author of a group's next entry: the storage that it takes.
    Charge {
        /// The group.
        group: GroupId,
        /// Size of all copies and references.
        bytes: u64,
        /// Whether the author creates or joins the group.
        joins: bool,
    },
    /// Receipt to a group from a member who has blocked users.
    RestrictedReceipt {
        /// The member.
        by: UserId,
        /// Newest delivered message.
        delivered: Seq,
        /// Newest read message.
        read: Seq,
        /// Users who must not see the receipt.
        blocked: BlockList,
    },
    /// Notice from a bot to its group, or from an owner to its bot.
    Bot {
        /// The sender.
        by: UserId,
        /// The notice.
        notice: bots::Notice,
    },
    /// Notice to a group, directly before a receipt of the same member.
    ExpiredInGroup {
        /// The member.
        by: UserId,
        /// Messages that the member never received.
        expired: SeqRanges,
    },
    /// Like `Ticks`, if the receipt passes expired messages.
    TicksWithExpired {
        /// The group.
        group: GroupId,
        /// Newest message delivered to all others.
        delivered: Seq,
        /// Newest message read by all others.
        read: Seq,
        /// Messages that one of the others never received.
        expired: SeqRanges,
    },
    /// Like `Erased`, for a message that is silent or has disappeared. A device that misses the
    /// erasure has no gap.
    ErasedSilent(ErasureTarget),
}

impl Envelope {
    /// Whether clients wait for the envelope. This holds for group messages on their way to
    /// members.
    pub(crate) const fn is_urgent(&self) -> bool {
        matches!(self.what, EnvelopeKind::Spread { .. })
    }

    /// Whether the envelope is a member's receipt to a group, or a group's receipt to a sender.
    pub(crate) fn is_group_receipt(&self) -> bool {
        match self.what {
            EnvelopeKind::Receipt { .. } => !self.to.is_user(),
            EnvelopeKind::RestrictedReceipt { .. }
            | EnvelopeKind::ExpiredInGroup { .. }
            | EnvelopeKind::Ticks { .. }
            | EnvelopeKind::TicksWithExpired { .. } => true,
            _ => false,
        }
    }

    /// Returns the number of envelopes that this one represents, at least 1.
    #[must_use]
    pub fn count(&self) -> u64 {
        match &self.what {
            EnvelopeKind::Spread { what, .. } if !is_planted(Mutant::CountsPostsOnce) => {
                what.reference().map_or(1, |(_, _, count)| u64::from(count).max(1))
            }
            _ => 1,
        }
    }

    /// Drops the first `known` of the envelopes that this one represents. Returns `None` if nothing
    /// is left.
    #[must_use]
    pub fn without(mut self, known: u64) -> Option<Self> {
        if known >= self.count() {
            return None;
        }
        if let EnvelopeKind::Spread { what, .. } = &mut self.what
            && let Some((seq, count)) = what.referred_range()
        {
            seq.0 = seq.0.saturating_add(known);
            *count -= u32::try_from(known).unwrap_or(0);
        }
        Some(self)
    }

    /// Merges the next envelope into this one. That is possible if both refer to consecutive
    /// messages of one group for the same members, and both or neither are silent. Returns whether
    /// it has merged them.
    fn join(&mut self, next: &Self) -> bool {
        if let EnvelopeKind::Spread { members, what, cid: None } = &mut self.what
            && let EnvelopeKind::Spread { members: others, what: later, cid: None } = &next.what
            && let Some((group, follows, more)) = later.reference()
            && what.reference().is_some_and(|(ours, ..)| ours == group)
            && what.is_silent() == later.is_silent()
            && (Arc::ptr_eq(members, others) || *members == *others)
            && let Some((seq, count)) = what.referred_range()
            && seq.0.checked_add(u64::from(*count)) == Some(follows.0)
            && let Some(all) = count.checked_add(more).filter(|all| *all <= REFERENCES_MAX)
        {
            *count = all;
            return true;
        }
        false
    }

    /// Merges references to consecutive group messages. This saves most of the envelopes when many
    /// messages are sent to large groups.
    #[must_use]
    pub fn joined(mut envelopes: Vec<Self>) -> Vec<Self> {
        envelopes.dedup_by(|next, last| last.join(next));
        envelopes
    }

    /// Returns the owners of the mailboxes that this envelope changes.
    pub fn owners(&self) -> impl Iterator<Item = &UserId> {
        let (one, many): (_, &[UserId]) = match &self.what {
            EnvelopeKind::Spread { members, .. } => (None, members),
            _ => (Some(&self.to), &[]),
        };
        one.into_iter().chain(many)
    }
}
