//! Questions: answers single requests about a mailbox, and proposes the changes among them.

use super::pending_replies::PendingReply;
use super::{Output, ShardLeader, account};
use crate::directory;
use crate::ids::{Epoch, UserId};
use crate::mailbox::change::{Change, Outcome};
use crate::mailbox::rules::Mailbox;
use crate::map::ClusterMap;
use crate::message::{Limit, Refusal, people, sign_in, uploaders};
use crate::packet::{
    Answer, LeaderRequest, PresenceRequest, Question, Requester, ShardEvent, ShardRequest,
};
use crate::register;
use crate::shard::replica::Replica;
use crate::shard::state::{Command, State};

/// Question to one mailbox, with its sender.
pub(super) struct MailboxQuestion {
    /// Owner of the mailbox.
    pub(super) user: UserId,
    pub(super) requester: Requester,
    pub(super) question: Question,
}

impl ShardLeader {
    /// Answers a question, or proposes the change that it requests. `epoch` is the epoch of the
    /// mailbox if the question creates it.
    pub(super) fn question(
        &mut self,
        replica: &mut Replica,
        asked: MailboxQuestion,
        epoch: Epoch,
        out: &mut Vec<Output>,
    ) {
        let MailboxQuestion { user, requester, question } = asked;
        let mailbox = replica.state().mailbox(&user);
        if let Some(answer) = answer_at_once(&question, mailbox) {
            return out.push(Output::answer(requester, answer));
        }
        if has_mail_address(&question, replica.state(), &user) {
            return out.push(Output::answer(requester, Ok(Answer::Done)));
        }
        let is_new_user = mailbox.is_none() && user.is_user();
        match change(question, mailbox.is_some(), epoch) {
            Ok(change) if !change.is_known_at(replica.state().level()) => {
                out.push(Output::refusal(requester, Refusal::Upgrading));
            }
            Ok(_) if user.is_name_record() && replica.state().level() < 3 => {
                out.push(Output::refusal(requester, Refusal::Upgrading));
            }
            Ok(change) if is_new_user && registers(&change) && self.shortage.is_critical() => {
                let refusal = match replica.state().level() {
                    ..3 => Refusal::Unavailable,
                    3.. => Limit::DiskSpaceForChanges.into(),
                };
                out.push(Output::refusal(requester, refusal));
            }
            Ok(change) => {
                let reply = account::reply_to(&user, requester, &change);
                self.replies.propose_change(replica, user, change, reply, out);
            }
            Err(question) => {
                self.answer(replica, MailboxQuestion { user, requester, question }, out)
            }
        }
    }

    /// Asks the other replicas whether a mailbox exists, with a command that changes nothing.
    /// Another node may lead by now and know the mailbox, so this leader alone cannot refuse.
    pub(super) fn confirm_unknown(
        &mut self,
        replica: &mut Replica,
        request: LeaderRequest,
        out: &mut Vec<Output>,
    ) {
        let user = request.user.clone();
        let reply = PendingReply::UnknownMailbox(request);
        self.replies.propose_change(replica, user, Change::Expire, reply, out);
    }

