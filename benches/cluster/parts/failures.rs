//! Failures: a reconnect storm, the loss of a node, and a rolling restart.

use actors::clock;

use crate::Stage;
use crate::figures::{Chart, Columns, Figure, Found, Goal, Scale, Series, short};
use crate::generator::{Generator, number, report, sum};
use crate::nodes::Nodes;

/// Number of clients in the reconnect storm.
const STORM: u64 = 10_000;
/// Number of simultaneous logins in a normal run.
const PARALLEL: u32 = 128;
/// Messages per second while a node fails.
const RATE: u32 = 2_000;
/// Duration of the load during a rolling restart, in seconds.
const RESTART_SECONDS: u64 = 40;

pub(crate) async fn storm(stage: &Stage) -> anyhow::Result<Found> {
    let mut found = Found::default();
    let users = stage.users(if stage.quick { 2_000 } else { STORM });
    let mut columns = Columns::default();
    for run in 0..stage.runs {
        stage.say(&format!("run {}: {users} users", run + 1));
        let nodes = Nodes::start(stage, 3).await?;
        let arguments = format!("--storm {users} --parallel {PARALLEL}");
        let calm = report(stage, &nodes, &arguments).await?;
        // The storm uses a new cluster, so that its users have never connected before.
        drop(nodes);
        let nodes = Nodes::start(stage, 3).await?;
        let before = nodes.memory()?.rss;
        let mut generator = Generator::start(stage, &nodes, &format!("--storm {users}"))?;
        generator.until("dropping").await?;
        generator.until("back").await?;
        let grown = nodes.memory()?.rss - before;
        let wild = generator.finish().await?;
        columns.push(&[
            number(&calm, "/comings/0/per_s"),
            number(&calm, "/comings/1/per_s"),
            number(&wild, "/comings/1/authenticated_s"),
            number(&wild, "/comings/1/caught_up_s"),
            number(&wild, "/comings/1/caught_up_ms/p50"),
            number(&wild, "/comings/1/caught_up_ms/p99"),
            100.0 * number(&wild, "/comings/1/resumed") / users as f64,
            number(&wild, "/disconnects"),
            grown / 1_048_576.0,
        ]);
    }
    let count = short(users as f64);
    let mut add = |at: usize, what: String, unit, goal: Option<Goal>| {
        let figure = Figure::new(what, unit, columns.take(at));
        found.figures.push(Figure { goal, ..figure });
    };
    add(0, "first logins, each with a new mailbox".to_owned(), "/s", None);
    let least = Some(Goal::AtLeast(10_000.0));
    add(1, "logins that resume".to_owned(), "/s", least);
    add(2, format!("storm of {count}: until all are authenticated"), "s", None);
    // The goal applies to 10,000 users.
    let most = (users == STORM).then_some(Goal::AtMost(2.0));
    add(3, format!("storm of {count}: until all are caught up"), "s", most);
    add(4, format!("storm of {count}: each caught up, p50"), "ms", None);
    add(5, format!("storm of {count}: each caught up, p99"), "ms", None);
    add(6, format!("storm of {count}: resumed"), "%", Some(Goal::AtLeast(100.0)));
    add(7, format!("storm of {count}: failed attempts"), "", None);
    add(8, format!("storm of {count}: RSS of the nodes above the empty cluster"), "MiB", None);
    Ok(found)
}

pub(crate) async fn failover(stage: &Stage) -> anyhow::Result<Found> {
    let mut found = Found::default();
    let mut columns = Columns::default();
    let mut points = Vec::new();
    // The load lasts longer than an election and the reconnect to another node.
    let seconds = if stage.quick { 5.0 } else { 8.0 };
    for run in 0..stage.runs {
        stage.say(&format!("run {}: {RATE} msg/s, kill -9", run + 1));
        let mut nodes = Nodes::start(stage, 3).await?;
        let leader = nodes.leader().await?;
        let arguments = format!("--pairs 50 --rate {RATE} --warmup 2 --seconds {seconds}");
        let mut generator = Generator::start(stage, &nodes, &arguments)?;
        generator.until("measuring").await?;
        nodes.kill(leader);
        let report = generator.finish().await?;
        let gaps = [
            number(&report, "/longest_gap_ms/p50"),
            number(&report, "/longest_gap_ms/p99"),
            number(&report, "/longest_gap_ms/max"),
        ];
        points.push((run as f64 + 1.0, gaps[2]));
        columns.push(&gaps);
    }
    for (at, what) in ["median client", "99 % of the clients", "all clients"].iter().enumerate() {
        let what = format!("a node is killed: longest time without a check mark, {what}");
        let figure = Figure::new(what, "ms", columns.take(at));
        let goal = (at == 2).then_some(Goal::AtMost(2_000.0));
        found.figures.push(Figure { goal, ..figure });
    }
    found.charts.push(Chart {
        file: "failover",
        title: "Longest time between two check marks of any client while a node is killed"
            .to_owned(),
        x: ("run", Scale::Linear),
        y: ("ms", Scale::Linear),
        series: vec![Series { name: "any client".to_owned(), points }],
    });
    Ok(found)
}

pub(crate) async fn restart(stage: &Stage) -> anyhow::Result<Found> {
    let mut columns = Columns::default();
    let (mut refused, mut failed) = (0.0, 0.0);
    for run in 0..stage.runs {
        stage.say(&format!("run {}: 50 × 8, SIGTERM for each node", run + 1));
        let mut nodes = Nodes::start(stage, 3).await?;
        let arguments = format!("--pairs 50 --outstanding 8 --seconds {RESTART_SECONDS}");
        let mut generator = Generator::start(stage, &nodes, &arguments)?;
        generator.until("measuring").await?;
        let begin = clock::monotonic();
        for index in 0..3 {
            nodes.restart(stage, index).await?;
        }
        let took = begin.elapsed();
        anyhow::ensure!(
            took.as_secs() < RESTART_SECONDS,
            "the restarts took {} s, longer than the load; stop other programs",
            took.as_secs()
        );
        let report = generator.finish().await?;
        refused += sum(&report, "/put_off");
        failed += sum(&report, "/errors") - number(&report, "/errors/goaway");
        let gap = number(&report, "/longest_gap_ms/p99");
        columns.push(&[gap, took.as_secs_f64(), number(&report, "/delivered_per_s")]);
    }
    let figure = |what, unit, values| Figure::new(format!("rolling restart: {what}"), unit, values);
    // A median would hide the failures of single runs.
    let total = |what, count| figure(what, "in all runs", vec![count]).goal(Goal::AtMost(0.0));
    let figures = vec![
        figure("longest time without a check mark, 99 % of the senders", "ms", columns.take(0))
            .goal(Goal::AtMost(1_000.0)),
        total("messages refused temporarily", refused),
        total("failed messages, and connections that ended without `goaway`", failed),
        figure("time for all three nodes", "s", columns.take(1)),
        figure("messages delivered", "/s", columns.take(2)),
    ];
    Ok(Found { figures, ..Found::default() })
}
