//! Audit events of requests: records the result of each request about accounts and tokens.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use actors::clock;
use actors::message::moderation::ReportId;
use axum::body::Body;
use axum::extract::MatchedPath;
use axum::http::{Method, Request};
use axum::middleware::Next;
use axum::response::Response;

use super::peer_of;
use super::problem::{Code, Reason};
use crate::audit::{self, Event};

/// Event at the start of a backup.
const BACKUP: &str = "backup";
/// Event of the calls that read the stored data. One backup makes thousands of them.
const BULK_READ: &str = "read_backup";
/// Time after which the bulk reads of a client are recorded again.
const BULK_READS_EVERY: Duration = Duration::from_secs(600);

static BULK_READS: Mutex<BulkReads> = Mutex::new(BulkReads(BTreeMap::new()));

/// Events by method and route. A test demands one for each call of the admin API, or a reason.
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
    (Method::DELETE, "/v1/groups/{group}/invitations/{id}", "revoke_invitation"),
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
    (Method::GET, "/admin/invitations", "list_invitations"),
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
    (Method::PUT, "/admin/media/{id}/content", "restore_file"),
    (Method::POST, "/admin/media/verify", "verify_files"),
    (Method::POST, "/admin/drain", "drain"),
    (Method::DELETE, "/admin/drain", "undo_drain"),
    (Method::POST, "/admin/verify", "verify"),
    (Method::POST, "/admin/renewal", "renew_mailboxes"),
    (Method::POST, "/admin/nodes", "change_nodes"),
    (Method::POST, "/admin/actors/crash", "crash_actors"),
    (Method::POST, "/admin/backup", BACKUP),
    (Method::POST, "/admin/backup/shards/{shard}", BULK_READ),
    (Method::GET, "/admin/backup/directories", BULK_READ),
    (Method::GET, "/admin/backup/directories/{directory}", BULK_READ),
    (Method::GET, "/admin/backup/files/{id}", BULK_READ),
    (Method::GET, "/admin/backup/audit/{node}", BULK_READ),
    (Method::PUT, "/admin/backup/last", "complete_backup"),
    (Method::POST, "/admin/backup/result", "report_backup"),
    (Method::PUT, "/admin/heartbeat", "set_heartbeat"),
    (Method::DELETE, "/admin/heartbeat", "end_heartbeat"),
    (Method::POST, "/admin/level/wait", "hold_level"),
    (Method::DELETE, "/admin/level/wait", "release_level"),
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

/// Time of the last recorded bulk read, by client and result.
struct BulkReads(BTreeMap<(Option<IpAddr>, &'static str), Instant>);

impl BulkReads {
    /// Returns whether an event gets a line. Only the repetitions of a bulk read get none.
    fn admit(
        &mut self,
        event: &str,
        client: Option<IpAddr>,
        result: &'static str,
        now: Instant,
    ) -> bool {
        if event == BACKUP {
            self.0.retain(|(reader, _), _| *reader != client);
        } else if event == BULK_READ {
            self.0.retain(|_, at| now < *at + BULK_READS_EVERY);
            if self.0.contains_key(&(client, result)) {
                return false;
            }
            self.0.insert((client, result), now);
        }
        true
    }
}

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
            let mut reads = BULK_READS.lock().unwrap_or_else(PoisonError::into_inner);
            if !reads.admit(event, client, result, clock::monotonic()) {
                return response;
            }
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

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    const NO_USER: &str = "changes nothing, and shows no data of users";

    /// Calls of the admin API that the middleware does not record, each with the reason.
    const EXEMPTIONS: &[(&str, &str)] = &[
        ("GET /healthz", NO_USER),
        ("GET /readyz", NO_USER),
        ("GET /metrics", NO_USER),
        ("GET /admin/openapi.json", NO_USER),
        ("GET /admin/cluster", NO_USER),
        ("GET /admin/nodes", NO_USER),
        ("POST /admin/nodes/plan", NO_USER),
        ("GET /admin/verify", NO_USER),
        ("GET /admin/actors", NO_USER),
        ("GET /admin/actors/find", "changes nothing, and shows only the node of an actor"),
        (
            "GET /admin/where",
            "changes nothing, and shows only where a user is stored and connected",
        ),
        ("GET /admin/usage", "changes nothing, and each `rookery status` asks for it"),
        ("GET /admin/alerts", "changes nothing, and names only the operator's own recipients"),
        ("GET /admin/media/verify", NO_USER),
        ("GET /admin/media/lost", "changes nothing, and names only files that are gone"),
        (
            "POST /admin/nodes/invitations",
            "records `invite_node` itself, with the name of the node",
        ),
    ];

    #[test]
    fn each_admin_call_has_an_event_or_a_reason() {
        let document = crate::node::documents::admin_api();
        let mut described = BTreeSet::new();
        for (path, calls) in document["paths"].as_object().unwrap() {
            let methods = calls.as_object().unwrap().keys();
            described.extend(methods.map(|method| format!("{} {path}", method.to_uppercase())));
        }
        let recorded = EVENTS.iter().filter(|(_, path, _)| path.starts_with("/admin/"));
        let recorded = recorded.map(|(method, path, _)| format!("{method} {path}"));
        let listed =
            recorded.chain(EXEMPTIONS.iter().map(|(call, _)| (*call).to_owned())).collect();
        let differences: Vec<_> = described.symmetric_difference(&listed).collect();
        assert!(differences.is_empty(), "only in the document, or only here: {differences:?}");
    }

    #[test]
    fn bulk_reads_get_a_line_for_each_backup_client_and_result() {
        let (mut reads, now) = (BulkReads(BTreeMap::new()), clock::monotonic());
        let [one, other] = ["10.0.0.1", "10.0.0.2"].map(|ip| ip.parse().ok());
        for (event, client, result, minute, is_recorded) in [
            (BULK_READ, one, "ok", 0, true),
            (BULK_READ, one, "ok", 1, false),
            (BULK_READ, other, "ok", 1, true),
            (BULK_READ, one, "unauthenticated", 1, true),
            (BACKUP, one, "ok", 2, true),
            (BULK_READ, one, "ok", 2, true),
            (BULK_READ, other, "ok", 10, false),
            (BULK_READ, other, "ok", 11, true),
        ] {
            let found = reads.admit(event, client, result, now + Duration::from_mins(minute));
            assert_eq!(found, is_recorded, "{event} of {client:?} in minute {minute}");
        }
    }
}
