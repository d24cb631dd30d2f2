//! Checkpoint transfer rules: flow control and restart of a transfer, for both ends.
//!
//! The receiver reports how many pieces are on its disk. The sender keeps a window of more in
//! flight, so the slower of disk and link determines the speed. A sender that gave up starts again
//! with the first piece. The receiver keeps the pieces that it has with the same id, and
//! reports their number.

use std::cmp::Ordering;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::window::Window;
use crate::ids::NodeId;

/// Time without progress after which a transfer is given up, so that Raft requests it again. It is
/// long because only a slow disk can cause such a delay. A dead or silent node loses its link
/// within a second, which ends the transfer.
pub(super) const PATIENCE: Duration = Duration::from_secs(30);

/// Identifies a sequence of pieces. Equal ids have equal pieces, and a later transfer never has a
/// lower id.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(in crate::shard::worker) struct TransferId {
    /// The term of the sending leader.
    pub(super) leadership: u64,
    /// The index of the last entry in the checkpoint, at the start of the transfer.
    pub(super) index: u64,
    /// The term of that entry. A live transfer adds its number, because each has other pieces.
    pub(super) serial: u64,
}

/// State of an outgoing checkpoint.
#[derive(Debug)]
pub(super) struct SendRules {
    pub(super) which: TransferId,
    sent: u32,
    taken: u32,
    complete: bool,
    progress: Duration,
    window: Window,
}

impl SendRules {
    pub(super) const fn new(which: TransferId, now: Duration) -> Self {
        Self { which, sent: 0, taken: 0, complete: false, progress: now, window: Window::new() }
    }

    pub(super) const fn pieces_sent(&self) -> u32 {
        self.sent
    }

    /// Returns the number of the next piece, if there is one and the flow control allows it.
    pub(super) fn next(&self) -> Option<u32> {
        let room = self.sent < self.taken.saturating_add(self.window.pieces());
        (room && !self.complete).then_some(self.sent)
    }

    /// Records that the link has accepted the next piece. `complete` marks the last one.
    pub(super) fn sent(&mut self, complete: bool, now: Duration) {
        if self.sent >= self.taken {
            self.window.sent(self.sent, now);
        }
        self.sent += 1;
        self.complete = complete;
        self.progress = now;
    }

    /// Records the number of pieces that are on the receiver's disk.
    pub(super) fn taken(&mut self, pieces: u32, now: Duration) {
        if pieces > self.taken {
            (self.taken, self.progress) = (pieces, now);
            self.window.taken(pieces, now);
        }
    }

    /// Whether the transfer has made no progress for too long.
    pub(super) fn is_stuck(&self, now: Duration) -> bool {
        now.saturating_sub(self.progress) > PATIENCE
    }
}

/// Progress of an incoming checkpoint.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Stage {
    Receiving,
    /// All pieces are on disk, and Raft decides whether to accept the checkpoint.
    Handed,
    /// Raft has accepted the checkpoint, and it replaces the shard's state.
    Finishing,
}

/// State of an incoming checkpoint.
#[derive(Debug)]
pub(super) struct ReceiveRules {
    pub(super) from: NodeId,
    pub(super) which: TransferId,
    /// The number of this transfer. Results of disk operations carry it, too.
    number: u64,
    next: u32,
    taken: u32,
    complete: bool,
    stage: Stage,
}

/// Classification of a received piece.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Piece {
    /// The first piece of another checkpoint, which replaces the current one.
    Begins,
    /// The next piece of the current checkpoint.
    Next,
    /// A piece that was received before. The sender has started again and needs to know the number
    /// of pieces on disk.
    Repeats,
    /// A piece to ignore.
    Unexpected,
}

/// Meaning of a completed disk operation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Answer {
    /// The operation belongs to a replaced transfer.
    Stale,
    /// This number of pieces is on disk, and more will follow.
    Taken(u32),
    /// All pieces are on disk, and Raft can receive the snapshot message.
    Whole(u32),
    /// The checkpoint has replaced the shard's state.
    Finished,
}

/// Classifies a received piece, given the current incoming checkpoint.
pub(super) fn judge(
    receiving: Option<&ReceiveRules>,
    from: NodeId,
    which: TransferId,
    piece: u32,
) -> Piece {
    let fresh = if piece == 0 { Piece::Begins } else { Piece::Unexpected };
    let Some(receiving) = receiving else { return fresh };
    if (receiving.from, receiving.which) == (from, which) {
        return match piece.cmp(&receiving.next) {
            Ordering::Less => Piece::Repeats,
            Ordering::Equal if !receiving.complete => Piece::Next,
            _ => Piece::Unexpected,
        };
    }
    // If Raft has already received the snapshot message, only Raft decides about this checkpoint.
    if which > receiving.which && receiving.stage == Stage::Receiving {
        fresh
    } else {
        Piece::Unexpected
    }
}

