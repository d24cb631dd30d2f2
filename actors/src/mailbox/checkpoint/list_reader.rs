//! List reader: joins the runs of each list with its newest rows from the head.

use std::collections::VecDeque;

use serde::de::DeserializeOwned;

use super::rows::{List, ListHead, ListRuns};
use crate::codec::{self, BadBytes};
use crate::tracked_map::TrackedMap;
use crate::tracked_queue::TrackedQueue;

/// The stored lists of one mailbox.
pub(in crate::mailbox) struct ListReader<'a> {
    pub(super) stored: &'a ListRuns,
    pub(super) heads: &'a [ListHead],
    /// List, first row and value of the runs that were read, oldest first.
    pub(super) values: Vec<((List, u64), &'a Vec<u8>)>,
}

impl ListReader<'_> {
    /// Decodes all rows of a list, including removed ones in its oldest run.
    pub(in crate::mailbox) fn all<T: DeserializeOwned>(
        &self,
        list: List,
    ) -> Result<VecDeque<T>, BadBytes> {
        let runs = self.runs(list).map(|(_, bytes)| bytes);
        let mut rows = VecDeque::new();
        for bytes in runs.chain(self.head(list).map(|head| &head.newest)) {
            rows.extend(codec::decode_all::<T>(bytes)?);
        }
        Ok(rows)
    }

    /// Decodes the rows of a list from number `first` on.
    pub(super) fn rows<T: DeserializeOwned>(
        &self,
        list: List,
        first: u64,
    ) -> Result<VecDeque<T>, BadBytes> {
        let mut rows = self.all(list)?;
        let gone = self.runs(list).next().map_or(0, |(oldest, _)| first.saturating_sub(oldest));
        rows.drain(..usize::try_from(gone).unwrap_or(usize::MAX).min(rows.len()));
        if (rows.len() as u64) < self.stored.get(list).end().saturating_sub(first) {
            return Err(BadBytes::Malformed);
        }
        Ok(rows)
    }

    /// Decodes a queue.
    pub(in crate::mailbox) fn queue<T: DeserializeOwned>(
        &self,
        list: List,
    ) -> Result<TrackedQueue<T>, BadBytes> {
        let first = self.head(list).map_or(0, |head| head.first);
        let mut queue: TrackedQueue<T> = self.rows(list, first)?.into_iter().collect();
        queue.written = self.stored.get(list).end().saturating_sub(first) as usize;
        Ok(queue)
    }

    /// Decodes a map.
    pub(super) fn map<K: DeserializeOwned + Ord + Clone, V: DeserializeOwned>(
        &self,
        list: List,
    ) -> Result<TrackedMap<K, V>, BadBytes> {
        self.queue(list).map(TrackedMap::restore)
    }

    fn runs(&self, list: List) -> impl Iterator<Item = (u64, &Vec<u8>)> {
        let runs = self.values.iter().filter(move |((of, _), _)| *of == list);
        runs.map(|((_, first), bytes)| (*first, *bytes))
    }

    fn head(&self, list: List) -> Option<&ListHead> {
        self.heads.iter().find(|head| head.list == list)
    }
}