    /// Answers a question that changes no mailbox, or passes it to the part that answers it.
    fn answer(&mut self, replica: &mut Replica, asked: MailboxQuestion, out: &mut Vec<Output>) {
        let (user, requester, state) = (&asked.user, asked.requester, replica.state());
        let mailbox = state.mailbox(user);
        let answer = match asked.question {
            Question::Devices if mailbox.is_some() => {
                return self.list_devices(replica, asked, out);
            }
            Question::Cids { .. } | Question::Reserve { .. } => {
                return self.answer_cids(state, asked, out);
            }
            Question::ReserveForGroup(claim) => self.reserve(state, user, requester, &claim),
            Question::Conversations { .. } | Question::History(_) => {
                return self.deferred_reads.push(asked, out);
            }
            Question::Groups => return self.own_question(replica, asked, out),
            Question::GroupLog { .. } => return self.search(replica, asked, out),
            Question::Copied(cid) => done_if(self.pending_cids.has_copy(state, user, cid)),
            Question::IsErased(mid) => done_if(mailbox.is_some_and(|it| it.has_erased(mid))),
            Question::GroupInfo { by } => group_info(user, mailbox, &by, state.level()),
            Question::MayAdd { by } => may_add(mailbox, &by, self.quota.groups_max),
            Question::Progress { by } => progress(mailbox, &by),
            Question::Uploaders(_) if state.level() < uploaders::LEVEL => Err(Refusal::Upgrading),
            Question::Access
            | Question::Credentials
            | Question::Uploaders(_)
            | Question::Directory(directory::Request::Entry)
            | Question::SignIn(_)
            | Question::Blocked
            | Question::Strangers(_)
            | Question::Contacts(_)
            | Question::Settings
            | Question::DeviceChain
            | Question::KeysLeft(_)
            | Question::KeysTaken(_)
            | Question::Profile { .. } => account::answer(state, user, &asked.question),
            Question::Presence { by } if mailbox.is_some() => {
                return out.push(Output::IsThere(asked.user, requester, by));
            }
            Question::Signal(signal) => {
                return out.push(Output::Signal(asked.user, requester, signal));
            }
            Question::Presence { .. } | Question::Devices => Err(Refusal::NotFound),
            // The shard worker answers these two questions: it has the sessions and the disk.
            Question::Sessions => Ok(Answer::Sessions(Vec::new())),
            Question::Backup(_) => Err(Refusal::Unavailable),
            Question::ChangeMap(map) => return self.change_map(replica, map, requester, out),
            Question::GetRegister(key) => read_register(replica, &key),
            Question::SetRegister(it) => return self.set_register(replica, it, requester, out),
            Question::Users { after, limit } => Ok(users(replica, after.as_ref(), limit.into())),
            Question::Directory(directory::Request::Search(search)) => {
                state.search_directory(&search).map(Box::new).map(Answer::Matches)
            }
            Question::Moderation(query) => state.answer_moderation(user, &query),
            Question::Recovery(query) => state.answer_recovery(user, &query),
            Question::Open => Ok(Answer::Done),
            Question::Register(_) => Err(Refusal::Taken),
            // Invariant: the callers have handled these questions.
            Question::RemoveDevice { .. }
            | Question::Erase
            | Question::EraseMessage { .. }
            | Question::Group { .. }
            | Question::Directory(directory::Request::Change(_))
            | Question::People(_)
            | Question::Keys(_)
            | Question::Revoke(_)
            | Question::ChangeSignIn(_)
            | Question::Report(_)
            | Question::Subscribe { .. }
            | Question::EndSubscription(_)
            | Question::LogIn { .. }
            | Question::Password { .. } => Err(Refusal::Unavailable),
        };
        out.push(Output::answer(requester, answer));
    }

    fn set_register(
        &mut self,
        replica: &mut Replica,
        write: Box<register::Write>,
        requester: Requester,
        out: &mut Vec<Output>,
    ) {
        if replica.state().level() < register::LEVEL {
            return out.push(Output::refusal(requester, Refusal::Upgrading));
        }
        if write.weight() > register::BYTES_MAX {
            return out.push(Output::refusal(requester, Refusal::MailboxFull));
        }
        let reply = PendingReply::Confirmation(requester);
        self.replies.propose(replica, Command::SetRegister(write), reply, out);
    }

    fn change_map(
        &mut self,
        replica: &mut Replica,
        map: Box<ClusterMap>,
        requester: Requester,
        out: &mut Vec<Output>,
    ) {
        if replica.state().level() < map.level() {
            return out.push(Output::refusal(requester, Refusal::Upgrading));
        }
        self.replies.propose(
            replica,
            Command::Map(map),
            PendingReply::Confirmation(requester),
            out,
        );
    }
}

