//! Load generator: measures throughput and latency of a cluster, and checks that no message is
//! lost.
//!
//! Pairs of users or the members of one group exchange messages. Readers can request lists and
//! pages of messages meanwhile. Each user is a task, and all tasks share one thread, because the
//! cluster runs on the same machine. With `--rate`, sends are due at fixed times and latency counts
//! from there. A slow cluster cannot hide its delay by slowing down the users.
//!
//! ```text
//! cargo run --release --example load -- --pairs 400 --outstanding 1 --body-bytes 572
//! cargo run --release --example load -- --pairs 50 --outstanding 8 --seconds 10
//! cargo run --release --example load -- --rate 2000 --seconds 30 --json
//! cargo run --release --example load -- --group 100 --posters 10 --rate 50 --seconds 30
//! cargo run --release --example load -- --pairs 0 --idle 5000 --hold 60
//! cargo run --release --example load -- --rate 2000 --pages 500 --seconds 30
//! cargo run --release --example load -- --storm 10000
//! ```
//!
//! Lines on standard error that begin with `mark` tell other programs the phase of the measurement.

mod clock;
mod group;
mod history_readers;
mod report;
mod sender;
mod shared_state;
mod storm;
mod tokens;

use std::path::PathBuf;
use std::process::ExitCode;
use std::rc::Rc;
use std::time::Duration;

use clap::Parser;
use futures_util::future::{join_all, try_join_all};
use hyper::Method;
use rookery_client::{Connection, Event, Happened, Letter, http};
use tokio::task::{JoinSet, LocalSet};

use self::sender::Sender;
use self::shared_state::Clients;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// Measures throughput and latency of a cluster, and checks that no message is lost.
#[derive(Parser)]
struct Arguments {
    /// Addresses of the nodes, separated by commas. The two users of a pair use different nodes.
    #[arg(long, value_delimiter = ',', value_parser = http::address, default_values = [
        "http://127.0.0.1:8080", "http://127.0.0.1:8081", "http://127.0.0.1:8082",
    ])]
    urls: Vec<String>,
    /// Number of pairs of a sender and a receiver. Can be 0 with --idle.
    #[arg(long, default_value_t = 50)]
    pairs: usize,
    /// Measure one group with this many members instead of pairs, 2 to 1024. The members use all
    /// nodes.
    #[arg(long, conflicts_with = "pairs")]
    group: Option<usize>,
    /// Number of group members who send messages.
    #[arg(long, default_value_t = 1, requires = "group")]
    posters: usize,
    /// Number of unanswered messages for each sender, 1 or more. Has no effect with --rate.
    #[arg(long, default_value_t = 8, value_parser = at_least_one)]
    outstanding: usize,
    /// Messages per second of all senders together, at fixed times [default: as many as
    /// --outstanding allows].
    #[arg(long, value_parser = more_than_zero)]
    rate: Option<f64>,
    /// Duration of the measurement, in seconds.
    #[arg(long, default_value_t = 10.0, value_parser = some_seconds)]
    seconds: f64,
    /// Duration of sending before the measurement, in seconds.
    #[arg(long, default_value_t = 2.0, value_parser = seconds)]
    warmup: f64,
    /// Time to wait for late messages after the last arrival, in seconds.
    #[arg(long, default_value_t = 15.0, value_parser = seconds)]
    grace: f64,
    /// Size of each message body in bytes, at most 32768. It has a few numbers, and random letters.
    #[arg(long, default_value_t = 160, value_parser = body_bytes)]
    body_bytes: usize,
    /// Number of additional users who only send heartbeats.
    #[arg(long, default_value_t = 0)]
    idle: usize,
    /// Time with only the idle users before any message is sent, in seconds.
    #[arg(long, default_value_t = 0.0, value_parser = seconds)]
    settle: f64,
    /// Instead of pairs: connect this many users, disconnect all at once, and reconnect all at
    /// once.
    #[arg(long, conflicts_with_all = ["group", "pairs", "pages", "idle"], value_parser = at_least_one)]
    storm: Option<usize>,
    /// Number of users who connect at the same time [default: 128, and all users for the
    /// reconnect].
    #[arg(long, requires = "storm", value_parser = at_least_one)]
    parallel: Option<usize>,
    /// Time to stay connected after the measurement, in seconds.
    #[arg(long, default_value_t = 0.0, value_parser = seconds)]
    hold: f64,
    /// Store messages while the receivers are offline, then deliver them. In a group, only the
    /// senders stay online.
    #[arg(long)]
    offline: bool,
    /// HTTP requests per second, at fixed times: in turn a list of 200 conversations and a page of
    /// 50 messages [default: none].
    #[arg(long, conflicts_with = "group", value_parser = more_than_zero)]
    pages: Option<f64>,
    /// Number of users who make these requests in turn.
    #[arg(long, default_value_t = 100, requires = "pages", value_parser = at_least_one)]
    readers: usize,
    /// Number of readers with the same friends, 1 to 300. A lower value means more different users
    /// in the lists.
    #[arg(long, default_value_t = 100, requires = "pages")]
    friends_shared_by: usize,
    /// Make only one request for each reader, to measure reads without data in memory. First run
    /// with the same --prefix and without --cold, then restart the nodes.
    #[arg(long, requires = "pages", requires = "prefix")]
    cold: bool,
    /// Frame format: json or msgpack.
    #[arg(long, default_value = "json", value_parser = ["json", "msgpack"])]
    format: String,
    /// Prefix of the user names. The same prefix uses the same users again [default: a new one for
    /// each run].
    #[arg(long)]
    prefix: Option<String>,
    /// Configuration of the cluster, for the token secret [default: ./data/dev/cluster.toml; if
    /// that file is missing, users register].
    #[arg(long)]
    config: Option<PathBuf>,
    /// Token secret, instead of the configuration.
    #[arg(long, conflicts_with = "config")]
    token_secret: Option<String>,
    /// Name of the cluster, for --token-secret.
    #[arg(long, default_value = "dev", requires = "token_secret")]
    cluster: String,
    /// Print the result as JSON.
    #[arg(long)]
    json: bool,
}

