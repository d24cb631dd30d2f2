//! HTTP readers: request lists of conversations and pages of messages at fixed times.
//!
//! Each reader has 200 conversations. A few are long, and the readers request their pages. Many
//! short ones lie in between, so the newest messages of the list are spread over the reader's log,
//! as in real use. Some readers share their friends.

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::try_join_all;
use hdrhistogram::Histogram;
use http_body_util::{BodyExt, Empty};
use hyper::client::conn::http1::{SendRequest, handshake};
use hyper::{Request, StatusCode, header};
use hyper_util::rt::TokioIo;
use rookery_client::{Connection, Happened, Letter, http};
use tokio::net::TcpStream;
use tokio::sync::Semaphore;
use tokio::task::JoinSet;

use crate::shared_state::{Clients, LONGEST_US};

/// Number of conversations of each reader.
const CHATS: usize = 200;
/// Number of long conversations. They come first.
const LONG: usize = 4;
/// Number of messages in a long conversation. All other conversations have a single message.
const LONG_MESSAGES: usize = 60;
/// Number of messages on a page.
const PAGE: usize = 50;
/// Maximum number of readers prepared at the same time.
const PREPARING_MAX: usize = 24;
/// Maximum time for a response.
const ANSWERED_WITHIN: Duration = Duration::from_secs(10);

/// Kind of request.
#[derive(Clone, Copy, PartialEq, Eq)]
enum RequestKind {
    List,
    Page,
}

/// Response times, counted from the time at which a request was due.
pub(crate) struct Answers {
    pub(crate) lists: Histogram<u64>,
    pub(crate) pages: Histogram<u64>,
}

impl Answers {
    pub(crate) fn new() -> anyhow::Result<Self> {
        let histogram = || Histogram::new_with_max(LONGEST_US, 3);
        Ok(Self { lists: histogram()?, pages: histogram()? })
    }
}

type Idle = Vec<SendRequest<Empty<Bytes>>>;

/// All readers, and their shared connections.
pub(crate) struct Readers {
    clients: Rc<Clients>,
    tokens: Vec<String>,
    /// Unused connections to each node.
    idle: Vec<RefCell<Idle>>,
}

fn reader(clients: &Clients, i: usize) -> String {
    format!("{}-p{i}", clients.run)
}

/// Returns the other user of a reader's conversation. Only a limited number of readers share a
/// friend, so that no mailbox becomes full.
fn other(clients: &Clients, i: usize, chat: usize) -> String {
    match i / clients.arguments.friends_shared_by {
        0 => format!("{}-o{chat}", clients.run),
        circle => format!("{}-o{chat}-{circle}", clients.run),
    }
}

/// Checks the arguments for readers.
pub(crate) fn check(arguments: &crate::Arguments) -> anyhow::Result<()> {
    let Some(rate) = arguments.pages else { return Ok(()) };
    let shared_by = arguments.friends_shared_by;
    anyhow::ensure!((1..=300).contains(&shared_by), "--friends-shared-by: use 1 to 300");
    let asked = (rate * arguments.seconds).ceil();
    anyhow::ensure!(
        !arguments.cold || asked <= arguments.readers as f64,
        "--cold needs --readers {asked} or more, because each reader makes one request"
    );
    Ok(())
}

/// Creates readers with their conversations. With `--cold`, these exist from an earlier run.
pub(crate) async fn prepare(clients: &Rc<Clients>) -> anyhow::Result<Rc<Readers>> {
    let arguments = &clients.arguments;
    let tokens = clients.tokens.as_ref();
    let tokens = tokens.ok_or_else(|| {
        anyhow::anyhow!("--pages needs the token secret: use --config or --token-secret")
    })?;
    let tokens = (0..arguments.readers).map(|i| tokens.token(&reader(clients, i))).collect();
    let idle = arguments.urls.iter().map(|_| RefCell::default()).collect();
    let readers = Rc::new(Readers { clients: Rc::clone(clients), tokens, idle });
    if arguments.cold {
        return Ok(readers);
    }
    // Users can receive messages after their first connection.
    let circles = (0..arguments.readers).step_by(arguments.friends_shared_by);
    let others = circles.flat_map(|i| (0..CHATS).map(move |chat| (i, chat)));
    try_join_all(others.map(|(i, chat)| async move {
        leave(clients.ready(&other(clients, i, chat), chat, "other").await?).await;
        anyhow::Ok(())
    }))
    .await?;
    let places = Semaphore::new(PREPARING_MAX);
    try_join_all((0..arguments.readers).map(|i| {
        let (readers, places) = (&readers, &places);
        async move {
            let _permit = places.acquire().await?;
            write(clients, i).await?;
            readers.settle(i, RequestKind::List).await?;
            readers.settle(i, RequestKind::Page).await
        }
    }))
    .await?;
    eprintln!("{} readers have their conversations", arguments.readers);
    Ok(readers)
}

/// Sends all messages of a reader. The cluster recognizes messages of an earlier run, and does not
/// store them again.
async fn write(clients: &Clients, i: usize) -> anyhow::Result<()> {
    let mut connection = clients.ready(&reader(clients, i), i, "reader").await?;
    let body = "x".repeat(clients.arguments.body_bytes);
    let mut written = 0;
    let short = CHATS - LONG;
    for round in 0..LONG_MESSAGES {
        let from = LONG + short * round / LONG_MESSAGES;
        let until = LONG + short * (round + 1) / LONG_MESSAGES;
        for chat in (0..LONG).chain(from..until) {
            let to = format!("u:{}", other(clients, i, chat));
            let cid = format!("{i}-{chat}-{round}");
            connection.send(Letter::text(&to, cid, &body))?;
            written += 1;
        }
    }
    while written > 0 {
        match connection.step().await {
            Some(Happened::Answered { result, .. }) => {
                result?;
                written -= 1;
            }
            Some(_) => {}
            None => anyhow::bail!("{} cannot send: the connection ended", reader(clients, i)),
        }
    }
    leave(connection).await;
    Ok(())
}

