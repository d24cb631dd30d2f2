//! Questions: carries out the rules of typed requests, and handles those that need the leader.

use super::pending_replies::PendingReply;
use super::read_your_writes::{MailboxQuestion, OwnRead};
use super::search::SearchRequest;
use super::{Output, ShardLeader};
use crate::directory;
use crate::features::request::{Failure, LaterReply, Plan, Rule, View};
use crate::ids::{Epoch, SessionId, Timestamp, UserId};
use crate::mailbox::change::Change;
use crate::mailbox::rules::Mailbox;
use crate::message::{Limit, Refusal, bots, sign_in};
use crate::packet::{self, Answer, Handler, Request, Requester, Wire};
use crate::register;
use crate::shard::replica::Replica;
use crate::shard::state::{Command, State};

/// Request that the leader handles at this moment.
pub(super) struct Asked<'a> {
    pub(super) leader: &'a mut ShardLeader,
    pub(super) replica: &'a mut Replica,
    /// Owner of the mailbox.
    pub(super) user: UserId,
    pub(super) requester: Requester,
    pub(super) wall: Timestamp,
    /// Epoch for a mailbox that the request creates.
    pub(super) epoch: Epoch,
    pub(super) out: &'a mut Vec<Output>,
}

/// Reply of a handler. `None` if another part of the leader or the worker gives it.
type Handled<T> = Result<Option<T>, Failure>;

impl<R: Rule + Wire<Reply: 'static>> Handler<R> for Asked<'_> {
    fn handle(mut self, request: R) {
        let planned = self.admit_level(R::LEVEL).and_then(|()| request.plan(&self.view()));
        let handled = planned.and_then(|plan| match plan {
            Plan::Reply(reply) => Ok(Some(reply)),
            Plan::Change(change, reply) => {
                self.change(change, Box::new(|view| Ok(R::answer(reply(view)?))))
            }
        });
        self.finish::<R>(handled);
    }
}

/// Implements [`Handler`] for requests without a rule.
macro_rules! handlers {
    ($($request:ident: |$at:pat_param, $value:pat_param| $body:expr;)*) => {$(
        impl Handler<packet::$request> for Asked<'_> {
            fn handle(mut self, request: packet::$request) {
                type Reply = <packet::$request as Request>::Reply;
                fn run($at: &mut Asked<'_>, $value: packet::$request) -> Handled<Reply> {
                    $body
                }
                let admitted = self.admit_level(packet::$request::LEVEL);
                let handled = admitted.and_then(|()| run(&mut self, request));
                self.finish::<packet::$request>(handled);
            }
        }
    )*};
}

