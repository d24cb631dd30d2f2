//! Side by side: this program acts as the older version, so upgrades are tested in every order.

use std::fs;
use std::process::Command;

use actors::level::NEWEST;
use serde_json::Value;
use testkit::cluster::Cluster;
use testkit::cluster::versions::{replace, rises};
use testkit::deadline::eventually;

use crate::ROOKERY;
use crate::procedures::in_use;

const DAY_MS: u32 = 86_400_000;

/// Returns a program that acts like one without the newest level.
fn older() -> Command {
    let mut program = ROOKERY.rising_after(0);
    program.env("ROOKERY_LEVEL_NEWEST", "1");
    program
}

/// Returns the newer version in even turns and the older one in odd turns. The level stays.
fn version(turn: usize) -> Command {
    if turn.is_multiple_of(2) { ROOKERY.rising_after(DAY_MS) } else { older() }
}

#[tokio::test]
async fn nodes_are_upgraded_in_every_order_until_the_level_rises() {
    let (cluster, traffic) = in_use(older).await;
    // Each order upgrades or downgrades all nodes, and the level stays.
    for (turn, order) in ["abc", "cba", "bca", "acb", "cab", "bac"].into_iter().enumerate() {
        for name in order.chars() {
            traffic.amid(replace(&cluster, &name.to_string(), version(turn))).await;
            traffic.goes_on(10).await;
        }
    }
    rises(&cluster, 1).await;
    for name in cluster.names() {
        traffic.amid(replace(&cluster, &name, ROOKERY.rising_after(500))).await;
    }
    rises(&cluster, NEWEST).await;
    traffic.goes_on(50).await;
    // The way back is closed now.
    traffic.kill9(&cluster, "b").await;
    cluster.start_node_by(older(), "b");
    assert_eq!(cluster.exit("b").await.code(), Some(3), "{}", cluster.log("b"));
    let needed = format!("install version {}", env!("CARGO_PKG_VERSION"));
    assert!(cluster.log("b").contains(&needed), "{}", cluster.log("b"));
    cluster.start_node("b");
    cluster.node_ready("b").await;
    traffic.finish().await;
}

#[tokio::test]
async fn a_lost_disk_is_filled_by_an_older_and_by_a_newer_version() {
    let (cluster, traffic) = in_use(older).await;
    traffic.goes_on(50).await;
    for (name, program) in [("b", ROOKERY.rising_after(DAY_MS)), ("c", older())] {
        traffic.kill9(&cluster, name).await;
        fs::remove_dir_all(cluster.data(name)).unwrap();
        cluster.start_node_by(program, name);
        cluster.node_ready(name).await;
        traffic.goes_on(50).await;
    }
    traffic.finish().await;
}

#[tokio::test]
async fn the_status_names_the_node_that_delays_the_next_level() {
    let cluster = Cluster::prepared(ROOKERY, 3, "");
    cluster.start_node_by(ROOKERY.rising_after(0), "a");
    cluster.start_node_by(older(), "b");
    cluster.start_node_by(ROOKERY.rising_after(0), "c");
    cluster.ready().await;
    let expected = |view: &Value| {
        view["level"]["next"] == 2 && view["level"]["waits_for"] == serde_json::json!(["b"])
    };
    eventually("node a should wait for node b", || async {
        expected(&cluster.view("a").await).then_some(())
    })
    .await;
    let mut status = ROOKERY.command();
    let status = status.args(["status", "--url", &cluster.admin_url("a")]).output().unwrap();
    let text = String::from_utf8(status.stdout).unwrap();
    assert!(text.contains("level 1; 2 waits for b"), "{text}");
}
