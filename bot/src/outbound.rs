//! Outbound: delivers the queue.
//!
//! Promises  that no message overtakes an earlier one of its chat, and that a chat which has to wait
//!           delays no other one. Each attempt has the same `cid`, so the cluster stores one copy.

use std::collections::BTreeSet;
use std::time::Duration;

use futures_util::future::LocalBoxFuture;
use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt, StreamExt};
use hyper::Method;
use rookery_client::http::Failed;
use rookery_client::media::MediaError;
use rookery_client::{Fault, Letter};
use serde_json::{Map, Value, json};

use crate::bot::{Bot, BotSession, ENCRYPTION};
use crate::refusal::Refusal;
use crate::store::content::{CLOSE_POLL, Content, Place};
use crate::store::records::{Action, Record, State};
use crate::store::settings::Stage;
use crate::store::{Stored, Tables};
use crate::system;

/// Maximum number of unanswered messages in a chat.
const WINDOW: usize = 32;
/// Pause of a chat with an obstacle.
const PAUSE: Duration = Duration::from_secs(5);
/// Age at which a message that cannot be encrypted is given up: 30 days.
const WAIT_MAX_MS: u64 = 30 * 86_400_000;
/// Codes by which a node refuses a message for good.
const FINAL: [&str; 6] = ["bad_request", "blocked", "forbidden", "gone", "not_found", "too_large"];

/// Code of the fault for a record that names a missing message.
const NO_TARGET: &str = "no_target";

/// Answer of the cluster to a record, with the `mid` of a message.
type Answer<'a> = LocalBoxFuture<'a, Result<Option<String>, Fault>>;

/// Reason why a record was not passed to the cluster.
enum Stop {
    /// The record names a message that has no `mid` yet.
    Early,
    Fault(Fault),
    Store(Refusal),
}

/// Delivers queued records as long as the store works.
pub(crate) async fn keep(bot: &Bot) -> Refusal {
    let (mut changes, mut status) = (bot.changes.subscribe(), bot.status.subscribe());
    let (mut running, mut busy) = (FuturesUnordered::new(), BTreeSet::new());
    loop {
        if let Some(session) = bot.session() {
            let waiting = match bot.store.with(due_chats) {
                Ok(waiting) => waiting,
                Err(failure) => return failure,
            };
            for conv in waiting.into_iter().filter(|conv| busy.insert(conv.clone())) {
                running.push(deliver(bot, session.clone(), conv));
            }
        }
        tokio::select! {
            _ = changes.changed() => {}
            _ = status.changed() => {}
            Some(delivered) = running.next() => match delivered {
                Ok(conv) => drop(busy.remove(&conv)),
                Err(failure) => return failure,
            },
        }
    }
}

/// Waits until the queue has only chats with an obstacle.
pub(crate) async fn finish(bot: &Bot) {
    let mut changes = bot.changes.subscribe();
    let can_move = |chats: Vec<String>| chats.iter().any(|it| !bot.obstacles().contains_key(it));
    while bot.store.with(Tables::waiting_chats).is_ok_and(can_move) {
        // The sender lives as long as the bot.
        let _ = changes.changed().await;
    }
}

/// Returns the chats with queued records. After a new link, they wait for the check of the owner's keys.
fn due_chats(tables: &Tables) -> Stored<Vec<String>> {
    if tables.progress()?.stage == Stage::Ready { tables.waiting_chats() } else { Ok(Vec::new()) }
}

/// Delivers the oldest records of a conversation, and returns its id.
async fn deliver(bot: &Bot, session: BotSession, conv: String) -> Stored<String> {
    let (mut answers, mut stopped) = (Vec::new(), None);
    for id in bot.store.with(|tables| tables.queued(&conv, WINDOW))? {
        let record = bot.store.with(|tables| tables.record(id))?;
        let Some(record) = record.filter(|it| it.state == State::Queued) else { continue };
        match submit(bot, &session, record).await {
            Ok(answer) => answers.push((id, answer)),
            Err(Stop::Early) => break,
            Err(Stop::Store(failure)) => return Err(failure),
            Err(Stop::Fault(fault)) => {
                stopped = Some((id, Err(fault)));
                break;
            }
        }
    }
    let mut results = Vec::new();
    for (id, answer) in answers {
        results.push((id, answer.await));
    }
    results.extend(stopped);
    if let Some(fault) = conclude(bot, &session, &conv, results).await? {
        if bot.obstacles().insert(conv.clone(), fault.clone()).as_ref() != Some(&fault) {
            tracing::warn!(conv, %fault, "messages wait");
        }
        bot.changes.send_replace(());
        tokio::time::sleep(PAUSE).await;
    } else {
        bot.obstacles().remove(&conv);
    }
    Ok(conv)
}

