//! Population: creates many accounts through the public interfaces, with tokens for passwords.

use std::time::Duration;

use actors::clock;
use bytes::Bytes;
use futures_util::stream::{self, Stream, StreamExt as _, TryStreamExt as _};
use http_body_util::{BodyExt as _, Empty};
use hyper::{Request, StatusCode};
use hyper_util::client::legacy::Client;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::rt::TokioExecutor;
use rookery::auth::Tokens;

use crate::Stage;
use crate::crowd::{Crowd, token};
use crate::figures::short;
use crate::nodes::{NAME, Nodes, SECRET};

/// One of this many accounts has a history.
const HISTORY_EVERY: usize = 10;
/// Number of messages that such an account sends. It receives as many.
const SENT: usize = 25;
/// Number of accounts to which it sends them.
const FRIENDS: usize = 2;
/// Number of accounts that connect together and write to each other.
const COHORT: usize = 50;
/// Number of cohorts at the same time. Their messages stay below the load limit of the nodes.
const COHORTS_AT_ONCE: usize = 4;
/// Number of empty accounts that are created at the same time, so that they share Raft entries.
const CREATED_AT_ONCE: u64 = 1_536;
/// Time for which a refused request is repeated.
const REPEATED_FOR: Duration = Duration::from_secs(90);
const PROGRESS_EVERY: Duration = Duration::from_secs(10);

/// Creates the accounts with the numbers below `accounts`.
pub(super) async fn create(stage: &Stage, nodes: &Nodes, accounts: usize) -> anyhow::Result<()> {
    let (active, empty): (Vec<usize>, Vec<usize>) =
        (0..accounts).partition(|user| user % HISTORY_EVERY == 0);

    let client = Client::builder(TokioExecutor::new()).build_http();
    let (tokens, urls) = (Tokens::new(SECRET, NAME), nodes.urls());
    let steps = stream::iter(empty.iter().zip(urls.split(',').cycle()));
    let steps = steps.map(async |(user, url)| {
        open_mailbox(&client, url, &token(&tokens, *user)?).await.map(|()| 1)
    });
    let at_once = usize::try_from(stage.users(CREATED_AT_ONCE).max(1))?;
    follow(stage, "empty mailboxes", empty.len(), steps.buffer_unordered(at_once)).await?;
    drop(client);

    let steps = stream::iter(active.chunks(COHORT)).map(async |cohort| {
        let mut crowd = Crowd::connect(nodes, cohort).await?;
        crowd.chat(cohort, FRIENDS, SENT).await?;
        crowd.leave().await;
        Ok(cohort.len())
    });
    let steps = steps.buffer_unordered(COHORTS_AT_ONCE);
    follow(stage, "mailboxes with history", active.len(), steps).await
}

/// Sends a request that creates the caller's mailbox without a password hash or a new connection.
async fn open_mailbox(
    client: &Client<HttpConnector, Empty<Bytes>>,
    url: &str,
    token: &str,
) -> anyhow::Result<()> {
    let begin = clock::monotonic();
    loop {
        let request = Request::post(format!("{url}/v1/logout/others"))
            .header("authorization", format!("Bearer {token}"))
            .body(Empty::new())?;
        let (head, body) = client.request(request).await?.into_parts();
        let body = body.collect().await?.to_bytes();
        if head.status.is_success() {
            return Ok(());
        }
        let is_busy = head.status.is_server_error() || head.status == StatusCode::TOO_MANY_REQUESTS;
        anyhow::ensure!(
            is_busy && begin.elapsed() < REPEATED_FOR,
            "cannot create an account: {}",
            String::from_utf8_lossy(&body)
        );
        tokio::time::sleep(Duration::from_millis(200)).await;
    }
}

/// Runs the steps and prints their progress. Each step returns its number of accounts.
async fn follow(
    stage: &Stage,
    what: &str,
    total: usize,
    mut steps: impl Stream<Item = anyhow::Result<usize>> + Unpin,
) -> anyhow::Result<()> {
    stage.say(&format!("creating {} {what}", short(total as f64)));
    let (mut done, mut printed, mut printed_at) = (0, 0, clock::monotonic());
    while let Some(count) = steps.try_next().await? {
        done += count;
        if printed_at.elapsed() >= PROGRESS_EVERY {
            let rate = (done - printed) as f64 / printed_at.elapsed().as_secs_f64();
            let (percent, left) = (100 * done / total, (total - done) as f64 / rate);
            stage.say(&format!("{percent} %, {} a second, {left:.0} s left", short(rate)));
            (printed, printed_at) = (done, clock::monotonic());
        }
    }
    Ok(())
}
