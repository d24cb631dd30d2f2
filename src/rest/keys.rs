//! Keys: device chains and key packages, with which clients encrypt messages end to end.
//!
//! The node stores them and gives them out. Clients verify everything that they get.

pub(super) mod batch;
mod chain_check;
pub(super) mod erasure;
pub(super) mod formats;
pub(super) mod recovery;

use std::sync::Arc;

use actors::ids::{DeviceId, UserId};
use actors::message::keys::{Chains, FORMAT, PACKAGE_BYTES_MAX, Package, SINGLE_MAX};
use actors::message::recovery::{is_spare, ordinary_device};
use actors::message::{Refusal, provisional};
use actors::packet::{
    AppendToChain, CountPackages, GetChain, GetChains, GetDigests, GetFormats, ListBlocked,
    ReplacePackages, ReplaceWithFormat, ReplaceWithLong, TakeShare,
};
use axum::Json;
use axum::body::Body;
use axum::extract::{Path, Query, State};
use axum::http::{Request, StatusCode};
use axum::response::{IntoResponse, Response};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use rand::Rng as _;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use utoipa::{IntoParams, ToSchema};

use super::authentication::{Caller, CallerToken};
use super::{Rest, bots};
use crate::accounts::known_device;
use crate::api::rate_limits::Lookup;
use crate::api::{Code, Problem, input};
use crate::auth::{VerifiedToken, access_of};
use crate::protocol::schemas::{Device, User};
use recovery::spares;

/// Device chain of a user.
#[derive(Serialize, ToSchema)]
struct DeviceChainResponse {
    /// Entries, oldest first. Empty for a user without keys.
    #[schema(value_type = Vec<String>)]
    entries: Vec<Box<str>>,
    /// Chains that have ended, oldest first, each with its entries. Only with the parameter `ended`.
    /// Missing while the cluster cannot keep them.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<Vec<Vec<String>>>, nullable = false)]
    ended: Option<Vec<Vec<Box<str>>>>,
}

/// Query parameter of a device chain.
#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub(super) struct ChainQuery {
    /// `true` adds the chains ended by a new chain, an undo or the account's deletion.
    #[param(value_type = Option<bool>)]
    ended: Option<String>,
}

/// Next entry of the caller's device chain.
#[derive(Deserialize, ToSchema)]
struct AppendToChainRequest<'a> {
    /// Signed text of at most 1 KiB. The page about encryption describes the form.
    #[serde(borrow)]
    #[schema(value_type = String, max_length = 1024)]
    entry: Option<&'a RawValue>,
    /// Record of the spare key that the entry adds. Both are stored in one step.
    #[serde(borrow)]
    #[schema(value_type = Option<String>, max_length = 1024)]
    spare: Option<&'a RawValue>,
    /// `true` confirms that the entry may remove a spare key, or replace a chain that has one.
    #[serde(borrow)]
    #[schema(value_type = Option<bool>)]
    spares: Option<&'a RawValue>,
}

/// Key packages of a device (MLS, RFC 9420).
#[derive(Deserialize, ToSchema)]
struct ReplaceKeysRequest<'a> {
    /// Packages that are handed out once each: at most 32, in Base64, of at most 4 KiB.
    #[serde(borrow)]
    #[schema(value_type = Vec<String>, max_items = 32)]
    single: Option<&'a RawValue>,
    /// Package that is given out whenever no other is left.
    #[serde(borrow)]
    #[schema(value_type = String)]
    last: Option<&'a RawValue>,
    /// Package with a longer lifetime, for times when the others have expired. Send it only if the
    /// response to `GET` has the field `long`. An upload without it deletes the stored one.
    #[serde(borrow)]
    #[schema(value_type = Option<String>)]
    long: Option<&'a RawValue>,
    /// `2` if the device leaves out bots that only write. The default is `1`. Send it only if the
    /// response to `GET` has the field `format`.
    #[serde(borrow)]
    #[schema(value_type = Option<u8>, minimum = 1, maximum = 2)]
    format: Option<&'a RawValue>,
}

/// Remaining key packages of a device.
#[derive(Serialize, ToSchema)]
struct KeysLeftResponse {
    /// Number of packages that were not given out.
    single: usize,
    /// Whether the device has a package for the time after these.
    last: bool,
    /// Whether the device has a long-lived package.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    long: Option<bool>,
    /// Format of the device's last upload.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    format: Option<u8>,
    /// Cluster clock, in milliseconds since the Unix epoch. Only with the parameter `time`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    server_time_ms: Option<u64>,
    /// SHA-256 of the bytes of each stored package, in hexadecimal digits. Only with the parameter
    /// `digests`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    digests: Option<Vec<String>>,
}

