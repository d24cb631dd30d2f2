//! Transfer window: the number of pieces in flight, sized by their round trip.
//!
//! A round trip ends when the piece is on the receiver's disk. While round trips stay near the
//! shortest one, no piece waits in a queue, and the window grows. Longer ones show that link or
//! disk is saturated, and the window shrinks.

use std::collections::VecDeque;
use std::time::Duration;

/// First and smallest window, in pieces.
pub(super) const PIECES_MIN: u32 = 4;
/// Largest window, in pieces. It limits the memory of one transfer at the receiver to 4 MiB.
const PIECES_MAX: u32 = 64;

/// Window of one transfer.
#[derive(Debug)]
pub(super) struct Window {
    pieces: u32,
    shortest: Duration,
    /// Number and send time of each piece in flight.
    sent: VecDeque<(u32, Duration)>,
}

impl Window {
    pub(super) const fn new() -> Self {
        Self { pieces: PIECES_MIN, shortest: Duration::MAX, sent: VecDeque::new() }
    }

    pub(super) const fn pieces(&self) -> u32 {
        self.pieces
    }

    pub(super) fn sent(&mut self, piece: u32, now: Duration) {
        self.sent.push_back((piece, now));
    }

    /// Records the number of pieces that are on the receiver's disk.
    pub(super) fn taken(&mut self, pieces: u32, now: Duration) {
        while let Some((_, sent)) = self.sent.pop_front_if(|(piece, _)| *piece < pieces) {
            let round_trip = now.saturating_sub(sent);
            self.shortest = self.shortest.min(round_trip);
            if round_trip < self.shortest * 3 / 2 {
                self.pieces = (self.pieces + 1).min(PIECES_MAX);
            } else if round_trip > self.shortest * 2 {
                self.pieces = (self.pieces - 1).max(PIECES_MIN);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Sends 1,000 pieces. Returns the seconds that this takes, and the largest window.
    fn transfer(round_trip_ms: u64, write_ms: u64) -> (u64, u32) {
        let (mut window, mut answers) = (Window::new(), VecDeque::new());
        let (mut now, mut sent, mut written, mut largest) = (0, 0, 0, 0);
        for taken in 0..1_000 {
            while sent < taken + window.pieces() {
                window.sent(sent, Duration::from_millis(now));
                written = (now + round_trip_ms).max(written) + write_ms;
                answers.push_back(written);
                sent += 1;
            }
            now = answers.pop_front().unwrap();
            window.taken(taken + 1, Duration::from_millis(now));
            largest = largest.max(window.pieces());
        }
        (now / 1_000, largest)
    }

    #[test]
    fn a_long_round_trip_gets_a_large_window() {
        assert_eq!(transfer(80, 1), (1, PIECES_MAX), "the smallest window would take 20 s");
    }

    #[test]
    fn a_slow_disk_gets_a_small_window() {
        assert_eq!(transfer(1, 80), (80, PIECES_MIN + 1));
    }
}
