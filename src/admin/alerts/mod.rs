//! Alerts: tells the accounts that the operator has named about the troubles of `rookery status`.
//!
//! The leader of shard 0 sends ordinary messages from an account of the cluster, so they reach each
//! client and cause notifications. They are not encrypted: nodes have no keys.

mod rules;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use actors::directory::Change;
use actors::ids::{Cid, Conversation, DeviceId, Kind, UserId};
use actors::message::people::Profile;
use actors::message::sign_in::PASSKEY_MARK;
use actors::message::{self, Content, Extra, Refusal};
use actors::packet::{
    AcceptContact, ChangeEntry, CreateAccount, GetAccess, GetPassword, SetProfile,
};
use actors::router::Router as Cluster;
use actors::{clock, register};
use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::routing::{get, put};
use axum::{Json, Router};
use rand::Rng;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use xxhash_rust::xxh3::xxh3_128;

use super::json_register::JsonRegister;
use super::{StatusSource, usage};
use crate::api::input::named;
use crate::api::problem::of_user;
use crate::api::{Code, Problem, SharedApi};
use rules::{Changes, Ledger};

/// Time between two looks at the cluster.
const EVERY: Duration = Duration::from_secs(10);
/// Maximum number of recipients.
const RECIPIENTS_MAX: usize = 16;
/// Maximum length of a message, in characters.
const TEXT_MAX: usize = 8_000;
const WELCOME: &str = "This server tells you here about its problems: machines that are down, \
    backups, certificates, DNS records, full disks and reports. Nobody reads your answers.";

/// Sender of the alerts on one node.
pub struct Alerts {
    cluster: Cluster,
    api: SharedApi,
    observed: Arc<dyn StatusSource>,
    settings: JsonRegister<Settings>,
}

#[derive(Default, Serialize, Deserialize)]
struct Settings {
    /// Account that sends. Its name is random, so that nobody can have taken it.
    sender: Option<UserId>,
    recipients: BTreeSet<UserId>,
    ledger: Ledger,
}

/// Answer of `GET /admin/alerts`.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct AlertsView {
    /// Names of the users who get the alerts.
    pub users: Vec<String>,
}

impl Alerts {
    pub(crate) fn new(
        cluster: &Cluster,
        api: SharedApi,
        observed: Arc<dyn StatusSource>,
    ) -> Arc<Self> {
        let settings = JsonRegister::new(cluster, "alerts/1");
        Arc::new(Self { cluster: cluster.clone(), api, observed, settings })
    }

    /// Returns the calls about the recipients. They check no token: the caller adds this.
    pub(crate) fn routes(self: &Arc<Self>) -> Router {
        Router::new()
            .route("/admin/alerts", get(list))
            .route("/admin/alerts/{user}", put(add).delete(remove))
            .with_state(Arc::clone(self))
    }

    /// Sends the due messages while this node leads. Never returns.
    pub(crate) async fn keep(self: Arc<Self>) {
        let mut changes = Changes::default();
        loop {
            tokio::time::sleep(clock::until_multiple(EVERY)).await;
            let leader = self.cluster.serving_leader(register::SHARD).map(|(_, node)| node);
            if leader != Some(self.cluster.me()) {
                changes = Changes::default();
            } else if let Err(problem) = self.tell(&mut changes).await {
                tracing::debug!(error = problem.detail(), "alerts postponed");
            }
        }
    }

    async fn tell(&self, changes: &mut Changes) -> Result<(), Problem> {
        let Settings { sender, recipients, mut ledger } = self.settings.read().await?;
        let Some(sender) = sender.filter(|_| !recipients.is_empty()) else { return Ok(()) };
        let reports = usage::open_reports(&self.api.accounts).await.ok();
        let view = self.observed.cluster();
        let troubles = [view.missing, view.warnings].concat();
        let news = ledger.news(changes, &troubles, reports, self.cluster.agreed());
        let text: String = news.join("\n\n").chars().take(TEXT_MAX).collect();
        for to in recipients.iter().filter(|_| !text.is_empty()) {
            match self.send(&sender, to, ledger.sent, &text).await {
                Ok(()) => {}
                Err(Refusal::Unavailable) => return Err(Refusal::Unavailable.into()),
                Err(refusal) => tracing::warn!(user = %to, %refusal, "alert not sent"),
            }
        }
        let record = |settings: &mut Settings| {
            settings.ledger.clone_from(&ledger);
            Ok(())
        };
        self.settings.update(record).await
    }

