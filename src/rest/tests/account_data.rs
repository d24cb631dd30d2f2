//! Tests: exports that are read slowly, and token renewal of deleted accounts.

use actors::message::Refusal;
use axum::body::Body;
use axum::http::{Request, header};
use tower::Service;

use super::{FakeBackend, stage, stage_with};

#[tokio::test]
async fn an_unread_export_takes_no_request_slot() {
    let stage = stage_with(FakeBackend::default(), |c| c.limits.http_requests_in_flight_max = 1);
    let bearer = format!("Bearer {}", stage.token);
    let request = Request::get("/v1/export").header(header::AUTHORIZATION, bearer);
    let copy = stage.router.clone().call(request.body(Body::empty()).unwrap()).await.unwrap();
    assert_eq!(copy.status(), 200);
    assert_eq!(stage.post("/v1/token", "").await.status, 200);
    let second = stage.get("/v1/export", &stage.token).await;
    second.refuses(429, "rate_limited", "in progress");
    assert!(second.headers.contains_key(header::RETRY_AFTER));
    drop(copy);
    assert_eq!(stage.get("/v1/export", &stage.token).await.status, 200);
}

#[tokio::test]
async fn a_deleted_user_gets_no_new_token() {
    let played = FakeBackend { asks: Err(Refusal::Gone), ..FakeBackend::default() };
    let stage = stage_with(played, |_| {});
    stage.post("/v1/token", "").await.refuses(410, "gone", "account was deleted");
}

#[tokio::test]
async fn a_user_without_a_mailbox_can_renew_a_token() {
    let played = FakeBackend { asks: Err(Refusal::NotFound), ..FakeBackend::default() };
    assert_eq!(stage_with(played, |_| {}).post("/v1/token", "").await.status, 200);
    assert_eq!(stage().post("/v1/token", "").await.status, 200);
}
