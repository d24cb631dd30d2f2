//! Telegram: a part of Telegram's Bot API, for programs that can change its address.
//!
//! | module | job |
//! |---|---|
//! | `parameters`, `uploads`, `errors` | encodings of requests and refusals |
//! | `methods` | list of all methods |
//! | `messages`, `changes` | methods that send a message, and those that act on one |
//! | `chats`, `profile` | methods about chats and members, and about the bot |
//! | `updates` | long polling |
//! | `files` | files that the program downloads or sends |
//! | `objects`, `keyboard` | Telegram's forms of messages, chats and buttons |

mod changes;
mod chats;
mod errors;
mod files;
pub(crate) mod keyboard;
mod messages;
mod methods;
mod objects;
pub(crate) mod parameters;
mod profile;
mod updates;
pub(crate) mod uploads;

use std::sync::Arc;

use hyper::StatusCode;
use serde_json::json;
use tokio::sync::watch;

use crate::bot::{Bot, HTTP_PATIENCE};
use crate::exchange::{self, Request, Response};
use crate::refusal::Refusal;
use crate::store::chats::Chat;
use crate::store::records::{Record, State};
use parameters::Parameters;

pub(crate) struct Telegram {
    bot: Arc<Bot>,
    /// Changes with each `getUpdates`, which ends the previous one.
    polls: watch::Sender<updates::LastPoll>,
}

impl Telegram {
    pub(crate) fn new(bot: Arc<Bot>) -> Self {
        Self { bot, polls: watch::Sender::default() }
    }

    /// Answers a request to `/botTOKEN/METHOD`.
    pub(crate) async fn call(&self, token: &str, method: &str, request: Request) -> Response {
        let bot = &*self.bot;
        if !bot.account.has_api_token(token) {
            return errors::unauthorized();
        }
        let result = match Parameters::read(&bot.spool, request).await {
            Ok(given) if method.eq_ignore_ascii_case(updates::METHOD) => {
                updates::poll(bot, &self.polls, &given).await
            }
            // The state of all methods would otherwise be part of each connection.
            Ok(given) => Box::pin(methods::carry_out(bot, method, given)).await.map(Some),
            Err(refusal) => Err(refusal),
        };
        match result {
            Ok(Some(result)) => {
                exchange::json(StatusCode::OK, &json!({"ok": true, "result": result}))
            }
            Ok(None) => errors::replaced(),
            Err(refusal) => errors::refused(&refusal),
        }
    }

    /// Answers a request to `/file/botTOKEN/PATH`. `name` is the last segment of the path.
    pub(crate) async fn file(&self, token: &str, name: &str) -> Response {
        if !self.bot.account.has_api_token(token) {
            return errors::unauthorized();
        }
        files::download(&self.bot, name).await.unwrap_or_else(|refusal| errors::refused(&refusal))
    }
}

async fn chat_of(bot: &Bot, given: &Parameters) -> Result<Chat, Refusal> {
    let name = given.get("chat_id").ok_or_else(|| Refusal::invalid("chat_id is empty"))?;
    bot.find_chat(name, HTTP_PATIENCE).await
}

/// Returns the message of a chat that `message_id` names.
fn named(bot: &Bot, chat: &Chat, given: &Parameters, verb: &str) -> Result<Record, Refusal> {
    let record =
        bot.store.with(|tables| tables.message(given.number("message_id").unwrap_or(0)))?;
    let record = record.filter(|it| it.conv == chat.conv && !matches!(it.state, State::Failed(_)));
    record.ok_or_else(|| Refusal::invalid(format!("message to {verb} not found")))
}