/// Maximum duration: one day. A larger value is probably in another unit.
const SECONDS_MAX: f64 = 86_400.0;

fn seconds(text: &str) -> Result<f64, String> {
    let value: f64 = text.parse().map_err(|_| "not a number of seconds".to_owned())?;
    let fits = (0.0..=SECONDS_MAX).contains(&value);
    fits.then_some(value).ok_or_else(|| format!("must be 0 to {SECONDS_MAX} seconds"))
}

fn some_seconds(text: &str) -> Result<f64, String> {
    let value = seconds(text)?;
    (value > 0.0).then_some(value).ok_or_else(|| "must be more than 0 seconds".to_owned())
}

fn more_than_zero(text: &str) -> Result<f64, String> {
    let value: f64 = text.parse().map_err(|_| "not a number per second".to_owned())?;
    let fits = value > 0.0 && value.is_finite();
    fits.then_some(value).ok_or_else(|| "must be more than 0 per second".to_owned())
}

fn at_least_one(text: &str) -> Result<usize, String> {
    let value: usize = text.parse().map_err(|_| "not a whole number".to_owned())?;
    (value > 0).then_some(value).ok_or_else(|| "must be 1 or more".to_owned())
}

fn body_bytes(text: &str) -> Result<usize, String> {
    let value: usize = text.parse().map_err(|_| "not a number of bytes".to_owned())?;
    (value <= 32_768).then_some(value).ok_or_else(|| "must be at most 32768 bytes".to_owned())
}

fn main() -> ExitCode {
    match run(Arguments::parse()) {
        Ok(good) => ExitCode::from(u8::from(!good)),
        Err(error) => {
            eprintln!("error: {error:#}");
            ExitCode::from(2)
        }
    }
}

/// Runs the measurement. Returns `false` if a message was lost, duplicated, out of order or
/// unanswered.
fn run(arguments: Arguments) -> anyhow::Result<bool> {
    check(&arguments)?;
    group::check(&arguments)?;
    history_readers::check(&arguments)?;
    raise_file_limit();
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let unoptimised = runtime.block_on(reach(&arguments.urls))?;
    let clients = Rc::new(Clients::new(arguments)?);
    let local = LocalSet::new();
    local.block_on(&runtime, measure(Rc::clone(&clients)))?;
    let good = clients.report(&unoptimised)?;
    // The process ends without closing thousands of sockets one by one.
    std::process::exit(i32::from(!good));
}

