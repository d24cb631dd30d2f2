//! Rollback: warns when devices know entries that the cluster has lost, and renews all mailboxes.
//!
//! Owns      the register with the reports, so that the warning outlasts a restart.
//! Promises  the warning ends when all mailboxes are renewed, or a week after the last report.
//! Fails by  losing the reports of the last seconds in a crash. The next device reports again.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use actors::clock;
use actors::ids::{Timestamp, UserId};
use actors::message::Refusal;
use actors::packet::RenewMailbox;
use actors::router::{Router as Cluster, UserPage};
use axum::extract::State;
use axum::routing::post;
use axum::{Json, Router};
use bytes::Bytes;
use futures_util::{StreamExt, TryStreamExt, stream};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::json_register::JsonRegister;
use super::view::{MissingView, Part};
use crate::api::{Problem, input};

/// Time between two looks at the register.
const EVERY: Duration = Duration::from_secs(10);
/// Time within which a node stores a report. A renewal in between has answered it.
const REPORT_DELAY_MAX: Duration = Duration::from_secs(60);
/// Time for which the last report causes a warning.
const WARNED_FOR: Duration = Duration::from_hours(7 * 24);
/// Maximum number of users that the warning names.
const USERS_MAX: usize = 8;
/// Maximum number of mailboxes that one request renews.
const PAGE: usize = 256;
/// Number of mailboxes that are renewed at the same time.
const AT_ONCE: usize = 16;
/// Timeout for one mailbox: enough for the election of a leader.
const WITHIN: Duration = Duration::from_secs(10);

/// Watch of rollbacks on one node.
pub(crate) struct Rollback {
    cluster: Cluster,
    register: JsonRegister<Record>,
    /// Last value of the register.
    last: Mutex<Record>,
}

/// Reports of devices since the last renewal of all mailboxes.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
struct Record {
    /// First users whose devices have reported.
    users: BTreeSet<UserId>,
    /// Time of the last report.
    reported: Timestamp,
    /// End of the last renewal of all mailboxes.
    renewed: Timestamp,
}

/// Body of `POST /admin/renewal`.
#[derive(Deserialize, ToSchema)]
struct RenewalRequest {
    /// `cursor` of the previous response. Missing in the first request.
    #[schema(value_type = Option<String>, nullable = false)]
    cursor: Option<UserId>,
}

/// Response to `POST /admin/renewal`.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[non_exhaustive]
pub struct RenewalView {
    /// Number of mailboxes that this request has renewed.
    pub renewed: usize,
    /// Value for the next request. Missing when all mailboxes are renewed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub cursor: Option<String>,
}

impl Record {
    fn add(&mut self, user: &UserId, at: Timestamp) {
        if at <= self.renewed && self.renewed.since(at) <= REPORT_DELAY_MAX {
            return;
        }
        if !self.warns(at) {
            self.users.clear();
        }
        if self.users.len() < USERS_MAX {
            self.users.insert(user.clone());
        }
        self.reported = at;
    }

    fn warns(&self, now: Timestamp) -> bool {
        !self.users.is_empty() && now.distance(self.reported) < WARNED_FOR
    }

    fn warning(&self, now: Timestamp) -> Option<MissingView> {
        let users: Vec<&str> = self.users.iter().map(UserId::as_str).collect();
        let text = format!(
            "devices report a rollback of the server: it seems to be back at a snapshot, so locks, \
             logouts and password changes since then may be undone. Reported by: {}",
            users.join(", ")
        );
        let action = "run `rookery renew`, which renews all mailboxes. Then lock or log out again \
                      where necessary; see \"After a rollback\" in docs/operate/repair.md";
        self.warns(now).then(|| MissingView::new(Part::Settings, &[], text, action.to_owned()))
    }
}

impl Rollback {
    pub(crate) fn new(cluster: &Cluster) -> Arc<Self> {
        let register = JsonRegister::new(cluster, "rollback/1");
        Arc::new(Self { cluster: cluster.clone(), register, last: Mutex::default() })
    }

