//! List page: one page of the operator's lists of reports and groups.

use actors::ids::UserId;
use actors::message::moderation::OwnerKind;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::{Problem, input};
use crate::accounts::Accounts;

/// Maximum number of mailboxes that one page of a list covers.
const PAGE_MAX: usize = 100;

/// Number of mailboxes that are asked at the same time.
pub(crate) const ASKED_AT_ONCE: usize = 16;

/// Page of a list of reports or groups. It can be empty although more follow.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct ListPage<T> {
    /// Reports or groups.
    pub items: Vec<T>,
    /// Value of `after` for the next page. Omitted on the last page.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next: Option<String>,
}

/// Position in a list.
#[derive(Deserialize)]
pub(crate) struct Position {
    after: Option<String>,
}

impl Position {
    /// Returns the next owners of mailboxes of a kind.
    pub(crate) async fn owners(
        self,
        accounts: &Accounts,
        kind: OwnerKind,
    ) -> Result<ListPage<UserId>, Problem> {
        let after = self.after.as_deref().map(UserId::parse_owner).transpose();
        let after = input::name("after", after)?;
        let page = accounts.backend.owners_after(kind, after, PAGE_MAX, accounts.timeout).await?;
        let next = page.users.last().filter(|_| page.more).map(UserId::to_string);
        Ok(ListPage { items: page.users, next })
    }
}
