//! Chats: the methods about a chat and its members. The store answers the questions.

use serde_json::Value;

use super::chat_of;
use super::objects::Objects;
use super::parameters::Parameters;
use crate::bot::{Bot, HTTP_PATIENCE};
use crate::refusal::Refusal;
use crate::store::chats::Chat;
use crate::store::records::Standing;

pub(super) async fn describe(bot: &Bot, given: &Parameters) -> Result<Value, Refusal> {
    let chat = chat_of(bot, given).await?;
    bot.store.with(|tables| Objects { account: &bot.account, tables }.full_chat(&chat))
}

pub(super) async fn member_count(bot: &Bot, given: &Parameters) -> Result<Value, Refusal> {
    Ok(with_members(bot, given).await?.members.len().into())
}

pub(super) async fn member(bot: &Bot, given: &Parameters) -> Result<Value, Refusal> {
    let (chat, name) = (with_members(bot, given).await?, given.required("user_id")?);
    bot.store.with(|tables| {
        let person = tables.find_chat(name).ok();
        let user = person.as_ref().and_then(Chat::user);
        let user = user.ok_or_else(|| Refusal::invalid("user not found"))?;
        Objects { account: &bot.account, tables }.member(user, chat.standing_of(user))
    })
}

pub(super) async fn admins(bot: &Bot, given: &Parameters) -> Result<Value, Refusal> {
    let chat = chat_of(bot, given).await?;
    if chat.user().is_some() {
        return Err(Refusal::invalid("there are no administrators in the private chat"));
    }
    bot.store.with(|tables| {
        let objects = Objects { account: &bot.account, tables };
        chat.admins.iter().map(|user| objects.member(user, Standing::Admin)).collect()
    })
}

pub(super) async fn leave(bot: &Bot, given: &Parameters) -> Result<Value, Refusal> {
    let conv = chat_of(bot, given).await?.conv;
    let group =
        conv.strip_prefix("g:").ok_or_else(|| Refusal::invalid("a bot can leave only a group"))?;
    if !bot.store.with(|tables| tables.queued(&conv, 1))?.is_empty() {
        return Err(Refusal::Unavailable(
            "messages to this group wait: try again later".to_owned(),
        ));
    }
    let left = bot.online(HTTP_PATIENCE).await?.client.leave_group(group).await;
    left.map(|()| true.into()).map_err(|refused| Refusal::Unavailable(refused.to_string()))
}

pub(super) async fn type_in(bot: &Bot, given: &Parameters) -> Result<Value, Refusal> {
    let chat = chat_of(bot, given).await?;
    bot.session().inspect(|session| session.client.typing(&chat.conv, true));
    Ok(true.into())
}

/// Returns the named chat. The members of a direct one are the person and the bot.
async fn with_members(bot: &Bot, given: &Parameters) -> Result<Chat, Refusal> {
    let mut chat = chat_of(bot, given).await?;
    if let Some(user) = chat.user() {
        chat.members = vec![user.to_owned(), bot.account.user.clone()];
    }
    Ok(chat)
}
