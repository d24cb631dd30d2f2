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

/// Marks of the stored event and of all later ones.
#[derive(Debug, Default)]
pub(super) struct EventMarks {
    by_number: BTreeMap<u64, u32>,
    /// Received event for which the node has sent another one, with its mark.
    lost: Option<(u64, u32)>,
}

impl EventMarks {
    /// Returns false if an earlier event had this number and another mark.
    pub(super) fn add(&mut self, n: u64, mark: u32) -> bool {
        let known = *self.by_number.entry(n).or_insert(mark);
        if known != mark {
            self.lost = Some((n, known));
        }
        known == mark
    }

    /// Returns a stored position with its mark, and forgets the earlier marks.
    pub(super) fn bookmark(&mut self, Resume { n, epoch }: &Resume) -> Bookmark {
        self.by_number = self.by_number.split_off(n);
        Bookmark { n: *n, epoch: epoch.clone(), mark: self.by_number.get(n).copied() }
    }

    /// Returns the position for a login. That of a lost event makes the node begin a new log.
    pub(super) fn for_login(&mut self, stored: &Resume) -> Bookmark {
        let bookmark = self.bookmark(stored);
        self.lost.map_or(bookmark.clone(), |(n, mark)| Bookmark { n, mark: Some(mark), ..bookmark })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_login_names_a_received_event_that_the_node_has_replaced() {
        let (mut marks, stored) = (EventMarks::default(), Resume { n: 1, epoch: "e".to_owned() });
        let at = |n, mark| Bookmark { n, epoch: "e".to_owned(), mark: Some(mark) };
        assert!(marks.add(1, 11) && marks.add(2, 22) && marks.add(2, 22));
        assert_eq!(marks.for_login(&stored), at(1, 11));
        assert!(!marks.add(2, 99));
        assert_eq!((marks.for_login(&stored), marks.bookmark(&stored)), (at(2, 22), at(1, 11)));
    }
}
