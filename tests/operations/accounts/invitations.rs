//! Promise: a link works as often and as long as its creator has said, also through crashes.

use std::time::Duration;

use futures_util::future::join_all;
use hyper::Method;
use serde_json::{Value, json};
use testkit::client::web::{self, Answer, PASSWORD};
use testkit::client::web::{ok, refused, text};
use testkit::deadline::eventually;

use super::closed_server::{Client, ClosedServer, registration};

const DAY: Duration = Duration::from_secs(86_400);

async fn preview(guest: &Client, secret: &str) -> Answer {
    guest.post("/v1/invitations/preview", json!({"secret": secret})).await
}

async fn accept(user: &Client, secret: &str) -> Answer {
    user.post("/v1/invitations/accept", json!({"secret": secret})).await
}

/// Returns the path of the first group of an invitation.
async fn group_of(guest: &Client, secret: &str) -> String {
    format!("/v1/groups/{}", text(&ok(preview(guest, secret).await)["groups"][0]["group"]))
}

async fn members(member: &Client, group: &str) -> Vec<String> {
    let info = ok(member.call(&format!("GET {group}")).await);
    let line = |one: &Value| format!("{} {}", text(&one["user"]), text(&one["role"]));
    info["members"].as_array().unwrap().iter().map(line).collect()
}

#[tokio::test]
async fn thirty_people_behind_one_address_join_an_empty_server_by_one_link() {
    let server = ClosedServer::start(1).await;
    let guest = server.guest("a");
    refused(guest.post("/v1/register", json!({"user": "eve", "password": PASSWORD})).await, "403");
    let secret = server.invite(&["--group", "Family", "--uses", "30", "--note", "Christmas"]);
    let group = group_of(&guest, &format!(" {} ", secret.to_lowercase())).await;

    let ann = guest.with(guest.register("ann", &secret).await);
    let namesake = json!({"user": "ann", "password": "another password", "invitation": secret});
    refused(guest.post("/v1/register", namesake).await, "409 user");
    for number in 2..=30 {
        ok(preview(&guest, &secret).await);
        ok(guest.register(&format!("cousin{number}"), &secret).await);
    }
    let all = members(&ann, &group).await;
    assert_eq!((all.len(), &*all[0], &*all[29]), (30, "ann admin", "cousin30 member"));
    refused(guest.register("eve", &secret).await, "410 invitation used");
    let list = server.run(&["invite", "--list"]);
    assert!(list.contains("30 of 30") && list.contains("Christmas"), "{list}");
    assert_eq!(server.run(&["user", "list", "--json"]).lines().count(), 30);

    let open = server.invite(&["--group", "Family"]);
    ok(ann.call(&format!("DELETE {group}/members/cousin2")).await);
    let removed = guest.with(guest.register("cousin2", &secret).await);
    assert_eq!(ok(accept(&removed, &secret).await)["groups"], json!([]), "a use joins once");
    assert_eq!(ok(accept(&removed, &open).await)["groups"], json!([]), "the removal is newer");

    let later = server.invite(&["--group", " family"]);
    assert_eq!(group_of(&guest, &later).await, group);
    server.run(&["invite", "--revoke", &text(&ok(preview(&guest, &later).await)["id"])]);
    refused(guest.register("eve", &later).await, "404 invitation unknown");
    assert_eq!(server.cluster.run(&["invite", "--revoke", "abc"]).0, Some(4));
    assert_eq!(server.cluster.run(&["invite", "--uses", "0"]).0, Some(2));

    for guess in ["", "ann.x", "nobody.x", "g:é.x"].iter().cycle().take(1_000) {
        match preview(&guest, guess).await {
            answer if answer.status == 429 => return,
            answer => refused(answer, "404 secret unknown"),
        }
    }
    panic!("guesses should be limited");
}

