//! Bit rot: three nodes repair damaged state by themselves, and a single node names it and continues.

mod random_faults;
mod scene;
mod single_node;

use std::fs;

use scene::{ABOUT, Damage, Scene};
use serde_json::json;
use testkit::client::socket::Socket;
use testkit::cluster::bit_rot::{Records, Rot};
use testkit::cluster::commands::{answers, done, run};
use testkit::cluster::unique;
use testkit::deadline::eventually;

use super::absence::contains;

#[tokio::test]
async fn each_kind_of_damage_is_repaired_on_leader_and_follower() {
    const FETCHED: &str = "damaged run fetched";
    const REPLACED: &str = "checkpoint installed";
    let scene = Scene::start(3).await;
    for (at, damage, repair) in [
        (0, Damage::SealedRun(40), FETCHED),
        (1, Damage::SealedRun(40), FETCHED),
        (0, Damage::Ledger, FETCHED),
        (1, Damage::Cids, REPLACED),
        (0, Damage::Head, REPLACED),
        (1, Damage::Directory, REPLACED),
        (0, Damage::Schedule, REPLACED),
        (0, Damage::OpenRun, REPLACED),
        (1, Damage::OpenRun, REPLACED),
        (0, Damage::File(Rot::FlippedBit, "/conf"), REPLACED),
        (0, Damage::File(Rot::FlippedBit, "scrub"), "damaged file ignored"),
        // The repair depends on the data at the damaged place.
        (0, Damage::File(Rot::Truncation, "state/2/values/"), "node ready"),
        (1, Damage::File(Rot::ZeroedBlock, "state/1/db"), "node ready"),
        (0, Damage::LastBatch, "node ready"),
        (1, Damage::LastBatch, "node ready"),
    ] {
        if repair == REPLACED {
            // While the leadership returns from the last repair, a replica repairs from its memory.
            scene.cluster.settled().await;
        }
        let node = &scene.nodes().await[at];
        let before = scene.logged(node, repair);
        scene.damage(node, damage, 1).await;
        scene.heals(node).await;
        let what = format!("{damage:?}: node {node} should log `{repair}`");
        eventually(&what, || async { (scene.logged(node, repair) > before).then_some(()) }).await;
    }
    scene.delivers_all(&scene.nodes().await[0]).await;

    let cluster = &scene.cluster;
    for file in ["node.id", "births"] {
        scene.damage("a", Damage::File(Rot::FlippedBit, file), 1).await;
        assert_eq!(cluster.exit("a").await.code(), Some(3));
        let log = cluster.log("a");
        let remedy = log.rsplit('`').find(|part| part.starts_with("mv ")).expect(&log);
        assert!(std::process::Command::new("sh").args(["-c", remedy]).status().unwrap().success());
        cluster.start_node("a");
        scene.heals("a").await;
    }
}

#[tokio::test]
async fn damage_together_with_a_second_fault_is_repaired() {
    let scene = Scene::start(3).await;
    let (cluster, nodes) = (&scene.cluster, scene.nodes().await);
    // No replica is whole.
    for (node, n) in nodes.iter().zip([40, 120, 200]) {
        scene.damage(node, Damage::SealedRun(n), 0).await;
    }
    scene.delivers_all(&nodes[0]).await;
    done(cluster, &["verify"]).await;
    for node in &nodes {
        cluster.log_with(node, "damaged run fetched").await;
    }

    // The whole replica needs the vote of the damaged leader.
    cluster.kill9(&nodes[2]);
    scene.damage(&nodes[0], Damage::OpenRun, 0).await;
    let (code, report, text) = run(cluster, &["verify"]).await;
    let result = (code, &report["damage"], &report["silent"]);
    assert_eq!(result, (Some(1), &json!([]), &json!([nodes[2]])), "{text}");

    // Only the transfer to a new disk finds this damage.
    let leader = &scene.nodes().await[0];
    scene.damage(leader, Damage::SealedRun(80), 0).await;
    fs::remove_dir_all(cluster.data(&nodes[2])).unwrap();
    cluster.start_node(&nodes[2]);
    cluster.ready().await;
    scene.delivers_all(leader).await;
}

