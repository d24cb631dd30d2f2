//! In-flight requests: requests of one connection that wait for a reply, and its rate limiters.

use std::time::Duration;

use actors::ids::{Conversation, DeviceId, GroupId, MessageId, UserId};
use actors::message::Refusal;
use actors::rate_limit::charge;
use actors::session::RequestRef;
use actors::session::message_order::Mark;

use super::leader_requests::Decode;
use super::load_limit::Share;
use super::wire::{Body, Error, GroupBody, Request};
use crate::fair_admission::{Cost, Ticket};
use crate::protocol::group_links::{self, GroupLink};

/// User, group, device or message that a request names, for the error message if it does not exist.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum RequestSubject {
    Nothing,
    To(Conversation),
    Device(DeviceId),
    Message(MessageId),
    /// User who cannot be added to a group.
    NewMember(UserId),
    /// Group that the request creates.
    Made(GroupId),
    /// Group that the user joins by its link.
    Joined(GroupId),
    /// New link to this group.
    Link(GroupId, Box<GroupLink>),
    /// Key for push subscriptions, as the reply to a new one.
    PushKey(Option<Box<str>>),
}

/// Request that waits for a reply.
#[derive(Debug)]
pub(super) struct PendingRequest {
    request: RequestRef,
    pub(super) id: Option<Box<str>>,
    /// Mark and arrival time of a message.
    pub(super) message: Option<(Mark, Duration)>,
    pub(super) named: RequestSubject,
    /// Decoder of the answer, after the request was passed to a shard leader.
    decode: Option<Decode>,
    /// Place in the window of the account.
    ticket: Option<Ticket>,
    is_watch: bool,
}

/// Requests of one connection that wait for a reply.
#[derive(Debug)]
pub(super) struct InFlight {
    newest: u32,
    waiting: Vec<PendingRequest>,
    /// Number of `watch` requests among them.
    watches: usize,
    /// Whether a reply or a first request came since the last call of `take_progress`.
    has_progress: bool,
    /// Share of this connection in the node's limit for messages in flight.
    pub(super) share: Share,
}

impl InFlight {
    /// Maximum capacity of an empty table.
    const KEPT: usize = 8;

    /// Creates an empty table. `share` is the connection's part of the node's limit for messages in
    /// flight.
    pub(super) fn sharing(share: Share) -> Self {
        Self { newest: 0, waiting: Vec::new(), watches: 0, has_progress: false, share }
    }

    /// Returns the number of requests that count for the limits of connection and account.
    pub(super) fn len(&self) -> usize {
        self.waiting.len() - self.watches
    }

    /// Returns whether the wait for the next reply has begun anew since the last call.
    pub(super) fn take_progress(&mut self) -> bool {
        std::mem::take(&mut self.has_progress)
    }

    pub(super) fn has(&self, id: &str) -> bool {
        self.waiting.iter().any(|waiting| waiting.id.as_deref() == Some(id))
    }

    /// Adds a request and returns a number that no waiting request has. Messages have a mark and an
    /// arrival time.
    pub(super) fn start(
        &mut self,
        id: Option<Box<str>>,
        message: Option<(Mark, Duration)>,
        named: RequestSubject,
    ) -> RequestRef {
        self.newest = self.newest.wrapping_add(1) & (u32::MAX >> 1);
        let request = RequestRef(self.newest);
        self.has_progress |= self.len() == 0;
        self.waiting.push(PendingRequest {
            request,
            id,
            message,
            named,
            decode: None,
            ticket: None,
            is_watch: false,
        });
        request
    }

    /// Adds a `watch` request. It can wait for minutes, so it takes no room from other requests.
    pub(super) fn start_watch(&mut self, id: Option<Box<str>>, decode: Decode) -> RequestRef {
        let had_progress = self.has_progress;
        let request = self.start(id, None, RequestSubject::Nothing);
        if let Some(watch) = self.waiting.last_mut() {
            (watch.decode, watch.is_watch) = (Some(decode), true);
        }
        (self.watches, self.has_progress) = (self.watches + 1, had_progress);
        request
    }

    /// Returns the place for the ticket of the newest request, if it waits and has none.
    pub(super) fn unpaid(&mut self) -> Option<&mut Option<Ticket>> {
        let newest = self.waiting.last_mut().filter(|waiting| waiting.request.0 == self.newest)?;
        (newest.ticket.is_none() && !newest.is_watch).then_some(&mut newest.ticket)
    }

    /// Replaces the name that the error message of a request refers to.
    pub(super) fn rename(&mut self, request: RequestRef, named: RequestSubject) {
        if let Some(waiting) = self.waiting.iter_mut().find(|waiting| waiting.request == request) {
            waiting.named = named;
        }
    }

