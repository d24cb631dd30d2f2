//! Edited replicas: another value of `cluster.replicas` loses no message and no account.

use std::fs;

use hyper::Method;
use serde_json::{Value, json};
use testkit::client::socket::Socket;
use testkit::client::traffic::Traffic;
use testkit::client::web::{self, PASSWORD};
use testkit::cluster::config_edit::{edited, edited_copy};
use testkit::cluster::{Cluster, User};
use testkit::deadline::eventually;

use crate::ROOKERY;
use crate::sweep_switch;

/// Accounts in shards of all nodes, with messages from each user to the next one.
struct Accounts {
    users: Vec<User>,
    /// Number of messages in each conversation.
    stored: usize,
}

impl Accounts {
    async fn create(cluster: &Cluster) -> Self {
        let mut users = Vec::new();
        for node in cluster.names().iter().flat_map(|node| [node, node]) {
            users.push(cluster.user_led_by("user", node).await);
        }
        let mut accounts = Self { users, stored: 0 };
        accounts.store(cluster).await;
        accounts
    }

    fn pairs(&self) -> impl Iterator<Item = (&User, &User)> {
        self.users.iter().zip(self.users.iter().cycle().skip(1))
    }

    /// Stores another message in each conversation.
    async fn store(&mut self, cluster: &Cluster) {
        self.stored += 1;
        for (from, to) in self.pairs() {
            let mut socket = Socket::login(&cluster.first_url(), &from.token, "phone").await;
            socket.send(&to.conv(), &format!("c{}", self.stored), &self.stored.to_string()).await;
            socket.leave().await;
        }
    }

    /// Checks that a node serves all accounts and all messages.
    async fn are_served_by(&self, url: &str) {
        let expected: Vec<String> = (1..=self.stored).map(|text| text.to_string()).collect();
        for (from, to) in self.pairs() {
            let path = format!("{url}/v1/conversations/{}/messages", from.conv());
            eventually(&format!("{} should have all messages", to.name), || async {
                let answer = web::call(Method::GET, &path, Some(&to.token), None).await.ok()?;
                let messages = answer.body["messages"].as_array()?;
                let texts = messages.iter().filter_map(|message| message["body"].as_str());
                texts.eq(expected.iter().map(String::as_str)).then_some(())
            })
            .await;
            let account = json!({"user": to.name, "password": PASSWORD});
            let login = web::post(&format!("{url}/v1/login"), &account).await.unwrap();
            assert_eq!(login.status, 200, "{login:?}");
            let taken = web::post(&format!("{url}/v1/register"), &account).await.unwrap();
            assert_eq!(taken.status, 409, "{taken:?}");
        }
    }
}

/// Edits the file that all nodes read at their next start.
fn edit(cluster: &Cluster, replicas: u64) {
    let text = edited(cluster, &format!("cluster.replicas = {replicas}"));
    fs::write(cluster.config_file(), text).unwrap();
}

/// Starts a cluster with this number of replicas.
async fn start(replicas: u64) -> Cluster {
    let cluster = Cluster::prepared(ROOKERY, 3, "[process]\ndrain_notice_s = 0");
    edit(&cluster, replicas);
    cluster.start_all();
    cluster.ready().await;
    cluster
}

async fn restart_all(cluster: &Cluster) {
    for node in cluster.names() {
        assert!(cluster.terminate(&node).await.success());
        cluster.start_node(&node);
    }
}

/// Waits until all nodes have a current replica of every shard.
async fn all_nodes_have_all_shards(cluster: &Cluster) {
    eventually("all nodes should have all shards", || async {
        let view = cluster.view("a").await;
        let is_current = |replica: &Value| {
            let behind = replica["behind"].as_u64();
            behind.is_some_and(|behind| behind <= 64) && replica["joining"] != true
        };
        let is_whole = |shard: &Value| {
            let replicas = shard["replicas"].as_array().expect("replicas");
            replicas.len() == 3 && replicas.iter().all(is_current)
        };
        view["shards"].as_array().expect("shards").iter().all(is_whole).then_some(())
    })
    .await;
}

#[tokio::test]
async fn nodes_with_edited_replicas_lose_no_data() {
    for edits in sweep_switch::values([[1, 3, 1]], [[1, 3, 1], [3, 1, 3], [1, 2, 3]]) {
        let cluster = start(edits[0]).await;
        let mut accounts = Accounts::create(&cluster).await;
        let (carol, dave) = (cluster.user("carol").await, cluster.user("dave").await);
        let traffic = Traffic::start(&carol, &cluster.urls(), &dave, &cluster.urls());
        traffic.goes_on(20).await;
        for replicas in &edits[1..] {
            edit(&cluster, *replicas);
            // The traffic can pause until all nodes have the new file.
            traffic.amid(restart_all(&cluster)).await;
            cluster.ready().await;
            traffic.goes_on(20).await;
            accounts.are_served_by(&cluster.first_url()).await;
            accounts.store(&cluster).await;
            if *replicas == 3 {
                all_nodes_have_all_shards(&cluster).await;
                traffic.kill9(&cluster, "c").await;
                accounts.are_served_by(&cluster.url("b")).await;
                cluster.start_node("c");
                cluster.ready().await;
            }
        }
        traffic.finish().await;
    }
}

#[tokio::test]
async fn an_unmounted_disk_with_the_only_replica_of_a_shard_is_never_replaced() {
    let cluster = start(1).await;
    let accounts = Accounts::create(&cluster).await;
    cluster.kill9_all();
    edit(&cluster, 3);
    let (disk, aside) = (cluster.data("c"), cluster.data("c").with_extension("away"));
    fs::rename(&disk, &aside).unwrap();
    cluster.start_all();
    eventually("node c should wait", || async {
        cluster.log("c").contains("this node lost its data").then_some(())
    })
    .await;
    cluster.kill9("c");
    fs::remove_dir_all(&disk).unwrap();
    fs::rename(&aside, &disk).unwrap();
    cluster.start_node("c");
    cluster.ready().await;
    all_nodes_have_all_shards(&cluster).await;
    cluster.kill9("c");
    accounts.are_served_by(&cluster.first_url()).await;
}

#[tokio::test]
async fn nodes_with_different_numbers_of_replicas_lose_no_data() {
    for (replicas, odd) in sweep_switch::values([(1, 3)], [(1, 3), (3, 1)]) {
        let cluster = start(replicas).await;
        let accounts = Accounts::create(&cluster).await;
        let (carol, dave) =
            (cluster.user_led_by("carol", "a").await, cluster.user_led_by("dave", "b").await);
        let both = [cluster.url("a"), cluster.url("b")];
        let traffic = Traffic::start(&carol, &both, &dave, &both);
        assert!(traffic.amid(cluster.terminate("c")).await.success());
        let pauses = "leaderships could not be handed over";
        assert!(!cluster.log("c").contains(pauses), "a stop waits only for what can move");
        cluster.start_node_with("c", &edited_copy(&cluster, &format!("cluster.replicas = {odd}")));
        let words = format!("cluster.replicas is {odd} on node c and {replicas} on node");
        eventually("node c should name the difference", || async {
            cluster.log("c").contains(&words).then_some(())
        })
        .await;
        traffic.goes_on(50).await;
        assert!(traffic.amid(cluster.terminate("c")).await.success());
        cluster.start_node("c");
        cluster.ready().await;
        for url in cluster.urls() {
            accounts.are_served_by(&url).await;
        }
        traffic.finish().await;
    }
}
