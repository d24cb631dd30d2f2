//! Attention: which sessions have a person in front of them.
//!
//! An open socket is no present person: the page can be hidden, frozen or left alone. So a client
//! can report its attention, and each report expires by itself. Clients that never report, such as
//! bots, count as attended while they are connected.
//!
//! The state is volatile and held by the shard's leader. A session repeats its report before each
//! attachment and with each sign of life, which covers lost packets and new leaders.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use crate::ids::{SessionId, UserId};
use crate::packet::AttentionReport;

/// Time for which a report waits for the attachment of its session.
const ATTACHED_WITHIN: Duration = Duration::from_secs(30);

/// State of one session.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Attention {
    /// The client sends no reports.
    Unreported,
    /// A person attends to the client.
    Attended,
    /// Nobody has attended to the client for this time.
    Unattended(Duration),
}

#[derive(Debug)]
struct Report {
    user: UserId,
    received: Duration,
    state: AttentionReport,
}

impl Report {
    /// Returns the end of the attention, unless it had ended before the report.
    fn end(&self) -> Option<Duration> {
        match self.state {
            AttentionReport::For(time) => Some(self.received.saturating_add(time)),
            AttentionReport::NotFor(_) => None,
        }
    }
}

/// Latest report of each session, for the users whose shards a worker leads.
#[derive(Debug, Default)]
pub(crate) struct Reports {
    sessions: BTreeMap<SessionId, Report>,
    /// Attended sessions, ordered by the end of their attention.
    ends: BTreeSet<(Duration, SessionId)>,
}

impl Reports {
    /// Replaces the report of a session.
    pub(crate) fn record(
        &mut self,
        user: UserId,
        session: SessionId,
        state: AttentionReport,
        now: Duration,
    ) {
        let report = Report { user, received: now, state };
        let end = report.end();
        if let Some(before) = self.sessions.insert(session, report).and_then(|it| it.end()) {
            self.ends.remove(&(before, session));
        }
        self.ends.extend(end.map(|end| (end, session)));
    }

    /// Returns the state of a session.
    #[must_use]
    pub(crate) fn of(&self, session: SessionId, now: Duration) -> Attention {
        let Some(report) = self.sessions.get(&session) else { return Attention::Unreported };
        let age = now.saturating_sub(report.received);
        match report.state {
            AttentionReport::For(time) if age < time => Attention::Attended,
            AttentionReport::For(time) => Attention::Unattended(age - time),
            AttentionReport::NotFor(time) => Attention::Unattended(time.saturating_add(age)),
        }
    }

    /// Returns the users of the sessions whose attention has expired since the last call.
    pub(crate) fn take_expired(&mut self, now: Duration) -> Vec<UserId> {
        let mut users = Vec::new();
        while let Some(&(_, session)) = self.ends.first().filter(|(end, _)| *end <= now) {
            self.ends.pop_first();
            users.extend(self.sessions.get(&session).map(|report| report.user.clone()));
        }
        users
    }

    /// Forgets the sessions that have ended, or have never attached.
    pub(crate) fn forget(
        &mut self,
        now: Duration,
        is_attached: impl Fn(&UserId, SessionId) -> bool,
    ) {
        self.sessions.retain(|session, report| {
            now < report.received + ATTACHED_WITHIN || is_attached(&report.user, *session)
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ids::{BootId, NodeId};

    const SESSION: SessionId = SessionId { node: NodeId(1), boot: BootId(1), count: 1 };

    const fn secs(seconds: u64) -> Duration {
        Duration::from_secs(seconds)
    }

    fn bob() -> UserId {
        UserId::parse("bob").unwrap()
    }

    #[test]
    fn attention_expires_once_unless_it_is_renewed() {
        let mut reports = Reports::default();
        assert_eq!(reports.of(SESSION, secs(0)), Attention::Unreported);
        reports.record(bob(), SESSION, AttentionReport::For(secs(45)), secs(0));
        reports.record(bob(), SESSION, AttentionReport::For(secs(45)), secs(20));
        assert_eq!(reports.take_expired(secs(64)), []);
        assert_eq!(reports.of(SESSION, secs(64)), Attention::Attended);
        assert_eq!(reports.take_expired(secs(65)), [bob()]);
        assert_eq!(reports.take_expired(secs(66)), []);
        assert_eq!(reports.of(SESSION, secs(70)), Attention::Unattended(secs(5)));
    }

    #[test]
    fn an_absence_can_be_older_than_the_leader() {
        let mut reports = Reports::default();
        reports.record(bob(), SESSION, AttentionReport::NotFor(secs(3_600)), secs(1));
        assert_eq!(reports.of(SESSION, secs(11)), Attention::Unattended(secs(3_610)));
    }

    #[test]
    fn a_report_waits_for_its_attachment_and_ends_with_it() {
        let mut reports = Reports::default();
        reports.record(bob(), SESSION, AttentionReport::NotFor(secs(0)), secs(0));
        reports.forget(secs(29), |_, _| false);
        reports.forget(secs(99), |_, _| true);
        assert_eq!(reports.of(SESSION, secs(99)), Attention::Unattended(secs(99)));
        reports.forget(secs(99), |_, _| false);
        assert!(reports.sessions.is_empty());
    }
}
