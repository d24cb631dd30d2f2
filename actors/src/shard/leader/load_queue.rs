//! Load queue: requests that wait until their mailbox is read from disk.

use std::collections::BTreeMap;

use super::Output;
use crate::ids::UserId;
use crate::packet::LeaderRequest;

/// Maximum number of requests in the queue. Sessions must repeat further ones.
const REQUESTS_MAX: usize = 10_000;

/// Requests by the owner of their mailbox, in the order of arrival.
#[derive(Default)]
pub(super) struct LoadQueue {
    requests: BTreeMap<UserId, Vec<LeaderRequest>>,
    count: usize,
}

impl LoadQueue {
    /// Adds a request. The first one for a mailbox starts the read of the `chunks` of its head.
    pub(super) fn push(&mut self, request: LeaderRequest, chunks: u16, out: &mut Vec<Output>) {
        if self.count >= REQUESTS_MAX {
            return out.push(Output::not_leader(request.session, request.shard));
        }
        self.count += 1;
        let requests = self.requests.entry(request.user.clone()).or_default();
        if requests.is_empty() {
            out.push(Output::Load(request.user.clone(), chunks));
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
