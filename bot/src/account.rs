//! Account: the login of the bot, and the secrets that programs on this machine need.

use aws_lc_rs::{constant_time, hmac};
use data_encoding::HEXLOWER;
use hyper::Method;
use rookery_client::http::{self, Failed};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::json;

use crate::chat_id::{ChatId, direct};
use crate::link::{Access, Link};

/// Number of hexadecimal digits in a secret for programs: 128 bits.
const SECRET_DIGITS: usize = 32;
/// Number of hexadecimal digits in the name of the device.
const DEVICE_DIGITS: usize = 24;
/// First digits in the name of the device of a bot with short ids. Its device chain so tells them to the next folder.
const SHORT_IDS: &str = "1d000002";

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
    /// Key of the short ids. A bot that has first joined with version 0.4.0 has none, and long ids.
    #[serde(default)]
    pub(crate) id_key: Option<String>,
}

#[derive(Deserialize)]
struct Chain {
    entries: Vec<String>,
}

#[derive(Deserialize)]
struct Position {
    epoch: String,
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
    ///
    /// The ids stay those of the `previous` account of the folder, or else those of the last installation.
    pub(crate) async fn join(
        link: &Link,
        salt: &str,
        previous: Option<&Self>,
    ) -> Result<(Self, String), Failed> {
        let is_short = previous.is_none_or(|it| it.id_key.is_some());
        let (account, token) = Self::redeem(link, salt, is_short).await?;
        let id_key = match previous {
            Some(previous) => previous.id_key.clone(),
            None if account.had_long_ids(&token).await? => {
                let (other, token) = Self::redeem(link, salt, false).await?;
                // The log of the bot would keep all events for the first device.
                let path = format!("/v1/devices/{}", account.device);
                let _ends_by_itself =
                    http::call::<()>(&link.server, Method::DELETE, &path, Some(&token), None).await;
                return Ok((other, token));
            }
            // The id of the bot's log is random, outlasts the folder, and is unknown to other users.
            None => Some(account.get::<Position>("/v1/conversations?limit=1", &token).await?.epoch),
        };
        Ok((Self { id_key, ..account }, token))
    }

    async fn redeem(link: &Link, salt: &str, is_short: bool) -> Result<(Self, String), Failed> {
        let seed = derive(salt, &link.secret);
        let kind = if link.access == Access::Write { "writer" } else { "bot" };
        let digits =
            format!("{}{}", if is_short { SHORT_IDS } else { "" }, derive(&seed, "device"));
        let device = format!("{kind}-{}", &digits[..DEVICE_DIGITS]);
        let body = json!({"secret": link.secret, "key": derive(&seed, "key"), "device": device});
        let Login { token, bot: Description { name, owner } } =
            http::call(&link.server, Method::POST, "/v1/bot/join", None, Some(&body)).await?;
        let (server, user) = (link.server.clone(), link.user.clone());
        Ok((Self { server, user, name, owner, device, seed, id_key: None }, token))
    }

    /// Returns whether the bot has keys from an installation with long ids.
    async fn had_long_ids(&self, token: &str) -> Result<bool, Failed> {
        let Chain { entries } =
            self.get(&format!("/v1/users/{}/devices", self.user), token).await?;
        let marks = ["writer", "bot"].map(|kind| format!("\nadd {kind}-{SHORT_IDS}"));
        Ok(entries.first().is_some_and(|entry| !marks.iter().any(|mark| entry.contains(mark))))
    }

    async fn get<T: DeserializeOwned>(&self, path: &str, token: &str) -> Result<T, Failed> {
        http::call(&self.server, Method::GET, path, Some(token), None).await
    }

    /// Returns the id of the bot itself.
    pub(crate) fn id(&self) -> ChatId {
        let conv = direct(&self.user);
        self.id_key.as_ref().map_or_else(|| ChatId::of(&conv), |key| ChatId::short(key, &conv, 0))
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
        format!("{}:{}", self.id(), &derive(&self.seed, "api")[..SECRET_DIGITS])
    }

    pub(crate) fn has_api_token(&self, token: &str) -> bool {
        is_same(token, &self.api_token())
    }

    /// Returns the secret of a chat's hook. It begins with the long id of the chat.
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
