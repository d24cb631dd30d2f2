//! Monitoring: alert rules and dashboard use metrics that the nodes have, and each metric has a text.

use std::collections::BTreeSet;
use std::process::Command;

use serde_json::{Value, json};
use testkit::client::socket::Socket;
use testkit::client::web;

use crate::shared;

const ALERTS: &str = include_str!("../../../ops/alerts.yaml");
const DASHBOARD: &str = include_str!("../../../ops/dashboard.json");
const HANDBOOK: &str = include_str!("../../../docs/reference/monitoring.md");

/// Metrics that appear only with `[tls]`, with push notifications, or after a backup.
const OPTIONAL: [&str; 5] = [
    "rookery_certificate_wrong_names",
    "rookery_certificate_end_seconds",
    "rookery_certificate_life_seconds",
    "rookery_backup_age_seconds",
    "rookery_push_oldest_seconds",
];

/// Returns the names of metrics in a text.
fn names(text: &str) -> BTreeSet<&str> {
    let words = text.split(|c: char| !(c.is_ascii_alphanumeric() || c == '_'));
    let words = words.filter(|word| word.starts_with("rookery_") || word.starts_with("process_"));
    words.map(|word| word.trim_end_matches("_bucket")).collect()
}

#[tokio::test]
async fn alerts_and_dashboard_use_existing_metrics_with_descriptions() {
    let cluster = shared().await;
    let (alice, bob) = (cluster.user("alice").await, cluster.user("bob").await);
    let mut socket = Socket::login(&cluster.first_url(), &alice.token, "phone").await;
    let mut recipient = Socket::login(&cluster.first_url(), &bob.token, "phone").await;
    socket.send(&bob.conv(), "c1", "hi").await;
    recipient.event("message").await;
    let to_nobody =
        json!({"to": "u:nobody-with-this-name", "cid": "c2", "kind": "text", "body": "hi"});
    assert_eq!(socket.refused("send", to_nobody).await, "not_found");
    let text = web::get(&format!("{}/metrics", cluster.admin_url("a"))).await.unwrap().text;
    let of = |word: &str| -> BTreeSet<String> {
        let lines = text.lines().filter_map(|line| line.strip_prefix(word)?.split(' ').next());
        lines.map(str::to_owned).collect()
    };
    let (types, helps) = (of("# TYPE "), of("# HELP "));
    assert!(!types.is_empty());
    let silent: Vec<&String> = types.difference(&helps).collect();
    assert!(silent.is_empty(), "metrics without a description: {silent:?}");
    let used = names(ALERTS).into_iter().chain(names(DASHBOARD));
    let unknown: BTreeSet<&str> =
        used.filter(|name| !types.contains(*name) && !OPTIONAL.contains(name)).collect();
    assert!(unknown.is_empty(), "unknown metrics: {unknown:?}");
}

#[test]
fn the_handbook_has_each_alert() {
    let alerts = ALERTS.lines().filter_map(|line| line.trim().strip_prefix("- alert: "));
    let missing: Vec<&str> =
        alerts.filter(|alert| !HANDBOOK.contains(&format!("`{alert}`"))).collect();
    assert!(missing.is_empty(), "missing in docs/reference/monitoring.md: {missing:?}");
    let dashboard: Value = serde_json::from_str(DASHBOARD).unwrap();
    assert!(dashboard["panels"].as_array().unwrap().len() > 10);
}

#[test]
fn prometheus_accepts_the_alerts() {
    let file = concat!(env!("CARGO_MANIFEST_DIR"), "/ops/alerts.yaml");
    match Command::new("promtool").args(["check", "rules", file]).output() {
        Ok(output) => assert!(output.status.success(), "{output:?}"),
        Err(error) => testkit::skip(&format!("promtool of Prometheus is missing ({error})")),
    }
}
