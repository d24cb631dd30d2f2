//! Messages: the methods that send a new message.

use serde_json::{Value, json};

use super::objects::Objects;
use super::parameters::Parameters;
use super::{chat_of, files, keyboard, named};
use crate::bot::{Bot, HTTP_PATIENCE, Order};
use crate::refusal::Refusal;
use crate::spool::SpoolFile;
use crate::store::chats::Chat;
use crate::store::content::{Content, Marks, Poll, is_on_earth};
use crate::store::records::{Action, Origin};
use crate::text::Text;
use crate::{loose, system};

/// Maximum number of files in an album.
const ALBUM_MAX: usize = 10;
/// Maximum number of options in a poll.
const OPTIONS_MAX: usize = 12;
/// Emoji of the dice, with their highest values.
const DICE: [(&str, u128); 6] = [("🎲", 6), ("🎯", 6), ("🎳", 6), ("🏀", 5), ("⚽", 5), ("🎰", 64)];

pub(super) async fn send_text(bot: &Bot, given: &Parameters) -> Result<Value, Refusal> {
    let chat = chat_of(bot, given).await?;
    post(bot, &chat, given, not_blank(given.text("text")?)?.into(), None).await
}

/// Sends the file in the field that has the name of its type.
pub(super) async fn send_file(
    bot: &Bot,
    mut given: Parameters,
    field: &str,
) -> Result<Value, Refusal> {
    let (chat, caption) = (chat_of(bot, &given).await?, given.text("caption")?.trimmed());
    let mut uploads = std::mem::take(&mut given.files);
    let (file, spooled) = files::take(bot, &mut uploads, (&given, field), field).await?;
    post(bot, &chat, &given, Content { file: Some(file), ..caption.into() }, spooled).await
}

/// Sends several files. The queue takes all of them, or none.
pub(super) async fn send_album(bot: &Bot, mut given: Parameters) -> Result<Value, Refusal> {
    let (chat, items) = (chat_of(bot, &given).await?, given.list("media")?);
    if !(1..=ALBUM_MAX).contains(&items.len()) {
        return Err(Refusal::invalid(format!("`media` must have 1 to {ALBUM_MAX} items")));
    }
    let (mut uploads, album) = (std::mem::take(&mut given.files), system::random());
    let (mut parts, mut spooled) = (Vec::new(), Vec::new());
    for (place, item) in items.iter().enumerate() {
        let item = Parameters::nested(item)?;
        let (file, own) =
            files::take(bot, &mut uploads, (&item, "media"), item.required("type")?).await?;
        let marks = Marks { album: Some((album.clone(), place)), ..Marks::default() };
        parts.push(Content { file: Some(file), marks, ..item.text("caption")?.trimmed().into() });
        spooled.extend(own);
    }
    let last = accept(bot, &chat, &given, parts, spooled).await?;
    // The records of an order have successive ids.
    let ids = (0..items.len() as u64).rev().map(|before| last.saturating_sub(before));
    ids.map(|id| result(bot, id)).collect()
}

pub(super) async fn send_location(bot: &Bot, given: &Parameters) -> Result<Value, Refusal> {
    let place =
        given.decimal("latitude").zip(given.decimal("longitude")).filter(|it| is_on_earth(*it));
    let (latitude, longitude) = place.ok_or_else(|| {
        Refusal::invalid("`latitude` must be -90 to 90, and `longitude` -180 to 180")
    })?;
    post(bot, &chat_of(bot, given).await?, given, Content::of_location(latitude, longitude), None)
        .await
}

pub(super) async fn send_dice(bot: &Bot, given: &Parameters) -> Result<Value, Refusal> {
    let (emoji, sides) =
        *DICE.iter().find(|it| Some(it.0) == given.get("emoji")).unwrap_or(&DICE[0]);
    let value = u128::from_str_radix(&system::random(), 16).unwrap_or_default() % sides + 1;
    let text = Text::plain(&format!("{emoji} {value}"));
    let mut sent = post(bot, &chat_of(bot, given).await?, given, text.into(), None).await?;
    // A repeated request gets the first throw.
    let text = sent.as_object_mut().and_then(|it| it.remove("text")).unwrap_or_default();
    let value = text.as_str().and_then(|it| it.rsplit(' ').next()?.parse::<u8>().ok());
    sent["dice"] = json!({"emoji": emoji, "value": value});
    Ok(sent)
}

