//! Load queue: requests that wait until their mailbox, or a run of it, is read from disk.

use std::collections::BTreeMap;

use super::Output;
use crate::ids::UserId;
use crate::mailbox::checkpoint::RowRun;
use crate::mailbox::rules::Mailbox;
use crate::packet::{LeaderRequest, ShardRequest};
use crate::shard::state::State;

/// Maximum number of requests in the queue. Sessions must repeat further ones.
const REQUESTS_MAX: usize = 10_000;

/// Requests by the owner of their mailbox, in the order of arrival.
#[derive(Default)]
pub(super) struct LoadQueue {
    requests: BTreeMap<UserId, Vec<LeaderRequest>>,
    count: usize,
}

impl LoadQueue {
    /// Returns a request that can be handled at once. Keeps it if it needs a read, or if earlier
    /// requests for its mailbox wait: a message must not overtake them.
    pub(super) fn admit(
        &mut self,
        state: &State,
        request: LeaderRequest,
        out: &mut Vec<Output>,
    ) -> Option<LeaderRequest> {
        // A sign of life needs no mailbox.
        if matches!(request.ask, ShardRequest::Alive) {
            return Some(request);
        }
        if self.requests.contains_key(&request.user) {
            self.push(request, None, out);
            return None;
        }
        self.admit_again(state, request, out)
    }

    /// Returns a request that was admitted before, unless an eviction has made a read necessary.
    pub(super) fn admit_again(
        &mut self,
        state: &State,
        request: LeaderRequest,
        out: &mut Vec<Output>,
    ) -> Option<LeaderRequest> {
        let read = needed_read(state, &request.user, |it| it.runs_for_request(&request.ask));
        if read.is_none() {
            return Some(request);
        }
        self.push(request, read, out);
        None
    }

    /// Adds a request. The first one for a mailbox starts its read.
    fn push(&mut self, request: LeaderRequest, read: Option<Output>, out: &mut Vec<Output>) {
        if self.count >= REQUESTS_MAX {
            return out.push(Output::not_leader(request.session, request.shard));
        }
        self.count += 1;
        let requests = self.requests.entry(request.user.clone()).or_default();
        if requests.is_empty() {
            out.extend(read);
        }
        requests.push(request);
    }

    /// Removes and returns the requests for a mailbox.
    pub(super) fn take(&mut self, user: &UserId) -> Vec<LeaderRequest> {
        let requests = self.requests.remove(user).unwrap_or_default();
        self.count -= requests.len();
        requests
    }
}

/// Returns the read of a mailbox that is only on disk, or of the `runs` that a mailbox lacks.
pub(super) fn needed_read(
    state: &State,
    user: &UserId,
    runs: impl FnOnce(&Mailbox) -> Vec<RowRun>,
) -> Option<Output> {
    let Some(mailbox) = state.mailbox(user) else {
        return state.cold(user).map(|chunks| Output::Load(user.clone(), chunks));
    };
    let runs = mailbox.is_partial().then(|| runs(mailbox))?;
    (!runs.is_empty()).then(|| Output::LoadRows(user.clone(), runs))
}
