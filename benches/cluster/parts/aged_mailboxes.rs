//! Aged mailboxes: cost of single messages and of idle users, after a month of history.

use std::time::Duration;

use crate::Stage;
use crate::crowd::Crowd;
use crate::figures::{Figure, Found, Goal};
use crate::nodes::Nodes;
use crate::usage::{CHECKPOINTED, KIB, Usage};

const USERS: usize = 400;
/// Numbers of messages that the users of each cohort have sent. They have received as many.
const HISTORIES: [usize; 5] = [100, 200, 300, 400, 500];
/// Number of users to whom each user has written.
const FRIENDS: usize = 10;
/// Messages per second at which few mailboxes change twice between two checkpoints.
const SLOW: u32 = 10;
/// Messages per second at which users write rarely, but each shard has work in each second.
const STEADY: u32 = 100;

pub(super) async fn aged(stage: &Stage) -> anyhow::Result<Found> {
    let (divisor, seconds, silence) = if stage.quick { (50, 2, 10) } else { (1, 15, 60) };
    let nodes = Nodes::start(stage, 3).await?;
    let users: Vec<usize> = (0..USERS).collect();
    let mut crowd = Crowd::connect(&nodes, &users).await?;
    stage.say(&format!("writing the history of {USERS} users"));
    for (cohort, history) in users.chunks(USERS / HISTORIES.len()).zip(HISTORIES) {
        crowd.chat(cohort, FRIENDS, history / divisor).await?;
    }
    tokio::time::sleep(CHECKPOINTED).await;

    let mut traffic = async |rate| {
        stage.say(&format!("{rate} msg/s between random users"));
        let before = Usage::mean(&nodes).await?;
        crowd.random_traffic(USERS, rate, seconds).await?;
        tokio::time::sleep(CHECKPOINTED).await;
        anyhow::Ok(Usage::mean(&nodes).await?.since(before, f64::from(rate * seconds)))
    };
    let (slow, steady) = (traffic(SLOW).await?, traffic(STEADY).await?);

    stage.say(&format!("{silence} s of silence"));
    let before = Usage::mean(&nodes).await?;
    tokio::time::sleep(Duration::from_secs(silence)).await;
    let idle = Usage::mean(&nodes).await?.since(before, USERS as f64 * silence as f64 / 60.0);

    let [entries, journal, checkpoints] = figures(&format!("message at {SLOW} msg/s"), slow);
    let mut all = vec![entries, journal, checkpoints.goal(Goal::AtMost(8.0))];
    let [entries, journal, checkpoints] = figures(&format!("message at {STEADY} msg/s"), steady);
    all.extend([entries.goal(Goal::AtMost(4.0)), journal, checkpoints]);
    all.extend(figures("idle user and minute", idle));
    let counted = nodes.metric_max("rookery_state_bytes").await?;
    let resident = nodes.metric_max("process_resident_memory_bytes").await?;
    all.extend([
        kib("idle user and minute: all writes", idle.written()).goal(Goal::AtMost(1.0)),
        kib("idle user: counted memory", counted / USERS as f64),
        kib("idle user: share of the resident memory", resident / USERS as f64),
    ]);
    Ok(Found { figures: all, ..Found::default() })
}

fn figures(subject: &str, usage: Usage) -> [Figure; 3] {
    [
        Figure::new(format!("{subject}: Raft log"), "entries", vec![usage.entries]),
        kib(&format!("{subject}: journal"), usage.journal),
        kib(&format!("{subject}: checkpoints"), usage.checkpoints),
    ]
}

fn kib(what: &str, bytes: f64) -> Figure {
    Figure::new(what, "KiB", vec![bytes / KIB])
}
