//! Changes: the methods that act on an existing message.

use serde_json::Value;

use super::messages::{not_blank, result};
use super::objects::Objects;
use super::parameters::Parameters;
use super::{chat_of, files, keyboard, named, objects};
use crate::bot::{Bot, Order, fit};
use crate::refusal::Refusal;
use crate::spool::SpoolFile;
use crate::store::Tables;
use crate::store::content::{Content, File};
use crate::store::records::{Action, Origin, Record};
use crate::text::Text;
use crate::{loose, system};

/// Number of pins that clients show.
const PINS_MAX: usize = 20;
/// Maximum size of an emoji, in bytes.
const EMOJI_MAX: usize = 64;
/// Maximum size of the answer to a press, in bytes.
const ANSWER_MAX: usize = 1_024;
/// Age up to which a person's client erases a message at the request of a bot: 48 hours.
const ERASE_WITHIN_MS: u64 = 48 * 3_600_000;

pub(super) async fn edit_text(bot: &Bot, given: &Parameters) -> Result<Value, Refusal> {
    let (text, target) = (given.text("text")?, own(bot, given).await?);
    if target.content.poll.is_some() {
        return Err(Refusal::invalid("there is no text in the message to edit"));
    }
    edit(bot, given, &target, not_blank(text)?, None).await
}

pub(super) async fn edit_caption(bot: &Bot, given: &Parameters) -> Result<Value, Refusal> {
    let target = with_file(own(bot, given).await?, "caption")?;
    edit(bot, given, &target, given.text("caption")?.trimmed(), None).await
}

pub(super) async fn edit_media(bot: &Bot, mut given: Parameters) -> Result<Value, Refusal> {
    let target = with_file(own(bot, &given).await?, "media")?;
    let item = Parameters::nested(&given.value("media"))?;
    let file = files::take(bot, &mut given.files, (&item, "media"), item.required("type")?).await?;
    edit(bot, &given, &target, item.text("caption")?.trimmed(), Some(file)).await
}

pub(super) async fn edit_buttons(bot: &Bot, given: &Parameters) -> Result<Value, Refusal> {
    let target = own(bot, given).await?;
    edit(bot, given, &target, target.content.text.clone(), None).await
}

pub(super) async fn stop_poll(bot: &Bot, given: &Parameters) -> Result<Value, Refusal> {
    let no_poll = || Refusal::invalid("message is not a poll");
    let target = own(bot, given).await?;
    if !target.content.poll.as_ref().ok_or_else(no_poll)?.is_closed {
        act(bot, given, &target, Action::ClosePoll { target: target.id }, "", "stopped").await?;
    }
    bot.store.with(|tables| {
        // Votes can have arrived during the delivery.
        let mut newest = tables.record(target.id)?.ok_or_else(no_poll)?;
        let poll = newest.content.poll.as_mut().ok_or_else(no_poll)?;
        poll.is_closed = true;
        let object = objects::poll(target.id, poll);
        tables.save(&newest).map(|()| object)
    })
}

pub(super) async fn delete(bot: &Bot, given: &Parameters) -> Result<Value, Refusal> {
    let target = named(bot, &chat_of(bot, given).await?, given, "delete")?;
    let is_old = system::now_ms().saturating_sub(target.at) > ERASE_WITHIN_MS;
    match target.origin {
        Origin::Chat if is_old && target.is_received_directly() => {
            Err(Refusal::invalid("message can't be deleted: it is older than 48 hours"))
        }
        Origin::Chat => {
            act(bot, given, &target, Action::Erase { target: target.id }, "", "deleted").await
        }
        Origin::Keyboard => Ok(true.into()),
        // The author could have named the message of somebody else.
        Origin::Author(_) => {
            Err(Refusal::invalid("message can't be deleted: the bot does not read this group"))
        }
    }
}

pub(super) async fn react(bot: &Bot, given: &Parameters) -> Result<Value, Refusal> {
    let target = named(bot, &chat_of(bot, given).await?, given, "react")?;
    let emoji = match given.list("reaction")?.first() {
        Some(first) => loose::text(&first["emoji"]).filter(|it| it.len() <= EMOJI_MAX),
        None => Some(String::new()),
    };
    let emoji =
        emoji.ok_or_else(|| Refusal::invalid("REACTION_INVALID: send one of the type `emoji`"))?;
    if target.origin == Origin::Keyboard {
        return Ok(true.into());
    }
    act(bot, given, &target, Action::React { target: target.id }, &emoji, "reacted to").await
}

