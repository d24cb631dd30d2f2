//! Distance: round trips to the check mark, and the speed of an import, between distant nodes.

use std::collections::VecDeque;
use std::time::Duration;

use actors::clock;
use serde_json::json;
use testkit::client::socket::Socket;
use testkit::cluster::faulty_cluster::FaultyCluster;
use testkit::cluster::proxy::LinkCondition;
use testkit::cluster::{User, unique};

use crate::Stage;
use crate::figures::{Columns, Figure, Found, Goal};

/// Round trip at which round trips are counted. The work of the nodes is small beside it.
const FAR: Duration = Duration::from_millis(200);
/// Round trip between the zones of a continent.
const ZONES: Duration = Duration::from_millis(40);
/// Number of senders whose round trips are counted. Their nodes and shards differ.
const SENDERS: usize = 36;
/// Number of counted messages of each sender, after the first one.
const MESSAGES: u32 = 5;
/// Size of the bodies and number of unanswered messages of each import.
const IMPORTS: [(usize, usize); 2] = [(572, 256), (32_000, 64)];
/// Time after which the earlier senders no longer reduce the window of an importing account.
const UNTIL_ALONE: Duration = Duration::from_secs(2);
/// Settings with which the window of an account limits an import, and not the rate of its frames.
const NO_RATE: &str = "limits.frames_per_second = 1000000";

pub(super) async fn distance(stage: &Stage) -> anyhow::Result<Found> {
    let (mut columns, mut names) = (Columns::default(), Vec::new());
    for run in 1..=stage.runs {
        stage.say(&format!("run {run}: check marks, then imports"));
        let cluster = FaultyCluster::start(stage.program()?, NO_RATE).await;
        set_round_trip(&cluster, FAR);
        let mut values = vec![round_trips(&cluster, 1).await, round_trips(&cluster, 2).await];
        names =
            vec![("round trips to the check mark, one device online".to_owned(), "round trips")];
        names.push(("the same with two devices online".to_owned(), "round trips"));
        tokio::time::sleep(UNTIL_ALONE).await;
        for round_trip in [Duration::ZERO, ZONES] {
            set_round_trip(&cluster, round_trip);
            for (bytes, window) in IMPORTS {
                values.push(import(&cluster, bytes, window, stage.seconds).await?);
                let ms = round_trip.as_millis();
                names.push((format!("import of {bytes} bytes each, nodes {ms} ms apart"), "msg/s"));
            }
        }
        columns.push(&values);
    }
    let figure = |(at, (what, unit))| Figure::new(what, unit, columns.take(at));
    let mut figures: Vec<_> = names.into_iter().enumerate().map(figure).collect();
    figures[1].goal = Some(Goal::AtMost(1.8));
    Ok(Found { figures, ..Found::default() })
}

fn set_round_trip(cluster: &FaultyCluster, round_trip: Duration) {
    // The proxy adds a quarter to its delay, on average.
    let condition = LinkCondition::Distant(round_trip * 2 / 5);
    (0..3).for_each(|node| cluster.proxy.set_around(node, condition));
}

/// Returns the mean time to the check mark in round trips, for senders with this many sockets.
async fn round_trips(cluster: &FaultyCluster, devices: usize) -> f64 {
    let urls = cluster.urls();
    let sender = async |number: usize| {
        let [user, to] = ["sender", "reader"].map(|name| cluster.user_without_account(name));
        Socket::login(&urls[0], &to.token, "phone").await.leave().await;
        let mut sockets = Vec::new();
        for device in 0..devices {
            let url = &urls[(number + device) % urls.len()];
            sockets.push(Socket::login(url, &user.token, &format!("d{device}")).await);
        }
        sockets[0].send(&to.conv(), "first", "hello").await;
        let begin = clock::monotonic();
        for _ in 0..MESSAGES {
            sockets[0].send(&to.conv(), &unique("c"), "hello").await;
        }
        begin.elapsed() / MESSAGES
    };
    let times = futures_util::future::join_all((0..SENDERS).map(sender)).await;
    times.iter().sum::<Duration>().div_duration_f64(FAR) / SENDERS as f64
}

/// Returns the messages a second that an account stores in its own mailbox, through a follower.
async fn import(
    cluster: &FaultyCluster,
    bytes: usize,
    window: usize,
    seconds: f64,
) -> anyhow::Result<f64> {
    let user: User = cluster.user_led_by("importer", "b").await;
    let mut socket = Socket::login(&cluster.url("a"), &user.token, "laptop").await;
    let failed = |why| anyhow::anyhow!("the import failed: {why:?}");
    let (begin, body) = (clock::monotonic(), "x".repeat(bytes));
    let (mut asked, mut stored) = (VecDeque::new(), 0);
    while begin.elapsed().as_secs_f64() < seconds {
        while asked.len() < window {
            let send =
                json!({"to": user.conv(), "cid": unique("c"), "kind": ".note", "body": body});
            asked.push_back(socket.ask("send", send).await.map_err(failed)?);
        }
        let id = asked.pop_front().unwrap_or_default();
        stored += u32::from(socket.reply(&id).await.is_ok());
        let events = std::iter::from_fn(|| socket.take_event());
        if let Some(n) = events.filter_map(|event| event["n"].as_u64()).max() {
            socket.ack(n).await;
        }
    }
    Ok(f64::from(stored) / begin.elapsed().as_secs_f64())
}
