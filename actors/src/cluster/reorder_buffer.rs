//! Reorder buffer: restores the order of frames that arrive on two connections.
//!
//! The router needs this order. It drops packets that overtake the settings of their sender, and a
//! late heartbeat would replace a newer report of leadership.

use std::collections::BTreeMap;

use bytes::Bytes;

use super::frame::Head;

/// Maximum size of the waiting frames, in bytes. They are unconfirmed, so flow control stops a
/// correct peer earlier.
const WAITING_BYTES_MAX: usize = 64 * 1024 * 1024;

/// Frames that wait for an earlier one. Sequence numbers begin at 1.
#[derive(Default)]
pub(super) struct ReorderBuffer {
    /// Sequence number of the last frame that has left.
    released: u64,
    waiting: BTreeMap<u64, (Head, Bytes)>,
    bytes: usize,
}

/// Reason why the order cannot be restored.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(super) enum OrderError {
    #[error("the peer has repeated a sequence number")]
    Repeated,
    #[error("too many frames wait for an earlier one")]
    Full,
}

impl ReorderBuffer {
    /// Adds a frame.
    pub(super) fn push(
        &mut self,
        sequence: u64,
        head: Head,
        frame: Bytes,
    ) -> Result<(), OrderError> {
        if sequence <= self.released || self.waiting.contains_key(&sequence) {
            return Err(OrderError::Repeated);
        }
        if self.bytes + frame.len() > WAITING_BYTES_MAX {
            return Err(OrderError::Full);
        }
        self.bytes += frame.len();
        self.waiting.insert(sequence, (head, frame));
        Ok(())
    }

    /// Removes the next frame, if it has arrived.
    pub(super) fn pop(&mut self) -> Option<(Head, Bytes)> {
        let (head, frame) = self.waiting.remove(&(self.released + 1))?;
        self.released += 1;
        self.bytes -= frame.len();
        Some((head, frame))
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::{Just, Strategy, prop_assert_eq};
    use proptest::proptest;

    use super::super::frame::{FRAME_BYTES_MAX, Kind, Rest};
    use super::*;
    use crate::ids::{BootId, NodeId};

    const HEAD: Head = Head {
        kind: Kind::Credit,
        rest: Rest::Whole,
        from: NodeId(1),
        boot: BootId(1),
        generation: 1,
        echo: 0,
        clock: 1,
        clock_echo: 0,
        taken: [0; 3],
    };

    proptest! {
        #[test]
        fn frames_leave_in_order(arrivals in Just(Vec::from_iter(1..=20_u8)).prop_shuffle()) {
            let (mut buffer, mut left) = (ReorderBuffer::default(), Vec::new());
            for sequence in arrivals {
                buffer.push(sequence.into(), HEAD, vec![sequence].into()).unwrap();
                left.extend(std::iter::from_fn(|| buffer.pop()).map(|(_, frame)| frame[0]));
            }
            prop_assert_eq!((left, buffer.bytes), (Vec::from_iter(1..=20), 0));
        }
    }

    #[test]
    fn repeated_numbers_and_too_many_bytes_are_refused() {
        let (mut buffer, frame) = (ReorderBuffer::default(), Bytes::from(vec![0; FRAME_BYTES_MAX]));
        buffer.push(1, HEAD, frame.clone()).unwrap();
        assert_eq!(buffer.push(1, HEAD, frame.clone()), Err(OrderError::Repeated));
        buffer.pop().unwrap();
        assert_eq!(buffer.push(1, HEAD, frame.clone()), Err(OrderError::Repeated));
        for sequence in (3..).take(WAITING_BYTES_MAX / FRAME_BYTES_MAX) {
            buffer.push(sequence, HEAD, frame.clone()).unwrap();
        }
        assert_eq!(buffer.push(u64::MAX, HEAD, frame), Err(OrderError::Full));
    }
}
