//! Presence: online state and last-seen times stay correct when nodes die.

use std::time::Duration;

use actors::clock::wall;
use serde_json::{Value, json};
use testkit::client::people::{asked, heard, presence, watch};
use testkit::client::socket::Socket;
use testkit::cluster::{Cluster, User};
use testkit::deadline::eventually;
use tokio::time::{Instant, sleep};

use crate::ROOKERY;

#[tokio::test]
async fn users_count_as_online_until_they_had_time_to_reconnect() {
    let cluster = Cluster::start(ROOKERY.with_product_timers(), 3).await;
    let bob = cluster.user_led_by("bob", "c").await;
    let ann = cluster.user_led_by("ann", "a").await;
    let _b = Socket::login(&cluster.url("b"), &bob.token, "phone").await;
    cluster.kill9("c");
    let until = Instant::now() + Duration::from_secs(6);
    while Instant::now() < until {
        let answer = asked(&cluster, "a", &ann, &bob.name).await;
        assert_eq!((answer.status, &answer.body["online"]), (200, &json!(true)), "{answer:?}");
        sleep(Duration::from_millis(20)).await;
    }
}

#[tokio::test]
async fn a_user_goes_offline_when_the_node_of_the_socket_dies() {
    let cluster = Cluster::start(ROOKERY.with_product_timers(), 3).await;
    let bob = cluster.user_led_by("bob", "a").await;
    let ann = cluster.user_led_by("ann", "a").await;
    let b = Socket::login(&cluster.url("c"), &bob.token, "phone").await;
    let mut a = Socket::login(&cluster.url("a"), &ann.token, "phone").await;
    assert_eq!(watch(&mut a, &bob).await["online"], true);
    cluster.kill9("c");
    let events = heard(&mut a, "presence", Duration::from_secs(14)).await;
    let states: Vec<&Value> = events.iter().map(|event| &event["online"]).collect();
    assert_eq!(states, [&json!(false)]);
    drop(b);
    // After a connection to another node, bob is online again immediately.
    let _b = Socket::login(&cluster.url("b"), &bob.token, "phone").await;
    assert_eq!(presence(&mut a, &bob).await["online"], true);
}

#[tokio::test]
async fn last_seen_is_accurate_to_30_seconds_after_node_failures() {
    let cluster = Cluster::start(ROOKERY.with_product_timers(), 3).await;
    let (ann, bob, cat) =
        (cluster.user("ann").await, cluster.user("bob").await, cluster.user("cat").await);
    let mut b = Socket::login(&cluster.url("b"), &bob.token, "phone").await;
    let c = Socket::login(&cluster.url("c"), &cat.token, "phone").await;
    heard(&mut b, "presence", Duration::from_secs(5)).await;
    c.leave().await;
    let went = wall().0;
    heard(&mut b, "presence", Duration::from_secs(28)).await;
    let died = wall().0;
    cluster.kill9_all();
    cluster.start_all();
    cluster.ready().await;
    let seen = async |user: &User| {
        let answer = asked(&cluster, "a", &ann, &user.name).await;
        answer.body["last_seen_ms"].as_u64().unwrap_or_else(|| panic!("{answer:?}"))
    };
    let (of_bob, of_cat) = (seen(&bob).await, seen(&cat).await);
    assert!(of_bob <= died && died - of_bob < 30_000, "{}", died - of_bob);
    assert!(of_cat.abs_diff(went) < 3_000, "{of_cat}, not {went}");
    eventually("bob should be offline", || async {
        let answer = asked(&cluster, "b", &ann, &bob.name).await;
        (answer.body["online"] == false).then_some(())
    })
    .await;
}
