//! Checkpoint transfer: sends a shard's checkpoint in pieces to a replica that has fallen behind.
//!
//! While a checkpoint is sent, the shard writes no other one, so all pieces belong to the same
//! state. Raft's snapshot message travels in the last piece. The receiver processes it only when
//! all pieces are on disk.
//!
//! The sender reports success to Raft only after the receiving replica has installed or refused the
//! checkpoint. If it reported success earlier, Raft would continue at once, find the checkpoint
//! missing and start the transfer again.

mod rules;

use std::sync::Arc;

use bytes::Bytes;
use ractor::ActorProcessingErr;
use raft::eraftpb::{Message, Snapshot};
use serde::{Deserialize, Serialize};

use super::checkpoint;
use super::{Msg, WorkerCore};
use crate::cluster::Class;
use crate::codec;
use crate::ids::{NodeId, ReplicaId, ShardId};
use crate::packet::Packet;
use crate::shard::replica::carries_image;
use crate::shard::wire;
use crate::store::LogStart;
use crate::store::StoreError;
use crate::store::{Chunk, Last, Pairs, Replicas, ShardImage, VALUE_BYTES_MAX};
use rules::{Answer, Piece, ReceiveRules, SendRules, TransferId};

/// Approximate size of the keys and values in one piece, in bytes. A single value has at most 64
/// KiB.
const PIECE_BYTES: usize = 64 * 1024;
/// Format version of `Note`.
const VERSION: u8 = 1;

/// An outgoing checkpoint.
pub(super) struct OutgoingTransfer {
    rules: SendRules,
    /// The number of this transfer, unique within the worker.
    number: u64,
    message: Message,
    after: Option<Vec<u8>>,
    reading: bool,
    /// The next piece, encoded and waiting for credit on the link.
    ready: Option<(Bytes, Last)>,
}

/// An incoming checkpoint.
pub(super) struct IncomingTransfer {
    rules: ReceiveRules,
    /// Raft's snapshot message and the shard's head, both from the last piece.
    last: Option<(Message, Vec<u8>)>,
}

/// Messages between sender and receiver of a checkpoint.
#[derive(Serialize, Deserialize)]
enum Note {
    /// From the sender: the next keys and values.
    Piece {
        which: TransferId,
        number: u32,
        pairs: Pairs,
        /// The shard's head and Raft's snapshot message. Present only in the last piece.
        end: Option<(Vec<u8>, Vec<u8>)>,
    },
    /// From the receiver: the number of pieces on its disk.
    Taken { which: TransferId, pieces: u32 },
    /// From the receiver: the transfer is over, and the checkpoint was either installed or refused.
    Over { which: TransferId, taken: bool },
}

/// Whether Raft's snapshot message belongs to the received checkpoint. For any other one, Raft
/// would install a state whose data is missing.
fn is_about(message: &Message, which: TransferId) -> bool {
    let metadata = message.get_snapshot().get_metadata();
    carries_image(message) && (metadata.index, metadata.term) == (which.index, which.term)
}

/// Whether the sizes in a piece are within the limits of the checkpoint store. A correct sender
/// never exceeds them.
fn can_be_kept(pairs: &Pairs, head: Option<&Vec<u8>>) -> bool {
    let fits = |(key, value): &(Vec<u8>, Vec<u8>)| key.len().max(value.len()) <= VALUE_BYTES_MAX;
    pairs.iter().all(fits) && head.is_none_or(|head| head.len() <= checkpoint::IMAGE_HEAD_BYTES_MAX)
}

/// For fuzzing: decodes a note and its contents. Returns whether it was valid.
pub(crate) fn fuzz(bytes: &[u8]) -> bool {
    let Some(note) = codec::open_anyway::<Note>(VERSION, bytes) else { return false };
    if let Note::Piece { pairs, end: Some((head, message)), .. } = note {
        let _any =
            wire::decode(&message).map(|message| crate::shard::replica::raft_input::fuzz(&message));
        let _state = crate::shard::state::fuzz(head.get(2..).unwrap_or_default());
        for (key, value) in pairs {
            let _any =
                crate::mailbox::checkpoint::fuzz(&key) || crate::mailbox::checkpoint::fuzz(&value);
        }
    }
    true
}

