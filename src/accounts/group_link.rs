//! Group link as an invitation: decides whether the link of a group can create accounts.
//!
//! The group counts the registrations. The right to invite is that of the admin who has created the
//! link, at the time of each use.

use actors::ids::{GroupId, UserId};
use actors::message::Refusal;
use actors::message::group::{LinkHash, LinkState};
use actors::message::sign_in::Refused;
use actors::packet::{GetBots, GetCredentials, GetGroupLink, GetStanding, ListGroups};
use futures_util::future::try_join_all;

use super::{AT_ONCE, Accounts};

impl Accounts {
    /// Returns the title of a group and its link, if that has this hash. It may have expired.
    pub(crate) async fn find_group_link(
        &self,
        group: &GroupId,
        hash: LinkHash,
    ) -> Result<(Box<str>, LinkState), Refusal> {
        let (title, link) = *self.ask(group, GetGroupLink).await?;
        Ok((title, link.filter(|link| link.hash == hash).ok_or(Refused::UnknownLink)?))
    }

    /// Returns the user in whose name a link creates accounts. `None` if it creates none.
    pub(crate) async fn link_inviter(&self, link: &LinkState) -> Result<Option<UserId>, Refusal> {
        let Some(by) = link.by.as_ref().filter(|_| link.creates_accounts) else { return Ok(None) };
        let facts = tokio::try_join!(
            self.ask(by, GetCredentials),
            self.ask(by, GetStanding),
            self.ask(by, GetBots)
        );
        let (account, standing, bots) = match facts {
            Err(refusal) if !refusal.retry() => return Ok(None),
            facts => facts?,
        };
        let is_bot = bots.bots.bot.is_some();
        let is_shut = account.is_locked || standing.closure.is_some();
        Ok((!is_bot && !is_shut && !standing.may_not_invite).then(|| by.clone()))
    }

    /// Ends the links that create accounts in the name of a user, whose invitations are revoked.
    pub(crate) async fn end_inviting_links(&self, user: &UserId) -> Result<(), Refusal> {
        let mut groups = self.ask(user, ListGroups).await?;
        groups.retain(|(_, _, is_admin)| *is_admin);
        for some in groups.chunks(AT_ONCE.into()) {
            try_join_all(some.iter().map(|(group, ..)| self.end_own_link(group, user))).await?;
        }
        Ok(())
    }

    async fn end_own_link(&self, group: &GroupId, user: &UserId) -> Result<(), Refusal> {
        let link = match self.ask(group, GetGroupLink).await {
            Err(Refusal::NotFound) => None,
            found => found?.1,
        };
        match link.is_some_and(|link| link.creates_accounts && link.by.as_ref() == Some(user)) {
            true => self.end_link(group, user).await,
            false => Ok(()),
        }
    }
}
