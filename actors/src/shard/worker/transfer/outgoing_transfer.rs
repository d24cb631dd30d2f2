//! Outgoing transfer: the sender's position in a checkpoint, and its next piece.

use std::time::Duration;

use bytes::Bytes;
use raft::eraftpb::{ConfState, Message};

use super::cursor::{Cursor, Read};
use super::note::{Note, VERSION};
use super::rules::{SendRules, TransferId};
use crate::codec;
use crate::ids::ReplicaId;
use crate::shard::wire;
use crate::store::{Checkpoint, Chunk, LogStart, Pairs, Replicas, ShardImage};

/// Result of the read for a piece.
#[derive(Debug)]
pub enum Exported {
    /// The next keys in their order.
    Scanned(Chunk),
    /// Keys that have changed since the scan passed them, with `None` for a deleted one.
    Changed(Vec<(Vec<u8>, Option<Vec<u8>>)>),
}

/// An outgoing checkpoint. Each piece is read, encoded and sent before the next one is read.
pub(in crate::shard::worker) struct OutgoingTransfer {
    rules: SendRules,
    /// Number of this transfer, unique within the worker.
    number: u64,
    /// Raft's snapshot message, for the last piece.
    message: Message,
    cursor: Cursor,
    is_reading: bool,
    /// The next piece, encoded and waiting for credit on the link, and whether it is the last.
    ready: Option<(Bytes, bool)>,
}

impl OutgoingTransfer {
    /// Begins a transfer while no checkpoint is being written. `at` is the position of the one on
    /// disk.
    pub(super) fn new(message: Message, at: LogStart, number: u64, now: Duration) -> Self {
        let serial = at.term + number;
        let id = TransferId { leadership: message.term, index: at.index, serial };
        let (rules, cursor) = (SendRules::new(id, now), Cursor::default());
        Self { rules, number, message, cursor, is_reading: false, ready: None }
    }

    /// Whether the shard must begin no checkpoint.
    pub(in crate::shard::worker) fn pauses_checkpoints(&self) -> bool {
        self.cursor.pauses_checkpoints()
    }

    /// Notes the keys of a checkpoint before it is written.
    pub(in crate::shard::worker) fn checkpoint_begun(&mut self, checkpoint: &Checkpoint) {
        self.cursor.checkpoint_begun(checkpoint);
    }

    pub(super) fn checkpoint_stored(&mut self) {
        self.cursor.checkpoint_stored();
    }

    pub(super) const fn id(&self) -> TransferId {
        self.rules.which
    }

    pub(super) const fn number(&self) -> u64 {
        self.number
    }

    pub(super) const fn receiver(&self) -> ReplicaId {
        ReplicaId(self.message.to)
    }

    /// Begins the read of the next piece. Returns `None` if the previous one is not sent yet, or if
    /// the transfer waits for the receiver or for a checkpoint.
    pub(super) fn begin_read(&mut self) -> Option<Read> {
        if self.is_reading || self.ready.is_some() || self.rules.next().is_none() {
            return None;
        }
        let read = self.cursor.next_read();
        self.is_reading = read.is_some();
        read
    }

    /// Encodes the piece that was read. `image` describes the checkpoint on disk.
    pub(super) fn end_read(&mut self, read: Exported, image: ShardImage) {
        self.is_reading = false;
        let (pairs, deletes) = match read {
            Exported::Scanned(chunk) => {
                self.cursor.scanned(&chunk);
                (chunk.pairs, Vec::new())
            }
            Exported::Changed(values) => split(values),
        };
        let (which, number) = (self.id(), self.rules.pieces_sent());
        let is_last = self.cursor.is_complete();
        let end = is_last.then(|| self.end(image));
        let piece = Note::LivePiece { which, number, pairs, deletes, end };
        self.ready = Some((codec::seal(VERSION, &piece).into(), is_last));
    }

    /// Returns the piece that waits for the link.
    pub(super) fn ready_piece(&self) -> Option<Bytes> {
        self.ready.as_ref().map(|(bytes, _)| bytes.clone())
    }

    /// Records that the link has accepted the waiting piece.
    pub(super) fn piece_sent(&mut self, now: Duration) {
        if let Some((_, is_last)) = self.ready.take() {
            self.rules.sent(is_last, now);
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

    /// Returns the shard's head and Raft's snapshot message for the checkpoint that was sent.
    fn end(&mut self, image: ShardImage) -> (Vec<u8>, Vec<u8>) {
        let Replicas { voters, learners } = image.replicas;
        let metadata = self.message.mut_snapshot().mut_metadata();
        (metadata.index, metadata.term) = (image.at.index, image.at.term);
        metadata.set_conf_state(ConfState::from((voters, learners)));
        (image.head, wire::encode(&self.message).to_vec())
    }
}

/// Separates the keys with a value from the deleted ones.
fn split(values: Vec<(Vec<u8>, Option<Vec<u8>>)>) -> (Pairs, Vec<Vec<u8>>) {
    let (mut pairs, mut deletes) = (Vec::new(), Vec::new());
    for (key, value) in values {
        match value {
            Some(value) => pairs.push((key, value)),
            None => deletes.push(key),
        }
    }
    (pairs, deletes)
}
