//! Bots: creates the account of a program, lets it join, and finds the bots of an owner.
//!
//! 1. The owner's mailbox reserves the name, with a deadline. So it knows each of its bots.
//! 2. The bot's shard creates the account with its first link, only before that deadline.
//! 3. The link sets the bot's key. The bot then enters its groups.
//!
//! Promises  an owner has at most 20 bots.
//! Fails by  leaving a name reserved, which the owner's next creation releases after the deadline.

use actors::ids::UserId;
use actors::message::Refusal;
use actors::message::bots::{Account, Bot, Call, FirstGroups, Reservation};
use actors::packet::{AcceptContact, ChangeBots, GetBots};
use futures_util::future::try_join_all;

use super::Accounts;
use super::invitation_use::{RELEASE_AFTER, skip_if_final};
use super::registration::CREATE_WITHIN;

/// Account of a bot at one moment.
pub(crate) struct FoundBot {
    pub(crate) user: UserId,
    /// Display name.
    pub(crate) name: Option<Box<str>>,
    /// Number of revocations. New tokens carry it.
    pub(crate) revocations: u32,
    pub(crate) bot: Bot,
}

impl FoundBot {
    fn of(user: &UserId, Account { bots, name, revocations }: Account) -> Option<Self> {
        Some(Self { user: user.clone(), name, revocations, bot: *bots.bot? })
    }
}

impl Accounts {
    /// Returns the account of a bot. `None` for a person, and for a missing or deleted account.
    pub(crate) async fn find_bot(&self, user: &UserId) -> Result<Option<FoundBot>, Refusal> {
        match self.ask(user, GetBots).await {
            Err(Refusal::NotFound | Refusal::Gone) => Ok(None),
            account => Ok(FoundBot::of(user, *account?)),
        }
    }

    /// Like `find_bot`, without the rest of the account.
    pub(crate) async fn bot(&self, user: &UserId) -> Result<Option<Bot>, Refusal> {
        Ok(self.find_bot(user).await?.map(|found| found.bot))
    }

    /// Returns the bots of an owner, the oldest first.
    pub(crate) async fn bots_of(&self, owner: &UserId) -> Result<Vec<FoundBot>, Refusal> {
        let owned = match self.ask(owner, GetBots).await {
            Err(Refusal::NotFound) => return Ok(Vec::new()),
            account => account?.bots.owned,
        };
        let found = try_join_all(owned.iter().map(|name| self.find_bot(&name.user))).await?;
        Ok(found.into_iter().flatten().filter(|found| found.bot.owner == *owner).collect())
    }

    pub(crate) async fn change_bots(&self, user: &UserId, call: Call) -> Result<(), Refusal> {
        self.revoke(user, ChangeBots { call: Box::new(call) }).await
    }

    /// Creates the account of a bot. `needs_right`: the owner must have the right to invite.
    pub(crate) async fn create_bot(
        &self,
        new: &FoundBot,
        needs_right: bool,
    ) -> Result<(), Refusal> {
        let FoundBot { user, name, bot, .. } = new;
        let void = self.void_names(&bot.owner).await?;
        match self.ask(user, GetBots).await {
            Err(Refusal::NotFound) => {}
            Ok(_) | Err(Refusal::Gone) => return Err(Refusal::Taken),
            Err(refusal) => return Err(refusal),
        }
        let until = self.backend.now().after(CREATE_WITHIN);
        let reserved = Reservation { user: user.clone(), until };
        self.change_bots(&bot.owner, Call::Reserve { new: reserved, void, needs_right }).await?;
        let create = Call::Create { bot: bot.clone(), name: name.clone(), until };
        match self.change_bots(user, create).await {
            // The node repeats a request whose reply was lost.
            Err(Refusal::Taken) if self.bot(user).await?.is_some_and(|it| it.link == bot.link) => {}
            created => created?,
        }
        skip_if_final(self.ask(&bot.owner, AcceptContact { user: user.clone() }).await)
    }

    /// Adds a bot that has joined to the contacts of its owner, and once to its first groups.
    pub(crate) async fn finish_join(&self, user: &UserId, bot: &Bot) -> Result<(), Refusal> {
        skip_if_final(self.ask(&bot.owner, AcceptContact { user: user.clone() }).await)?;
        let Some(FirstGroups { by, at, groups }) = &bot.groups else { return Ok(()) };
        self.enter_groups(user, by, groups, *at).await?;
        self.change_bots(user, Call::Entered).await
    }

    /// Returns the names in the list of an owner that can never be a bot of this owner.
    async fn void_names(&self, owner: &UserId) -> Result<Vec<Reservation>, Refusal> {
        let owned = self.ask(owner, GetBots).await?.bots.owned;
        let verdicts = try_join_all(owned.iter().map(|name| self.is_void(name, owner))).await?;
        Ok(owned.into_iter().zip(verdicts).filter(|(_, is_void)| *is_void).map(|it| it.0).collect())
    }

    async fn is_void(&self, name: &Reservation, owner: &UserId) -> Result<bool, Refusal> {
        let is_overdue = self.backend.now() >= name.until.after(RELEASE_AFTER);
        match self.ask(&name.user, GetBots).await {
            Ok(account) => Ok(account.bots.bot.is_none_or(|bot| bot.owner != *owner)),
            Err(Refusal::Gone) => Ok(true),
            // A former leader may lack the account. `unknown_of` asks a majority.
            Err(Refusal::NotFound) if is_overdue => {
                Ok(self.backend.unknown_of(vec![name.user.clone()], self.timeout).await?.is_some())
            }
            Err(Refusal::NotFound) => Ok(false),
            Err(refusal) => Err(refusal),
        }
    }
}
