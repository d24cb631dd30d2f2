//! Reports: a flood of one account's reports displaces no report of another.

use hyper::Method;
use serde_json::json;
use testkit::client::web;
use testkit::cluster::User;

use super::kit::Scene;

#[tokio::test]
async fn a_flood_of_reports_fills_only_the_share_of_its_sender() {
    let scene = Scene::start(1, "").await;
    let url = format!("{}/v1/reports", scene.cluster.first_url());
    let report = async |by: &User, number: u32| {
        let messages = json!([{"from": scene.bob.name, "text": "x".repeat(60_000)}]);
        let (cid, conv) = (format!("r{number}"), scene.bob.conv());
        let body = json!({"cid": cid, "conv": conv, "reason": "spam", "messages": messages});
        web::call(Method::POST, &url, Some(&by.token), Some(&body)).await.unwrap()
    };
    assert_eq!(report(&scene.ann, 0).await.status, 201);
    let flood = async {
        for number in 0..8 {
            assert_eq!(report(&scene.greedy, number).await.status, 201);
        }
        report(&scene.greedy, 8).await
    };
    let refusal = scene.beside_ordinary_users(flood).await;
    assert_eq!((refusal.status, &refusal.body["limit"]), (413, &json!("reports")));
    assert_eq!(scene.refusals("reports").await, 1);
    assert_eq!(report(&scene.greedy, 7).await.status, 201, "a retry needs no room");
    assert_eq!(report(&scene.ann, 1).await.status, 201);

    let closed = scene.cluster.run(&["reports", "close", "--all-from", &scene.greedy.name]);
    assert_eq!(closed.0, Some(0), "{}", closed.1);
    let (_, open) = scene.cluster.run(&["reports", "--json"]);
    let is_of_ann: Vec<bool> = open.lines().map(|line| line.contains(&scene.ann.name)).collect();
    assert_eq!(is_of_ann, [true, true], "{open}");
}
