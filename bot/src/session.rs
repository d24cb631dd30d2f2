//! Session: logs in, and keeps one client with its encryption running.
//!
//! Promises  to begin anew after each end of the client, for example when its token expires.
//! Fails by  returning, if the nodes do not know the key of the bot or the disk fails.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use rookery_client::http::Failed;
use rookery_client::{Acks, Client, Credential, Event, Options, Why};
use rookery_client_encryption::{Encryption, Gap, Notice, ReaderWarning, StoreError};
use tokio::sync::mpsc::Receiver;

use crate::bot::{Bot, BotSession, Status};
use crate::inbound::Inbound;
use crate::outbound;
use crate::refusal::Refusal;

/// Pause after a failed attempt.
const PAUSE: Duration = Duration::from_secs(2);
/// Pause while the account is locked, or another process uses the device.
const LONG_PAUSE: Duration = Duration::from_secs(10);
/// Time between two searches for messages that have disappeared.
const ERASE_EVERY: Duration = Duration::from_secs(60 * 60);
/// Close code of a connection that another one of the same device has replaced.
const REPLACED: u16 = 4305;
/// Maximum number of events in one transaction.
const BATCH: usize = 64;
/// Maximum time for the work before the program ends.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(10);

/// End of one attempt.
enum End {
    /// The next attempt follows after a pause.
    Again(Status, Duration),
    /// The program has closed the client.
    Closed,
    Fatal(Refusal),
}

impl From<Refusal> for End {
    fn from(refusal: Refusal) -> Self {
        match refusal {
            Refusal::Disk(_) => Self::Fatal(refusal),
            other => Self::Again(Status::Offline(other.to_string()), PAUSE),
        }
    }
}

/// Keeps the bot connected. Returns the reason why that has become impossible.
pub(crate) async fn keep(bot: &Arc<Bot>) -> Refusal {
    loop {
        let Err(end) = tokio::select! {
            ended = attempt(bot) => ended,
            failure = bot.store.failure() => return failure,
        };
        match end {
            End::Again(status, pause) => {
                report(bot, status);
                tokio::time::sleep(pause).await;
            }
            End::Closed => std::future::pending().await,
            End::Fatal(refusal) => return refusal,
        }
    }
}

