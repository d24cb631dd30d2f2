//! Chats: the methods that ask about a chat and its members. They answer from the store.

use serde_json::Value;

use super::chat_of;
use super::objects::Objects;
use super::parameters::Parameters;
use crate::bot::Bot;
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