/// For fuzzing: one valid note of each type.
pub(crate) fn seeds() -> Vec<Vec<u8>> {
    let mut message = Message::default();
    message.set_msg_type(raft::eraftpb::MessageType::MsgSnapshot);
    (message.to, message.from, message.term) = (1, 2, 4);
    let metadata = message.mut_snapshot().mut_metadata();
    (metadata.index, metadata.term) = (12, 4);
    metadata.mut_conf_state().voters = vec![1, 2, 3];
    let which = TransferId { leadership: 4, index: 12, term: 4 };
    let pairs = crate::mailbox::checkpoint::seeds();
    let end = Some((vec![0, 0], wire::encode(&message).to_vec()));
    let notes = [
        Note::Piece { which, number: 0, pairs, end },
        Note::Taken { which, pieces: 3 },
        Note::Over { which, taken: true },
    ];
    notes.iter().map(|note| codec::seal(VERSION, note)).collect()
}

impl IncomingTransfer {
    /// Whether Raft has received the snapshot message but not accepted the checkpoint yet.
    pub(super) fn is_handed(&self) -> bool {
        self.rules.is_handed()
    }
}

impl WorkerCore {
    /// Starts sending the checkpoints that Raft has requested.
    pub(super) fn start_transfers(&mut self, shard: ShardId, messages: Vec<Message>) {
        for message in messages {
            let (node, now) = (ReplicaId(message.to).node(), self.now());
            let metadata = message.get_snapshot().get_metadata();
            let (index, term) = (metadata.index, metadata.term);
            let Some(hosted) = self.shards.get_mut(&shard) else { return };
            if !self.router.is_up(node) {
                // A restarted node would drop the first piece. Raft asks again when it answers.
                hosted.replica.snapshot_sent(node, false);
                continue;
            }
            tracing::info!(%shard, %node, index, "sending a checkpoint");
            self.transfers += 1;
            let transfer = OutgoingTransfer {
                rules: SendRules::new(TransferId { leadership: message.term, index, term }, now),
                number: self.transfers,
                message,
                after: None,
                reading: false,
                ready: None,
            };
            hosted.transfers.insert(node, transfer);
            self.export(shard, node);
        }
    }

    /// Starts reading the next piece, if the receiver can take one more.
    fn export(&mut self, shard: ShardId, node: NodeId) {
        let hosted = self.shards.get_mut(&shard);
        let Some(transfer) = hosted.and_then(|h| h.transfers.get_mut(&node)) else { return };
        if transfer.reading || transfer.ready.is_some() || transfer.rules.next().is_none() {
            return;
        }
        transfer.reading = true;
        let (worker, number) = (Arc::clone(&self.host), transfer.number);
        let reply = Box::new(move |chunk| {
            worker.send(Msg::Exported(shard, node, number, chunk));
        });
        self.storage.export(shard, transfer.after.clone(), PIECE_BYTES, reply);
    }

    /// Encodes a piece that was read from disk, and sends it as soon as the link accepts it.
    pub(super) fn exported(
        &mut self,
        shard: ShardId,
        node: NodeId,
        number: u64,
        chunk: Result<Chunk, StoreError>,
    ) {
        let image = self.storage.image(shard);
        let hosted = self.shards.get_mut(&shard);
        let Some(transfer) = hosted.and_then(|h| h.transfers.get_mut(&node)) else { return };
        if transfer.number != number {
            return;
        }
        transfer.reading = false;
        let (which, piece) = (transfer.rules.which, transfer.rules.next());
        let at = LogStart { index: which.index, term: which.term };
        let chunk = chunk.ok().filter(|chunk| chunk.at == at);
        // The checkpoint may have been replaced since the piece was read, by one whose write began
        // before this transfer.
        let head = image.filter(|image| image.at == at).map(|image| image.head);
        let (Some(chunk), Some(head), Some(number)) = (chunk, head, piece) else {
            self.end_transfer(shard, node, false);
            return;
        };
        transfer.after = chunk.pairs.last().map(|(key, _)| key.clone());
        let end =
            (chunk.last == Last::Yes).then(|| (head, wire::encode(&transfer.message).to_vec()));
        let piece = Note::Piece { which, number, pairs: chunk.pairs, end };
        transfer.ready = Some((codec::seal(VERSION, &piece).into(), chunk.last));
        self.send_piece(shard, node);
    }

