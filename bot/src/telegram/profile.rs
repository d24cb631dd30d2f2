//! Profile: the commands and descriptions that programs set at their start.
//!
//! The folder keeps each value, so that the program gets it back. People see only one list of commands.

use hyper::Method;
use serde_json::{Value, json};

use super::parameters::Parameters;
use crate::bot::{Bot, HTTP_PATIENCE, Order};
use crate::chat_id::direct;
use crate::loose;
use crate::refusal::Refusal;
use crate::store::content::Content;
use crate::store::records::Action;

/// Maximum number of commands in the profile.
const COMMANDS_MAX: usize = 100;
/// Keys of the lists that everybody may see.
const PUBLIC: [&str; 3] = ["default", "all_private_chats", "all_group_chats"];

pub(super) async fn set_commands(bot: &Bot, given: &Parameters) -> Result<Value, Refusal> {
    let commands: Option<Vec<Value>> = given.list("commands")?.iter().map(command).collect();
    let commands = commands.filter(|all| all.len() <= COMMANDS_MAX).ok_or_else(|| {
        Refusal::invalid(
            "`commands` has at most 100 names of 1 to 32 small letters, digits and `_`, \
             each with a description of 1 to 256 characters",
        )
    })?;
    let (key, commands) = (key_of_list(given), Value::from(commands));
    if PUBLIC.contains(&key.as_str()) {
        let mut lists = vec![commands.clone()];
        for other in PUBLIC.iter().filter(|other| **other != key) {
            lists.extend(bot.store.with(|tables| tables.profile_value(other))?);
        }
        let shown =
            lists.into_iter().find(|list| !loose::list(list).is_empty()).unwrap_or(json!([]));
        let conv = direct(&bot.account.user);
        bot.accept_and_wait(Order::new(&conv, Action::Commands(shown), Content::default())).await?;
    }
    bot.store.with(|tables| tables.set_profile_value(&key, &commands)).map(|()| true.into())
}

pub(super) async fn commands(bot: &Bot, given: &Parameters) -> Result<Value, Refusal> {
    let key = key_of_list(given);
    let stored = bot.store.with(|tables| tables.profile_value(&key))?;
    if stored.is_some() || key != PUBLIC[0] {
        return Ok(stored.unwrap_or(json!([])));
    }
    // The commands can be from an earlier folder.
    let path = format!("/v1/users/{}/profile", bot.account.user);
    let profile = bot.online(HTTP_PATIENCE).await?.call::<Value>(Method::GET, &path, None).await;
    let profile = profile.map_err(|failed| Refusal::Unavailable(failed.to_string()))?;
    Ok(loose::list(&profile["bot"]["commands"]).into())
}

/// Stores the text in the field `description` or `short_description`.
pub(super) fn set_text(bot: &Bot, given: &Parameters, field: &str) -> Result<Value, Refusal> {
    let text = given.get(field).unwrap_or_default().into();
    bot.store
        .with(|it| it.set_profile_value(&with_language(field, given), &text))
        .map(|()| true.into())
}

pub(super) fn text(bot: &Bot, given: &Parameters, field: &str) -> Result<Value, Refusal> {
    let text = bot.store.with(|tables| tables.profile_value(&with_language(field, given)))?;
    Ok(json!({field: text.unwrap_or(json!(""))}))
}

fn command(json: &Value) -> Option<Value> {
    let (name, description) = (loose::text(&json["command"])?, loose::text(&json["description"])?);
    let name = name.trim().trim_start_matches('/');
    let is_name = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'_';
    let is_valid = (1..=32).contains(&name.len())
        && name.bytes().all(is_name)
        && description.chars().count() <= 256;
    is_valid.then(|| json!({"command": name, "description": description}))
}

fn key_of_list(given: &Parameters) -> String {
    let scope = given.value("scope");
    let parts = ["type", "chat_id", "user_id"].map(|name| loose::text(&scope[name]));
    let scope = parts.into_iter().flatten().collect::<Vec<_>>().join(" ");
    with_language(if scope.is_empty() { PUBLIC[0] } else { &scope }, given)
}

fn with_language(key: &str, given: &Parameters) -> String {
    given
        .get("language_code")
        .map_or_else(|| key.to_owned(), |language| format!("{key} {language}"))
}
