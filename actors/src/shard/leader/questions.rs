//! Questions: answers single requests about a mailbox, and proposes the changes among them.

use super::{Asked, Output, ShardLeader};
use crate::ids::{Epoch, SessionId, Timestamp, UserId};
use crate::mailbox::change::{Change, Outcome};
use crate::mailbox::cids::Cids;
use crate::mailbox::rules::Mailbox;
use crate::map::{self, ClusterMap};
use crate::message::{CidUse, Refusal};
use crate::packet::{
    Answer, LeaderRequest, PresenceRequest, Question, Requester, ShardEvent, ShardRequest,
};
use crate::shard::replica::Replica;
use crate::shard::state::Command;

/// Maximum number of client ids sent to a session at once. If the user has used more in 30 days,
/// the session asks about each id.
const CIDS_TOLD_MAX: usize = 8_192;

/// Maximum number of questions about client ids that wait for the result of another message.
const OPEN_MAX: usize = 1_000;

/// Question whether client ids (`cid`) are in use.
pub(super) struct AskedCids {
    user: UserId,
    session: SessionId,
    request: u32,
    uses: Vec<CidUse>,
    all: bool,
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
            | Question::Access
            | Question::Blocked
            | Question::Settings
            | Question::Profile { .. }
            | Question::DeviceChain
            | Question::KeysLeft(_)
    )
}

/// Converts a question into the change that it requests. Returns any other question as the error.
fn change(
    question: Question,
    is_known: bool,
    epoch: impl FnOnce() -> Epoch,
) -> Result<Change, Question> {
    Ok(match question {
        Question::RemoveDevice { device, by } => Change::LogOutDevice { device, by },
        Question::Erase => Change::Erase,
        Question::People(call) => Change::People(call),
        Question::Keys(call) => Change::Keys { call, epoch: epoch() },
        Question::Group { by, call } => Change::Group { by, call, epoch: epoch() },
        Question::Open if !is_known => Change::Open { epoch: epoch() },
        Question::Password { old, new, revocation } => {
            Change::ChangePassword { old, new, revocation }
        }
        Question::Revoke(revocation) => Change::Revoke(revocation),
        Question::Subscribe { device, subscription } => Change::Subscribe { device, subscription },
        Question::EndSubscription(subscription) => Change::EndSubscription(subscription),
        Question::LogIn { device, grant } => Change::LogIn { device, epoch: epoch(), grant },
        Question::Register(password) if !is_known => Change::Register { epoch: epoch(), password },
        question => return Err(question),
    })
}

/// Returns whether a question requests the push subscription that a device has. Browsers repeat this
/// request at each login.
fn is_subscribed(question: &Question, mailbox: Option<&Mailbox>) -> bool {
    let Question::Subscribe { device, subscription: Some(subscription) } = question else {
        return false;
    };
    mailbox.and_then(|mailbox| mailbox.subscription(device)) == Some(&**subscription)
}

/// Returns the answer to a question about a deleted account, to a request that changes nothing, or to
/// a refused signal.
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
        2.. => Answer::GroupAccess(id, info, group.access()),
    })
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

impl ShardLeader {
    /// Asks the other replicas whether a mailbox exists, with a command that changes nothing.
    /// Another node may lead by now and know the mailbox, so this leader alone cannot refuse.
    pub(super) fn confirm_unknown(
        &mut self,
        replica: &mut Replica,
        ask: LeaderRequest,
        out: &mut Vec<Output>,
    ) {
        self.propose(replica, ask.user.clone(), Change::Expire, Asked::Unknown(ask), out);
    }

    /// Refuses a request to a mailbox that does not exist. If the mailbox was created in the
    /// meantime, the session repeats the request.
    pub(super) fn refuse_unknown(ask: LeaderRequest, outcome: &Outcome) -> Output {
        let LeaderRequest { shard, user, session, ask } = ask;
        let refused = matches!(outcome, Outcome::Refused(_));
        let tell = match ask {
            ShardRequest::Question { request, .. } if refused => {
                ShardEvent::Answer { request, answer: Err(Refusal::NotFound) }
            }
            ShardRequest::PresenceRequest(_) if refused => {
                ShardEvent::Presence(user, Err(Refusal::NotFound))
            }
            _ => ShardEvent::NotLeader { shard },
        };
        Output::Tell(session, tell)
    }

