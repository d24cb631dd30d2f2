//! Notes of a checkpoint transfer: the messages between its two ends, and their checks.

use raft::eraftpb::Message;
use serde::{Deserialize, Serialize};

use super::rules::TransferId;
use crate::codec;
use crate::ids::{Number, ShardId};
use crate::packet::Packet;
use crate::shard::replica::carries_image;
use crate::shard::state::{Probe, Sample};
use crate::shard::wire;
use crate::shard::worker::checkpoint::head::IMAGE_HEAD_BYTES_MAX;
use crate::shard::worker::repair::mailbox_fetch::{Page, PageWanted};
use crate::store::{Pairs, VALUE_BYTES_MAX};

/// Format version of `Note`.
pub(super) const VERSION: u8 = 1;

/// Maximum size of a received key, in bytes. Far above all written keys.
const RECEIVED_KEY_BYTES_MAX: usize = 64 * 1024;

/// Messages between sender and receiver of a checkpoint, and those of `repair`.
#[derive(Serialize, Deserialize)]
pub(in crate::shard::worker) enum Note {
    /// From the previous release, for a shard of an old level: the next keys and values.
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
    /// From the sender: like `Piece`, while the shard writes further checkpoints.
    /// A piece can replace and delete the keys of earlier ones.
    LivePiece {
        which: TransferId,
        number: u32,
        pairs: Pairs,
        deletes: Vec<Vec<u8>>,
        end: Option<(Vec<u8>, Vec<u8>)>,
    },
    /// From a replica with a damaged run: its key, and for a log the entry after which it needs
    /// more.
    RowsWanted { key: Vec<u8>, after: Number },
    /// The answer: consecutive encoded rows.
    Rows { key: Vec<u8>, rows: Vec<u8> },
    /// To the leader: a probe to propose.
    Probe(Probe),
    /// To all other replicas: hashes for probes, with the version of the program.
    Samples { version: codec::Version, samples: Vec<Sample> },
    /// From a replica with an unreadable mailbox.
    MailboxWanted(PageWanted),
    /// The answer: the next keys and values of that mailbox.
    Mailbox(Page),
}

impl Note {
    pub(in crate::shard::worker) fn packet(&self, shard: ShardId) -> Packet {
        Packet::Snapshot(shard, codec::seal(VERSION, self).into())
    }
}

/// Whether Raft's snapshot message belongs to the received checkpoint. For any other one, Raft
/// would install a state whose data is missing. A transfer can end with a newer checkpoint than the
/// one with which it began.
pub(super) fn is_about(message: &Message, which: TransferId) -> bool {
    let metadata = message.get_snapshot().get_metadata();
    carries_image(message) && message.term == which.leadership && metadata.index >= which.index
}

/// Whether the sizes in a piece are within the limits of the checkpoint store. A correct sender
/// never exceeds them.
pub(in crate::shard::worker) fn can_be_kept(pairs: &Pairs, head: Option<&Vec<u8>>) -> bool {
    let fits = |(key, value): &(Vec<u8>, Vec<u8>)| {
        key.len() <= RECEIVED_KEY_BYTES_MAX && value.len() <= VALUE_BYTES_MAX
    };
    pairs.iter().all(fits) && head.is_none_or(|head| head.len() <= IMAGE_HEAD_BYTES_MAX)
}

/// For fuzzing: decodes a note and its contents. Returns whether it was valid.
pub(crate) fn fuzz(bytes: &[u8]) -> bool {
    let Some(note) = codec::open_anyway::<Note>(VERSION, bytes) else { return false };
    if let Note::Piece { pairs, end: Some((head, message)), .. }
    | Note::LivePiece { pairs, end: Some((head, message)), .. } = note
    {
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
    let which = TransferId { leadership: 4, index: 12, serial: 4 };
    let pairs = crate::mailbox::checkpoint::seeds();
    let end = Some((vec![0, 0], wire::encode(&message).to_vec()));
    let notes = [
        Note::Piece { which, number: 0, pairs: pairs.clone(), end: end.clone() },
        Note::LivePiece { which, number: 1, pairs, deletes: vec![vec![1]], end },
        Note::Taken { which, pieces: 3 },
        Note::Over { which, taken: true },
        Note::RowsWanted { key: vec![1], after: Number(7) },
        Note::Rows { key: vec![1], rows: vec![2] },
    ];
    notes.iter().map(|note| codec::seal(VERSION, note)).collect()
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
        assert!(!is_about(&message, TransferId { leadership: which.leadership - 1, ..which }));
        let mut other = message;
        other.set_msg_type(raft::eraftpb::MessageType::MsgAppend);
        assert!(!is_about(&other, which));
    }

    #[test]
    fn a_run_with_the_names_of_the_largest_group_is_accepted() {
        let mut run = vec![1; 16 * 1024];
        codec::append(&mut run, &vec!["x".repeat(64); crate::message::group::MEMBERS_MAX]);
        assert!(can_be_kept(&vec![(vec![1; 70], run)], None));
    }

    #[test]
    fn too_large_pieces_are_refused() {
        let pairs = |key: usize, value: usize| vec![(vec![1; key], vec![1; value])];
        assert!(can_be_kept(&pairs(70, VALUE_BYTES_MAX), None));
        assert!(!can_be_kept(&pairs(70, VALUE_BYTES_MAX + 1), None));
        assert!(!can_be_kept(&pairs(RECEIVED_KEY_BYTES_MAX + 1, 0), None));
        let head = |bytes: usize| vec![0; bytes];
        assert!(can_be_kept(&Vec::new(), Some(&head(IMAGE_HEAD_BYTES_MAX))));
        assert!(!can_be_kept(&Vec::new(), Some(&head(IMAGE_HEAD_BYTES_MAX + 1))));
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