impl ReceiveRules {
    pub(super) const fn new(from: NodeId, which: TransferId, number: u64) -> Self {
        let stage = Stage::Receiving;
        Self { from, which, number, next: 0, taken: 0, complete: false, stage }
    }

    pub(super) const fn number(&self) -> u64 {
        self.number
    }

    /// Number of pieces on disk.
    pub(super) const fn taken(&self) -> u32 {
        self.taken
    }

    /// Records that the next piece was passed to the disk.
    pub(super) const fn goes_on(&mut self, last: bool) {
        self.next += 1;
        self.complete = last;
    }

    /// Records a completed disk operation of the transfer with this number.
    pub(super) fn done(&mut self, number: u64) -> Answer {
        if number != self.number {
            return Answer::Stale;
        }
        if self.stage == Stage::Finishing {
            return Answer::Finished;
        }
        self.taken += 1;
        // Invariant: the disk confirms each piece once.
        debug_assert!(self.taken <= self.next);
        if self.complete && self.taken == self.next {
            self.stage = Stage::Handed;
            return Answer::Whole(self.taken);
        }
        Answer::Taken(self.taken)
    }

    /// Records that Raft has accepted the checkpoint.
    pub(super) const fn finish(&mut self) {
        self.stage = Stage::Finishing;
    }

    /// Whether Raft has received the snapshot message but not accepted the checkpoint yet.
    pub(super) fn is_handed(&self) -> bool {
        self.stage == Stage::Handed
    }

    pub(super) fn is_finishing(&self) -> bool {
        self.stage == Stage::Finishing
    }
}

#[cfg(test)]
mod tests {
    use std::collections::VecDeque;

    use proptest::prelude::*;

    use super::super::window::PIECES_MIN;
    use super::*;

    const FROM: NodeId = NodeId(1);

    fn which(leadership: u64, index: u64) -> TransferId {
        TransferId { leadership, index, serial: 1 }
    }

    fn at(seconds: u64) -> Duration {
        Duration::from_secs(seconds)
    }

    /// Returns a transfer with `came` received pieces, of which `on_disk` are on disk.
    fn receiving(came: u32, on_disk: u32) -> ReceiveRules {
        let mut receiving = ReceiveRules::new(FROM, which(3, 70), 1);
        (0..came).for_each(|_| receiving.goes_on(false));
        for taken in 1..=on_disk {
            assert_eq!(receiving.done(1), Answer::Taken(taken));
        }
        receiving
    }

    #[test]
    fn a_sender_waits_for_the_disk_of_the_receiver() {
        let mut sending = SendRules::new(which(3, 70), at(0));
        for piece in 0..PIECES_MIN {
            assert_eq!(sending.next(), Some(piece));
            sending.sent(false, at(0));
        }
        assert_eq!(sending.next(), None);
        sending.taken(1, at(1));
        assert_eq!(sending.next(), Some(PIECES_MIN));
        sending.sent(true, at(1));
        sending.taken(PIECES_MIN + 1, at(2));
        assert_eq!(sending.next(), None, "all pieces are sent");
    }

    #[test]
    fn only_a_transfer_without_progress_is_given_up() {
        let mut sending = SendRules::new(which(3, 70), at(0));
        sending.sent(false, at(20));
        sending.taken(1, at(40));
        assert!(!sending.is_stuck(at(60)));
        sending.taken(1, at(60));
        assert!(sending.is_stuck(at(71)), "a repeated report is no progress");
    }

    #[test]
    fn received_pieces_are_kept_when_the_sender_restarts() {
        let receiving = receiving(3, 2);
        let judge = |piece| judge(Some(&receiving), FROM, which(3, 70), piece);
        let all: Vec<Piece> = (0..5).map(judge).collect();
        let (old, next, late) = (Piece::Repeats, Piece::Next, Piece::Unexpected);
        assert_eq!(all, [old, old, old, next, late]);
    }