    /// Sends a message. A repetition with the same `number` arrives once.
    async fn send(
        &self,
        from: &UserId,
        to: &UserId,
        number: u64,
        text: &str,
    ) -> Result<(), Refusal> {
        let cid = format!("{:x}", xxh3_128(format!("{to} {number} {text}").as_bytes()));
        let kind = Kind::parse("text").expect("a valid kind");
        let send = message::Send {
            from: from.clone(),
            device: DeviceId::parse("server").expect("a valid name"),
            to: Conversation::User(to.clone()),
            cid: Cid::parse(&cid).expect("digits are a valid cid"),
            content: Arc::new(Content {
                kind,
                body: text.into(),
                reply_to: None,
                extra: Extra::default(),
            }),
        };
        let accounts = &self.api.accounts;
        accounts.backend.send_once(send, accounts.timeout).await.map(drop)
    }

    /// Returns the account that sends. Creates one if there is none, or if it was deleted.
    async fn sender(&self) -> Result<UserId, Problem> {
        let (accounts, mut outdated) = (&self.api.accounts, self.settings.read().await?.sender);
        if let Some(sender) = &outdated
            && accounts.ask(sender, GetAccess).await.err() != Some(Refusal::Gone)
        {
            outdated = None;
        }
        let new = UserId::parse(&format!("server-{:08x}", rand::rng().random::<u32>()))?;
        let choose = |settings: &mut Settings| {
            settings.sender.take_if(|sender| Some(&*sender) == outdated.as_ref());
            Ok(settings.sender.get_or_insert_with(|| new.clone()).clone())
        };
        let sender = self.settings.update(choose).await?;
        // An account with this mark and without a passkey permits no login.
        match accounts.ask(&sender, CreateAccount { password: PASSKEY_MARK.into() }).await {
            Ok(()) | Err(Refusal::Taken) => {}
            Err(refusal) => return Err(refusal.into()),
        }
        accounts.ask(&sender, ChangeEntry { change: Change::Listed(false) }).await?;
        let profile = Profile { name: Some("Rookery server".into()), ..Profile::default() };
        accounts.ask(&sender, SetProfile { profile }).await?;
        Ok(sender)
    }
}

/// Lists the users who get the alerts.
#[utoipa::path(
    get,
    path = "/admin/alerts",
    operation_id = "list_alerts",
    tag = "cluster",
    responses((status = 200, description = "The users.", body = AlertsView)),
)]
async fn list(State(alerts): State<Arc<Alerts>>) -> Result<Json<AlertsView>, Problem> {
    let users = alerts.settings.read().await?.recipients.iter().map(UserId::to_string).collect();
    Ok(Json(AlertsView { users }))
}

/// Sends a user the problems of the cluster as messages, and a first message at once.
#[utoipa::path(
    put,
    path = "/admin/alerts/{user}",
    operation_id = "add_alerts",
    tag = "cluster",
    params(("user" = String, Path, description = "Name of the user.")),
    responses((status = 204, description = "The user gets the alerts.")),
    extensions(("x-codes" = json!(["not_found", "gone", "conflict"]))),
)]
async fn add(
    State(alerts): State<Arc<Alerts>>,
    Path(user): Path<String>,
) -> Result<StatusCode, Problem> {
    let (user, accounts) = (named(&user)?, &alerts.api.accounts);
    accounts.ask(&user, GetPassword).await.map_err(|refusal| of_user(refusal, &user))?;
    let sender = alerts.sender().await?;
    let accepted = accounts.ask(&user, AcceptContact { user: sender.clone() }).await;
    accepted.map_err(|refusal| of_user(refusal, &user))?;
    let add = |settings: &mut Settings| {
        if settings.recipients.insert(user.clone()) && settings.recipients.len() > RECIPIENTS_MAX {
            let detail = format!("at most {RECIPIENTS_MAX} users get alerts; first remove one");
            return Err(Problem::new(Code::Conflict, detail));
        }
        Ok(())
    };
    alerts.settings.update(add).await?;
    alerts.send(&sender, &user, alerts.cluster.agreed().0, WELCOME).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// Ends the alerts for a user.
#[utoipa::path(
    delete,
    path = "/admin/alerts/{user}",
    operation_id = "remove_alerts",
    tag = "cluster",
    params(("user" = String, Path, description = "Name of the user.")),
    responses((status = 204, description = "The user gets no alerts.")),
)]
async fn remove(
    State(alerts): State<Arc<Alerts>>,
    Path(user): Path<String>,
) -> Result<StatusCode, Problem> {
    let user = named(&user)?;
    alerts.settings.update(|settings| Ok(settings.recipients.remove(&user))).await?;
    Ok(StatusCode::NO_CONTENT)
}
