//! Messages: turns a decrypted message of a permitted sender into records for the program.
//!
//! A sender can write any body, so each message that it names must be of a chat of that sender.

use rookery_client::media::{self, SizedAttachment};
use serde::Deserialize;

use crate::account::Account;
use crate::store::content::{CLOSE_POLL, Content, File, POLL, Place, Playable, Poll};
use crate::store::held::Arrival;
use crate::store::records::{Action, Origin, Record, State};
use crate::store::{Stored, Tables};
use crate::text::Text;

/// Kinds of content that become updates.
pub(super) const KINDS: [&str; 8] =
    ["text", media::KIND, POLL, ".edit", ".press", ".vote", CLOSE_POLL, ".addressed"];
/// Maximum number of options in a poll that becomes an update. Each reply to it repeats them.
const RECEIVED_OPTIONS_MAX: usize = 100;
/// Number of characters in a `mid`.
const MID_LENGTH: usize = 26;

/// Body of a `.press`.
#[derive(Deserialize)]
struct Press {
    mid: String,
    data: String,
}

/// Body of an `.addressed`: a message of the sender in a group that the bot does not read.
#[derive(Deserialize)]
struct Addressed {
    conv: String,
    mid: String,
    kind: String,
    body: String,
    reply_to: Option<String>,
}

pub(super) fn keep(tables: &Tables, message: &Arrival) -> Stored<()> {
    match message.kind.as_str() {
        ".press" => press(tables, message),
        ".vote" => vote(tables, message),
        CLOSE_POLL => close_poll(tables, message),
        ".edit" => edit(tables, message),
        ".addressed" => addressed(tables, message),
        _ => post(tables, message)?.map_or(Ok(()), |record| tables.add(record).map(drop)),
    }
}

fn record_of(message: &Arrival, action: Action, content: Content) -> Record {
    let Arrival { mid, conv, from, at, ttl_s, .. } = message;
    Record {
        at: *at,
        mid: Some(mid.clone()),
        expires_at: ttl_s.map(|seconds| at.saturating_add(u64::from(seconds) * 1_000)),
        ..Record::new(conv, from, State::Received, action, content)
    }
}

/// Returns the message that `reply_to` names. It counts only within the conversation.
fn target_of(tables: &Tables, message: &Arrival) -> Stored<Option<Record>> {
    let target = message.reply_to.as_deref().map(|mid| tables.record_of_mid(mid)).transpose()?;
    Ok(target.flatten().filter(|it| it.is_message() && it.conv == message.conv))
}

fn post(tables: &Tables, message: &Arrival) -> Stored<Option<Record>> {
    let action = Action::Post { reply_to: target_of(tables, message)?.map(|it| it.id) };
    Ok(content_of(&message.kind, &message.body).map(|it| record_of(message, action, it)))
}

fn edit(tables: &Tables, message: &Arrival) -> Stored<()> {
    let target = target_of(tables, message)?.filter(|it| it.from == message.from);
    let Some(target) = target.filter(|it| it.content.poll.is_none()) else { return Ok(()) };
    let content = content_of(target.content.kind(), &message.body);
    let Some(mut content) = content else { return Ok(()) };
    // An edit of the caption repeats the file, which keeps its id.
    if let (Some(new), Some(old)) = (&mut content.file, &target.content.file)
        && new.place == old.place
    {
        new.clone_from(old);
    }
    tables.apply_edit(&tables.add(record_of(
        message,
        Action::Edit { target: target.id },
        content,
    ))?)
}

fn press(tables: &Tables, message: &Arrival) -> Stored<()> {
    let Ok(Press { mid, data }) = serde_json::from_str(&message.body) else { return Ok(()) };
    let Some(target) = tables.record_of_mid(&mid)?.filter(Record::is_message) else {
        return Ok(());
    };
    let Some(label) = target.content.buttons.label_of(&data) else { return Ok(()) };
    if !tables.may_command(&target.conv, &message.from)? {
        return Ok(());
    }
    if !target.content.is_keyboard {
        let action = Action::Press { target: target.id, data };
        return tables.add(record_of(message, action, Content::default())).map(drop);
    }
    // In a group, Telegram makes the label a reply.
    let action = Action::Post { reply_to: target.conv.starts_with("g:").then_some(target.id) };
    let record = record_of(message, action, Text::plain(label).into());
    tables.add(Record { conv: target.conv.clone(), origin: Origin::Keyboard, ..record })?;
    // The button waits for an answer, and the program knows of no press.
    let answer = Action::Answer { press: message.mid.clone(), is_alert: false };
    let answer =
        Record::new(&message.conv, &target.from, State::Queued, answer, Content::default());
    tables.add_if_room(answer)
}

