//! Tests: calls of operators about accounts.

use actors::message::Refusal;
use axum::Router;
use axum::body::Body;
use axum::http::{Request, header};
use serde_json::{Value, json};

use super::{Reply, Stage, account, stage, stage_with};
use crate::admin::account_calls;
use crate::rest::tests::FakeBackend;

async fn call(stage: &Stage, method: &str, path: &str, body: impl Into<Body>) -> Reply {
    let routes: Router =
        crate::api::finish(account_calls().split_for_parts().0.with_state(stage.rest.clone()));
    let request = Request::builder().method(method).uri(path);
    let request = request.header(header::CONTENT_TYPE, "application/json").body(body.into());
    stage.ask_of(routes, request.unwrap()).await
}

#[tokio::test]
async fn an_operator_adds_accounts_and_lists_them_in_pages() {
    let stage = stage_with(FakeBackend::default(), |config| config.auth.open_registration = false);
    for name in ["carol", "ann", "bob"] {
        let body = account(name, "correct horse");
        assert_eq!(call(&stage, "POST", "/admin/users", body).await.status, 201);
    }
    let again = call(&stage, "POST", "/admin/users", account("ann", "another horse")).await;
    again.refuses(409, "conflict", "user ann exists");
    let names = |page: &Reply| -> Vec<Value> {
        page.body["users"].as_array().unwrap().iter().map(|user| user["user"].clone()).collect()
    };
    let first = call(&stage, "GET", "/admin/users?limit=2", Body::empty()).await;
    assert_eq!(
        (names(&first), &first.body["next"]),
        (vec![json!("ann"), json!("bob")], &json!("bob"))
    );
    let last = call(&stage, "GET", "/admin/users?limit=2&after=bob", Body::empty()).await;
    assert_eq!((names(&last), &last.body["next"]), (vec![json!("carol")], &Value::Null));
}

#[tokio::test]
async fn wrong_accounts_are_refused() {
    let stage = stage();
    for (name, password, says) in [
        ("Ann", "correct horse", "`user` must be"),
        ("..", "correct horse", "reserved"),
        ("ann", "short", "at least 8 characters"),
    ] {
        let refused = call(&stage, "POST", "/admin/users", account(name, password)).await;
        refused.refuses(400, "bad_request", says);
    }
    let new = json!({"password": "another horse"}).to_string();
    let unknown = call(&stage, "PUT", "/admin/users/eve/password", new).await;
    unknown.refuses(404, "not_found", "no such user: eve");
    let limit = call(&stage, "GET", "/admin/users?limit=x", Body::empty()).await;
    assert_eq!(limit.status, 400);
}

#[tokio::test]
async fn a_device_can_be_removed_only_once() {
    for refusal in [Refusal::NotFound, Refusal::AlreadyRemoved] {
        let stage =
            stage_with(FakeBackend { asks: Err(refusal), ..FakeBackend::default() }, |_| {});
        let again = call(&stage, "DELETE", "/admin/users/ann/devices/tv", Body::empty()).await;
        let problem = again.refuses(404, "not_found", "the user ann has no such device");
        assert_eq!(problem.body["field"], "device");
    }
}
