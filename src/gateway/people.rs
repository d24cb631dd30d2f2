//! User settings requests: blocking, privacy settings and profiles for one connection, and display
//! names of group members.

use std::collections::BTreeMap;
use std::sync::Arc;

use actors::ids::{Conversation, GroupId, UserId};
use actors::message::group::{Access, Info};
use actors::message::{Refusal, people};
use actors::packet::{Answer, GetGroup, Question, Wire};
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
    Names(GroupId, Box<Info>, Access),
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
        let question = match asked {
            PeopleRequest::Blocked => Question::Blocked,
            PeopleRequest::Settings => Question::Settings,
            PeopleRequest::Profile => Question::Profile { by },
            PeopleRequest::Call(people::Call::Block(user)) => {
                let named = RequestSubject::To(Conversation::User(user.clone()));
                let request = self.in_flight.start(id, None, named);
                self.lookups.push((request, Lookup::Block(user.clone())));
                return actions.push(Action::LookUp(request, vec![user]));
            }
            PeopleRequest::Call(call) => {
                let (rate, burst) = (SETTINGS_PER_SECOND, SETTINGS_AT_ONCE);
                if matches!(call, people::Call::LastSeen(_) | people::Call::Privacy(_))
                    && let Err(wait) = self.settings.take(10, rate, burst, now.running)
                {
                    let error = Error::too_fast("too many settings changes; try again later", wait);
                    return actions.push(refuse(id, error));
                }
                Question::People(call)
            }
        };
        self.ask(id, question, now, out);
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
        match answer.map(GetGroup::reply) {
            Ok(Ok((group, info, access))) => {
                let users = info.members.iter().map(|(user, _)| user.clone()).collect();
                self.lookups.push((request, Lookup::Names(group, info, access)));
                actions.push(Action::Name(request, users));
            }
            Ok(Err(other)) => self.answer(request, Ok(other.into()), now, actions),
            Err(refusal) => self.answer(request, Err(refusal), now, actions),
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
        if let Some(Lookup::Names(group, info, access)) = self.looked_for(request) {
            let body = Body::Group(GroupBody::Info(group, info, access, names));
            self.answer(request, Ok(body), now, actions);
        }
    }
}
