//! Promise: single sign-on admits only the provider's users, each to one account of their own.
//!
//! The provider here gives any answer that a test wants. The browser tests have a real one.

use std::collections::{BTreeMap, BTreeSet};

use actors::clock;
use axum::http::{HeaderMap, StatusCode};
use axum::routing::{get, post};
use axum::{Json, Router};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use futures_util::future::join_all;
use hyper::Method;
use jsonwebtoken::Algorithm;
use serde_json::{Value, json};
use testkit::client::signer::{Signer, jwks};
use testkit::client::socket::Socket;
use testkit::client::web::{self, Answer};
use testkit::cluster::config_edit::edited_copy;
use testkit::cluster::{Cluster, commands};
use testkit::deadline::eventually;
use tokio::net::TcpListener;

use crate::ROOKERY;

const BACK: &str = "http://127.0.0.1/chat/";
const CLIENT_SECRET: &str = "a secret & more";

/// One node and its provider.
struct Company {
    cluster: Cluster,
    issuer: String,
    signer: Signer,
}

fn fields(form: &str) -> BTreeMap<String, String> {
    form_urlencoded::parse(form.as_bytes()).into_owned().collect()
}

/// Token endpoint. A valid code is the JSON text of its answer. The code `slow` finds an expired secret.
async fn token_endpoint(form: String) -> (StatusCode, Json<Value>) {
    let form = fields(&form);
    assert_eq!((&*form["client_id"], &*form["client_secret"]), ("chat", CLIENT_SECRET));
    if form["code"] == "slow" {
        tokio::time::sleep(std::time::Duration::from_secs(6)).await;
        let reason = format!("The secret {CLIENT_SECRET} has expired.");
        return (
            StatusCode::UNAUTHORIZED,
            Json(json!({"error": "invalid_client", "error_description": reason})),
        );
    }
    match serde_json::from_str(&form["code"]) {
        Ok(answer) => (StatusCode::OK, Json(answer)),
        Err(_) => (StatusCode::BAD_REQUEST, Json(json!({"error": "invalid_grant"}))),
    }
}

/// UserInfo endpoint. The access token is the JSON text of the answer. `"down"` is an outage.
async fn user_info(headers: HeaderMap) -> (StatusCode, String) {
    let answer = headers["authorization"].to_str().unwrap().replace("Bearer ", "");
    (if answer == "\"down\"" { StatusCode::BAD_GATEWAY } else { StatusCode::OK }, answer)
}

impl Company {
    /// Starts the provider, and the node with an edited configuration.
    async fn start(edit: &str) -> Self {
        let signer = Signer::new("k1", Algorithm::ES256);
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let issuer = format!("http://{}", listener.local_addr().unwrap());
        let document = Json(json!({
            "issuer": issuer, "authorization_endpoint": format!("{issuer}/login?tenant=7"),
            "token_endpoint": format!("{issuer}/token"), "jwks_uri": format!("{issuer}/keys"),
            "userinfo_endpoint": format!("{issuer}/me"),
            "token_endpoint_auth_methods_supported": ["client_secret_post"],
        }));
        let routes = Router::new()
            .route("/.well-known/openid-configuration", get(document))
            .route("/keys", get(jwks(&[&signer])))
            .route("/token", post(token_endpoint))
            .route("/me", get(user_info));
        tokio::spawn(async move { axum::serve(listener, routes).await.unwrap() });
        let settings = format!(
            "[auth.issuer]\nissuer = '{issuer}'\nclient_id = 'chat'\nclient_secret = '{CLIENT_SECRET}'\n\
             admit.everybody = true"
        );
        let company = Self { cluster: Cluster::prepared(ROOKERY, 1, &settings), issuer, signer };
        company.run(edit).await;
        company
    }

    async fn run(&self, edit: &str) {
        self.cluster.start_node_with("a", &edited_copy(&self.cluster, edit));
        self.cluster.ready().await;
    }

