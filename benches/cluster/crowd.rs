//! Crowd: connected users who send single messages on demand, and acknowledge all events.
//!
//! The load example keeps a few fixed pairs busy. In a crowd, each user can write to any account.

use std::collections::{HashMap, HashSet};
use std::time::{Duration, Instant};

use actors::clock;
use actors::ids::UserId;
use anyhow::Context;
use hdrhistogram::Histogram;
use rand::Rng;
use rand::distr::{Alphanumeric, SampleString};
use rookery::auth::Tokens;
use rookery_client::{Connection, Credential, Event, Happened, Letter, Options};
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};
use tokio::task::JoinSet;

use crate::nodes::{NAME, Nodes, SECRET};

/// Size of a message body in bytes, as in the load example.
const BODY: usize = 160;
/// Maximum number of users who log in at the same time.
const CONNECTING_MAX: usize = 128;
/// Maximum number of messages without a check mark. It also bounds the channels.
const UNANSWERED_MAX: usize = 2_000;
/// Time between two heartbeats of a user, as on a phone.
const HEARTBEAT: Duration = Duration::from_secs(30);
/// Maximum wait for the next login, check mark or delivery.
const SILENCE_MAX: Duration = Duration::from_secs(90);

/// Connected users, by the numbers of their accounts.
pub(crate) struct Crowd {
    users: HashMap<usize, UnboundedSender<(Letter, Instant)>>,
    tasks: JoinSet<()>,
    reports: UnboundedReceiver<Report>,
    connecting: usize,
    unanswered: usize,
    /// Recipients and bodies of the messages on the way to connected users.
    undelivered: HashSet<(usize, String)>,
    /// Times until the check marks, in microseconds.
    latency: Histogram<u64>,
}

/// Report of a user's task.
enum Report {
    CaughtUp,
    Accepted(Duration),
    Received(usize, String),
    Failed(String),
}

/// Returns the name of the account with this number.
pub(crate) fn user_id(user: usize) -> UserId {
    UserId::parse(&format!("user{user:08}")).expect("letters and digits are a valid name")
}

/// Returns the number of the account with this name.
pub(crate) fn user_number(name: &str) -> Option<usize> {
    name.strip_prefix("user")?.parse().ok()
}

/// Returns a token of the account with this number.
pub(crate) fn token(tokens: &Tokens, user: usize) -> anyhow::Result<String> {
    Ok(tokens.issue_by_operator(&user_id(user), Duration::from_secs(86_400))?.token)
}

impl Crowd {
    /// Connects the users to all nodes in turn. The first login creates a mailbox.
    pub(crate) async fn connect(nodes: &Nodes, users: &[usize]) -> anyhow::Result<Self> {
        let (reporter, reports) = unbounded_channel();
        let mut crowd = Self {
            users: HashMap::new(),
            tasks: JoinSet::new(),
            reports,
            connecting: 0,
            unanswered: 0,
            undelivered: HashSet::new(),
            latency: Histogram::new(3)?,
        };
        let tokens = Tokens::new(SECRET, NAME);
        let mut urls: Vec<String> = nodes.urls().split(',').map(str::to_owned).collect();
        for &user in users {
            urls.rotate_left(1);
            let credential = Credential::Token(token(&tokens, user)?);
            let options = Options::new(&urls, user_id(user).as_str(), credential);
            let connection = Connection::new(Options { heartbeat: Some(HEARTBEAT), ..options });
            let (sender, letters) = unbounded_channel();
            crowd.users.insert(user, sender);
            crowd.tasks.spawn(run_user(user, connection, letters, reporter.clone()));
            crowd.connecting += 1;
            crowd.until(|crowd| crowd.connecting < CONNECTING_MAX).await?;
        }
        crowd.until(|crowd| crowd.connecting == 0).await?;
        Ok(crowd)
    }

    /// Lets each user send `each` messages to the next `friends` users, and receive as many.
    pub(crate) async fn chat(
        &mut self,
        users: &[usize],
        friends: usize,
        each: usize,
    ) -> anyhow::Result<()> {
        for turn in 0..each {
            for (at, &from) in users.iter().enumerate() {
                let to = users[(at + 1 + turn * friends / each) % users.len()];
                self.send(from, to, clock::monotonic()).await?;
            }
        }
        self.settle().await
    }

