//! Half-dead machines: the time from the start of a defect until all clients go on.

use std::ops::Range;
use std::process::Stdio;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use actors::clock;
use anyhow::Context;
use rand::distr::{Alphanumeric, SampleString};
use rookery_client::{Client, Credential, Event, Options};
use testkit::cluster::defects::Defect;
use testkit::cluster::faulty_cluster::FaultyCluster;
use testkit::cluster::{Program, User, preload};
use tokio::sync::mpsc::Receiver;
use tokio::task::JoinSet;
use tokio::time::{interval, sleep};

use crate::Stage;
use crate::figures::{Columns, Figure, Found, Goal, median, short};

/// Each defect, with its description and its goal for senders in seconds.
const DEFECTS: [(Defect, &str, u64); 8] = [
    (Defect::Silent, "a machine answers nothing", 3),
    (Defect::HungDisk, "a disk hangs", 5),
    (Defect::CutLink, "a link is cut", 5),
    (Defect::CutOneWay, "a link is cut in one direction", 5),
    (Defect::FlappingLink, "a link is cut for 1.5 of each 3 s", 20),
    (Defect::SlowDisk, "each flush of a disk takes 800 ms", 20),
    (Defect::Starved, "a node runs for 50 of each 500 ms", 20),
    (Defect::THIN_LINKS, "the links of a node carry 2 Mbit/s", 20),
];
/// Goal for a client that only reads from a silent machine, in seconds.
const READER_GOAL: u64 = 8;
/// Time for which a defect lasts beyond its goal.
const BEYOND: Duration = Duration::from_secs(5);
const PAIRS: usize = 27;
const PAUSE: Duration = Duration::from_millis(100);
const BODY_BYTES: usize = 1_000;
/// Time after which a check mark or a delivery is late.
const LATE: Duration = Duration::from_millis(250);

/// Late check marks and late messages.
#[derive(Clone)]
struct Delays {
    began: Instant,
    /// Times from the sending to the arrival, at senders and at readers.
    late: Arc<Mutex<[Vec<Range<Duration>>; 2]>>,
}

impl Delays {
    /// Records an arrival at a sender (0) or at a reader (1).
    fn arrived(&self, side: usize, sent: Duration) {
        let now = self.began.elapsed();
        if now > sent + LATE {
            self.late.lock().unwrap_or_else(PoisonError::into_inner)[side].push(sent..now);
        }
    }
}

pub(crate) async fn half_dead(stage: &Stage) -> anyhow::Result<Found> {
    let program = stage.program()?;
    let (mut found, mut rows) = (Found::default(), Vec::new());
    let ignores_preload = preload::check(&stage.rookery).err();
    found
        .notes
        .extend(ignores_preload.iter().map(|why| format!("Disks were not measured: {why}.")));
    for (defect, what, goal) in DEFECTS {
        if defect.needs_preload() && ignores_preload.is_some() {
            continue;
        }
        let reader_goal = if defect == Defect::Silent { READER_GOAL } else { goal };
        let mut columns = Columns::default();
        for run in 0..stage.runs {
            stage.say(&format!("run {}: {what}", run + 1));
            columns
                .push(&measure(program, defect, Duration::from_secs(reader_goal) + BEYOND).await?);
        }
        rows.push(
            [what.to_owned()].into_iter().chain(columns.medians().into_iter().map(short)).collect(),
        );
        for (side, (who, goal)) in [("senders", goal), ("readers", reader_goal)].iter().enumerate()
        {
            let figure = Figure::new(format!("{what}: all {who} go on"), "s", columns.take(side));
            found.figures.push(figure.goal(Goal::AtMost(*goal as f64)));
        }
    }
    match pages(stage, program).await {
        Ok([senders, readers]) => {
            let what = "a machine answers nothing, pages in Chromium";
            rows.insert(1, vec![what.to_owned(), short(median(&senders)), short(median(&readers))]);
            let figure =
                |who, values| Figure::new(format!("{what}: the {who} goes on"), "s", values);
            found.figures.push(figure("sender", senders).goal(Goal::AtMost(DEFECTS[0].2 as f64)));
            found.figures.push(figure("reader", readers).goal(Goal::AtMost(READER_GOAL as f64)));
        }
        Err(error) => found.notes.push(format!("Pages were not measured: {error:#}.")),
    }
    found.tables.push((vec!["fault", "senders, s", "readers, s"], rows));
    Ok(found)
}

