//! Backup over HTTP: reads, replaces and deletes the head of a user's encrypted backup.

use std::sync::{Arc, Weak};

use actors::files::FileId;
use actors::ids::UserId;
use actors::message::Refusal;
use actors::message::recovery::{Call, Head, Present, Replaced};
use actors::packet::{ChangeRecovery, GetReplaced};
use axum::Json;
use axum::body::Body;
use axum::extract::State;
use axum::http::{Request, StatusCode};

use super::forms::{
    BackupResponse, EarlierBackups, EarlierChain, EarlierHead, WriteBackupRequest,
    WriteBackupResponse,
};
use super::{present, rules};
use crate::api::{BACKUP_LINES_MAX, CheckedFiles, Code, Problem, input};
use crate::rest::Rest;
use crate::rest::authentication::{Authenticated, Caller};
use crate::rest::keys::chain_check::Refused;

/// Returns the head of the caller's encrypted backup, and its limits.
#[utoipa::path(
    get,
    path = "/v1/backup",
    operation_id = "get_backup",
    tag = "recovery",
    responses((status = 200, description = "The backup, also if it has no head.", body = BackupResponse)),
)]
pub(super) async fn get(
    State(rest): State<Arc<Rest>>,
    Caller(user, _slot): Caller,
) -> Result<Json<BackupResponse>, Problem> {
    let (present, settings) = (present(&rest, &user).await?, rest.recovery.settings);
    let (enabled, backup) = (settings.enabled, present.backup);
    Ok(Json(BackupResponse {
        enabled,
        n: backup.n,
        stored_at: backup.head.as_ref().map(|head| head.stored_at.0),
        bytes: backup.head.as_ref().map_or(0, |head| head.bytes),
        head: backup.head.map(|head| head.text.into()),
        bytes_max: settings.bytes_max,
        files_max: BACKUP_LINES_MAX,
    }))
}

/// Stores the next head of the caller's backup. The nodes then keep the listed files.
///
/// Upload the files first.
///
/// Fails with 409 `conflict` unless the head has the next number and the hash of the device chain's
/// newest entry. Fails with 400 `bad_request` and the reason `missing` if a required file is not
/// stored, and with 413 `too_large` above the limits. Fails with 403 `forbidden` and the reason
/// `disabled` if the operator has turned backups off.
#[utoipa::path(
    put,
    path = "/v1/backup",
    operation_id = "write_backup",
    tag = "recovery",
    request_body(content = WriteBackupRequest, example = json!({
        "head": "rookery backup 1\nuser alice\nn 1\nat 1767225660000\nchain 9f31…\nfor .spare-a7ac3627 hP2c…\nindex 7Yw0…\nlist ijvfpj3lcda6mi7akdila4lzkozijcil\nsign phone Kc9x…\n",
    })),
    responses((status = 200, description = "The head is stored.", body = WriteBackupResponse)),
    extensions(("x-codes" = json!(["conflict"]))),
)]
pub(super) async fn write(
    State(rest): State<Arc<Rest>>,
    Authenticated(user): Authenticated,
    request: Request<Body>,
) -> Result<Json<WriteBackupResponse>, Problem> {
    let (bytes, _permit) = rest.body(request).await?;
    let text = input::text("head", input::object::<WriteBackupRequest<'_>>(&bytes)?.head)?;
    if !rest.recovery.settings.enabled {
        let detail = "backups are disabled on this cluster (`backup.enabled`); ask its operator";
        return Err(Problem::new(Code::Forbidden, detail).because("disabled"));
    }
    rest.rate_limits.backup(&user)?;
    let present = present(&rest, &user).await?;
    if let Some(stored) = present.backup.head.as_ref().filter(|stored| *stored.text == *text) {
        return Ok(Json(WriteBackupResponse { bytes: stored.bytes, missing: Vec::new() }));
    }
    Ok(Json(store(&rest, &user, &present, &text).await?))
}

/// Deletes the head of the caller's backup. It is kept among the replaced heads for 30 days.
///
/// A new device chain has the same effect. The number `n` keeps counting.
#[utoipa::path(
    delete,
    path = "/v1/backup",
    operation_id = "delete_backup",
    tag = "recovery",
    responses((status = 204, description = "The backup has no head.")),
    extensions(("x-codes" = json!(["conflict"]))),
)]
pub(super) async fn delete(
    State(rest): State<Arc<Rest>>,
    Caller(user, _slot): Caller,
) -> Result<StatusCode, Problem> {
    if let Some(head) = present(&rest, &user).await?.backup.head {
        rest.accounts
            .ask(&user, ChangeRecovery { call: Box::new(Call::Delete(head.n)) })
            .await
            .map_err(problem_of)?;
    }
    Ok(StatusCode::NO_CONTENT)
}