/// Refuses a request to a mailbox that does not exist. If the mailbox was created in the meantime,
/// the session repeats the request.
pub(super) fn refuse_unknown(request: LeaderRequest, outcome: &Outcome) -> Output {
    let LeaderRequest { shard, user, session, ask } = request;
    let refused = matches!(outcome, Outcome::Refused(_));
    match ask {
        ShardRequest::Question { request, .. } if refused => {
            Output::refusal(Requester { session, request }, Refusal::NotFound)
        }
        ShardRequest::PresenceRequest(_) if refused => {
            Output::Tell(session, ShardEvent::Presence(user, Err(Refusal::NotFound)))
        }
        _ => Output::not_leader(session, shard),
    }
}

/// Returns whether a question is about the owner's own data. Deleted accounts have none.
const fn asks_of_the_owner(question: &Question) -> bool {
    matches!(
        question,
        Question::Devices
            | Question::Groups
            | Question::Conversations { .. }
            | Question::History(_)
            | Question::Open
            | Question::SignIn(_)
            | Question::Access
            | Question::Blocked
            | Question::Strangers(_)
            | Question::Contacts(_)
            | Question::MayAdd { .. }
            | Question::Settings
            | Question::Profile { .. }
            | Question::DeviceChain
            | Question::KeysLeft(_)
    )
}

/// Converts a question into the change that it requests. Returns any other question as the error.
fn change(question: Question, is_known: bool, epoch: Epoch) -> Result<Change, Question> {
    Ok(match question {
        Question::RemoveDevice { device, by } => Change::LogOutDevice { device, by },
        Question::ChangeSignIn(call) => Change::SignIn { call, epoch },
        Question::Report(call) => Change::Report { call, epoch },
        Question::Erase => Change::Erase,
        Question::Directory(directory::Request::Change(change)) => Change::Directory(change),
        Question::People(call) => Change::People(call),
        Question::Keys(call) => Change::Keys { call, epoch },
        Question::Group { by, call } => Change::Group { by, call, epoch },
        Question::Open if !is_known => Change::Open { epoch },
        Question::Password { old, new, revocation } => {
            Change::ChangePassword { old, new, revocation }
        }
        Question::Uploaders(uploaders::Request::Change(file, call)) => {
            Change::Uploaders { file, call, epoch }
        }
        Question::Uploaders(uploaders::Request::Charge(charge)) => {
            Change::FileCharge { charge, epoch }
        }
        Question::Revoke(revocation) => Change::Revoke(revocation),
        Question::Subscribe { device, subscription } => Change::Subscribe { device, subscription },
        Question::EndSubscription(subscription) => Change::EndSubscription(subscription),
        Question::LogIn { device, grant } => Change::LogIn { device, epoch, grant },
        Question::Register(password) if !is_known => Change::Register { epoch, password },
        question => return Err(question),
    })
}

fn registers(change: &Change) -> bool {
    match change {
        Change::SignIn { call, .. } => matches!(**call, sign_in::Call::Register { .. }),
        change => matches!(change, Change::Register { .. }),
    }
}

/// Returns whether a question requests the push subscription that a device has. Browsers repeat
/// this request at each login.
fn is_subscribed(question: &Question, mailbox: Option<&Mailbox>) -> bool {
    let Question::Subscribe { device, subscription: Some(subscription) } = question else {
        return false;
    };
    mailbox.and_then(|mailbox| mailbox.subscription(device)) == Some(&**subscription)
}

/// Returns whether a question sets the mail address that a user has. Each single sign-on repeats
/// this request.
fn has_mail_address(question: &Question, state: &State, user: &UserId) -> bool {
    let Question::Directory(directory::Request::Change(directory::Change::Mail(mail))) = question
    else {
        return false;
    };
    mail.is_some() && state.directory().get(user).is_some_and(|entry| entry.mail == *mail)
}

