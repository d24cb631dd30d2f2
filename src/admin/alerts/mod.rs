//! Alerts: tells the accounts that the operator has named about the troubles of `rookery status`.
//!
//! The leader of shard 0 sends ordinary messages from an account of the cluster, so they reach each
//! client and cause notifications. They are not encrypted: nodes have no keys.
//!
//! Promises  a trouble counts as told only when a mailbox has stored its message. These messages may
//!           use the reserve of a full disk.

mod rules;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use actors::clock;
use actors::directory::Change;
use actors::ids::{Cid, Conversation, DeviceId, Kind, UserId};
use actors::message::people::Profile;
use actors::message::sign_in::PASSKEY_MARK;
use actors::message::{self, Content, Extra, Limit, Refusal};
use actors::packet::{
    AcceptContact, ChangeEntry, CreateAccount, GetAccess, GetPassword, SetProfile,
};
use actors::router::Router as Cluster;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::routing::{get, put};
use axum::{Json, Router};
use rand::Rng;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use xxhash_rust::xxh3::xxh3_128;

use super::json_register::{JsonRegister, leads_registers};
use super::{Hints, StatusSource, usage};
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
    hints: Hints,
    settings: JsonRegister<Settings>,
}

#[derive(Clone, Default, Serialize, Deserialize)]
struct Settings {
    /// Account that sends. Its name is random, so that nobody can have taken it.
    sender: Option<UserId>,
    recipients: BTreeSet<UserId>,
    ledger: Ledger,
    /// Recipient that has not got the last alert, with the reason.
    refusal: Option<String>,
}

/// State of the leading node between two looks at the cluster.
#[derive(Default)]
struct Progress {
    changes: Changes,
    /// Postponed message, with the ledger after it. Its text stays, so that nobody gets it twice.
    postponed: Option<(String, Ledger)>,
}

/// Response to `GET /admin/alerts`.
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
        hints: Hints,
    ) -> Arc<Self> {
        let settings = JsonRegister::new(cluster, "alerts/1");
        Arc::new(Self { cluster: cluster.clone(), api, observed, hints, settings })
    }

    /// Returns the calls about the recipients. They check no token: the caller adds this.
    pub(crate) fn routes(self: &Arc<Self>) -> Router {
        Router::new()
            .route("/admin/alerts", get(list))
            .route("/admin/alerts/{user}", put(add).delete(remove))
            .with_state(Arc::clone(self))
    }

    /// Follows the settings, and sends the due messages while this node leads. Never returns.
    pub(crate) async fn keep(self: Arc<Self>) {
        let mut progress = Progress::default();
        loop {
            if let Err(problem) = self.tell(&mut progress).await {
                tracing::debug!(error = problem.detail(), "alerts postponed");
            }
            tokio::time::sleep(clock::until_multiple(EVERY)).await;
        }
    }

    async fn tell(&self, progress: &mut Progress) -> Result<(), Problem> {
        let Settings { sender, recipients, mut ledger, .. } = self.change(|_| Ok(())).await?;
        let Some(sender) =
            sender.filter(|_| !recipients.is_empty() && leads_registers(&self.cluster))
        else {
            *progress = Progress::default();
            return Ok(());
        };
        let (text, ledger) = match progress.postponed.take() {
            Some(postponed) => postponed,
            None => (self.due_text(&mut ledger, &mut progress.changes).await, ledger),
        };
        let mut refusals = Vec::new();
        for to in recipients.iter().filter(|_| !text.is_empty()) {
            let sent = self.send(&sender, to, ledger.sent, &text).await;
            refusals.extend(sent.err().map(|refusal| (to, refusal)));
        }
        let is_passing = |refusal: &Refusal| {
            matches!(
                refusal,
                Refusal::Unavailable | Refusal::Overloaded | Refusal::Limit(Limit::DiskSpace)
            )
        };
        if refusals.iter().any(|(_, refusal)| is_passing(refusal)) {
            progress.postponed = Some((text, ledger));
            return Err(Refusal::Unavailable.into());
        }
        let record = |settings: &mut Settings| {
            if refusals.len() < recipients.len() {
                settings.ledger.clone_from(&ledger);
            }
            if !text.is_empty() {
                settings.refusal = refusals.first().map(|(to, refusal)| format!("{to}: {refusal}"));
            }
            Ok(())
        };
        self.change(record).await.map(drop)
    }

    /// Returns the text of the due message, which is empty if there is none. Records it in `ledger`.
    async fn due_text(&self, ledger: &mut Ledger, changes: &mut Changes) -> String {
        let reports = usage::open_reports(&self.api.accounts).await.ok();
        let view = self.observed.cluster();
        let troubles = [view.missing, view.warnings].concat();
        let paragraphs = ledger.due_paragraphs(changes, &troubles, reports, self.cluster.agreed());
        paragraphs.join("\n\n").chars().take(TEXT_MAX).collect()
    }

    /// Changes the settings, and returns them. This node then knows their sender and their hint.
    async fn change(
        &self,
        change: impl Fn(&mut Settings) -> Result<(), Problem>,
    ) -> Result<Settings, Problem> {
        let settings = self.settings.update(|it| change(it).map(|()| it.clone())).await?;
        self.cluster.set_alert_sender(settings.sender.clone());
        let text = match &settings.refusal {
            _ if settings.recipients.is_empty() => Some("no account gets alerts".to_owned()),
            refusal => refusal.as_ref().map(|it| format!("the last alert has not reached {it}")),
        };
        let action = "name a recipient with `rookery user alerts USER`";
        self.hints.set("alerts", text.map(|text| (text, action)));
        Ok(settings)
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

/// Subscribes a user to cluster alerts as chat messages, and sends a first one immediately.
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
        settings.refusal = None;
        Ok(())
    };
    alerts.change(add).await?;
    alerts.send(&sender, &user, alerts.cluster.agreed().0, WELCOME).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// Unsubscribes a user from the alerts.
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
    let remove = |settings: &mut Settings| {
        settings.recipients.remove(&user);
        settings.refusal = None;
        Ok(())
    };
    alerts.change(remove).await?;
    Ok(StatusCode::NO_CONTENT)
}