/// Sends the waiting messages, answers requests for earlier ones, and closes the connection.
pub(crate) async fn close(bot: &Bot) {
    let Some(BotSession { client, encryption, .. }) = bot.session() else { return };
    let work = async {
        outbound::finish(bot).await;
        encryption.finish_answers().await;
        client.close();
        // The client has no addresses after it has sent its last acknowledgement.
        while !client.nodes().await.is_empty() {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
    };
    if tokio::time::timeout(CLOSE_TIMEOUT, work).await.is_err() {
        tracing::warn!("unfinished work stays for the next start");
    }
}

async fn attempt(bot: &Arc<Bot>) -> Result<Infallible, End> {
    let progress = bot.store.with(|tables| tables.progress())?;
    let mut urls = vec![bot.account.server.clone()];
    urls.extend(progress.nodes.into_iter().filter(|url| *url != bot.account.server));
    let is_stored = progress.token.is_some();
    let token = match progress.token {
        Some(token) => token,
        None => log_in(bot, &urls).await?,
    };
    let (client, mut events) = Client::connect(Options {
        device: bot.account.device.clone(),
        acks: Acks::Manual,
        ..Options::new(&urls, &bot.account.user, Credential::Token(token.clone()))
    });
    let ended = async {
        // The encryption would pause its first requests without a connection.
        let connected = first_connection(bot, &mut events).await?;
        let (encryption, notices) = start_encryption(bot, &client)?;
        encryption.open(connected).await;
        let session = BotSession { client: client.clone(), encryption, token: token.into() };
        tokio::select! {
            ended = receive(bot, &session, events, notices) => ended,
            failure = outbound::keep(bot) => Err(failure.into()),
            ended = erase_disappeared(bot, &session.encryption) => ended,
        }
    };
    let Err(end) = ended.await;
    client.close();
    Err(match end {
        // A stored token can have expired, so a login follows at once.
        End::Again(status, PAUSE) if is_stored && has_no_token(bot)? => {
            End::Again(status, Duration::ZERO)
        }
        end => end,
    })
}

fn has_no_token(bot: &Bot) -> Result<bool, Refusal> {
    Ok(bot.store.with(|tables| tables.progress())?.token.is_none())
}

async fn log_in(bot: &Bot, urls: &[String]) -> Result<String, End> {
    let token = bot.account.log_in(urls).await.map_err(|failed| match failed {
        Failed::Refused(fault) if ["unauthenticated", "gone"].contains(&fault.code.as_str()) => {
            End::Fatal(Refusal::Unavailable(format!(
                "the server does not accept the key of @{}: the bot was deleted, or has joined on \
                 another machine. Ask its owner for a new link, and run `rookery-bot join`",
                bot.account.user
            )))
        }
        Failed::Refused(fault) if !fault.retry => {
            End::Again(Status::Refused(fault.message), LONG_PAUSE)
        }
        failed => End::Again(Status::Offline(failed.to_string()), PAUSE),
    })?;
    bot.store.with(|tables| tables.change_progress(|it| it.token = Some(token.clone())))?;
    Ok(token)
}

async fn first_connection(bot: &Bot, events: &mut Receiver<Event>) -> Result<Event, End> {
    loop {
        match events.recv().await.ok_or(End::Closed)? {
            Event::Disconnected { why, retry_in } => disconnected(bot, &why, retry_in)?,
            event @ Event::Connected { .. } => return Ok(event),
            _ => {}
        }
    }
}

fn start_encryption(bot: &Bot, client: &Client) -> Result<(Encryption, Receiver<Notice>), Refusal> {
    let started = Encryption::start(client, &bot.keys, &bot.account.user, &bot.account.device);
    started.inspect(|(encryption, _)| encryption.run_unattended()).map_err(|error| match error {
        // Tasks of the previous attempt are still ending.
        StoreError::InUse(_) => Refusal::Unavailable(error.to_string()),
        _ => Refusal::Disk(error.to_string()),
    })
}

/// Erases disappearing messages by the cluster's time, because the event about them can expire.
async fn erase_disappeared(bot: &Bot, encryption: &Encryption) -> Result<Infallible, End> {
    loop {
        if let Some(now) = encryption.cluster_time().await {
            let now_ms = u64::try_from(now.as_millis()).unwrap_or(u64::MAX);
            bot.store.with(|tables| tables.erase_disappeared(now_ms))?;
        }
        tokio::time::sleep(ERASE_EVERY).await;
    }
}

/// Passes events to `inbound`, and acknowledges them when their results are on disk.
async fn receive(
    bot: &Bot,
    session: &BotSession,
    mut events: Receiver<Event>,
    mut notices: Receiver<Notice>,
) -> Result<Infallible, End> {
    let (mut inbound, mut batch) = (Inbound::new(bot, session), Vec::new());
    let mut next_warning = std::pin::pin!(session.encryption.next_warning());
    let mut next_gap = std::pin::pin!(session.encryption.next_gap());
    loop {
        tokio::select! {
            count = events.recv_many(&mut batch, BATCH) => if count == 0 { return Err(End::Closed) },
            Some(notice) = notices.recv() => inbound.take_notice(notice).await?,
            Some(warning) = &mut next_warning => {
                let ReaderWarning { conv, unannounced, with_other_keys, while_away, .. } = warning;
                tracing::warn!(conv, ?unannounced, ?with_other_keys, while_away, "unexpected readers");
                next_warning.set(session.encryption.next_warning());
            }
            Some(Gap { conversations, is_complete, .. }) = &mut next_gap => {
                tracing::warn!(?conversations, is_complete, "messages missed: they have expired");
                next_gap.set(session.encryption.next_gap());
            }
        }
        let mut newest = None;
        for event in batch.drain(..) {
            newest = event.n().or(newest);
            match event {
                Event::Disconnected { why, retry_in } => {
                    // After a restore, a number belongs to its connection.
                    newest = None;
                    disconnected(bot, &why, retry_in)?;
                }
                Event::CaughtUp { .. } => {
                    inbound.take(event).await?;
                    inbound.catch_up().await?;
                    keep_nodes(bot, &session.client).await?;
                    report(bot, Status::Online(session.clone()));
                }
                event => inbound.take(event).await?,
            }
        }
        inbound.commit()?;
        newest.into_iter().for_each(|n| session.client.ack(n));
    }
}

fn disconnected(bot: &Bot, why: &Why, retry_in: Option<Duration>) -> Result<(), End> {
    let status = Status::Offline(why.to_string());
    match why {
        _ if retry_in.is_some() => {
            report(bot, status);
            Ok(())
        }
        Why::Asked => Err(End::Closed),
        Why::Closed(Some(REPLACED), _) => {
            let why = "another process uses a copy of this folder: each bot needs its own";
            Err(End::Again(Status::Offline(why.to_owned()), LONG_PAUSE))
        }
        _ => {
            bot.store.with(|tables| tables.change_progress(|it| it.token = None))?;
            Err(End::Again(status, PAUSE))
        }
    }
}

/// Stores the addresses of the nodes. The key of the bot must not reach one without TLS.
async fn keep_nodes(bot: &Bot, client: &Client) -> Result<(), Refusal> {
    let mut nodes = client.nodes().await;
    nodes.retain(|url| url.starts_with("https://") || !bot.account.server.starts_with("https://"));
    nodes.sort();
    bot.store.with(|tables| tables.change_progress(|it| it.nodes = nodes))
}

/// Sets the status, and logs a change.
fn report(bot: &Bot, status: Status) {
    let new = status.problem().cloned();
    match (bot.status.send_replace(status).problem(), new) {
        (Some(_), None) => tracing::info!("connected"),
        (old, Some(why)) if old != Some(&why) => tracing::info!(why, "not connected"),
        _ => {}
    }
}
