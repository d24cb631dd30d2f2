//! Identities: finds the mailbox of each user of an external issuer.
//!
//! Promises  a mailbox never belongs to two users, and a user never gets another mailbox. A mark in
//!           the mailbox names its owner: it is stored in place of a password, so a local account
//!           never has one. A mailbox without a password counts as free only for the names that
//!           follow from `sub`, because earlier releases did not mark the issuer's users.
//! Fails by  refusing the request while a shard has no majority.
//!
//! A readable name does not follow from `iss` and `sub`, so a name record stores it: the mailbox
//! `n:<hash>`, with the name in place of a password. The record is written before the account, and
//! is replaced only if somebody else has taken its name. Names are never free again. So concurrent
//! and interrupted first logins all arrive at one account.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use actors::ids::UserId;
use actors::mailbox::rules::ISSUER_MARK;
use actors::message::Refusal;
use actors::packet::{
    Address, Answer, ChangePassword, CreateAccount, GetPassword, GetProfile, Question, SetProfile,
    Subject, Wire,
};
use futures_util::future::BoxFuture;

use super::TokenRefused;
use super::admission::{Entry, Invitation, NotSettled};
use super::issuer_names::Identity;
use super::readable_names;

/// Maximum number of users that are remembered. A full cache is cleared, and each user is looked up
/// again.
const KNOWN_MAX: usize = 50_000;
/// Maximum number of names that one login records. Others can take a name at the same moment.
const ATTEMPTS_MAX: usize = 8;

/// Asks the leader of a mailbox, and waits for the answer.
pub trait Mailboxes: Sync {
    /// Sends a question about the mailbox of a user.
    fn ask<'a>(
        &'a self,
        user: &'a UserId,
        question: Question,
    ) -> BoxFuture<'a, Result<Answer, Refusal>>;
}

impl dyn Mailboxes + '_ {
    /// Sends a typed request.
    pub(crate) async fn request<R: Wire<Owner: Address>>(
        &self,
        to: &Subject<R>,
        request: R,
    ) -> Result<R::Reply, Refusal> {
        R::result(self.ask(&R::Owner::owner(to), request.into()).await)
    }
}

/// Owners of mailboxes, as far as this node knows them.
#[derive(Default)]
pub(super) struct Identities {
    /// Results of the last lookups, by the marks of the users.
    known: Mutex<BTreeMap<Box<str>, Known>>,
}

/// Result of a lookup.
enum Known {
    /// The mailbox has the user's mark, so the result is final.
    Marked(UserId),
    Stranger,
}

/// Owner of a mailbox.
enum Owner {
    /// The user who was looked up.
    Same,
    /// The same user, since this moment.
    New,
    Other,
}

impl Identities {
    fn known(&self) -> MutexGuard<'_, BTreeMap<Box<str>, Known>> {
        self.known.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn remember(&self, identity: &Identity, result: Known) {
        let mut known = self.known();
        if known.len() >= KNOWN_MAX {
            known.clear();
        }
        known.insert(identity.mark.clone(), result);
    }

    /// Returns the name of a user whose mailbox is known.
    pub(super) fn name(&self, identity: &Identity) -> Result<UserId, TokenRefused> {
        match self.known().get(&identity.mark) {
            Some(Known::Marked(name)) => Ok(name.clone()),
            Some(Known::Stranger) if identity.mismatch.is_some() => Err(TokenRefused::Stranger),
            _ => Err(TokenRefused::NoMailbox),
        }
    }

    /// Returns the name of a user. Creates the mailbox and its profile at the first time, if the
    /// user's claims or the invitation admit that.
    pub(super) async fn settle(
        &self,
        identity: &Identity,
        invitation: Option<&dyn Invitation>,
        mailboxes: &dyn Mailboxes,
    ) -> Result<UserId, NotSettled> {
        if let Some(Known::Marked(name)) = self.known().get(&identity.mark) {
            return Ok(name.clone());
        }
        let mut found =
            find(identity, Entry::new(identity.mismatch.is_none(), invitation), mailboxes).await;
        if invitation.is_some() && matches!(found, Err(NotSettled::Stranger)) {
            // Another login of this user may just have completed the last use.
            found = find(identity, Entry::Closed, mailboxes).await;
        }
        if matches!(found, Err(NotSettled::Stranger)) {
            self.remember(identity, Known::Stranger);
        }
        let (name, owner) = found?;
        if matches!(owner, Owner::New) {
            describe(&name, identity, mailboxes).await;
        }
        self.remember(identity, Known::Marked(name.clone()));
        Ok(name)
    }
}

/// Finds or creates the mailbox of a user.
async fn find(
    identity: &Identity,
    entry: Entry<'_>,
    mailboxes: &dyn Mailboxes,
) -> Result<(UserId, Owner), NotSettled> {
    let mut unmarked = Vec::new();
    for name in &identity.names {
        match mailboxes.request(name, GetPassword).await {
            Ok(Some(mark)) if mark == identity.mark => return Ok((name.clone(), Owner::Same)),
            Ok(None) => unmarked.push(name.clone()),
            Ok(Some(_)) | Err(Refusal::NotFound) => {}
            Err(refusal) => return Err(refusal.into()),
        }
    }
    let recorded = read_record(identity, mailboxes).await?;
    if recorded.is_none() {
        let names = if identity.is_recorded { &unmarked } else { &identity.names };
        match claim_first(names, identity, entry, mailboxes).await {
            Err(NotSettled::Mailbox(Refusal::Gone)) if identity.is_recorded => {}
            claimed => return claimed,
        }
    }
    follow_record(recorded, identity, entry, mailboxes).await
}

