//! Requests of a connection to shard leaders: each has a type, which decides the client's reply.

use std::collections::BTreeMap;

use actors::ids::{GroupId, UserId};
use actors::message::Refusal;
use actors::packet::{self, Address, Answer, Wire};
use actors::session::{Output, RequestRef};

use super::Now;
use super::rules::Connection;
use super::wire::{Body, GroupBody, PeopleBody};

/// Request whose reply goes to the client.
pub(super) trait Relayed: Wire {
    /// Converts the leader's reply into the client's.
    fn body(reply: Self::Reply) -> Body;

    /// Decodes the leader's answer. An answer of another type counts as `Unavailable`.
    fn decode(answer: Result<Answer, Refusal>) -> Result<Body, Refusal> {
        Self::result(answer).map(Self::body)
    }
}

/// [`Relayed::decode`] of one type of request.
pub(super) type Decode = fn(Result<Answer, Refusal>) -> Result<Body, Refusal>;

macro_rules! relayed {
    ($($($request:ident),+: |$reply:pat_param| $body:expr;)*) => {$($(
        impl Relayed for packet::$request {
            fn body($reply: Self::Reply) -> Body {
                $body
            }
        }
    )+)*};
}

relayed! {
    Block, ChangeGroup, RemoveDevice, Subscribe, Unblock: |()| Body::Done;
    ListDevices: |devices| Body::Devices(devices);
    ListGroups: |groups| Body::Group(GroupBody::List(groups));
    // `Connection::told` adds the members' names.
    DescribeGroup: |details| Body::Group(GroupBody::Info(details.into(), BTreeMap::new()));
    ListReceipts: |members| Body::Group(GroupBody::Receipts(members));
    GetPresence: |users| Body::Presence(users);
    ListBlocked: |users| Body::People(PeopleBody::Blocked(users));
    GetProfile, SetProfile: |profile| Body::People(PeopleBody::Profile(profile));
    GetSettings, SetLastSeen, SetPrivacy:
        |(settings, options)| Body::People(PeopleBody::Settings(settings, options));
}

impl Connection {
    /// Sends a request to the user's own mailbox.
    pub(super) fn ask<R: Relayed<Owner: Address<Subject = UserId>>>(
        &mut self,
        request: RequestRef,
        asked: R,
        now: Now,
        out: &mut Vec<Output>,
    ) {
        self.in_flight.set_decode(request, R::decode);
        self.session.question(request, asked.into(), now.running, out);
    }

    /// Sends a request to the mailbox of a group.
    pub(super) fn ask_group<R: Relayed<Owner: Address<Subject = GroupId>>>(
        &mut self,
        request: RequestRef,
        group: &GroupId,
        asked: R,
        now: Now,
        out: &mut Vec<Output>,
    ) {
        self.in_flight.set_decode(request, R::decode);
        self.session.question_group(request, group, asked.into(), now.running, out);
    }
}
