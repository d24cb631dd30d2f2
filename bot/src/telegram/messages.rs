//! Messages: the methods that send, edit and delete.

use serde_json::Value;

use super::objects::Objects;
use super::parameters::Parameters;
use super::uploads::Upload;
use super::{chat_of, files, keyboard};
use crate::bot::{Bot, Order};
use crate::refusal::Refusal;
use crate::spool::SpoolFile;
use crate::store::chats::Chat;
use crate::store::records::{Action, Content, Record, State};
use crate::text::Text;

pub(super) async fn send_text(bot: &Bot, given: Parameters) -> Result<Value, Refusal> {
    let chat = chat_of(bot, &given).await?;
    post(bot, &chat, &given, not_blank(given.text("text")?)?.into(), None).await
}

/// Sends the file in the field `photo` or `document`.
pub(super) async fn send_file(
    bot: &Bot,
    mut given: Parameters,
    field: &str,
) -> Result<Value, Refusal> {
    let (chat, caption) = (chat_of(bot, &given).await?, given.text("caption")?);
    let attached =
        given.get(field).and_then(|it| it.strip_prefix("attach://")).unwrap_or(field).to_owned();
    let (mut file, spooled) = match given.files.remove(&attached) {
        Some(Upload { name, file }) => (file.describe(name)?, Some(file)),
        None => files::again(bot, given.required(field)?).await?,
    };
    if field != "photo" {
        file.photo = None;
    } else if file.photo.is_none() {
        return Err(Refusal::invalid("the photo is no JPEG, PNG, GIF or WebP: use sendDocument"));
    }
    post(bot, &chat, &given, Content { file: Some(file), ..caption.into() }, spooled).await
}

/// Replaces the buttons of a message, and its text if there is a new one.
pub(super) async fn edit(
    bot: &Bot,
    given: &Parameters,
    text: Option<Text>,
) -> Result<Value, Refusal> {
    let target = named(bot, given, "edit").await?;
    if target.from != bot.account.user || target.action == Action::Alert {
        return Err(Refusal::invalid("message can't be edited"));
    }
    let text = text.map(not_blank).transpose()?.unwrap_or(target.content.text);
    let content =
        Content { text, buttons: keyboard::parse(given.get("reply_markup"))?, file: None };
    let order = Order::new(&target.conv, Action::Edit { target: target.id }, content);
    bot.accept_and_wait(Order { key: given.key.clone(), ..order }).await?;
    message(bot, target.id)
}

pub(super) async fn delete(bot: &Bot, given: &Parameters) -> Result<Value, Refusal> {
    let target = named(bot, given, "delete").await?;
    let order = Order::new(&target.conv, Action::Erase { target: target.id }, Content::default());
    match bot.accept_and_wait(order).await {
        Ok(_) => Ok(true.into()),
        // Programs take the status 403 for the end of a chat.
        Err(Refusal::Forbidden(why)) => {
            Err(Refusal::invalid(format!("message can't be deleted: {why}")))
        }
        Err(refusal) => Err(refusal),
    }
}

/// Shows a text to the person who has pressed a button.
pub(super) fn answer(bot: &Bot, given: &Parameters) -> Result<Value, Refusal> {
    let id = given.required("callback_query_id")?.parse().unwrap_or(0);
    let Some(Record { action: Action::Press { .. }, mid: Some(press), conv, .. }) =
        bot.store.with(|it| it.record(id))?
    else {
        return Err(Refusal::invalid("query ID is invalid"));
    };
    if let Some(text) = given.get("text") {
        let action = Action::Answer { press, is_alert: given.flag("show_alert") };
        bot.accept(Order::new(
            &conv,
            action,
            Text::plain(&text[..text.floor_char_boundary(1_024)]).into(),
        ))?;
    }
    Ok(true.into())
}

async fn post(
    bot: &Bot,
    chat: &Chat,
    given: &Parameters,
    content: Content,
    file: Option<SpoolFile>,
) -> Result<Value, Refusal> {
    let content = Content { buttons: keyboard::parse(given.get("reply_markup"))?, ..content };
    let nested = given.json::<Value>("reply_parameters")?.and_then(|it| it["message_id"].as_u64());
    let answered = nested.or(given.json("reply_to_message_id")?);
    let answered = bot.store.with(|tables| answered.map_or(Ok(None), |id| tables.record(id)))?;
    let reply_to = answered.filter(|it| it.conv == chat.conv).map(|it| it.id);
    let order = Order::new(&chat.conv, Action::Post { reply_to }, content);
    message(bot, bot.accept_and_wait(Order { file, key: given.key.clone(), ..order }).await?)
}

/// Returns the record of the message that `chat_id` and `message_id` name.
async fn named(bot: &Bot, given: &Parameters, verb: &str) -> Result<Record, Refusal> {
    let (chat, id) = (chat_of(bot, given).await?, given.json("message_id")?.unwrap_or(0));
    let record = bot.store.with(|tables| Objects { account: &bot.account, tables }.post(id))?;
    let record = record.filter(|it| it.conv == chat.conv && !matches!(it.state, State::Failed(_)));
    record.ok_or_else(|| Refusal::invalid(format!("message to {verb} not found")))
}

fn message(bot: &Bot, id: u64) -> Result<Value, Refusal> {
    bot.store.with(|tables| {
        let record = tables.record(id)?.ok_or_else(|| Refusal::invalid("message not found"))?;
        Objects { account: &bot.account, tables }.message(&record)
    })
}

fn not_blank(text: Text) -> Result<Text, Refusal> {
    if text.is_blank() { Err(Refusal::invalid("message text is empty")) } else { Ok(text) }
}
