//! Checkpoint transfer: sends a shard's checkpoint in pieces to a replica that has fallen behind.
//!
//! A replica needs a checkpoint only if it has no state, or if the journal lacks its entries
//! (`catch_up`). Transfers take turns (`queue`), and each has a `window` of pieces in flight. The
//! receiver's disk must have `room` for it.
//!
//! A transfer is *live*: the shard writes further checkpoints, and the receiver ends with the newest
//! (`cursor`). Raft's snapshot message travels in the last piece. The receiver processes it only when
//! all pieces are on disk.
//!
//! The sender reports success to Raft only after the receiving replica has installed or refused the
//! checkpoint. If it reported success earlier, Raft would continue at once, find the checkpoint
//! missing and start the transfer again.

mod catch_up;
mod cursor;
pub(super) mod note;
mod outgoing_transfer;
mod queue;
mod room;
mod rules;
#[cfg(test)]
mod tests;
mod window;

use std::sync::Arc;

use ractor::ActorProcessingErr;
use raft::eraftpb::{Message, Snapshot};

use super::checkpoint::head::restore;
use super::{Msg, WorkerCore};
use crate::cluster::Class;
use crate::codec;
use crate::ids::{NodeId, ReplicaId, ShardId};
use crate::packet::Packet;
use crate::shard::wire;
use crate::store::{LogStart, Pairs, Replicas, ShardImage, StoreError};
use cursor::{PIECE_BYTES, Read};
use note::{Note, VERSION, can_be_kept, is_about};
use rules::{Answer, Piece, ReceiveRules, TransferId};

pub(super) use catch_up::CatchUp;
pub(crate) use note::{fuzz, seeds};
pub(super) use outgoing_transfer::{Exported, OutgoingTransfer};
pub(super) use queue::TransferQueue;
pub(super) use room::TransferRoom;

/// Content of a received piece.
struct Content {
    pairs: Pairs,
    deletes: Vec<Vec<u8>>,
    end: Option<(Vec<u8>, Vec<u8>)>,
}

/// An incoming checkpoint.
pub(super) struct IncomingTransfer {
    rules: ReceiveRules,
    /// Raft's snapshot message and the shard's head, both from the last piece.
    last: Option<(Message, Vec<u8>)>,
}

impl IncomingTransfer {
    /// Whether Raft has received the snapshot message but not accepted the checkpoint yet.
    pub(super) fn is_handed(&self) -> bool {
        self.rules.is_handed()
    }
}

impl WorkerCore {
    /// Queues the checkpoints that Raft has requested.
    pub(super) fn queue_transfers(&mut self, shard: ShardId, messages: Vec<Message>) {
        for message in messages {
            let node = ReplicaId(message.to).node();
            let Some(hosted) = self.shards.get_mut(&shard) else { return };
            hosted.transfers.remove(&node);
            if !self.router.is_up(node) {
                // A restarted node would drop the first piece. Raft asks again when it answers.
                hosted.replica.snapshot_sent(node, false);
                continue;
            }
            self.transfer_queue.push(shard, message);
            self.start_transfers();
        }
    }

    /// Starts the queued transfers that the limits allow.
    fn start_transfers(&mut self) {
        while !self.transfer_queue.is_empty() {
            let running: Vec<NodeId> =
                self.shards.values().flat_map(|hosted| hosted.transfers.keys().copied()).collect();
            let damage = self.damage.read();
            // A new transfer would not know the keys that a running checkpoint changes.
            let is_ready = |shard| {
                self.shards.get(&shard).is_none_or(|it| !it.checkpoints.is_running())
                    && damage.shards.get(&shard).is_none_or(|it| it.values.is_empty())
            };
            let Some((shard, message)) = self.transfer_queue.pop(&running, is_ready) else {
                return;
            };
            self.start_transfer(shard, message);
        }
    }

    fn start_transfer(&mut self, shard: ShardId, message: Message) {
        let (receiver, now) = (ReplicaId(message.to), self.now());
        let Some(hosted) = self.shards.get_mut(&shard) else { return };
        if hosted.role.term != message.term || !hosted.replica.owes_checkpoint(receiver) {
            return;
        }
        let node = receiver.node();
        // Raft asks again as long as a replica without room needs the checkpoint.
        let has_room = !self.router.awaited_room(node).contains_key(&shard);
        let Some(ShardImage { at, .. }) = self.storage.image(shard).filter(|_| has_room) else {
            return hosted.replica.snapshot_sent(node, false);
        };
        tracing::info!(%shard, %node, index = at.index, "sending a checkpoint");
        self.last_transfer += 1;
        let transfer = OutgoingTransfer::new(message, at, self.last_transfer, now);
        hosted.transfers.insert(node, transfer);
        self.export(shard, node);
    }

    /// Continues the transfers that have waited for these checkpoints to reach the disk.
    pub(super) fn continue_transfers_after(&mut self, stored: &[(ShardId, u64)]) {
        for (shard, _) in stored {
            let Some(hosted) = self.shards.get_mut(shard) else { continue };
            hosted.transfers.values_mut().for_each(OutgoingTransfer::checkpoint_stored);
            for node in hosted.transfers.keys().copied().collect::<Vec<_>>() {
                self.export(*shard, node);
            }
        }
        self.start_transfers();
    }

