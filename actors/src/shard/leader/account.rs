//! Account questions: answers about profile, privacy settings, blocked users, logins and keys.

use super::pending_replies::PendingReply;
use super::questions::MailboxQuestion;
use crate::ids::UserId;
use crate::mailbox::change::Change;
use crate::mailbox::key_directory::KeyDirectory;
use crate::message::people::Call;
use crate::message::{Refusal, keys, privacy, uploaders};
use crate::packet::{Answer, Question, Requester};
use crate::shard::state::State;

/// Chooses the reply to a change: the new settings or profile, or the taken keys, where the client
/// expects them. Otherwise a plain confirmation.
pub(super) fn reply_to(user: &UserId, requester: Requester, change: &Change) -> PendingReply {
    let question = match change {
        Change::People(Call::LastSeen(_) | Call::Privacy(_)) => Question::Settings,
        Change::People(Call::Describe(_)) => Question::Profile { by: user.clone() },
        Change::Keys { call: keys::Call::Take { request, .. }, .. } => {
            Question::KeysTaken(*request)
        }
        Change::Uploaders { file, .. } => Question::Uploaders(uploaders::Request::File(*file)),
        Change::Keys { call: call @ keys::Call::TakeShare { .. }, .. } => {
            Question::Keys(call.clone())
        }
        _ => return PendingReply::Confirmation(requester),
    };
    PendingReply::Account(Box::new(MailboxQuestion { user: user.clone(), requester, question }))
}

/// Answers a question about a user's account from the replicated state.
pub(super) fn answer(state: &State, user: &UserId, question: &Question) -> Result<Answer, Refusal> {
    let mailbox = state.mailbox(user).ok_or(Refusal::NotFound)?;
    let (directory, knows_long) = (mailbox.keys(), state.level() >= keys::LONG_LEVEL);
    Ok(match question {
        Question::SignIn(query) => mailbox.answer_sign_in(*query)?,
        Question::Blocked => Answer::Blocked(mailbox.blocked()),
        Question::Strangers(_) if state.level() < privacy::LEVEL => Answer::Strangers(Vec::new()),
        Question::Strangers(users) => {
            Answer::Strangers(users.iter().filter(|it| !mailbox.is_known(it)).cloned().collect())
        }
        Question::Contacts(after) => Answer::Contacts(mailbox.contacts(after.as_ref())),
        Question::Access => Answer::Access(Box::new(mailbox.access().clone())),
        Question::Uploaders(request) => Answer::Uploaders(mailbox.uploaders(request)),
        Question::Credentials => Answer::Credentials(mailbox.password().map(Into::into)),
        Question::Directory(_) => {
            let entry = state.directory().get(user).ok_or(Refusal::NotFound)?;
            Answer::DirectoryEntry(Box::new(entry.clone()))
        }
        Question::Settings => mailbox.answer_settings(),
        Question::Profile { by } => Answer::Profile(Box::new(mailbox.profile_for(by))),
        Question::DeviceChain => Answer::DeviceChain(directory.chain().to_vec()),
        Question::KeysLeft(device) if knows_long => {
            Answer::KeysLeftWithLong(directory.left(device), directory.long(device).is_some())
        }
        Question::KeysLeft(device) => Answer::KeysLeft(directory.left(device)),
        Question::KeysTaken(request) => {
            let taken = directory.taken(*request).ok_or(Refusal::Unavailable)?.clone();
            if !knows_long {
                return Ok(Answer::Keys(taken));
            }
            with_long(directory, taken)
        }
        Question::Keys(keys::Call::TakeShare { request, except, .. }) => {
            let owner = user.user_of_keys().ok_or(Refusal::NotFound)?;
            let reusable = || directory.reusable(&owner, except.as_ref());
            with_long(directory, directory.taken(*request).cloned().unwrap_or_else(reusable))
        }
        _ => Answer::Done,
    })
}

fn with_long(directory: &KeyDirectory, taken: keys::Packages) -> Answer {
    let with_long = taken.into_iter().map(|(device, package)| {
        let long = directory.long(&device).cloned();
        (device, package, long)
    });
    Answer::KeysWithLong(with_long.collect())
}