fn vote(tables: &Tables, message: &Arrival) -> Stored<()> {
    let own = target_of(tables, message)?.filter(|it| it.state != State::Received);
    let Some(mut target) = own else { return Ok(()) };
    let Some(poll) = target.content.poll.as_mut().filter(|it| !it.is_closed) else { return Ok(()) };
    let chosen: Vec<usize> = serde_json::from_str(&message.body).unwrap_or_default();
    let chosen = if poll.many { &chosen[..] } else { &chosen[..chosen.len().min(1)] };
    let options: Vec<usize> = (0..poll.options.len()).filter(|it| chosen.contains(it)).collect();
    poll.votes.insert(message.from.clone(), options.clone());
    tables.save(&target)?;
    let record = |action| record_of(message, action, Content::default());
    tables.add(record(Action::Vote { target: target.id, options }))?;
    tables.add(Record { mid: None, ..record(Action::Tally { target: target.id }) }).map(drop)
}

fn close_poll(tables: &Tables, message: &Arrival) -> Stored<()> {
    let is_admin = message.as_admin && message.conv.starts_with("g:");
    let permitted = target_of(tables, message)?.filter(|it| is_admin || it.from == message.from);
    let Some(mut target) = permitted else { return Ok(()) };
    let Some(poll) = target.content.poll.as_mut().filter(|it| !it.is_closed) else { return Ok(()) };
    poll.is_closed = true;
    tables.save(&target)?;
    // The bot counts only the votes in its own polls.
    if target.state == State::Received {
        return Ok(());
    }
    let action = Action::Tally { target: target.id };
    tables.add(record_of(message, action, Content::default())).map(drop)
}

fn addressed(tables: &Tables, message: &Arrival) -> Stored<()> {
    let Ok(Addressed { conv, mid, kind, body, reply_to }) = serde_json::from_str(&message.body)
    else {
        return Ok(());
    };
    let key = Record::own_key(&conv, &format!("{mid} {}", message.from));
    let Some(bot) = tables.account()?.filter(Account::only_writes) else { return Ok(()) };
    let is_valid = conv.starts_with("g:")
        && is_mid(&mid)
        && ["text", media::KIND].contains(&kind.as_str())
        && tables.chat_or_new(&conv)?.may_post(&message.from)
        && tables.record_of_key(&key)?.is_none();
    let original = Arrival { conv, kind, body, reply_to, ..message.clone() };
    // The answered message can be older than the folder, so each reply counts.
    let is_meant = original.reply_to.is_some() || names(&original.body, &bot.user);
    let record = post(tables, &original)?.filter(|_| is_valid && is_meant);
    let Some(record) = record else { return Ok(()) };
    tables.add(Record { key: Some(key), origin: Origin::Author(mid), ..record }).map(drop)
}

/// Returns whether a text begins with a command for a bot.
fn names(text: &str, bot: &str) -> bool {
    let named = text.strip_prefix('/').and_then(|it| it.split_once('@')?.1.get(..bot.len()));
    named.is_some_and(|name| name.eq_ignore_ascii_case(bot))
}

/// Returns whether a text has the form of a `mid`. Nodes refuse a reply to any other.
fn is_mid(text: &str) -> bool {
    let is_digit = |byte: u8| b"0123456789ABCDEFGHJKMNPQRSTVWXYZ".contains(&byte);
    text.len() == MID_LENGTH && text < "8" && text.bytes().all(is_digit)
}

fn content_of(kind: &str, body: &str) -> Option<Content> {
    match kind {
        media::KIND => file_in(body),
        POLL => {
            let Poll { question, options, many, .. } = serde_json::from_str(body).ok()?;
            let is_valid = (1..=RECEIVED_OPTIONS_MAX).contains(&options.len());
            let poll = Some(Poll { question, options, many, ..Poll::default() });
            is_valid.then(|| Content { poll, ..Content::default() })
        }
        _ => Some(Text::plain(body).into()),
    }
}

fn file_in(body: &str) -> Option<Content> {
    let mut stored = SizedAttachment::parse(body).ok()?;
    let attachment = &mut stored.attachment;
    attachment.thumb = None;
    let text = Text::plain(&attachment.text.take().unwrap_or_default());
    let is_photo =
        ["image/jpeg", "image/png", "image/webp", "image/gif"].contains(&&*attachment.media_type);
    let (name, photo) = (attachment.file_name(), is_photo.then(|| attachment.media_type.clone()));
    let playable = Playable::of(attachment);
    let file = File { playable, ..File::new(name, photo, Place::Cluster(Box::new(stored))) };
    Some(Content { file: Some(file), ..text.into() })
}