handlers! {
    CheckCids: |at, request| {
        at.check_cids(request.uses, None, request.all);
        Ok(None)
    };
    Reserve: |at, request| {
        let uses = request.claims.iter().map(|claim| claim.cid).collect();
        at.check_cids(uses, Some(request.claims), request.all);
        Ok(None)
    };
    ReserveForGroup: |at, request| {
        at.leader.reserve(at.replica.state(), &at.user, at.requester, &request.claim)?;
        Ok(Some(Box::default()))
    };
    FindCopy: |at, request| {
        found(at.leader.pending_cids.has_copy(at.state(), &at.user, request.cid))
    };
    ListConversations: |at, request| at.defer(SearchRequest::Conversations(request));
    ReadHistory: |at, request| at.defer(SearchRequest::History(request));
    ReadGroupLog: |at, request| {
        let request = SearchRequest::GroupLog(request);
        at.leader.search(at.replica, at.user.clone(), at.requester, request, at.out);
        Ok(None)
    };
    ReadInvitations: |at, request| {
        at.view().account()?;
        let request = SearchRequest::History(packet::ReadHistory { wanted: request.wanted });
        at.leader.search(at.replica, at.user.clone(), at.requester, request, at.out);
        Ok(None)
    };
    ListTrimmed: |at, request| {
        at.view().account()?;
        Ok(Some(at.mailbox()?.trimmed(request.after, request.conv.as_ref()).into()))
    };
    ListTrimmedChanges: |at, request| {
        at.view().account()?;
        Ok(Some(at.mailbox()?.trimmed_changes(request.after).into()))
    };
    EraseMessage: |at, request| {
        at.view().known()?;
        at.erase_message(request.by, request.mid);
        Ok(None)
    };
    FindErasure: |at, request| found(at.mailbox().is_ok_and(|it| it.has_erased(request.mid)));
    ListDevices: |at, _| {
        at.view().account()?;
        let asked = at.question(OwnRead::Devices);
        at.leader.list_devices(at.replica, asked, at.out);
        Ok(None)
    };
    ListGroups: |at, _| {
        at.view().account()?;
        let asked = at.question(OwnRead::Groups);
        at.leader.own_question(at.replica, asked, at.out);
        Ok(None)
    };
    InspectGroup: |at, _| Ok(Some(at.state().inspect_group(&at.user)?));
    MayAdd: |at, request| {
        at.view().account()?.admit_adding(&request.by)?;
        Ok(Some(at.mailbox()?.admit_membership(&request.by, at.leader.quota.groups_max)?))
    };
    GetPresence: |at, request| {
        at.mailbox()?;
        at.tell_worker(Output::IsThere(at.user.clone(), at.requester, request.by))
    };
    SendSignal: |at, request| {
        at.mailbox()?.admit_signal(&request.signal)?;
        at.tell_worker(Output::Signal(at.user.clone(), at.requester, request.signal))
    };
    OrderErasure: |at, request| {
        at.out.push(Output::EraseDevice(at.user.clone(), request.device, request.order));
        Ok(Some(()))
    };
    ReportLook: |at, request| {
        at.view().account()?;
        let packet::ReportLook { device, upto } = request;
        let mailbox = at.replica.state().mailbox(&at.user).ok_or(Failure::Unknown)?;
        if mailbox.subscription(&device).is_none() {
            return Ok(Some(()));
        }
        at.leader.push.looked(&at.user, mailbox, &device, upto);
        if mailbox.looking_browsers().contains(&device) {
            return Ok(Some(()));
        }
        at.change(Change::AddLookingBrowser(device), Box::new(|_| Ok(Answer::Done)))
    };
    ListUsers: |at, request| Ok(Some(at.state().user_page(request.after.as_ref(), request.limit)));
    ListMailboxes: |at, request| {
        Ok(Some(at.state().mailbox_page(request.after.as_ref(), request.limit)))
    };
    GetMark: |at, request| Ok(Some(at.mailbox()?.mark(request.n)));
    ListOwners: |at, it| Ok(Some(at.state().owner_page(it.kind, it.after.as_ref(), it.limit)));
    ListDueOwners: |at, request| {
        Ok(Some(at.state().due_owners(request.at, request.after.as_ref())))
    };
    SearchDirectory: |at, request| Ok(Some(at.state().search_directory(&request.search)?.into()));
    GetEntry: |at, _| {
        Ok(Some(at.state().directory().get(&at.user).ok_or(Refusal::NotFound)?.clone().into()))
    };
    ChangeEntry: |at, request| match (&request.change, at.state().directory().get(&at.user)) {
        // Each single sign-on repeats this request.
        (directory::Change::Mail(mail @ Some(_)), Some(entry)) if entry.mail == *mail => {
            Ok(Some(()))
        }
        _ => at.change(Change::Directory(request.change), Box::new(|_| Ok(Answer::Done))),
    };
    ChangeMap: |at, request| {
        at.command(Command::Map(request.map));
        Ok(None)
    };
    GetRegister: |at, request| {
        Ok(Some(at.state().head.registers.get(&request.key)))
    };
    SetRegister: |at, request| {
        if request.write.weight() > register::BYTES_MAX {
            return Err(Refusal::MailboxFull.into());
        }
        at.command(Command::SetRegister(request.write));
        Ok(None)
    };
    // The shard worker answers these before they get here: it has sessions, disk and actors.
    ListSessions: |_, _| Err(Refusal::Unavailable.into());
    BackUp: |_, _| Err(Refusal::Unavailable.into());
    FindActors: |_, _| Err(Refusal::Unavailable.into());
}