async fn leave(mut connection: Connection) {
    connection.shut();
    while connection.step().await.is_some() {}
}

/// Requests lists and pages in turn at fixed times, until the time is over and all requests are
/// answered.
pub(crate) async fn measure(readers: Rc<Readers>) {
    let clients = Rc::clone(&readers.clients);
    let arguments = &clients.arguments;
    let Some(rate) = arguments.pages else { return };
    let (count, cold) = (arguments.readers, arguments.cold);
    let opened = clients.opened.get() as f64;
    let until = opened + (arguments.warmup + arguments.seconds) * 1e6;
    // With `--cold`, requests start after the warm-up, because each reader makes only one.
    let mut due = if cold { opened + arguments.warmup * 1e6 } else { opened };
    let (mut asking, mut turn) = (JoinSet::new(), 0);
    while due < until {
        let intended = due as u64;
        tokio::time::sleep_until((clients.begin + Duration::from_micros(intended)).into()).await;
        let i = if cold { turn } else { turn / 2 } % count;
        let asked = if turn.is_multiple_of(2) { RequestKind::List } else { RequestKind::Page };
        asking.spawn_local(Rc::clone(&readers).time(i, asked, intended));
        while asking.try_join_next().is_some() {}
        turn += 1;
        due += 1e6 / rate;
    }
    while asking.join_next().await.is_some() {}
}

impl Readers {
    async fn time(self: Rc<Self>, i: usize, asked: RequestKind, intended: u64) {
        let answer = tokio::time::timeout(ANSWERED_WITHIN, self.ask(i, asked)).await;
        let answer = answer.unwrap_or_else(|_| Err("unanswered".to_owned()));
        let clients = &self.clients;
        if let Err(code) = answer {
            *clients.counts.borrow_mut().errors.entry(format!("http_{code}")).or_default() += 1;
        } else if clients.is_measured(intended) {
            let mut answers = clients.answers.borrow_mut();
            let histogram = match asked {
                RequestKind::List => &mut answers.lists,
                RequestKind::Page => &mut answers.pages,
            };
            let _ = histogram.record(clients.now_us() - intended);
        }
    }

    /// Repeats a request until the answer is complete. Sent messages appear in the sender's own log
    /// a moment later.
    async fn settle(&self, i: usize, asked: RequestKind) -> anyhow::Result<()> {
        let settled = async {
            while let Err(code) = self.ask(i, asked).await {
                anyhow::ensure!(code == "incomplete", "a reader's request failed: {code}");
                tokio::time::sleep(Duration::from_millis(50)).await;
            }
            Ok(())
        };
        tokio::time::timeout(ANSWERED_WITHIN, settled).await?
    }

    /// Makes one request, and checks that the answer is complete. Otherwise returns an error code.
    async fn ask(&self, i: usize, asked: RequestKind) -> Result<(), String> {
        let node = i % self.idle.len();
        let idle = self.idle[node].borrow_mut().pop();
        let mut connection = match idle {
            Some(connection) => connection,
            None => self.connect(node).await.map_err(|_| "unreachable".to_owned())?,
        };
        let (path, wanted) = match asked {
            RequestKind::List => (format!("/v1/conversations?limit={CHATS}"), CHATS),
            RequestKind::Page => {
                let with = other(&self.clients, i, i % LONG);
                (format!("/v1/conversations/u:{with}/messages?limit={PAGE}"), PAGE)
            }
        };
        let request = Request::get(path)
            .header(header::HOST, "load")
            .header(header::AUTHORIZATION, format!("Bearer {}", self.tokens[i]))
            .body(Empty::new());
        let request = request.map_err(|_| "bad_request".to_owned())?;
        let broken = |_| "connection_lost".to_owned();
        let response = connection.send_request(request).await.map_err(broken)?;
        let status = response.status();
        let body = response.into_body().collect().await.map_err(broken)?.to_bytes();
        if connection.ready().await.is_ok() {
            self.idle[node].borrow_mut().push(connection);
        }
        if status != StatusCode::OK {
            let problem: Option<serde_json::Value> = serde_json::from_slice(&body).ok();
            let code = problem.as_ref().and_then(|problem| problem["code"].as_str());
            return Err(code.map_or_else(|| status.as_str().to_owned(), str::to_owned));
        }
        let messages = body.windows(7).filter(|part| *part == b"\"mid\":\"").count();
        if messages == wanted { Ok(()) } else { Err("incomplete".to_owned()) }
    }

    async fn connect(&self, node: usize) -> anyhow::Result<SendRequest<Empty<Bytes>>> {
        let url = &self.clients.arguments.urls[node];
        let host = http::host_of(url).ok_or_else(|| anyhow::anyhow!("invalid address: {url}"))?;
        let stream = TcpStream::connect(host).await?;
        stream.set_nodelay(true)?;
        let (sender, connection) = handshake(TokioIo::new(stream)).await?;
        tokio::task::spawn_local(connection);
        Ok(sender)
    }
}