    fn send_piece(&mut self, shard: ShardId, node: NodeId) {
        let now = self.now();
        let hosted = self.shards.get_mut(&shard);
        let Some(transfer) = hosted.and_then(|h| h.transfers.get_mut(&node)) else { return };
        let Some((bytes, last)) = transfer.ready.take() else { return };
        let packets = [Packet::Snapshot(shard, bytes.clone())];
        if self.router.send(node, Class::Bulk, &packets).is_err() {
            transfer.ready = Some((bytes, last));
            return;
        }
        transfer.rules.sent(last == Last::Yes, now);
        self.export(shard, node);
    }

    fn end_transfer(&mut self, shard: ShardId, node: NodeId, arrived: bool) {
        let Some(hosted) = self.shards.get_mut(&shard) else { return };
        hosted.transfers.remove(&node);
        hosted.replica.snapshot_sent(node, arrived);
        if !arrived {
            tracing::warn!(%shard, %node, "checkpoint transfer failed; Raft will request it again");
        }
        self.touch(shard);
    }

    /// Ends all transfers to a node after its link was lost.
    pub(super) fn end_transfers_to(&mut self, node: NodeId) {
        let all = self.shards.iter().filter(|(_, hosted)| hosted.transfers.contains_key(&node));
        for shard in all.map(|(shard, _)| *shard).collect::<Vec<_>>() {
            self.end_transfer(shard, node, false);
        }
    }

    /// Sends pieces that waited for credit, and ends transfers without progress.
    pub(super) fn continue_transfers(&mut self) {
        let now = self.now();
        let mut all = Vec::new();
        for (shard, hosted) in &self.shards {
            for (node, transfer) in &hosted.transfers {
                all.push((*shard, *node, transfer.rules.is_stuck(now)));
            }
        }
        for (shard, node, stuck) in all {
            if stuck {
                self.end_transfer(shard, node, false);
            } else {
                self.send_piece(shard, node);
            }
        }
    }

    /// Handles a note from the other end of a transfer.
    pub(super) fn transfer_note(&mut self, from: NodeId, shard: ShardId, bytes: &[u8]) {
        let note = match codec::open::<Note>(VERSION, bytes) {
            Ok(note) => note,
            Err(error) => {
                tracing::warn!(%shard, node = %from, %error, "invalid checkpoint message");
                return;
            }
        };
        let now = self.now();
        let (about, pieces, over) = match note {
            Note::Piece { which, number, pairs, end } => {
                return self.piece(from, shard, (which, number), pairs, end);
            }
            Note::Taken { which, pieces } => (which, pieces, None),
            Note::Over { which, taken } => (which, 0, Some(taken)),
        };
        let hosted = self.shards.get_mut(&shard);
        let transfer = hosted.and_then(|hosted| hosted.transfers.get_mut(&from));
        let Some(transfer) = transfer.filter(|transfer| transfer.rules.which == about) else {
            return;
        };
        transfer.rules.taken(pieces, now);
        match over {
            Some(taken) => self.end_transfer(shard, from, taken),
            None => self.export(shard, from),
        }
    }

    /// Sends a note to the sender of a checkpoint. It has control priority, because it is small and
    /// never repeated. It can be lost only together with the link.
    fn answer(&self, to: NodeId, shard: ShardId, note: &Note) {
        let packets = [Packet::Snapshot(shard, codec::seal(VERSION, note).into())];
        let _link_lost = self.router.send(to, Class::Control, &packets);
    }

