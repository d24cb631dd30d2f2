//! User settings requests: blocking, privacy settings and profiles for one connection, and display
//! names of group members.

use std::collections::BTreeMap;
use std::sync::Arc;

use actors::ids::{Conversation, UserId};
use actors::message::Refusal;
use actors::message::group::Details;
use actors::message::people::Call;
use actors::message::privacy::Update;
use actors::packet::{
    Answer, GetProfile, GetSettings, ListBlocked, SetLastSeen, SetPrivacy, SetProfile, Unblock,
};
use actors::session::{Output, RequestRef};

use super::Now;
use super::action::{Action, refuse};
use super::in_flight::RequestSubject;
use super::login::Renewal;
use super::rules::Connection;
use super::wire::{Body, Error, GroupBody, PeopleRequest};

/// Changes of the privacy settings per connection, at once and per second. Each change notifies all
/// users who watch the presence.
const SETTINGS_AT_ONCE: u32 = 10;
const SETTINGS_PER_SECOND: u32 = 1;

/// Request that waits for further information.
#[derive(Debug)]
pub(super) enum Lookup {
    /// User to block, who must exist.
    Block(UserId),
    /// Group whose members' display names are requested.
    Names(Box<Details>),
    /// Newer token of the connection, which must not be revoked.
    Token(Box<Renewal>),
}

impl Connection {
    pub(super) fn people(
        &mut self,
        id: Option<Box<str>>,
        asked: PeopleRequest,
        now: Now,
        out: &mut Vec<Output>,
        actions: &mut Vec<Action>,
    ) {
        let Some(by) = self.session.user().cloned() else { return };
        let (rate, burst) = (SETTINGS_PER_SECOND, SETTINGS_AT_ONCE);
        if matches!(&asked, PeopleRequest::Settings(update) if *update != Update::default())
            && let Err(wait) = self.settings.take(10, rate, burst, now.running)
        {
            let error = Error::too_fast("too many settings changes; try again later", wait);
            return actions.push(refuse(id, error));
        }
        let request = self.in_flight.start(id, None, RequestSubject::Nothing);
        match asked {
            PeopleRequest::Block(user) => {
                let named = RequestSubject::To(Conversation::User(user.clone()));
                self.in_flight.rename(request, named);
                self.lookups.push((request, Lookup::Block(user.clone())));
                actions.push(Action::LookUp(request, vec![user]));
            }
            PeopleRequest::Unblock(user) => self.ask(request, Unblock { user }, now, out),
            PeopleRequest::Blocked => self.ask(request, ListBlocked, now, out),
            PeopleRequest::Settings(update) => match update.into_call() {
                None => self.ask(request, GetSettings, now, out),
                Some(Call::LastSeen(users)) => self.ask(request, SetLastSeen { users }, now, out),
                Some(_) => self.ask(request, SetPrivacy { update }, now, out),
            },
            PeopleRequest::Profile(profile) => match profile.is_empty() {
                true => self.ask(request, GetProfile { by }, now, out),
                false => self.ask(request, SetProfile { profile }, now, out),
            },
        }
    }

    /// Removes and returns the waiting part of a request, if there is one.
    pub(super) fn looked_for(&mut self, request: RequestRef) -> Option<Lookup> {
        let found = self.lookups.iter().position(|(waiting, _)| *waiting == request);
        found.map(|index| self.lookups.swap_remove(index).1)
    }

    /// Handles the answer of a shard leader. For a list of group members, also requests their
    /// display names.
    pub(super) fn told(
        &mut self,
        request: RequestRef,
        answer: Result<Answer, Refusal>,
        now: Now,
        actions: &mut Vec<Action>,
    ) {
        if let Some(Lookup::Token(renewal)) = self.looked_for(request) {
            return self.renewed(request, *renewal, answer, now, actions);
        }
        let Some(decode) = self.in_flight.decode_of(request) else { return };
        match decode(answer) {
            Ok(Body::Group(GroupBody::Info(mut details, _))) => {
                details.access.has_link = details.has_link(now.wall);
                let users = details.info.members.iter().map(|(user, _)| user.clone()).collect();
                self.lookups.push((request, Lookup::Names(details)));
                actions.push(Action::Name(request, users));
            }
            result => self.answer(request, result, now, actions),
        }
    }

    /// Answers a request for group members with the display names that could be read.
    pub(super) fn named(
        &mut self,
        request: RequestRef,
        names: BTreeMap<UserId, Arc<str>>,
        now: Now,
        actions: &mut Vec<Action>,
    ) {
        if let Some(Lookup::Names(details)) = self.looked_for(request) {
            let body = Body::Group(GroupBody::Info(details, names));
            self.answer(request, Ok(body), now, actions);
        }
    }
}