#[tokio::test]
async fn users_invite_into_their_groups_while_they_may() {
    let server = ClosedServer::start(1).await;
    let (guest, first) = (server.guest("a"), server.invite(&["--uses", "3"]));
    let ann = guest.with(guest.register("ann", &first).await);
    let bob = guest.with(guest.register("bob", &first).await);
    let choir = ok(ann.post("/v1/groups", json!({"title": "Choir", "cid": "1"})).await);
    let wish = json!({"groups": [choir["group"]], "uses": 3, "days": 9});
    let created = ok(ann.post("/v1/invitations", wish.clone()).await);
    let secret = text(&created["secret"]);
    assert!(text(&created["qr"][0]).starts_with("11111110"), "{created}");
    assert_eq!(ok(preview(&guest, &secret).await)["by"], json!({"user": "ann", "name": "ANN"}));

    for user in [&ann, &bob, &bob] {
        assert_eq!(ok(accept(user, &secret).await)["groups"][0]["title"], "Choir");
    }
    ok(guest.register("cat", &secret).await);
    let group = group_of(&guest, &secret).await;
    assert_eq!(members(&ann, &group).await, ["ann admin", "bob member", "cat member"]);
    let list = ok(ann.call("GET /v1/invitations").await);
    assert_eq!(list["invitations"][0]["used_by"], json!(["bob", "cat"]));
    assert!(ann.call("GET /v1/export").await.text.contains(&text(&created["id"])));
    refused(bob.post("/v1/invitations", wish).await, "403 groups");
    refused(bob.call(&format!("DELETE /v1/invitations/{}", text(&created["id"]))).await, "404 id");
    for (field, value) in [("uses", json!(101)), ("days", json!(0)), ("groups", json!("x"))] {
        refused(bob.post("/v1/invitations", json!({field: value})).await, &format!("400 {field}"));
    }

    let of_bob = text(&ok(bob.post("/v1/invitations", json!({})).await)["secret"]);
    server.run(&["user", "delete", "bob", "--yes"]);
    refused(preview(&guest, &of_bob).await, "404 secret unknown");
    refused(guest.register("bob", &secret).await, "409 user");
    server.run(&["user", "lock", "ann"]);
    refused(guest.register("eve", &secret).await, "404 invitation unknown");
    server.run(&["user", "unlock", "ann"]);
    ok(preview(&guest, &secret).await);

    server.edit("'users'", "'operators'");
    server.restart(DAY * 8, "").await;
    refused(guest.register("eve", &first).await, "410 invitation expired");
    refused(preview(&guest, &secret).await, "404 secret unknown");
    let ann = guest.with(guest.log_in("ann", PASSWORD).await);
    refused(ann.post("/v1/invitations", json!({})).await, "403");
}

#[tokio::test]
async fn of_people_who_race_for_the_last_use_one_gets_an_account() {
    let server = ClosedServer::start(3).await;
    let guests = ["a", "b", "c", "a", "b", "c"].map(|node| server.guest(node));
    for round in 1..=3 {
        let secret = server.invite(&["--group", "Family"]);
        let names = [0, 1, 2, 3, 4, 5].map(|at| format!("user{round}-{at}"));
        let race = guests.iter().zip(&names).map(|(guest, name)| guest.register(name, &secret));
        let mut answers = join_all(race).await;
        answers
            .retain(|answer| !matches!(answer.body["reason"].as_str(), Some("used" | "reserved")));
        assert!(matches!(answers[..], [Answer { status: 201, .. }]), "{answers:?}");
        assert_eq!(server.run(&["user", "list", "--json"]).lines().count(), round);
    }
}

/// Sends a registration to a node that dies after a step, and starts the node again.
async fn interrupt(server: &ClosedServer, step: &str, user: &str, secret: &str) {
    server.restart(Duration::ZERO, step).await;
    let answer =
        server.guest("a").send("POST /v1/register", Some(registration(user, secret))).await;
    assert!(answer.is_err(), "{answer:?}");
    server.cluster.exit("a").await;
    server.start_node("a", "");
    server.cluster.ready().await;
}

#[tokio::test]
async fn a_node_that_dies_between_the_steps_neither_loses_nor_doubles_a_use() {
    let server = ClosedServer::start(1).await;
    let guest = server.guest("a");
    let [first, second, third, fourth] = [(); 4].map(|()| server.invite(&["--group", "Family"]));
    let group = group_of(&guest, &first).await;

    interrupt(&server, "reserved", "ann", &first).await;
    refused(guest.register("eve", &first).await, "409 invitation reserved");
    let ann = guest.with(guest.register("ann", &first).await);

    interrupt(&server, "created", "bob", &second).await;
    assert_eq!(members(&ann, &group).await, ["ann admin"]);
    ok(guest.register("bob", &second).await);

    // These two do not repeat their requests. Only the use without an account becomes free.
    interrupt(&server, "created", "cat", &third).await;
    interrupt(&server, "reserved", "typo", &fourth).await;
    server.restart(Duration::from_secs(121), "").await;
    refused(guest.register("eve", &third).await, "410 invitation used");
    ok(guest.register("dan", &fourth).await);
    refused(guest.register("typo", &fourth).await, "410 invitation used");
    assert_eq!(
        members(&ann, &group).await,
        ["ann admin", "bob member", "cat member", "dan member"]
    );
}