/// Refuses a measurement without users.
fn check(arguments: &Arguments) -> anyhow::Result<()> {
    let nobody = arguments.pairs == 0 && arguments.group.is_none() && arguments.idle == 0;
    anyhow::ensure!(!nobody, "--pairs 0 needs --idle, because there are no other users");
    Ok(())
}

/// Returns the unoptimised nodes. Fails if no node answers. Prints a note for each other node without
/// an answer, because its users connect to the next one.
async fn reach(urls: &[String]) -> anyhow::Result<Vec<String>> {
    let ask = |url| http::call::<serde_json::Value>(url, Method::GET, "/healthz", None, None);
    let (mut unoptimised, mut failed) = (Vec::new(), Vec::new());
    for (url, health) in urls.iter().zip(join_all(urls.iter().map(String::as_str).map(ask)).await) {
        match health {
            Ok(health) if health["unoptimised"] == true => unoptimised.push(url.clone()),
            Ok(_) => {}
            Err(why) => failed.push(why.to_string()),
        }
    }
    anyhow::ensure!(
        failed.len() < urls.len(),
        "{}; start a cluster with `cargo run --release -- dev`, or name its nodes with --urls",
        failed.join("; ")
    );
    for why in failed {
        eprintln!("note: {why}; its users connect to the next node");
    }
    Ok(unoptimised)
}

async fn measure(clients: Rc<Clients>) -> anyhow::Result<()> {
    if let Some(users) = clients.arguments.storm {
        return storm::measure(&clients, users).await;
    }
    let mut crowd = JoinSet::new();
    for i in 0..clients.arguments.idle {
        crowd.spawn_local(idle(Rc::clone(&clients), i));
    }
    while clients.idle.get() < clients.arguments.idle {
        tokio::time::sleep(Duration::from_millis(250)).await;
        if let Some(ended) = crowd.try_join_next() {
            ended??;
        }
        eprintln!("idle users connected: {}", clients.idle.get());
    }
    if clients.arguments.settle > 0.0 {
        mark("settling");
        tokio::time::sleep(Duration::from_secs_f64(clients.arguments.settle)).await;
        mark("settled");
    }
    let ticker = tokio::task::spawn_local(progress(Rc::clone(&clients)));
    let marks = tokio::task::spawn_local(marks(Rc::clone(&clients)));
    match clients.arguments.group {
        Some(size) => group::measure(&clients, size).await?,
        None => pairs(&clients).await?,
    }
    if clients.arguments.hold > 0.0 {
        mark("holding");
        tokio::time::sleep(Duration::from_secs_f64(clients.arguments.hold)).await;
        mark("held");
    }
    ticker.abort();
    marks.abort();
    Ok(())
}

/// Tells other programs the phase of the measurement.
fn mark(what: &str) {
    eprintln!("mark {what}");
}

