//! Turns: the order in which the messages of a conversation are encrypted.
//!
//! Unlike the wait for a mutex, a turn has its place from its creation on, before any task runs.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};

use tokio::sync::oneshot;

/// End of a turn. A turn that ends before it has begun passes on the end for which it has waited.
struct End(oneshot::Receiver<Option<End>>);

/// End of the newest turn of each conversation.
#[derive(Default)]
pub(super) struct Turns(Mutex<BTreeMap<String, End>>);

/// Place in the order of a conversation. Dropping it lets the next one begin.
pub(super) struct Turn {
    previous: Option<End>,
    end: Option<oneshot::Sender<Option<End>>>,
}

impl Turns {
    pub(super) fn next(&self, conv: &str) -> Turn {
        let (end, ended) = oneshot::channel();
        let mut newest = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        Turn { previous: newest.insert(conv.to_owned(), End(ended)), end: Some(end) }
    }
}

impl Turn {
    /// Waits until all earlier turns have ended.
    pub(super) async fn begin(&mut self) {
        while let Some(End(ended)) = &mut self.previous {
            self.previous = ended.await.ok().flatten();
        }
    }
}

impl Drop for Turn {
    fn drop(&mut self) {
        if let Some(end) = self.end.take() {
            // No later turn may be waiting.
            let _ = end.send(self.previous.take());
        }
    }
}

#[cfg(test)]
mod tests {
    use std::pin::pin;
    use std::task::{Context, Waker};

    use super::*;

    fn has_begun(turn: &mut Turn) -> bool {
        pin!(turn.begin()).poll(&mut Context::from_waker(Waker::noop())).is_ready()
    }

    #[test]
    fn a_cancelled_turn_lets_no_later_one_overtake() {
        let turns = Turns::default();
        let [mut first, second, mut third] = ["u:bob"; 3].map(|conv| turns.next(conv));
        assert!(has_begun(&mut first) && has_begun(&mut turns.next("u:ann")));
        drop(second);
        assert!(!has_begun(&mut third));
        drop(first);
        assert!(has_begun(&mut third));
    }
}