    /// Records how the answer of a shard leader to a request is decoded.
    pub(super) fn set_decode(&mut self, request: RequestRef, decode: Decode) {
        if let Some(waiting) = self.waiting.iter_mut().find(|waiting| waiting.request == request) {
            waiting.decode = Some(decode);
        }
    }

    /// Returns the decoder of a request that waits for a shard leader.
    pub(super) fn decode_of(&self, request: RequestRef) -> Option<Decode> {
        self.waiting.iter().find(|waiting| waiting.request == request)?.decode
    }

    /// Removes a request that gets its reply.
    pub(super) fn finish(&mut self, request: RequestRef) -> PendingRequest {
        let found = self.waiting.iter().position(|waiting| waiting.request == request);
        let Some(index) = found else {
            return PendingRequest {
                request,
                id: None,
                message: None,
                named: RequestSubject::Nothing,
                decode: None,
                ticket: None,
                is_watch: false,
            };
        };
        let waiting = self.waiting.swap_remove(index);
        self.watches -= usize::from(waiting.is_watch);
        self.has_progress |= !waiting.is_watch;
        if self.waiting.is_empty() && self.waiting.capacity() > Self::KEPT {
            self.waiting = Vec::new();
        }
        waiting
    }
}

impl RequestSubject {
    /// Returns the reply. After a user has created or joined a group, it has the id of the group.
    pub(super) fn body(&self, body: Body) -> Body {
        match self {
            Self::Made(group) | Self::Joined(group) => Body::Group(GroupBody::Made(group.clone())),
            Self::Link(_, link) => Body::Group(GroupBody::Link(link.clone())),
            Self::PushKey(key) => Body::PushKey(key.clone()),
            _ => body,
        }
    }

    /// Converts a refusal into an error. `NotFound` names the unknown user, group or device.
    pub(super) fn refused(&self, refusal: Refusal) -> Error {
        let error = Error::from(refusal);
        let message = match (refusal, self) {
            (Refusal::NotFound, Self::To(Conversation::User(user)) | Self::NewMember(user)) => {
                format!("no such user: {user}")
            }
            (_, Self::NewMember(user)) => format!("{user}: {refusal}"),
            (Refusal::NotFound, Self::Joined(_)) => group_links::UNKNOWN_SECRET.to_owned(),
            (Refusal::NotFound, Self::To(Conversation::Group(group)) | Self::Link(group, _)) => {
                format!("no such group: {group}")
            }
            (Refusal::NotFound | Refusal::AlreadyRemoved, Self::Device(device)) => {
                format!("no such device: {device}")
            }
            (Refusal::NotFound, Self::Message(mid)) => {
                format!("no such message in this conversation: {mid}")
            }
            _ => return error,
        };
        Error { message: message.into(), ..error }
    }
}

/// Returns the cost of a request in tenths of a frame, at most a whole burst.
pub(super) fn weight_of(request: &Request, burst: u32) -> u32 {
    let weight = match request {
        // `ack` and `ping` keep the connection alive. Refusing them would cause more traffic.
        Request::Ack(_) | Request::Ping(_) => 1,
        Request::Presence(_) => 10 + request.names(),
        _ => 10 * (1 + request.names()),
    };
    weight.min(burst.max(1).saturating_mul(10))
}

/// Returns the cost of a request in the window of its account.
pub(super) fn cost_of(request: &Request) -> Cost {
    match request {
        Request::Send(draft, _) => Cost::of_message(&draft.to, &draft.content),
        Request::Group(_) => Cost::of_group_command(request.names()),
        Request::Signal(asked) => Cost::of_bytes(asked.body.len()),
        _ => Cost::of_bytes(0),
    }
}

/// Rate limiter. Stores the time at which the bucket is empty.
#[derive(Debug, Default)]
pub(super) struct Bucket {
    empty_at: Duration,
}

impl Bucket {
    /// Returns whether the whole burst is available.
    pub(super) fn is_empty(&self, now: Duration) -> bool {
        self.empty_at <= now
    }

    /// Counts work that is done already. Returns the time until it is within the limit.
    pub(super) fn overdraw(&mut self, cost: Duration, burst: Duration, now: Duration) -> Duration {
        let (empty_at, wait) = charge(self.empty_at, now, cost, burst);
        self.empty_at = empty_at;
        wait
    }

    /// Admits a request of this weight (10 for a whole frame), or returns the time to wait.
    pub(super) fn take(
        &mut self,
        weight: u32,
        per_second: u32,
        burst: u32,
        now: Duration,
    ) -> Result<(), Duration> {
        if per_second == 0 {
            return Ok(());
        }
        let each = Duration::from_secs(1) / per_second;
        let (empty_at, wait) = charge(self.empty_at, now, each * weight / 10, each * burst);
        if !wait.is_zero() {
            return Err(wait);
        }
        self.empty_at = empty_at;
        Ok(())
    }
}
