//! Community: cost of everyday traffic in groups and direct chats, after a month of history.

mod costs;
mod device;
mod driver;
mod history;
mod mix;
mod oracle;

use std::path::PathBuf;
use std::time::Duration;

use anyhow::Context;
use clap::value_parser;
use futures_util::future::try_join_all;

use self::costs::{Footprint, ROUND_HEAD, Round};
use self::driver::Driver;
use self::history::History;
use self::mix::{DAY, Mix, PERIOD, VISIT_INTERVAL, is_absent};
use crate::Stage;
use crate::figures::{Figure, Found, short};
use crate::nodes::Nodes;
use crate::usage::{Usage, wait_for_quiet_disk};

/// Factor by which the rounds are faster than real life.
const SPEED: u32 = 50;
/// Number of absent users who return at the end.
const RETURNING: usize = 10;

/// Settings of the part.
#[derive(Clone, clap::Args)]
#[group(id = "community")]
pub(crate) struct Options {
    /// Days of history in the part `community`, 1 to 30 [default: 30, with --quick 1].
    #[arg(long, value_parser = value_parser!(u32).range(1..=30))]
    days: Option<u32>,
    /// Duration of the measurement at the real rate in the part `community`, 0 to 86400 seconds.
    /// Multiples of 432 include the largest group [default: 65, with --quick 5].
    #[arg(long, value_parser = value_parser!(u32).range(0..=86_400))]
    real_seconds: Option<u32>,
    /// Directory that keeps the aged data of the part `community`. Later runs measure a copy of
    /// that data, even with another build.
    #[arg(long, value_name = "DIR")]
    keep: Option<PathBuf>,
}

/// Size of a run.
struct Plan {
    mix: Mix,
    days: u32,
    /// Span of the schedule in each sped-up round.
    round: Duration,
    /// Span of the schedule at the real rate.
    real: Duration,
}

/// Measured binary, with its node and its users.
struct Subject<'a> {
    name: &'static str,
    // The devices end before their node.
    driver: Driver<'a>,
    nodes: Nodes,
    /// Time up to which the schedule has been played.
    played: Duration,
    rounds: Vec<Round>,
    footprint: Footprint,
}

pub(super) async fn community(stage: &Stage) -> anyhow::Result<Found> {
    let plan = Plan::new(stage);
    let mut subjects = prepare(stage, &plan).await?;
    for run in 1..=stage.runs {
        for subject in &mut subjects {
            stage.say(&format!("{}: round {run} of {}", subject.name, stage.runs));
            subject.nodes.resume();
            subject.measure(plan.round, SPEED).await?;
            subject.measure_memory().await?;
            subject.nodes.suspend();
        }
    }
    subjects.iter_mut().for_each(|subject| subject.nodes.resume());
    if !plan.real.is_zero() {
        // The nodes are almost idle at this rate, so they can run at the same time.
        stage.say(&format!("{} s at the real rate", plan.real.as_secs()));
        try_join_all(subjects.iter().map(|subject| wait_for_quiet_disk(&subject.nodes))).await?;
        try_join_all(subjects.iter_mut().map(|subject| subject.measure(plan.real, 1))).await?;
    }
    let mut found = results(&subjects, plan.mix.accounts);
    for subject in &mut subjects {
        stage.say(&format!("{}: checking all messages", subject.name));
        found.notes.push(subject.verify(&plan.mix).await?);
    }
    Ok(found)
}

/// Ages a community with each binary, and returns the nodes suspended. The baseline comes first.
async fn prepare<'a>(stage: &Stage, plan: &'a Plan) -> anyhow::Result<Vec<Subject<'a>>> {
    let baseline = stage.baseline.iter().map(|path| ("baseline", path));
    let mut aged = Vec::new();
    for (name, rookery) in baseline.chain([("this program", &stage.rookery)]) {
        stage.say(&format!("{name}: aging {} accounts", short(plan.mix.accounts as f64)));
        let own = Stage { rookery: rookery.clone(), ..stage.clone() };
        let folder = format!("{}-{}x{}", name.replace(' ', "-"), plan.mix.accounts, plan.days);
        let kept = stage.community.keep.as_ref().map(|dir| dir.join(folder));
        let history = History::prepare(&own, &plan.mix, plan.days, kept).await.context(name)?;
        aged.push((name, own, history));
    }
    let mut subjects = Vec::new();
    for (name, own, history) in aged {
        let mut subject = Subject::start(name, &own, plan, history).await.context(name)?;
        subject.nodes.suspend();
        subjects.push(subject);
    }
    Ok(subjects)
}