/// Returns the answer to a question about a deleted account, to a request that changes nothing, or
/// to a refused signal.
fn answer_at_once(
    question: &Question,
    mailbox: Option<&Mailbox>,
) -> Option<Result<Answer, Refusal>> {
    if mailbox.is_some_and(Mailbox::is_erased) && asks_of_the_owner(question) {
        return Some(Err(Refusal::Gone));
    }
    if let (Question::Signal(signal), Some(mailbox)) = (question, mailbox) {
        return mailbox.admit_signal(signal).err().map(Err);
    }
    if let (Question::Report(call), Some(mailbox)) = (question, mailbox) {
        return Some(mailbox.reports().result_without_change(call)?.map(|()| Answer::Done));
    }
    if let Question::Uploaders(uploaders::Request::Charge(charge)) = question {
        return Some(mailbox?.result_of_charge(charge)?.map(|()| Answer::Done));
    }
    if let (Question::People(people::Call::Mute(mutes)), Some(mailbox)) = (question, mailbox) {
        // Pages repeat their mutes at each start.
        let is_stored = mutes.iter().all(|(conv, until)| mailbox.muted_until(conv) == *until);
        return is_stored.then_some(Ok(Answer::Done));
    }
    is_subscribed(question, mailbox).then_some(Ok(Answer::Done))
}

/// Returns `Done`, or `NotFound` if there is nothing.
fn done_if(is_there: bool) -> Result<Answer, Refusal> {
    is_there.then_some(Answer::Done).ok_or(Refusal::NotFound)
}

/// Returns whether a request is refused if its mailbox does not exist. A login is answered at once,
/// because the time of the answer must not tell whether the user exists.
pub(super) const fn is_refused_to_unknown(ask: &ShardRequest) -> bool {
    match ask {
        ShardRequest::PresenceRequest(request) => matches!(request, PresenceRequest::Watch { .. }),
        ShardRequest::Question { question, .. } => matches!(
            question,
            Question::Devices
                | Question::Groups
                | Question::GroupInfo { .. }
                | Question::Progress { .. }
                | Question::Presence { .. }
                | Question::Blocked
                | Question::Strangers(_)
                | Question::Contacts(_)
                | Question::MayAdd { .. }
                | Question::Settings
                | Question::Profile { .. }
                | Question::DeviceChain
                | Question::KeysLeft(_)
                | Question::EraseMessage { .. }
                | Question::Signal(_)
        ),
        _ => false,
    }
}

fn read_register(replica: &Replica, key: &str) -> Result<Answer, Refusal> {
    let head = &replica.state().head;
    if head.level < register::LEVEL {
        return Err(Refusal::Upgrading);
    }
    Ok(Answer::Register(head.registers.get(key)))
}

fn group_info(
    user: &UserId,
    mailbox: Option<&Mailbox>,
    by: &UserId,
    level: u8,
) -> Result<Answer, Refusal> {
    let group = mailbox.and_then(Mailbox::group).ok_or(Refusal::NotFound)?;
    let id = user.group().ok_or(Refusal::NotFound)?;
    let info = Box::new(group.info(by)?);
    Ok(match level {
        ..2 => Answer::Group(id, info),
        2.. if group.is_encrypted() => Answer::EncryptedGroup(id, info, group.access()),
        2.. => Answer::GroupAccess(id, info, group.access()),
    })
}

fn may_add(mailbox: Option<&Mailbox>, by: &UserId, groups_max: u64) -> Result<Answer, Refusal> {
    let mailbox = mailbox.ok_or(Refusal::NotFound)?;
    mailbox.admit_adding(by)?;
    mailbox.admit_membership(by, groups_max)?;
    Ok(Answer::Done)
}

fn progress(mailbox: Option<&Mailbox>, by: &UserId) -> Result<Answer, Refusal> {
    let group = mailbox.and_then(Mailbox::group).ok_or(Refusal::NotFound)?;
    group.progress(by).map(Answer::Progress)
}

/// Returns one page of the shard's users, without groups and key directories.
fn users(replica: &Replica, after: Option<&UserId>, limit: usize) -> Answer {
    let all = replica.state().users_after(after);
    let mut users: Vec<UserId> =
        all.filter(|user| user.is_user()).take(limit + 1).cloned().collect();
    let more = users.len() > limit;
    users.truncate(limit);
    Answer::Users(users, more)
}
