//! Tests: token renewal and password changes.

use std::time::Duration;

use actors::clock;
use actors::ids::{Timestamp, UserId};
use jsonwebtoken::Algorithm;
use serde_json::{Value, json};
use testkit::client::signer::{Signer, jwks};

use super::{FakeBackend, Reply, SECRET, Stage, account, message, stage, stage_with};
use crate::auth::Tokens;
use crate::config::{self, Config};

const DAY: Duration = Duration::from_secs(86_400);

fn alice() -> UserId {
    UserId::parse("alice").unwrap()
}

async fn change(stage: &Stage, token: &str, old: &str, new: &str) -> Reply {
    stage.post_as(token, "/v1/password", json!({"old": old, "new": new}).to_string()).await
}

async fn registered(stage: &Stage) -> String {
    let reply = stage.post("/v1/register", account("bob", "correct horse")).await;
    reply.body["token"].as_str().unwrap().to_owned()
}

#[tokio::test]
async fn a_valid_token_is_exchanged_for_a_new_one() {
    let stage = stage();
    let reply = stage.post("/v1/token", "").await;
    assert_eq!((reply.status, &reply.body["user"]), (200, &json!("alice")), "{}", reply.body);
    assert_eq!(reply.headers["cache-control"], "no-store");
    let tokens = Tokens::new(SECRET, "dev");
    let (old, new) = (stage.token.as_str(), reply.body["token"].as_str().unwrap());
    let (old, new) = (tokens.verify(old).unwrap(), tokens.verify(new).unwrap());
    assert!(new.expires_at > old.expires_at, "{new:?}");
    assert_eq!((new.by, &new.user), (old.by, &old.user), "issuer and user are unchanged");
    assert_eq!(reply.body["expires_at"], new.expires_at.0);
    stage.post_as("nonsense", "/v1/token", "").await.refuses(
        401,
        "unauthenticated",
        "not issued for this cluster",
    );
}

#[tokio::test]
async fn renewal_does_not_extend_the_session() {
    let stage = stage_with(FakeBackend::default(), |config| config.auth.session = 2 * DAY);
    let tokens = Tokens::new(SECRET, "dev");
    let ago =
        |span: Duration| Timestamp(clock::wall().0 - u64::try_from(span.as_millis()).unwrap());
    let yesterday = tokens.issue_at(&alice(), 30 * DAY, ago(DAY)).unwrap().token;
    let reply = stage.post_as(&yesterday, "/v1/token", "").await;
    let left = tokens.verify(reply.body["token"].as_str().unwrap()).unwrap().expires_at;
    assert!(left <= clock::wall().after(DAY), "one of the two days has passed");
    let before = tokens.issue_at(&alice(), 30 * DAY, ago(3 * DAY)).unwrap().token;
    let reply = stage.post_as(&before, "/v1/token", "").await;
    reply.refuses(401, "unauthenticated", "log in again");
    let reply = stage.post("/v1/register", account("bob", "correct horse")).await;
    let fresh = tokens.verify(reply.body["token"].as_str().unwrap()).unwrap().expires_at;
    assert!(fresh <= clock::wall().after(2 * DAY), "the first token ends with the session");
}

#[tokio::test]
async fn a_password_change_needs_the_current_password() {
    let stage = stage();
    let token = registered(&stage).await;
    let reply = change(&stage, &token, "correct horse", "battery staple").await;
    assert_eq!((reply.status, reply.body), (204, Value::String(String::new())));
    let reply = stage.post("/v1/login", account("bob", "correct horse")).await;
    reply.refuses(401, "unauthenticated", "wrong");
    let reply = stage.post("/v1/login", account("bob", "battery staple")).await;
    assert_eq!(reply.status, 200);
    assert_eq!(stage.post_as(&token, "/v1/token", "").await.status, 200, "tokens stay valid");
}

#[tokio::test]
async fn a_password_change_with_a_wrong_password_is_refused() {
    let stage = stage_with(FakeBackend::default(), |c| c.limits.login_failures_per_minute = 2);
    let token = registered(&stage).await;
    let reply = change(&stage, &token, "wrong horse!", "battery staple").await;
    assert_eq!(reply.refuses(403, "forbidden", "`old`").body["field"], "old");
    // Wrong passwords count together with those of the login.
    let reply = stage.post("/v1/login", account("bob", "wrong horse!")).await;
    reply.refuses(401, "unauthenticated", "wrong");
    let reply = change(&stage, &token, "wrong horse!", "battery staple").await;
    reply.refuses(429, "rate_limited", "wrong passwords");
    assert!(reply.headers.contains_key("retry-after"));
    // Alice has no password.
    let reply = change(&stage, &stage.token, "correct horse", "battery staple").await;
    reply.refuses(403, "forbidden", "`old`");
    let reply = change(&stage, "nonsense", "correct horse", "battery staple").await;
    reply.refuses(401, "unauthenticated", "not issued for this cluster");
}

