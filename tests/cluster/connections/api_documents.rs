//! Promise: the API documents are correct. Sends each example of the OpenAPI and the AsyncAPI
//! document to a cluster, and checks each answer against the document. `web` and `socket` check the
//! answers of all other tests in the same way.

use std::collections::BTreeSet;

use hyper::Method;
use serde_json::{Value, json};
use testkit::client::schema_check::examples_of;
use testkit::client::socket::Socket;
use testkit::client::web::{self, Answer, call, call_with};
use testkit::cluster::config_edit::edited;
use testkit::cluster::{Cluster, User};

use crate::ROOKERY;

/// Message id in the examples. The tests replace it by the id of a message that exists.
const MID: &str = "01ARZ3NDEKTSV4RRFFQ69G5FAV";

/// Secret of a group's link in the examples. The tests replace it by one that exists.
const SECRET: &str = "XEQFQBPNY8S2KN2NMB33Y75M3Q9ZK2V7T0C4W8XJ6RAB1DNE";

/// Calls that other calls depend on. The remaining calls follow in the order of their paths.
const FIRST: &[&str] = &[
    "POST /v1/register",
    "POST /v1/logout",
    "POST /v1/login",
    "POST /v1/token",
    "POST /v1/groups",
    "POST /v1/messages",
    "POST /v1/groups/{group}/members",
    "PUT /v1/groups/{group}/members/{user}",
    "POST /v1/groups/{group}/link",
    "POST /v1/groups/preview",
    "POST /v1/groups/join",
];
/// Calls that make other calls impossible.
const LAST: &[&str] = &[
    "DELETE /v1/groups/{group}/members/{user}",
    "POST /v1/groups/{group}/leave",
    "DELETE /v1/blocked/{user}",
    "POST /v1/password",
    "DELETE /v1/account",
];
/// WebSocket requests that other requests depend on.
const OPS_FIRST: &[&str] = &["auth", "send", "group.create", "group.link"];
/// WebSocket requests that make other requests impossible.
const OPS_LAST: &[&str] = &["unblock", "group.remove", "group.leave", "device.remove"];

/// Test of one call.
struct Walk<'a> {
    url: String,
    token: String,
    mid: String,
    secret: String,
    call: String,
    method: Method,
    path: &'a str,
    operation: &'a Value,
}

/// Sort key of a call: first those in `first`, last those in `last`.
fn place(name: &str, first: &[&str], last: &[&str]) -> usize {
    let at = |list: &[&str]| list.iter().position(|one| *one == name);
    at(first).or_else(|| at(last).map(|at| 1_000 + at)).unwrap_or(100)
}

impl Walk<'_> {
    /// Returns the URL with the examples of all path parameters and of the required query
    /// parameters.
    fn target(&self) -> String {
        let (mut path, mut query) = (self.path.to_owned(), Vec::new());
        for parameter in self.operation["parameters"].as_array().into_iter().flatten() {
            let name = parameter["name"].as_str().unwrap();
            let example = parameter["example"].as_str().unwrap_or_default().replace(MID, &self.mid);
            match parameter["in"].as_str() {
                Some("path") => path = path.replace(&format!("{{{name}}}"), &example),
                Some("query") if parameter["required"] == true => {
                    query.push(format!("{name}={example}"))
                }
                _ => {}
            }
        }
        let query = if query.is_empty() { String::new() } else { format!("?{}", query.join("&")) };
        format!("{}{path}{query}", self.url)
    }

    async fn ask(
        &self,
        token: Option<&str>,
        body: Option<&Value>,
        more: &[(&str, &str)],
    ) -> Answer {
        call_with(self.method.clone(), &self.target(), token, body, more).await.unwrap()
    }

    /// Sends each example of the call and returns the answers.
    async fn examples(&self) -> Vec<Answer> {
        let mut answers = Vec::new();
        for example in examples_of(self.operation) {
            let text = example.map(|example| {
                example.to_string().replace(MID, &self.mid).replace(SECRET, &self.secret)
            });
            let body = text.map(|text| serde_json::from_str(&text).unwrap());
            answers.push(self.ask(Some(&self.token), body.as_ref(), &[]).await);
        }
        answers
    }

    /// Sends wrong requests of all kinds that apply to every call, and checks the refusals.
    async fn refusals(&self) {
        let body = json!({});
        let has_body = self.operation.get("requestBody").is_some();
        if self.operation.get("security").is_none() {
            let answer = self.ask(None, has_body.then_some(&body), &[]).await;
            assert_eq!((answer.status, &answer.body["code"]), (401, &json!("unauthenticated")));
            assert!(answer.headers.contains_key("www-authenticate"), "{}", self.call);
        }
        if has_body {
            let token = Some(self.token.as_str());
            let large = json!({"more": "x".repeat(270_000)});
            // Only the profile has no required field: an empty object reads the profile.
            let empty = if self.call == "PATCH /v1/profile" { 200 } else { 400 };
            let mut wrong =
                vec![(Some(json!([])), 400), (Some(large), 413), (Some(body), empty), (None, 415)];
            if ["POST /v1/logout", "POST /v1/groups/{group}/link"].contains(&&*self.call) {
                // The body is optional.
                wrong.truncate(2);
            }
            for (body, status) in wrong {
                let answer = self.ask(token, body.as_ref(), &[]).await;
                assert_eq!(answer.status, status, "{}: {}", self.call, answer.text);
            }
        }
        let answer = call(Method::TRACE, &self.target(), None, None).await.unwrap();
        let problem =
            answer.headers.get("content-type").is_some_and(|k| k == "application/problem+json");
        assert_eq!((answer.status, problem), (405, true), "{}", self.call);
        let allowed = answer.headers["allow"].to_str().unwrap();
        assert!(allowed.contains(self.method.as_str()), "{}: {allowed}", self.call);
    }
}

