//! Log pages: reads a user's log from memory or disk for the `User` actor.

use super::group_fetch::Lacking;
use super::{Output, PageRequest, RunPurpose, ShardLeader};
use crate::ids::{Number, UserId};
use crate::mailbox::log::{ReadResult, page};
use crate::message::Entry;
use crate::packet::ShardEvent;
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
            let why = crate::packet::DetachReason::Lost;
            let tell = ShardEvent::Closed { generation: read.generation, why };
            out.push(Output::Tell(read.session, tell));
            return;
        };
        let head = mailbox.log().head();
        match mailbox.log().read(read.after, usize::from(read.count), read.bytes as usize) {
            ReadResult::Entries(entries) => {
                self.complete(replica, Lacking::Page(user.clone(), read, head), entries, out);
            }
            ReadResult::OnDisk(run) => {
                out.push(Output::LoadRun(user.clone(), run, RunPurpose::Page(read)))
            }
        }
    }

    /// Continues the read for which this run of the user's log was loaded from disk.
    pub fn run_loaded(
        &mut self,
        replica: &Replica,
        user: &UserId,
        entries: &[Entry],
        wanted: RunPurpose,
        out: &mut Vec<Output>,
    ) {
        let read = match wanted {
            RunPurpose::Page(read) => read,
            RunPurpose::Search(ticket) => return self.searched(replica, ticket, entries, out),
            RunPurpose::GroupMessages(ticket) => {
                return self.read_group_messages(replica, ticket, entries, out);
            }
            RunPurpose::Cleaning => return,
        };
        let head = replica.state().mailbox(user).map_or(Number(0), |m| m.log().head());
        let low = replica.state().mailbox(user).map_or(Number(0), |m| m.log().low());
        let (after, count) = (read.after.max(low), usize::from(read.count));
        let entries = page(entries.iter(), after, count, read.bytes as usize);
        self.complete(replica, Lacking::Page(user.clone(), read, head), entries, out);
    }
}

pub(super) fn paged(user: &UserId, read: PageRequest, entries: Vec<Entry>, head: Number) -> Output {
    let PageRequest { session, generation, after, pull, .. } = read;
    let input = user::Input::Page { session, generation, after, entries, head, pull };
    Output::Connected(user.clone(), input)
}
