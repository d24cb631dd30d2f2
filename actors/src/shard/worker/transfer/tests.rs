//! Transfer tests: a sender whose shard writes checkpoints between its reads.

use std::collections::BTreeMap;
use std::time::Duration;

use proptest::prelude::*;
use raft::eraftpb::MessageType;

use super::*;
use crate::store::{Checkpoint, Chunk, Last};

const KEYS: u8 = 12;

/// Both ends of a transfer. Disk operations take effect in one step, and are answered in another.
struct Bench {
    transfer: OutgoingTransfer,
    image: ShardImage,
    disk: BTreeMap<Vec<u8>, Vec<u8>>,
    writing: Option<Checkpoint>,
    read: Option<Exported>,
    received: BTreeMap<Vec<u8>, Vec<u8>>,
    /// Index in the last piece.
    installed: Option<u64>,
}

impl Bench {
    fn new() -> Self {
        let mut message = Message { to: 2, from: 1, term: 1, ..Message::default() };
        message.set_msg_type(MessageType::MsgSnapshot);
        let at = LogStart { index: 1, term: 1 };
        let replicas = Replicas { voters: vec![1, 2], learners: Vec::new() };
        Self {
            transfer: OutgoingTransfer::new(message, at, 1, Duration::ZERO),
            image: ShardImage { at, replicas, ..ShardImage::default() },
            disk: (0..KEYS).map(|key| (vec![key], vec![0])).collect(),
            writing: None,
            read: None,
            received: BTreeMap::new(),
            installed: None,
        }
    }

    /// Takes the next step of a checkpoint: its start, its write, or its confirmation.
    fn write(&mut self, put: u8, delete: u8) {
        match self.writing.clone() {
            None if self.transfer.pauses_checkpoints() => {}
            None => {
                let at = LogStart { index: self.image.at.index + 1, term: 1 };
                let puts = vec![(vec![put], at.index.to_le_bytes().to_vec())];
                let deletes = vec![vec![delete]];
                let checkpoint = Checkpoint { at, puts, deletes, ..Checkpoint::default() };
                self.transfer.checkpoint_begun(self.writing.insert(checkpoint));
            }
            Some(checkpoint) if checkpoint.at != self.image.at => {
                self.disk.retain(|key, _| !checkpoint.deletes.contains(key));
                self.disk.extend(checkpoint.puts);
                self.image.at = checkpoint.at;
            }
            Some(_) => {
                self.writing = None;
                self.transfer.checkpoint_stored();
            }
        }
    }

    /// Takes the next step of a piece: its read, or its way to the receiver.
    fn send(&mut self) {
        let Some(read) = self.read.take() else {
            self.read = self.transfer.begin_read().map(|read| self.answer(read));
            return;
        };
        self.transfer.end_read(read, self.image.clone());
        let note = codec::open(VERSION, &self.transfer.ready_piece().unwrap()).unwrap();
        let (number, pairs, end) = match note {
            Note::LivePiece { number, pairs, deletes, end, .. } => {
                self.received.retain(|key, _| !deletes.contains(key));
                (number, pairs, end)
            }
            _ => panic!("not a piece"),
        };
        self.received.extend(pairs);
        let message = end.map(|(_, message)| wire::decode(&message).unwrap());
        self.installed = message.map(|message| message.get_snapshot().get_metadata().index);
        self.transfer.piece_sent(Duration::ZERO);
        self.transfer.pieces_taken(number + 1, Duration::ZERO);
    }

    fn answer(&self, read: Read) -> Exported {
        match read {
            Read::Scan(after) => {
                let all = self.disk.clone().into_iter();
                let mut rest = all.filter(|(key, _)| Some(key) > after.as_ref());
                let pairs = rest.next().into_iter().collect();
                let last = if rest.next().is_some() { Last::No } else { Last::Yes };
                Exported::Scanned(Chunk { at: self.image.at, pairs, last })
            }
            Read::Changed(keys) => {
                let values = keys.iter().map(|key| (key.clone(), self.disk.get(key).cloned()));
                Exported::Changed(values.collect())
            }
        }
    }

    /// Completes the transfer under constant writes, and checks the receiver's copy.
    fn finish(&mut self) {
        for _ in 0..100 {
            self.write(0, 1);
            self.send();
        }
        assert_eq!(self.installed, Some(self.image.at.index));
        assert_eq!(self.received, self.disk);
    }
}

#[test]
fn checkpoints_continue_during_a_transfer() {
    let mut bench = Bench::new();
    bench.finish();
    assert!(bench.image.at.index > 5, "{:?}", bench.image.at);
}

#[test]
fn changed_keys_are_sent_in_pieces_of_limited_size() {
    let mut cursor = cursor::Cursor::default();
    let puts = (0..3).map(|key| (vec![key], vec![0; PIECE_BYTES / 3])).collect();
    cursor.checkpoint_begun(&Checkpoint { puts, ..Checkpoint::default() });
    cursor.scanned(&Chunk { last: Last::Yes, ..Chunk::default() });
    assert_eq!(cursor.next_read(), None, "the values are not on disk yet");
    cursor.checkpoint_stored();
    assert_eq!(cursor.next_read(), Some(Read::Changed(vec![vec![0], vec![1]])));
    assert_eq!(cursor.next_read(), Some(Read::Changed(vec![vec![2]])));
    assert!(cursor.is_complete());
}

proptest! {
    #[test]
    fn the_receiver_gets_exactly_the_newest_checkpoint(
        steps in prop::collection::vec(prop::option::of((0..=KEYS, 0..=KEYS)), 0..120),
    ) {
        let mut bench = Bench::new();
        for step in steps {
            match step {
                Some((put, delete)) => bench.write(put, delete),
                None => bench.send(),
            }
        }
        bench.finish();
    }
}