/// Query parameters of the key package count.
#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub(super) struct Extras {
    /// `true` adds the cluster time, for the lifetimes of new packages.
    #[param(value_type = Option<bool>)]
    time: Option<String>,
    /// `true` adds the SHA-256 of each stored package, to check against the device's keys.
    #[param(value_type = Option<bool>)]
    digests: Option<String>,
}

/// Key packages of a user.
#[derive(Serialize, ToSchema)]
struct TakeKeysResponse {
    /// One package of each device in the device chain. Devices without packages are missing.
    keys: Vec<DeviceKey>,
    /// Cluster clock, for the lifetimes of packages, in milliseconds since the Unix epoch.
    server_time_ms: u64,
}

/// Key package of a device.
#[derive(Serialize, ToSchema)]
struct DeviceKey {
    /// Name of the device.
    #[schema(value_type = Device)]
    device: String,
    /// The package, in Base64.
    package: String,
    /// Long-lived package of the device, in Base64. Use it only if `package` is not valid.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    long: Option<String>,
}

/// Returns the device chain of a user.
///
/// Verify the signatures, and compare the chain with your stored copy. A user without keys has an
/// empty chain.
#[utoipa::path(
    get,
    path = "/v1/users/{user}/devices",
    operation_id = "get_device_chain",
    tag = "keys",
    params(("user" = User, Path, description = "Name of the user.", example = "bob"), ChainQuery),
    responses((status = 200, description = "The device chain.", body = DeviceChainResponse)),
)]
pub(super) async fn chain(
    State(rest): State<Arc<Rest>>,
    Path(user): Path<String>,
    Query(ChainQuery { ended }): Query<ChainQuery>,
    Caller(caller, _slot): Caller,
) -> Result<Response, Problem> {
    let user = input::name("user", UserId::parse(&user))?;
    let wants_ended = flag("ended", ended)?;
    rest.rate_limits.lookups(Lookup::Chain, &caller, 1)?;
    let chains = if wants_ended {
        Some(rest.accounts.find(&user, GetChains).await?.unwrap_or_default())
    } else {
        None
    };
    let response = match chains {
        Some(Chains { present, ended }) => {
            DeviceChainResponse { entries: present, ended: Some(ended) }
        }
        None => DeviceChainResponse { entries: entries_of(&rest, &user).await?, ended: None },
    };
    Ok(Json(response).into_response())
}

/// Appends an entry to the caller's device chain.
///
/// After 409 `conflict`, reload the chain and create the entry again. Removing a dormant device
/// ends its push subscription.
///
/// If the token was renewed or is older than ten minutes, a spare key of the replaced chain can
/// undo a new chain for 14 days.
///
/// Fails with 400 `bad_request` if a signature is missing or wrong. An entry that ends a spare key
/// needs `spares: true`, or is refused with the reason `spares`.
#[utoipa::path(
    post,
    path = "/v1/devices",
    operation_id = "append_to_device_chain",
    tag = "keys",
    request_body(content = AppendToChainRequest, example = json!({
        "entry": "rookery device 1\nuser alice\nn 1\nbefore 0000000000000000000000000000000000000000000000000000000000000000\nadd phone ed25519:b5D6FFC9zIkjpyajc+UZrmwfgukNz5d8/lYgefj7fAQ=\nsign phone F65/pm2MD0NLhpFtodwFHJ2SdnSLbZHsjy3QC07olcun43FcHvQznuZe10RULJyRL4Bo/kHqfTYB0KIUbVoTDA==\n",
    })),
    responses((status = 204, description = "The entry is stored.")),
    extensions(("x-codes" = json!(["conflict", "too_large"]))),
)]
pub(super) async fn append(
    State(rest): State<Arc<Rest>>,
    request: Request<Body>,
) -> Result<Response, Problem> {
    let caller = rest.caller(request.headers()).await?;
    let (bytes, _permit) = rest.body_of(&caller, request).await?;
    let form: AppendToChainRequest<'_> = input::object(&bytes)?;
    let (user, text) = (&caller.user, input::text("entry", form.entry)?);
    let record = input::optional_text("spare", form.spare)?;
    let may_end_spares = input::optional_flag("spares", form.spares)?.unwrap_or_default();
    rest.rate_limits.chain_entry(user)?;
    let chain = entries_of(&rest, user).await?;
    let entry = chain_check::check(user, &chain, &text).map_err(|refused| match refused {
        chain_check::Refused::Moved => Refusal::ChainMoved.into(),
        chain_check::Refused::Invalid(must) => Problem::field("entry", must),
    })?;
    if entry.number == 1
        && let Some(bot) = rest.accounts.bot(user).await?
    {
        bots::check_device("entry", bot.access, &entry.device)?;
    }
    if !may_end_spares {
        spares::protect(&chain, &entry)?;
    }
    if entry.adds && is_spare(entry.device.as_str()) {
        spares::save(&rest, &caller, chain, Some(text.as_str().into()), entry.device, record)
            .await?;
        return Ok(StatusCode::NO_CONTENT.into_response());
    }
    if record.is_some() {
        return Err(Problem::field("spare", "needs an entry that adds a spare key"));
    }
    if !entry.adds {
        // Before the entry is stored, because a client does not repeat a stored entry.
        rest.accounts.end_if_dormant(user, &entry.device).await?;
    }
    let begin = async {
        let access = access_of(user, &rest.accounts).await?;
        // The first entry of a chain adds the device that writes it.
        let device = known_device(&caller.grant, &access).unwrap_or_else(|| entry.device.clone());
        let call = provisional::Call::Begin(text.as_str().into(), device);
        rest.accounts.change_provisional(user, call).await
    };
    if entry.number > 1 || rest.if_older(&caller, begin).await?.is_none() {
        rest.accounts.ask(user, AppendToChain { entry: text.as_str().into() }).await?;
    }
    Ok(StatusCode::NO_CONTENT.into_response())
}