/// Pins or unpins a message. Without `message_id`, unpins the one that the bot has pinned last.
pub(super) async fn pin(bot: &Bot, mut given: Parameters, is_on: bool) -> Result<Value, Refusal> {
    let chat = chat_of(bot, &given).await?;
    // Nodes would accept the pin, and all members would drop it.
    if chat.is_restricted && !chat.may_post(&bot.account.user) {
        return Err(Refusal::invalid("not enough rights to manage pinned messages in the chat"));
    }
    if !is_on && given.number::<u64>("message_id").is_none() {
        let pinned = |tables: &Tables| chat.pins.iter().map(|id| tables.message(*id)).collect();
        let pinned: Vec<Option<Record>> = bot.store.with(pinned)?;
        let last = pinned.into_iter().flatten().next_back();
        given.add("message_id".to_owned(), last.map_or(0, |it| it.id).to_string())?;
    }
    let target = named(bot, &chat, &given, if is_on { "pin" } else { "unpin" })?;
    if target.origin != Origin::Chat {
        return Err(Refusal::invalid(
            "message can't be pinned: the bot has not read it in this chat",
        ));
    }
    let done =
        act(bot, &given, &target, Action::Pin { target: target.id, is_on }, "", "pinned").await?;
    bot.store.with(|tables| {
        tables.change_chat(&chat.conv, |it| {
            it.pins.retain(|id| *id != target.id);
            it.pins.extend(is_on.then_some(target.id));
            it.pins.drain(..it.pins.len().saturating_sub(PINS_MAX));
        })
    })?;
    Ok(done)
}

/// Frees a pressed button, and shows a text to the person if there is one.
pub(super) fn answer(bot: &Bot, given: &Parameters) -> Result<Value, Refusal> {
    let id = given.number("callback_query_id").unwrap_or(0);
    let Some(Record { action: Action::Press { .. }, mid: Some(press), conv, .. }) =
        bot.store.with(|it| it.record(id))?
    else {
        return Err(Refusal::invalid(
            "query is too old and response timeout expired or query ID is invalid",
        ));
    };
    let text = given.get("text").unwrap_or_default();
    let content = Text::plain(&text[..text.floor_char_boundary(ANSWER_MAX)]).into();
    let action = Action::Answer { press, is_alert: given.flag("show_alert") };
    match bot.accept(Order::new(&conv, action, content)) {
        // The button frees itself after a while.
        Err(Refusal::QueueFull(_) | Refusal::Unavailable(_)) if text.is_empty() => Ok(true.into()),
        accepted => accepted.map(|_| true.into()),
    }
}

/// Returns the named message, if the bot can edit it.
async fn own(bot: &Bot, given: &Parameters) -> Result<Record, Refusal> {
    let target = named(bot, &chat_of(bot, given).await?, given, "edit")?;
    if target.from != bot.account.user || target.action == Action::Alert {
        return Err(Refusal::invalid("message can't be edited"));
    }
    Ok(target)
}

fn with_file(target: Record, part: &str) -> Result<Record, Refusal> {
    match target.content.file {
        Some(_) => Ok(target),
        None => Err(Refusal::invalid(format!("there is no {part} in the message to edit"))),
    }
}

/// Replaces text and buttons of a message. A keyboard stays, unless the request has other buttons.
async fn edit(
    bot: &Bot,
    given: &Parameters,
    target: &Record,
    text: Text,
    file: Option<(File, Option<SpoolFile>)>,
) -> Result<Value, Refusal> {
    let mut content = keyboard::read(&given.value("reply_markup"));
    if target.content.is_keyboard && content.buttons.rows().is_empty() {
        content.edit(&target.content);
    }
    content.text = text;
    // The edit is sent with the file or the poll of its message.
    let mut whole = target.content.clone();
    whole.edit(&content);
    fit(&mut whole)?;
    let (file, spooled) = file.unzip();
    let action = Action::Edit { target: target.id };
    let content = Content { buttons: whole.buttons, file: file.clone(), ..content };
    let order = Order::new(&target.conv, action, content);
    let (files, key) = (Vec::from_iter(spooled.flatten()), given.key.clone());
    let edit = bot.accept_and_wait(Order { files, key, ..order }).await?;
    let Some(file) = file else { return result(bot, target.id) };
    // The message gets the new file only at the delivery, but the program keeps the id in this result.
    bot.store.with(|tables| {
        let mut message = tables.record(target.id)?.unwrap_or_else(|| target.clone());
        let id = if file.id == 0 { edit } else { file.id };
        let place = tables.file(id)?.map_or_else(|| file.place.clone(), |it| it.place);
        message.content.file = Some(File { id, place, ..file });
        Objects { account: &bot.account, tables }.message(&message)
    })
}

/// Queues an action on a message.
async fn act(
    bot: &Bot,
    given: &Parameters,
    target: &Record,
    action: Action,
    text: &str,
    participle: &str,
) -> Result<Value, Refusal> {
    let order = Order::new(&target.conv, action, Text::plain(text).into());
    match bot.accept_and_wait(Order { key: given.key.clone(), ..order }).await {
        Ok(_) => Ok(true.into()),
        // Programs take the status 403 for the end of a chat.
        Err(Refusal::Forbidden(why)) => {
            Err(Refusal::invalid(format!("message can't be {participle}: {why}")))
        }
        Err(refusal) => Err(refusal),
    }
}
