//! Group access: announcement groups, and links by which users join without an admin.

use hyper::Method;
use serde_json::{Value, json};
use testkit::client::socket::Socket;
use testkit::client::web;
use testkit::cluster::{Cluster, User};
use testkit::deadline::eventually;

use crate::{ROOKERY, shared};

async fn login(cluster: &Cluster, node: &str, user: &User) -> Socket {
    Socket::login(&cluster.url(node), &user.token, "phone").await
}

async fn create(socket: &mut Socket, members: &[&str]) -> String {
    let d = json!({"title": "News", "members": members, "cid": "make"});
    let made = socket.request("group.create", d).await.unwrap();
    made["group"].as_str().unwrap().to_owned()
}

/// Returns the next change of a group.
async fn change(socket: &mut Socket) -> Value {
    socket.event("group").await["d"].take()
}

async fn http(
    cluster: &Cluster,
    method: Method,
    path: &str,
    by: &User,
    body: Option<Value>,
) -> web::Answer {
    let url = format!("{}{path}", cluster.url("b"));
    web::call(method, &url, Some(&by.token), body.as_ref()).await.unwrap()
}

#[tokio::test]
async fn members_of_an_announcement_group_can_only_react() {
    let cluster = &shared().await;
    let (ann, bob) = (cluster.user("ann").await, cluster.user("bob").await);
    let (mut a, mut b) = (login(cluster, "a", &ann).await, login(cluster, "b", &bob).await);
    let group = create(&mut a, &[&bob.name]).await;
    let conv = format!("g:{group}");
    assert_eq!(change(&mut b).await["change"], "created");
    let post = json!({"group": group, "post": "admins"});
    assert_eq!(b.refused("group.update", post.clone()).await, "forbidden");
    a.request("group.update", post).await.unwrap();
    let updated = change(&mut b).await;
    assert_eq!((&updated["change"], &updated["post"]), (&json!("updated"), &json!("admins")));
    let send = |cid: &str, kind: &str| json!({"to": conv, "cid": cid, "kind": kind, "body": "!"});
    let refused = b.request("send", send("b1", "text")).await.unwrap_err();
    assert_eq!((&refused["code"], &refused["retry"]), (&json!("forbidden"), &json!(false)));
    assert!(refused["message"].as_str().unwrap().contains("only admins can post"), "{refused}");
    b.request("send", send("b2", ".reaction")).await.unwrap();
    a.request("send", send("a1", "text")).await.unwrap();
    let info = b.request("group.info", json!({"group": group})).await.unwrap();
    assert_eq!((&info["post"], &info["link"]), (&json!("admins"), &json!(false)));
    // The same over HTTP.
    let answer = http(cluster, Method::POST, "/v1/messages", &bob, Some(send("b3", "text"))).await;
    assert_eq!((answer.status, &answer.body["code"]), (403, &json!("forbidden")));
    let path = format!("/v1/groups/{group}");
    let all = Some(json!({"post": "all"}));
    assert_eq!(http(cluster, Method::PATCH, &path, &ann, all).await.status, 200);
    assert_eq!(http(cluster, Method::GET, &path, &bob, None).await.body["post"], "all");
    b.request("send", send("b4", "text")).await.unwrap();
}

#[tokio::test]
async fn users_join_by_a_link_while_no_admin_is_online() {
    let cluster = &shared().await;
    let (ann, bob) = (cluster.user("ann").await, cluster.user("bob").await);
    let (cat, dan) = (cluster.user("cat").await, cluster.user("dan").await);
    let (mut a, mut b) = (login(cluster, "a", &ann).await, login(cluster, "b", &bob).await);
    let group = create(&mut a, &[&bob.name]).await;
    change(&mut b).await;
    let on = |on: bool| json!({"group": group, "on": on});
    assert_eq!(b.refused("group.link", on(true)).await, "forbidden");
    let first = a.request("group.link", on(true)).await.unwrap();
    let link = a.request("group.link", on(true)).await.unwrap();
    assert!(link["secret"].is_string() && link["secret"] != first["secret"]);
    assert!(link.get("url").is_none(), "no address is configured");
    a.leave().await;
    for _ in 0..2 {
        let updated = change(&mut b).await;
        assert_eq!((&updated["change"], &updated["link"]), (&json!("updated"), &json!(true)));
    }

    let mut c = login(cluster, "c", &cat).await;
    let join = |link: &Value| json!({"secret": link["secret"]});
    assert_eq!(c.refused("group.join", join(&first)).await, "not_found", "the link was replaced");
    assert_eq!(c.refused("group.join", json!({"secret": "guess"})).await, "not_found");
    for _ in 0..2 {
        let joined = c.request("group.join", join(&link)).await.unwrap();
        assert_eq!(joined, json!({"group": group}));
    }
    for socket in [&mut b, &mut c] {
        let added = change(socket).await;
        assert_eq!((&added["change"], &added["by"]), (&json!("added"), &json!(cat.name)));
        assert_eq!(added["users"], json!([cat.name]));
    }
    c.send(&format!("g:{group}"), "c1", "hello").await;
    assert_eq!(b.event("message").await["d"]["body"], "hello");

    // The link does not let a removed user in again.
    let members = format!("/v1/groups/{group}/members/{}", cat.name);
    assert_eq!(http(cluster, Method::DELETE, &members, &ann, None).await.status, 200);
    assert_eq!(c.refused("group.join", join(&link)).await, "forbidden");

    // The same over HTTP.
    let path = format!("/v1/groups/{group}/link");
    let link = http(cluster, Method::POST, &path, &ann, None).await;
    assert_eq!(link.status, 201, "{}", link.text);
    let body = || Some(join(&link.body));
    let joined = http(cluster, Method::POST, "/v1/groups/join", &dan, body()).await;
    assert_eq!((joined.status, joined.body), (200, json!({"group": group})));
    let info = http(cluster, Method::GET, &format!("/v1/groups/{group}"), &dan, None).await;
    assert_eq!((&info.body["link"], &info.body["count"]), (&json!(true), &json!(3)));
    assert!(!info.text.contains(link.body["secret"].as_str().unwrap()));
    assert_eq!(http(cluster, Method::DELETE, &path, &bob, None).await.status, 403);
    assert_eq!(http(cluster, Method::DELETE, &path, &ann, None).await.status, 200);
    let refused = http(cluster, Method::POST, "/v1/groups/join", &cat, body()).await;
    assert_eq!((refused.status, &refused.body["code"]), (404, &json!("not_found")));
}

#[tokio::test]
async fn links_outlive_a_restart_and_have_an_address() {
    let url = "https://chat.example.org/#join=";
    let cluster = Cluster::with(ROOKERY, 1, &format!("[http]\ngroup_link_url = \"{url}\"")).await;
    let (ann, bob) = (cluster.user("ann").await, cluster.user("bob").await);
    let mut a = login(&cluster, "a", &ann).await;
    let group = create(&mut a, &[]).await;
    let link = a.request("group.link", json!({"group": group, "on": true})).await.unwrap();
    let secret = link["secret"].as_str().unwrap();
    assert_eq!(link["url"], format!("{url}{secret}"));
    cluster.kill9_all();
    cluster.start_all();
    cluster.ready().await;
    eventually("bob should join after the restart", || async {
        let mut b = login(&cluster, "a", &bob).await;
        b.request("group.join", json!({"secret": secret})).await.ok()
    })
    .await;
    assert!(!cluster.log("a").contains(&secret[22..]), "a log has the secret");
}