/// Replaces the key packages of one of the caller's devices.
///
/// Nodes hand out only the packages of devices in the device chain.
///
/// Fails with 403 `forbidden` if the access token names another device.
#[utoipa::path(
    put,
    path = "/v1/devices/{device}/keys",
    operation_id = "replace_keys",
    tag = "keys",
    params(("device" = Device, Path, description = "Name of the device.", example = "laptop")),
    request_body(content = ReplaceKeysRequest, example = json!({
        "single": ["AAEAAQ==", "AAEAAg=="],
        "last": "AAEAAw==",
    })),
    responses((status = 204, description = "The packages are stored.")),
    extensions(("x-codes" = json!(["forbidden"]))),
)]
pub(super) async fn replace(
    State(rest): State<Arc<Rest>>,
    Path(device): Path<String>,
    request: Request<Body>,
) -> Result<Response, Problem> {
    let caller = rest.caller(request.headers()).await?;
    let device = input::name("device", ordinary_device(&device))?;
    if caller.grant.device.as_ref().is_some_and(|own| *own != device) {
        let detail = "the token belongs to another device; each device uploads its own keys";
        return Err(Problem::new(Code::Forbidden, detail).of("device"));
    }
    rest.rate_limits.key_upload(&caller.user)?;
    let (bytes, _permit) = rest.body(request).await?;
    let ReplaceKeysRequest { single, last, long, format } = input::object(&bytes)?;
    let single = packages_in(single)?;
    let last = package("last", &input::text("last", last)?)?;
    let (accounts, user) = (&rest.accounts, &caller.user);
    let long = input::optional_text("long", long)?.map(|it| package("long", &it)).transpose()?;
    match (input::optional_count("format", format, FORMAT.into())?, long) {
        (Some(2), long) => {
            accounts.ask(user, ReplaceWithFormat { device, single, last, long, format: 2 }).await?
        }
        (_, Some(long)) => {
            accounts.ask(user, ReplaceWithLong { device, single, last, long }).await?
        }
        (_, None) => accounts.ask(user, ReplacePackages { device, single, last }).await?,
    }
    Ok(StatusCode::NO_CONTENT.into_response())
}

/// Returns how many key packages one of the caller's devices has left.
#[utoipa::path(
    get,
    path = "/v1/devices/{device}/keys",
    operation_id = "count_keys",
    tag = "keys",
    params(("device" = Device, Path, description = "Name of the device.", example = "phone"), Extras),
    responses((status = 200, description = "The remaining packages.", body = KeysLeftResponse)),
)]
pub(super) async fn left(
    State(rest): State<Arc<Rest>>,
    Path(device): Path<String>,
    Query(Extras { time, digests }): Query<Extras>,
    Caller(user, _slot): Caller,
) -> Result<Response, Problem> {
    // Without the time, an unchanged supply keeps its `ETag`.
    let (wants_time, wants_digests) = (flag("time", time)?, flag("digests", digests)?);
    let device = input::name("device", DeviceId::parse(&device))?;
    let format =
        Some(rest.accounts.ask(&user, GetFormats).await?.named.get(&device).copied().unwrap_or(1));
    let digests = match wants_digests {
        true => Some(
            rest.accounts
                .find(&user, GetDigests { device: device.clone() })
                .await?
                .unwrap_or_default(),
        ),
        false => None,
    };
    let (left, long) =
        rest.accounts.find(&user, CountPackages { device }).await?.unwrap_or_default();
    let (single, last) = (left.unwrap_or(0), left.is_some());
    let server_time_ms = wants_time.then(|| rest.accounts.backend.now().0);
    Ok(Json(KeysLeftResponse { single, last, long: Some(long), format, server_time_ms, digests })
        .into_response())
}

