//! Comparison: the same load on other servers, in the same run.

use std::path::{Path, PathBuf};

use crate::ejabberd::Ejabberd;
use crate::figures::{Columns, Figure, Found, Goal, short};
use crate::generator::{Generator, number, report};
use crate::load::{Chats, Load};
use crate::nats::{self, Nats, Positions};
use crate::nodes::{Nodes, Settings};
use crate::{Stage, machine};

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
    let servers: Vec<_> = own.into_iter().chain(others).collect();
    let is_wanted = |load: &Load| stage.chats.is_none_or(|chats| chats == load.chats());
    for load in Load::COMPARED.into_iter().filter(is_wanted) {
        in_turns(stage, &servers, load, &mut found).await?;
    }
    if stage.chats != Some(Chats::Pairs) {
        let rows = servers.iter().map(|(name, server)| vec![name.clone(), server.stores().into()]);
        found.tables.push((vec!["server", "stores of a group message"], rows.collect()));
    }
    Ok(found)
}

/// Measures one load on all servers. The first one is compared with the others.
async fn in_turns(
    stage: &Stage,
    servers: &[(String, Server)],
    load: Load,
    found: &mut Found,
) -> anyhow::Result<()> {
    let mut all: Vec<_> = servers.iter().map(|server| (server, Columns::default())).collect();
    for run in 1..=stage.runs {
        for ((name, server), columns) in &mut all {
            let values = server.measure(stage, load).await?;
            stage.say(&format!("run {run}: {}, {name}: {} msg/s", load.name, short(values[0])));
            columns.push(&values);
        }
    }
    if load.rate.is_some() {
        add_latencies(all, load, found);
    } else {
        add_throughputs(all, load, found);
    }
    Ok(())
}

fn add_latencies(all: Vec<(&(String, Server), Columns)>, load: Load, found: &mut Found) {
    let mut rows = Vec::new();
    for ((name, _), mut columns) in all {
        let cells = columns.medians().into_iter().skip(1).map(short);
        rows.push([name.clone()].into_iter().chain(cells).collect());
        for (at, percentile) in [(1, "p50"), (2, "p99")] {
            let what = format!("send → delivered at {}, {percentile}, {name}", load.name);
            found.figures.push(Figure::new(what, "ms", columns.take(at)));
        }
    }
    found.tables.push((vec![load.name, "delivered p50 ms", "p99 ms"], rows));
}

fn add_throughputs(all: Vec<(&(String, Server), Columns)>, load: Load, found: &mut Found) {
    let head = match load.chats() {
        Chats::Pairs => vec![load.name, "msg/s with receipts"],
        Chats::Groups => vec![load.name, "msg/s", "to the last member p50 ms", "p99 ms"],
    };
    let (mut rows, own) = (Vec::new(), found.figures.len());
    for ((name, server), mut columns) in all {
        let cells = columns.medians().into_iter().take(head.len() - 1).map(short);
        rows.push([name.clone()].into_iter().chain(cells).collect());
        found.figures.push(Figure::new(format!("{}, {name}", load.name), "msg/s", columns.take(0)));
        if let ([own, .., other], false) =
            (&found.figures[own..], matches!(server, Server::Rookery { .. }))
        {
            let what = format!("{}, rookery on three nodes against {name}", load.name);
            found.figures.push(Figure { goal: server.goal(load), ..own.against(other, what) });
        }
    }
    found.tables.push((head, rows));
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
    fn goal(&self, load: Load) -> Option<Goal> {
        let least = match (self, load.group, load.name == Load::EVERYDAY.name) {
            (Self::Ejabberd(_), Some(10), _) => 1.0,
            (Self::Ejabberd(_), Some(100), _) => 3.0,
            (Self::Ejabberd(_), None, true) => 2.0,
            (Self::Nats(_, Positions::Volatile), None, true) => 1.6,
            (Self::Nats(_, Positions::Volatile), None, false) => 1.3,
            _ => return None,
        };
        Some(Goal::AtLeast(least))
    }

    /// Describes the data that the server stores for a group message.
    fn stores(&self) -> &'static str {
        match self {
            Self::Rookery { .. } => {
                "on each node's disk: the message, a copy for each member (from 32 members on, a \
                 reference), and each member's position and receipts"
            }
            Self::Ejabberd(_) => "nothing: a disconnected member misses the message",
            Self::Nats(_, Positions::Replicated) => {
                "the message on three disks, and each member's position in the memory of three servers"
            }
            Self::Nats(_, Positions::Volatile) => {
                "the message on three disks, and each member's position in the memory of one server"
            }
        }
    }

    /// Returns the messages per second, and p50 and p99 of the delivery time in ms.
    async fn measure(&self, stage: &Stage, load: Load) -> anyhow::Result<[f64; 3]> {
        match self {
            Self::Rookery { nodes } => ours(stage, *nodes, load).await,
            Self::Ejabberd(ctl) => ejabberd(stage, ctl, load).await,
            Self::Nats(program, positions) => {
                Nats::start(stage, program).await?.measure(*positions, load, stage.seconds).await
            }
        }
    }
}

async fn ejabberd(stage: &Stage, ctl: &Path, load: Load) -> anyhow::Result<[f64; 3]> {
    let server = Ejabberd::start(stage, ctl).await?;
    let mut client = tokio::process::Command::new(std::env::current_exe()?);
    let index = Load::COMPARED.iter().take_while(|other| other.name != load.name).count();
    client.args(["--all", "--xmpp", &server.port.to_string(), &index.to_string()]);
    client.args(["--seconds", &stage.seconds.to_string()]);
    let report = Generator::spawn(client)?.finish().await?;
    Ok(three(&report, load))
}

async fn ours(stage: &Stage, count: usize, load: Load) -> anyhow::Result<[f64; 3]> {
    // A lone sender would otherwise measure its rate limit. The other servers have none.
    let sections = match load.chats() {
        Chats::Pairs => "",
        Chats::Groups => "[limits]\nframes_per_second = 1000000\nuser_kib_per_second = 1000000",
    };
    let nodes = Nodes::with(stage, count, Settings { sections, ..Settings::default() }).await?;
    Ok(three(&report(stage, &nodes, &load.arguments(stage.seconds)).await?, load))
}

fn three(report: &serde_json::Value, load: Load) -> [f64; 3] {
    let (rate, latency) = match load.chats() {
        Chats::Pairs => ("/receipts_per_s", "/send_to_delivered_ms"),
        Chats::Groups => ("/posts_per_s", "/post_to_last_member_ms"),
    };
    [rate, &format!("{latency}/p50"), &format!("{latency}/p99")]
        .map(|pointer| number(report, pointer))
}
