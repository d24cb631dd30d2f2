//! Account deletion and export: removes an account, and streams a copy of its data.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use actors::directory::{Entry, MailAddress};
use actors::ids::{Number, UserId};
use actors::message::Refusal;
use actors::message::history::{HistoryFilter, LIMIT_MAX};
use actors::message::people::Profile;
use actors::message::standing::undo_ends;
use actors::packet::{
    Address, GetAccess, GetCredentials, GetProfile, GetSettings, ListBlocked, ListDevices,
    ListGroups, ReadHistory, Wire,
};
use axum::Json;
use axum::body::{Body, Bytes};
use axum::extract::{Path, Query, State};
use axum::http::header::{ACCEPT, CACHE_CONTROL, CONTENT_DISPOSITION, CONTENT_TYPE};
use axum::http::{HeaderMap, HeaderValue};
use axum::response::{IntoResponse, Response};
use futures_util::stream::{self, Stream};
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use super::authentication::CallerToken;
use super::bots::{BotProfile, BotSummary};
use super::keys::recovery::{self, BackupSummary, SpareKey};
use super::passkeys::PasskeySummary;
use super::reports::forms::ReportDetails;
use super::{InvitationSummary, Rest, contacts, history, invitations, reports};
use crate::api::problem::of_user;
use crate::api::{Code, Problem, input};
use crate::auth::VerifiedToken;
use crate::protocol::names;
use crate::protocol::schemas::{AddedBy, Device, DeviceLabel, Group, Role, SeenBy, User};

/// Attempts to reach a shard leader before an export is aborted.
const TRIES: usize = 10;
/// Pause between two attempts.
const PAUSE: Duration = Duration::from_millis(500);
/// Maximum number of exports that one node streams at the same time.
const COPIES_MAX: usize = 64;
/// Retry time stated to clients whose export is refused.
const COPIES_AGAIN: Duration = Duration::from_secs(10);

/// Result of an account deletion.
#[derive(Serialize, ToSchema)]
struct DeleteAccountResponse {
    /// Always `true`.
    erased: bool,
    /// Number of groups that the user was removed from.
    groups_left: usize,
    /// Time until which a login undoes the deletion, in milliseconds since the Unix epoch. Missing
    /// if it is final.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    erased_at: Option<u64>,
    /// Data that is not deleted, and where the data remains: English sentences for the user.
    #[schema(value_type = Vec<String>)]
    remains: [&'static str; 7],
}

/// Line of an account export. The field `type` names the variant.
#[derive(Serialize, ToSchema)]
#[serde(tag = "type", rename_all = "snake_case")]
#[schema(as = ExportLine)]
pub(super) enum Line<'a> {
    /// Account: the first line of every export.
    Account {
        /// Name of the exported user.
        #[schema(value_type = User)]
        user: &'a str,
    },
    /// Device of the user, which can be dormant.
    Device {
        /// Name of the device.
        #[schema(value_type = Device)]
        device: &'a str,
        /// Display name of the device, if a login has set one.
        #[serde(skip_serializing_if = "Option::is_none")]
        #[schema(value_type = DeviceLabel, required = false)]
        label: Option<&'a str>,
        /// Time at which the device was last connected, in milliseconds since the Unix epoch.
        last_seen_ms: u64,
        /// Number up to which the device has acknowledged the log.
        acked_n: u64,
    },
    /// Profile of the user.
    Profile {
        /// Display name, or `null`.
        #[schema(required = true)]
        name: Option<&'a str>,
        /// Description, or `null`.
        #[schema(required = true)]
        about: Option<&'a str>,
        /// Avatar, or `null`.
        #[schema(required = true)]
        avatar: Option<&'a str>,
        /// Owner, access and commands of a bot. Missing for a person.
        #[serde(skip_serializing_if = "Option::is_none")]
        #[schema(nullable = false)]
        bot: Option<BotProfile>,
    },
    /// Privacy settings of the user.
    Settings {
        /// Users who can see the user's online status and last-seen time.
        #[schema(value_type = SeenBy)]
        last_seen: &'static str,
        /// Users who can add the user to groups. Missing for `everyone`.
        #[serde(skip_serializing_if = "Option::is_none")]
        #[schema(value_type = Option<AddedBy>, nullable = false)]
        group_add: Option<&'static str>,
        /// Whether other users learn that the user has read their messages. Missing for `true`.
        #[serde(skip_serializing_if = "Option::is_none")]
        #[schema(nullable = false)]
        read_receipts: Option<bool>,
    },
    /// Directory entry of the user. Missing if the user is listed and has no mail address.
    Directory {
        /// Whether other users find the user in the directory.
        listed: bool,
        /// Mail address that operators see, or `null`.
        #[schema(required = true)]
        mail: Option<&'a str>,
    },
    /// User blocked by the exported user.
    Blocked {
        /// Name of the blocked user.
        #[schema(value_type = User)]
        user: &'a str,
    },
    /// Contact of the exported user.
    Contact {
        /// Name of the contact.
        #[schema(value_type = User)]
        user: &'a str,
    },
    /// Passkey of the user.
    Passkey(PasskeySummary),
    /// Invitation that the user has created.
    Invitation(InvitationSummary),
    /// Bot that the user owns.
    Bot(BotSummary),
    /// Open report that the user has sent to the operator.
    Report(ReportDetails),
    /// Spare key of the user.
    SpareKey(SpareKey),
    /// Head of the user's encrypted backup.
    Backup(BackupSummary),
    /// Group that the user is a member of.
    Group {
        /// Id of the group.
        #[schema(value_type = Group)]
        group: &'a str,
        /// Title of the group.
        title: &'a str,
        /// Role of the user in the group.
        #[schema(value_type = Role)]
        role: &'static str,
    },
    /// Message that the user has sent or received. Messages come in the order of their numbers `n`.
    Message(history::Message<'a>),
}

/// Query parameter that confirms the deletion.
#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub(super) struct Confirmation {
    /// The caller's user name, as confirmation.
    #[param(value_type = User, required = true, example = "alice")]
    confirm: Option<String>,
}

