//! People: requests and events about the presence and the profiles of users.

use std::time::Duration;

use hyper::Method;
use serde_json::{Value, json};
use tokio::time::Instant;

use super::socket::{Over, Socket};
use super::web::{self, Answer};
use crate::cluster::{Cluster, User};

/// Returns the presence of a user who has never connected or is hidden.
pub fn unseen(user: &User) -> Value {
    json!({"user": user.name, "online": false, "last_seen_ms": null})
}

pub async fn http(
    cluster: &Cluster,
    node: &str,
    by: &User,
    (method, path): (Method, &str),
    body: Option<&Value>,
) -> Answer {
    let url = format!("{}{path}", cluster.url(node));
    web::call(method, &url, Some(&by.token), body).await.expect("an answer")
}

pub async fn get(cluster: &Cluster, node: &str, by: &User, path: &str) -> Answer {
    http(cluster, node, by, (Method::GET, path), None).await
}

pub async fn seen(cluster: &Cluster, node: &str, by: &User, user: &User) -> Value {
    let answer = get(cluster, node, by, &format!("/v1/users/{}/presence", user.name)).await;
    assert_eq!(answer.status, 200, "{answer:?}");
    answer.body
}

/// Requests the presence of a user over HTTP.
pub async fn asked(cluster: &Cluster, node: &str, by: &User, user: &str) -> Answer {
    let url = format!("{}/v1/users/{user}/presence", cluster.url(node));
    web::call(Method::GET, &url, Some(&by.token), None).await.expect("an answer")
}

/// Subscribes to the presence of a user and returns the current state.
pub async fn watch(socket: &mut Socket, user: &User) -> Value {
    let ok = socket.request("watch", json!({"users": [user.name]})).await.expect("an answer");
    let rows = ok["presence"].as_array().expect("rows");
    assert_eq!(rows.len(), 1, "{ok}");
    assert_eq!(rows[0]["user"], user.name);
    rows[0].clone()
}

/// Returns the next presence event, which must be about this user.
pub async fn presence(socket: &mut Socket, user: &User) -> Value {
    let event = socket.event("presence").await;
    assert!(event.get("n").is_none(), "presence events have no entry number: {event}");
    assert_eq!(event["d"]["user"], user.name);
    event["d"].clone()
}

/// Returns the content of all events with this name that arrive within this time.
pub async fn heard(socket: &mut Socket, ev: &str, within: Duration) -> Vec<Value> {
    let (until, mut events) = (Instant::now() + within, Vec::new());
    loop {
        match socket.try_event(until.saturating_duration_since(Instant::now())).await {
            Ok(event) if event["ev"] == ev => events.push(event["d"].clone()),
            Ok(_) => {}
            Err(Over::Silent) => return events,
            Err(over) => panic!("the socket is gone: {over:?}"),
        }
    }
}
