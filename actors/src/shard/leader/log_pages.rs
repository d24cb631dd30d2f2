//! Log pages: reads a user's log from memory or disk for the `User` actor.

use super::group_fetch::Reader;
use super::{Output, PageRequest, RunPurpose, ShardLeader};
use crate::ids::{Number, UserId};
use crate::mailbox::log::{ReadResult, page};
use crate::mailbox::rules::Mailbox;
use crate::message::Entry;
use crate::packet::{DetachReason, ShardEvent};
use crate::shard::replica::Replica;
use crate::user::rules as user;

impl ShardLeader {
    /// Reads a page of a user's log for the `User` actor.
    pub fn read(
        &mut self,
        replica: &Replica,
        user: &UserId,
        read: PageRequest,
        out: &mut Vec<Output>,
    ) {
        let Some(mailbox) = replica.state().mailbox(user) else {
            // The mailbox left memory while the user was connected. The session attaches again,
            // which loads the mailbox.
            return out.push(attachment_lost(read));
        };
        let head = mailbox.log().head();
        match mailbox.log().read(read.after, usize::from(read.count), read.bytes as usize) {
            ReadResult::Entries(entries) => {
                self.resolve(replica, Reader::Page(user.clone(), read, head), entries, out);
            }
            ReadResult::OnDisk(run) => {
                out.push(Output::LoadRun(user.clone(), run, RunPurpose::Page(read)));
            }
        }
    }

    /// Continues the read for which this run of the user's log was loaded from disk.
    pub(crate) fn run_loaded(
        &mut self,
        replica: &Replica,
        user: &UserId,
        entries: &[Entry],
        purpose: RunPurpose,
        out: &mut Vec<Output>,
    ) {
        let read = match purpose {
            RunPurpose::Page(read) => read,
            RunPurpose::Search(ticket) => {
                if let Some(search) = self.searches.run_loaded(replica.state(), ticket, entries) {
                    self.resolve_round(replica, search, out);
                }
                return;
            }
            RunPurpose::GroupMessages(ticket) => {
                return self.fetch_server.run_loaded(replica, ticket, entries, out);
            }
            RunPurpose::BranchCheck(ticket) => {
                let attach = self.branch_checks.run_loaded(ticket, user, entries, out);
                if let Some(attach) = attach.filter(|_| replica.role().serves) {
                    self.finish_attach(replica, attach, out);
                }
                return;
            }
            RunPurpose::Cleaning => return,
        };
        let log = replica.state().mailbox(user).map(Mailbox::log);
        let (low, head) = log.map(|log| (log.low(), log.head())).unwrap_or_default();
        let (after, count) = (read.after.max(low), usize::from(read.count));
        let entries = page(entries.iter(), after, count, read.bytes as usize);
        self.resolve(replica, Reader::Page(user.clone(), read, head), entries, out);
    }

    /// Handles a run that cannot be read from disk. Requests for it are dropped without a reply, so
    /// the requesters try another replica.
    pub(crate) fn run_lost(&mut self, purpose: RunPurpose) {
        match purpose {
            RunPurpose::GroupMessages(ticket) => self.fetch_server.run_lost(ticket),
            RunPurpose::Search(ticket) => self.searches.run_lost(ticket),
            RunPurpose::BranchCheck(ticket) => self.branch_checks.run_lost(ticket),
            // The worker repeats these reads after the repair.
            RunPurpose::Page(_) | RunPurpose::Cleaning => {}
        }
    }
}

/// Returns the event that makes a session attach again, instead of its page.
pub(super) const fn attachment_lost(read: PageRequest) -> Output {
    let closed = ShardEvent::Closed { generation: read.generation, why: DetachReason::Lost };
    Output::Tell(read.session, closed)
}

/// Returns a complete page as input for the user's `User` actor.
pub(super) fn page_output(
    user: &UserId,
    read: PageRequest,
    entries: Vec<Entry>,
    head: Number,
) -> Output {
    let PageRequest { session, generation, after, pull, .. } = read;
    let input = user::Input::Page { session, generation, after, entries, head, pull };
    Output::Connected(user.clone(), input)
}
