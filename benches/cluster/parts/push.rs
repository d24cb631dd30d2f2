//! Push: notifications per second from one node, and the delay of a call behind a backlog.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use actors::clock;
use anyhow::{Context, anyhow};
use aws_lc_rs::agreement::{ECDH_P256, PrivateKey};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD as BASE64;
use futures_util::{StreamExt, TryStreamExt, future, stream};
use http_body_util::{BodyExt, Full};
use hyper::body::Incoming;
use hyper::{Request, Response, StatusCode};
use serde_json::{Value, json};
use testkit::client::mock_server;
use testkit::client::socket::Socket;
use testkit::deadline::PATIENCE;

use crate::Stage;
use crate::figures::{Columns, Figure, Found, Goal};
use crate::nodes::{Nodes, Settings, token};

/// Response time of the working push service.
const ANSWER_AFTER: Duration = Duration::from_millis(100);
const GROUPS: usize = 20;
/// Number of members of each group who have a subscription and no connection.
const MEMBERS: usize = 200;
/// Number of pushes after one message to each group.
const PUSHES: usize = GROUPS * MEMBERS;
/// Number of users who subscribe at the same time.
const AT_ONCE: usize = 20;
const POLL: Duration = Duration::from_millis(5);

/// Mock of a browser's push service.
struct Service {
    url: String,
    arrivals: Arc<Mutex<Arrivals>>,
}

/// Arrival times of the requests.
#[derive(Default)]
struct Arrivals {
    messages: Vec<Instant>,
    calls: Vec<Instant>,
}

/// Groups whose members use one service, each with the socket of its writer.
struct Groups(Vec<(Socket, String)>);

pub(super) async fn push(stage: &Stage) -> anyhow::Result<Found> {
    let mut columns = Columns::default();
    for run in 1..=stage.runs {
        stage
            .say(&format!("run {run}: {PUSHES} pushes to a working service, then to a silent one"));
        columns.push(&measure(stage).await?);
    }
    let call = |what: &str, times| Figure::new(what, "ms", times).goal(Goal::AtMost(1_000.0));
    let figures = vec![
        Figure::new("pushes from one node", "per s", columns.take(0)).goal(Goal::AtLeast(2_000.0)),
        Figure::new("CPU time of a push, with its delivery", "µs", columns.take(1)),
        call("push of a call behind 4,000 group pushes", columns.take(2)),
        Figure::new("group pushes that the call has overtaken", "pushes", columns.take(3)),
        call("push of a call while another service is silent", columns.take(4)),
    ];
    Ok(Found { figures, ..Found::default() })
}

async fn measure(stage: &Stage) -> anyhow::Result<[f64; 5]> {
    let (working, silent) = (Service::start(Some(ANSWER_AFTER)), Service::start(None));
    let sections = &format!("[push]\nweb = true\nweb_hosts = {:?}", [&working.url, &silent.url]);
    let nodes = Nodes::with(stage, 1, Settings { sections, ..Settings::default() }).await?;
    let node = &nodes.urls();
    let mut served = Groups::create(node, &working, "served").await?;
    let mut stalled = Groups::create(node, &silent, "stalled").await?;
    working.subscribe(node, "callee").await?;
    let mut caller = login(node, "caller").await?;

    let cpu = nodes.cpu()?;
    served.send().await?;
    working.wait_for(|arrivals| arrivals.messages.first().copied()).await?;
    let (called, rung) = working.call(&mut caller).await?;
    let last = working.wait_for(|arrivals| arrivals.messages.get(PUSHES - 1).copied()).await?;
    let cpu = nodes.cpu()? - cpu;
    let messages = working.arrivals().messages.clone();
    let overtaken = messages.iter().filter(|at| **at > rung).count();

    stalled.send().await?;
    silent.wait_for(|arrivals| arrivals.messages.first().copied()).await?;
    let beside_silent = working.call(&mut caller).await?;
    let ms = |(from, to): (Instant, Instant)| (to - from).as_secs_f64() * 1e3;
    Ok([
        PUSHES as f64 / (last + ANSWER_AFTER - messages[0]).as_secs_f64(),
        cpu / PUSHES as f64 * 1e6,
        ms((called, rung)),
        overtaken as f64,
        ms(beside_silent),
    ])
}

