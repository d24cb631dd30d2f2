//! Group requests: handles them for one connection. New members are checked first.

use actors::ids::{Conversation, GroupId, UserId};
use actors::message::Refusal;
use actors::message::group::Call;
use actors::message::people;
use actors::packet::Question;
use actors::router::{Addition, NotAdded};
use actors::session::{Output, RequestRef};

use super::action::{Action, refuse};
use super::in_flight::RequestSubject;
use super::people::Lookup;
use super::rules::Connection;
use super::wire::{Error, GroupRequest};
use super::{Limits, Now};
use crate::protocol::group_links::GroupLink;

impl Connection {
    pub(super) fn group(
        &mut self,
        id: Option<Box<str>>,
        asked: GroupRequest,
        limits: &Limits,
        now: Now,
        out: &mut Vec<Output>,
        actions: &mut Vec<Action>,
    ) {
        let Some(by) = self.session.user().cloned() else { return };
        let (group, question) = match asked {
            GroupRequest::List => return self.ask(id, Question::Groups, now, out),
            GroupRequest::Create { cid, title, members } => {
                let (rate, burst) = (limits.groups_per_second, limits.groups_burst);
                if let Err(wait) = self.creations.take(10, rate, burst, now.running) {
                    return actions.push(refuse(
                        id,
                        Error::too_fast("too many new groups; try again later", wait),
                    ));
                }
                let group = GroupId::made_by(&by, &cid);
                let named = RequestSubject::Made(group.clone());
                let call = Call::Create { title, members };
                let request = self.in_flight.start(id, None, named);
                return self.check_members(
                    request,
                    Addition { by, group, call },
                    now,
                    out,
                    actions,
                );
            }
            GroupRequest::Call(group, call) => {
                let named = RequestSubject::To(Conversation::Group(group.clone()));
                let request = self.in_flight.start(id, None, named);
                return self.check_members(
                    request,
                    Addition { by, group, call },
                    now,
                    out,
                    actions,
                );
            }
            GroupRequest::CreateLink(group) => {
                let named = RequestSubject::To(Conversation::Group(group.clone()));
                let request = self.in_flight.start(id, None, named);
                return actions.push(Action::CreateLink(request, group));
            }
            GroupRequest::Join(group, link) => {
                let request = self.in_flight.start(id, None, RequestSubject::Joined(group.clone()));
                let question = Question::Group { by, call: Box::new(Call::Join(link)) };
                return self.session.question_group(request, &group, question, now.running, out);
            }
            GroupRequest::Info(group) => (group, Question::GroupInfo { by }),
            GroupRequest::Receipts(group) => (group, Question::Progress { by }),
        };
        let named = RequestSubject::To(Conversation::Group(group.clone()));
        let request = self.in_flight.start(id, None, named);
        self.session.question_group(request, &group, question, now.running, out);
    }

    /// Stores a link that was created for a request, and returns it with the reply.
    pub(super) fn link_created(
        &mut self,
        request: RequestRef,
        group: GroupId,
        link: GroupLink,
        now: Now,
        actions: &mut Vec<Action>,
    ) {
        let Some(by) = self.session.user().cloned() else { return };
        let question = Question::Group { by, call: Box::new(Call::Link(Some(link.hash()))) };
        self.in_flight.rename(request, RequestSubject::Link(group.clone(), Box::new(link)));
        let mut out = Vec::new();
        self.session.question_group(request, &group, question, now.running, &mut out);
        self.carry(out, now, actions);
    }

    fn check_members(
        &mut self,
        request: RequestRef,
        addition: Addition,
        now: Now,
        out: &mut Vec<Output>,
        actions: &mut Vec<Action>,
    ) {
        if addition.users().next().is_none() {
            self.members_checked(request, Ok(addition), now, out, actions);
        } else {
            actions.push(Action::Admit(request, Box::new(addition)));
        }
    }

    /// Sends a command to its group after the check of the new members, or refuses it.
    pub(super) fn members_checked(
        &mut self,
        request: RequestRef,
        result: Result<Addition, NotAdded>,
        now: Now,
        out: &mut Vec<Output>,
        actions: &mut Vec<Action>,
    ) {
        match result {
            Ok(Addition { by, group, call }) => {
                let question = Question::Group { by, call: Box::new(call) };
                self.session.question_group(request, &group, question, now.running, out);
            }
            Err(NotAdded { user, refusal }) => {
                if let Some(user) = user {
                    self.in_flight.rename(request, RequestSubject::NewMember(user));
                }
                self.answer(request, Err(refusal), now, actions);
            }
        }
    }

    /// Continues a request after the check that its users exist. `unknown` is a user who does not
    /// exist.
    pub(super) fn looked(
        &mut self,
        request: RequestRef,
        unknown: Result<Option<UserId>, Refusal>,
        now: Now,
        out: &mut Vec<Output>,
        actions: &mut Vec<Action>,
    ) {
        let Some(waiting) = self.looked_for(request) else { return };
        match (unknown, waiting) {
            (Ok(None), Lookup::Block(user)) => {
                let question = Question::People(people::Call::Block(user));
                self.session.question(request, question, now.running, out);
            }
            (Ok(Some(user)), ..) => {
                self.in_flight.rename(request, RequestSubject::To(Conversation::User(user)));
                self.answer(request, Err(Refusal::NotFound), now, actions);
            }
            (Err(refusal), ..) => self.answer(request, Err(refusal), now, actions),
            (Ok(None), Lookup::Names(..) | Lookup::Token(_)) => {}
        }
    }
}
