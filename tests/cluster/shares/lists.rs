//! Lists of an account: each has a limit, which its refusal and the metric name.

use hyper::Method;
use serde_json::json;
use testkit::client::socket::Socket;
use testkit::client::web;
use testkit::cluster::config_edit::edited_copy;
use testkit::cluster::{Cluster, User};

use super::kit::Scene;
use crate::program_under_test::ROOKERY;

#[tokio::test]
async fn devices_and_invitations_are_limited_for_each_account() {
    let cluster = Cluster::prepared(ROOKERY, 1, "");
    cluster.start_node_with("a", &edited_copy(&cluster, "auth.invite = 'users'"));
    cluster.ready().await;
    let scene = Scene::on(cluster).await;
    let (url, greedy) = (scene.cluster.first_url(), &scene.greedy);
    let invite = async |user: &User| {
        let url = format!("{url}/v1/invitations");
        web::call(Method::POST, &url, Some(&user.token), Some(&json!({}))).await.unwrap()
    };
    let work = async {
        for number in 0..8 {
            Socket::login(&url, &greedy.token, &format!("d{number}")).await.leave().await;
        }
        let ninth = json!({"token": greedy.token, "device": "ninth"});
        let refused = Socket::connect(&url).await.request("auth", ninth).await.unwrap_err();
        assert_eq!(refused["limit"], "devices", "{refused}");
        for _ in 0..10 {
            assert_eq!(invite(greedy).await.status, 201);
        }
        assert_eq!(invite(greedy).await.body["limit"], "invitations");
    };
    scene.beside_ordinary_users(work).await;
    assert_eq!(invite(&scene.ann).await.status, 201);
    assert_eq!((scene.refusals("devices").await, scene.refusals("invitations").await), (1, 1));
}
