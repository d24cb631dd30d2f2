//! Fetch server: returns a group's messages to the leaders of its members' shards.

use std::collections::BTreeMap;

use crate::ids::{NodeId, Number, Seq, UserId};
use crate::mailbox::log::{ReadResult, page};
use crate::message::Entry;
use crate::packet::{Fetch, FetchReply};
use crate::shard::leader::{Output, RunPurpose};
use crate::shard::replica::Replica;

/// Maximum number of messages in one reply, and their approximate maximum size in bytes.
const COUNT: usize = 256;
const BYTES: usize = 96 * 1024;
/// Maximum number of requests waiting for a group, or for a run of its log, to be read from disk.
pub(super) const REQUESTS_MAX: usize = 1_000;

/// Requests for group messages that wait for the disk, each with the node that has sent it.
#[derive(Default)]
pub(in crate::shard::leader) struct FetchServer {
    /// Requests waiting for a group's mailbox.
    for_mailbox: BTreeMap<UserId, Vec<(NodeId, Fetch)>>,
    /// Requests waiting for a run of a group's log, by ticket.
    for_run: BTreeMap<u64, (NodeId, Fetch)>,
    last_ticket: u64,
}

impl FetchServer {
    /// Answers a request, or starts the read from disk that it needs. Ignores the repetition of a
    /// request that still waits, so that the request is answered once.
    pub(super) fn serve(
        &mut self,
        replica: &Replica,
        node: NodeId,
        fetch: Fetch,
        out: &mut Vec<Output>,
    ) {
        let owner = UserId::of_group(&fetch.group);
        if let Some(chunks) = replica.state().cold(&owner) {
            let waiting = self.for_mailbox.entry(owner.clone()).or_default();
            let request = (node, fetch);
            if waiting.len() < REQUESTS_MAX && !waiting.contains(&request) {
                waiting.push(request);
                out.push(Output::Load(owner, chunks));
            }
            return;
        }
        let after = Number(fetch.first.0.saturating_sub(1));
        match replica.state().mailbox(&owner).map(|group| group.log().read(after, COUNT, BYTES)) {
            Some(ReadResult::OnDisk(run)) if self.for_run.len() < REQUESTS_MAX => {
                let request = (node, fetch);
                if !self.for_run.values().any(|waiting| *waiting == request) {
                    self.last_ticket += 1;
                    self.for_run.insert(self.last_ticket, request);
                    out.push(Output::LoadRun(
                        owner,
                        run,
                        RunPurpose::GroupMessages(self.last_ticket),
                    ));
                }
            }
            Some(ReadResult::OnDisk(_)) => {}
            Some(ReadResult::Entries(entries)) => reply(replica, node, fetch, &entries, out),
            None => reply(replica, node, fetch, &[], out),
        }
    }

    /// Continues the requests that waited for a group's mailbox.
    pub(super) fn mailbox_loaded(
        &mut self,
        replica: &Replica,
        group: &UserId,
        out: &mut Vec<Output>,
    ) {
        for (node, fetch) in self.for_mailbox.remove(group).unwrap_or_default() {
            self.serve(replica, node, fetch, out);
        }
    }

    /// Drops the requests for a mailbox that cannot be read.
    pub(super) fn mailbox_lost(&mut self, group: &UserId) {
        self.for_mailbox.remove(group);
    }

    /// Answers the request that waited for a run of the group's log.
    pub(in crate::shard::leader) fn run_loaded(
        &mut self,
        replica: &Replica,
        ticket: u64,
        entries: &[Entry],
        out: &mut Vec<Output>,
    ) {
        if let Some((node, fetch)) = self.for_run.remove(&ticket) {
            let after = Number(fetch.first.0.saturating_sub(1));
            let messages = page(entries.iter(), after, COUNT, BYTES);
            reply(replica, node, fetch, &messages, out);
        }
    }

    /// Drops the request for a run that cannot be read.
    pub(in crate::shard::leader) fn run_lost(&mut self, ticket: u64) {
        self.for_run.remove(&ticket);
    }
}

/// Replies with the requested messages that this replica has.
fn reply(replica: &Replica, node: NodeId, fetch: Fetch, entries: &[Entry], out: &mut Vec<Output>) {
    let Fetch { from: to, ticket, group, last, .. } = fetch;
    let mut messages: Vec<Entry> =
        entries.iter().filter(|entry| entry.n.0 <= last.0).cloned().collect();
    let owner = UserId::of_group(&group);
    let known = replica.state().mailbox(&owner);
    if let Some(known) = known {
        known.hide_erased(&mut messages);
    }
    // The mailbox can leave memory while a run is read. Its messages are still there.
    let gone = match replica.role().serves && replica.state().cold(&owner).is_none() {
        true => known.map_or(last, |known| Seq(known.log().low().0)),
        false => Seq(0),
    };
    out.push(Output::Fetched(node, FetchReply { to, ticket, group, messages, gone }));
}
