//! Operator's page: one node reports the figures of all nodes, and the missing parts of the cluster.

use serde_json::json;
use testkit::client::socket::Socket;
use testkit::client::web;
use testkit::cluster::Cluster;
use testkit::deadline::eventually;

use crate::ROOKERY;

#[tokio::test]
async fn one_node_reports_the_figures_of_all_and_the_missing_parts() {
    let cluster = Cluster::start(ROOKERY, 3).await;
    let page = web::get(&format!("{}/", cluster.admin_url("a"))).await.unwrap();
    assert_eq!(page.status, 200);
    assert!(page.text.contains("operator/app.js"), "{}", page.text);
    assert!(page.headers.contains_key("content-security-policy"));

    let (ann, bob) = (cluster.user("ann").await, cluster.user("bob").await);
    let mut phone = Socket::login(&cluster.url("b"), &ann.token, "phone").await;
    for count in 0..5 {
        phone.send(&bob.conv(), &format!("c{count}"), "hi").await;
    }
    let unknown = json!({"to": "u:nobody", "cid": "c9", "kind": "text", "body": "hi"});
    phone.request("send", unknown).await.expect_err("no such user");
    let mut laptop = Socket::login(&cluster.url("c"), &bob.token, "laptop").await;
    for _ in 0..5 {
        laptop.event("message").await;
    }
    let expected = [
        ("b", "rookery_messages_accepted_total", 5.0),
        ("b", "rookery_messages_refused_total{code=\"not_found\"}", 1.0),
        ("b", "rookery_send_seconds_bucket{le=\"+Inf\"}", 5.0),
        ("c", "rookery_messages_delivered_total", 5.0),
    ];
    for (node, metric, value) in expected {
        let metrics = web::get(&format!("{}/metrics", cluster.admin_url(node))).await.unwrap().text;
        assert!(metrics.contains(&format!("{metric} {value}\n")), "{metric}: {metrics}");
        eventually("node a should report the same figure", || async {
            let view = cluster.view("a").await;
            let nodes = view["nodes"].as_array()?;
            let node = nodes.iter().find(|known| known["name"] == node)?;
            (node["metrics"]["values"][metric].as_f64() == Some(value)).then_some(())
        })
        .await;
    }

    let is_complete = || async { cluster.view("a").await["missing"].is_null().then_some(()) };
    eventually("the cluster should be complete", is_complete).await;
    cluster.kill9("c");
    let missing = eventually("node a should report the dead node", || async {
        let view = cluster.view("a").await;
        let missing = view["missing"].as_array()?.clone();
        let is_known = missing.iter().all(|missing| missing["since"].is_u64());
        // Until the other nodes lead all shards, leaders are missing, too.
        (is_known && missing.len() == 1).then(|| missing[0].clone())
    })
    .await;
    assert_eq!((&missing["part"], &missing["nodes"]), (&json!("replicas"), &json!(["c"])));
    assert!(missing["action"].as_str().unwrap().starts_with("start node c"), "{missing}");
    cluster.start_node("c");
    eventually("the cluster should be complete again", is_complete).await;
}