/// Takes finished records from the queue. Returns the reason if one must be tried again.
async fn conclude(
    bot: &Bot,
    session: &BotSession,
    conv: &str,
    results: Vec<(u64, Result<Option<String>, Fault>)>,
) -> Stored<Option<Fault>> {
    let has_code =
        |code: &str| results.iter().any(|(_, it)| it.as_ref().is_err_and(|it| it.code == code));
    // A stopped client reports `gone` for everything, as a node does for a deleted account.
    let is_stopped = has_code("gone") && session.client.privacy().await.is_err();
    let remedy = if has_code(ENCRYPTION) { remedy(bot, session).await } else { String::new() };
    let (mut obstacle, mut files) = (None, Vec::new());
    bot.change(|tables| {
        for (id, result) in results {
            let Some(record) = tables.record(id)? else { continue };
            let is_given_up =
                bot.is_awaited(id) || system::now_ms().saturating_sub(record.at) > WAIT_MAX_MS;
            let outcome = match result.map_err(|it| Fault { message: it.message + &remedy, ..it }) {
                Ok(mid) => Ok(mid),
                // The cluster has an earlier encryption of this record. Its event `sent` has the `mid`.
                Err(fault) if fault.code == "conflict" => Ok(None),
                Err(fault) if FINAL.contains(&fault.code.as_str()) && !is_stopped => {
                    Err(refusal_of(tables, conv, fault)?)
                }
                Err(fault) if fault.code == NO_TARGET => Err(Refusal::Invalid(fault.message)),
                Err(fault) if fault.code == ENCRYPTION && is_given_up => {
                    Err(Refusal::Unavailable(fault.message))
                }
                Err(fault) => {
                    obstacle.get_or_insert(fault);
                    continue;
                }
            };
            if let Err(refusal) = &outcome {
                tracing::warn!(conv, %refusal, "message not sent");
            }
            files.extend(record.spooled().map(str::to_owned));
            tables.finish(id, outcome)?;
        }
        Ok(())
    })?;
    files.iter().for_each(|name| bot.spool.remove(name));
    Ok(obstacle)
}

/// Returns the refusal for a final fault. Programs forget a chat after the texts of `Excluded`.
fn refusal_of(tables: &Tables, conv: &str, fault: Fault) -> Stored<Refusal> {
    let chat = tables.chat_or_new(conv)?;
    Ok(match (chat.user(), fault.code.as_str()) {
        (Some(_), "blocked") => Refusal::Excluded("bot was blocked by the user".to_owned()),
        (None, _) if chat.members.is_empty() => Refusal::left_group(),
        _ => Refusal::Forbidden(fault.message),
    })
}

/// Returns the way to accept new keys of the owner, which stop the messages of all its chats.
async fn remedy(bot: &Bot, session: &BotSession) -> String {
    let owner = &bot.account.owner;
    match session.encryption.contact(owner).await {
        Ok(Some(keys)) if keys.new_keys => format!(". Begin with `rookery-bot trust @{owner}`"),
        _ => String::new(),
    }
}

/// Passes a record to the client.
async fn submit<'a>(
    bot: &Bot,
    session: &'a BotSession,
    mut record: Record,
) -> Result<Answer<'a>, Stop> {
    check_source(bot, &record)?;
    upload(bot, session, &mut record).await?;
    let (conv, content) = (&record.conv, &record.content);
    let (kind, body, reply_to) = match &record.action {
        Action::Erase { target } => {
            let target = stored(bot, *target)?.ok_or_else(no_target)?;
            let mid = target.mid.as_deref().ok_or_else(no_target)?;
            if !target.is_received_directly() {
                session.client.erase(conv, mid).await?;
                return Ok(done());
            }
            // Nodes let only the author erase such a message.
            (".erase-request", json!({"mid": mid}).to_string(), None)
        }
        Action::Commands(commands) => return publish(session, commands).await.map(|()| done()),
        Action::Answer { press, is_alert } => {
            let body = json!({"press": press, "text": content.text.body, "alert": is_alert});
            (".answer", body.to_string(), None)
        }
        Action::React { target } => (".reaction", content.body(), Some(shown(bot, *target)?)),
        Action::Pin { target, is_on } => {
            (".pin", if *is_on { "📌" } else { "" }.to_owned(), Some(shown(bot, *target)?))
        }
        Action::ClosePoll { target } => (CLOSE_POLL, String::new(), Some(shown(bot, *target)?)),
        Action::Edit { target } => {
            let mid = shown(bot, *target)?;
            (".edit", bot.store.with(|it| edited_body(it, *target, content))?, Some(mid))
        }
        Action::Post { reply_to: Some(id) } => {
            (content.kind(), content.body(), stored(bot, *id)?.and_then(Record::into_shown_mid))
        }
        _ => (content.kind(), content.body(), None),
    };
    let timers = bot.store.with(Tables::progress)?.timers;
    let ttl_s = timers.ttl_s(conv).filter(|_| !kind.starts_with('.'));
    if let Some(seconds) = ttl_s {
        let end = system::now_ms() + u64::from(seconds) * 1_000;
        bot.store.with(|tables| tables.change_record(record.id, |it| it.expires_at = Some(end)))?;
    }
    let letter = Letter {
        kind: kind.to_owned(),
        reply_to,
        ttl_s,
        client: content.marks.for_clients(),
        ..Letter::text(conv, record.cid(), &body)
    };
    // The field `spans` tells clients that no character is a mark, and that the text is no location.
    let spans = content.location().is_none().then(|| json!(content.text.for_people().spans));
    let mut fields = Map::from_iter(spans.map(|spans| ("spans".to_owned(), spans)));
    if !content.buttons.rows().is_empty() {
        fields.insert("buttons".to_owned(), json!(content.buttons));
    }
    let answer = session.encryption.submit(letter, &fields).await?;
    Ok(answer.map(|accepted| accepted.map(|it| Some(it.mid))).boxed_local())
}