    fn piece(
        &mut self,
        from: NodeId,
        shard: ShardId,
        (which, number): (TransferId, u32),
        pairs: Pairs,
        end: Option<(Vec<u8>, Vec<u8>)>,
    ) {
        if !can_be_kept(&pairs, end.as_ref().map(|(head, _)| head)) {
            tracing::warn!(%shard, node = %from, number, "checkpoint piece rejected: too large");
            return;
        }
        let sender = self.router.replica(from);
        let Some(hosted) = self.shards.get_mut(&shard) else { return };
        let known = hosted.arrival.as_ref().map(|arrival| &arrival.rules);
        if known.is_none() && hosted.replica.is_installing() {
            return;
        }
        match (rules::judge(known, from, which, number), known) {
            (Piece::Begins, _) => {
                self.transfers += 1;
                let rules = ReceiveRules::new(from, which, self.transfers);
                hosted.arrival = Some(IncomingTransfer { rules, last: None });
                self.storage.import_begin(shard, Box::new(|_| ()));
            }
            (Piece::Next, _) => {}
            (Piece::Repeats, Some(known)) => {
                let pieces = known.taken();
                return self.answer(from, shard, &Note::Taken { which, pieces });
            }
            (Piece::Repeats | Piece::Unexpected, _) => {
                tracing::debug!(%shard, node = %from, number, "unexpected checkpoint piece");
                return;
            }
        }
        let Some(arrival) = hosted.arrival.as_mut() else { return };
        arrival.rules.goes_on(end.is_some());
        if let Some((head, message)) = end {
            let message = wire::decode(&message).ok().filter(|message| {
                is_about(message, which) && sender == Some(ReplicaId(message.from))
            });
            arrival.last = message.map(|message| (message, head));
        }
        let (worker, number) = (Arc::clone(&self.host), arrival.rules.number());
        let done = Box::new(move |done| {
            worker.send(Msg::Imported(shard, number, done));
        });
        self.storage.import_chunk(shard, pairs, done);
    }

    /// Handles the result of one disk operation of the transfer with this number.
    pub(super) fn imported(
        &mut self,
        shard: ShardId,
        number: u64,
        done: Result<(), StoreError>,
    ) -> Result<(), ActorProcessingErr> {
        let Some(hosted) = self.shards.get_mut(&shard) else { return Ok(()) };
        let Some(arrival) = hosted.arrival.as_mut() else { return Ok(()) };
        if arrival.rules.number() != number {
            return Ok(());
        }
        if let Err(error) = done {
            tracing::error!(%shard, %error, "receiving a checkpoint failed");
            if arrival.rules.is_finishing() {
                return Err(error.into());
            }
            self.drop_arrival(shard);
            return Ok(());
        }
        let (from, which) = (arrival.rules.from, arrival.rules.which);
        match arrival.rules.done(number) {
            Answer::Stale => {}
            Answer::Taken(pieces) => self.answer(from, shard, &Note::Taken { which, pieces }),
            Answer::Whole(pieces) => match arrival.last.clone() {
                // Raft either accepts this checkpoint, which leads to `install`, or drops it.
                Some((message, _)) => {
                    hosted.replica.step(message);
                    self.answer(from, shard, &Note::Taken { which, pieces });
                    self.touch(shard);
                }
                None => self.drop_arrival(shard),
            },
            Answer::Finished => return self.finish_install(shard),
        }
        Ok(())
    }

    /// Discards an incoming checkpoint and tells its sender. Raft then requests what is needed.
    pub(super) fn drop_arrival(&mut self, shard: ShardId) {
        let arrival = self.shards.get_mut(&shard).and_then(|hosted| hosted.arrival.take());
        let Some(IncomingTransfer { rules, .. }) = arrival else { return };
        self.storage.import_abort(shard);
        self.answer(rules.from, shard, &Note::Over { which: rules.which, taken: false });
    }