/// Returns every call of the document with name, method, path and operation, in an order in which
/// all can succeed.
fn calls(document: &Value) -> Vec<(String, Method, &str, &Value)> {
    let mut calls = Vec::new();
    for (path, item) in document["paths"].as_object().unwrap() {
        // The tests of the media service send the calls on its own port.
        let own = item.as_object().unwrap().iter().filter(|(_, call)| call["servers"].is_null());
        // No example has a valid secret or signature. The tests in `accounts` send these.
        let own = own.filter(|(_, call)| {
            !matches!(
                call["tags"][0].as_str(),
                Some("bots" | "invitations" | "passkeys" | "recovery")
            )
        });
        // This call ends the walk's login, and needs a fresh one. The tests of thefts send it.
        for (method, operation) in own.filter(|_| path != "/v1/account/stolen") {
            let method: Method = method.to_uppercase().parse().unwrap();
            calls.push((format!("{method} {path}"), method, path.as_str(), operation));
        }
    }
    calls.sort_by_key(|(call, ..)| place(call, FIRST, LAST));
    for known in FIRST.iter().chain(LAST) {
        assert!(
            calls.iter().any(|(call, ..)| call == known),
            "{known} is not in the document: update FIRST or LAST"
        );
    }
    calls
}

/// Starts a cluster of one node with the users of the examples. Returns the URL and bob's token,
/// too.
async fn stage() -> (Cluster, String, String) {
    let settings = "[limits]\nhttp_requests_per_second = 10000\n\
                    [turn]\nurls = [\"turn:127.0.0.1:3478\"]\nsecret = \"a-secret-for-tests\"";
    let cluster = Cluster::prepared(ROOKERY, 1, settings);
    std::fs::write(cluster.config_file(), edited(&cluster, "auth.directory = true")).unwrap();
    cluster.start_all();
    cluster.ready().await;
    let url = cluster.first_url();
    let bob = web::register(&url, "bob").await;
    web::register(&url, "carol").await;
    (cluster, url, bob)
}

