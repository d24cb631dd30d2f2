//! Queries of a shard: pages of its mailboxes, and the views for the rules of requests.

use super::State;
use crate::features::request::View;
use crate::ids::{Epoch, Owner, Timestamp, UserId};
use crate::mailbox::rules::Mailbox;
use crate::message::moderation::OwnerKind;
use crate::message::{Refusal, group};

/// Maximum number of owners with due backups in a page.
const DUE_PAGE: u16 = 256;

/// Owners in alphabetical order, and whether more follow.
type Page = (Vec<UserId>, bool);

impl State {
    /// Returns a mailbox for rules that create none. It is in memory if it exists.
    pub(crate) fn view(&self, owner: &UserId) -> View<'_> {
        Mailbox::view(self.mailbox(owner), Epoch::default())
    }

    /// Returns one page of the owners of all mailboxes.
    pub(crate) fn mailbox_page(&self, after: Option<&UserId>, limit: u16) -> Page {
        page(self.users_after(after), limit)
    }

    /// Returns one page of the users.
    pub(crate) fn user_page(&self, after: Option<&UserId>, limit: u16) -> Page {
        page(self.users_after(after).filter(|owner| owner.is_user()), limit)
    }

    /// Returns one page of the groups, or of the mailboxes that may have reports.
    pub(crate) fn owner_page(&self, kind: OwnerKind, after: Option<&UserId>, limit: u16) -> Page {
        let kind = match kind {
            OwnerKind::Groups => Owner::Group,
            OwnerKind::Reports => Owner::Reports,
        };
        let first = kind.of("");
        let owners = self.users_after(after.or(Some(&first))).take_while(|it| it.kind() == kind);
        page(owners.filter(|owner| kind == Owner::Group || self.may_have_reports(owner)), limit)
    }

    /// Returns one page of the mailboxes for which a node has work.
    pub(crate) fn due_owners(&self, at: Timestamp, after: Option<&UserId>) -> Page {
        page(self.schedule.renewals.up_to_by_name(at, after), DUE_PAGE)
    }

    /// Returns the description of a group, access to it, and the time of its newest entry.
    pub(crate) fn inspect_group(
        &self,
        owner: &UserId,
    ) -> Result<(group::Info, group::Access, Timestamp), Refusal> {
        let mailbox = self.mailbox(owner).ok_or(Refusal::NotFound)?;
        let group = mailbox.group().ok_or(Refusal::NotFound)?;
        Ok((group.description(), group.access(), mailbox.log().newest_at()))
    }

    /// Mailboxes stay after their last report. The schedule saves loading them for each list.
    fn may_have_reports(&self, owner: &UserId) -> bool {
        match self.mailbox(owner) {
            Some(mailbox) => mailbox.reports().open().next().is_some(),
            None => self.schedule.may_expire(owner),
        }
    }
}

fn page<'a>(mut owners: impl Iterator<Item = &'a UserId>, limit: u16) -> Page {
    (owners.by_ref().take(limit.into()).cloned().collect(), owners.next().is_some())
}
