//! Log pages: reads a user's log from memory or disk for the `User` actor.

use super::fetching::Lacking;
use super::{For, Output, Read, ShardLeader};
use crate::ids::{Number, UserId};
use crate::mailbox::log::{ReadResult, page};
use crate::message::Entry;
use crate::packet::Tell;
use crate::shard::replica::Replica;
use crate::user::rules as user;

impl ShardLeader {
    /// Reads a page of a user's log for the `User` actor.
    pub fn read(&mut self, replica: &Replica, user: &UserId, read: Read, out: &mut Vec<Output>) {
        let Some(mailbox) = replica.state().mailbox(user) else {
            // The mailbox left memory while the user was connected. The session attaches again,
            // which loads the mailbox.
            let why = crate::packet::Closed::Lost;
            let tell = Tell::Closed { generation: read.generation, why };
            out.push(Output::Tell(read.session, tell));
            return;
        };
        let head = mailbox.log().head();
        match mailbox.log().read(read.after, usize::from(read.count), read.bytes as usize) {
            ReadResult::Entries(entries) => {
                self.complete(replica, Lacking::Page(user.clone(), read, head), entries, out);
            }
            ReadResult::OnDisk(run) => {
                out.push(Output::LoadRun(user.clone(), run, For::Page(read)))
            }
        }
    }

    /// Continues the read for which this run of the user's log was loaded from disk.
    pub fn run_loaded(
        &mut self,
        replica: &Replica,
        user: &UserId,
        entries: &[Entry],
        wanted: For,
        out: &mut Vec<Output>,
    ) {
        let read = match wanted {
            For::Page(read) => read,
            For::Search(ticket) => return self.searched(replica, ticket, entries, out),
            For::GroupMessages(ticket) => {
                return self.read_group_messages(replica, ticket, entries, out);
            }
            For::Cleaning => return,
        };
        let head = replica.state().mailbox(user).map_or(Number(0), |m| m.log().head());
        let low = replica.state().mailbox(user).map_or(Number(0), |m| m.log().low());
        let (after, count) = (read.after.max(low), usize::from(read.count));
        let entries = page(entries.iter(), after, count, read.bytes as usize);
        self.complete(replica, Lacking::Page(user.clone(), read, head), entries, out);
    }
}

pub(super) fn paged(user: &UserId, read: Read, entries: Vec<Entry>, head: Number) -> Output {
    let Read { session, generation, after, pull, .. } = read;
    let input = user::Input::Page { session, generation, after, entries, head, pull };
    Output::Connected(user.clone(), input)
}