impl Asked<'_> {
    fn state(&self) -> &State {
        self.replica.state()
    }

    fn mailbox(&self) -> Result<&Mailbox, Failure> {
        self.state().mailbox(&self.user).ok_or(Failure::Unknown)
    }

    fn view(&self) -> View<'_> {
        Mailbox::view(self.mailbox().ok(), self.epoch)
    }

    fn question(&self, read: OwnRead) -> MailboxQuestion {
        MailboxQuestion { user: self.user.clone(), requester: self.requester, read }
    }

    /// Lets a list or page wait for the earlier writes of its user.
    fn defer<T>(&mut self, request: SearchRequest) -> Handled<T> {
        self.view().live()?;
        let asked = self.question(OwnRead::Search(request));
        self.leader.deferred_reads.push(asked, self.out);
        Ok(None)
    }

    fn tell_worker<T>(&mut self, output: Output) -> Handled<T> {
        self.out.push(output);
        Ok(None)
    }

    /// Proposes a change of the mailbox.
    fn change<T>(&mut self, change: Change, reply: LaterReply<Answer>) -> Handled<T> {
        self.admit(&change)?;
        let reply = PendingReply::Read(self.requester, self.user.clone(), reply);
        self.leader.replies.propose_change(
            self.replica,
            self.user.clone(),
            change,
            reply,
            self.out,
        );
        Ok(None)
    }

    /// Refuses a request that needs a higher level than the shard has.
    fn admit_level(&self, level: u8) -> Result<(), Failure> {
        if self.state().level() < level { Err(Refusal::Upgrading.into()) } else { Ok(()) }
    }

    /// Refuses a new account on a full disk.
    fn admit(&self, change: &Change) -> Result<(), Refusal> {
        let is_new_user = self.mailbox().is_err() && self.user.is_user();
        if is_new_user && registers(change) && self.leader.shortage.is_critical() {
            return Err(Limit::DiskSpaceForChanges.into());
        }
        Ok(())
    }

    /// Proposes a command for the whole shard.
    fn command(&mut self, command: Command) {
        let reply = PendingReply::Confirmation(self.requester);
        self.leader.replies.propose(self.replica, command, reply, self.out);
    }

    fn finish<R: Wire>(self, handled: Handled<R::Reply>) {
        self.answer(handled.map(|reply| reply.map(R::answer)));
    }

    fn answer(self, handled: Handled<Answer>) {
        let Self { leader, replica, user, requester, out, .. } = self;
        match handled {
            Ok(answer) => out.extend(answer.map(|answer| Output::answer(requester, Ok(answer)))),
            Err(Failure::Refused(refusal)) => out.push(Output::refusal(requester, refusal)),
            Err(Failure::Unknown) => {
                let refusal = Output::refusal(requester, Refusal::NotFound);
                leader.confirm_unknown(replica, user, requester.session, refusal, out);
            }
        }
    }
}

impl ShardLeader {
    /// Asks the other replicas whether a mailbox exists, with a command that changes nothing.
    /// Another node may lead by now and know the mailbox, so this leader alone cannot refuse.
    pub(super) fn confirm_unknown(
        &mut self,
        replica: &mut Replica,
        user: UserId,
        session: SessionId,
        refusal: Output,
        out: &mut Vec<Output>,
    ) {
        let reply = PendingReply::UnknownMailbox(session, Box::new(refusal));
        self.replies.propose_change(replica, user, Change::Expire, reply, out);
    }
}

fn found(is_there: bool) -> Handled<()> {
    if is_there { Ok(Some(())) } else { Err(Refusal::NotFound.into()) }
}

fn registers(change: &Change) -> bool {
    match change {
        Change::SignIn { call, .. } => matches!(**call, sign_in::Call::Register { .. }),
        Change::Bots { call, .. } => matches!(**call, bots::Call::Create { .. }),
        change => matches!(change, Change::Register { .. }),
    }
}
