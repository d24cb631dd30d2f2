//! Bots: accounts of programs. Each has an owner, and logs in with a key that a link has set.
//!
//! | subject | place |
//! |---|---|
//! | creation, on the shards of owner and bot | `src/accounts/bots.rs` in the server crate |
//! | envelopes from the owner to its bots, and from a bot to its groups | `mailbox::bots` |
//! | check marks, heirs, erasures and the log of a group | `features::groups` |
//! | messages and typing that a writer does not get | `Mailbox::hear`, `shard::worker::presence` |

pub mod model;
#[cfg(test)]
mod tests;

use super::change::Change;
use super::password::Password;
use super::{Applied, Events, Feature, Features, Now};
use crate::features::request::{propose, reply, requests};
use crate::ids::{Timestamp, UserId};
use crate::lazy_box::Empty;
use crate::message::access::Revocation;
use crate::message::group::LinkHash;
use crate::message::people::{self, Permitted, Profile};
use crate::message::sign_in::{PASSKEY_MARK, Refused};
use crate::message::{Limit, Refusal, privacy};
use model::{Account, BOTS_MAX, Bot, BotAccess, Bots, Call, Link, Notice, Reservation};

requests! {
    /// Gets the data of a bot, or the list of an owner.
    GetBots {} -> Box<Account>, to User, |view| {
        let all = view.live()?.any()?;
        let (bots, name) = (Bots::clone(&all.bots), all.profile_for(&all.owner).name);
        reply(Box::new(Account { bots, name, revocations: all.access.revocations() }))
    };

    /// Creates or changes a bot, or changes the list of an owner.
    ChangeBots { call: Box<Call> } -> (), to User,
        |view| propose(Change::Bots { call, epoch: view.epoch });
}

impl Empty for Bots {
    const EMPTY: &'static Self = &Self { bot: None, owned: Vec::new() };

    fn is_unused(&self) -> bool {
        self == Self::EMPTY
    }
}

impl Features {
    /// Returns the data of the account, if it is a bot.
    pub(crate) fn bot(&self) -> Option<&Bot> {
        self.bots.bot.as_deref()
    }

    /// Returns whether the account is a bot that only writes in groups.
    pub(crate) fn is_writer(&self) -> bool {
        self.bot().is_some_and(|bot| bot.access == BotAccess::Write)
    }

    /// Refuses a step that only the account of a person permits.
    pub(super) fn refuse_bot(&self) -> Applied {
        self.bot().map_or(Ok(()), |_| Err(Refused::Bot.into()))
    }

    /// Records an operator's lock of a bot. Returns `false` if the owner keeps the bot locked.
    pub(super) fn record_bot_lock(&mut self, revocation: Revocation) -> bool {
        let Ok(bot) = self.bot_mut() else { return true };
        match revocation {
            Revocation::Lock => bot.is_locked = true,
            Revocation::Unlock => bot.is_locked = false,
            Revocation::Login(_) | Revocation::All { .. } => {}
        }
        revocation != Revocation::Unlock || !bot.is_owner_shut
    }

    /// Applies a notice, if it comes from the owner of this bot.
    pub(crate) fn follow_owner(
        &mut self,
        from: &UserId,
        notice: Notice,
        now: Now,
        events: &mut dyn Events,
    ) {
        let Some(bot) = self.bot_mut().ok().filter(|bot| bot.owner == *from) else { return };
        let revocation = match notice {
            Notice::Member(_) => return,
            Notice::OwnerShut(is_shut) => {
                bot.is_owner_shut = is_shut;
                if is_shut || bot.is_locked { Revocation::Lock } else { Revocation::Unlock }
            }
            // The thief may have created the bot, or its newest link.
            Notice::OwnerSecured => {
                (bot.link, bot.key) = (None, None);
                Revocation::All { except: None }
            }
        };
        self.access.revoke(revocation, now.wall);
        self.announce_revocation(events);
    }

