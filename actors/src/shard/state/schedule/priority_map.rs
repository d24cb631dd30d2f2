//! Priority map: a value for each user, with quick access to the users with the lowest values.
//!
//! Only the lowest sixteenth is kept in order, which saves nearly half of the memory. A pass over
//! all users fills that part when half of it is used up: at most 32 steps for each removed user.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;

use crate::ids::UserId;

/// Maximum number of users in one answer.
const ANSWER_MAX: usize = if cfg!(test) { 8 } else { 512 };

#[derive(Debug, Default)]
pub(in crate::shard::state) struct PriorityMap<T> {
    values: BTreeMap<UserId, T>,
    /// Beginning of the order of all entries, without a gap.
    lowest: BTreeSet<(T, UserId)>,
}

impl<T: Ord + Copy> PriorityMap<T> {
    pub(in crate::shard::state) fn get(&self, user: &UserId) -> Option<T> {
        self.values.get(user).copied()
    }

    /// Returns all users after `after` with a value up to `limit`, in alphabetical order.
    pub(in crate::shard::state) fn up_to_by_name(
        &self,
        limit: T,
        after: Option<&UserId>,
    ) -> impl Iterator<Item = &UserId> {
        let start = after.map_or(Bound::Unbounded, Bound::Excluded);
        let values = self.values.range::<UserId, _>((start, Bound::Unbounded));
        values.filter(move |(_, value)| **value <= limit).map(|(user, _)| user)
    }

    /// Returns the users with a value up to `limit`, lowest first. Further ones can follow when
    /// these have other values.
    pub(in crate::shard::state) fn up_to(&mut self, limit: T) -> impl Iterator<Item = &UserId> {
        if self.lowest.len() < self.values.len().min(self.capacity() / 2) {
            self.fill();
        }
        let lowest = self.lowest.iter().take(ANSWER_MAX);
        lowest.take_while(move |(value, _)| *value <= limit).map(|(_, user)| user)
    }

    /// Sets or removes the value of a user. Returns whether it has changed.
    pub(super) fn set(&mut self, user: &UserId, value: Option<T>) -> bool {
        if self.get(user) == value {
            return false;
        }
        if let Some((user, old)) = self.values.remove_entry(user) {
            self.lowest.remove(&(old, user));
        }
        let Some(value) = value else { return true };
        let (entry, is_complete) = ((value, user.clone()), self.lowest.len() == self.values.len());
        if is_complete || self.lowest.last().is_some_and(|last| entry < *last) {
            self.lowest.insert(entry);
        }
        self.values.insert(user.clone(), value);
        if self.lowest.len() > self.capacity() {
            self.lowest.pop_last();
        }
        true
    }

    /// Replaces all values.
    pub(super) fn map(&mut self, new: impl Fn(T) -> T) {
        self.values.values_mut().for_each(|value| *value = new(*value));
        self.lowest.clear();
    }

    /// Returns the first user from `start` on, in the order of the names.
    pub(super) fn first_from(&self, start: Bound<&UserId>) -> Option<&UserId> {
        self.values.range::<UserId, _>((start, Bound::Unbounded)).next().map(|(user, _)| user)
    }

    pub(super) fn len(&self) -> usize {
        self.values.len()
    }

    fn capacity(&self) -> usize {
        (self.values.len() / 16).max(2 * ANSWER_MAX)
    }

    fn fill(&mut self) {
        let mut all: Vec<_> = self.values.iter().map(|(user, value)| (*value, user)).collect();
        let capacity = self.capacity();
        if all.len() > capacity {
            all.select_nth_unstable(capacity);
            all.truncate(capacity);
        }
        self.lowest = all.into_iter().map(|(value, user)| (value, user.clone())).collect();
    }
}

impl<T> FromIterator<(UserId, T)> for PriorityMap<T> {
    fn from_iter<I: IntoIterator<Item = (UserId, T)>>(values: I) -> Self {
        Self { values: values.into_iter().collect(), lowest: BTreeSet::new() }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn an_answer_begins_the_order_of_all_values(
            steps in prop::collection::vec((0..60, any::<Option<u8>>(), any::<u8>()), 0..200),
        ) {
            let (mut map, mut model) = (PriorityMap::default(), BTreeSet::<(u8, UserId)>::new());
            for (user, value, limit) in steps {
                let user = UserId::parse(&format!("u{user}")).unwrap();
                map.set(&user, value);
                model.retain(|(_, known)| *known != user);
                model.extend(value.map(|value| (value, user)));
                let lowest = model.iter().filter(|(value, _)| *value <= limit).take(ANSWER_MAX);
                prop_assert!(map.up_to(limit).eq(lowest.map(|(_, user)| user)));
            }
        }
    }
}