    async fn restart(&self, edit: &str) {
        self.cluster.terminate("a").await;
        self.run(edit).await;
    }

    async fn post(&self, step: &str, body: Value) -> Answer {
        web::post(&format!("{}/v1/sso/{step}", self.cluster.first_url()), &body).await.unwrap()
    }

    async fn call(&self, method: Method, path: &str, token: &str) -> Answer {
        let url = format!("{}{path}", self.cluster.first_url());
        web::call(method, &url, Some(token), None).await.unwrap()
    }

    /// Returns a token of the provider. `claims` replace the usual ones.
    fn sign(&self, claims: &Value, nonce: &str) -> String {
        let end = clock::wall().0 / 1_000 + 600;
        let mut all = json!({"iss": self.issuer, "aud": "chat", "exp": end, "nonce": nonce});
        all.as_object_mut().unwrap().extend(claims.as_object().unwrap().clone());
        self.signer.sign(&all)
    }

    /// Logs in with these claims of the ID token and of the UserInfo endpoint.
    async fn log_in(&self, claims: Value, details: Value) -> Answer {
        self.log_in_invited(claims, details, None).await
    }

    async fn log_in_invited(
        &self,
        claims: Value,
        details: Value,
        invitation: Option<&str>,
    ) -> Answer {
        let flow = self.post("start", json!({"redirect_uri": BACK})).await.body;
        let query = fields(flow["url"].as_str().unwrap().split_once('?').unwrap().1);
        assert_eq!((&*query["tenant"], &json!(query["state"])), ("7", &flow["state"]));
        let id_token = self.sign(&claims, &query["nonce"]);
        let code = json!({"id_token": id_token, "access_token": details.to_string()}).to_string();
        let body = json!({"code": code, "verifier": flow["verifier"], "redirect_uri": BACK, "invitation": invitation});
        self.post("code", body).await
    }

    async fn user(&self, claims: Value) -> String {
        text(&self.log_in(claims, Value::Null).await, "user")
    }

    async fn bearer_user(&self, claims: Value) -> String {
        text(&self.call(Method::GET, "/v1/profile", &self.sign(&claims, "")).await, "user")
    }
}

fn text(answer: &Answer, field: &str) -> String {
    answer.body[field].as_str().unwrap_or_else(|| panic!("{answer:?}")).to_owned()
}

fn named(subject: &str, name: &str) -> Value {
    json!({"sub": subject, "preferred_username": name})
}