async fn marks(clients: Rc<Clients>) {
    while clients.opened.get() == u64::MAX {
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
    let opened = clients.begin + Duration::from_micros(clients.opened.get());
    let begins = opened + Duration::from_secs_f64(clients.arguments.warmup);
    let ends = begins + Duration::from_secs_f64(clients.arguments.seconds);
    for (moment, what) in [(opened, "opened"), (begins, "measuring"), (ends, "measured")] {
        tokio::time::sleep_until(moment.into()).await;
        mark(what);
    }
}

/// Lets the senders send, and waits until the receivers have all messages.
async fn pairs(clients: &Rc<Clients>) -> anyhow::Result<()> {
    let senders = (0..clients.arguments.pairs).map(|i| {
        let clients = Rc::clone(clients);
        async move { clients.ready(&sender_name(&clients.run, i), 2 * i, "sender").await }
    });
    let senders = try_join_all(senders).await?;
    let mut receivers = receivers(clients).await?;
    let readers = match clients.arguments.pages {
        Some(_) => Some(history_readers::prepare(clients).await?),
        None => None,
    };
    clients.opened.set(clients.now_us());
    let mut sending = JoinSet::new();
    if let Some(readers) = readers {
        sending.spawn_local(history_readers::measure(readers));
    }
    for (i, connection) in senders.into_iter().enumerate() {
        sending.spawn_local(Sender::new(Rc::clone(clients), i, connection).run());
    }
    while sending.join_next().await.is_some() {}
    if clients.arguments.offline {
        receivers = drainers(clients);
        clients.drained().await;
    } else {
        clients.all_received().await;
    }
    receivers.abort_all();
    Ok(())
}

/// Connects the receivers. With `--offline`, they disconnect again at once.
async fn receivers(clients: &Rc<Clients>) -> anyhow::Result<JoinSet<()>> {
    let mut tasks = JoinSet::new();
    let connections = (0..clients.arguments.pairs).map(|i| {
        let clients = Rc::clone(clients);
        async move { clients.ready(&receiver_name(&clients.run, i), 2 * i + 1, "receiver").await }
    });
    for (i, mut connection) in try_join_all(connections).await?.into_iter().enumerate() {
        if clients.arguments.offline {
            greet(clients, i, &mut connection).await?;
            connection.shut();
            while connection.step().await.is_some() {}
        } else {
            tasks.spawn_local(receive(Rc::clone(clients), i, connection));
        }
    }
    Ok(tasks)
}

/// Makes the sender of a pair a contact of its receiver. A stranger gets only a part of a mailbox.
async fn greet(clients: &Clients, pair: usize, receiver: &mut Connection) -> anyhow::Result<()> {
    let to = format!("u:{}", sender_name(&clients.run, pair));
    receiver.send(Letter::text(&to, format!("{}-hello", clients.salt), "hello"))?;
    while let Some(happened) = receiver.step().await {
        if let Happened::Answered { result, .. } = happened {
            result?;
            break;
        }
    }
    Ok(())
}

fn drainers(clients: &Rc<Clients>) -> JoinSet<()> {
    let mut tasks = JoinSet::new();
    for i in 0..clients.arguments.pairs {
        let name = receiver_name(&clients.run, i);
        let connection = Connection::new(clients.options(&name, 2 * i + 1, "receiver"));
        tasks.spawn_local(receive(Rc::clone(clients), i, connection));
    }
    tasks
}

fn sender_name(run: &str, i: usize) -> String {
    format!("{run}-s{i}")
}

fn receiver_name(run: &str, i: usize) -> String {
    format!("{run}-r{i}")
}

async fn idle(clients: Rc<Clients>, i: usize) -> anyhow::Result<()> {
    let name = format!("{}-i{i}", clients.run);
    let mut connection = clients.ready(&name, i, "idle").await?;
    clients.idle.set(clients.idle.get() + 1);
    while let Some(happened) = connection.step().await {
        clients.note_connection(&happened);
    }
    Ok(())
}

async fn receive(clients: Rc<Clients>, pair: usize, mut connection: Connection) {
    while let Some(happened) = connection.step().await {
        clients.note_connection(&happened);
        if let Happened::Event(Event::Message { message, .. }) = happened {
            clients.received(pair, &message.body);
        }
        clients.counts.borrow_mut().repeated_entries += connection.take_duplicates();
    }
}

async fn progress(clients: Rc<Clients>) {
    let mut last = (0, 0);
    loop {
        tokio::time::sleep(Duration::from_secs(1)).await;
        let counts = clients.counts.borrow();
        let (accepted, delivered) = (counts.accepted_in_all, counts.delivered_in_all);
        let errors: u64 = counts.errors.values().sum();
        eprintln!(
            "{:>5.0} s  sent {:>6}/s  delivered {:>6}/s  errors {errors}",
            clients.begin.elapsed().as_secs_f64(),
            accepted - last.0,
            delivered - last.1,
        );
        last = (accepted, delivered);
    }
}

/// Raises the limit of open files, because each user needs one.
fn raise_file_limit() {
    use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
    let limit = getrlimit(Resource::Nofile);
    let raised = Rlimit { current: limit.maximum, maximum: limit.maximum };
    if setrlimit(Resource::Nofile, raised).is_err() {
        eprintln!("the limit of open files stays at {:?}", limit.current);
    }
}
