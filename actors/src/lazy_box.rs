//! Lazy box: takes memory only from its first change on. Most mailboxes are idle, and a node
//! holds many.

use std::ops::{Deref, DerefMut};

use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// A value with an empty state.
pub(crate) trait Empty: Default + 'static {
    /// The empty value.
    const EMPTY: &'static Self;

    /// Returns whether the value equals `EMPTY`.
    fn is_unused(&self) -> bool;
}

/// A value in memory of its own, or the empty value without memory.
#[derive(Debug, Clone)]
pub(crate) struct LazyBox<T>(Option<Box<T>>);

impl<T> Default for LazyBox<T> {
    fn default() -> Self {
        Self(None)
    }
}

impl<T: Empty> From<T> for LazyBox<T> {
    fn from(value: T) -> Self {
        Self((!value.is_unused()).then(|| Box::new(value)))
    }
}

impl<T: Empty> LazyBox<T> {
    /// Returns the value if it was ever changed. Use it for changes that have no effect on the
    /// empty value.
    pub(crate) fn used(&mut self) -> Option<&mut T> {
        self.0.as_deref_mut()
    }

    /// Changes the value, and frees its memory if it is empty afterwards.
    pub(crate) fn modify(&mut self, change: impl FnOnce(&mut T)) {
        change(self);
        self.0.take_if(|value| value.is_unused());
    }

    /// Returns the size that `weight` calculates, or 0 for the empty value.
    pub(crate) fn used_weight(&self, weight: impl Fn(&T) -> usize) -> usize {
        self.0.as_deref().map_or(0, weight)
    }
}

impl<T: Empty> Deref for LazyBox<T> {
    type Target = T;

    fn deref(&self) -> &T {
        self.0.as_deref().unwrap_or(T::EMPTY)
    }
}

impl<T: Empty> DerefMut for LazyBox<T> {
    fn deref_mut(&mut self) -> &mut T {
        self.0.get_or_insert_default()
    }
}

impl<T: Empty + PartialEq> PartialEq for LazyBox<T> {
    fn eq(&self, other: &Self) -> bool {
        **self == **other
    }
}

impl<T: Empty + Eq> Eq for LazyBox<T> {}

impl<T: Empty + Serialize> Serialize for LazyBox<T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        T::serialize(self, serializer)
    }
}

impl<'de, T: Empty + Deserialize<'de>> Deserialize<'de> for LazyBox<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        T::deserialize(deserializer).map(Self::from)
    }
}
