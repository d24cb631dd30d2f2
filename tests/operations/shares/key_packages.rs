//! Key packages: no account uses up those of another one, or floods its own key directory.

use futures_util::future::join_all;
use hyper::Method;
use serde_json::{Value, json};
use testkit::client::key_directory::{call, publish};

use super::kit::Scene;

/// Requests of the greedy account at the same time.
const AT_ONCE: usize = 4;

/// Repeats a request of the greedy account until it reaches the limit.
async fn exhaust(scene: &Scene, limit: &str, method: Method, path: &str, body: Option<Value>) {
    let url = scene.cluster.first_url();
    let until_refused = async || loop {
        let answer = call(&url, method.clone(), path, &scene.greedy, body.clone()).await;
        if answer.status >= 300 {
            return answer.body;
        }
    };
    let flood = join_all((0..AT_ONCE).map(|_| until_refused()));
    for refusal in scene.beside_ordinary_users(flood).await {
        assert_eq!((&refusal["code"], &refusal["limit"]), (&json!("rate_limited"), &json!(limit)));
    }
    assert_eq!(scene.refusals(limit).await, AT_ONCE as u64);
}

#[tokio::test]
async fn a_greedy_account_leaves_key_packages_and_uploads_to_others() {
    let scene = Scene::start(1, "[limits]\nhttp_requests_per_second = 10000").await;
    let (url, Scene { greedy, ann, bob, .. }) = (scene.cluster.first_url(), &scene);
    let single = ["MQ==", "Mg==", "Mw==", "NA==", "NQ==", "Ng==", "Nw==", "OA=="];
    publish(&url, ann, &single).await;
    let of_ann = format!("/v1/users/{}/keys", ann.name);
    let unknown = (1..256).map(|n| format!("unknown-{n}"));
    let batch = json!({"users": unknown.chain([ann.name.clone()]).collect::<Vec<_>>()});
    exhaust(&scene, "key_requests", Method::POST, "/v1/keys", Some(batch)).await;
    // Single requests share the limit, of which less than one batch is left.
    let single_request = || call(&url, Method::POST, &of_ann, greedy, None);
    let mut rounds = 0..100;
    while join_all((0..16).map(|_| single_request())).await.iter().all(|it| it.status == 200) {
        assert!(rounds.next().is_some(), "batches and single requests have separate limits");
    }
    let taken = call(&url, Method::POST, &of_ann, bob, None).await;
    assert_eq!(taken.body["keys"][0]["package"], single[5]);

    publish(&url, greedy, &[]).await;
    let upload = json!({"single": single, "last": "A".repeat(5_460)});
    exhaust(&scene, "key_uploads", Method::PUT, "/v1/devices/phone/keys", Some(upload)).await;
    let chain = format!("/v1/users/{}/devices", greedy.name);
    let entry =
        json!({"entry": call(&url, Method::GET, &chain, bob, None).await.body["entries"][0]});
    exhaust(&scene, "chain_entries", Method::POST, "/v1/devices", Some(entry)).await;
    publish(&url, bob, &single).await;
}
