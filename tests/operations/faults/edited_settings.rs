//! Edited settings: one node with another value of any setting loses and mixes up no data.

use std::collections::BTreeSet;
use std::fs;
use std::time::Duration;

use jsonwebtoken::Algorithm;
use testkit::client::signer::Signer;
use testkit::client::traffic::Traffic;
use testkit::cluster::Cluster;
use testkit::cluster::config_edit::edited_copy;
use testkit::cluster::offline_fixture::{Chat, assert_nothing_moved};
use toml::{Table, Value};

use crate::ROOKERY;
use crate::sweep_switch;

/// Name of the node with the edited file.
const ODD: &str = "c";
/// Time that the odd node runs after its start, unless it becomes ready or ends.
const GRACE: Duration = Duration::from_secs(2);

/// Values that differ from those of the other nodes. `node.a` is the section of the node `a`.
const EDITS: &str = r#"
cluster.shards = 32
mailbox.history_days = 0
storage.durability = "memory"
node.c.data = "DIR/other"

cluster.name = "other"
cluster.peers = ["127.0.0.1:SPARE"]
node.c.node_url = "http://127.0.0.1:SPARE"
http.former_urls = ["http://127.0.0.1:SPARE"]
cluster.cookie = "another-cookie-for-tests-only"
cluster.replicas = 1
cluster.level_max = 6
node.a.name = "x"
node.c.zone = "east"
node.a.cluster_dial = "127.0.0.1:LINKS_OF_C"
node.c.listen = "127.0.0.1:SPARE"
node.c.admin_listen = "127.0.0.1:SPARE"
node.c.cluster_listen = "127.0.0.1:SPARE"
node.c.url = "http://127.0.0.1:SPARE"
auth.token_secret = "another-secret-another-secret-another-secret"
auth.old_secrets = ["another-secret-another-secret-another-secret"]
auth.open_registration = false
auth.login = false
auth = { directory = true, all_known = true }
auth = { invite = "users", passkey_domain = "localhost" }
auth.token_days = 1
auth.session_days = 1
auth.issuer = { public_key = "DIR/key.pem", audience = "me" }
auth = { own_tokens = false, issuer = { public_key = "DIR/key.pem", audience = "me" } }
auth.issuer = { jwks = "DIR/keys.json", issuer = "me", audience = "me", user_claim = "name" }
auth.issuer = { public_key = "DIR/key.pem", audience = "me", leeway_s = 600, reload_s = 1 }
auth.issuer = { jwks_url = "http://127.0.0.1:SPARE/", audience = "me", name_claim = "nick", picture_claim = "icon" }
auth.issuer = { issuer = "http://127.0.0.1:SPARE", client_id = "me", client_secret = "x", label = "Me", admit = { invited = true } }
auth.issuer = { public_key = "DIR/key.pem", audience = "me", session_hours = 1, user_name_claims = ["nick"] }
auth.issuer = { public_key = "DIR/key.pem", audience = "me", admit = { everybody = true, invited = true } }
auth.issuer = { public_key = "DIR/key.pem", audience = "me", admit = { mail_domains = ["example.org"], claims = { groups = ["chat"] } } }
admin.name = "Ann"
admin.token = "another-token-for-tests-only"
admin.audit_log = "DIR/audit.jsonl"
mailbox.expiry_days = 1
mailbox.erase_hours = 1
mailbox.entries_max = 16
mailbox.bytes_max_mib = 1
mailbox.stored_max_mib = 64
mailbox.groups_max = 8
limits = { frame_bytes_max = 4096, body_bytes_max = 256 }
limits.heartbeat_ms = 300000
limits.window = 1
limits.connections_max = 1
limits.sockets_per_user_max = 1
limits.sockets_per_second = 1
limits.sockets_burst = 1
limits.strangers_per_address_max = 1
limits.requests_in_flight_max = 1
limits.sends_in_flight_max = 1
limits.frames_per_second = 1
limits = { frames_burst = 1, user_kib_per_second = 16 }
limits.logins_parallel = 1
limits.login_failures_per_minute = 1
limits.login_failures_per_user_per_minute = 1
limits.logins_per_address_per_minute = 1
limits.http_requests_in_flight_max = 1
limits.http_requests_per_second = 1
limits.http_requests_per_address_per_second = 1
limits.http_messages_per_second = 1
limits.http_timeout_s = 1
storage.checkpoint_seconds = 3600
storage = { journal_mib = 8192, free_min_mib = 0 }
storage.memory_budget_mib = 16
storage.unsafe_disk = true
raft.tick_ms = 1000
raft.tick_ms = 5
raft.election_ticks = 1000
raft.heartbeat_ticks = 7
link = { probe_ms = 10, suspect_ms = 20 }
link = { probe_ms = 10000, suspect_ms = 60000 }
link.encrypted = false
http.cors_origins = ["*"]
http.trusted_proxies = []
http.group_link_url = "https://127.0.0.1/#join="
http.chat = true
http.previews = true
http.chat_files = "DIR"
http.demo_accounts = [{ user = "mia", name = "Mia", password = "for everybody" }]
http.idle_timeout_s = 1
push = { web = true, web_hosts = ["push.example.org"], web_contact = "mailto:a@example.org" }
push = { url = "http://127.0.0.1:SPARE", secret = "a-secret-for-tests", push_after = "1h", timeout = "1s" }
node.c.media_listen = "127.0.0.1:SPARE"
node.c.media_url = "https://files.example.org"
node.a.media_dial = "127.0.0.1:LINKS_OF_C"
backup.enabled = false
backup.mib_per_user = 1
backup.keep = false
media.size_max_mib = 1
media.copies = 1
media.user_mib_per_day = 1
media.user_stored_max_mib = 64
media.uploads_per_user = 1
media.transfers_max = 1
media.free_min_mib = 1073741824
media.repair_mib_per_second = 1
media.hot_after = 1
media.edge_mib = 0
media.cdn_url = "http://127.0.0.1:SPARE"
media = { scan_url = "http://127.0.0.1:SPARE", scan_sealed = false }
node.c = { turn_listen = "127.0.0.1:SPARE", turn_address = "127.0.0.1" }
turn = { allowed_peers = [], allocations_max = 1, allocations_per_user = 1, user_mib_per_second = 1 }
turn = { urls = ["turn:127.0.0.1:SPARE"], secret = "a-secret-for-tests", ttl_s = 600 }
tls = { certificate = "DIR/certificate.pem", key = "DIR/key.pem" }
acme = { directory = "https://127.0.0.1:SPARE", contact = "a@example.org", root_certificate = "DIR/key.pem" }
node.c.redirect_listen = "127.0.0.1:SPARE"
media.bucket = { url = "s3://files", key_id = "key", secret = "secret", region = "eu-1", endpoint = "http://127.0.0.1:SPARE", direct = false }
process.lanes = 4
process.drain_timeout_s = 0
process.drain_notice_s = 0
process.log = "error"
process.log_format = "json"
"#;