    #[test]
    fn only_a_newer_checkpoint_replaces_the_received_pieces() {
        let mut receiving = receiving(3, 3);
        for newer in [which(3, 71), which(4, 50)] {
            assert_eq!(judge(Some(&receiving), FROM, newer, 0), Piece::Begins);
            assert_eq!(judge(Some(&receiving), FROM, newer, 1), Piece::Unexpected);
        }
        // The sender is a deposed leader that does not know of its successor.
        assert_eq!(judge(Some(&receiving), NodeId(2), which(2, 99), 0), Piece::Unexpected);
        assert_eq!(judge(None, FROM, which(2, 99), 1), Piece::Unexpected);
        receiving.goes_on(true);
        assert_eq!(receiving.done(1), Answer::Whole(4));
        assert_eq!(
            judge(Some(&receiving), FROM, which(4, 50), 0),
            Piece::Unexpected,
            "Raft decides first"
        );
    }

    #[test]
    fn results_of_a_replaced_transfer_are_ignored() {
        let mut receiving = ReceiveRules::new(FROM, which(4, 80), 2);
        receiving.goes_on(true);
        assert_eq!(receiving.done(1), Answer::Stale);
        assert_eq!(receiving.taken(), 0);
        assert_eq!(receiving.done(2), Answer::Whole(1));
        receiving.finish();
        assert_eq!(receiving.done(1), Answer::Stale);
        assert_eq!(receiving.done(2), Answer::Finished);
    }

    /// A simulated transfer: both ends, the link, and the receiver's disk.
    struct SimulatedTransfer {
        sending: SendRules,
        receiving: Option<ReceiveRules>,
        pieces: VecDeque<u32>,
        words: VecDeque<u32>,
        disk: VecDeque<u32>,
        written: Vec<u32>,
    }

    /// Number of pieces of the checkpoint.
    const ALL: u32 = 9;

    impl SimulatedTransfer {
        fn send(&mut self) {
            if let Some(piece) = self.sending.next() {
                self.pieces.push_back(piece);
                self.sending.sent(piece + 1 == ALL, at(0));
            }
        }

        fn receive(&mut self) {
            let Some(piece) = self.pieces.pop_front() else { return };
            match judge(self.receiving.as_ref(), FROM, which(3, 70), piece) {
                Piece::Begins => self.receiving = Some(ReceiveRules::new(FROM, which(3, 70), 1)),
                Piece::Next => {}
                Piece::Repeats => {
                    self.words.extend(self.receiving.as_ref().map(ReceiveRules::taken));
                    return;
                }
                Piece::Unexpected => return,
            }
            let Some(receiving) = self.receiving.as_mut() else { return };
            receiving.goes_on(piece + 1 == ALL);
            self.disk.push_back(piece);
        }

        fn write(&mut self) {
            let (Some(piece), Some(receiving)) = (self.disk.pop_front(), self.receiving.as_mut())
            else {
                return;
            };
            self.written.push(piece);
            if let Answer::Taken(pieces) | Answer::Whole(pieces) = receiving.done(1) {
                self.words.push_back(pieces);
            }
        }
    }

    proptest! {
        #[test]
        fn a_slow_disk_gets_every_piece_once_however_often_the_sender_begins_again(
            steps in prop::collection::vec(0_u8..12, 0..300),
        ) {
            let mut way = SimulatedTransfer {
                sending: SendRules::new(which(3, 70), at(0)),
                receiving: None,
                pieces: VecDeque::new(),
                words: VecDeque::new(),
                disk: VecDeque::new(),
                written: Vec::new(),
            };
            let to_the_end = (0..200_u8).flat_map(|_| [0, 4, 7, 9]);
            for step in steps.into_iter().chain([10]).chain(to_the_end) {
                match step {
                    0..4 => way.send(),
                    4..7 => way.receive(),
                    7..9 => if let Some(word) = way.words.pop_front() {
                        way.sending.taken(word, at(0));
                    },
                    9 => way.write(),
                    // The sender gives up and starts again. Pieces in flight still arrive, except
                    // in the last case, where they are lost with the link.
                    10 => way.sending = SendRules::new(which(3, 70), at(0)),
                    _ => {
                        way.pieces.clear();
                        way.words.clear();
                        way.sending = SendRules::new(which(3, 70), at(0));
                    }
                }
                prop_assert!(way.disk.len() <= PIECES_MIN as usize);
            }
            prop_assert_eq!(way.written, (0..ALL).collect::<Vec<_>>());
            prop_assert!(way.receiving.is_some_and(|receiving| receiving.is_handed()));
        }
    }
}
