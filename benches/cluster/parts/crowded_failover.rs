//! Crowded failover: a node dies while 15,000 sockets watch presence on starved nodes.

use std::time::Duration;

use actors::clock;
use testkit::client::watchers::Watchers;
use testkit::cluster::NodeProcess;
use testkit::cluster::cpu_limit::CpuLimit;
use tokio::time::sleep;

use crate::Stage;
use crate::figures::{Columns, Figure, Found, Goal, short};
use crate::nodes::{Nodes, token};

/// Number of sockets.
const SOCKETS: u64 = 15_000;
/// CPU limit of each node, as a share of one core.
const SHARE: f64 = 0.08;
/// Time under the CPU limit before the kill.
const CALM: Duration = Duration::from_secs(8);
/// Time after which a run gives up.
const RECOVERY_MAX: Duration = Duration::from_secs(180);
const POLL: Duration = Duration::from_millis(250);

pub(crate) async fn crowded_failover(stage: &Stage) -> anyhow::Result<Found> {
    let sockets = stage.users(if stage.quick { SOCKETS / 5 } else { SOCKETS });
    let mut columns = Columns::default();
    for run in 0..stage.runs {
        stage.say(&format!("run {}: {sockets} sockets, kill -9", run + 1));
        columns.push(&measure(stage, sockets.try_into()?).await?);
    }
    let figures = [
        ("until all shards have a leader", "s", Some(10.0)),
        ("until all clients are back", "s", Some(60.0)),
        ("until all watches work", "s", Some(120.0)),
        ("sockets that healthy nodes have closed", "", Some(0.0)),
        ("refused watches", "", Some(0.0)),
        ("sockets that have broken, or that their clients have left", "", None),
        ("CPU time of the two remaining nodes", "s", None),
    ];
    let figure = |(at, (what, unit, most)): (usize, (&str, _, Option<f64>))| {
        let what = format!("{} sockets, a node is killed: {what}", short(sockets as f64));
        Figure { goal: most.map(Goal::AtMost), ..Figure::new(what, unit, columns.take(at)) }
    };
    Ok(Found { figures: figures.into_iter().enumerate().map(figure).collect(), ..Found::default() })
}

/// Measures one failover on a new cluster. A time is infinite if the cluster has not recovered.
async fn measure(stage: &Stage, sockets: usize) -> anyhow::Result<[f64; 7]> {
    let mut nodes = Nodes::start(stage, 3).await?;
    let urls: Vec<String> = nodes.urls().split(',').map(str::to_owned).collect();
    let crowd = Watchers::gather(&urls, sockets, |user| token(user).expect("a valid name")).await;
    let _limit = CpuLimit::start(nodes.processes().take(2).map(NodeProcess::pid), SHARE);
    sleep(CALM).await;
    let shards = led_shards(&nodes).await? + nodes.metric(2, "rookery_shards_led").await?;
    nodes.kill(2);
    let (killed, used) = (clock::monotonic(), nodes.cpu()?);
    let [mut led, mut back, mut watched] = [f64::INFINITY; 3];
    while watched.is_infinite() && killed.elapsed() < RECOVERY_MAX {
        sleep(POLL).await;
        let is_led = led.is_infinite() && led_shards(&nodes).await.is_ok_and(|it| it >= shards);
        let (census, now) = (crowd.census(), killed.elapsed().as_secs_f64());
        if is_led {
            led = now;
        }
        if back.is_finite() && census.wrong_watches == 0 {
            watched = now;
        } else if back.is_infinite() && census.broken > 0 && census.offline == 0 {
            back = now;
            crowd.thin_out();
        }
    }
    let census = crowd.census();
    let [closed, refused, broken] =
        [census.closed, census.refused_watches, census.broken].map(|count| count as f64);
    Ok([led, back, watched, closed, refused, broken, nodes.cpu()? - used])
}

/// Returns the number of shards that the first two nodes lead.
async fn led_shards(nodes: &Nodes) -> anyhow::Result<f64> {
    Ok(nodes.metric(0, "rookery_shards_led").await? + nodes.metric(1, "rookery_shards_led").await?)
}