#[tokio::test]
async fn a_reset_link_sets_a_password_once_and_keeps_the_devices() {
    const NEW: &str = "only ann knows this";
    let server = ClosedServer::start(1).await;
    let (guest, invitation) = (server.guest("a"), server.invite(&[]));
    let before = guest.with(guest.register("ann", &invitation).await);
    let reset = |secret: &str, password: &str| {
        guest.post("/v1/reset", json!({"secret": secret, "password": password}))
    };
    assert_eq!(server.cluster.run(&["invite", "--reset", "eve"]).0, Some(4));
    let [replaced, secret] = [(); 2].map(|()| server.invite(&["--reset", "ann"]));
    let of_ann = text(&ok(before.post("/v1/invitations", json!({})).await)["secret"]);
    for other in [&replaced, &invitation, &of_ann] {
        refused(reset(other, NEW).await, "404 secret unknown");
    }
    refused(reset(&secret, "short").await, "400 password");
    assert_eq!(ok(guest.post("/v1/reset/preview", json!({"secret": secret})).await)["user"], "ann");

    let mut race = join_all([reset(&secret, NEW), reset(&secret, NEW)]).await;
    race.sort_by_key(|answer| answer.status);
    refused(race.remove(1), "410 secret used");
    let after = guest.with(race.remove(0));
    assert_eq!(ok(after.call("GET /v1/devices").await)["devices"][0]["device"], "pc");
    refused(preview(&guest, &of_ann).await, "404 secret unknown");
    refused(before.call("GET /v1/devices").await, "401");
    refused(guest.log_in("ann", PASSWORD).await, "401");
    ok(guest.log_in("ann", NEW).await);

    let unused = server.invite(&["--reset", "@Ann"]);
    server.restart(DAY, "").await;
    refused(reset(&unused, NEW).await, "410 secret expired");

    let path = server.cluster.config_file().with_file_name("audit.jsonl");
    let log = eventually("the last refusal should be in the audit log", || async {
        std::fs::read_to_string(&path).ok().filter(|log| log.contains(r#""reason":"expired""#))
    })
    .await;
    for event in ["invite", "new_reset_link", "reset"] {
        assert!(log.contains(&format!(r#""event":"{event}","result":"ok""#)), "{event}: {log}");
    }
    assert!(log.contains(r#""user":"ann","invitation":""#), "{log}");
    let logs = log + &server.cluster.log("a");
    assert!([NEW, &secret, &invitation].iter().all(|secret| !logs.contains(secret)), "{logs}");
}

#[tokio::test]
async fn operators_see_and_end_the_invitations_of_users() {
    let server = ClosedServer::start(1).await;
    let guest = server.guest("a");
    let ann = guest.with(guest.register("ann", &server.invite(&[])).await);
    let invite = async |by: &Client| ok(by.post("/v1/invitations", json!({"uses": 5})).await);
    let (first, second, third) = (invite(&ann).await, invite(&ann).await, invite(&ann).await);
    let bob = guest.with(guest.register("bob", &text(&first["secret"])).await);
    let of_bob = invite(&bob).await;
    let list = server.run(&["invite", "--list"]);
    let line = list.lines().find(|line| line.contains(&text(&first["id"]))).expect(&list);
    assert!(line.split_whitespace().rev().take(2).eq(["bob", "ann"]), "{list}");
    assert!(server.run(&["user", "show", "ann"]).contains("by an operator"));

    server.run(&["user", "lock", "ann"]);
    server.run(&["invite", "--revoke", &text(&first["id"])]);
    let url =
        format!("{}/admin/invitations/{}", server.cluster.admin_url("a"), text(&second["id"]));
    ok(web::call(Method::DELETE, &url, Some(&server.cluster.admin_token()), None).await.unwrap());
    server.run(&["user", "unlock", "ann"]);
    for ended in [first, second] {
        refused(preview(&guest, &text(&ended["secret"])).await, "404 secret unknown");
    }
    ok(preview(&guest, &text(&third["secret"])).await);

    server.run(&["user", "invitations", "bob", "off"]);
    refused(preview(&guest, &text(&of_bob["secret"])).await, "404 secret unknown");
    refused(bob.post("/v1/invitations", json!({})).await, "403");
    let shown = server.run(&["user", "show", "bob"]);
    assert!(shown.contains("by ann") && shown.contains("invites  off"), "{shown}");
    server.run(&["user", "invitations", "bob", "on"]);
    invite(&bob).await;
}