    /// Starts reading the next piece, if the receiver can take one more.
    fn export(&mut self, shard: ShardId, node: NodeId) {
        let hosted = self.shards.get_mut(&shard);
        let Some(transfer) = hosted.and_then(|h| h.transfers.get_mut(&node)) else { return };
        let Some(read) = transfer.begin_read() else { return };
        let (worker, number) = (Arc::clone(&self.host), transfer.number());
        let done = move |read| worker.send(Msg::Exported(shard, node, number, read));
        match read {
            Read::Scan(after) => {
                let reply = move |chunk: Result<_, _>| done(chunk.map(Exported::Scanned));
                self.storage.export(shard, after, PIECE_BYTES, Box::new(reply));
            }
            Read::Changed(keys) => {
                let asked = keys.clone().into_iter();
                let pair = move |values: Vec<_>| Exported::Changed(asked.zip(values).collect());
                self.storage.load(shard, keys, Box::new(move |values| done(values.map(pair))));
            }
        }
    }

    /// Encodes a piece that was read from disk, and sends it as soon as the link accepts it.
    pub(super) fn exported(
        &mut self,
        shard: ShardId,
        node: NodeId,
        number: u64,
        read: Result<Exported, StoreError>,
    ) {
        let Some(hosted) = self.shards.get_mut(&shard) else { return };
        let transfer = hosted.transfers.get_mut(&node);
        let Some(transfer) = transfer.filter(|it| it.number() == number) else { return };
        // The storage has recorded any damage, and the next attempt waits for its repair.
        let read =
            read.inspect_err(|error| tracing::warn!(%shard, %error, "cannot read a checkpoint"));
        let (Ok(read), Some(image)) = (read, self.storage.image(shard)) else {
            return self.end_transfer(shard, node, false);
        };
        hosted.replica.sends_checkpoint(transfer.receiver(), image.at.index);
        transfer.end_read(read, image);
        self.send_piece(shard, node);
    }

    fn send_piece(&mut self, shard: ShardId, node: NodeId) {
        let now = self.now();
        let hosted = self.shards.get_mut(&shard);
        let Some(transfer) = hosted.and_then(|h| h.transfers.get_mut(&node)) else { return };
        let Some(piece) = transfer.ready_piece() else { return };
        if self.router.send(node, Class::Bulk, &[Packet::Snapshot(shard, piece)]).is_ok() {
            transfer.piece_sent(now);
            self.export(shard, node);
        }
    }

    fn end_transfer(&mut self, shard: ShardId, node: NodeId, arrived: bool) {
        let Some(hosted) = self.shards.get_mut(&shard) else { return };
        hosted.transfers.remove(&node);
        hosted.replica.snapshot_sent(node, arrived);
        if !arrived {
            tracing::warn!(%shard, %node, "checkpoint transfer failed; Raft will request it again");
        }
        self.touch(shard);
        self.start_transfers();
    }

    /// Ends all transfers to a node after its link was lost.
    pub(super) fn end_transfers_to(&mut self, node: NodeId) {
        for shard in self.transfer_queue.remove_to(node) {
            if let Some(hosted) = self.shards.get_mut(&shard) {
                hosted.replica.snapshot_sent(node, false);
            }
        }
        let all = self.shards.iter().filter(|(_, hosted)| hosted.transfers.contains_key(&node));
        for shard in all.map(|(shard, _)| *shard).collect::<Vec<_>>() {
            self.end_transfer(shard, node, false);
        }
    }

    /// Sends pieces that waited for credit, and ends transfers without progress.
    pub(super) fn continue_transfers(&mut self) {
        self.start_transfers();
        let now = self.now();
        let mut all = Vec::new();
        for (shard, hosted) in &self.shards {
            for (node, transfer) in &hosted.transfers {
                all.push((*shard, *node, transfer.is_stuck(now)));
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
                let content = Content { pairs, deletes: Vec::new(), end };
                return self.piece(from, shard, which, number, content);
            }
            Note::LivePiece { which, number, pairs, deletes, end } => {
                return self.piece(from, shard, which, number, Content { pairs, deletes, end });
            }
            Note::RowsWanted { key, after } => return self.send_rows(from, shard, key, after),
            Note::Rows { key, rows } => return self.rows_arrived(from, shard, key, &rows),
            Note::MailboxWanted(wanted) => return self.mailbox_wanted(from, shard, wanted),
            Note::Mailbox(page) => return self.page_arrived(from, shard, page),
            Note::Probe(probe) => return self.propose_probe(shard, &probe),
            Note::Samples { version, samples } => {
                return self.samples_arrived(from, shard, version, samples);
            }
            Note::Taken { which, pieces } => (which, pieces, None),
            Note::Over { which, taken } => (which, 0, Some(taken)),
        };
        let hosted = self.shards.get_mut(&shard);
        let transfer = hosted.and_then(|hosted| hosted.transfers.get_mut(&from));
        let Some(transfer) = transfer.filter(|transfer| transfer.id() == about) else {
            return;
        };
        transfer.pieces_taken(pieces, now);
        match over {
            Some(taken) => self.end_transfer(shard, from, taken),
            None => {
                self.send_piece(shard, from);
                self.export(shard, from);
            }
        }
    }