/// Claims one key package for each device of a user.
///
/// Each `single` package is handed out once, then `last` is used. `long` is always included. The
/// caller's own device is omitted. An unknown user has no packages.
///
/// A caller who has claimed two packages of an upload gets `last` instead of the final three. A
/// blocked caller always gets `last`.
#[utoipa::path(
    post,
    path = "/v1/users/{user}/keys",
    operation_id = "take_keys",
    tag = "keys",
    params(("user" = User, Path, description = "Name of the user.", example = "bob")),
    responses((status = 200, description = "The packages.", body = TakeKeysResponse)),
)]
pub(super) async fn take(
    State(rest): State<Arc<Rest>>,
    Path(user): Path<String>,
    CallerToken(caller, _slot): CallerToken,
) -> Result<Response, Problem> {
    let user = input::name("user", UserId::parse(&user))?;
    rest.rate_limits.lookups(Lookup::Keys, &caller.user, 1)?;
    let keys = keys_of(&rest, &user, &caller).await?;
    let server_time_ms = rest.accounts.backend.now().0;
    Ok(Json(TakeKeysResponse { keys, server_time_ms }).into_response())
}

/// Takes one package of each device of `user`, except the caller's own device.
async fn keys_of(
    rest: &Rest,
    user: &UserId,
    caller: &VerifiedToken,
) -> Result<Vec<DeviceKey>, Refusal> {
    let except = caller.grant.device.clone().filter(|_| *user == caller.user);
    let packages = match take_share(rest, user, caller.user.clone(), except).await {
        Err(Refusal::NotFound | Refusal::Gone) => Vec::new(),
        packages => packages?,
    };
    let key = |(device, package, long): (DeviceId, Package, Option<Package>)| DeviceKey {
        device: device.to_string(),
        package: STANDARD.encode(package),
        long: long.map(|long| STANDARD.encode(long)),
    };
    Ok(packages.into_iter().map(key).collect())
}

/// Takes packages of `user` within the share of `caller`.
async fn take_share(
    rest: &Rest,
    user: &UserId,
    caller: UserId,
    except: Option<DeviceId>,
) -> Result<Vec<(DeviceId, Package, Option<Package>)>, Refusal> {
    // A blocked caller gets no refusal, because common groups still need keys.
    let blocked = rest.accounts.find(user, ListBlocked).await?.unwrap_or_default();
    let (by, request) = (Some(caller).filter(|it| !blocked.contains(it)), rand::rng().random());
    rest.accounts.ask(user, TakeShare { request, except, by }).await
}

async fn entries_of(rest: &Rest, user: &UserId) -> Result<Vec<Box<str>>, Refusal> {
    match rest.accounts.ask(user, GetChain).await {
        Err(Refusal::NotFound | Refusal::Gone) => Ok(Vec::new()),
        entries => entries,
    }
}

/// Parses a query parameter that is `false` by default.
fn flag(name: &'static str, given: Option<String>) -> Result<bool, Problem> {
    let flag = given.map_or(Ok(false), |text| text.parse());
    flag.map_err(|_| Problem::field(name, "must be `true` or `false`"))
}

fn packages_in(raw: Option<&RawValue>) -> Result<Vec<Package>, Problem> {
    let must = "must be a list of at most 32 texts in Base64";
    let raw = raw.ok_or_else(|| Problem::field("single", must))?;
    let texts: Vec<String> =
        serde_json::from_str(raw.get()).map_err(|_| Problem::field("single", must))?;
    if texts.len() > SINGLE_MAX {
        return Err(Problem::field("single", must));
    }
    texts.iter().map(|text| package("single", text)).collect()
}

fn package(field: &'static str, text: &str) -> Result<Package, Problem> {
    let bytes = STANDARD.decode(text).ok();
    let fits = |bytes: &Vec<u8>| (1..=PACKAGE_BYTES_MAX).contains(&bytes.len());
    let must = "must be 1 to 4096 bytes in Base64, with padding";
    let bytes = bytes.filter(fits).ok_or_else(|| Problem::field(field, must))?;
    Ok(bytes.into())
}
