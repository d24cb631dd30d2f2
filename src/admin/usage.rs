//! Usage: the number of open reports, and the users with the most files.

use std::cmp::Reverse;
use std::time::Duration;

use actors::ids::UserId;
use actors::message::Refusal;
use actors::message::moderation::OwnerKind;
use actors::packet::{GetFileUsage, ListReports};
use axum::Json;
use axum::extract::State;
use futures_util::stream::{self, StreamExt, TryStreamExt};
use serde::{Deserialize, Serialize};
use tokio::time::timeout;
use utoipa::ToSchema;

use super::users::PAGE_MAX;
use crate::accounts::Accounts;
use crate::api::{ASKED_AT_ONCE, Problem, SharedApi};

/// Number of listed users.
const LARGEST: usize = 5;
/// Time for the search of these users.
const SEARCH_FOR: Duration = Duration::from_secs(2);

/// Response to `GET /admin/usage`.
#[derive(Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct UsageView {
    /// Number of open reports.
    pub open_reports: usize,
    /// Users with the most files, largest first.
    pub largest: Vec<UserUsage>,
    /// Whether all users were compared. The search ends after two seconds.
    pub complete: bool,
}

/// Files of one user.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct UserUsage {
    /// Name of the user.
    pub user: String,
    /// Total size of the files, in bytes.
    pub bytes: u64,
}

/// Returns the number of open reports, and the users with the most files.
#[utoipa::path(
    get,
    path = "/admin/usage",
    operation_id = "show_usage",
    tag = "cluster",
    responses((status = 200, description = "The figures.", body = UsageView)),
)]
pub(super) async fn show(State(api): State<SharedApi>) -> Result<Json<UsageView>, Problem> {
    let (open_reports, mut largest) = (open_reports(&api.accounts).await?, Vec::new());
    let searched = timeout(SEARCH_FOR, find_largest(&api.accounts, &mut largest)).await;
    Ok(Json(UsageView { open_reports, largest, complete: searched == Ok(Ok(())) }))
}

pub(super) async fn open_reports(accounts: &Accounts) -> Result<usize, Refusal> {
    let (mut after, mut count) = (None, 0);
    loop {
        let page =
            accounts.backend.owners_after(OwnerKind::Reports, after, PAGE_MAX, accounts.timeout);
        let mut page = page.await?;
        let reporters: Vec<UserId> =
            page.users.iter().filter_map(UserId::user_of_reports).collect();
        let lists = stream::iter(reporters)
            .map(|user| async move { accounts.ask(&user, ListReports).await });
        count += lists.buffered(ASKED_AT_ONCE).try_concat().await?.len();
        after = page.users.pop().filter(|_| page.more);
        if after.is_none() {
            return Ok(count);
        }
    }
}

/// Returns the total size of a user's files, in bytes.
pub(super) async fn file_bytes(accounts: &Accounts, user: &UserId) -> Result<u64, Refusal> {
    Ok(accounts.find(user, GetFileUsage).await?.unwrap_or_default())
}

async fn find_largest(accounts: &Accounts, largest: &mut Vec<UserUsage>) -> Result<(), Refusal> {
    let mut after = None;
    loop {
        let page = accounts.backend.users_after(after, PAGE_MAX, accounts.timeout).await?;
        after = page.users.last().filter(|_| page.more).cloned();
        let sizes = stream::iter(page.users).map(|user| async move {
            let bytes = file_bytes(accounts, &user).await?;
            Ok::<_, Refusal>(UserUsage { user: user.to_string(), bytes })
        });
        let sizes: Vec<UserUsage> = sizes.buffered(ASKED_AT_ONCE).try_collect().await?;
        largest.extend(sizes.into_iter().filter(|usage| usage.bytes > 0));
        largest.sort_by_key(|usage| Reverse(usage.bytes));
        largest.truncate(LARGEST);
        if after.is_none() {
            return Ok(());
        }
    }
}
