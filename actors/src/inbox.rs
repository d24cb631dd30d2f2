//! Session channel: unbounded queue from any thread to one session, small while it is empty.
//!
//! Owns      a queue, and a notification for its receiver. An empty channel takes about 100 bytes.
//!           A channel of tokio allocates 32 slots in advance and takes 800 bytes, and a node has
//!           thousands of idle sockets.
//! Promises  delivers all values once and in order. A pending `recv` may be cancelled and called
//!           again.
//! Never     limits the queue: the receiver must check `len`.

use std::collections::VecDeque;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use tokio::sync::Notify;

/// Maximum capacity that an empty queue keeps, in values.
const KEPT: usize = 16;

#[derive(Debug)]
struct InboxState<T> {
    /// `None` after the receiver was dropped.
    queue: Mutex<Option<VecDeque<T>>>,
    arrived: Notify,
    senders: AtomicUsize,
}

/// Sending side. Clones send to the same receiver.
#[derive(Debug)]
pub struct Sender<T>(Arc<InboxState<T>>);

/// Receiving side.
#[derive(Debug)]
pub struct Inbox<T>(Arc<InboxState<T>>);

/// Creates a channel.
#[must_use]
pub fn inbox<T>() -> (Sender<T>, Inbox<T>) {
    let shared = Arc::new(InboxState {
        queue: Mutex::new(Some(VecDeque::new())),
        arrived: Notify::new(),
        senders: AtomicUsize::new(1),
    });
    (Sender(Arc::clone(&shared)), Inbox(shared))
}

impl<T> InboxState<T> {
    fn queue(&self) -> MutexGuard<'_, Option<VecDeque<T>>> {
        self.queue.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl<T> Sender<T> {
    /// Sends a value. Without a receiver, the value is dropped.
    pub fn send(&self, value: T) {
        if let Some(queue) = &mut *self.0.queue() {
            queue.push_back(value);
        }
        self.0.arrived.notify_one();
    }
}

impl<T> Clone for Sender<T> {
    fn clone(&self) -> Self {
        self.0.senders.fetch_add(1, Ordering::Relaxed);
        Self(Arc::clone(&self.0))
    }
}

impl<T> Drop for Sender<T> {
    fn drop(&mut self) {
        if self.0.senders.fetch_sub(1, Ordering::AcqRel) == 1 {
            self.0.arrived.notify_one();
        }
    }
}

impl<T> Inbox<T> {
    /// Waits for the next value. Returns `None` when the queue is empty and all senders were
    /// dropped.
    pub async fn recv(&mut self) -> Option<T> {
        loop {
            // The number of senders is read before the queue. So the queue has all values that were
            // sent before the last sender was dropped.
            let is_over = self.0.senders.load(Ordering::Acquire) == 0;
            if let Some(value) = self.next() {
                return Some(value);
            }
            if is_over {
                return None;
            }
            self.0.arrived.notified().await;
        }
    }

    /// Returns the next value without waiting, if there is one.
    #[expect(
        clippy::should_implement_trait,
        reason = "unlike an iterator, it may return values after `None`"
    )]
    pub fn next(&mut self) -> Option<T> {
        let mut guard = self.0.queue();
        let queue = guard.as_mut()?;
        let value = queue.pop_front();
        if queue.is_empty() && queue.capacity() > KEPT {
            queue.shrink_to(0);
        }
        value
    }

    /// Returns the number of values in the queue.
    #[must_use]
    pub fn len(&self) -> usize {
        self.0.queue().as_ref().map_or(0, VecDeque::len)
    }

    /// Returns whether the queue is empty.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }
}

impl<T> Drop for Inbox<T> {
    fn drop(&mut self) {
        let left = self.0.queue().take();
        // Drop the values outside the lock, because their destructors may send.
        drop(left);
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::time::Duration;

    use tokio::time::timeout;

    use super::*;

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn values_of_each_thread_arrive_in_order() {
        const COUNT: u64 = 20_000;
        let (sender, mut inbox) = inbox();
        for side in 0..2_usize {
            let sender = sender.clone();
            std::thread::spawn(move || (0..COUNT).for_each(|n| sender.send((side, n))));
        }
        drop(sender);
        let mut next: [u64; 2] = [0, 0];
        loop {
            // Cancels `recv` whenever no value is ready. No value may be lost by that.
            match timeout(Duration::ZERO, inbox.recv()).await {
                Ok(Some((side, n))) => {
                    assert_eq!(n, next[side]);
                    next[side] += 1;
                }
                Ok(None) => break,
                Err(_) => tokio::task::yield_now().await,
            }
        }
        assert_eq!(next, [COUNT, COUNT]);
        assert!(inbox.is_empty() && inbox.0.queue().as_ref().unwrap().capacity() <= KEPT);
    }

    #[tokio::test]
    async fn a_cancelled_recv_loses_no_value() {
        let (sender, mut inbox) = inbox();
        for n in 0..3 {
            assert!(timeout(Duration::from_millis(1), inbox.recv()).await.is_err());
            sender.send(n);
            assert_eq!(inbox.recv().await, Some(n));
        }
        drop(sender);
        assert_eq!(inbox.recv().await, None);
    }

    #[test]
    fn values_without_a_receiver_are_dropped() {
        let (sender, inbox) = inbox();
        let value = Arc::new(());
        sender.send(Arc::clone(&value));
        assert_eq!((inbox.len(), Arc::strong_count(&value)), (1, 2));
        drop(inbox);
        sender.send(Arc::clone(&value));
        assert_eq!(Arc::strong_count(&value), 1);
    }
}