#[tokio::test]
async fn wrong_passwords_of_strangers_do_not_lock_out_the_owner() {
    let stage = stage_with(FakeBackend::default(), |c| c.limits.login_failures_per_minute = 2);
    registered(&stage).await;
    let login = async |password: &str| stage.post("/v1/login", account("bob", password)).await;
    for _ in 0..2 {
        login("wrong horse!").await.refuses(401, "unauthenticated", "wrong");
    }
    for _ in 0..10 {
        let reply = login("wrong horse!").await;
        reply.refuses(429, "rate_limited", "wrong passwords");
    }
    assert_eq!(login("correct horse").await.status, 200);
}

#[tokio::test]
async fn a_token_opens_the_login_when_strangers_have_used_up_all_limits() {
    let stage = stage_with(FakeBackend::default(), |c| {
        c.limits.login_failures_per_minute = 2;
        c.limits.login_failures_per_user_per_minute = 2;
    });
    let token = registered(&stage).await;
    let login = async |token: &str, password: &str| {
        stage.post_as(token, "/v1/login", account("bob", password)).await
    };
    for _ in 0..2 {
        login("nonsense", "wrong horse!").await.refuses(401, "unauthenticated", "wrong");
    }
    for _ in 0..2 {
        login("nonsense", "wrong horse!").await.refuses(429, "rate_limited", "wrong passwords");
    }
    // The token of the stage belongs to alice.
    for other in ["nonsense", &stage.token] {
        login(other, "correct horse").await.refuses(429, "rate_limited", "wrong passwords");
    }
    for _ in 0..3 {
        assert_eq!(login(&token, "correct horse").await.status, 200);
    }
    assert_eq!(change(&stage, &token, "correct horse", "battery staple").await.status, 204);
    // The owner of a token can guess no faster than others.
    for _ in 0..2 {
        login(&token, "wrong horse!").await.refuses(429, "rate_limited", "wrong passwords");
    }
    login(&token, "battery staple").await.refuses(429, "rate_limited", "wrong passwords");
}

#[tokio::test]
async fn a_token_of_an_operator_sets_a_password_without_the_old_one() {
    let stage = stage();
    let own = registered(&stage).await;
    let tokens = Tokens::new(SECRET, "dev");
    let by_operator = |name: &str| {
        tokens.issue_by_operator(&UserId::parse(name).unwrap(), 30 * DAY).unwrap().token
    };
    let set = async |token: &str, body: Value| {
        stage.post_as(token, "/v1/password", body.to_string()).await
    };
    let new = |password: &str| json!({"new": password});
    let reply = set(&own, new("battery staple")).await;
    assert_eq!(reply.refuses(400, "bad_request", "missing").body["field"], "old");
    let bob = by_operator("bob");
    assert_eq!(set(&bob, new("battery staple")).await.status, 204);
    assert_eq!(set(&bob, json!({"old": null, "new": "staple battery"})).await.status, 204);
    let login = async |user: &str, password: &str| {
        stage.post("/v1/login", account(user, password)).await.status
    };
    assert_eq!(login("bob", "staple battery").await, 200);
    assert_eq!(login("bob", "correct horse").await, 401);
    // The account of carol is new: registration can be closed.
    assert_eq!(set(&by_operator("carol"), new("correct horse")).await.status, 204);
    assert_eq!(login("carol", "correct horse").await, 200);
    // A renewed token is a usual one, and a day later the operator's own token is, too.
    let renewed = stage.post_as(&bob, "/v1/token", "").await;
    let renewed = renewed.body["token"].as_str().unwrap().to_owned();
    set(&renewed, new("battery staple")).await.refuses(400, "bad_request", "missing");
    let yesterday = Timestamp(clock::wall().0 - 86_400_000);
    let tokens = Tokens::new(SECRET, "dev").with_clock(move || yesterday);
    let bob = tokens.issue_by_operator(&UserId::parse("bob").unwrap(), 30 * DAY).unwrap().token;
    set(&bob, new("battery staple")).await.refuses(400, "bad_request", "missing");
    assert_eq!(change(&stage, &bob, "staple battery", "battery staple").await.status, 204);
}

