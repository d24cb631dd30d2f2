//! Stored formats: data directories of all formats since the first release open whole.
//!
//! `format_N` is the data directory of one node, copied after `kill -9`. Release 0.1.0 (commit
//! 786f994) wrote format 3. Three users have registered. Alice has sent 12 messages to bob, the last 4
//! of them after the newest checkpoint, and bob has sent 4 messages to a group with carol.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use hyper::Method;
use serde_json::{Value, json};
use testkit::client::socket::Socket;
use testkit::client::web;
use testkit::cluster::Cluster;
use testkit::cluster::disks::copy_directory;

use super::ROOKERY;
use testkit::cluster::versions::recorded::{login, register};

use super::recording::record;

const OLDEST: u32 = 3;

fn directory(format: u32) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("tests/cluster/stored_data/format_{format}"))
}

async fn read(url: &str, token: &str, path: &str) -> Value {
    web::call(Method::GET, &format!("{url}/v1/{path}"), Some(token), None).await.unwrap().body
}

#[tokio::test]
async fn data_of_each_format_opens_whole() {
    for format in (OLDEST..).take_while(|format| directory(*format).exists()) {
        let cluster = Cluster::prepared(ROOKERY, 1, "");
        copy_directory(&directory(format), &cluster.data("a")).unwrap();
        cluster.start_all();
        cluster.ready().await;
        let url = cluster.first_url();
        for (user, count, first, last) in [
            ("bob", 12, "0: Grüße 👋", "11: after the checkpoint"),
            ("carol", 4, "group 0", "group 3"),
        ] {
            let token = login(&url, user).await;
            let list = read(&url, &token, "conversations").await;
            let conversations = list["conversations"].as_array().unwrap().iter();
            let wanted = if user == "bob" { "u:alice" } else { "g:" };
            let mut names = conversations.filter_map(|row| row["conv"].as_str());
            let conversation = names.find(|name| name.starts_with(wanted)).unwrap();
            let page = format!("conversations/{conversation}/messages?limit=100");
            let page = read(&url, &token, &page).await;
            let messages = page["messages"].as_array().unwrap();
            let texts: Vec<_> =
                messages.iter().filter_map(|message| message["body"].as_str()).collect();
            assert_eq!((messages.len(), texts[0], texts[texts.len() - 1]), (count, first, last));
        }
    }
}

/// Records the data directory of the current format. Run it before a release whose format is new.
#[tokio::test]
#[ignore = "writes to the source tree"]
async fn record_the_current_format() {
    let cluster = Cluster::start(ROOKERY, 1).await;
    let url = cluster.first_url();
    register(&url, &["alice", "bob", "carol"]).await;
    let mut bob = Socket::login(&url, &login(&url, "bob").await, "phone").await;
    let group = json!({"title": "Garden", "members": ["carol"], "cid": "garden"});
    let group = bob.request("group.create", group).await.unwrap();
    let group = format!("g:{}", group["group"].as_str().unwrap());
    for i in 0..4 {
        bob.send(&group, &format!("g{i}"), &format!("group {i}")).await;
    }
    let mut alice = Socket::login(&url, &login(&url, "alice").await, "phone").await;
    for i in 0..8 {
        alice.send("u:bob", &format!("m{i}"), &format!("{i}: Grüße 👋")).await;
    }
    // A checkpoint is written every 5 seconds.
    tokio::time::sleep(Duration::from_secs(12)).await;
    for i in 8..12 {
        alice.send("u:bob", &format!("m{i}"), &format!("{i}: after the checkpoint")).await;
    }
    cluster.kill9_all();
    let identity = fs::read_to_string(cluster.data("a").join("node.id")).unwrap();
    let format = identity.lines().next().unwrap().trim_start_matches("format = ").parse().unwrap();
    record(&cluster.data("a"), &directory(format));
}