pub(super) async fn send_poll(bot: &Bot, given: &Parameters) -> Result<Value, Refusal> {
    let options: Option<Vec<String>> = given.list("options")?.iter().map(loose::label).collect();
    let options = options
        .filter(|all| (1..=OPTIONS_MAX).contains(&all.len()))
        .ok_or_else(|| Refusal::invalid(format!("`options` must have 1 to {OPTIONS_MAX} texts")))?;
    let solution =
        given.number("correct_option_id").or(loose::number(&given.value("correct_option_ids")[0]));
    let poll = Poll {
        question: given.required("question")?.trim().to_owned(),
        many: given.flag("allows_multiple_answers"),
        solution: solution.filter(|it| given.get("type") == Some("quiz") && *it < options.len()),
        options,
        ..Poll::default()
    };
    let content = Content { poll: Some(poll), ..Content::default() };
    post(bot, &chat_of(bot, given).await?, given, content, None).await
}

/// Answers `copyMessage`, and `forwardMessage`, whose copy has a mark.
pub(super) async fn copy(
    bot: &Bot,
    given: &Parameters,
    is_forward: bool,
) -> Result<Value, Refusal> {
    let verb = if is_forward { "forward" } else { "copy" };
    let from = bot.find_chat(given.required("from_chat_id")?, HTTP_PATIENCE).await?;
    let (chat, source) = (chat_of(bot, given).await?, named(bot, &from, given, verb)?);
    let file = source.content.file.as_ref();
    let is_whole = bot.store.with(|tables| file.map_or(Ok(true), |it| tables.is_available(it)))?;
    // The bot would not hear of the erasure of a message that its author has passed on.
    if source.content.is_empty() || !is_whole || matches!(source.origin, Origin::Author(_)) {
        return Err(Refusal::invalid(format!(
            "message to {verb} not found: the bot does not keep its content"
        )));
    }
    let Content { mut text, file, poll, .. } = source.content;
    if file.is_some() && !is_forward && given.has("caption") {
        text = given.text("caption")?.trimmed();
    }
    let (file, spooled) = match file {
        Some(file) => files::again(bot, file).await.map(|(file, spooled)| (Some(file), spooled))?,
        None => (None, None),
    };
    let poll = poll.map(|it| Poll { votes: Default::default(), is_closed: false, ..it });
    let forwarded = is_forward.then_some((source.from, source.at));
    let marks = Marks { source: Some(source.id), forwarded, ..Marks::default() };
    let sent =
        post(bot, &chat, given, Content { file, poll, marks, ..text.into() }, spooled).await?;
    Ok(if is_forward { sent } else { json!({"message_id": sent["message_id"]}) })
}

/// Returns a message of the bot as the result of a method.
pub(super) fn result(bot: &Bot, id: u64) -> Result<Value, Refusal> {
    bot.store.with(|tables| {
        let record = tables.record(id)?.ok_or_else(|| Refusal::invalid("message not found"))?;
        Objects { account: &bot.account, tables }.message(&record)
    })
}

pub(super) fn not_blank(text: Text) -> Result<Text, Refusal> {
    if text.is_blank() {
        Err(Refusal::invalid("message text is empty"))
    } else {
        Ok(text.trimmed())
    }
}

/// Sends one message with the buttons of the request.
async fn post(
    bot: &Bot,
    chat: &Chat,
    given: &Parameters,
    content: Content,
    file: Option<SpoolFile>,
) -> Result<Value, Refusal> {
    let Content { buttons, is_keyboard, .. } = keyboard::read(&given.value("reply_markup"));
    let parts = vec![Content { buttons, is_keyboard, ..content }];
    result(bot, accept(bot, chat, given, parts, Vec::from_iter(file)).await?)
}

/// Queues messages with the parameters that all these methods share. Returns the id of the last one.
async fn accept(
    bot: &Bot,
    chat: &Chat,
    given: &Parameters,
    mut parts: Vec<Content>,
    files: Vec<SpoolFile>,
) -> Result<u64, Refusal> {
    let nested = loose::number(&given.value("reply_parameters")["message_id"]);
    let answered = nested.or(given.number("reply_to_message_id"));
    let answered = bot.store.with(|tables| answered.map_or(Ok(None), |id| tables.message(id)))?;
    let reply_to = answered.filter(|it| it.conv == chat.conv).map(|it| it.id);
    parts.iter_mut().for_each(|it| it.marks.is_quiet = given.flag("disable_notification"));
    let (conv, action, key) = (chat.conv.clone(), Action::Post { reply_to }, given.key.clone());
    bot.accept_and_wait(Order { conv, action, parts, files, key }).await
}