#[tokio::test]
async fn every_http_call_answers_as_the_openapi_document_says() {
    let (cluster, url, _) = stage().await;
    let document = web::get(&format!("{url}/v1/openapi.json")).await.unwrap().body;
    let default = |url: &str| json!({"default": url}).to_string();
    let expected = rookery::node::client_api().to_string();
    let expected =
        expected.replace(&default("http://127.0.0.1:8380"), &default(&cluster.media_url("a")));
    assert_eq!(document.to_string(), expected);
    let (mut token, mut mid, mut secret) = (String::new(), MID.to_owned(), String::new());
    for (call, method, path, operation) in calls(&document) {
        let walk = Walk {
            url: url.clone(),
            token: token.clone(),
            mid: mid.clone(),
            secret: secret.clone(),
            call,
            method,
            path,
            operation,
        };
        if walk.path == "/v1/socket" {
            let answer = walk.ask(None, None, &[]).await;
            assert_eq!((answer.status, &answer.body["code"]), (426, &json!("bad_request")));
            continue;
        }
        if !token.is_empty() {
            walk.refusals().await;
        }
        if ["/v1/sso/", "/v1/push/test", "/v1/previews"].iter().any(|it| walk.path.starts_with(it))
        {
            // These calls need other servers. Their own tests check the other answers.
            assert_eq!(walk.examples().await[0].status, 404, "{}", walk.call);
            continue;
        }
        if walk.path == "/v1/devices/{device}" {
            Socket::login(&url, &token, "tablet").await.leave().await;
        }
        let mut seen = BTreeSet::new();
        for answer in walk.examples().await {
            let (status, call) = (answer.status, &walk.call);
            assert!(
                (200..400).contains(&status),
                "{call}: the example is refused: {}\nIf the call only succeeds before or after other calls, add it to \
                 FIRST or LAST of tests/cluster/connections/api_documents.rs.",
                answer.text
            );
            seen.insert(status.to_string());
            let text = |field: &str| answer.body[field].as_str().map(str::to_owned);
            token = text("token").unwrap_or(token);
            secret = text("secret").unwrap_or(secret);
            mid = text("mid").filter(|_| walk.method == Method::POST).unwrap_or(mid);
            if let Some(tag) = answer.headers.get("etag") {
                let again =
                    walk.ask(Some(&token), None, &[("if-none-match", tag.to_str().unwrap())]).await;
                // The credentials for the relay change each second.
                let is_renewed =
                    walk.path == "/v1/turn" && again.status == 200 && again.text != answer.text;
                let is_same = (again.status, again.text.as_str()) == (304, "");
                assert!(is_same || is_renewed, "{call}: {} {}", again.status, again.text);
            }
        }
        let promised =
            operation["responses"].as_object().unwrap().keys().filter(|s| s.starts_with('2'));
        let unseen: Vec<&String> = promised.filter(|status| !seen.contains(*status)).collect();
        assert!(unseen.is_empty(), "{}: no example is answered with {unseen:?}", walk.call);
    }
}

#[tokio::test]
async fn the_documentation_pages_are_served_completely() {
    let (_cluster, url, _) = stage().await;
    let page = web::get(&format!("{url}/v1/docs")).await.unwrap();
    assert!(page.text.contains("swagger-ui"), "{}", page.text);
    assert!(page.text.contains("href=\"docs/protocol\""), "{}", page.text);
    let protocol = web::get(&format!("{url}/v1/docs/protocol")).await.unwrap();
    assert!(protocol.text.contains("<h2 id="), "{}", protocol.text);
    for (part, kind) in
        [("swagger-ui.css", "text/css"), ("swagger-ui-bundle.js", "text/javascript")]
    {
        let answer = web::get(&format!("{url}/v1/docs/{part}")).await.unwrap();
        assert_eq!((answer.status, answer.headers["content-type"].to_str().unwrap()), (200, kind));
        assert!(!answer.headers.contains_key("content-encoding"), "{part} is compressed");
        assert!(answer.text.len() > 100_000, "{}", answer.text.len());
    }
    let moved = web::get(&format!("{url}/v1/docs/")).await.unwrap();
    assert_eq!((moved.status, moved.headers["location"].to_str().unwrap()), (308, "../docs"));
}

#[tokio::test]
async fn every_websocket_request_is_answered_as_the_asyncapi_document_says() {
    let (_cluster, url, bob) = stage().await;
    let mut document = web::get(&format!("{url}/v1/asyncapi.json")).await.unwrap().body;
    let mut expected = rookery::gateway::asyncapi();
    let (served, _) = (document["servers"].take(), expected["servers"].take());
    assert_eq!(document, expected);
    for (_, server) in served.as_object().unwrap() {
        assert_eq!(format!("http://{}", server["host"].as_str().unwrap()), url);
    }
    let token = web::register(&url, "alice").await;
    let mut bob = Socket::login(&url, &bob, "phone").await;
    bob.send("u:alice", "b-1", "hello").await;
    Socket::login(&url, &token, "tablet").await.leave().await;

    let operations = document["operations"].as_object().unwrap();
    let mut ops: Vec<&String> = operations
        .iter()
        .filter(|(_, op)| op["action"] == "receive")
        .map(|(name, _)| name)
        .collect();
    ops.sort_by_key(|op| place(op, OPS_FIRST, OPS_LAST));
    let mut alice = Socket::connect(&url).await;
    let mut secret = Value::Null;
    let mut mid = Value::Null;
    for op in ops {
        let examples = document["components"]["messages"][op]["examples"].as_array().unwrap();
        for example in examples.iter().map(|example| &example["payload"]) {
            assert_eq!(example["op"], **op);
            let mut d = example["d"].clone();
            if op == "auth" {
                d["token"] = token.clone().into();
            } else if op == "group.join" {
                d["secret"] = secret.clone();
            }
            if op == "erase" {
                d["mid"] = mid.clone();
            }
            // `Socket` checks each answer against the document.
            let ok = alice.request(op, d).await.unwrap_or_else(|err| {
                panic!(
                    "the example of `{op}` is refused: {err}\nIf the request only succeeds before or after others, add \
                     it to OPS_FIRST or OPS_LAST of tests/cluster/connections/api_documents.rs."
                )
            });
            if op == "group.link" {
                secret = ok["secret"].clone();
            } else if op == "send" {
                mid = ok["mid"].clone();
            }
        }
    }
}

