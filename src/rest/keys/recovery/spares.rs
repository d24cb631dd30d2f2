//! Spare keys: their records, and their protection from clients that do not know them.

use std::sync::Arc;

use actors::ids::{DeviceId, UserId};
use actors::message::keys::{ChainEntry, hash};
use actors::message::recovery::{Backup, Call, Present, is_spare};
use actors::message::{Refusal, provisional};
use actors::packet::ChangeRecovery;
use axum::Json;
use axum::body::Body;
use axum::extract::{Path, State};
use axum::http::{Request, StatusCode};

use super::forms::{SpareKey, SpareKeyList, StoreSpareKeyRequest};
use super::login::LoginGate;
use super::{present, rules};
use crate::accounts::{device_of, known_device};
use crate::api::{Code, Problem, input};
use crate::auth::{VerifiedToken, access_of};
use crate::protocol::schemas::Device;
use crate::rest::Rest;
use crate::rest::authentication::Caller;
use crate::rest::keys::chain_check::Keys;

/// Lists the caller's spare keys.
#[utoipa::path(
    get,
    path = "/v1/spares",
    operation_id = "list_spare_keys",
    tag = "recovery",
    responses((status = 200, description = "The spare keys.", body = SpareKeyList)),
)]
pub(super) async fn list(
    State(rest): State<Arc<Rest>>,
    Caller(user, _slot): Caller,
) -> Result<Json<SpareKeyList>, Problem> {
    let spares = describe(&rest, &user).await?.0;
    Ok(Json(SpareKeyList { enabled: true, spares }))
}

/// Stores the record of one of the caller's active spare keys.
///
/// The key can then log in, until all logins of the user are ended.
#[utoipa::path(
    put,
    path = "/v1/spares/{name}",
    operation_id = "store_spare_key",
    tag = "recovery",
    params(("name" = Device, Path, description = "Name of the spare key.", example = ".spare-a7ac3627")),
    request_body(content = StoreSpareKeyRequest, example = json!({
        "record": "rookery spare 1\nuser alice\nname .spare-a7ac3627\nkind code\nopen x25519:Hsw…\nsign .spare-a7ac3627 76U…\n",
    })),
    responses((status = 204, description = "The record is stored.")),
    extensions(("x-codes" = json!(["conflict"]))),
)]
pub(super) async fn store(
    State(rest): State<Arc<Rest>>,
    Path(name): Path<String>,
    request: Request<Body>,
) -> Result<StatusCode, Problem> {
    let caller = rest.caller(request.headers()).await?;
    let name = input::name("name", DeviceId::parse(&name))?;
    let (bytes, _permit) = rest.body(request).await?;
    let record = input::text("record", input::object::<StoreSpareKeyRequest<'_>>(&bytes)?.record)?;
    rest.rate_limits.chain_entry(&caller.user)?;
    let chain = present(&rest, &caller.user).await?.chain;
    save(&rest, &caller, chain, None, name, Some(record)).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// Stores the checked entry that adds a spare key, or its record, or both.
pub(in crate::rest::keys) async fn save(
    rest: &Rest,
    caller: &VerifiedToken,
    mut chain: Vec<Box<str>>,
    entry: Option<Box<str>>,
    name: DeviceId,
    record: Option<String>,
) -> Result<(), Problem> {
    chain.extend(entry.clone());
    if let Some(record) = &record {
        let field = if entry.is_some() { "spare" } else { "record" };
        rules::check_record(&caller.user, &chain, &name, record)
            .map_err(|must| Problem::field(field, must))?;
    }
    // The cache could lack a revocation that this number includes.
    let access = access_of(&caller.user, &rest.accounts).await?;
    access.check(&caller.grant, None)?;
    let chain = hash(chain.last().ok_or(Refusal::ChainMoved)?).into();
    let (record, revocations) = (record.map(Into::into), access.revocations());
    let call = Call::Spare { entry, chain, name, record, revocations };
    let device = known_device(&caller.grant, &access).unwrap_or_else(|| device_of(&caller.grant));
    let marked = provisional::Call::Spare(call.clone(), device);
    let mark = rest.accounts.change_provisional(&caller.user, marked);
    if rest.if_older(caller, mark).await?.is_none() {
        rest.accounts.ask(&caller.user, ChangeRecovery { call: Box::new(call) }).await?;
    }
    Ok(())
}

/// Refuses an entry that would end a spare key. Older clients write such entries without asking.
pub(in crate::rest::keys) fn protect(
    chain: &[Box<str>],
    entry: &ChainEntry<'_>,
) -> Result<(), Problem> {
    let problem = if !entry.adds && is_spare(entry.device.as_str()) {
        // After any other code, older clients would not go on to remove signed-out devices.
        Problem::new(Code::Conflict, "the entry removes a spare key; confirm with `spares: true`")
    } else if entry.number == 1 && Keys::of(chain).has_spare() {
        let detail = "this account can be recovered, and a new start would end that; update or \
                      reload this app, or confirm with `spares: true`";
        Problem::new(Code::Forbidden, detail)
    } else {
        return Ok(());
    };
    Err(problem.because("spares"))
}

/// Returns the spare keys and the backup of a user.
pub(super) async fn describe(
    rest: &Rest,
    user: &UserId,
) -> Result<(Vec<SpareKey>, Backup), Refusal> {
    let (present, provisional) = rest.accounts.provisional(user).await?;
    let Present { spares, backup, .. } = present;
    if spares.is_empty() {
        return Ok((Vec::new(), backup));
    }
    let gate = LoginGate::of(rest, user).await?;
    let keys = spares.into_iter().map(|(name, spare)| {
        let signs_in = gate.admits(&name, &spare, &provisional.marks);
        let (used_at, used_by) = spare.used.map(|(at, by)| (at.0, by.to_string())).unzip();
        SpareKey {
            name: name.to_string(),
            record: spare.record.into(),
            added_at: spare.added_at.0,
            used_at,
            used_by,
            signs_in,
        }
    });
    Ok((keys.collect(), backup))
}
