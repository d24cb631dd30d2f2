//! Attention of one session: passes the reports of its client to the leader (`user::attention`).

use std::time::Duration;

use super::{Session, Stage};
use crate::packet::{AttentionReport, ShardRequest};
use crate::session::Output;

impl Session {
    /// Handles a report whether a person attends to the client. One before `authenticate` reaches
    /// the leader ahead of the attachment, so an unattended client never appears online.
    pub fn attend(&mut self, is_attended: bool, now: Duration, out: &mut Vec<Output>) {
        let end = match self.attended_until {
            _ if is_attended => now + AttentionReport::LEASE,
            Some(end) => end.min(now),
            None => now,
        };
        let is_news = self.attended_until.replace(end) != Some(end);
        if is_news && matches!(self.stage, Stage::Attached | Stage::WaitingForLeader { .. }) {
            self.report_attention(now, out);
        }
    }

    /// Returns whether the client reports its attention. Such a client also confirms rings.
    #[must_use]
    pub const fn reports_attention(&self) -> bool {
        self.attended_until.is_some()
    }

    /// Confirms that the client has received the urgent signal with this id.
    pub fn confirm_ring(&self, id: u64, out: &mut Vec<Output>) {
        self.ask(ShardRequest::ConfirmRing { id }, out);
    }

    pub(super) fn report_attention(&self, now: Duration, out: &mut Vec<Output>) {
        let Some(end) = self.attended_until else { return };
        let report = match now < end {
            true => AttentionReport::For(end - now),
            false => AttentionReport::NotFor(now - end),
        };
        self.ask(ShardRequest::Attention(report), out);
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::ids::{BootId, DeviceId, NodeId, SessionId, ShardId, Timestamp, UserId};
    use crate::message::access::Grant;
    use crate::packet::Start;
    use crate::session::Identity;

    /// Returns the requests to the leader. `None` stands for `Attach`.
    fn requests(out: &mut Vec<Output>) -> Vec<Option<AttentionReport>> {
        let report = |output| match output {
            Output::LeaderRequest(request) => Some(match request.ask {
                ShardRequest::Attention(report) => Some(report),
                _ => None,
            }),
            _ => None,
        };
        out.drain(..).filter_map(report).collect()
    }

    #[test]
    fn each_leader_gets_the_report_before_the_attachment() {
        let id = SessionId { node: NodeId(1), boot: BootId(1), count: 1 };
        let (mut session, mut out) = (Session::new(id, 1, Arc::default()), Vec::new());
        let (user, device) = (UserId::parse("bob").unwrap(), DeviceId::parse("phone").unwrap());
        let (bob, secs) = (Identity::new(user, device, Grant::default()), Duration::from_secs);
        session.attend(true, secs(1), &mut out);
        session.authenticate(bob, Start::Device, Timestamp(1), secs(1), &mut out);
        assert_eq!(requests(&mut out), [Some(AttentionReport::For(AttentionReport::LEASE)), None]);
        session.attend(false, secs(2), &mut out);
        session.attend(false, secs(3), &mut out);
        assert_eq!(requests(&mut out), [Some(AttentionReport::NotFor(secs(0)))]);
        session.leader_changed(ShardId(0), secs(4), &mut out);
        assert_eq!(requests(&mut out), [Some(AttentionReport::NotFor(secs(2))), None]);
    }
}
