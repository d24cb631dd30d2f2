//! Comparison: the same load on other servers, in the same run.

use std::path::{Path, PathBuf};

use crate::ejabberd::Ejabberd;
use crate::figures::{Columns, Figure, Found, Goal, short};
use crate::generator::{Generator, number, report};
use crate::nats::{self, Nats, Positions};
use crate::nodes::Nodes;
use crate::{Stage, machine};

const PAIRS: u32 = 50;
const OUTSTANDING: u32 = 8;

/// Server in the comparison.
enum Server {
    Rookery { nodes: usize },
    Ejabberd(PathBuf),
    Nats(PathBuf, Positions),
}

pub(crate) async fn compare(stage: &Stage) -> anyhow::Result<Found> {
    let mut found = Found::default();
    let others = installed(&mut found.notes);
    if others.is_empty() {
        return Ok(found);
    }
    let own = [("rookery, three nodes", 3), ("rookery, one node", 1)];
    let own = own.map(|(name, nodes)| (name.to_owned(), Server::Rookery { nodes }));
    let mut servers: Vec<_> =
        own.into_iter().chain(others).map(|server| (server, Columns::default())).collect();
    for run in 1..=stage.runs {
        for ((name, server), columns) in &mut servers {
            let values = server.measure(stage).await?;
            stage.say(&format!("run {run}: {name}: {} msg/s", short(values[0])));
            columns.push(&values);
        }
    }
    let mut rows = Vec::new();
    for ((name, server), mut columns) in servers {
        let cells = columns.medians().into_iter().map(short);
        rows.push([name.clone()].into_iter().chain(cells).collect());
        let figure = Figure::new(&name, "msg/s", columns.take(0));
        let what = format!("rookery on three nodes, compared with {name}");
        let ratio = server.goal().map(|goal| found.figures[0].against(&figure, what).goal(goal));
        found.figures.push(figure);
        found.figures.extend(ratio);
    }
    let head = vec!["50 pairs × 8", "msg/s with receipts", "receipt p50 ms", "p99 ms"];
    found.tables.push((head, rows));
    Ok(found)
}

/// Returns the other servers with their names, and adds a note for each missing one.
fn installed(notes: &mut Vec<String>) -> Vec<(String, Server)> {
    let mut servers = Vec::new();
    match machine::find("ejabberdctl") {
        Some(ctl) => servers.push(("one ejabberd without flushes".into(), Server::Ejabberd(ctl))),
        None => notes.push("Skipped: `ejabberdctl` is not installed.".to_owned()),
    }
    match machine::find("nats-server").map(|program| (nats::version(&program), program)) {
        Some((Ok(version), program)) => {
            for (kind, positions) in
                [("replicated", Positions::Replicated), ("volatile", Positions::Volatile)]
            {
                let name = format!("NATS JetStream {version}, {kind} positions");
                servers.push((name, Server::Nats(program.clone(), positions)));
            }
        }
        Some((Err(why), _)) => notes.push(format!("Skipped: {why}.")),
        None => notes.push("Skipped: `nats-server` is not installed.".to_owned()),
    }
    servers
}

impl Server {
    /// Returns the goal for the throughput of three nodes, compared with this server.
    fn goal(&self) -> Option<Goal> {
        match self {
            Self::Rookery { .. } => None,
            Self::Ejabberd(_) => Some(Goal::AtLeast(4.0)),
            Self::Nats(..) => Some(Goal::AtLeast(2.1)),
        }
    }

    /// Returns the receipts per second, and p50 and p99 of the time until a receipt in ms.
    async fn measure(&self, stage: &Stage) -> anyhow::Result<[f64; 3]> {
        match self {
            Self::Rookery { nodes } => ours(stage, *nodes).await,
            Self::Ejabberd(ctl) => ejabberd(stage, ctl).await,
            Self::Nats(program, positions) => {
                Nats::start(stage, program)?
                    .measure(*positions, PAIRS, OUTSTANDING, stage.seconds)
                    .await
            }
        }
    }
}

async fn ejabberd(stage: &Stage, ctl: &Path) -> anyhow::Result<[f64; 3]> {
    let server = Ejabberd::start(stage, ctl).await?;
    let mut client = tokio::process::Command::new(std::env::current_exe()?);
    client.args([
        "--all",
        "--xmpp",
        &server.port.to_string(),
        "--seconds",
        &stage.seconds.to_string(),
    ]);
    let report = Generator::spawn(client)?.finish().await?;
    Ok(three(&report))
}

async fn ours(stage: &Stage, count: usize) -> anyhow::Result<[f64; 3]> {
    let nodes = Nodes::start(stage, count).await?;
    let seconds = stage.seconds;
    let arguments =
        format!("--pairs {PAIRS} --outstanding {OUTSTANDING} --warmup 1 --seconds {seconds}");
    Ok(three(&report(stage, &nodes, &arguments).await?))
}

fn three(report: &serde_json::Value) -> [f64; 3] {
    ["/receipts_per_s", "/send_to_receipt_ms/p50", "/send_to_receipt_ms/p99"]
        .map(|pointer| number(report, pointer))
}

/// Measures ejabberd, in a child process of the benchmark.
pub(crate) fn talk(port: u16, seconds: f64) -> anyhow::Result<()> {
    crate::xmpp::run(port, PAIRS as usize, OUTSTANDING as usize, seconds)
}