/// Returns the figures of each binary, and their ratios if there is a baseline.
fn results(subjects: &[Subject<'_>], accounts: usize) -> Found {
    let mut found = Found::default();
    let mut all = subjects.iter().map(|subject| subject.figures(accounts));
    match (all.next().unwrap_or_default(), all.next()) {
        (own, None) => found.figures = own,
        (baseline, Some(own)) => {
            for (other, own) in baseline.into_iter().zip(own) {
                let ratio = own.against(&other, format!("{}, against baseline", own.what));
                let other = Figure { what: format!("{}, baseline", other.what), ..other };
                found.figures.extend([other, own, ratio]);
            }
        }
    }
    let rows = subjects.iter().flat_map(|it| it.rounds.iter().map(|round| round.row(it.name)));
    found.tables.push((ROUND_HEAD.into(), rows.collect()));
    found.notes.push(
        "The traffic mix is an assumption: see *Community* in docs/reference/benchmarking.md."
            .to_owned(),
    );
    found
}

impl Options {
    /// Returns the arguments that repeat these settings.
    pub(crate) fn arguments(&self) -> String {
        let days = self.days.map(|days| format!(" --days {days}"));
        let real = self.real_seconds.map(|seconds| format!(" --real-seconds {seconds}"));
        let keep = self.keep.as_ref().map(|dir| format!(" --keep {}", dir.display()));
        [days, real, keep].into_iter().flatten().collect()
    }
}

impl Plan {
    fn new(stage: &Stage) -> Self {
        let (accounts, days, periods, real_seconds) =
            if stage.quick { (100, 1, 1, 5) } else { (1_000, 30, 2, 65) };
        Self {
            mix: Mix::new(accounts),
            days: stage.community.days.unwrap_or(days),
            round: PERIOD * periods,
            real: Duration::from_secs(stage.community.real_seconds.unwrap_or(real_seconds).into()),
        }
    }
}

impl<'a> Subject<'a> {
    /// Starts the node, and brings it into the steady state of the sped-up rounds.
    async fn start(
        name: &'static str,
        stage: &Stage,
        plan: &'a Plan,
        history: History,
    ) -> anyhow::Result<Self> {
        let History { mut nodes, groups } = history;
        let (aged, stored) = (DAY * plan.days, nodes.state_bytes(0) as f64);
        nodes.launch(stage, 0)?;
        nodes.ready().await?;
        stage.say(&format!("{name}: warming up process {}", nodes.pid(0)?));
        let (mut driver, deliveries) = Driver::resume(&plan.mix, &nodes, groups, aged);
        let footprint = Footprint { days: plan.days, deliveries, stored, ..Footprint::default() };
        // After one visit of each user, the next logins find the usual number of new messages.
        let visited = aged + PERIOD * VISIT_INTERVAL.div_duration_f64(PERIOD).ceil() as u32;
        driver.play_at_full_speed(plan.mix.steps(&(aged..visited))).await?;
        wait_for_quiet_disk(&nodes).await?;
        // Each round pays for the last checkpoint of the one before, so the first needs one, too.
        let played = visited + PERIOD;
        driver.play(visited..played, SPEED).await?;
        Ok(Self { name, driver, nodes, played, rounds: Vec::new(), footprint })
    }

    /// Measures the next span of the schedule.
    async fn measure(&mut self, length: Duration, speed: u32) -> anyhow::Result<()> {
        let span = self.played..self.played + length;
        self.played = span.end;
        let before = Usage::of(&self.nodes, 0).await?;
        let deliveries = self.driver.play(span, speed).await.context(self.name)?;
        let usage = Usage::of(&self.nodes, 0).await?.since(before, 1.0);
        self.rounds.push(Round { speed, length, deliveries, usage });
        Ok(())
    }

    /// Records the memory after a round, whose message to the largest group loads all mailboxes.
    async fn measure_memory(&mut self) -> anyhow::Result<()> {
        self.footprint.counted = self.nodes.metric(0, "rookery_state_bytes").await?;
        self.footprint.resident = self.nodes.memory()?.rss;
        Ok(())
    }

    /// Checks the messages of all active and some absent users. Returns a note for the report.
    async fn verify(&mut self, mix: &Mix) -> anyhow::Result<String> {
        let returning = (0..mix.accounts).filter(|user| is_absent(*user)).take(RETURNING);
        let users: Vec<usize> = mix.active_users().chain(returning).collect();
        let messages = self.driver.verify(&users).await.context(self.name)?;
        Ok(format!(
            "No message was lost, duplicated or out of order with {}: {} messages to {} users, of \
             whom {RETURNING} had been absent.",
            self.name,
            short(messages as f64),
            users.len()
        ))
    }

    fn figures(&self, accounts: usize) -> Vec<Figure> {
        let traffic = [SPEED, 1].map(|speed| costs::figures(&self.rounds, speed, accounts));
        traffic.into_iter().flatten().chain(self.footprint.figures(accounts)).collect()
    }
}