/// Returns the names of all settings in a table, such as `limits.window`.
fn names(table: &Table, prefix: &str) -> BTreeSet<String> {
    let name = |(key, value): (&String, &Value)| match value {
        Value::Table(inner) if prefix == "node." => names(inner, prefix),
        Value::Table(inner) if key != "claims" => names(inner, &format!("{prefix}{key}.")),
        _ => BTreeSet::from([format!("{prefix}{key}")]),
    };
    table.iter().flat_map(name).collect()
}

#[test]
fn the_edits_contain_every_setting() {
    let edits = EDITS.lines().map(|edit| edit.parse::<Table>().unwrap());
    let edited: BTreeSet<String> = edits.flat_map(|edit| names(&edit, "")).collect();
    let mut section = String::new();
    let mut missing = Vec::new();
    for line in include_str!("../../../cluster.toml").lines() {
        let line = line.strip_prefix('#').unwrap_or(line);
        if let Some(name) = line.strip_prefix('[') {
            section = name.trim_matches(['[', ']']).to_owned();
        } else if let Some((key, _)) = line.split_once(" = ").filter(|_| !line.starts_with(' ')) {
            let name = format!("{section}.{key}");
            missing.extend((!edited.contains(&name)).then_some(name));
        }
    }
    assert!(missing.is_empty(), "add these settings to EDITS: {missing:?}");
}

/// Restarts the odd node with an edited file and then with the right one, while clients chat.
async fn edit_and_restore(chat: &Chat, traffic: &Traffic, edit: &str) {
    let cluster = &chat.cluster;
    traffic.kill9(cluster, ODD).await;
    cluster.start_node_with(ODD, &edited_copy(cluster, edit));
    match cluster.started_or_ended(ODD, GRACE).await {
        Some(status) => {
            eprintln!("{edit}: exit code {:?}", status.code());
            assert!(matches!(status.code(), Some(2 | 3)), "{edit}: {status}");
        }
        None => {
            traffic.goes_on(20).await;
            traffic.kill9(cluster, ODD).await;
        }
    }
    assert_nothing_moved(&cluster.data(ODD), edit);
    cluster.start_node(ODD);
    if edit.contains(".data") {
        // The other directory has replaced this one if both other nodes were complete meanwhile.
        if let Some(status) = cluster.ready_or_ended(ODD).await {
            assert_eq!(status.code(), Some(3), "{edit}");
            fs::remove_dir_all(cluster.data(ODD)).unwrap();
            cluster.start_node(ODD);
        }
    }
    cluster.ready().await;
    traffic.goes_on(20).await;
}

#[tokio::test]
async fn nodes_with_edited_files_lose_no_data() {
    let chat = Chat::start(Cluster::start(ROOKERY.with_product_timers(), 3).await).await;
    let cluster = &chat.cluster;
    let dir = cluster.config_file().parent().unwrap().to_owned();
    let signer = Signer::new("k1", Algorithm::ES256);
    fs::write(dir.join("key.pem"), signer.pem()).unwrap();
    fs::write(dir.join("keys.json"), testkit::client::signer::jwks(&[&signer])).unwrap();
    let port = |url: String| url.rsplit(':').next().unwrap().parse::<u16>().unwrap();
    let (first, last) = (port(cluster.first_url()), port(cluster.url(ODD)));
    let edits = EDITS
        .replace("DIR", dir.to_str().unwrap())
        .replace("SPARE", &(first + 3).to_string())
        .replace("LINKS_OF_C", &(last + 200).to_string());
    let edits = || edits.trim().lines().filter(|edit| !edit.is_empty());
    let (carol, dave) = (cluster.user("carol").await, cluster.user("dave").await);
    let traffic = Traffic::start(&carol, &cluster.urls(), &dave, &cluster.urls());
    traffic.goes_on(20).await;
    for edit in
        sweep_switch::values(edits().take(4).collect::<Vec<_>>(), edits().collect::<Vec<_>>())
    {
        edit_and_restore(&chat, &traffic, edit).await;
    }
    traffic.finish().await;
    chat.serves_all().await;
}