    pub(super) fn question(
        &mut self,
        replica: &mut Replica,
        user: UserId,
        asker @ Requester { session, request }: Requester,
        question: Question,
        (wall, chance): (Timestamp, u128),
        out: &mut Vec<Output>,
    ) {
        let mailbox = replica.state().mailbox(&user);
        if let Some(answer) = answer_at_once(&question, mailbox) {
            return out.push(Output::Tell(session, ShardEvent::Answer { request, answer }));
        }
        let question = match change(question, mailbox.is_some(), || Epoch::new(wall, chance)) {
            Ok(change) => return self.propose_for(replica, user, asker, change, out),
            Err(question) => question,
        };
        let answer = match question {
            Question::Devices if mailbox.is_some() => {
                let devices = mailbox.map(Mailbox::devices).unwrap_or_default();
                out.push(Output::Devices(user, asker, devices));
                return;
            }
            Question::Cids { uses, all } => {
                let asked = AskedCids { user, session, request, uses, all };
                return self.cids(replica, asked, out);
            }
            Question::Conversations { .. } | Question::History(_) => {
                return self.settle(user, asker, question, out);
            }
            Question::Groups => {
                return self.own_question(replica, user, asker, question, out);
            }
            Question::GroupLog { .. } => {
                return self.search(replica, user, asker, question, out);
            }
            Question::Copied(cid) => done_if(self.has_copy(replica, &user, cid)),
            Question::IsErased(mid) => done_if(mailbox.is_some_and(|it| it.has_erased(mid))),
            Question::GroupInfo { by } => group_info(&user, mailbox, &by, replica.state().level()),
            Question::Progress { by } => progress(mailbox, &by),
            Question::Access
            | Question::Credentials
            | Question::Blocked
            | Question::Settings
            | Question::DeviceChain
            | Question::KeysLeft(_)
            | Question::KeysTaken(_)
            | Question::Profile { .. } => Self::of_people(replica, &(user, question)),
            Question::Presence { by } if mailbox.is_some() => {
                out.push(Output::IsThere(user, asker, by));
                return;
            }
            Question::Signal(signal) => {
                return out.push(Output::Signal(user, asker, signal));
            }
            Question::Presence { .. } | Question::Devices => Err(Refusal::NotFound),
            // The shard worker answers these two questions: it has the sessions and the disk.
            Question::Sessions => Ok(Answer::Sessions(Vec::new())),
            Question::Backup(_) => Err(Refusal::Unavailable),
            Question::ChangeMap(map) => return self.change_map(replica, map, asker, out),
            Question::Users { after, limit } => Ok(users(replica, after.as_ref(), limit.into())),
            Question::Open => Ok(Answer::Done),
            Question::Register(_) => Err(Refusal::Taken),
            // Invariant: these questions were handled above.
            Question::RemoveDevice { .. }
            | Question::Erase
            | Question::EraseMessage { .. }
            | Question::Group { .. }
            | Question::People(_)
            | Question::Keys(_)
            | Question::Revoke(_)
            | Question::Subscribe { .. }
            | Question::EndSubscription(_)
            | Question::LogIn { .. }
            | Question::Password { .. } => Err(Refusal::Unavailable),
        };
        out.push(Output::Tell(session, ShardEvent::Answer { request, answer }));
    }

    /// Proposes a change, unless another node may not know it.
    fn propose_for(
        &mut self,
        replica: &mut Replica,
        user: UserId,
        Requester { session, request }: Requester,
        change: Change,
        out: &mut Vec<Output>,
    ) {
        if !change.is_known_at(replica.state().level()) {
            let answer = Err(Refusal::Upgrading);
            return out.push(Output::Tell(session, ShardEvent::Answer { request, answer }));
        }
        let asked = Self::asked_by(&user, Requester { session, request }, &change);
        self.propose(replica, user, change, asked, out);
    }

    fn change_map(
        &mut self,
        replica: &mut Replica,
        map: Box<ClusterMap>,
        Requester { session, request }: Requester,
        out: &mut Vec<Output>,
    ) {
        if replica.state().level() < map::LEVEL {
            let answer = Err(Refusal::Upgrading);
            return out.push(Output::Tell(session, ShardEvent::Answer { request, answer }));
        }
        self.submit(replica, Command::Map(map), Asked::Question(session, request), out);
    }

    fn cids(&mut self, replica: &Replica, asked: AskedCids, out: &mut Vec<Output>) {
        let AskedCids { ref user, session, request, ref uses, all } = asked;
        let nobody = Cids::default();
        let cids = replica.state().mailbox(user).map_or(&nobody, Mailbox::cids);
        let now = replica.state().now();
        let pending: Vec<CidUse> = self.pending_cids.of(user).collect();
        let clash = |cid: CidUse| cids.clash(cid, now) || pending.iter().any(|h| h.clashes(cid));
        let taken: Vec<bool> = uses.iter().map(|cid| clash(*cid)).collect();
        let free = uses.iter().zip(&taken).filter(|(_, taken)| !**taken).map(|(cid, _)| *cid);
        if free.clone().any(|cid| self.pending_cids.is_open(user, session, cid)) {
            // A session without an answer asks again.
            if self.open.len() < OPEN_MAX {
                self.open.push(asked);
            }
            return;
        }
        let mut all = if all { cids.short(CIDS_TOLD_MAX) } else { None };
        if let Some(all) = &mut all {
            all.extend(pending.iter().map(|pending| pending.short()));
        }
        for cid in free {
            out.push(Output::Used(user.clone(), session, cid.short()));
            self.pending_cids.reserve(user.clone(), session, cid);
        }
        let answer = Ok(Answer::Cids { taken, all });
        out.push(Output::Tell(session, ShardEvent::Answer { request, answer }));
    }

    /// Retries the questions about client ids that could not be decided before.
    pub(super) fn ask_again(&mut self, replica: &Replica, out: &mut Vec<Output>) {
        for asked in std::mem::take(&mut self.open) {
            self.cids(replica, asked, out);
        }
    }
}
