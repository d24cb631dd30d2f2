//! Group requests: handles them for one connection. Checks first that all named users exist.

use actors::ids::{Conversation, GroupId, UserId};
use actors::message::Refusal;
use actors::message::group::Call;
use actors::message::people;
use actors::packet::Question;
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
                let users = members.iter().filter(|user| **user != by).cloned().collect();
                let named = RequestSubject::Made(group.clone());
                let call = Call::Create { title, members };
                let request = self.in_flight.start(id, None, named);
                return self.look_up(request, users, Lookup::Group(group, call), now, out, actions);
            }
            GroupRequest::Call(group, call) => {
                if let Call::Add(users) = &call {
                    let users = users.clone();
                    let named = RequestSubject::To(Conversation::Group(group.clone()));
                    let request = self.in_flight.start(id, None, named);
                    return self.look_up(
                        request,
                        users,
                        Lookup::Group(group, call),
                        now,
                        out,
                        actions,
                    );
                }
                (group, Question::Group { by, call: Box::new(call) })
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

    fn look_up(
        &mut self,
        request: RequestRef,
        users: Vec<UserId>,
        lookup: Lookup,
        now: Now,
        out: &mut Vec<Output>,
        actions: &mut Vec<Action>,
    ) {
        self.lookups.push((request, lookup));
        if users.is_empty() {
            self.looked(request, Ok(None), now, out, actions);
        } else {
            actions.push(Action::LookUp(request, users));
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
        match (unknown, waiting, self.session.user().cloned()) {
            (Ok(None), Lookup::Group(group, call), Some(by)) => {
                let question = Question::Group { by, call: Box::new(call) };
                self.session.question_group(request, &group, question, now.running, out);
            }
            (Ok(None), Lookup::Block(user), _) => {
                let question = Question::People(people::Call::Block(user));
                self.session.question(request, question, now.running, out);
            }
            (Ok(Some(user)), ..) => {
                self.in_flight.rename(request, RequestSubject::To(Conversation::User(user)));
                self.answer(request, Err(Refusal::NotFound), now, actions);
            }
            (Err(refusal), ..) => self.answer(request, Err(refusal), now, actions),
            (Ok(None), Lookup::Group(..) | Lookup::Names(..) | Lookup::Token(_), _) => {}
        }
    }
}