/// Opens or creates the mailbox with the recorded name. Records a free name first, if necessary.
async fn follow_record(
    mut recorded: Option<UserId>,
    identity: &Identity,
    entry: Entry<'_>,
    mailboxes: &dyn Mailboxes,
) -> Result<(UserId, Owner), NotSettled> {
    for _ in 0..ATTEMPTS_MAX {
        if let Some(name) = &recorded {
            match create(name, identity, entry, mailboxes).await? {
                Owner::Other => {}
                owner => return Ok((name.clone(), owner)),
            }
        }
        let new = free_name(identity, entry, mailboxes).await?.as_str().into();
        let question = match &recorded {
            None => CreateAccount { password: new }.into(),
            Some(old) => ChangePassword { old: old.as_str().into(), new, revocation: None }.into(),
        };
        match mailboxes.ask(&identity.record(), question).await {
            // Another login of this user may have been faster. Its name then counts.
            Ok(_) | Err(Refusal::Taken | Refusal::Conflict) => {}
            Err(refusal) => return Err(refusal.into()),
        }
        recorded = read_record(identity, mailboxes).await?;
    }
    Err(Refusal::Unavailable.into())
}

async fn read_record(
    identity: &Identity,
    mailboxes: &dyn Mailboxes,
) -> Result<Option<UserId>, Refusal> {
    match mailboxes.request(&identity.record(), GetPassword).await {
        Ok(name) => Ok(name.and_then(|name| UserId::parse(&name).ok())),
        Err(Refusal::NotFound) => Ok(None),
        Err(refusal) => Err(refusal),
    }
}

/// Returns the best name that belongs to nobody else.
async fn free_name(
    identity: &Identity,
    entry: Entry<'_>,
    mailboxes: &dyn Mailboxes,
) -> Result<UserId, NotSettled> {
    let mut names = readable_names::with_numbers(&identity.readable);
    names.extend_from_slice(&identity.names);
    for name in names {
        match mailboxes.request(&name, GetPassword).await {
            Err(Refusal::NotFound) => return entry.pass(&name).await.map(|()| name),
            // A restore can bring an account back without its record.
            Ok(Some(mark)) if mark == identity.mark => return Ok(name),
            Ok(_) => {}
            Err(refusal) => return Err(refusal.into()),
        }
    }
    Err(Refusal::Gone.into())
}

/// Creates a user's mailbox. An existing one without the user's mark belongs to somebody else.
async fn create(
    name: &UserId,
    identity: &Identity,
    entry: Entry<'_>,
    mailboxes: &dyn Mailboxes,
) -> Result<Owner, NotSettled> {
    let (mark, owner) = match mailboxes.request(name, GetPassword).await {
        Err(Refusal::NotFound) => {
            match mailboxes.ask(name, entry.creation(name, &identity.mark).await?).await {
                Ok(_) => return Ok(Owner::New),
                // Also the answer to a repeated question.
                Err(Refusal::Taken) => (mailboxes.request(name, GetPassword).await?, Owner::New),
                Err(refusal) => return Err(refusal.into()),
            }
        }
        mark => (mark?, Owner::Same),
    };
    Ok(if mark.as_ref() == Some(&identity.mark) { owner } else { Owner::Other })
}

/// Claims the first of some names that belongs to nobody else. Fails with `Gone` if there is none.
async fn claim_first(
    names: &[UserId],
    identity: &Identity,
    entry: Entry<'_>,
    mailboxes: &dyn Mailboxes,
) -> Result<(UserId, Owner), NotSettled> {
    for name in names {
        match claim(name, identity, entry, mailboxes).await? {
            Owner::Other => {}
            owner => return Ok((name.clone(), owner)),
        }
    }
    Err(Refusal::Gone.into())
}

/// Marks a mailbox as that of a user, unless it belongs to somebody else.
async fn claim(
    name: &UserId,
    identity: &Identity,
    entry: Entry<'_>,
    mailboxes: &dyn Mailboxes,
) -> Result<Owner, NotSettled> {
    let owner = |mark: &str| if *mark == *identity.mark { Owner::Same } else { Owner::Other };
    // The second attempt follows if a login by socket creates the mailbox at the same time.
    for _ in 0..2 {
        let new = identity.mark.clone();
        let question = match mailboxes.request(name, GetPassword).await {
            Err(Refusal::NotFound) => entry.creation(name, &new).await?,
            Ok(None) => ChangePassword { old: Box::default(), new, revocation: None }.into(),
            Ok(Some(mark)) => return Ok(owner(&mark)),
            Err(refusal) => return Err(refusal.into()),
        };
        match mailboxes.ask(name, question).await {
            Ok(_) => return Ok(Owner::New),
            // An erased account, which keeps its name.
            Err(Refusal::Gone) => return Ok(Owner::Other),
            Err(Refusal::Taken | Refusal::Conflict) => {}
            Err(refusal) => return Err(refusal.into()),
        }
    }
    Ok(owner(&mailboxes.request(name, GetPassword).await?.ok_or(Refusal::Unavailable)?))
}

/// Copies the claims of a token into an empty profile. A failure only leaves the profile empty.
pub(super) async fn describe(name: &UserId, identity: &Identity, mailboxes: &dyn Mailboxes) {
    let new = identity.profile.clone();
    if new.is_empty() {
        return;
    }
    let present = mailboxes.request(name, GetProfile { by: name.clone() }).await;
    if present.is_ok_and(|present| present.is_empty()) {
        let _without = mailboxes.request(name, SetProfile { profile: new }).await;
    }
}

/// Returns whether a stored password is the mark of an issuer's user, who has none.
#[must_use]
pub(crate) fn is_mark(stored: &str) -> bool {
    stored.starts_with(ISSUER_MARK)
}