    /// Sends a note to the sender of a checkpoint. It has control priority, because it is small and
    /// never repeated. It can be lost only together with the link.
    fn answer(&self, to: NodeId, shard: ShardId, note: &Note) {
        let _link_lost = self.router.send(to, Class::Control, &[note.packet(shard)]);
    }

    fn piece(
        &mut self,
        from: NodeId,
        shard: ShardId,
        which: TransferId,
        number: u32,
        Content { pairs, deletes, end }: Content,
    ) {
        if !can_be_kept(&pairs, end.as_ref().map(|(head, _)| head)) {
            tracing::warn!(%shard, node = %from, number, "checkpoint piece rejected: too large");
            return;
        }
        if !self.admit_piece(from, shard, which, number) {
            return;
        }
        let bytes = pairs.iter().map(|(key, value)| (key.len() + value.len()) as u64).sum();
        if !self.take_room(shard, bytes) {
            return self.drop_arrival(shard);
        }
        let sender = self.router.replica(from);
        let hosted = self.shards.get_mut(&shard);
        let Some(arrival) = hosted.and_then(|hosted| hosted.arrival.as_mut()) else { return };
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
        if !deletes.is_empty() {
            self.storage.import_delete(shard, deletes);
        }
        self.storage.import_chunk(shard, pairs, done);
    }

    /// Returns whether a piece is the next one to store. The first piece begins its transfer.
    fn admit_piece(
        &mut self,
        from: NodeId,
        shard: ShardId,
        which: TransferId,
        number: u32,
    ) -> bool {
        let Some(hosted) = self.shards.get(&shard) else { return false };
        let known = hosted.arrival.as_ref().map(|arrival| &arrival.rules);
        if known.is_none() && hosted.replica.is_installing() {
            return false;
        }
        match (rules::judge(known, from, which, number), known) {
            (Piece::Begins, _) => return self.begin_arrival(from, shard, which),
            (Piece::Next, _) => return true,
            (Piece::Repeats, Some(known)) => {
                self.answer(from, shard, &Note::Taken { which, pieces: known.taken() });
            }
            (Piece::Repeats | Piece::Unexpected, _) => {
                tracing::debug!(%shard, node = %from, number, "unexpected checkpoint piece");
            }
        }
        false
    }

    /// Begins to receive a checkpoint. Refuses it if the replica is paused or lacks room.
    fn begin_arrival(&mut self, from: NodeId, shard: ShardId, which: TransferId) -> bool {
        let is_paused = self.shards.get(&shard).is_none_or(|hosted| hosted.pause.is_paused());
        if is_paused || !self.begin_with_room(shard, from) {
            self.drop_arrival(shard);
            self.answer(from, shard, &Note::Over { which, taken: false });
            return false;
        }
        self.last_transfer += 1;
        let rules = ReceiveRules::new(from, which, self.last_transfer);
        let arrival = Some(IncomingTransfer { rules, last: None });
        self.shards.entry(shard).and_modify(|hosted| hosted.arrival = arrival);
        self.storage.import_begin(shard, Box::new(|_| ()));
        true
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
        self.router.with_room(|room| room.release(shard));
        self.answer(rules.from, shard, &Note::Over { which: rules.which, taken: false });
    }

    /// Discards an incoming checkpoint that Raft has not received yet.
    pub(super) fn drop_unfinished_arrival(&mut self, shard: ShardId) {
        let hosted = self.shards.get(&shard).filter(|hosted| !hosted.replica.is_installing());
        if hosted.and_then(|it| it.arrival.as_ref()).is_some_and(|arrival| !arrival.is_handed()) {
            self.drop_arrival(shard);
        }
    }

    /// Replaces the shard's state by the received checkpoint in one atomic step, after Raft has
    /// accepted it.
    pub(super) fn install(&mut self, shard: ShardId, snapshot: &Snapshot) {
        let metadata = snapshot.get_metadata();
        let at = LogStart { index: metadata.index, term: metadata.term };
        let Some(hosted) = self.shards.get_mut(&shard) else { return };
        let is_here = |(message, _): &(Message, _)| message.get_snapshot() == snapshot;
        let Some(arrival) =
            hosted.arrival.as_mut().filter(|it| it.last.as_ref().is_some_and(is_here))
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
        let mut state = restore(shard, self.router.shards(), &*self.storage)?;
        state.set_large(self.settings.large_group);
        let Some(hosted) = self.shards.get_mut(&shard) else { return Ok(()) };
        tracing::info!(%shard, index = state.applied().0, "checkpoint installed");
        hosted.state_replaced(state.applied().0, &self.damage);
        hosted.replica.installed(state);
        self.router.with_room(|room| room.release(shard));
        if let Some(IncomingTransfer { rules, .. }) = hosted.arrival.take() {
            self.answer(rules.from, shard, &Note::Over { which: rules.which, taken: true });
        }
        self.touch(shard);
        Ok(())
    }
}