/// Deletes the caller's account. After a fresh login, this cannot be undone.
///
/// Removes the caller from all groups, deletes the caller's bots, profile picture and stored
/// messages, and closes the caller's WebSockets with 4304. Later requests by the user and messages
/// to the user get 410 `gone`. The name stays reserved. Recipients keep the messages that the user
/// has sent.
///
/// If the token was renewed or is older than ten minutes, the deletion waits 14 days, until
/// `erased_at`. All tokens are revoked immediately, and a login before then cancels the deletion.
#[utoipa::path(
    delete,
    path = "/v1/account",
    operation_id = "delete_account",
    tag = "accounts",
    params(Confirmation),
    responses((
        status = 200,
        description = "The account is deleted.",
        body = DeleteAccountResponse,
    )),
    extensions(("x-codes" = json!(["not_found", "conflict"]))),
)]
pub(super) async fn erase(
    State(rest): State<Arc<Rest>>,
    Query(Confirmation { confirm }): Query<Confirmation>,
    CallerToken(caller, _slot): CallerToken,
) -> Result<Response, Problem> {
    let (accounts, user) = (&rest.accounts, &caller.user);
    if confirm.as_deref() != Some(user.as_str()) {
        let must = "must be your own user name; the deletion cannot be undone";
        return Err(Problem::field("confirm", must));
    }
    let closed = rest.if_older(&caller, accounts.close(user, &caller.grant)).await?;
    let (groups_left, erased_at) = match closed {
        Some(groups) => (groups, Some(undo_ends(accounts.backend.now()).0)),
        None => (accounts.erase(user).await?, None),
    };
    tracing::info!(erased_at, "account deleted");
    let deleted = DeleteAccountResponse {
        erased: true,
        groups_left,
        erased_at,
        remains: [
            "messages you sent stay with their recipients and in your former groups, as long as their history is kept",
            "your list of devices with their public keys stays until those messages can no longer be delivered",
            "your user name stays reserved, so that no other user can take it",
            "old copies on the servers' disks are removed with the next checkpoints and compactions",
            "your access tokens no longer give access to your account, and expire at their usual time",
            "files you uploaded stay until they expire, except a profile picture that the server knows as yours alone",
            "reports by you or about you stay with the operator for up to 90 days",
        ],
    };
    Ok(Json(deleted).into_response())
}

/// Users whose export is being streamed, at most one export each. Exports last as long as their
/// readers take, so they do not use request slots: slow readers would otherwise occupy the slots of
/// all other requests.
#[derive(Clone, Default)]
pub(super) struct Copies(Arc<Mutex<BTreeSet<UserId>>>);

/// Export in progress. Dropping this allows the user the next export.
struct ExportGuard {
    copies: Copies,
    user: UserId,
}

impl Copies {
    fn users(&self) -> MutexGuard<'_, BTreeSet<UserId>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn begin(&self, user: &UserId) -> Result<ExportGuard, Problem> {
        let mut users = self.users();
        if users.contains(user) {
            let detail = "another export of this user is in progress; wait until it has ended";
            return Err(Problem::new(Code::RateLimited, detail)
                .after(COPIES_AGAIN)
                .limit("exports"));
        }
        if users.len() >= COPIES_MAX {
            let detail = "the node streams its maximum number of exports; try again in 10 seconds";
            return Err(Problem::new(Code::Unavailable, detail).after(COPIES_AGAIN));
        }
        users.insert(user.clone());
        Ok(ExportGuard { copies: self.clone(), user: user.clone() })
    }
}

