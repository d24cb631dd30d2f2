//! Backups: their memory by the amount of data, and their effect on messages.

use std::process::Stdio;
use std::time::Duration;

use actors::clock;
use anyhow::Context;
use serde_json::Value;
use tempfile::TempDir;
use tokio::process::Command;

use super::media::upload_many;
use crate::Stage;
use crate::figures::{Columns, Figure, Found, Goal, short};
use crate::generator::{number, report};
use crate::nodes::Nodes;

const MIB: f64 = (1 << 20) as f64;
/// Load that stores 16 MiB of messages a second, with the copies of the senders.
const FILL: &str = "--pairs 50 --rate 256 --body-bytes 32768 --warmup 0";
/// Time between two looks at the memory.
const POLL: Duration = Duration::from_millis(100);

/// Measurements of one whole backup.
struct Backup {
    seconds: f64,
    /// Highest resident memory of the command, in MiB.
    command: f64,
    /// Highest growth of the resident memory of all nodes together, in MiB.
    nodes: f64,
}

pub(super) async fn backup(stage: &Stage) -> anyhow::Result<Found> {
    let (mut found, mut rows, mut stored) = (Found::default(), Vec::new(), 0);
    let nodes = Nodes::start(stage, 3).await?;
    for mib in if stage.quick { [128, 256] } else { [1_024, 10_240] } {
        stage.say(&format!("storing {mib} MiB"));
        // An eighth of the data is messages.
        let (messages, files) = ((mib - stored) / 8, (mib - stored) / 8 * 7);
        store_messages(stage, &nodes, messages).await?;
        upload_many(&nodes, files).await?;
        if stored == 0 {
            beside(stage, &nodes, &mut found).await?;
        }
        stored = mib;
        let Backup { seconds, command, nodes } = save(stage, &nodes).await?;
        stage.say(&format!("saved in {} s with {} MiB of memory", short(seconds), short(command)));
        rows.push(vec![mib.to_string(), short(seconds), short(command), short(nodes)]);
        found.figures.push(Figure::new(format!("memory for {mib} MiB"), "MiB", vec![command]));
    }
    let head = vec!["data MiB", "seconds", "memory of the command MiB", "growth of the nodes MiB"];
    found.tables.push((head, rows));
    Ok(found)
}

pub(super) async fn store_messages(stage: &Stage, nodes: &Nodes, mib: usize) -> anyhow::Result<()> {
    report(stage, nodes, &format!("{FILL} --seconds {}", mib / 16)).await.map(drop)
}

/// Measures messages alone, and then during a backup.
async fn beside(stage: &Stage, nodes: &Nodes, found: &mut Found) -> anyhow::Result<()> {
    let seconds = save(stage, nodes).await?.seconds;
    let arguments = format!("--pairs 50 --rate 1000 --warmup 1 --seconds {seconds:.1}");
    let mut columns = Columns::default();
    for run in 0..stage.runs {
        stage.say(&format!("run {}: 1,000 messages/s alone, then during a backup", run + 1));
        let p99 = |report: &Value| number(report, "/send_to_delivered_ms/p99");
        let alone = p99(&report(stage, nodes, &arguments).await?);
        let after_warmup = async {
            tokio::time::sleep(Duration::from_secs(1)).await;
            save(stage, nodes).await
        };
        let (busy, _) = tokio::try_join!(report(stage, nodes, &arguments), after_warmup)?;
        // Printed at once: the figures stay useful if a later step fails.
        stage.say(&format!("p99: {} ms, then {}", short(alone), short(p99(&busy))));
        columns.push(&[alone, p99(&busy), p99(&busy) / alone]);
    }
    found.figures.push(Figure::new("1,000 messages/s alone: p99", "ms", columns.take(0)));
    found.figures.push(Figure::new("the same during a backup: p99", "ms", columns.take(1)));
    let ratio = Figure::new("p99 during a backup, compared with alone", "×", columns.take(2));
    found.figures.push(ratio.goal(Goal::AtMost(2.0)));
    Ok(())
}

/// Saves the cluster to an empty directory on the disk of the nodes.
async fn save(stage: &Stage, nodes: &Nodes) -> anyhow::Result<Backup> {
    let to = TempDir::with_prefix_in("backup-", &stage.out)?;
    let (begin, before) = (clock::monotonic(), nodes.memory()?.rss);
    let mut command = Command::new(&stage.rookery);
    command.arg("backup").arg("--to").arg(to.path()).arg("--config").arg(nodes.config());
    let mut child = command.stdout(Stdio::null()).kill_on_drop(true).spawn()?;
    let status = format!("/proc/{}/status", child.id().context("the backup has ended")?);
    let mut backup = Backup { seconds: 0.0, command: 0.0, nodes: 0.0 };
    while child.try_wait()?.is_none() {
        let text = std::fs::read_to_string(&status)?;
        let peak = text.lines().find_map(|line| line.strip_prefix("VmHWM:"));
        let kib = peak.and_then(|peak| peak.split_whitespace().next()?.parse::<f64>().ok());
        backup.command = backup.command.max(kib.unwrap_or_default() / 1024.0);
        backup.nodes = backup.nodes.max((nodes.memory()?.rss - before) / MIB);
        tokio::time::sleep(POLL).await;
    }
    anyhow::ensure!(child.wait().await?.success(), "the backup has failed");
    backup.seconds = begin.elapsed().as_secs_f64();
    Ok(backup)
}