/// Returns the caller's replaced heads and device chains of the last 30 days, newest first.
///
/// Nodes keep the first replaced head of each day, and the first that a spare key has lost.
#[utoipa::path(
    get,
    path = "/v1/backup/earlier",
    operation_id = "get_earlier_backups",
    tag = "recovery",
    responses((status = 200, description = "The heads and chains.", body = EarlierBackups)),
)]
pub(super) async fn earlier(
    State(rest): State<Arc<Rest>>,
    Caller(user, _slot): Caller,
) -> Result<Json<EarlierBackups>, Problem> {
    rest.rate_limits.backup(&user)?;
    let Replaced { heads, chains } = rest.accounts.ask(&user, GetReplaced).await?;
    let heads = heads.into_iter().rev().map(|old| EarlierHead {
        head: old.head.text.into(),
        stored_at: old.head.stored_at.0,
        replaced_at: old.at.0,
    });
    let chains = chains.into_iter().rev().map(|old| EarlierChain {
        entries: old.entries.into_iter().map(Into::into).collect(),
        replaced_at: old.at.0,
    });
    Ok(Json(EarlierBackups { heads: heads.collect(), chains: chains.collect() }))
}

/// Checks a head and its files, and stores it. The head is due for a renewal until its files have
/// their dates, so another node finishes the work if this one fails.
async fn store(
    rest: &Rest,
    user: &UserId,
    present: &Present,
    text: &str,
) -> Result<WriteBackupResponse, Problem> {
    let (list, chain) =
        rules::check_head(user, present, text).map_err(|refused| match refused {
            Refused::Moved => problem_of(Refusal::Conflict),
            Refused::Invalid(must) => Problem::field("head", must),
        })?;
    let files = rest.backup_files.get().and_then(Weak::upgrade).ok_or_else(|| {
        Problem::new(Code::Unavailable, "this node runs without files; ask another node")
    })?;
    let (previous, now) = (present.backup.head.as_deref(), rest.accounts.backend.now());
    let CheckedFiles { bytes, missing, to_extend, renew_at } =
        files.check(list, previous.map(|head| head.list.into())).await?;
    let older = to_extend.iter().map(|(_, size)| size).sum();
    let bytes_max = rest.recovery.settings.bytes_max;
    let refilled_at =
        rules::charge(present.backup.refilled_at, older, bytes_max, now).map_err(|wait| {
            let detail =
                "the backup has gained too many older files; list fewer, or try again later";
            Problem::new(Code::RateLimited, detail).after(wait).limit("backup_growth")
        })?;

    let next = previous.map_or(renew_at, |head| head.renew_at.min(renew_at));
    let renew_at = if to_extend.is_empty() { next } else { next.min(now) };
    let n = present.backup.n + 1;
    let head = Head { text: text.into(), n, list: list.into(), bytes, stored_at: now, renew_at };
    let call = Call::Write { head, chain: chain.into(), refilled_at };
    rest.accounts.ask(user, ChangeRecovery { call: Box::new(call) }).await.map_err(problem_of)?;
    metrics::counter!("rookery_user_backup_writes_total").increment(1);
    if !to_extend.is_empty() && files.extend(to_extend).await {
        let _stays_due = rest
            .accounts
            .ask(user, ChangeRecovery { call: Box::new(Call::Renewed { n, next }) })
            .await;
    }
    Ok(WriteBackupResponse { bytes, missing: missing.iter().map(FileId::to_string).collect() })
}

fn problem_of(refusal: Refusal) -> Problem {
    let detail = "another device has changed the backup or the device chain; load both again";
    match refusal {
        Refusal::Conflict | Refusal::ChainMoved => Problem::new(Code::Conflict, detail),
        _ => refusal.into(),
    }
}
