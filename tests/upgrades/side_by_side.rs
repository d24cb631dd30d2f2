//! Side by side: the previous release and this program in one cluster, at the floor and below it.

use std::fs;

use actors::level::{FLOOR, NEWEST};
use testkit::client::traffic::Traffic;
use testkit::client::web;
use testkit::cluster::Cluster;
use testkit::cluster::config_edit::edited;
use testkit::cluster::versions::{Release, replace, rises, start_all};
use testkit::deadline::eventually;

use crate::ROOKERY;
use crate::procedures::{NO_NOTICE, in_use};

const DAY_MS: u32 = 86_400_000;

#[tokio::test]
async fn nodes_are_upgraded_and_downgraded_in_every_order() {
    let Some(release) = Release::previous() else { return };
    let (cluster, traffic) = in_use(|| release.command()).await;
    for (turn, order) in ["abc", "cba", "bca", "acb", "cab", "bac"].into_iter().enumerate() {
        for name in order.chars() {
            let is_upgrade = turn.is_multiple_of(2);
            let program = if is_upgrade { ROOKERY.rising_after(DAY_MS) } else { release.command() };
            traffic.amid(replace(&cluster, &name.to_string(), program)).await;
            traffic.goes_on(10).await;
        }
    }
    rises(&cluster, FLOOR).await;
    traffic.finish().await;
}

#[tokio::test]
async fn a_lost_disk_is_filled_by_an_older_and_by_a_newer_version() {
    let Some(release) = Release::previous() else { return };
    let (cluster, traffic) = in_use(|| release.command()).await;
    traffic.goes_on(50).await;
    for (name, program) in [("b", ROOKERY.rising_after(DAY_MS)), ("c", release.command())] {
        traffic.kill9(&cluster, name).await;
        fs::remove_dir_all(cluster.data(name)).unwrap();
        cluster.start_node_by(program, name);
        cluster.node_ready(name).await;
        traffic.goes_on(50).await;
    }
    traffic.finish().await;
}

/// Starts the release below the floor, and then takes the limit out of the configuration.
async fn below_the_floor(release: &Release) -> (Cluster, Traffic) {
    let cluster = Cluster::prepared(ROOKERY, 3, NO_NOTICE);
    let plain = fs::read(cluster.config_file()).unwrap();
    let limited = edited(&cluster, &format!("cluster.level_max = {}", FLOOR - 1));
    fs::write(cluster.config_file(), limited).unwrap();
    start_all(&cluster, || release.command()).await;
    let (alice, bob) = (cluster.user("alice").await, cluster.user("bob").await);
    let traffic = Traffic::start(&alice, &cluster.urls(), &bob, &cluster.urls());
    traffic.goes_on(50).await;
    rises(&cluster, FLOOR - 1).await;
    assert!(refusal_of_check(&cluster).contains("cluster.level_max"));
    fs::write(cluster.config_file(), plain).unwrap();
    (cluster, traffic)
}

fn refusal_of_check(cluster: &Cluster) -> String {
    let mut check = ROOKERY.command();
    let output = check.arg("check").arg(cluster.config_file()).output().unwrap();
    assert_eq!(output.status.code(), Some(2), "{output:?}");
    String::from_utf8(output.stderr).unwrap()
}

#[tokio::test]
async fn killed_nodes_below_the_floor_rise_without_an_absent_one() {
    let Some(release) = Release::previous() else { return };
    let (cluster, traffic) = below_the_floor(&release).await;
    assert!(refusal_of_check(&cluster).contains("`rookery upgrade --finish`"));
    traffic.kill9_all(&cluster).await;
    ["a", "b"].into_iter().for_each(|name| cluster.start_node_by(ROOKERY.rising_after(0), name));
    for name in ["a", "b"] {
        cluster.node_ready(name).await;
    }
    traffic.goes_on(50).await;
    assert_eq!(cluster.view("a").await["level"]["current"], FLOOR, "the next level needs all");
    cluster.start_node_by(ROOKERY.rising_after(0), "c");
    cluster.ready().await;
    rises(&cluster, NEWEST).await;
    traffic.finish().await;
}

#[tokio::test]
async fn a_node_among_leaders_below_the_floor_is_unready_and_names_the_way() {
    let Some(release) = Release::previous() else { return };
    let (cluster, traffic) = below_the_floor(&release).await;
    // The release allows the floor, but waits before it rises.
    for name in ["a", "b"] {
        traffic.amid(replace(&cluster, name, release.command())).await;
    }
    traffic.kill9(&cluster, "c").await;
    cluster.start_node("c");
    let ready = format!("{}/readyz", cluster.admin_url("c"));
    eventually("node c should name the way", || async {
        web::get(&ready).await.ok()?.text.contains("`rookery upgrade --finish`").then_some(())
    })
    .await;
    // The command reaches only the upgraded node, as on its own machine.
    let mut config: toml::Table = edited(&cluster, "").parse().unwrap();
    config["node"].as_array_mut().unwrap().retain(|node| node["name"].as_str() == Some("c"));
    let only_c = cluster.config_file().with_file_name("c.toml");
    fs::write(&only_c, config.to_string()).unwrap();
    let mut finish = ROOKERY.command();
    finish.args(["upgrade", "--finish", "--wait", "1", "--config"]).arg(only_c);
    let output = tokio::task::spawn_blocking(move || finish.output()).await.unwrap().unwrap();
    assert!(output.status.success(), "{output:?}");
    cluster.node_ready("c").await;
    rises(&cluster, FLOOR).await;
    traffic.goes_on(50).await;
    traffic.finish().await;
}
