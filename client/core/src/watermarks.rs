//! Watermarks: progress of the user's own messages and of the user's reading, per conversation.
//!
//! Promises  watermarks never decrease, and read ≤ delivered ≤ sent.

use std::collections::BTreeMap;

/// Watermarks of a conversation. Each one covers all messages up to its `seq`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Marks {
    /// Stored on a majority of the replicas: one check mark.
    pub sent: u64,
    /// On a device of the recipient: two check marks.
    pub delivered: u64,
    /// Read by the recipient: two blue check marks.
    pub read: u64,
}

/// Watermarks of all conversations.
#[derive(Debug, Default)]
pub(super) struct Watermarks {
    marks: BTreeMap<String, Marks>,
}

impl Watermarks {
    /// Returns the watermarks of a conversation.
    #[must_use]
    pub(super) fn of(&self, conv: &str) -> Marks {
        self.marks.get(conv).copied().unwrap_or_default()
    }

    /// Raises the watermarks of a conversation. Returns the new ones if they changed.
    pub(super) fn raise(
        &mut self,
        conv: &str,
        sent: u64,
        delivered: u64,
        read: u64,
    ) -> Option<Marks> {
        let old = self.of(conv);
        // Reading implies delivery, and delivery implies acceptance.
        let read = old.read.max(read);
        let delivered = old.delivered.max(delivered).max(read);
        let new = Marks { sent: old.sent.max(sent).max(delivered), delivered, read };
        if new == old {
            return None;
        }
        match self.marks.get_mut(conv) {
            Some(marks) => *marks = new,
            None => {
                self.marks.insert(conv.to_owned(), new);
            }
        }
        Some(new)
    }
}

/// Progress of the user's reading in one conversation.
#[derive(Debug, Default)]
struct ReadReport {
    /// Newest `seq` that the user has read.
    read: u64,
    /// Newest `seq` that a node has confirmed.
    confirmed: u64,
    /// `seq` of the unanswered report.
    in_flight: Option<u64>,
}

/// Reports of read messages. Each conversation has one unanswered report at most.
#[derive(Debug, Default)]
pub(super) struct ReadReports {
    reports: BTreeMap<String, ReadReport>,
}

impl ReadReports {
    /// Stores that the user has read up to `seq`. Returns whether to send a report.
    pub(super) fn read(&mut self, conv: &str, seq: u64) -> bool {
        let report = self.reports.entry(conv.to_owned()).or_default();
        report.read = report.read.max(seq);
        report.read > report.confirmed && report.in_flight.is_none()
    }

    /// Returns the `seq` of the report to send for a conversation.
    pub(super) fn take(&mut self, conv: &str) -> Option<u64> {
        let report = self.reports.get_mut(conv)?;
        if report.in_flight.is_some() || report.read <= report.confirmed {
            return None;
        }
        report.in_flight = Some(report.read);
        report.in_flight
    }

    /// Handles the reply to a report. Returns whether to send another one.
    pub(super) fn answered(&mut self, conv: &str, seq: u64) -> bool {
        let Some(report) = self.reports.get_mut(conv) else {
            return false;
        };
        report.in_flight = None;
        report.confirmed = report.confirmed.max(seq);
        report.read > report.confirmed
    }

    /// Marks all unanswered reports as lost with their connection.
    pub(super) fn detach(&mut self) {
        for report in self.reports.values_mut() {
            report.in_flight = None;
        }
    }

    /// Returns the conversations with unconfirmed reading.
    #[must_use]
    pub(super) fn unconfirmed(&self) -> Vec<String> {
        let unconfirmed = self.reports.iter().filter(|(_, report)| report.read > report.confirmed);
        unconfirmed.map(|(conv, _)| conv.clone()).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn reports_are_merged_while_one_is_unanswered() {
        let mut reports = ReadReports::default();
        assert!(reports.read("u:a", 3));
        assert_eq!(reports.take("u:a"), Some(3));
        assert!(!reports.read("u:a", 4));
        assert!(!reports.read("u:a", 7));
        assert!(reports.answered("u:a", 3));
        assert_eq!(reports.take("u:a"), Some(7));
        reports.detach();
        assert_eq!(reports.unconfirmed(), ["u:a"]);
        assert_eq!(reports.take("u:a"), Some(7));
        assert!(!reports.answered("u:a", 7));
        assert!(!reports.read("u:a", 2));
    }

    proptest! {
        #[test]
        fn watermarks_never_decrease(
            raises in proptest::collection::vec((0..50_u64, 0..50_u64, 0..50_u64), 0..40),
        ) {
            let mut watermarks = Watermarks::default();
            let mut old = Marks::default();
            for (sent, delivered, read) in raises {
                let changed = watermarks.raise("u:a", sent, delivered, read);
                let new = watermarks.of("u:a");
                prop_assert_eq!(changed.is_some(), new != old);
                prop_assert!(new.sent >= old.sent && new.delivered >= old.delivered);
                prop_assert!(new.read >= old.read);
                prop_assert!(new.read <= new.delivered && new.delivered <= new.sent);
                old = new;
            }
        }
    }
}
