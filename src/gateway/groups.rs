//! Group requests: handles them for one connection. New members are checked first.

use actors::ids::{Conversation, GroupId, UserId};
use actors::message::Refusal;
use actors::message::group::Call;
use actors::packet::{Block, ChangeGroup, DescribeGroup, ListGroups, ListReceipts};
use actors::router::{Addition, NotAdded};
use actors::session::{Output, RequestRef};

use super::action::{Action, refuse};
use super::in_flight::RequestSubject;
use super::people::Lookup;
use super::rules::Connection;
use super::wire::{CreateGroupRequest, Error, GroupRequest};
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
        let mut start = |id, named| self.in_flight.start(id, None, named);
        let to = |group: &GroupId| RequestSubject::To(Conversation::Group(group.clone()));
        match asked {
            GroupRequest::List => {
                let request = start(id, RequestSubject::Nothing);
                self.ask(request, ListGroups, now, out);
            }
            GroupRequest::Create(CreateGroupRequest { cid, title, members }) => {
                let (rate, burst) = (limits.groups_per_second, limits.groups_burst);
                if let Err(wait) = self.creations.take(10, rate, burst, now.running) {
                    let error = Error::too_fast("too many new groups; try again later", wait);
                    return actions.push(refuse(id, error));
                }
                let (group, call) = (GroupId::made_by(&by, &cid), Call::Create { title, members });
                let request = start(id, RequestSubject::Made(group.clone()));
                self.check_members(request, Addition { by, group, call }, now, out, actions);
            }
            GroupRequest::Call(group, call) => {
                let request = start(id, to(&group));
                self.check_members(request, Addition { by, group, call }, now, out, actions);
            }
            GroupRequest::CreateLink(group) => {
                actions.push(Action::CreateLink(start(id, to(&group)), group));
            }
            GroupRequest::Join(group, link) => {
                let request = start(id, RequestSubject::Joined(group.clone()));
                let join = ChangeGroup { by, call: Box::new(Call::Join(link)) };
                self.ask_group(request, &group, join, now, out);
            }
            GroupRequest::Info(group) => {
                let request = start(id, to(&group));
                self.ask_group(request, &group, DescribeGroup { by }, now, out);
            }
            GroupRequest::Receipts(group) => {
                let request = start(id, to(&group));
                self.ask_group(request, &group, ListReceipts { by }, now, out);
            }
        }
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
        let change = ChangeGroup { by, call: Box::new(Call::Link(Some(link.hash()))) };
        self.in_flight.rename(request, RequestSubject::Link(group.clone(), Box::new(link)));
        let mut out = Vec::new();
        self.ask_group(request, &group, change, now, &mut out);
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
                self.ask_group(request, &group, ChangeGroup { by, call: Box::new(call) }, now, out);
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
            (Ok(None), Lookup::Block(user)) => self.ask(request, Block { user }, now, out),
            (Ok(Some(user)), ..) => {
                self.in_flight.rename(request, RequestSubject::To(Conversation::User(user)));
                self.answer(request, Err(Refusal::NotFound), now, actions);
            }
            (Err(refusal), ..) => self.answer(request, Err(refusal), now, actions),
            (Ok(None), Lookup::Names(..) | Lookup::Token(_)) => {}
        }
    }
}
