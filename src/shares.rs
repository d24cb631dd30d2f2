//! Shares: counts the places that each account or address holds of a common resource.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use bytes::Bytes;
use tokio::sync::Semaphore;

/// Held places by holder. Only holders with a place take memory.
#[derive(Debug)]
pub(crate) struct Shares<K> {
    held: Mutex<BTreeMap<K, usize>>,
    places_max: usize,
}

/// Place in a share. Released when dropped.
#[derive(Debug)]
pub(crate) struct Place<K: Ord> {
    shares: Arc<Shares<K>>,
    holder: K,
}

/// Queue of each holder in front of a common queue. Only a few jobs of a holder are in the common
/// queue at the same time, so the holders take turns there. Only holders with a job take memory.
pub(crate) struct Turns<K> {
    /// Queue and number of tickets of each holder.
    queues: Mutex<BTreeMap<K, (Arc<Semaphore>, usize)>>,
    parallel: usize,
}

/// Job in the queue of its holder. Leaves the queue when dropped.
pub(crate) struct Ticket<K: Ord> {
    turns: Arc<Turns<K>>,
    holder: K,
    queue: Arc<Semaphore>,
    is_first: bool,
}

/// Bytes with the permit that accounts for their memory.
struct Accounted<P> {
    bytes: Bytes,
    _permit: P,
}

impl<K: Ord> Shares<K> {
    /// Gives each holder up to `places_max` places.
    pub(crate) fn new(places_max: usize) -> Arc<Self> {
        Arc::new(Self { held: Mutex::default(), places_max })
    }

    /// Takes a place. Returns `None` if the holder's share is used up.
    pub(crate) fn take(self: &Arc<Self>, holder: K) -> Option<Place<K>>
    where
        K: Clone,
    {
        let mut held = self.held();
        let count = held.get(&holder).copied().unwrap_or_default();
        if count >= self.places_max {
            return None;
        }
        held.insert(holder.clone(), count + 1);
        Some(Place { shares: Arc::clone(self), holder })
    }

    fn held(&self) -> MutexGuard<'_, BTreeMap<K, usize>> {
        self.held.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl<K: Ord> Drop for Place<K> {
    fn drop(&mut self) {
        let mut held = self.shares.held();
        match held.get_mut(&self.holder) {
            Some(count) if *count > 1 => *count -= 1,
            _ => drop(held.remove(&self.holder)),
        }
    }
}

impl<K: Ord> Turns<K> {
    /// Lets `parallel` jobs of each holder into the common queue.
    pub(crate) fn new(parallel: usize) -> Arc<Self> {
        Arc::new(Self { queues: Mutex::default(), parallel })
    }

    /// Adds a job of a holder.
    pub(crate) fn enter(self: &Arc<Self>, holder: K) -> Ticket<K>
    where
        K: Clone,
    {
        let mut queues = self.queues();
        let empty = || (Arc::new(Semaphore::new(self.parallel)), 0);
        let (queue, tickets) = queues.entry(holder.clone()).or_insert_with(empty);
        *tickets += 1;
        Ticket {
            turns: Arc::clone(self),
            holder,
            queue: Arc::clone(queue),
            is_first: *tickets == 1,
        }
    }

    fn queues(&self) -> MutexGuard<'_, BTreeMap<K, (Arc<Semaphore>, usize)>> {
        self.queues.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl<K: Ord> Ticket<K> {
    /// Returns whether the holder had no other job when this one was added.
    pub(crate) const fn is_first(&self) -> bool {
        self.is_first
    }

    /// Waits for the holder's earlier jobs, then runs this one.
    pub(crate) async fn in_turn<F: Future>(self, job: F) -> F::Output {
        let _turn = self.queue.acquire().await;
        job.await
    }
}

impl<K: Ord> Drop for Ticket<K> {
    fn drop(&mut self) {
        let mut queues = self.turns.queues();
        match queues.get_mut(&self.holder) {
            Some((_, tickets)) if *tickets > 1 => *tickets -= 1,
            _ => drop(queues.remove(&self.holder)),
        }
    }
}

impl<P> AsRef<[u8]> for Accounted<P> {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

/// Keeps a permit for as long as the bytes are in memory. A connection takes the last part of an
/// answer long before a slow client has read it.
pub(crate) fn hold_until_sent(bytes: Bytes, permit: impl Send + 'static) -> Bytes {
    Bytes::from_owner(Accounted { bytes, _permit: permit })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_place_is_held_until_the_last_byte_is_dropped() {
        let shares = Shares::new(2);
        let first = shares.take("ann");
        let unsent = hold_until_sent(Bytes::from("answer"), shares.take("ann")).slice(5..);
        assert!(shares.take("ann").is_none() && shares.take("bob").is_some());
        drop(unsent);
        assert!(shares.take("ann").is_some());
        drop(first);
        assert!(shares.held().is_empty());
    }

    #[test]
    fn the_queue_of_a_holder_ends_with_its_last_ticket() {
        let turns = Turns::new(1);
        let tickets = ["ann", "ann", "bob"].map(|holder| turns.enter(holder));
        assert_eq!(tickets.each_ref().map(Ticket::is_first), [true, false, true]);
        drop(tickets);
        assert!(turns.queues().is_empty());
    }
}
