//! Account: the login of the bot, and the secrets that programs on this machine need.

use aws_lc_rs::{constant_time, hmac};
use data_encoding::HEXLOWER;
use hyper::Method;
use rookery_client::http::{self, Failed};
use serde::{Deserialize, Serialize};
use serde_json::json;

use crate::chat_id::ChatId;
use crate::link::{Access, Link};

/// Number of hexadecimal digits in a secret for programs: 128 bits.
const SECRET_DIGITS: usize = 32;
/// Number of hexadecimal digits in the name of the device.
const DEVICE_DIGITS: usize = 24;

#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Account {
    pub(crate) server: String,
    pub(crate) user: String,
    /// Display name.
    pub(crate) name: Option<String>,
    pub(crate) owner: String,
    /// Name of the device. Its beginning tells all members whether the bot only writes.
    pub(crate) device: String,
    /// Source of the key for logins, and of the secrets for programs.
    seed: String,
}

#[derive(Deserialize)]
struct Login {
    token: String,
    bot: Description,
}

#[derive(Deserialize)]
struct Description {
    name: Option<String>,
    owner: String,
}

impl Account {
    /// Uses a link. A repetition with the same `salt` has the same result. Returns an access token, too.
    pub(crate) async fn join(link: &Link, salt: &str) -> Result<(Self, String), Failed> {
        let seed = derive(salt, &link.secret);
        let kind = if link.access == Access::Write { "writer" } else { "bot" };
        let device = format!("{kind}-{}", &derive(&seed, "device")[..DEVICE_DIGITS]);
        let body = json!({"secret": link.secret, "key": derive(&seed, "key"), "device": device});
        let Login { token, bot: Description { name, owner } } =
            http::call(&link.server, Method::POST, "/v1/bot/join", None, Some(&body)).await?;
        let (server, user) = (link.server.clone(), link.user.clone());
        Ok((Self { server, user, name, owner, device, seed }, token))
    }

    /// Gets an access token from the first of these nodes that answers.
    pub(crate) async fn log_in(&self, urls: &[String]) -> Result<String, Failed> {
        let key = derive(&self.seed, "key");
        let body = json!({"user": self.user, "key": key, "device": self.device});
        let mut first_error = None;
        for url in urls {
            match http::call(url, Method::POST, "/v1/bot/login", None, Some(&body)).await {
                Ok(Login { token, .. }) => return Ok(token),
                Err(Failed::Refused(fault)) if !fault.retry => return Err(Failed::Refused(fault)),
                Err(error) => drop(first_error.get_or_insert(error)),
            }
        }
        Err(first_error.unwrap_or_else(|| Failed::Address(String::new())))
    }

    pub(crate) fn only_writes(&self) -> bool {
        self.device.starts_with("writer-")
    }

    /// Returns the token for Telegram's API. Libraries take its first part for the id of the bot.
    pub(crate) fn api_token(&self) -> String {
        let id = ChatId::of_user(&self.user);
        format!("{id}:{}", &derive(&self.seed, "api")[..SECRET_DIGITS])
    }

    pub(crate) fn has_api_token(&self, token: &str) -> bool {
        is_same(token, &self.api_token())
    }

    /// Returns the secret of a chat's hook. It begins with the id of the chat.
    pub(crate) fn hook_secret(&self, chat: ChatId) -> String {
        let code = derive(&self.seed, &format!("hook {chat}"));
        format!("{:016x}{}", chat.0, &code[..SECRET_DIGITS])
    }

    /// Returns the chat to which a secret belongs.
    pub(crate) fn chat_of_hook(&self, secret: &str) -> Option<ChatId> {
        let chat = ChatId(u64::from_str_radix(secret.get(..16)?, 16).ok()?.cast_signed());
        is_same(secret, &self.hook_secret(chat)).then_some(chat)
    }
}

/// Returns whether the name of a device is that of a bot.
pub(crate) fn is_bot_device(device: &str) -> bool {
    let digits = device.strip_prefix("bot-").or(device.strip_prefix("writer-"));
    digits.is_some_and(|it| it.len() == DEVICE_DIGITS && HEXLOWER.decode(it.as_bytes()).is_ok())
}

fn derive(seed: &str, purpose: &str) -> String {
    let key = hmac::Key::new(hmac::HMAC_SHA256, seed.as_bytes());
    HEXLOWER.encode(hmac::sign(&key, purpose.as_bytes()).as_ref())
}

fn is_same(given: &str, secret: &str) -> bool {
    constant_time::verify_slices_are_equal(given.as_bytes(), secret.as_bytes()).is_ok()
}
