//! Listener: accepts HTTP connections, and passes each request to the hook or to Telegram's API.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use hyper::StatusCode;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::{TokioIo, TokioTimer};
use tokio::io::AsyncWriteExt;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::Semaphore;

use crate::bot::Bot;
use crate::exchange::{self, Request, Response};
use crate::hook;
use crate::telegram::Telegram;

/// Maximum number of connections. With the size of a body, it bounds the memory.
const CONNECTIONS_MAX: usize = 128;
/// Maximum size of the head of a request, which can have a text in its query, in bytes.
const HEAD_MAX: usize = 64 << 10;
/// Time after which an idle connection ends.
const IDLE: Duration = Duration::from_secs(30);
/// Time in which a client can end a refused upload, and read the refusal.
const LINGER: Duration = Duration::from_secs(2);

/// Answers requests until the program ends.
pub(crate) async fn serve(bot: &Arc<Bot>, listener: TcpListener) -> Infallible {
    let places = Arc::new(Semaphore::new(CONNECTIONS_MAX));
    let telegram = Arc::new(Telegram::new(bot.clone()));
    loop {
        let place = places.clone().acquire_owned().await.expect("the semaphore is never closed");
        match listener.accept().await {
            Ok((stream, _)) => {
                let (bot, telegram) = (bot.clone(), telegram.clone());
                tokio::spawn(async move { drop((converse(&bot, &telegram, stream).await, place)) });
            }
            Err(error) => {
                tracing::warn!(%error, "connection not accepted");
                tokio::time::sleep(LINGER).await;
            }
        }
    }
}

async fn converse(bot: &Bot, telegram: &Telegram, mut stream: TcpStream) -> std::io::Result<()> {
    stream.set_nodelay(true)?;
    let service =
        service_fn(|request| async { Ok::<_, Infallible>(route(bot, telegram, request).await) });
    let mut settings = http1::Builder::new();
    settings.timer(TokioTimer::new()).header_read_timeout(IDLE).max_buf_size(HEAD_MAX);
    if let Err(error) = settings.serve_connection(TokioIo::new(&mut stream), service).await {
        tracing::debug!(%error, "connection ended");
    }
    // Closing a socket with unread data would reset it, and discard the response.
    stream.shutdown().await?;
    tokio::time::timeout(LINGER, tokio::io::copy(&mut stream, &mut tokio::io::sink()))
        .await?
        .map(drop)
}

async fn route(bot: &Bot, telegram: &Telegram, request: Request) -> Response {
    // An address with a final slash leads to empty segments.
    let path = request.uri().path().replace("%3A", ":").replace("%3a", ":");
    let segments: Vec<&str> = path.split('/').filter(|segment| !segment.is_empty()).collect();
    match segments.as_slice() {
        ["hooks", secret] => hook::answer(bot, secret, request).await,
        ["file", token, .., file] if token.starts_with("bot") => {
            telegram.file(&token[3..], file).await
        }
        [token, method] if token.starts_with("bot") => {
            telegram.call(&token[3..], method, request).await
        }
        _ => exchange::text(
            StatusCode::NOT_FOUND,
            "unknown path: `rookery-bot chats` prints all addresses\n",
        ),
    }
}