#[tokio::test]
async fn readable_names_never_change_and_take_over_no_account() {
    let company = Company::start("auth.issuer.user_name_claims = []").await;
    let derived = company.bearer_user(named("00uOld", "olga")).await;
    assert!(derived.starts_with("00uold-"), "{derived}");
    assert_eq!(company.bearer_user(named("4711", "otto")).await, "4711");

    company.restart("auth.login = true").await;
    assert_eq!(company.user(named("00uOld", "olga")).await, derived);
    assert_eq!(company.user(named("4711", "otto")).await, "4711");
    assert_eq!(company.user(named("s1", "Eve")).await, "eve");
    assert_eq!(company.bearer_user(named("s2", "eve")).await, "eve2");
    let mut third = named("s3", "eve");
    third["email"] = json!("Eve.Miller@example.org");
    assert_eq!(company.user(third).await, "eve.miller");
    assert!(company.user(json!({"sub": "eve"})).await.starts_with("eve-"));
    let url = company.cluster.first_url();
    web::register(&url, "ann").await;
    assert_eq!(company.user(named("s4", "ann")).await, "ann2");
    let bot = company.cluster.user_without_account("bot");
    Socket::login(&url, &bot.token, "server").await.leave().await;
    assert_eq!(company.user(named("s5", &bot.name)).await, format!("{}2", bot.name));

    let one_user = (0..4).map(|n| company.user(named("s6", &format!("kim-{n}"))));
    assert_eq!(BTreeSet::from_iter(join_all(one_user).await).len(), 1);
    let one_name = (0..4).map(|n| company.user(named(&format!("t{n}"), "lee")));
    assert_eq!(BTreeSet::from_iter(join_all(one_name).await).len(), 4);

    assert_eq!(company.log_in(json!({"sub": "s7"}), json!("down")).await.status, 503);
    assert_eq!(company.log_in(json!({"sub": "s7"}), named("s7", "mia")).await.body["user"], "mia");
    assert_eq!(company.log_in(json!({"sub": "s8"}), named("s7", "max")).await.body["user"], "s8");

    company.restart("auth.login = true").await;
    assert_eq!(company.user(named("s1", "evelyn")).await, "eve");
    assert_eq!(company.user(named("s2", "ann")).await, "eve2");
    assert_eq!(company.bearer_user(json!({"sub": "s7"})).await, "mia");

    company.user(json!({"sub": "4711", "name": "Otto Lenz"})).await;
    let otto = company.sign(&json!({"sub": "4711"}), "");
    assert_eq!(company.call(Method::GET, "/v1/profile", &otto).await.body["name"], "Otto Lenz");
    let unverified = json!({"sub": "s1", "email": "boss@example.org", "email_verified": false});
    company.user(unverified).await;
    let search = format!("{}/admin/users?q=example.org", company.cluster.admin_url("a"));
    let found = web::call(Method::GET, &search, Some(&company.cluster.admin_token()), None).await;
    let found = found.unwrap().body["users"].clone();
    assert_eq!((&found[0]["user"], &found[1]), (&json!("eve.miller"), &Value::Null));
}

#[tokio::test]
async fn an_unverified_mail_address_identifies_nobody() {
    let company = Company::start("auth.issuer.user_claim = 'email'").await;
    assert_eq!(company.user(json!({"sub": "s1", "email": "ann@example.org"})).await, "ann");
    let other = json!({"sub": "s2", "email": "ann@example.org"});
    let refused = company.log_in(other, json!({"sub": "s2", "email_verified": false})).await;
    assert_eq!(refused.status, 500, "{refused:?}");
}

#[tokio::test]
async fn a_login_is_for_one_device_and_one_day_also_without_own_tokens() {
    let closed = "auth = { own_tokens = false, login = false, open_registration = false }";
    let company = Company::start(closed).await;
    let ticket = text(&company.log_in(named("s1", "eve"), Value::Null).await, "ticket");
    let redeem = |ticket: &str, device: &str| {
        company.post("token", json!({"ticket": ticket, "device": device}))
    };
    let first = redeem(&ticket, "laptop").await;
    assert_eq!(redeem(&ticket, "laptop").await.status, 200, "the answer can be lost");
    assert_eq!(redeem(&ticket, "phone").await.status, 401);
    let mut token = text(&first, "token");
    assert_eq!(redeem(&token, "laptop").await.status, 401, "a token is no ticket");
    for other in [&ticket, &company.cluster.user_without_account("bot").token] {
        assert_eq!(company.call(Method::GET, "/v1/profile", other).await.status, 401);
    }

    let claims = URL_SAFE_NO_PAD.decode(ticket.split('.').nth(1).unwrap()).unwrap();
    let since = serde_json::from_slice::<Value>(&claims).unwrap()["iat"].as_u64().unwrap();
    assert_eq!(first.body["expires_at"], (since + 86_400) * 1_000);
    for _ in 0..2 {
        let renewed = company.call(Method::POST, "/v1/token", &token).await;
        assert_eq!(renewed.body["expires_at"], first.body["expires_at"]);
        token = text(&renewed, "token");
    }
    Socket::login(&company.cluster.first_url(), &token, "laptop").await.leave().await;
    assert_eq!(company.call(Method::POST, "/v1/logout", &token).await.status, 204);
    assert_eq!(redeem(&ticket, "laptop").await.status, 401);

    let admin = company.cluster.admin_token();
    for (method, path, status) in [(Method::POST, "/lock", 403), (Method::DELETE, "", 410)] {
        let url = format!("{}/admin/users/eve{path}", company.cluster.admin_url("a"));
        assert_eq!(web::call(method, &url, Some(&admin), None).await.unwrap().status, 204);
        assert_eq!(company.log_in(named("s1", "eva"), Value::Null).await.status, status);
    }
}

