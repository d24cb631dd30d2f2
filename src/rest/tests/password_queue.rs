//! Tests: a burst of password checks delays neither other addresses nor other requests.

use std::net::SocketAddr;

use axum::body::Body;
use axum::http::{Request, header};
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use tokio::task::unconstrained;

use super::{FakeBackend, Stage, account, message, stage_with};
use crate::http::Peer;

fn stage(requests_max: u32) -> Stage {
    stage_with(FakeBackend::default(), |config| {
        config.limits.logins_parallel = 1;
        config.limits.http_requests_in_flight_max = requests_max;
    })
}

/// Returns the last byte of the address, and the status of the answer.
async fn login(stage: &Stage, (number, host): (usize, u8)) -> (u8, u16) {
    let mut request = Request::post("/v1/login")
        .header(header::CONTENT_TYPE, "application/json")
        .body(Body::from(account(&format!("user{number}"), "wrong horse!")))
        .unwrap();
    request.extensions_mut().insert(Peer(SocketAddr::from(([192, 0, 2, host], 9))));
    (host, stage.ask_of(stage.router.clone(), request).await.status)
}

#[tokio::test]
async fn a_login_passes_the_bursts_of_other_addresses() {
    let stage = stage(1_024);
    let hosts = [[1; 60], [2; 60]].concat().into_iter().chain([3]);
    let mut logins: FuturesUnordered<_> = hosts.enumerate().map(|it| login(&stage, it)).collect();
    let mut checked_before = 0;
    loop {
        // With tokio's budget, the logins would begin in another order.
        match unconstrained(logins.next()).await.unwrap() {
            (3, status) => break assert_eq!(status, 401),
            (_, status) => checked_before += usize::from(status == 401),
        }
    }
    assert!(checked_before < 25, "{checked_before}");
}

#[tokio::test]
async fn waiting_logins_leave_request_slots_for_messages() {
    let stage = stage(8);
    let logins = (1..=8).enumerate().map(|it| login(&stage, it));
    let logins = futures_util::future::join_all(logins);
    let (_, sent) = unconstrained(async { tokio::join!(logins, stage.send(message())) }).await;
    assert_eq!(sent.status, 201, "{}", sent.body);
}