impl Drop for ExportGuard {
    fn drop(&mut self) {
        self.copies.users().remove(&self.user);
    }
}

/// Next part of an export.
enum Stage {
    About,
    Groups,
    Messages(Number),
    End,
}

/// Downloads the caller's account data and messages.
///
/// The response has one `ExportLine` per line. An interrupted export cannot be resumed.
///
/// Fails with 429 `rate_limited` if the user has another export running on this node.
#[utoipa::path(
    get,
    path = "/v1/export",
    operation_id = "export_account",
    tag = "accounts",
    responses((
        status = 200,
        description = "JSON Lines. Each line is an `ExportLine`. `Accept: text/plain` changes only the media type.",
        content((String = "application/jsonl"), (String = "text/plain")),
    )),
    extensions(("x-codes" = json!(["not_found"]))),
)]
pub(super) async fn export(
    State(rest): State<Arc<Rest>>,
    headers: HeaderMap,
) -> Result<Response, Problem> {
    let caller = rest.caller(&headers).await?;
    let mut response = export_of(rest, caller.user.clone(), Some(caller)).await?;
    // Some generators of clients drop an answer that has only a media type unknown to them.
    if headers.get(ACCEPT).is_some_and(|accept| accept == "text/plain") {
        let plain = HeaderValue::from_static("text/plain; charset=utf-8");
        response.headers_mut().insert(CONTENT_TYPE, plain);
    }
    Ok(response)
}

/// Streams the export of an account like `GET /v1/export`, without the lines of files.
#[utoipa::path(
    get,
    path = "/admin/users/{user}/export",
    operation_id = "export_user",
    tag = "accounts",
    params(("user" = String, Path, description = "Name of the user.")),
    responses((
        status = 200,
        description = "JSON Lines.",
        body = String, content_type = "application/jsonl",
    )),
    extensions(("x-codes" = json!(["not_found", "gone"]))),
)]
pub(super) async fn export_for_operator(
    State(rest): State<Arc<Rest>>,
    Path(user): Path<String>,
) -> Result<Response, Problem> {
    let user = input::named(&user)?;
    rest.accounts.ask(&user, GetAccess).await.map_err(|refusal| of_user(refusal, &user))?;
    export_of(rest, user, None).await
}

/// Streams the export of a user, while the token `caller` is valid. An operator has none.
async fn export_of(
    rest: Arc<Rest>,
    user: UserId,
    caller: Option<VerifiedToken>,
) -> Result<Response, Problem> {
    let permit = rest.copies.begin(&user)?;
    // Read before the answer begins, so that a failure becomes a problem document and not a broken
    // download.
    let about = about(&rest, &user).await?;
    let name = format!("attachment; filename=\"{user}.jsonl\"");
    let copy = lines(rest, caller, about, permit);
    let mut response = Body::from_stream(copy).into_response();
    let headers = response.headers_mut();
    headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/jsonl"));
    headers.insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
    headers.extend(HeaderValue::from_str(&name).map(|name| (CONTENT_DISPOSITION, name)));
    Ok(response)
}

/// Streams an export part by part. `permit` is dropped at the end of the stream.
fn lines(
    rest: Arc<Rest>,
    caller: Option<VerifiedToken>,
    about: Vec<u8>,
    permit: ExportGuard,
) -> impl Stream<Item = Result<Bytes, std::io::Error>> + Send {
    let start = (rest, caller, about, Stage::About, permit);
    stream::try_unfold(start, |(rest, caller, about, stage, permit)| async move {
        let user = &permit.user;
        let (part, next) = match stage {
            Stage::About => (about.clone(), Stage::Groups),
            Stage::Groups => {
                let part = groups(&rest, user).await.map_err(broken)?;
                (part, Stage::Messages(Number(0)))
            }
            Stage::Messages(after) => {
                check(&rest, caller.as_ref()).await.map_err(broken)?;
                messages(&rest, user, after).await.map_err(broken)?
            }
            Stage::End => return Ok(None),
        };
        Ok(Some((Bytes::from(part), (rest, caller, about, next, permit))))
    })
}

/// Ends an export whose token was revoked in the meantime. A shard without a leader does not end it.
async fn check(rest: &Rest, caller: Option<&VerifiedToken>) -> Result<(), Refusal> {
    let Some(caller) = caller else { return Ok(()) };
    match rest.accounts.access.check(caller, &rest.accounts).await {
        Err(Refusal::Unavailable) => Ok(()),
        checked => checked,
    }
}

fn broken(refusal: Refusal) -> std::io::Error {
    std::io::Error::other(refusal)
}