/// Returns the times until all senders and all readers go on, in seconds.
async fn measure(program: Program, defect: Defect, lasts: Duration) -> anyhow::Result<[f64; 2]> {
    let cluster = FaultyCluster::start(program, "").await;
    let delays = Delays { began: clock::monotonic(), late: Arc::default() };
    let (urls, mut tasks, mut readers) = (cluster.urls(), JoinSet::new(), Vec::new());
    for pair in 0..PAIRS {
        let users = ["sender", "reader"].map(|name| cluster.user_without_account(name));
        let (reader, events) = connect(&users[1], &urls[pair / 3 % 3]).await?;
        tasks.spawn(read(events, delays.clone()));
        readers.push(reader);
        let (sender, mut events) = connect(&users[0], &urls[pair % 3]).await?;
        tasks.spawn(async move { while events.recv().await.is_some() {} });
        tasks.spawn(write(sender, users[1].conv(), delays.clone()));
    }
    sleep(Duration::from_secs(2)).await;
    let struck = delays.began.elapsed();
    cluster.during(defect, sleep(lasts)).await;
    let mended = delays.began.elapsed();
    // A message that waits until the end of the defect counts. One that the repair delays does not.
    sleep(BEYOND / 2).await;
    let late = delays.late.lock().unwrap_or_else(PoisonError::into_inner);
    Ok(late.each_ref().map(|all| {
        let last = all.iter().filter(|it| it.start + LATE < mended).map(|it| it.end).max();
        last.unwrap_or_default().saturating_sub(struck).as_secs_f64()
    }))
}

async fn connect(user: &User, url: &str) -> anyhow::Result<(Client, Receiver<Event>)> {
    let options =
        Options::new(&[url.to_owned()], &user.name, Credential::Token(user.token.clone()));
    let (client, mut events) = Client::connect(options);
    while !matches!(events.recv().await.context("a client stopped")?, Event::Connected { .. }) {}
    Ok((client, events))
}

/// Sends messages at fixed times. Each begins with its time, in microseconds.
async fn write(client: Client, to: String, delays: Delays) {
    let mut times = interval(PAUSE);
    loop {
        let sent = times.tick().await.into_std().saturating_duration_since(delays.began);
        let filling = Alphanumeric.sample_string(&mut rand::rng(), BODY_BYTES);
        let ticket = client.send(&to, &format!("{} {filling}", sent.as_micros()));
        let delays = delays.clone();
        tokio::spawn(async move { ticket.await.map(|_| delays.arrived(0, sent)) });
    }
}

async fn read(mut events: Receiver<Event>, delays: Delays) {
    while let Some(event) = events.recv().await {
        if let Event::Message { message, .. } = event
            && let Some(Ok(sent)) = message.body.split(' ').next().map(str::parse)
        {
            delays.arrived(1, Duration::from_micros(sent));
        }
    }
}

/// Returns the times of a page that sends and of a page that only reads, in seconds.
async fn pages(stage: &Stage, program: Program) -> anyhow::Result<[Vec<f64>; 2]> {
    stage.say("pages in Chromium");
    let mut node = tokio::process::Command::new("node");
    node.current_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/../../web"));
    node.args(["tools/silent-node.js", &stage.runs.to_string()]).env("ROOKERY", program.path);
    let output = node.stderr(Stdio::inherit()).kill_on_drop(true).output().await?;
    serde_json::from_slice(&output.stdout).context("`web/tools/silent-node.js` has failed")
}
