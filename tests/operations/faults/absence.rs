//! Absence: a returning node fetches the entries that it has missed, and not the whole shard.

use std::fs;
use std::path::Path;

use testkit::cluster::Cluster;
use testkit::cluster::config_edit::edited;
use testkit::deadline::eventually;

use super::lost_disk::{fetch, store};
use crate::ROOKERY;

/// Number of missed messages. They are larger than the log in memory.
const MISSED: u64 = 150;

/// Returns whether a file below this path contains a text.
pub(super) fn contains(path: &Path, text: &str) -> bool {
    match fs::read_dir(path) {
        Ok(items) => items.flatten().any(|item| contains(&item.path(), text)),
        Err(_) => fs::read(path).is_ok_and(|bytes| String::from_utf8_lossy(&bytes).contains(text)),
    }
}

#[tokio::test]
async fn a_returning_node_fetches_only_the_missed_entries() {
    let settings = "cluster.shards = 1\nstorage.checkpoint_seconds = 1";
    let cluster = Cluster::prepared(ROOKERY.with_product_timers(), 3, "");
    fs::write(cluster.config_file(), edited(&cluster, settings)).unwrap();
    cluster.start_all();
    cluster.ready().await;
    let (alice, bob) = (cluster.user("alice").await, cluster.user("bob").await);
    cluster.settled().await;
    let view = cluster.view("a").await;
    // The first replica is on the preferred leader.
    let absent = view["shards"][0]["replicas"][0]["node"].as_str().unwrap();
    let others = cluster.others(absent);
    let installed = || cluster.log(absent).matches("checkpoint installed").count();
    let before = installed();
    cluster.kill9(absent);
    store(&cluster, &others[0], &alice, &bob, MISSED).await;
    let last = format!("{} xxxx", MISSED - 1);
    eventually("the other nodes should write a checkpoint", || async {
        others.iter().all(|name| contains(&cluster.data(name).join("state"), &last)).then_some(())
    })
    .await;
    cluster.start_node(absent);
    cluster.settled().await;
    fetch(&cluster, absent, &bob, MISSED).await;
    assert_eq!(installed(), before, "{}", cluster.log(absent));
}