    /// Sends `rate` messages a second from random users to random other accounts below `accounts`.
    /// Every second recipient is from the crowd, so that large clusters deliver messages, too.
    /// Returns the times from the due time to the check mark, in microseconds.
    pub(crate) async fn random_traffic(
        &mut self,
        accounts: usize,
        rate: u32,
        seconds: u32,
    ) -> anyhow::Result<Histogram<u64>> {
        let senders: Vec<usize> = self.users.keys().copied().collect();
        let (begin, mut rng) = (clock::monotonic(), rand::rng());
        self.latency.reset();
        for number in 0..rate * seconds {
            let due = begin + Duration::from_secs(number.into()) / rate;
            tokio::time::sleep_until(due.into()).await;
            let at = rng.random_range(..senders.len());
            let to = if number % 2 == 0 {
                senders[(at + rng.random_range(1..senders.len())) % senders.len()]
            } else {
                (senders[at] + rng.random_range(1..accounts)) % accounts
            };
            self.send(senders[at], to, due).await?;
        }
        self.settle().await?;
        Ok(self.latency.clone())
    }

    /// Waits until each message has its check mark, and each connected recipient has it.
    async fn settle(&mut self) -> anyhow::Result<()> {
        self.until(|crowd| crowd.unanswered == 0 && crowd.undelivered.is_empty()).await
    }

    /// Acknowledges the last events, and closes all connections.
    pub(crate) async fn leave(mut self) {
        self.users.clear();
        self.tasks.join_all().await;
    }

    /// Sends a message with a random body. Waits while too many messages are unanswered.
    async fn send(&mut self, from: usize, to: usize, due: Instant) -> anyhow::Result<()> {
        self.until(|crowd| crowd.unanswered < UNANSWERED_MAX).await?;
        let [cid, body] = [16, BODY].map(|size| Alphanumeric.sample_string(&mut rand::rng(), size));
        let letter = Letter::text(&format!("u:{}", user_id(to)), cid, &body);
        if self.users.contains_key(&to) {
            self.undelivered.insert((to, body));
        }
        self.unanswered += 1;
        self.users[&from].send((letter, due)).context("a client has stopped")
    }

    /// Handles reports until none waits and the condition holds.
    async fn until(&mut self, is_done: impl Fn(&Self) -> bool) -> anyhow::Result<()> {
        while !self.reports.is_empty() || !is_done(self) {
            let report = tokio::time::timeout(SILENCE_MAX, self.reports.recv()).await;
            match report.ok().flatten().with_context(|| self.missing())? {
                Report::CaughtUp => self.connecting -= 1,
                Report::Accepted(took) => {
                    self.unanswered -= 1;
                    self.latency.record(u64::try_from(took.as_micros())?)?;
                }
                Report::Received(user, body) => anyhow::ensure!(
                    self.undelivered.remove(&(user, body)),
                    "{} got a repeated or unknown message",
                    user_id(user)
                ),
                Report::Failed(why) => anyhow::bail!(why),
            }
        }
        Ok(())
    }

    fn missing(&self) -> String {
        format!(
            "no progress for {SILENCE_MAX:?}: {} logins, {} check marks and {} deliveries are missing",
            self.connecting,
            self.unanswered,
            self.undelivered.len()
        )
    }
}

/// Runs one user until the crowd leaves.
async fn run_user(
    user: usize,
    mut connection: Connection,
    mut letters: UnboundedReceiver<(Letter, Instant)>,
    reporter: UnboundedSender<Report>,
) {
    let (mut due_times, mut is_live) = (HashMap::new(), false);
    let failed = |why: String| Report::Failed(format!("{}: {why}", user_id(user)));
    loop {
        let happened = tokio::select! {
            // Waiting messages share one write.
            biased;
            letter = letters.recv() => {
                let Some((letter, due)) = letter else { break };
                match connection.send(letter) {
                    Ok(number) => drop(due_times.insert(number, due)),
                    Err(fault) => drop(reporter.send(failed(fault.to_string()))),
                }
                continue;
            }
            Some(happened) = connection.step() => happened,
        };
        let report = match happened {
            Happened::Answered { number, result: Ok(_) } => Report::Accepted(
                due_times.remove(&number).expect("each message has one answer").elapsed(),
            ),
            Happened::Answered { result: Err(fault), .. } => failed(fault.to_string()),
            Happened::Event(Event::Disconnected { why, retry_in: None }) => failed(why.to_string()),
            Happened::Event(Event::CaughtUp { .. }) if !is_live => {
                is_live = true;
                Report::CaughtUp
            }
            // Messages that waited at the first login are those of an earlier crowd.
            Happened::Event(Event::Message { message, .. }) if is_live => {
                Report::Received(user, message.body)
            }
            _ => continue,
        };
        let _crowd_has_left = reporter.send(report);
    }
    connection.shut();
    while connection.step().await.is_some() {}
}
