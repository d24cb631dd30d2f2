//! Telegram: a part of Telegram's Bot API, for programs that can change its address.
//!
//! | module | job |
//! |---|---|
//! | `parameters`, `uploads` | encodings of requests |
//! | `messages` | methods that send, edit and delete |
//! | `updates` | long polling |
//! | `files` | files that the program downloads, or sends again |
//! | `objects`, `keyboard` | Telegram's forms of messages, chats and buttons |

mod files;
pub(crate) mod keyboard;
mod messages;
mod objects;
pub(crate) mod parameters;
mod updates;
pub(crate) mod uploads;

use std::sync::Arc;

use hyper::StatusCode;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use tokio::sync::watch;

use crate::bot::{Bot, Order};
use crate::chat_id::direct;
use crate::exchange::{self, RETRY_AFTER_S, Request, Response};
use crate::refusal::{Refusal, quoted};
use crate::store::chats::Chat;
use crate::store::records::{Action, Content};
use parameters::Parameters;

/// Maximum number of commands in the profile.
const COMMANDS_MAX: usize = 100;

pub(crate) struct Telegram {
    bot: Arc<Bot>,
    /// Changes with each `getUpdates`, which ends the previous one.
    polls: watch::Sender<()>,
}

#[derive(Serialize, Deserialize)]
struct Command {
    command: String,
    description: String,
}

impl Telegram {
    pub(crate) fn new(bot: Arc<Bot>) -> Self {
        Self { bot, polls: watch::Sender::new(()) }
    }

    /// Answers a request to `/botTOKEN/METHOD`.
    pub(crate) async fn call(&self, token: &str, method: &str, request: Request) -> Response {
        if !self.bot.account.has_api_token(token) {
            return unauthorized();
        }
        let result = match Parameters::read(&self.bot.spool, request).await {
            Ok(parameters) => self.carry_out(method, parameters).await,
            Err(refusal) => Err(refusal),
        };
        match result {
            Ok(Some(result)) => {
                exchange::json(StatusCode::OK, &json!({"ok": true, "result": result}))
            }
            Ok(None) => error(
                StatusCode::CONFLICT,
                "terminated by other getUpdates request; run one program at a time",
            ),
            Err(refusal) => error(refusal.status(), &refusal.to_string()),
        }
    }

    /// Answers a request to `/file/botTOKEN/PATH`. `name` is the last segment of the path.
    pub(crate) async fn file(&self, token: &str, name: &str) -> Response {
        if !self.bot.account.has_api_token(token) {
            return unauthorized();
        }
        files::download(&self.bot, name)
            .await
            .unwrap_or_else(|it| error(it.status(), &it.to_string()))
    }

    /// Returns the result of a method. `None` if a newer `getUpdates` has replaced this one.
    async fn carry_out(&self, method: &str, given: Parameters) -> Result<Option<Value>, Refusal> {
        let bot = &*self.bot;
        Ok(Some(match method.to_ascii_lowercase().as_str() {
            "getme" => objects::me(&bot.account),
            "getchat" => objects::full_chat(&chat_of(bot, &given).await?),
            "getupdates" => return updates::poll(bot, &self.polls, &given).await,
            "deletewebhook" => updates::delete_webhook(bot, &given)?,
            "sendmessage" => messages::send_text(bot, given).await?,
            "sendphoto" => messages::send_file(bot, given, "photo").await?,
            "senddocument" => messages::send_file(bot, given, "document").await?,
            "editmessagetext" => messages::edit(bot, &given, Some(given.text("text")?)).await?,
            "editmessagereplymarkup" => messages::edit(bot, &given, None).await?,
            "deletemessage" => messages::delete(bot, &given).await?,
            "answercallbackquery" => messages::answer(bot, &given)?,
            "sendchataction" => type_in(bot, &chat_of(bot, &given).await?),
            "setmycommands" => set_commands(bot, &given).await?,
            "getfile" => files::describe(bot, &given)?,
            _ => {
                let why = format!("the method {} is not supported by rookery-bot", quoted(method));
                return Err(Refusal::Invalid(why));
            }
        }))
    }
}

async fn chat_of(bot: &Bot, given: &Parameters) -> Result<Chat, Refusal> {
    bot.find_chat(given.required("chat_id")?, crate::bot::HTTP_PATIENCE).await
}

fn type_in(bot: &Bot, chat: &Chat) -> Value {
    bot.session().inspect(|session| session.client.typing(&chat.conv, true));
    true.into()
}

async fn set_commands(bot: &Bot, given: &Parameters) -> Result<Value, Refusal> {
    let mut commands: Vec<Command> = given.json("commands")?.unwrap_or_default();
    let is_name = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'_';
    let mut is_valid = commands.len() <= COMMANDS_MAX;
    for Command { command, description } in &mut commands {
        *command = command.trim_start_matches('/').to_owned();
        is_valid &= (1..=32).contains(&command.len()) && command.bytes().all(is_name);
        is_valid &= (1..=256).contains(&description.chars().count());
    }
    if !is_valid {
        return Err(Refusal::invalid(
            "`commands` has at most 100 names of 1 to 32 small letters, digits and `_`, \
             each with a description of 1 to 256 characters",
        ));
    }
    // The profile has one list, and everybody can read it.
    let scope = given.json::<Value>("scope")?.unwrap_or_default();
    let is_public = matches!(
        scope["type"].as_str(),
        None | Some("default" | "all_private_chats" | "all_group_chats")
    );
    if is_public && given.get("language_code").is_none() {
        let action = Action::Commands(json!(commands));
        bot.accept_and_wait(Order::new(&direct(&bot.account.user), action, Content::default()))
            .await?;
    }
    Ok(true.into())
}

fn unauthorized() -> Response {
    error(StatusCode::UNAUTHORIZED, "wrong token: `rookery-bot chats` prints the right one")
}

fn error(status: StatusCode, why: &str) -> Response {
    let description = format!("{}: {why}", status.canonical_reason().unwrap_or_default());
    let mut body = json!({"ok": false, "error_code": status.as_u16(), "description": description});
    if status == StatusCode::TOO_MANY_REQUESTS {
        body["parameters"] = json!({"retry_after": RETRY_AFTER_S});
    }
    exchange::json(status, &body)
}
