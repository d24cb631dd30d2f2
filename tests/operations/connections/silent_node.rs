//! Promise: the Rust client leaves a silent node, and is not stopped when that node thaws.

use std::sync::{Arc, Once};

use rookery_client::{Client, Credential, Event, Options, Seen, Why};

use testkit::cluster::process::suspend;
use testkit::cluster::{Cluster, User};
use testkit::deadline::{PATIENCE, eventually};
use tokio::io::{AsyncReadExt, AsyncWriteExt, copy};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::mpsc::Receiver;
use tokio::time::timeout;

use crate::ROOKERY;

fn options(user: &User, urls: &[String]) -> Options {
    Options::new(urls, &user.name, Credential::Token(user.token.clone()))
}

async fn next<T>(events: &mut Receiver<Event>, wanted: impl Fn(Event) -> Option<T>) -> T {
    let found = async {
        loop {
            if let Some(found) = wanted(events.recv().await.expect("the client runs")) {
                return found;
            }
        }
    };
    timeout(PATIENCE, found).await.expect("the event comes")
}

fn connected(event: Event) -> Option<String> {
    if let Event::Connected { node, .. } = event { Some(node) } else { None }
}

/// Passes one connection on to a node. It breaks after the login, which only the client notices.
async fn relay(node: String) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    tokio::spawn(async move {
        let (near, _) = listener.accept().await.unwrap();
        let far = TcpStream::connect(node.replace("http://", "")).await.unwrap();
        let ((mut near_in, mut near_out), (mut far_in, mut far_out)) =
            (near.into_split(), far.into_split());
        let answers = tokio::spawn(async move { copy(&mut far_in, &mut near_out).await.map(drop) });
        for _upgrade_and_login in 0..2 {
            let mut bytes = [0; 4_096];
            let count = near_in.read(&mut bytes).await.unwrap();
            far_out.write_all(&bytes[..count]).await.unwrap();
        }
        answers.abort();
        std::future::pending::<()>().await;
    });
    url
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_client_that_knew_one_node_moves_its_messages_and_files_to_another() {
    let cluster = Cluster::start(ROOKERY.with_product_timers(), 3).await;
    let (alice, bob) = (cluster.user("alice").await, cluster.user("bob").await);
    let (client, mut events) = Client::connect(options(&alice, &[cluster.url("c")]));
    assert_eq!(next(&mut events, connected).await, "c");
    assert_eq!(client.nodes().await.len(), 3);
    let media = client.media();
    let before = media.upload(vec![1; 50_000]).finish().await.unwrap();

    cluster.stop("c");
    let moved = async {
        tokio::join!(
            client.send(&bob.conv(), "still here"),
            media.upload(vec![2; 50_000]).finish(),
            media.download(&before, Vec::new()).finish(),
        )
    };
    let (sent, uploaded, downloaded) = timeout(PATIENCE, moved).await.unwrap();
    assert_eq!(sent.unwrap().seq, 1);
    assert_ne!(uploaded.unwrap().id, before.id);
    assert_eq!(downloaded.unwrap(), vec![1; 50_000]);
    assert_ne!(next(&mut events, connected).await, "c");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_login_that_a_thawed_node_carries_out_does_not_stop_the_client() {
    let cluster = Cluster::start(ROOKERY.with_product_timers(), 3).await;
    eventually("node a should lead shards", || async {
        (cluster.view("a").await["nodes"][0]["leads"].as_u64()? > 0).then_some(())
    })
    .await;
    let (alice, bob) = (cluster.user_led_by("alice", "a").await, cluster.user("bob").await);
    let mut options = options(&alice, &[relay(cluster.url("c")).await, cluster.url("a")]);
    // Node c freezes between its `hello` and the login.
    let (process, once) = (cluster.process("c"), Once::new());
    options.observer = Some(Arc::new(move |seen| {
        if let Seen::In(_) = seen {
            once.call_once(|| suspend(process));
        }
    }));
    let (client, mut events) = Client::connect(options);
    assert_ne!(next(&mut events, connected).await, "c");

    cluster.cont("c");
    let is_replaced =
        |event| matches!(event, Event::Disconnected { why: Why::Closed(Some(4305), _), .. });
    next(&mut events, |event| is_replaced(event).then_some(())).await;
    next(&mut events, connected).await;
    client.send(&bob.conv(), "still here").await.unwrap();
}