/// Moves the file of a record from the spool to the cluster.
async fn upload(bot: &Bot, session: &BotSession, record: &mut Record) -> Result<(), Stop> {
    let Some(name) = record.spooled().map(str::to_owned) else { return Ok(()) };
    let uploaded = session.client.media().upload_sized(bot.spool.path(&name)).finish().await;
    let mut stored = uploaded.map_err(|error| match error {
        MediaError::Refused(fault) => fault,
        MediaError::Unreachable(_) | MediaError::Cancelled => {
            Fault::here("unavailable", &error.to_string(), true)
        }
        _ => Fault::here("bad_request", &error.to_string(), false),
    })?;
    bot.store.with(|tables| {
        // An edit may have changed the record meanwhile.
        if let Some(newest) = tables.record(record.id)? {
            *record = newest;
        }
        if let Some(file) = &mut record.content.file {
            let attachment = &mut stored.attachment;
            attachment.name = Some(file.name.clone());
            file.photo.iter().for_each(|it| attachment.media_type.clone_from(it));
            file.place = Place::Cluster(Box::new(stored));
        }
        tables.file_uploaded(record)?;
        tables.save(record)
    })?;
    bot.spool.remove(&name);
    Ok(())
}

/// Returns the record that another one names, after its delivery.
fn stored(bot: &Bot, id: u64) -> Result<Option<Record>, Stop> {
    match bot.store.with(|tables| tables.record(id))? {
        Some(Record { state: State::Queued, .. }) => Err(Stop::Early),
        record => Ok(record),
    }
}

/// Returns the `mid` of a message that people still see.
fn shown(bot: &Bot, id: u64) -> Result<String, Stop> {
    let message = stored(bot, id)?.filter(Record::is_message);
    Ok(message.and_then(Record::into_shown_mid).ok_or_else(no_target)?)
}

/// Stops the copy of a message, or of a person's file, whose original is gone meanwhile. It passes if
/// the bot itself has erased the original later.
fn check_source(bot: &Bot, copy: &Record) -> Result<(), Stop> {
    let Content { marks, file, .. } = &copy.content;
    let is_gone = |it: Record| {
        matches!(it.state, State::Failed(_))
            || !it.is_message() && it.deletion.is_none_or(|later| later < copy.id)
    };
    for id in marks.source.into_iter().chain(file.as_ref().and_then(|it| it.source)) {
        if bot.store.with(|tables| tables.record(id))?.is_some_and(is_gone) {
            return Err(no_target().into());
        }
    }
    Ok(())
}

/// Returns the body of an edit. A new file is uploaded by now, so the message can take it.
fn edited_body(tables: &Tables, target: u64, edit: &Content) -> Stored<String> {
    if edit.file.is_some() {
        tables.change_record(target, |it| it.content.file.clone_from(&edit.file))?;
    }
    let mut content = tables.record(target)?.map(|it| it.content).unwrap_or_default();
    content.edit(edit);
    Ok(content.body())
}

async fn publish(session: &BotSession, commands: &Value) -> Result<(), Stop> {
    let body = json!({"commands": commands});
    match session.call(Method::PUT, "/v1/bot/commands", Some(&body)).await {
        Ok(()) => Ok(()),
        Err(Failed::Refused(fault)) => Err(fault.into()),
        Err(failed) => Err(Fault::here("unavailable", &failed.to_string(), true).into()),
    }
}

fn done<'a>() -> Answer<'a> {
    std::future::ready(Ok(None)).boxed_local()
}

fn no_target() -> Fault {
    Fault::here(NO_TARGET, "message not found: it is erased, or was not delivered", false)
}

impl From<Fault> for Stop {
    fn from(fault: Fault) -> Self {
        Self::Fault(fault)
    }
}

impl From<Refusal> for Stop {
    fn from(failure: Refusal) -> Self {
        Self::Store(failure)
    }
}
