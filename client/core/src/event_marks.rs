//! Event marks: the marks of received events, by which a node detects a rollback of its data.

use std::collections::BTreeMap;

use super::protocol::Resume;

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

    /// Returns a position with the mark of its event.
    pub(super) fn marked(&self, position: Resume) -> Resume {
        Resume { mark: self.by_number.get(&position.n).copied(), ..position }
    }

    /// Forgets the marks of the events before a stored one.
    pub(super) fn forget_before(&mut self, n: u64) {
        self.by_number = self.by_number.split_off(&n);
    }

    /// Returns the position for a login. That of a lost event makes the node begin a new log.
    pub(super) fn for_login(&self, stored: Resume) -> Resume {
        match self.lost {
            Some((n, mark)) => Resume { n, mark: Some(mark), ..stored },
            None => self.marked(stored),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_login_names_a_received_event_that_the_node_has_replaced() {
        let mut marks = EventMarks::default();
        let at = |n, mark| Resume { n, epoch: "e".to_owned(), mark };
        assert!(marks.add(1, 11) && marks.add(2, 22) && marks.add(2, 22));
        assert_eq!(marks.for_login(at(1, None)), at(1, Some(11)));
        assert!(!marks.add(2, 99));
        assert_eq!(marks.for_login(at(1, None)), at(2, Some(22)));
        assert_eq!(marks.marked(at(1, None)), at(1, Some(11)));
    }
}