/// Reads events until each of these has arrived.
async fn hears(socket: &mut Socket, events: &[&str]) {
    let mut missing: BTreeSet<&str> = events.iter().copied().collect();
    while !missing.is_empty() {
        let event = socket.next_event().await;
        missing.remove(event["ev"].as_str().unwrap());
    }
}

#[tokio::test]
async fn every_websocket_event_is_sent_as_the_asyncapi_document_says() {
    let (cluster, url, _) = stage().await;
    let (alice, bob) = (cluster.user("alice").await, cluster.user("bob").await);
    let mut phone = Socket::connect(&url).await;
    let mut heard = BTreeSet::from(["hello"]);
    phone.auth(&alice.token, "phone", None).await;
    let mut hear = async |phone: &mut Socket, events: &[&'static str]| {
        hears(phone, events).await;
        heard.extend(events);
    };
    hear(&mut phone, &["caught_up"]).await;
    phone.tell("ping", json!({})).await;
    hear(&mut phone, &["pong"]).await;
    phone.request("watch", json!({"users": [bob.name], "profiles": true})).await.unwrap();
    hear(&mut phone, &["profile"]).await;
    let mut other = Socket::login(&url, &bob.token, "phone").await;
    hear(&mut phone, &["presence"]).await;
    other.request("typing", json!({"to": alice.conv(), "on": true})).await.unwrap();
    hear(&mut phone, &["typing"]).await;
    other.request("signal", json!({"to": alice.conv(), "body": "offer"})).await.unwrap();
    hear(&mut phone, &["signal"]).await;
    other.send(&alice.conv(), "b-1", "hi").await;
    hear(&mut phone, &["message"]).await;
    answered(&url, &alice, &mut phone, &bob, &mut other).await;
    hear(&mut phone, &["changed", "sent", "receipt", "read", "group"]).await;
    other.send(&alice.conv(), "b-2", "bye").await;
    phone.request("read", json!({"conv": bob.conv(), "seq": 2})).await.unwrap();
    hear(&mut phone, &["none"]).await;
    let mid = phone.send(&bob.conv(), "a-2", "oops").await["mid"].clone();
    phone.request("erase", json!({"conv": bob.conv(), "mid": mid})).await.unwrap();
    hear(&mut phone, &["erased"]).await;
    tokio::join!(hear(&mut phone, &["goaway"]), cluster.terminate("a"));

    let document = rookery::gateway::asyncapi();
    let events = document["components"]["messages"].as_object().unwrap().keys();
    // `expired` comes after 30 days, and `nodes` with a change of the cluster. The tests of
    // `gateway::wire` cover both.
    let events = events.filter_map(|name| name.strip_prefix("ev."));
    let events = events.filter(|event| !["expired", "nodes"].contains(event));
    let silent: Vec<&str> = events.filter(|event| !heard.contains(event)).collect();
    assert!(silent.is_empty(), "extend this test by the events {silent:?}");
}

/// Sends a message and creates a group as alice on another device, and reads the message as bob.
async fn answered(url: &str, alice: &User, phone: &mut Socket, bob: &User, other: &mut Socket) {
    let mut tablet = Socket::login(url, &alice.token, "tablet").await;
    let seq = tablet.send(&bob.conv(), "a-1", "hello yourself").await["seq"].clone();
    other.event("message").await;
    other.request("read", json!({"conv": alice.conv(), "seq": seq})).await.unwrap();
    tablet.request("read", json!({"conv": bob.conv(), "seq": 1})).await.unwrap();
    let d = json!({"title": "Us", "members": [bob.name], "cid": "us"});
    phone.request("group.create", d).await.unwrap();
}
