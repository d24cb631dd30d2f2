//! Devices and logout: lists the caller's devices, and revokes access tokens.

use std::sync::Arc;

use actors::ids::{DeviceId, UserId};
use actors::message::access::Revocation;
use actors::message::{DeviceInfo, Refusal};
use actors::packet::{ListDevices, OpenMailbox, RemoveDevice, Revoke};
use axum::Json;
use axum::body::Body;
use axum::extract::{Path, Query, State};
use axum::http::{Request, StatusCode};
use axum::response::{IntoResponse, Response};
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use super::Rest;
use super::accounts::LogoutRequest;
use super::authentication::CallerToken;
use super::keys::erasure;
use crate::api::{Code, Problem, input};
use crate::auth::access_of;
use crate::protocol::schemas::{Device, DeviceLabel};

/// Devices of the caller.
#[derive(Serialize, ToSchema)]
struct DevicesResponse {
    /// All devices of the caller except dormant ones, at most 8.
    devices: Vec<DeviceStatus>,
    /// Dormant devices, at most 8: browsers that were inactive for too long, but still get push
    /// notifications. Missing if there are none.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schema(required = false)]
    dormant: Vec<DeviceStatus>,
}

/// Device with its last activity and its position in the user's log.
#[derive(Serialize, ToSchema)]
struct DeviceStatus {
    /// Name of the device.
    #[schema(value_type = Device)]
    device: String,
    /// Display name of the device, if a login has set one.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = DeviceLabel, required = false)]
    label: Option<Box<str>>,
    /// Time of the device's last activity, in milliseconds since the Unix epoch.
    last_seen_ms: u64,
    /// Number of the newest log entry that the device has acknowledged.
    acked_n: u64,
    /// Whether the device has an open WebSocket.
    connected: bool,
    /// Whether the access token of this request belongs to the device.
    current: bool,
}

/// Lists the caller's devices.
#[utoipa::path(
    get,
    path = "/v1/devices",
    operation_id = "list_devices",
    tag = "accounts",
    responses((status = 200, description = "All devices of the caller.", body = DevicesResponse)),
)]
pub(super) async fn list(
    State(rest): State<Arc<Rest>>,
    CallerToken(caller, _slot): CallerToken,
) -> Result<Response, Problem> {
    let current = match &caller.grant.device {
        Some(device) => Some(device.clone()),
        None => {
            let access = access_of(&caller.user, &rest.accounts).await?;
            access.device_of(caller.grant.login).cloned()
        }
    };
    // A user with a token from an operator may have no mailbox yet.
    let devices = rest.accounts.find(&caller.user, ListDevices).await?.unwrap_or_default();
    let mut dormant = rest.accounts.dormant_devices(&caller.user).await?;
    // A device can have become dormant between the two requests.
    dormant.retain(|info| devices.iter().all(|listed| listed.device != info.device));
    let status = |info: DeviceInfo| DeviceStatus {
        device: info.device.to_string(),
        label: info.label,
        last_seen_ms: info.last_seen.0,
        acked_n: info.acked.0,
        connected: info.connected,
        current: current.as_ref() == Some(&info.device),
    };
    let devices = devices.into_iter().map(status).collect();
    let dormant = dormant.into_iter().map(status).collect();
    Ok(Json(DevicesResponse { devices, dormant }).into_response())
}

/// Query parameter of a removal.
#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub(super) struct Erasure {
    /// Signed order from another approved device to erase the data.
    #[param(value_type = Option<String>, max_length = 1024)]
    order: Option<String>,
}

/// Removes one of the caller's devices, even a dormant one.
///
/// Revokes the tokens that only this device uses, and closes its WebSocket with 4304. A retry gets
/// 404 `not_found`.
///
/// The device erases its data only if it is connected, and the caller logged in within the last ten
/// minutes. With a device chain, that also requires an `order`.
#[utoipa::path(
    delete,
    path = "/v1/devices/{device}",
    operation_id = "remove_device",
    tag = "accounts",
    params(("device" = Device, Path, description = "Name of the device.", example = "tablet"), Erasure),
    responses((status = 204, description = "The device is removed.")),
    extensions(("x-codes" = json!(["not_found"]))),
)]
pub(super) async fn remove(
    State(rest): State<Arc<Rest>>,
    Path(device): Path<String>,
    Query(Erasure { order }): Query<Erasure>,
    CallerToken(caller, _slot): CallerToken,
) -> Result<Response, Problem> {
    let device = input::name("device", DeviceId::parse(&device))?;
    erasure::pass_on(&rest, &caller, &device, order).await?;
    let question = RemoveDevice { device, by: Some(caller.grant.login) };
    let removed = rest.accounts.revoke(&caller.user, question).await;
    removed.map_err(|refusal| match refusal {
        Refusal::NotFound | Refusal::AlreadyRemoved => {
            Problem::new(Code::NotFound, "the user has no device with this name").of("device")
        }
        refusal => refusal.into(),
    })?;
    Ok(StatusCode::NO_CONTENT.into_response())
}

/// Revokes the tokens of this login, or with `everywhere: true` all tokens of the user.
///
/// A retry gets 401 `unauthenticated`, because the token is revoked.
#[utoipa::path(
    post,
    path = "/v1/logout",
    operation_id = "logout",
    tag = "accounts",
    request_body(content = Option<LogoutRequest>, example = json!({"everywhere": true})),
    responses((status = 204, description = "The tokens are revoked.")),
)]
pub(super) async fn log_out(
    State(rest): State<Arc<Rest>>,
    request: Request<Body>,
) -> Result<Response, Problem> {
    let caller = rest.caller(request.headers()).await?;
    let bytes = input::optional_json(request, rest.body_max).await?;
    let _permit = rest.take_permit()?;
    let revocation = match input::object::<LogoutRequest<'_>>(&bytes)?.is_everywhere()? {
        true => Revocation::All { except: None },
        false => Revocation::Login(caller.grant.login),
    };
    revoke(&rest, &caller.user, revocation).await
}

/// Revokes all access tokens of the user, except those of this login.
///
/// The devices stay registered, keep their messages, and can connect after a new login.
#[utoipa::path(
    post,
    path = "/v1/logout/others",
    operation_id = "logout_others",
    tag = "accounts",
    responses((status = 204, description = "The tokens of all other logins are revoked.")),
)]
pub(super) async fn log_out_others(
    State(rest): State<Arc<Rest>>,
    CallerToken(caller, _slot): CallerToken,
) -> Result<Response, Problem> {
    revoke(&rest, &caller.user, Revocation::All { except: Some(caller.grant.login) }).await
}

async fn revoke(rest: &Rest, user: &UserId, revocation: Revocation) -> Result<Response, Problem> {
    // A user with a token from an operator may have no mailbox yet.
    rest.accounts.ask(user, OpenMailbox).await?;
    rest.accounts.revoke(user, Revoke { revocation }).await?;
    Ok(StatusCode::NO_CONTENT.into_response())
}
