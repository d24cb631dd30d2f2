//! Directory: time of a search among 100,000 accounts, and its effect on other requests.

use std::convert::Infallible;
use std::time::Duration;

use actors::clock;
use actors::ids::UserId;
use bytes::Bytes;
use futures_util::stream::{self, StreamExt as _, TryStreamExt as _};
use http_body_util::{BodyExt as _, Full};
use hyper::Request;
use hyper_util::client::legacy::Client;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::rt::TokioExecutor;
use rookery::auth::Tokens;
use serde_json::{Value, json};

use crate::Stage;
use crate::figures::{Figure, Found, Goal, median};
use crate::nodes::{NAME, Nodes, SECRET, Settings};

const FIRST_NAMES: [&str; 7] = ["Zoë", "José", "Anna", "Łukasz", "Mei", "Olivia", "Алёна"];
const LAST_NAMES: [&str; 5] = ["Müller", "García", "Smith", "Nguyễn", "Okafor"];
/// Number of accounts that are created at the same time.
const CREATED_AT_ONCE: usize = 128;
/// Number of requests for one median.
const SAMPLES: usize = 50;
/// Description, words and expected number of people of each search.
const SEARCHES: [(&str, &str, usize); 4] = [
    ("first page of all", "", 50),
    ("frequent name", "zoe+mull", 50),
    ("one person", "004711", 1),
    // Each block of the index has both words, so each entry is examined.
    ("worst case without a match", "smith+garcia", 0),
];

/// HTTP client for all users.
struct Api {
    client: Client<HttpConnector, Full<Bytes>>,
    url: String,
    /// Token of each user.
    tokens: Vec<String>,
}

impl Api {
    fn new(nodes: &Nodes, accounts: usize) -> anyhow::Result<Self> {
        let (issuer, mut tokens) = (Tokens::new(SECRET, NAME), Vec::new());
        for user in 0..accounts {
            let user = UserId::parse(&format!("person.{user:06}"))?;
            tokens.push(issuer.issue_by_operator(&user, Duration::from_secs(86_400))?.token);
        }
        let client = Client::builder(TokioExecutor::new()).build_http();
        Ok(Self { client, url: nodes.urls(), tokens })
    }

    /// Sends a request as the user with this number. Returns the answer, and its time in ms.
    async fn call(
        &self,
        user: usize,
        method: &str,
        path: &str,
        body: String,
    ) -> anyhow::Result<(Value, f64)> {
        let token = &self.tokens[user];
        let request = Request::builder()
            .method(method)
            .uri(format!("{}/v1/{path}", self.url))
            .header("authorization", format!("Bearer {token}"))
            .header("content-type", "application/json")
            .body(Full::from(body))?;
        let begin = clock::monotonic();
        let (head, body) = self.client.request(request).await?.into_parts();
        let body = body.collect().await?.to_bytes();
        let ms = begin.elapsed().as_secs_f64() * 1e3;
        anyhow::ensure!(head.status.is_success(), "{path}: {}", String::from_utf8_lossy(&body));
        Ok((serde_json::from_slice(&body).unwrap_or_default(), ms))
    }

    async fn create(&self, user: usize) -> anyhow::Result<()> {
        // This request creates a mailbox without a slow password hash. It keeps its own token valid.
        self.call(user, "POST", "logout/others", String::new()).await?;
        let (first, last) = (user % FIRST_NAMES.len(), user % LAST_NAMES.len());
        let profile = json!({"name": format!("{} {}", FIRST_NAMES[first], LAST_NAMES[last])});
        self.call(user, "PATCH", "profile", profile.to_string()).await.map(drop)
    }

    async fn search(&self, user: usize, words: &str, expected: usize) -> anyhow::Result<f64> {
        let path = format!("directory?q={words}");
        let (page, ms) = self.call(user, "GET", &path, String::new()).await?;
        anyhow::ensure!(
            page["people"].as_array().map(Vec::len) == Some(expected),
            "{path}: {page}"
        );
        Ok(ms)
    }

    /// Repeats the slowest search without a pause.
    async fn search_for_ever(&self) -> anyhow::Result<Infallible> {
        let ([.., (_, words, expected)], mut user) = (SEARCHES, 0);
        loop {
            user = (user + 1) % 1_000;
            self.search(user, words, expected).await?;
        }
    }

    /// Returns the 99th percentile of the time in which a shard worker answers, in ms.
    async fn p99_of_profiles(&self) -> anyhow::Result<f64> {
        let mut times = Vec::new();
        for user in 0..1_000 {
            times.push(self.call(user % 100, "GET", "profile", String::new()).await?.1);
        }
        times.sort_by(f64::total_cmp);
        Ok(times[times.len() * 99 / 100])
    }
}

pub(super) async fn directory(stage: &Stage) -> anyhow::Result<Found> {
    let accounts = if stage.quick { 5_000 } else { 100_000 };
    let mut found = Found::default();
    let settings = Settings { auth: "directory = true", ..Settings::default() };
    let mut nodes = Nodes::with(stage, 1, settings).await?;
    stage.say(&format!("creating {accounts} accounts"));
    let api = Api::new(&nodes, accounts)?;
    let created = stream::iter(0..accounts).map(|user| api.create(user));
    created.buffer_unordered(CREATED_AT_ONCE).try_collect::<()>().await?;

    let begin = clock::monotonic();
    nodes.restart(stage, 0).await?;
    found.figures.push(Figure::new("stop and start", "s", vec![begin.elapsed().as_secs_f64()]));
    let first = api.search(0, "nobody", 0).await?;
    found.figures.push(Figure::new("first search after the start", "ms", vec![first]));
    for (what, words, expected) in SEARCHES {
        let mut medians = Vec::new();
        for run in 0..stage.runs {
            let users = stream::iter(run..run + SAMPLES);
            let times = users.then(|user| api.search(user, words, expected));
            medians.push(median(&times.try_collect::<Vec<f64>>().await?));
        }
        found.figures.push(Figure::new(what, "ms", medians).goal(Goal::AtMost(20.0)));
    }
    let alone = api.p99_of_profiles().await?;
    let beside = tokio::select! {
        p99 = api.p99_of_profiles() => p99?,
        Err(error) = api.search_for_ever() => return Err(error),
    };
    found.figures.extend([
        Figure::new("read of a profile alone: p99", "ms", vec![alone]),
        Figure::new("the same beside searches: p99", "ms", vec![beside]),
        Figure::new("memory of the node", "MiB", vec![nodes.memory()?.rss / 1_048_576.0]),
    ]);
    Ok(found)
}