#[tokio::test]
async fn wrong_codes_and_id_tokens_are_refused_logged_and_limited() {
    let mut company = Company::start("limits.logins_per_address_per_minute = 1").await;
    for (claim, value, status, cause) in [
        ("nonce", json!("another"), 401, "another nonce"),
        ("nonce", Value::Null, 401, "another nonce"),
        ("aud", json!("wiki"), 500, "but auth.issuer.client_id is"),
        ("azp", json!("shop"), 500, "shop"),
        ("iss", json!("another"), 500, "but auth.issuer.issuer is"),
        ("exp", json!(1), 500, "it has expired"),
    ] {
        let answer = company.log_in(json!({"sub": "s1", claim: value}), Value::Null).await;
        assert_eq!(answer.status, status, "{claim}: {answer:?}");
        eventually(cause, || async { company.cluster.log("a").contains(cause).then_some(()) })
            .await;
    }
    company.signer = Signer::new("k1", Algorithm::ES256);
    assert_eq!(company.log_in(named("s1", "eve"), Value::Null).await.status, 500);

    let url = format!("{}/v1/sso/code", company.cluster.first_url());
    let guess = json!({"code": "guessed-code", "verifier": "v".repeat(43), "redirect_uri": BACK});
    let from = [("x-forwarded-for", "192.0.2.7")];
    let guesses = (0..8).map(|_| web::call_with(Method::POST, &url, None, Some(&guess), &from));
    let statuses = join_all(guesses).await.into_iter().map(|answer| answer.unwrap().status);
    assert_eq!(BTreeSet::from_iter(statuses), [401, 429].into());
    for (field, value) in [("code", ""), ("verifier", "short"), ("redirect_uri", "/chat/")] {
        let mut wrong = guess.clone();
        wrong[field] = json!(value);
        let answer = company.post("code", wrong).await;
        assert_eq!((answer.status, &answer.body["field"]), (400, &json!(field)));
    }
    let log = company.cluster.log("a");
    assert!([CLIENT_SECRET, "guessed-code", "eyJ"].iter().all(|it| !log.contains(it)), "{log}");
}

