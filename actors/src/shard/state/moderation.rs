//! Moderation: answers the operator's questions about the reports and groups of a shard.

use super::State;
use crate::ids::UserId;
use crate::message::Refusal;
use crate::message::moderation::{OwnerKind, Query, Reply};
use crate::packet::Answer;

impl State {
    /// Answers a question to the mailbox of `owner`, which is in memory if it exists.
    pub fn answer_moderation(&self, owner: &UserId, query: &Query) -> Result<Answer, Refusal> {
        let mailbox = self.mailbox(owner);
        let mut reports = mailbox.into_iter().flat_map(|mailbox| mailbox.reports().open());
        let reply = match query {
            Query::Owners { kind, after, limit } => {
                return Ok(self.owners(*kind, after.as_ref(), usize::from(*limit)));
            }
            Query::Reports => Reply::Reports(reports.map(|(summary, _)| summary).collect()),
            Query::Report(key) => {
                let found = reports.find(|(summary, _)| summary.key == *key);
                let (summary, report) = found.ok_or(Refusal::NotFound)?;
                Reply::Report(summary, report.clone())
            }
            Query::Group => {
                let mailbox = mailbox.ok_or(Refusal::NotFound)?;
                let group = mailbox.group().ok_or(Refusal::NotFound)?;
                Reply::Group(group.description(), group.access(), mailbox.log().newest_at())
            }
        };
        Ok(Answer::Moderation(Box::new(reply)))
    }

    /// Returns one page of the owners of a kind.
    fn owners(&self, kind: OwnerKind, after: Option<&UserId>, limit: usize) -> Answer {
        let prefix = UserId::prefix(match kind {
            OwnerKind::Groups => 'g',
            OwnerKind::Reports => 'r',
        });
        let mut owners: Vec<UserId> = self
            .users_after(after.or(Some(&prefix)))
            .take_while(|owner| owner.as_str().starts_with(prefix.as_str()))
            .filter(|owner| kind == OwnerKind::Groups || self.may_have_reports(owner))
            .take(limit + 1)
            .cloned()
            .collect();
        let more = owners.len() > limit;
        owners.truncate(limit);
        Answer::Users(owners, more)
    }

    /// Mailboxes stay after their last report. The schedule saves loading them for each list.
    fn may_have_reports(&self, owner: &UserId) -> bool {
        match self.mailbox(owner) {
            Some(mailbox) => mailbox.reports().open().next().is_some(),
            None => self.schedule.may_expire(owner),
        }
    }
}
