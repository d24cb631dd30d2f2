//! Standing: closes and reopens an account, keeps removed passkeys, and ends a theft.
//!
//! Only a fresh login destroys for good (`docs/reference/trust.md`). The node judges the token, and sends
//! the calls of this feature for an older one. `keys/provisional.rs` does the same for spare keys.

pub mod model;
#[cfg(test)]
mod tests;

use super::change::Change;
use super::sign_in::SignIn;
use super::{Applied, Events, Feature, Features, Now, Policy};
use crate::features::request::{propose, reply, requests};
use crate::ids::{DeviceId, Timestamp};
use crate::lazy_box::Empty;
use crate::message::access::{Access, Grant, Revocation};
use crate::message::{Refusal, Signal, sign_in};
use crate::migration;
use model::{Call, Closure, Standing, undo_ends};

/// Maximum number of removed passkeys. An older token can add none, so it cannot displace any.
const REMOVED_MAX: usize = 64;

requests! {
    /// Gets the standing.
    GetStanding {} -> Box<Standing>, to User,
        |view| reply(Standing::clone(&view.live()?.any()?.standing).into());

    /// Changes the standing.
    ChangeStanding { call: Box<Call> } -> (), to User, |view| {
        // After any revocation, each login asks for this.
        if matches!(*call, Call::Reopen(_)) && view.any()?.standing.closure.is_none() {
            return reply(());
        }
        propose(Change::Standing(call))
    };

    /// Passes an order to a connected device, and tells it to erase its data.
    OrderErasure { device: DeviceId, order: Option<Box<Signal>> } -> (), to User;
}

impl Empty for Standing {
    const EMPTY: &'static Self = &Self {
        closure: None,
        removed_passkeys: Vec::new(),
        credential_serial: 0,
        inviter: None,
        may_not_invite: false,
        closure_revocations: (0, 0),
        secured_by: None,
    };

    fn is_unused(&self) -> bool {
        self == Self::EMPTY
    }
}

impl Features {
    /// Returns whether the account is locked or closed.
    pub(crate) fn is_shut(&self) -> bool {
        self.access.is_locked() || self.standing.closure.is_some()
    }

    /// Checks that a login can undo the closure, if there is one. That has ended all earlier logins.
    pub(crate) fn may_reopen(&self, grant: &Grant, now: Now) -> Applied {
        let Some(closure) = self.standing.closure else { return Ok(()) };
        self.access.check(grant, None)?;
        if closure.is_final || now.wall >= undo_ends(closure.at) {
            Err(Refusal::Gone)
        } else {
            Ok(())
        }
    }

    /// Undoes the closure, after `may_reopen`.
    pub(crate) fn reopen(&mut self) {
        if let Some(standing) = self.standing.used() {
            standing.closure = None;
        }
    }

    /// Ends the time in which removed passkeys can come back: for one, or for all.
    pub(super) fn forget_removed_passkeys(&mut self, id: Option<&[u8]>) {
        if let Some(standing) = self.standing.used() {
            standing.removed_passkeys.retain(|(one, _)| id.is_some_and(|id| *id != *one.id));
        }
    }

    /// Counts a new credential after the registration.
    pub(super) fn count_credential(&mut self, now: Now) {
        if migration::knows_standing(now.level) {
            self.standing.credential_serial = self.standing.credential_serial.wrapping_add(1);
        }
    }

    fn close(&mut self, grant: &Grant, now: Now, events: &mut dyn Events) -> Applied {
        if self.standing.closure.is_some() {
            return Ok(());
        }
        self.access.check(grant, None)?;
        let before = self.standing.spares_ended_before(&self.access);
        self.access.close(now.wall);
        self.standing.closure_revocations = (self.access.ended_before(), before);
        self.standing.closure = Some(Closure { at: now.wall, is_final: false });
        self.announce_revocation(events);
        Ok(())
    }
}

impl Feature for Standing {
    type Call = Call;

    fn apply(all: &mut Features, call: Call, now: Now, events: &mut dyn Events) -> Applied {
        match call {
            Call::Close(grant) => all.close(&grant, now, events)?,
            Call::Reopen(grant) => all.may_reopen(&grant, now).map(|()| all.reopen())?,
            Call::SetPasskeyAside { id, domain, takes_passwords } => {
                let Some(passkey) = all.sign_in.passkey(&id).cloned() else { return Ok(()) };
                let removal = sign_in::Call::RemovePasskey { id, domain, takes_passwords };
                SignIn::apply(all, removal, now, events)?;
                let removed = &mut all.standing.removed_passkeys;
                removed.push((passkey, now.wall));
                removed.drain(..removed.len().saturating_sub(REMOVED_MAX));
            }
            Call::EndTheft { attempt, .. } if all.standing.secured_by == Some(attempt) => {}
            Call::EndTheft { attempt, credential, by } => {
                all.refuse_bot()?;
                by.map_or(Ok(()), |grant| all.access.check(&grant, None))?;
                if all.standing.closure.is_some_and(|closure| closure.is_final) {
                    return Err(Refusal::Gone);
                }
                (all.standing.closure, all.standing.secured_by) = (None, Some(attempt));
                all.start_sign_in_anew(credential, now);
                Access::apply(all, Revocation::All { except: None }, now, events)?;
            }
            Call::Inviter(user) => {
                all.standing.inviter.get_or_insert(user);
            }
            Call::MayInvite(may) => {
                all.standing.may_not_invite = !may;
                if let Some(sign_in) = all.sign_in.used().filter(|_| !may) {
                    sign_in.end_invitations();
                }
            }
        }
        Ok(())
    }

    fn weight(&self) -> usize {
        size_of::<Self>() + self.removed_passkeys.iter().map(|(it, _)| it.weight()).sum::<usize>()
    }

    fn due(&self, _: Policy) -> Option<Timestamp> {
        let closed = self.closure.filter(|closure| !closure.is_final).map(|closure| closure.at);
        let removed = self.removed_passkeys.iter().map(|(_, at)| *at);
        removed.chain(closed).min().map(undo_ends)
    }

    fn expire(&mut self, now: Now) {
        self.removed_passkeys.retain(|(_, at)| now.cautious < undo_ends(*at));
        if let Some(closure) = &mut self.closure {
            closure.is_final |= now.cautious >= undo_ends(closure.at);
        }
    }

    /// Gives the owner the whole time again, because a login may be among the lost changes.
    fn renew(&mut self, restored: Timestamp) {
        if let Some(closure) = self.closure.as_mut().filter(|closure| !closure.is_final) {
            closure.at = closure.at.max(restored);
        }
    }
}