#[tokio::test]
async fn only_chosen_people_get_an_account_and_earlier_ones_keep_theirs() {
    let company = Company::start("auth.open_registration = false").await;
    assert_eq!(company.user(named("s0", "early")).await, "early");

    let rule = "{ everybody = false, invited = true, mail_domains = ['corp.test'], \
                claims = { groups = ['chat'] } }";
    company.restart(&format!("auth.open_registration = false\nauth.issuer.admit = {rule}")).await;
    assert_eq!(company.user(named("s0", "early")).await, "early");
    let mail =
        |is_verified| json!({"sub": "s1", "email": "ann@corp.test", "email_verified": is_verified});
    let other_address = json!({"sub": "s1", "email": "ann@home.test", "email_verified": true});
    for (claims, details) in [
        (named("s1", "ann"), Value::Null),
        (json!({"sub": "s1"}), Value::Null),
        (mail(Value::Bool(false)), Value::Null),
        (json!({"sub": "s1", "email": "ann@corp.test"}), other_address),
        (json!({"sub": "s1", "email_verified": true}), mail(Value::Bool(false))),
    ] {
        let answer = company.log_in(claims.clone(), details).await;
        assert_eq!((answer.status, &answer.body["field"]), (403, &json!("invitation")), "{claims}");
        let direct = company.call(Method::GET, "/v1/profile", &company.sign(&claims, "")).await;
        assert_eq!(direct.status, 401, "{direct:?}");
    }
    assert_eq!(company.user(mail(Value::Bool(true))).await, "ann");
    assert_eq!(company.log_in(named("s2", "bob"), json!("down")).await.status, 503);
    assert_eq!(company.log_in(named("s0", "early"), json!("down")).await.status, 200);
    let groups = json!({"sub": "s2", "groups": ["wiki", "chat"]});
    assert_eq!(text(&company.log_in(named("s2", "bob"), groups).await, "user"), "bob");

    let secret =
        commands::done(&company.cluster, &["invite"]).await["secret"].as_str().unwrap().to_owned();
    let invited = |claims| company.log_in_invited(claims, Value::Null, Some(&secret));
    assert_eq!(text(&invited(named("s0", "early")).await, "user"), "early");
    let racers = join_all((3..9).map(|n| invited(named(&format!("s{n}"), "guest")))).await;
    let mut statuses: Vec<_> = racers.iter().map(|answer| answer.status).collect();
    statuses.sort_unstable();
    assert_eq!(statuses, [200, 403, 403, 403, 403, 403], "{racers:?}");
    let listed = commands::done(&company.cluster, &["invite", "--list"]).await;
    assert_eq!(listed["used_by"], json!(["guest"]));
    let wrong = company.log_in_invited(named("s0", "early"), Value::Null, Some("wrong")).await;
    assert_eq!(text(&wrong, "user"), "early");
}

#[tokio::test]
async fn a_slow_provider_is_awaited_and_its_reason_is_logged() {
    let company = Company::start("").await;
    let body = json!({"code": "slow", "verifier": "v".repeat(43), "redirect_uri": BACK});
    assert_eq!(company.post("code", body).await.status, 500);
    let reason = "invalid_client: The secret … has expired.";
    eventually(reason, || async { company.cluster.log("a").contains(reason).then_some(()) }).await;
}

#[tokio::test]
async fn a_login_is_as_fresh_as_the_provider_says() {
    let company = Company::start("").await;
    let now = clock::wall().0 / 1_000;
    for (claims, minutes) in [
        (json!({"sub": "s1"}), 8..=10),
        (json!({"sub": "s1", "auth_time": now + 9_000}), 8..=10),
        (json!({"sub": "s1", "auth_time": now - 300}), 3..=5),
        (json!({"sub": "s1", "auth_time": now - 900}), 0..=0),
    ] {
        let ticket = text(&company.log_in(claims.clone(), Value::Null).await, "ticket");
        let answer = company.post("token", json!({"ticket": ticket})).await;
        assert!(answer.body["expires_at"].as_u64().unwrap() <= clock::wall().0 + 600_000);
        let ways = company.call(Method::GET, "/v1/passkeys", &text(&answer, "token")).await;
        let fresh = ways.body["fresh_ms"].as_u64().unwrap().div_ceil(60_000);
        assert!(minutes.contains(&fresh), "{claims}: {fresh}");
    }
}

#[tokio::test]
async fn the_log_names_the_claim_that_has_refused_a_user() {
    let rule = "[auth.issuer.admit]\neverybody = false\nmail_domains = ['corp.test']\n\
                claims.realm_access.roles = ['chat']";
    let company = Company::start(rule).await;
    let claims = |role: &str| json!({"sub": role, "email": "e@corp.test", "realm_access": {"roles": [role]}});
    assert_eq!(company.log_in(claims("chat"), Value::Null).await.status, 200);
    assert_eq!(company.log_in(claims("wiki"), Value::Null).await.status, 403);
    let cause = r#"`email_verified` is missing; claim `realm_access.roles` is ["wiki"], not chat"#;
    eventually("the log has the cause", async || {
        company.cluster.log("a").contains(cause).then_some(())
    })
    .await;
}
