//! Moderation: reports of users, and the operator's calls about reports and groups.
//!
//! Owns      nothing; `actors/src/message/moderation.rs` names the places of the data.
//! Promises  only operators and the reporter can read a report.
//! Never     tells the reported side, or writes the text of a report into a log.
//! Fails by  refusing a list while a shard has no leader. A list is complete.

mod forms;
mod groups;
pub(super) mod reports;

use std::sync::Arc;

use actors::ids::UserId;
use actors::message::Refusal;
use actors::message::moderation::{OwnerKind, Query, Reply};
use actors::packet::{Answer, Question};
use axum::Router;
use axum::routing::{delete, get, put};
use serde::{Deserialize, Serialize};

use super::problem::Problem;
use super::{Rest, input};

pub use forms::{ReportDetails, ReportSummary, ReportedMessage};
pub use groups::{GroupDetails, GroupMember, GroupOverview};

/// Maximum number of mailboxes that one page of a list covers.
const PAGE_MAX: usize = 100;
/// Number of mailboxes that are asked at the same time.
const ASKED_AT_ONCE: usize = 16;

/// Page of a list of reports or groups. It can be empty although more follow.
#[derive(Debug, Serialize, Deserialize)]
pub struct ListPage<T> {
    /// Reports or groups.
    pub items: Vec<T>,
    /// Value of `after` for the next page. Omitted on the last page.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next: Option<String>,
}

/// Position in a list.
#[derive(Deserialize)]
struct Position {
    after: Option<String>,
}

/// Returns the routes of the admin API.
pub(super) fn operator_routes() -> Router<Arc<Rest>> {
    // An alert sees the first report only if the counter has begun at 0.
    metrics::counter!("rookery_reports_total").increment(0);
    Router::new()
        .route("/admin/reports", get(reports::list))
        .route("/admin/reports/{report}", get(reports::show).delete(reports::close))
        .route("/admin/groups", get(groups::list))
        .route("/admin/groups/{group}", get(groups::show).delete(groups::close))
        .route("/admin/groups/{group}/admins/{user}", put(groups::appoint))
        .route("/admin/groups/{group}/members/{user}", delete(groups::remove))
}

impl Position {
    /// Returns the next owners of mailboxes of a kind.
    async fn owners(self, rest: &Rest, kind: OwnerKind) -> Result<ListPage<UserId>, Problem> {
        let after = self.after.as_deref().map(UserId::parse_owner).transpose();
        let after = input::name("after", after)?;
        let page = rest.backend.owners_after(kind, after, PAGE_MAX, rest.timeout).await?;
        let next = page.users.last().filter(|_| page.more).map(UserId::to_string);
        Ok(ListPage { items: page.users, next })
    }
}

async fn ask(rest: &Rest, owner: &UserId, query: Query) -> Result<Reply, Refusal> {
    match rest.backend.ask(owner, Question::Moderation(query), rest.timeout).await? {
        Answer::Moderation(reply) => Ok(*reply),
        _ => Err(Refusal::Unavailable),
    }
}
