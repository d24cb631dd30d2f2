//! Audit events of requests: records the result of each request about accounts and tokens.

use actors::message::moderation::ReportId;
use axum::body::Body;
use axum::extract::MatchedPath;
use axum::http::{Method, Request};
use axum::middleware::Next;
use axum::response::Response;

use super::peer_of;
use super::problem::{Code, Reason};
use crate::audit::{self, Event};

/// Events by method and route.
const EVENTS: &[(Method, &str, &str)] = &[
    (Method::POST, "/v1/register", "register"),
    (Method::POST, "/v1/login", "login"),
    (Method::POST, "/v1/token", "new_token"),
    (Method::POST, "/v1/sso/code", "login"),
    (Method::POST, "/v1/sso/token", "new_token"),
    (Method::POST, "/v1/password", "new_password"),
    (Method::POST, "/v1/logout", "logout"),
    (Method::POST, "/v1/logout/others", "logout"),
    (Method::DELETE, "/v1/devices/{device}", "remove_device"),
    (Method::GET, "/v1/export", "export"),
    (Method::DELETE, "/v1/account", "delete_account"),
    (Method::POST, "/v1/account/stolen", "end_theft"),
    (Method::POST, "/v1/spares/undo", "undo_new_chain"),
    (Method::POST, "/v1/passkeys/login", "login"),
    (Method::POST, "/v1/passkeys", "add_passkey"),
    (Method::DELETE, "/v1/passkeys/{id}", "remove_passkey"),
    (Method::POST, "/v1/invitations", "invite"),
    (Method::DELETE, "/v1/invitations/{id}", "revoke_invitation"),
    (Method::POST, "/v1/invitations/accept", "accept_invitation"),
    (Method::POST, "/v1/bots", "add_bot"),
    (Method::POST, "/v1/bots/{user}/link", "new_bot_link"),
    (Method::DELETE, "/v1/bots/{user}", "delete_bot"),
    (Method::POST, "/v1/bot/join", "join_bot"),
    (Method::POST, "/v1/bot/login", "login"),
    (Method::POST, "/v1/recover", "recover"),
    (Method::DELETE, "/v1/backup", "delete_backup"),
    (Method::POST, "/v1/reset", "reset"),
    (Method::POST, "/v1/reports", "report"),
    (Method::GET, "/admin/reports", "list_reports"),
    (Method::GET, "/admin/reports/{report}", "show_report"),
    (Method::DELETE, "/admin/reports/{report}", "close_report"),
    (Method::GET, "/admin/groups", "list_groups"),
    (Method::GET, "/admin/groups/{group}", "show_group"),
    (Method::DELETE, "/admin/groups/{group}", "close_group"),
    (Method::PUT, "/admin/groups/{group}/admins/{user}", "appoint_admin"),
    (Method::DELETE, "/admin/groups/{group}/members/{user}", "remove_member"),
    (Method::POST, "/admin/invitations", "invite"),
    (Method::DELETE, "/admin/invitations/{id}", "revoke_invitation"),
    (Method::PUT, "/admin/users/{user}/invitations", "permit_invitations"),
    (Method::DELETE, "/admin/users/{user}/invitations", "forbid_invitations"),
    (Method::POST, "/admin/users/{user}/stolen", "end_theft"),
    (Method::POST, "/admin/users/{user}/reset", "new_reset_link"),
    (Method::DELETE, "/admin/users/{user}/reset", "revoke_reset_link"),
    (Method::POST, "/admin/bots", "add_bot"),
    (Method::POST, "/admin/bots/{user}/link", "new_bot_link"),
    (Method::POST, "/admin/users", "register"),
    (Method::PUT, "/admin/users/{user}/password", "new_password"),
    (Method::POST, "/admin/users/{user}/lock", "lock"),
    (Method::POST, "/admin/users/{user}/unlock", "unlock"),
    (Method::POST, "/admin/users/{user}/logout", "logout"),
    (Method::DELETE, "/admin/users/{user}/devices/{device}", "remove_device"),
    (Method::DELETE, "/admin/users/{user}", "delete_account"),
    (Method::GET, "/admin/users/{user}/export", "export"),
    (Method::POST, "/admin/users/{user}/offboard", "offboard"),
    (Method::GET, "/admin/users/{user}/files", "list_files"),
    (Method::DELETE, "/admin/users/{user}/files", "delete_files"),
    (Method::PUT, "/admin/media/{id}/blocked", "block_file"),
    (Method::DELETE, "/admin/media/lost", "forget_files"),
    (Method::POST, "/admin/drain", "drain"),
    (Method::DELETE, "/admin/drain", "undo_drain"),
    (Method::POST, "/admin/verify", "verify"),
    (Method::POST, "/admin/nodes", "change_nodes"),
    (Method::POST, "/admin/actors/crash", "crash_actors"),
    (Method::POST, "/admin/backup", "backup"),
    (Method::GET, "/admin/backup/schedule", "show_backup_schedule"),
    (Method::PUT, "/admin/backup/schedule", "set_backup_schedule"),
    (Method::DELETE, "/admin/backup/schedule", "end_backup_schedule"),
    (Method::PUT, "/admin/alerts/{user}", "add_alerts"),
    (Method::DELETE, "/admin/alerts/{user}", "remove_alerts"),
    (Method::PUT, "/admin/users/{user}/mail", "new_mail"),
    (Method::GET, "/admin/audit", "show_audit"),
    (Method::GET, "/admin/users", "list_users"),
    (Method::GET, "/admin/users/{user}", "show_user"),
    (Method::GET, "/admin/users/{user}/messages/{mid}", "show_message"),
];

/// Middleware: handles a request in the name of its client, and records its result.
pub(crate) async fn audited(
    path: Option<MatchedPath>,
    request: Request<Body>,
    next: Next,
) -> Response {
    let client = peer_of(&request).map(|peer| peer.ip());
    let path = path.as_ref().map_or("", MatchedPath::as_str);
    let is_it =
        |(method, route, _): &&(Method, &str, &str)| method == request.method() && *route == path;
    let Some((_, _, event)) = EVENTS.iter().find(is_it) else {
        return audit::of_client(client, next.run(request)).await;
    };
    let by = if path.starts_with("/admin/") { "operator" } else { "user" };
    let target = request.uri().path().to_owned();
    let parameter = |name: &str| target.split('/').nth(path.split('/').position(|it| it == name)?);
    let (device, group, report) =
        (parameter("{device}"), parameter("{group}"), parameter("{report}"));
    let file = target.rsplit('/').nth(1).filter(|_| path.contains("/media/{id}"));
    audit::of_client(client, async {
        let response = next.run(request).await;
        let result = result_of(&response);
        if by == "operator" {
            tracing::info!(event, result, path = target, "request of an operator");
        }
        let reason = response.extensions().get::<Reason>().map(|reason| reason.0);
        let created = response.extensions().get::<ReportId>().map(ReportId::to_string);
        let report = report.or(created.as_deref());
        audit::record(Event {
            by,
            event,
            result,
            device,
            file,
            report,
            group,
            machine: None,
            reason,
        });
        response
    })
    .await
}

/// Returns `ok`, or the error code of a refusal.
fn result_of(response: &Response) -> &'static str {
    match response.extensions().get::<Code>() {
        Some(code) => code.as_str(),
        None if response.status().is_success() => "ok",
        None => Code::BadRequest.as_str(),
    }
}
