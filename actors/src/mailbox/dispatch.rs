//! Dispatch: passes each `Change` of a mailbox to the rules of its subject.

use super::change::{Change, Outcome};
use super::password::Password;
use super::rules::{Effect, Mailbox, Now};
use crate::message::Refusal;

impl Mailbox {
    /// Applies a change. `shards` is the number of shards of the cluster.
    pub fn apply(
        &mut self,
        change: Change,
        shards: u16,
        now: Now,
        effects: &mut Vec<Effect>,
    ) -> Result<Outcome, Refusal> {
        match change {
            Change::Append { mid, send } => {
                return self.append(*send, mid, now, effects).map(Outcome::Accepted);
            }
            Change::Acknowledge { device, n } => self.acknowledge(&device, n, now, effects),
            Change::Read { conv, seq } => drop(self.read(&conv, seq, now.level, effects)),
            Change::ReadOn { device, conv, seq } => self.read_on(device, conv, seq, now, effects),
            Change::Expire => self.expire(now, effects),
            Change::Group { by, call, .. } => {
                self.apply_group_call(&by, &call, shards, now, effects)?
            }
            Change::EraseMessage { by, mid, since, place } => {
                self.erase_message(&by, mid, since, place, now, effects)?;
            }
            Change::EndMessages(ended) => self.end_messages(ended, now, effects),
            change => self.apply_to_account(change, now, effects)?,
        }
        Ok(Outcome::Done)
    }

    fn apply_to_account(
        &mut self,
        change: Change,
        now: Now,
        effects: &mut Vec<Effect>,
    ) -> Result<(), Refusal> {
        match change {
            Change::Register { password, .. } => self.password = Password::new(password),
            Change::Password { old, new } => self.password.change(&old, new, now.level)?,
            Change::ChangePassword { old, new, revocation } => {
                let is_repeated = self.password() == Some(&new);
                self.password.change(&old, new, now.level)?;
                if let Some(sign_in) = self.sign_in.used().filter(|_| !is_repeated) {
                    sign_in.end_reset_link();
                }
                if let Some(revocation) = revocation.filter(|_| !is_repeated) {
                    self.revoke(revocation, now, effects);
                }
            }
            Change::Connect { device, .. } => {
                let is_new = self.device(&device).is_none();
                self.ensure_device(&device, now)?;
                effects.extend(is_new.then_some(Effect::DeviceNew(device)));
            }
            Change::LogIn { device, grant, .. } => {
                let is_new = self.device(&device).is_none();
                self.log_in(&device, &grant, now, effects)?;
                effects.extend(is_new.then_some(Effect::DeviceNew(device)));
            }
            Change::RemoveDevice(device) => self.remove_device(&device, now, effects)?,
            Change::LogOutDevice { device, by } => {
                self.log_out_device(device, by, now, effects)?;
            }
            Change::Uploaders { file, call, .. } => self.uploaders.apply(file, *call, now.wall)?,
            Change::FileCharge { charge, .. } => self.uploaders.charge(&charge)?,
            Change::Revoke(revocation) => self.revoke(revocation, now, effects),
            Change::Subscribe { device, subscription } => self.subscribe(device, subscription)?,
            Change::EndSubscription(subscription) => self.subscriptions.end(&subscription),
            Change::SignIn { call, .. } => self.change_sign_in(*call, now, effects)?,
            Change::Report { call, .. } => self.reports.apply(*call, now.wall)?,
            Change::Erase => self.erase(now.level, effects),
            Change::People(call) => self.change_settings(call, effects)?,
            Change::Keys { call, .. } => self.change_keys(call, now)?,
            Change::Detach { device, seen } => self.detach(&device, seen, now),
            // The shard creates mailboxes, and has the directory and the terms.
            Change::Open { .. } | Change::Directory(_) | Change::Attach(_) => {}
            // Invariant: `apply` has handled these changes.
            Change::Append { .. }
            | Change::Acknowledge { .. }
            | Change::Read { .. }
            | Change::ReadOn { .. }
            | Change::Expire
            | Change::EraseMessage { .. }
            | Change::EndMessages(_)
            | Change::Group { .. } => {}
        }
        Ok(())
    }
}
