//! Promise: the examples in the README of the Rust client work as written, on a closed server.
//!
//! Each module has one example, and a function that runs it.

mod encrypted;
mod files;
mod hello;

use std::fs;

use rookery_client::http;
use testkit::cluster::Cluster;
use testkit::cluster::config_edit::edited;
use testkit::deadline::PATIENCE;

use crate::ROOKERY;

const PASSWORD: &str = "correct horse";

#[test]
fn each_example_has_a_module() {
    let modules =
        [include_str!("hello.rs"), include_str!("files.rs"), include_str!("encrypted.rs")];
    let examples = include_str!("../../../../client/README.md").split("```rust").skip(1);
    let examples: Vec<&str> =
        examples.map(|it| it.split_once('\n').unwrap().1.split("```").next().unwrap()).collect();
    assert_eq!(examples.len(), modules.len());
    for (example, module) in examples.into_iter().zip(modules) {
        assert!(module.contains(example), "copy this example into its module:\n{example}");
    }
}

#[tokio::test]
async fn the_examples_work_on_a_closed_server() {
    let cluster = Cluster::start(ROOKERY, 1).await;
    for user in ["alice", "bob"] {
        http::register(&cluster.first_url(), user, PASSWORD).await.unwrap();
    }
    cluster.terminate("a").await;
    fs::write(cluster.config_file(), edited(&cluster, "auth.open_registration = false")).unwrap();
    cluster.start_all();
    cluster.ready().await;
    let (nodes, folder) = (cluster.urls(), tempfile::tempdir().unwrap());
    let examples = async {
        hello::check(&nodes).await;
        files::check(&nodes, folder.path()).await;
        encrypted::check(&nodes, folder.path()).await;
    };
    tokio::time::timeout(PATIENCE, examples).await.unwrap();
}