    fn bot_mut(&mut self) -> Result<&mut Bot, Refusal> {
        self.bots.used().and_then(|bots| bots.bot.as_deref_mut()).ok_or(Refusal::NotFound)
    }

    fn reserve_bot(&mut self, new: Reservation, void: &[Reservation]) -> Applied {
        self.refuse_bot()?;
        if self.is_shut() {
            return Err(Refusal::Locked);
        }
        let mut owned = self.bots.owned.clone();
        owned.retain(|known| !void.contains(known));
        match owned.iter_mut().find(|known| known.user == new.user) {
            Some(known) => known.until = known.until.max(new.until),
            None => owned.push(new),
        }
        if owned.len() > BOTS_MAX {
            return Err(Limit::Bots.into());
        }
        self.bots.owned = owned;
        Ok(())
    }

    fn create_bot(&mut self, bot: Bot, name: Option<Box<str>>, events: &mut dyn Events) -> Applied {
        // A mailbox without any hash would count as free for a user of an external issuer.
        self.password = Password::new(PASSKEY_MARK.into());
        let owner = bot.owner.clone();
        self.bots.bot = Some(Box::new(bot));
        // Members of a bot's groups can command it, so a stranger must not add it to one.
        let closed = privacy::Update { group_add: Some(Permitted::Nobody), ..Default::default() };
        let profile = Profile { name, ..Profile::default() };
        [
            people::Call::Privacy(closed),
            people::Call::Describe(profile),
            people::Call::Accept(owner),
        ]
        .into_iter()
        .try_for_each(|call| self.change_settings(call, events))
    }

    fn join_as_bot(
        &mut self,
        hash: LinkHash,
        key: LinkHash,
        now: Now,
        events: &mut dyn Events,
    ) -> Applied {
        let bot = self.bot_mut()?;
        let link = bot.link.filter(|link| link.hash == hash).ok_or(Refused::UnknownLink)?;
        if link.is_used {
            return if bot.key == Some(key) { Ok(()) } else { Err(Refused::UsedLink.into()) };
        }
        if now.wall >= link.expires_at {
            return Err(Refused::ExpiredLink.into());
        }
        if bot.is_locked || bot.is_owner_shut {
            return Err(Refusal::Locked);
        }
        (bot.link, bot.key) = (Some(Link { is_used: true, ..link }), Some(key));
        self.access.revoke(Revocation::All { except: None }, now.wall);
        self.announce_revocation(events);
        self.forget_devices(events);
        Ok(())
    }
}

impl Feature for Bots {
    type Call = Call;

    fn apply(all: &mut Features, call: Call, now: Now, events: &mut dyn Events) -> Applied {
        match call {
            Call::Reserve { needs_right: true, .. } if all.standing.may_not_invite => {
                return Err(Refused::MayNotInvite.into());
            }
            Call::Reserve { new, void, .. } => all.reserve_bot(new, &void)?,
            Call::Create { bot, name, .. } => all.create_bot(bot, name, events)?,
            Call::SetLink(link) => {
                // A late repetition must not make a used link valid again.
                let known = &mut all.bot_mut()?.link;
                *known = known.filter(|known| known.hash == link.hash).or(Some(link));
            }
            Call::Join { link, key } => all.join_as_bot(link, key, now, events)?,
            Call::Entered => all.bot_mut()?.groups = None,
            Call::SetCommands(commands) => all.bot_mut()?.commands = commands,
        }
        Ok(())
    }

    fn weight(&self) -> usize {
        let bot = self.bot.as_deref().map_or(0, Bot::weight);
        size_of::<Self>() + bot + size_of_val(self.owned.as_slice())
    }

    /// Ends the link, because its use may be among the lost changes.
    fn renew(&mut self, _: Timestamp) {
        if let Some(bot) = &mut self.bot {
            bot.link = None;
        }
    }
}
