//! Backups of users: answers questions about their heads and spare keys, and lists the due ones.

use super::State;
use crate::ids::UserId;
use crate::mailbox::key_directory::KeyDirectory;
use crate::mailbox::rules::Mailbox;
use crate::message::Refusal;
use crate::message::recovery::{LEVEL, Query, Reply};
use crate::packet::Answer;

/// Maximum number of owners in a page.
const PAGE: usize = 256;

impl State {
    /// Answers a question to the key directory `owner`, which is in memory if it exists.
    pub fn answer_recovery(&self, owner: &UserId, query: &Query) -> Result<Answer, Refusal> {
        if self.level() < LEVEL {
            return Err(Refusal::Upgrading);
        }
        let empty = KeyDirectory::default();
        let keys = self.mailbox(owner).map_or(&empty, Mailbox::keys);
        let reply = match query {
            Query::Present => Reply::Present(keys.present()),
            Query::Replaced => Reply::Replaced(keys.replaced().clone()),
            Query::DueHeads(at) => {
                let due = keys.heads_to_renew().filter(|head| head.renew_at <= *at);
                Reply::DueHeads(due.cloned().collect())
            }
            Query::DueOwners { at, after } => {
                let mut due = self.schedule.renewals.up_to_by_name(*at, after.as_ref());
                let page = due.by_ref().take(PAGE).cloned().collect();
                return Ok(Answer::Users(page, due.next().is_some()));
            }
        };
        Ok(Answer::Recovery(Box::new(reply)))
    }
}
