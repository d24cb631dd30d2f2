//! Identities: finds the mailbox of each user of an external issuer.
//!
//! Promises  a mailbox never belongs to two users, and a user never gets another mailbox. A mark in
//!           the mailbox names its owner: it is stored in place of a password, so a local account
//!           never has one. The first name whose mailbox is free or has the mark is the user's name.
//!           A mailbox without a password counts as free, because earlier releases did not mark the
//!           issuer's users.
//! Fails by  refusing the request while a shard has no majority.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use actors::ids::UserId;
use actors::mailbox::rules::ISSUER_MARK;
use actors::message::Refusal;
use actors::message::people::Call;
use actors::packet::{Answer, Question};
use futures_util::future::BoxFuture;

use super::issuer_names::Identity;

/// Maximum number of users that are remembered. A full cache is cleared, and each user is looked up
/// again.
const KNOWN_MAX: usize = 50_000;

/// Asks the leader of a mailbox, and waits for the answer.
pub trait Mailboxes: Sync {
    /// Sends a question about the mailbox of a user.
    fn ask<'a>(
        &'a self,
        user: &'a UserId,
        question: Question,
    ) -> BoxFuture<'a, Result<Answer, Refusal>>;
}

/// Owners of mailboxes, as far as this node knows them.
#[derive(Default)]
pub(super) struct Identities {
    /// Names of the issuer's users, by their marks, and whether the mailbox has the mark.
    known: Mutex<BTreeMap<Box<str>, (UserId, bool)>>,
}

/// Owner of a mailbox.
enum Owner {
    /// The user who was looked up.
    Same,
    /// The same user, since this moment.
    New,
    /// The same user, but a mailbox of level 1 cannot have the mark yet.
    Unmarked,
    Other,
}

impl Identities {
    fn known(&self) -> MutexGuard<'_, BTreeMap<Box<str>, (UserId, bool)>> {
        self.known.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the name of a user whose mailbox is known.
    pub(super) fn name(&self, identity: &Identity) -> Option<UserId> {
        self.known().get(&identity.mark).map(|(name, _)| name.clone())
    }

    /// Returns the name of a user. Creates the mailbox and its profile at the first time.
    pub(super) async fn settle(
        &self,
        identity: &Identity,
        mailboxes: &dyn Mailboxes,
    ) -> Result<UserId, Refusal> {
        if let Some((name, true)) = self.known().get(&identity.mark) {
            return Ok(name.clone());
        }
        for name in &identity.names {
            let owner = claim(name, identity, mailboxes).await?;
            match owner {
                Owner::Other => continue,
                Owner::New => describe(name, identity, mailboxes).await,
                Owner::Same | Owner::Unmarked => {}
            }
            let mut known = self.known();
            if known.len() >= KNOWN_MAX {
                known.clear();
            }
            let is_marked = !matches!(owner, Owner::Unmarked);
            known.insert(identity.mark.clone(), (name.clone(), is_marked));
            return Ok(name.clone());
        }
        Err(Refusal::Gone)
    }
}

/// Marks a mailbox as that of a user, unless it belongs to somebody else.
async fn claim(
    name: &UserId,
    identity: &Identity,
    mailboxes: &dyn Mailboxes,
) -> Result<Owner, Refusal> {
    let stored = async || match mailboxes.ask(name, Question::Credentials).await {
        Ok(Answer::Credentials(stored)) => Ok(stored),
        Ok(_) => Err(Refusal::Unavailable),
        Err(refusal) => Err(refusal),
    };
    let owner = |mark: &str| if *mark == *identity.mark { Owner::Same } else { Owner::Other };
    // The second attempt follows if a login by socket creates the mailbox at the same time.
    for _ in 0..2 {
        let new = identity.mark.clone();
        let question = match stored().await {
            Err(Refusal::NotFound) => Question::Register(new),
            Ok(None) => Question::Password { old: Box::default(), new, revocation: None },
            Ok(Some(mark)) => return Ok(owner(&mark)),
            Err(refusal) => return Err(refusal),
        };
        match mailboxes.ask(name, question).await {
            Ok(_) => return Ok(Owner::New),
            // An erased account, which keeps its name.
            Err(Refusal::Gone) => return Ok(Owner::Other),
            Err(Refusal::Taken | Refusal::Conflict) => {}
            Err(refusal) => return Err(refusal),
        }
    }
    Ok(stored().await?.map_or(Owner::Unmarked, |mark| owner(&mark)))
}

/// Copies the claims of a token into an empty profile. A failure only leaves the profile empty.
async fn describe(name: &UserId, identity: &Identity, mailboxes: &dyn Mailboxes) {
    let new = identity.profile.clone();
    if new.is_empty() {
        return;
    }
    let present = mailboxes.ask(name, Question::Profile { by: name.clone() }).await;
    if matches!(present, Ok(Answer::Profile(present)) if present.is_empty()) {
        let _without = mailboxes.ask(name, Question::People(Call::Describe(new))).await;
    }
}

/// Returns whether a stored password is the mark of an issuer's user, who has none.
#[must_use]
pub fn is_mark(stored: &str) -> bool {
    stored.starts_with(ISSUER_MARK)
}