    /// Returns the call of `rookery renew`. It checks no token: the caller adds this.
    pub(crate) fn routes(self: &Arc<Self>) -> Router {
        Router::new().route("/admin/renewal", post(renew)).with_state(Arc::clone(self))
    }

    /// Stores the reports of this node's leaders, and follows those of the others. Never returns.
    pub(crate) async fn keep(self: Arc<Self>) {
        let mut reports = Vec::new();
        loop {
            reports.extend(self.cluster.take_rollback_reports());
            reports.truncate(USERS_MAX);
            let add = |record: &mut Record| reports.iter().for_each(|(by, at)| record.add(by, *at));
            if self.change(add).await.is_ok() {
                reports.clear();
            }
            tokio::time::sleep(clock::until_multiple(EVERY)).await;
        }
    }

    pub(crate) fn warning(&self) -> Option<MissingView> {
        self.last.lock().unwrap_or_else(PoisonError::into_inner).warning(self.cluster.agreed())
    }

    async fn change(&self, change: impl Fn(&mut Record)) -> Result<(), Problem> {
        let record = self.register.update(|record| {
            change(record);
            Ok(record.clone())
        });
        let record = record.await?;
        *self.last.lock().unwrap_or_else(PoisonError::into_inner) = record;
        Ok(())
    }

    async fn renew_page(&self, after: Option<UserId>) -> Result<UserPage, Refusal> {
        let page = self.cluster.mailboxes_after(after, PAGE, WITHIN).await?;
        let renewals = stream::iter(page.users.clone()).map(|owner| async move {
            match self.cluster.request(&owner, RenewMailbox, WITHIN).await {
                Err(Refusal::Gone | Refusal::NotFound) => Ok(()),
                result => result,
            }
        });
        renewals.buffer_unordered(AT_ONCE).try_collect::<()>().await?;
        Ok(page)
    }
}

/// Renews the next batch of mailboxes after a rollback, as a restore does.
///
/// Call again until the response has no `cursor`, which clears the warning. Devices then reload
/// their logs, and invitation, reset and bot links are revoked.
#[utoipa::path(
    post,
    path = "/admin/renewal",
    operation_id = "renew_mailboxes",
    tag = "cluster",
    request_body = RenewalRequest,
    responses((status = 200, description = "The progress.", body = RenewalView)),
)]
async fn renew(
    State(rollback): State<Arc<Rollback>>,
    body: Bytes,
) -> Result<Json<RenewalView>, Problem> {
    let RenewalRequest { cursor } = input::object(&body)?;
    let is_first = cursor.is_none();
    let UserPage { users, more } = rollback.renew_page(cursor).await?;
    if users.is_empty() && !is_first {
        return Err(Problem::field("cursor", "must be that of the previous answer"));
    }
    let cursor = users.last().filter(|_| more).map(ToString::to_string);
    if cursor.is_none() {
        let renewed = rollback.cluster.agreed();
        rollback.change(|record| *record = Record { renewed, ..Record::default() }).await?;
    }
    Ok(Json(RenewalView { renewed: users.len(), cursor }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_report_warns_for_a_week_unless_it_is_from_just_before_a_renewal() {
        let [ann, bob] = ["ann", "bob"].map(|name| UserId::parse(name).unwrap());
        let mut record = Record { renewed: Timestamp(9_000), ..Record::default() };
        record.add(&ann, Timestamp(8_000));
        assert!(record.warning(Timestamp(9_000)).is_none());

        let at = Timestamp(10_000);
        record.add(&ann, at);
        assert!(record.warning(at.after(WARNED_FOR / 2)).unwrap().text.ends_with("by: ann"));
        let later = at.after(WARNED_FOR);
        assert!(record.warning(later).is_none());
        record.add(&bob, later);
        assert!(record.warning(later).unwrap().text.ends_with("by: bob"));
    }
}
