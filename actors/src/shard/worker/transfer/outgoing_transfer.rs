//! Outgoing transfer: the sender's position in a checkpoint, and its next piece.

use std::time::Duration;

use bytes::Bytes;
use raft::eraftpb::Message;

use super::note::{Note, VERSION};
use super::rules::{SendRules, TransferId};
use crate::codec;
use crate::shard::wire;
use crate::store::{Chunk, Last, LogStart, ShardImage};

/// An outgoing checkpoint. Each piece is read, encoded and sent before the next one is read.
pub(in crate::shard::worker) struct OutgoingTransfer {
    rules: SendRules,
    /// Number of this transfer, unique within the worker.
    number: u64,
    /// Raft's snapshot message, for the last piece.
    message: Message,
    /// Last key of the previous piece.
    after: Option<Vec<u8>>,
    is_reading: bool,
    /// The next piece, encoded and waiting for credit on the link.
    ready: Option<(Bytes, Last)>,
}

impl OutgoingTransfer {
    /// Begins the transfer of the checkpoint that Raft's snapshot message names.
    pub(super) fn new(message: Message, number: u64, now: Duration) -> Self {
        let metadata = message.get_snapshot().get_metadata();
        let id =
            TransferId { leadership: message.term, index: metadata.index, term: metadata.term };
        let rules = SendRules::new(id, now);
        Self { rules, number, message, after: None, is_reading: false, ready: None }
    }

    pub(super) const fn id(&self) -> TransferId {
        self.rules.which
    }

    pub(super) const fn number(&self) -> u64 {
        self.number
    }

    /// Returns the key after which the next piece begins.
    pub(super) fn last_key(&self) -> Option<Vec<u8>> {
        self.after.clone()
    }

    /// Begins the read of the next piece. Returns false if the previous one is not sent yet, or if
    /// the receiver can take no more.
    pub(super) fn begin_read(&mut self) -> bool {
        let may_read = !self.is_reading && self.ready.is_none() && self.rules.next().is_some();
        self.is_reading |= may_read;
        may_read
    }

    /// Encodes the piece that was read. `image` describes the checkpoint on disk. Returns false if
    /// the transfer cannot continue.
    pub(super) fn end_read(&mut self, chunk: Option<Chunk>, image: Option<ShardImage>) -> bool {
        self.is_reading = false;
        let which = self.id();
        let at = LogStart { index: which.index, term: which.term };
        let chunk = chunk.filter(|chunk| chunk.at == at);
        // The checkpoint may have been replaced since the piece was read, by one whose write began
        // before this transfer.
        let head = image.filter(|image| image.at == at).map(|image| image.head);
        let (Some(chunk), Some(head), Some(number)) = (chunk, head, self.rules.next()) else {
            return false;
        };
        self.after = chunk.pairs.last().map(|(key, _)| key.clone());
        let end = (chunk.last == Last::Yes).then(|| (head, wire::encode(&self.message).to_vec()));
        let piece = Note::Piece { which, number, pairs: chunk.pairs, end };
        self.ready = Some((codec::seal(VERSION, &piece).into(), chunk.last));
        true
    }

    /// Returns the piece that waits for the link.
    pub(super) fn ready_piece(&self) -> Option<Bytes> {
        self.ready.as_ref().map(|(bytes, _)| bytes.clone())
    }

    /// Records that the link has accepted the waiting piece.
    pub(super) fn piece_sent(&mut self, now: Duration) {
        if let Some((_, last)) = self.ready.take() {
            self.rules.sent(last == Last::Yes, now);
        }
    }

    /// Records the number of pieces that are on the receiver's disk.
    pub(super) fn pieces_taken(&mut self, pieces: u32, now: Duration) {
        self.rules.taken(pieces, now);
    }

    /// Whether the transfer has made no progress for too long.
    pub(super) fn is_stuck(&self, now: Duration) -> bool {
        self.rules.is_stuck(now)
    }
}
