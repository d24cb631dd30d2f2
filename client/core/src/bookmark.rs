//! Bookmark: a position with the mark of its event, by which a node detects a rollback of its data.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::protocol::Resume;

/// Position in the user's log, for [`Client::resume`](crate::Client::resume).
///
/// A stored [`Resume`] decodes as a bookmark without a mark.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Bookmark {
    /// Number of the newest stored event.
    pub n: u64,
    /// Id of the log.
    pub epoch: String,
    /// Mark of that event. `None` if the node has sent none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mark: Option<u32>,
}

/// Marks of the stored event and of all later ones, by their numbers.
#[derive(Debug, Default)]
pub(super) struct EventMarks(BTreeMap<u64, u32>);

impl EventMarks {
    pub(super) fn add(&mut self, n: u64, mark: u32) {
        self.0.entry(n).or_insert(mark);
    }

    /// Returns a stored position with its mark, and forgets the earlier marks.
    pub(super) fn bookmark(&mut self, Resume { n, epoch }: &Resume) -> Bookmark {
        self.0 = self.0.split_off(n);
        Bookmark { n: *n, epoch: epoch.clone(), mark: self.0.get(n).copied() }
    }
}