    /// Replaces the shard's state by the received checkpoint in one atomic step, after Raft has
    /// accepted it.
    pub(super) fn install(&mut self, shard: ShardId, snapshot: &Snapshot) {
        let metadata = snapshot.get_metadata();
        let at = LogStart { index: metadata.index, term: metadata.term };
        let Some(hosted) = self.shards.get_mut(&shard) else { return };
        let here = |which: TransferId| (which.index, which.term) == (at.index, at.term);
        let Some(arrival) = hosted.arrival.as_mut().filter(|arrival| here(arrival.rules.which))
        else {
            // Invariant: Raft receives the snapshot message only after all pieces are on disk.
            unreachable!("installed a checkpoint that was not received");
        };
        arrival.rules.finish();
        let head = arrival.last.take().map(|(_, head)| head).unwrap_or_default();
        let conf = metadata.get_conf_state();
        let replicas = Replicas { voters: conf.voters.clone(), learners: conf.learners.clone() };
        let image = ShardImage { generation: 0, at, replicas, head };
        let (worker, number) = (Arc::clone(&self.host), arrival.rules.number());
        let reply = Box::new(move |done| {
            worker.send(Msg::Imported(shard, number, done));
        });
        self.storage.import_finish(shard, image, reply);
    }

    fn finish_install(&mut self, shard: ShardId) -> Result<(), ActorProcessingErr> {
        let mut state = checkpoint::restore(shard, self.router.shards(), &*self.storage)?;
        state.set_large(self.settings.large_group);
        let Some(hosted) = self.shards.get_mut(&shard) else { return Ok(()) };
        tracing::info!(%shard, index = state.applied().0, "checkpoint installed");
        hosted.storing.restart_at(state.applied().0);
        hosted.replica.installed(state);
        hosted.images += 1;
        if let Some(IncomingTransfer { rules, .. }) = hosted.arrival.take() {
            self.answer(rules.from, shard, &Note::Over { which: rules.which, taken: true });
        }
        self.touch(shard);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn raft_gets_only_the_message_of_the_received_checkpoint() {
        let seeds = seeds();
        let Note::Piece { which, end: Some((_, message)), .. } =
            codec::open(VERSION, &seeds[0]).unwrap()
        else {
            panic!("not a piece");
        };
        let message = wire::decode(&message).unwrap();
        assert!(is_about(&message, which));
        assert!(!is_about(&message, TransferId { index: which.index + 1, ..which }));
        assert!(!is_about(&message, TransferId { term: which.term - 1, ..which }));
        let mut other = message;
        other.set_msg_type(raft::eraftpb::MessageType::MsgAppend);
        assert!(!is_about(&other, which));
    }

    #[test]
    fn too_large_pieces_are_refused() {
        let pairs = |key: usize, value: usize| vec![(vec![1; key], vec![1; value])];
        assert!(can_be_kept(&pairs(70, VALUE_BYTES_MAX), None));
        assert!(!can_be_kept(&pairs(70, VALUE_BYTES_MAX + 1), None));
        assert!(!can_be_kept(&pairs(VALUE_BYTES_MAX + 1, 0), None));
        let head = |bytes: usize| vec![0; bytes];
        assert!(can_be_kept(&Vec::new(), Some(&head(checkpoint::IMAGE_HEAD_BYTES_MAX))));
        assert!(!can_be_kept(&Vec::new(), Some(&head(VALUE_BYTES_MAX))));
    }

    proptest! {
        #[test]
        fn no_bytes_make_a_note_panic(
            seed in prop::sample::select(seeds()),
            hits in prop::collection::vec((any::<prop::sample::Index>(), any::<u8>()), 0..6),
            cut in any::<prop::sample::Index>(),
        ) {
            let mut bytes = seed;
            hits.iter().for_each(|(at, value)| *at.get_mut(&mut bytes) ^= value);
            let _note = fuzz(&bytes);
            let _cut = fuzz(&bytes[..cut.index(bytes.len())]);
        }
    }
}
