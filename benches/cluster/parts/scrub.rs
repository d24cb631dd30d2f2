//! Scrub: its effect on delivery times, and its memory by the amount of data.

use std::process::{Command, Stdio};

use actors::clock;

use crate::Stage;
use crate::figures::{Columns, Figure, Found, Goal, short};
use crate::generator::{number, report};
use crate::nodes::Nodes;

const MIB: f64 = (1 << 20) as f64;

pub(super) async fn scrub(stage: &Stage) -> anyhow::Result<Found> {
    let (mut nodes, mut rows, mut stored) = (Nodes::start(stage, 3).await?, Vec::new(), 0);
    for mib in if stage.quick { [32, 64] } else { [64, 640] } {
        stage.say(&format!("storing {mib} MiB"));
        super::backup::store_messages(stage, &nodes, mib - stored).await?;
        stored = mib;
        restart(stage, &mut nodes, false).await?;
        let (begin, before) = (clock::monotonic(), nodes.memory()?.rss);
        let mut verify = tokio::process::Command::new(&stage.rookery);
        verify.args(["verify", "--config"]).arg(nodes.config()).stdout(Stdio::null());
        anyhow::ensure!(verify.status().await?.success(), "`verify` has failed");
        let growth = (nodes.memory()?.rss - before) / MIB / nodes.count() as f64;
        rows.push(vec![mib.to_string(), short(begin.elapsed().as_secs_f64()), short(growth)]);
    }
    let head = vec!["messages MiB", "`verify` seconds", "growth of a node MiB"];
    let figures = beside(stage, &mut nodes).await?;
    Ok(Found { figures, tables: vec![(head, rows)], ..Found::default() })
}

/// Measures messages alone and during the weekly scrub, in turns.
async fn beside(stage: &Stage, nodes: &mut Nodes) -> anyhow::Result<Vec<Figure>> {
    let arguments = format!("--pairs 50 --rate 1000 --warmup 2 --seconds {}", stage.seconds);
    let mut p99 = async |scrubs| {
        restart(stage, nodes, scrubs).await?;
        let report = report(stage, nodes, &arguments).await?;
        let is_unfinished = nodes.metric_max("rookery_scrub_end_seconds").await? == 0.0;
        let has_begun = nodes.data(0).join("scrub").exists();
        anyhow::ensure!(is_unfinished && has_begun == scrubs, "the scrub must last the whole run");
        anyhow::Ok(number(&report, "/send_to_delivered_ms/p99"))
    };
    let mut columns = Columns::default();
    for run in 1..=stage.runs {
        stage.say(&format!("run {run}: 1,000 messages/s alone, then during a scrub"));
        let (alone, beside) = (p99(false).await?, p99(true).await?);
        columns.push(&[alone, beside, beside / alone]);
    }
    Ok(vec![
        Figure::new("1,000 messages/s alone: p99", "ms", columns.take(0)),
        Figure::new("the same during a scrub", "ms", columns.take(1)),
        Figure::new("scrub against alone", "×", columns.take(2)).goal(Goal::AtMost(1.2)),
    ])
}

/// Restarts all nodes without the progress of their scrubs.
async fn restart(stage: &Stage, nodes: &mut Nodes, scrubs: bool) -> anyhow::Result<()> {
    nodes.stop_all().await?;
    for index in 0..nodes.count() {
        let _may_be_missing = std::fs::remove_file(nodes.data(index).join("scrub"));
        let mut command = Command::new(&stage.rookery);
        command.envs(scrubs.then_some(("ROOKERY_SCRUB_AT_START", "1")));
        nodes.launch_by(command, index)?;
    }
    nodes.ready().await.map(drop)
}
