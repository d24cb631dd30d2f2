//! First start: waits for the certificate of the node, and creates the first invitation.

use std::time::{Duration, UNIX_EPOCH};

use actors::clock;
use hyper::Method;
use rookery::admin::{AdminTokens, CertificateView};
use rookery::rest::NewLink;
use serde_json::json;
use tokio::time::sleep;

use super::Configuration;
use crate::cli::Failure;
use crate::cli::admin::readiness::{ANSWER_WITHIN, PAUSE};
use crate::cli::admin::{AdminClient, http, parse};
use crate::cli::installation::service;

/// Title of the group that the first invitation leads into.
pub(super) const GROUP: &str = "Everyone";

/// Note that marks the invitations of this command.
const NOTE: &str = "rookery setup";
/// Time for the first certificate.
const DEADLINE: Duration = Duration::from_secs(120);
/// Longest wait for the repetition of a failed order, in milliseconds.
const RETRY_WITHIN_MS: u64 = 15_000;

/// Returns whether the node of an existing configuration runs. Another cluster refuses the token.
pub(super) async fn is_running(configuration: &Configuration) -> bool {
    if configuration.is_new() {
        return false;
    }
    let tokens = AdminTokens::of(&configuration.config);
    let call = http::NodeRequest {
        method: Method::GET,
        path: "/admin/users?limit=1",
        token: Some(tokens.newest()),
        body: None,
    };
    let answer = http::send(&configuration.node().admin_url(), call, ANSWER_WITHIN).await;
    answer.is_ok_and(|(status, _)| !status.is_client_error())
}

/// Waits for the certificate, and returns its end. `service` names a node that has run as a service
/// before: it repeats a failed order at once.
pub(super) async fn certificate(
    admin: &AdminClient,
    service: Option<&str>,
) -> Result<String, Failure> {
    let state = async || admin.cluster().await.map(|view| view.certificates.into_iter().next());
    let mut outdated = None;
    if let Some(node) = service
        && let Some(CertificateView { end, error: Some(_), next_order, .. }) = state().await?
        && end <= Some(clock::wall().0)
    {
        service::reload(node)?;
        outdated = next_order;
    }
    let deadline = clock::monotonic() + DEADLINE;
    let last = loop {
        let is_final =
            |next: u64| Some(next) != outdated && next > clock::wall().0 + RETRY_WITHIN_MS;
        match state().await? {
            Some(CertificateView { end: Some(end), .. }) if end > clock::wall().0 => {
                return Ok(httpdate::fmt_http_date(UNIX_EPOCH + Duration::from_millis(end)));
            }
            Some(view @ CertificateView { error: Some(_), next_order: Some(next), .. })
                if is_final(next) =>
            {
                break Some(view);
            }
            state if clock::monotonic() > deadline => break state,
            _ => sleep(PAUSE).await,
        }
    };
    let (cause, action) = last.map(|view| (view.error, view.action)).unwrap_or_default();
    Err(Failure::new(format!(
        "no certificate yet: {}\n  to do: {}. Then repeat the command. The node keeps running and trying",
        cause.as_deref().unwrap_or("the order is not complete"),
        action.as_deref().unwrap_or("wait some minutes"),
    )))
}

/// Creates an invitation, unless the server has an account. Revokes those of earlier runs.
pub(super) async fn invitation(admin: &AdminClient, uses: u16) -> Result<Option<NewLink>, Failure> {
    let accounts = admin.call(Method::GET, "/admin/users?limit=1", None).await?;
    if accounts["users"].get(0).is_some() {
        return Ok(None);
    }
    let earlier = admin.call(Method::GET, "/admin/invitations", None).await?;
    let earlier = earlier["invitations"].as_array().into_iter().flatten();
    for id in earlier.filter(|it| it["note"] == NOTE).filter_map(|it| it["id"].as_str()) {
        admin.call(Method::DELETE, &format!("/admin/invitations/{id}"), None).await?;
    }
    let request = json!({"groups": [GROUP], "uses": uses, "days": 7, "note": NOTE});
    parse(admin.call(Method::POST, "/admin/invitations", Some(request)).await?).map(Some)
}