/// Sends a question to the user's shard leader, and repeats it while the shard is unavailable. An
/// export therefore survives a failover.
async fn ask<R>(rest: &Rest, user: &UserId, question: R) -> Result<R::Reply, Refusal>
where
    R: Wire<Owner: Address<Subject = UserId>> + Clone,
{
    for _ in 1..TRIES {
        match rest.accounts.ask(user, question.clone()).await {
            Err(Refusal::Unavailable | Refusal::Overloaded) => tokio::time::sleep(PAUSE).await,
            answer => return answer,
        }
    }
    rest.accounts.ask(user, question).await
}

/// Returns the lines about account, devices, profile, settings and blocked users.
async fn about(rest: &Rest, user: &UserId) -> Result<Vec<u8>, Problem> {
    let mut devices = rest.accounts.ask(user, ListDevices).await?;
    devices.extend(rest.accounts.dormant_devices(user).await?);
    let mut part = line(&Line::Account { user: user.as_str() });
    for device in devices {
        let (last_seen_ms, acked_n) = (device.last_seen.0, device.acked.0);
        let (device, label) = (device.device.as_str(), device.label.as_deref());
        part.extend(line(&Line::Device { device, label, last_seen_ms, acked_n }));
    }
    part.extend(people(rest, user).await?);
    for contact in contacts::all(rest, user).await? {
        part.extend(line(&Line::Contact { user: contact.as_str() }));
    }
    part.extend(passkeys_and_invitations(rest, user).await?);
    for bot in rest.accounts.bots_of(user).await? {
        part.extend(line(&Line::Bot(bot.into())));
    }
    for report in reports::of_user(rest, user).await? {
        part.extend(line(&Line::Report(report)));
    }
    let (spares, backup) = recovery::of_user(rest, user).await?;
    let rows = spares.into_iter().map(Line::SpareKey).chain(backup.map(Line::Backup));
    part.extend(rows.flat_map(|row| line(&row)));
    Ok(part)
}

/// Returns the lines about profile, settings and blocked users.
async fn people(rest: &Rest, user: &UserId) -> Result<Vec<u8>, Refusal> {
    let Profile { name, about, avatar } =
        *rest.accounts.ask(user, GetProfile { by: user.clone() }).await?;
    let (name, about, avatar) = (name.as_deref(), about.as_deref(), avatar.as_deref());
    let bot = rest.accounts.bot(user).await?.map(BotProfile::from);
    let mut part = line(&Line::Profile { name, about, avatar, bot });
    let (set, options) = rest.accounts.ask(user, GetSettings).await?;
    part.extend(line(&Line::Settings {
        last_seen: set.last_seen.as_str(),
        group_add: options.group_add_field(),
        read_receipts: options.read_receipts_field(),
    }));
    if let Some(entry) = rest.accounts.entry(user).await?.filter(Entry::has_own_data) {
        let mail = entry.mail.as_ref().map(MailAddress::as_str);
        part.extend(line(&Line::Directory { listed: entry.is_listed, mail }));
    }
    for user in rest.accounts.ask(user, ListBlocked).await? {
        part.extend(line(&Line::Blocked { user: user.as_str() }));
    }
    Ok(part)
}

async fn passkeys_and_invitations(rest: &Rest, user: &UserId) -> Result<Vec<u8>, Refusal> {
    let passkeys = rest.accounts.ask(user, GetCredentials).await?.passkeys;
    let invitations = invitations::summaries(rest, user).await?.into_iter().map(Line::Invitation);
    let passkeys = passkeys.iter().map(PasskeySummary::of).map(Line::Passkey);
    Ok(passkeys.chain(invitations).flat_map(|row| line(&row)).collect())
}

async fn groups(rest: &Rest, user: &UserId) -> Result<Vec<u8>, Refusal> {
    let groups = ask(rest, user, ListGroups).await?;
    let row = |(group, title, admin): (actors::ids::GroupId, Box<str>, bool)| {
        line(&Line::Group { group: group.as_str(), title: &title, role: names::role(admin) })
    };
    Ok(groups.into_iter().flat_map(row).collect())
}

async fn messages(rest: &Rest, user: &UserId, after: Number) -> Result<(Vec<u8>, Stage), Refusal> {
    let wanted = HistoryFilter { after: Some(after), limit: LIMIT_MAX, ..HistoryFilter::default() };
    let page = ask(rest, user, ReadHistory { wanted: Box::new(wanted) }).await?;

    let mut part = Vec::new();
    for message in page.entries.iter().filter_map(|entry| history::exported(entry, user)) {
        part.extend(line(&Line::Message(message)));
    }
    Ok((part, page.next(true).map_or(Stage::End, Stage::Messages)))
}

fn line(row: &Line<'_>) -> Vec<u8> {
    let mut line = serde_json::to_vec(row).unwrap_or_default();
    line.push(b'\n');
    line
}