#[tokio::test]
async fn errors_name_the_wrong_field_of_a_password_change() {
    let stage = stage();
    let token = registered(&stage).await;
    let check = async |body: Value, field: &str, says: &str| {
        let reply = stage.post_as(&token, "/v1/password", body.to_string()).await;
        assert_eq!(reply.refuses(400, "bad_request", says).body["field"], field);
    };
    check(json!({"new": "battery staple"}), "old", "is missing").await;
    check(json!({"old": "correct horse"}), "new", "is missing").await;
    check(json!({"old": "correct horse", "new": "1234567"}), "new", "8 characters").await;
    check(json!({"old": "correct horse", "new": "x".repeat(257)}), "new", "8 characters").await;
    check(json!({"old": "x".repeat(257), "new": "battery staple"}), "old", "8 characters").await;
    check(json!({"old": 5, "new": "battery staple"}), "old", "must be a string").await;
}

/// Creates an API with an external issuer that has this key. The key file is in `dir`.
fn beside(signer: &Signer, dir: &tempfile::TempDir) -> Stage {
    let path = dir.path().join("jwks.json");
    std::fs::write(&path, jwks(&[signer])).unwrap();
    stage_with(FakeBackend::default(), |config: &mut Config| {
        config.auth.issuer = Some(config::Issuer {
            public_key: None,
            jwks: Some(path.clone()),
            issuer: None,
            audience: Some("chat".to_owned()),
            leeway: Duration::ZERO,
            jwks_url: None,
            user_claim: "sub".to_owned(),
            name_claim: "name".to_owned(),
            picture_claim: "picture".to_owned(),
            reload: None,
            client_id: None,
            client_secret: None,
            label: None,
            session: Duration::from_secs(86_400),
            user_name_claims: None,
            admit: None,
        });
    })
}

#[tokio::test]
async fn a_user_of_the_external_issuer_gets_a_mailbox_once() {
    let (signer, dir) = (Signer::new("k", Algorithm::EdDSA), tempfile::tempdir().unwrap());
    let stage = beside(&signer, &dir);
    let exp = clock::wall().after(DAY).0 / 1_000;
    let token = signer.sign(&json!({"sub": "carol", "aud": "chat", "exp": exp}));
    for _ in 0..3 {
        let reply = stage.post_as(&token, "/v1/messages", message().to_string()).await;
        assert_eq!(reply.status, 201, "{}", reply.body);
    }
    assert_eq!(stage.backend.sent.lock().unwrap()[0].from.as_str(), "carol");
    assert_eq!(stage.send(message()).await.status, 201);
    let accounts: Vec<_> = stage.backend.accounts.lock().unwrap().keys().cloned().collect();
    assert_eq!(accounts, [UserId::parse("carol").unwrap()], "only for carol");
    // A user of the issuer has no password.
    let login = stage.post("/v1/login", account("carol", "correct horse")).await;
    login.refuses(401, "unauthenticated", "wrong");
    let tokens = Tokens::new(SECRET, "dev");
    let by_operator = tokens.issue_by_operator(&UserId::parse("carol").unwrap(), DAY).unwrap();
    let body = json!({"new": "correct horse"}).to_string();
    let reply = stage.post_as(&by_operator.token, "/v1/password", body).await;
    reply.refuses(403, "forbidden", "token issuer");
    let unfit = signer.sign(&json!({"sub": "carol", "aud": "mail", "exp": exp}));
    let reply = stage.post_as(&unfit, "/v1/messages", message().to_string()).await;
    reply.refuses(401, "unauthenticated", "`aud`");
}

#[tokio::test]
async fn a_token_of_the_external_issuer_is_not_renewed() {
    let (signer, dir) = (Signer::new("k", Algorithm::EdDSA), tempfile::tempdir().unwrap());
    let stage = beside(&signer, &dir);
    let exp = clock::wall().after(DAY).0 / 1_000;
    let token = signer.sign(&json!({"sub": "carol", "aud": "chat", "exp": exp}));
    let reply = stage.post_as(&token, "/v1/token", "").await;
    reply.refuses(403, "forbidden", "get a new one there");
}
