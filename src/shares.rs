//! Shares: counts the places that each account or address holds of a common resource.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use bytes::Bytes;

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
}
