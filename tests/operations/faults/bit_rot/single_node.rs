//! Single node: without a good copy, the damage is named, and the rest is served and saved.

use hyper::Method;
use serde_json::json;
use testkit::client::key_directory::call;
use testkit::client::socket::Socket;
use testkit::client::web::{self, PASSWORD, ok, refused};
use testkit::cluster::bit_rot::{Rot, files};
use testkit::cluster::commands::{answers, done, run};

use super::scene::{Damage, MESSAGES, Scene, body, prepared};
use crate::ROOKERY;

impl Scene {
    /// Replaces the cluster by a restored one, which needs the operator's consent.
    async fn accept_loss(&mut self, from: &str) {
        self.cluster = prepared(1);
        let (code, _, text) = run(&self.cluster, &["restore", from]).await;
        assert!(code == Some(3) && text.contains("with --incomplete"), "{text}");
        done(&self.cluster, &["restore", from, "--incomplete"]).await;
        self.cluster.start_all();
        self.heals("a").await;
        self.serves_carol().await;
    }

    async fn archive_and_accept_loss(&mut self) {
        let dir = ROOKERY.scratch();
        let to = dir.path().to_str().unwrap();
        self.cluster.terminate("a").await;
        let mut archive = ROOKERY.command();
        archive.args(["archive", "--to", to, "--data"]).arg(self.cluster.data("a"));
        let refusal = String::from_utf8(archive.output().unwrap().stderr).unwrap();
        assert!(refusal.contains("shard 0 is damaged"), "{refusal}");
        let saved = archive.arg("--incomplete").output().unwrap();
        let names_loss = String::from_utf8_lossy(&saved.stdout).contains("damaged and not saved");
        assert!(saved.status.success() && names_loss, "{saved:?}");
        self.accept_loss(to).await;
    }

    /// Returns the numbers of the messages that bob does not get.
    async fn lost_messages(&self) -> Vec<u64> {
        let mut socket = Socket::login(&self.cluster.first_url(), &self.bob.token, "phone").await;
        let events = socket.backlog().await;
        socket.leave().await;
        let bodies: Vec<_> = events.iter().filter_map(|it| it["d"]["body"].as_str()).collect();
        (1..=MESSAGES).filter(|n| !bodies.contains(&&*body(*n))).collect()
    }
}

#[tokio::test]
async fn a_damaged_run_costs_only_its_messages() {
    let (mut scene, dir) = (Scene::start(1).await, ROOKERY.scratch());
    let (Scene { cluster, bob, .. }, to) = (&scene, dir.path().to_str().unwrap());
    done(cluster, &["backup", "--to", to]).await;
    scene.damage("a", Damage::SealedRun(40), 0).await;
    let reader = Socket::login(&cluster.first_url(), &bob.token, "phone").await;
    let lost = format!("a run of messages of {}", bob.name);
    answers(cluster, "status", 1, &format!("shard 0 is damaged on node a: cannot read {lost}"))
        .await;
    scene.serves_carol().await;
    drop(reader);

    let (code, report, text) = run(cluster, &["backup", "--to", to, "--keep", "1"]).await;
    assert!(code == Some(1) && text.contains(&lost), "{text}");
    assert_eq!((&report["complete"], &report["deleted"]), (&json!(false), &json!([])));
    assert_eq!(run(cluster, &["backup", "--verify", to]).await.0, Some(1));
    scene.accept_loss(to).await;
    let lost = scene.lost_messages().await;
    assert!(lost.contains(&40) && lost.len() < 30, "{lost:?}");
}

#[tokio::test]
async fn an_archive_saves_the_rest_after_each_kind_of_damage() {
    let mut scene = Scene::start(1).await;
    for damage in
        [Damage::Ledger, Damage::Cids, Damage::Directory, Damage::Schedule, Damage::OpenRun]
    {
        scene.damage("a", damage, 0).await;
        answers(&scene.cluster, "verify", 1, "shard 0 is damaged on node a").await;
        scene.archive_and_accept_loss().await;
        let lost = scene.lost_messages().await;
        assert_eq!(lost.is_empty(), !matches!(damage, Damage::OpenRun), "{damage:?}");
        assert!(lost.len() < 30, "{lost:?}");
    }
    scene.damage("a", Damage::File(Rot::FlippedBit, "/conf"), 0).await;
    assert_eq!(scene.cluster.exit("a").await.code(), Some(3));
}

#[tokio::test]
async fn a_shard_stops_only_if_it_needs_the_damaged_mailbox_and_is_still_saved() {
    let (mut scene, dir) = (Scene::start(1).await, ROOKERY.scratch());
    let (Scene { cluster, bob, carol, .. }, to) = (&scene, dir.path().to_str().unwrap());
    let url = cluster.first_url();
    // The end of a socket would leave an entry for the mailbox in the log.
    let hello = json!({"to": carol.conv(), "cid": "c1", "body": "hello"});
    ok(call(&url, Method::POST, "/v1/messages", bob, Some(hello)).await);
    cluster.settled().await;
    cluster.terminate("a").await;
    scene.damage("a", Damage::Head, 0).await;
    cluster.start_node("a");
    let finding = answers(cluster, "verify", 1, &format!("the mailbox of {}", bob.name)).await;
    assert!(finding.contains("cannot read"), "{finding}");
    let mut socket = Socket::login(&url, &carol.token, "phone").await;
    socket.tell("send", json!({"to": bob.conv(), "cid": "c2", "body": "hi"})).await;
    socket.send(&carol.conv(), "c3", "a message for the damaged mailbox blocks no other").await;

    // The receipt needs the mailbox of bob.
    socket.ack(1).await;
    let finding = format!("cannot continue without the mailbox of {}", bob.name);
    answers(cluster, "status", 1, &finding).await;
    let (code, report, text) = run(cluster, &["backup", "--to", to]).await;
    assert!(code == Some(1) && report["lost_values"][0].is_string(), "{text}");

    scene.accept_loss(to).await;
    let url = scene.cluster.first_url();
    let post = async |path: &str, name: &str| {
        let body = json!({"user": name, "password": PASSWORD});
        web::post(&format!("{url}{path}"), &body).await.unwrap()
    };
    ok(post("/v1/login", &scene.carol.name).await);
    refused(post("/v1/register", &scene.bob.name).await, "409 user");
    let auth = json!({"token": scene.bob.token, "device": "phone"});
    assert!(Socket::connect(&url).await.request("auth", auth).await.is_err());
    let account = done(&scene.cluster, &["user", "show", &scene.bob.name]).await;
    assert_eq!(account["state"], "locked", "{account}");
}

#[tokio::test]
async fn the_messages_of_a_shard_stay_on_disk_after_sled_has_lost_their_keys() {
    let (scene, cluster, dir) = (Scene::start(1).await, &prepared(1), ROOKERY.scratch());
    // A restored node has no log from which it could rebuild its state.
    done(&scene.cluster, &["backup", "--to", dir.path().to_str().unwrap()]).await;
    done(cluster, &["restore", dir.path().to_str().unwrap()]).await;
    let state = cluster.data("a").join("state/1");
    let values = files(&state.join("values"));
    // sled then begins empty, as after a flipped bit in the head of its first segment.
    for file in files(&state).iter().filter(|file| file.parent() == Some(&state)) {
        std::fs::remove_file(file).unwrap();
    }
    cluster.start_node("a");
    // These passes outlast several rounds of garbage collection.
    for _ in 0..8 {
        answers(cluster, "verify", 1, "its stored state is unusable").await;
    }
    assert!(!values.is_empty() && values.iter().all(|file| file.exists()));
}