impl Service {
    /// Starts a service that answers after this time, or never.
    fn start(answer_after: Option<Duration>) -> Self {
        let arrivals = Arc::new(Mutex::new(Arrivals::default()));
        let recorded = Arc::clone(&arrivals);
        let address = mock_server::start(move |request: Request<Incoming>| {
            let mut arrivals = recorded.lock().unwrap_or_else(PoisonError::into_inner);
            match request.uri().path() {
                "/callee" => arrivals.calls.push(clock::monotonic()),
                _ => arrivals.messages.push(clock::monotonic()),
            }
            async move {
                let _body = request.into_body().collect().await;
                match answer_after {
                    Some(time) => tokio::time::sleep(time).await,
                    None => future::pending().await,
                }
                let mut response = Response::new(Full::default());
                *response.status_mut() = StatusCode::CREATED;
                response
            }
        });
        Self { url: format!("http://{address}"), arrivals }
    }

    /// Subscribes a browser of this user, and closes its page.
    async fn subscribe(&self, node: &str, user: &str) -> anyhow::Result<()> {
        let public = PrivateKey::generate(&ECDH_P256)?.compute_public_key()?;
        let keys = json!({"p256dh": BASE64.encode(public), "auth": BASE64.encode([7; 16])});
        let subscription = json!({"endpoint": format!("{}/{user}", self.url), "keys": keys});
        let mut page = login(node, user).await?;
        request(&mut page, "device.push", json!({"subscription": subscription.to_string()}))
            .await?;
        page.leave().await;
        Ok(())
    }

    /// Rings the callee. Returns the times of the ring and of its push.
    async fn call(&self, caller: &mut Socket) -> anyhow::Result<(Instant, Instant)> {
        let (earlier, called) = (self.arrivals().calls.len(), clock::monotonic());
        request(caller, "signal", json!({"to": "u:callee", "body": "ring", "urgent": true}))
            .await?;
        Ok((called, self.wait_for(|arrivals| arrivals.calls.get(earlier).copied()).await?))
    }

    async fn wait_for(
        &self,
        find: impl Fn(&Arrivals) -> Option<Instant>,
    ) -> anyhow::Result<Instant> {
        let found = async {
            loop {
                if let Some(at) = find(&self.arrivals()) {
                    return at;
                }
                tokio::time::sleep(POLL).await;
            }
        };
        tokio::time::timeout(PATIENCE, found).await.context("a push has not arrived")
    }

    fn arrivals(&self) -> MutexGuard<'_, Arrivals> {
        self.arrivals.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Groups {
    /// Creates the users and the groups. Each member is in half of the groups.
    async fn create(node: &str, service: &Service, prefix: &str) -> anyhow::Result<Self> {
        let users: Vec<String> = (0..2 * MEMBERS).map(|n| format!("{prefix}{n}")).collect();
        let subscriptions = stream::iter(&users).map(|user| service.subscribe(node, user));
        subscriptions.buffer_unordered(AT_ONCE).try_collect::<()>().await?;
        let mut groups = Vec::new();
        for (index, members) in users.chunks(MEMBERS).cycle().take(GROUPS).enumerate() {
            let mut writer = login(node, &format!("{prefix}-writer{index}")).await?;
            let d = json!({"title": "Neighbours", "members": members, "cid": "group"});
            let created = request(&mut writer, "group.create", d).await?;
            let group = created["group"].as_str().context("the reply names no group")?;
            groups.push((writer, format!("g:{group}")));
        }
        Ok(Self(groups))
    }

    /// Sends one message to each group, all at once.
    async fn send(&mut self) -> anyhow::Result<()> {
        let sends = self.0.iter_mut().map(|(writer, to)| {
            request(writer, "send", json!({"to": to, "cid": "news", "kind": "text", "body": "hi"}))
        });
        future::try_join_all(sends).await.map(drop)
    }
}

async fn login(node: &str, user: &str) -> anyhow::Result<Socket> {
    Ok(Socket::login(node, &token(user)?, "web").await)
}

/// Sends a request, and repeats it after each temporary refusal.
async fn request(socket: &mut Socket, op: &str, d: Value) -> anyhow::Result<Value> {
    let begin = clock::monotonic();
    loop {
        match socket.request(op, d.clone()).await {
            Err(refusal) if refusal["retry"] == true && begin.elapsed() < PATIENCE => {
                let wait = refusal["retry_after_ms"].as_u64().map_or(POLL, Duration::from_millis);
                tokio::time::sleep(wait).await;
            }
            reply => return reply.map_err(|refusal| anyhow!("`{op}` was refused: {refusal}")),
        }
    }
}