#[tokio::test]
async fn damage_in_different_mailboxes_heals_although_the_intact_replica_was_away() {
    let scene = Scene::start(3).await;
    let (cluster, nodes) = (&scene.cluster, scene.nodes().await);
    cluster.terminate(&nodes[2]).await;
    let mut socket = Socket::login(&cluster.url(&nodes[0]), &scene.carol.token, "phone").await;
    // A checkpoint leaves 1 MiB of entries in the log. The next one shows that it has ended.
    for (count, letter) in [(40, "y"), (1, "z")] {
        let text = format!("{}<{letter}>", letter.repeat(32_000));
        for n in 1..=count {
            socket.send(&scene.carol.conv(), &unique("c"), &format!("{text}{n}.")).await;
        }
        let is_saved = |node: &String| {
            contains(&cluster.data(node).join("state"), &format!("<{letter}>{count}."))
        };
        eventually("both nodes should write a checkpoint", || async {
            nodes[..2].iter().all(is_saved).then_some(())
        })
        .await;
    }
    socket.leave().await;
    for (node, damage) in nodes.iter().zip([Damage::Head, Damage::Cids]) {
        cluster.terminate(node).await;
        scene.damage(node, damage, 0).await;
    }
    cluster.start_all();
    scene.heals(&nodes[2]).await;
    let fetches = nodes.iter().map(|node| scene.logged(node, "damaged mailbox fetched"));
    assert!(fetches.sum::<usize>() > 0, "the absent replica should be too far behind to help");
    scene.delivers_all(&nodes[2]).await;
}

#[tokio::test]
async fn a_lasting_read_error_is_repaired_and_a_passing_one_moves_nothing() {
    let scene = Scene::start(3).await;
    for (at, damage, is_set_aside) in [
        (0, Damage::PassingError("journal/0"), false),
        (1, Damage::PassingError("/conf"), false),
        (0, Damage::BadSector("journal/0"), true),
        (1, Damage::BadSector("state/1/db"), true),
        (0, Damage::BadSector("values/"), false),
        (1, Damage::BadSector("scrub"), false),
    ] {
        let node = &scene.nodes().await[at];
        scene.damage(node, damage, 1).await;
        scene.heals(node).await;
        assert_eq!(scene.deletes_data_set_aside().await, usize::from(is_set_aside), "{damage:?}");
    }
    scene.delivers_all(&scene.nodes().await[0]).await;
}

#[tokio::test]
async fn divergence_and_damage_without_a_good_copy_are_named() {
    let scene = Scene::start(3).await;
    let (cluster, nodes) = (&scene.cluster, scene.nodes().await);
    let odd = &nodes[1];
    cluster.terminate(odd).await;
    Records::With(ABOUT).forge(&cluster.data(odd));
    cluster.start_node(odd);
    cluster.ready().await;
    // Each attempt compares a random sample.
    answers(cluster, "verify", 1, &format!("shard 0 on node {odd} differs")).await;
    answers(cluster, "status", 1, &format!("the mailbox of {}", scene.bob.name)).await;
    scene.counts(odd, "rookery_diverged_replicas", 1.0).await;

    // The remedy of the manual.
    cluster.terminate(odd).await;
    fs::remove_dir_all(cluster.data(odd)).unwrap();
    cluster.start_node(odd);
    scene.heals(odd).await;

    for node in &nodes {
        scene.damage(node, Damage::SealedRun(40), 0).await;
    }
    scene.request_scrub().await;
    answers(cluster, "status", 1, "no replica is whole").await;
    answers(cluster, "status --safe-to-stop a", 1, "damage").await;
    scene.counts("a", "rookery_damaged_replicas", 1.0).await;
    scene.serves_carol().await;
}
