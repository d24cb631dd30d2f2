//! Promise: one link admits people with and without an account, for as long as the group's admins want.

use std::time::Duration;

use serde_json::{Value, json};
use testkit::client::web::{Answer, PASSWORD, ok, refused, text};

use super::closed_server::{Client, ClosedServer};

const DAY: Duration = Duration::from_secs(86_400);

/// Closed server with the admins ann and bob, and the path of their group.
async fn club() -> (ClosedServer, [Client; 3], String) {
    let server = ClosedServer::start(1).await;
    let (guest, first) = (server.guest("a"), server.invite(&["--uses", "2"]));
    let ann = guest.with(guest.register("ann", &first).await);
    let bob = guest.with(guest.register("bob", &first).await);
    let wish = json!({"title": "Club", "members": ["bob"], "cid": "club"});
    let made = ok(ann.post("/v1/groups", wish).await);
    let group = format!("/v1/groups/{}", text(&made["group"]));
    ok(ann
        .send(&format!("PUT {group}/members/bob"), Some(json!({"role": "admin"})))
        .await
        .unwrap());
    (server, [guest, ann, bob], group)
}

async fn link(admin: &Client, group: &str, terms: Value) -> String {
    text(&ok(admin.post(&format!("{group}/link"), terms).await)["secret"])
}

async fn with_secret(caller: &Client, path: &str, secret: &str) -> Answer {
    caller.post(path, json!({"secret": secret})).await
}

async fn count(member: &Client, group: &str) -> Value {
    ok(member.call(&format!("GET {group}")).await)["count"].take()
}

#[tokio::test]
async fn a_link_creates_accounts_while_its_admin_may_invite() {
    let (server, [guest, ann, bob], group) = club().await;
    let lasting = link(&ann, &group, json!({})).await;
    refused(guest.register("cat", &lasting).await, "404 invitation unknown");
    refused(ann.post(&format!("{group}/link"), json!({"days": 91})).await, "400 days");

    let secret = link(&ann, &group, json!({"days": 7})).await;
    let preview = || async { ok(with_secret(&guest, "/v1/groups/preview", &secret).await) };
    let shown = preview().await;
    assert_eq!((&shown["by"]["user"], &shown["creates_accounts"]), (&json!("ann"), &json!(true)));
    let state = ok(bob.call(&format!("GET {group}/links")).await);
    assert_eq!(state["link"]["expires_at"], shown["expires_at"]);
    assert!(!state.to_string().contains(&secret[22..]));

    let cat = guest.with(guest.register("cat", &secret).await);
    ok(guest.register("cat", &secret).await);
    assert_eq!(count(&cat, &group).await, 3);
    assert_eq!(ok(cat.call("GET /v1/strangers?users=ann").await)["users"], json!(["ann"]));
    assert_eq!(ok(ann.call("GET /v1/strangers?users=cat").await)["users"], json!(["cat"]));
    refused(cat.call(&format!("GET {group}/links")).await, "403");

    ok(cat.call(&format!("POST {group}/leave")).await);
    ok(with_secret(&cat, "/v1/groups/join", &secret).await);
    ok(bob.call(&format!("DELETE {group}/members/cat")).await);
    assert_eq!(with_secret(&cat, "/v1/groups/join", &secret).await.status, 403);
    ok(guest.register("cat", &secret).await);
    assert_eq!(count(&ann, &group).await, 2, "a repeated registration undoes no removal");

    server.run(&["user", "lock", "ann"]);
    assert_eq!(preview().await.get("creates_accounts"), None);
    refused(guest.register("dan", &secret).await, "404 invitation unknown");
    server.run(&["user", "unlock", "ann"]);
    let dan = guest.with(guest.register("dan", &secret).await);
    ok(dan.call(&format!("POST {group}/leave")).await);

    server.restart(DAY * 8, "").await;
    refused(guest.register("eve", &secret).await, "410 invitation expired");
    refused(with_secret(&guest, "/v1/groups/preview", &secret).await, "410 secret expired");
    let dan = guest.with(guest.log_in("dan", PASSWORD).await);
    assert_eq!(with_secret(&dan, "/v1/groups/join", &secret).await.status, 410);
    let bob = guest.with(guest.log_in("bob", PASSWORD).await);
    assert_eq!(ok(bob.call(&format!("GET {group}")).await)["link"], false);

    let secret = link(&bob, &group, json!({"days": 7})).await;
    server.edit("'users'", "'operators'");
    server.restart(DAY * 8, "").await;
    refused(guest.register("eve", &secret).await, "404 invitation unknown");
    ok(with_secret(&dan, "/v1/groups/join", &secret).await);
    let cat = guest.with(guest.log_in("cat", PASSWORD).await);
    assert_eq!(with_secret(&cat, "/v1/groups/join", &secret).await.status, 403, "still removed");
}

#[tokio::test]
async fn a_link_ends_with_the_invitations_of_its_creator() {
    let (server, [guest, ann, bob], group) = club().await;
    let secret = link(&ann, &group, json!({"days": 7})).await;
    server.run(&["user", "invitations", "bob", "off"]);
    ok(with_secret(&guest, "/v1/groups/preview", &secret).await);
    server.run(&["user", "invitations", "ann", "off"]);
    server.run(&["user", "invitations", "ann", "on"]);
    refused(guest.register("eve", &secret).await, "404 invitation unknown");

    let secret = link(&ann, &group, json!({"days": 7})).await;
    let reset = json!({"secret": server.invite(&["--reset", "ann"]), "password": PASSWORD});
    ok(guest.post("/v1/reset", reset).await);
    refused(guest.register("eve", &secret).await, "404 invitation unknown");
    assert_eq!(ok(bob.call(&format!("GET {group}")).await)["link"], false);
}

#[tokio::test]
async fn each_admin_sees_and_ends_the_invitations_by_which_people_join_and_return() {
    let (_server, [guest, ann, bob], group) = club().await;
    let wish = json!({"groups": [group.rsplit('/').next()], "uses": 2});
    let created = ok(ann.post("/v1/invitations", wish).await);
    ok(ann.post("/v1/invitations", json!({})).await);
    let (secret, id) = (text(&created["secret"]), text(&created["id"]));
    let cat = guest.with(guest.register("cat", &secret).await);
    let dan = guest.with(guest.register("dan", &secret).await);
    ok(cat.call(&format!("POST {group}/leave")).await);
    ok(bob.call(&format!("DELETE {group}/members/dan")).await);
    for (user, groups) in [(&cat, 1), (&dan, 0)] {
        let answer = ok(with_secret(user, "/v1/invitations/accept", &secret).await);
        assert_eq!(answer["groups"].as_array().unwrap().len(), groups);
    }

    let open = json!({"id": id, "by": "ann", "uses_left": 0, "expires_at": created["expires_at"]});
    assert_eq!(ok(bob.call(&format!("GET {group}/links")).await), json!({"invitations": [open]}));
    let revoke = format!("DELETE {group}/invitations/{id}");
    refused(cat.call(&revoke).await, "403");
    assert_eq!(bob.call(&revoke).await.status, 204);
    refused(bob.call(&revoke).await, "404 id");
    refused(guest.register("eve", &secret).await, "404 invitation unknown");
    ok(cat.call(&format!("POST {group}/leave")).await);
    refused(with_secret(&cat, "/v1/invitations/accept", &secret).await, "404 secret unknown");
}
