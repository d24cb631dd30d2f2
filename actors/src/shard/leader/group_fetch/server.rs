//! Serving group messages: returns a group's messages to the leaders of other shards.

use std::collections::BTreeMap;

use super::super::{Output, RunPurpose, ShardLeader};
use crate::ids::{NodeId, Number, Seq, UserId};
use crate::mailbox::log::{ReadResult, page};
use crate::message::Entry;
use crate::packet::{Fetch, FetchReply};
use crate::shard::replica::Replica;

/// Maximum number of messages in one reply, and their approximate maximum size in bytes.
const COUNT: usize = 256;
const BYTES: usize = 96 * 1024;
/// Maximum number of requests waiting for a group, or for a run of its log, to be read from disk.
pub(super) const SERVING_MAX: usize = 1_000;

/// Requests for group messages that wait for the disk.
#[derive(Default)]
pub(super) struct Serving {
    tickets: u64,
    /// Requests waiting for a run of a group's log, by ticket.
    reading: BTreeMap<u64, (NodeId, Fetch)>,
    /// Requests waiting for a group's mailbox to be loaded.
    loading: BTreeMap<UserId, Vec<(NodeId, Fetch)>>,
}

impl ShardLeader {
    /// Handles a request for group messages from the leader of a member's shard. Any replica of the
    /// group's shard can answer.
    pub fn fetch(&mut self, replica: &Replica, node: NodeId, fetch: Fetch, out: &mut Vec<Output>) {
        let owner = UserId::of_group(&fetch.group);
        let serving = &mut self.fetches.serving;
        if let Some(chunks) = replica.state().cold(&owner) {
            let waiting = serving.loading.entry(owner.clone()).or_default();
            let request = (node, fetch);
            // A repetition of a request that still waits is ignored, so that the request is
            // answered once.
            if waiting.len() < SERVING_MAX && !waiting.contains(&request) {
                waiting.push(request);
                out.push(Output::Load(owner, chunks));
            }
            return;
        }
        let after = Number(fetch.first.0.saturating_sub(1));
        match replica.state().mailbox(&owner).map(|group| group.log().read(after, COUNT, BYTES)) {
            Some(ReadResult::OnDisk(run)) if serving.reading.len() < SERVING_MAX => {
                let request = (node, fetch);
                if !serving.reading.values().any(|waiting| *waiting == request) {
                    serving.tickets += 1;
                    let ticket = serving.tickets;
                    serving.reading.insert(ticket, request);
                    out.push(Output::LoadRun(owner, run, RunPurpose::GroupMessages(ticket)));
                }
            }
            Some(ReadResult::OnDisk(_)) => {}
            Some(ReadResult::Entries(entries)) => reply(replica, node, fetch, &entries, out),
            None => reply(replica, node, fetch, &[], out),
        }
    }

    /// Answers the requests that waited for a group's mailbox, after it was loaded into memory.
    pub fn fetch_warmed(&mut self, replica: &Replica, group: &UserId, out: &mut Vec<Output>) {
        for (node, fetch) in self.fetches.serving.loading.remove(group).unwrap_or_default() {
            self.fetch(replica, node, fetch, out);
        }
    }

    /// Answers a request after the run of the group's log was read from disk.
    pub(in super::super) fn read_group_messages(
        &mut self,
        replica: &Replica,
        ticket: u64,
        entries: &[Entry],
        out: &mut Vec<Output>,
    ) {
        if let Some((node, fetch)) = self.fetches.serving.reading.remove(&ticket) {
            let after = Number(fetch.first.0.saturating_sub(1));
            let messages = page(entries.iter(), after, COUNT, BYTES);
            reply(replica, node, fetch, &messages, out);
        }
    }

    /// Handles a run that cannot be read from disk. Requests for it are dropped without a reply, so
    /// the requesters try another replica.
    pub fn run_lost(&mut self, wanted: RunPurpose) {
        match wanted {
            RunPurpose::GroupMessages(ticket) => drop(self.fetches.serving.reading.remove(&ticket)),
            RunPurpose::Search(ticket) => self.search_lost(ticket),
            // A replica whose state cannot be read gives up its leadership, and sessions attach
            // again.
            RunPurpose::Page(_) | RunPurpose::Cleaning => {}
        }
    }

    /// Drops the requests for a group that cannot be read from disk. The requesters try another
    /// replica.
    pub fn fetch_lost(&mut self, group: &UserId) {
        self.fetches.serving.loading.remove(group);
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
