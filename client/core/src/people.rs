//! People: requests about blocked users, privacy settings, the user's profile and the user's logins.
//!
//! Promises  to repeat each request of the WebSocket for one minute, until a node replies.

use serde_json::{Value, json};

use super::handle::{Client, parse};
use super::http::{self, Failed};
use super::protocol::{Fault, GroupAdd, LastSeen, Privacy, Profile};

impl Client {
    /// Logs the user out on all other devices. They keep their messages, and need the password to
    /// connect again.
    ///
    /// # Errors
    /// `unavailable` without a connection, or the error of the node.
    pub async fn logout_others(&self) -> Result<(), Fault> {
        let (urls, token) = self.access().await?;
        let url = urls.first().map_or("", String::as_str);
        http::logout_others(url, &token).await.map_err(|failed| match failed {
            Failed::Refused(fault) => fault,
            failed => Fault::here("unavailable", &failed.to_string(), true),
        })
    }

    /// Blocks a user, who then cannot write to this user, ring them, add them to groups, or see
    /// their presence and typing.
    ///
    /// Messages in common groups still arrive, without a push notification. Compare their senders
    /// with [`Client::blocked`] to hide them.
    ///
    /// # Errors
    /// `not_found` if the user does not exist, `bad_request` for the user's own name, `too_large`
    /// if too many users are blocked.
    pub async fn block(&self, user: &str) -> Result<(), Fault> {
        self.ask_with_retries("block", json!({"user": user})).await.map(drop)
    }

    /// Unblocks a user.
    ///
    /// # Errors
    /// The last error, if no attempt succeeded within one minute.
    pub async fn unblock(&self, user: &str) -> Result<(), Fault> {
        self.ask_with_retries("unblock", json!({"user": user})).await.map(drop)
    }

    /// Returns the blocked users in alphabetical order.
    ///
    /// # Errors
    /// The last error, if no attempt succeeded within one minute.
    pub async fn blocked(&self) -> Result<Vec<String>, Fault> {
        #[derive(serde::Deserialize)]
        struct BlockList {
            users: Vec<String>,
        }
        let blocked: BlockList = parse(self.ask_with_retries("blocked", json!({})).await?)?;
        Ok(blocked.users)
    }

    /// Returns the setting for the visibility of the user's presence and last-seen time.
    ///
    /// # Errors
    /// The last error, if no attempt succeeded within one minute.
    pub async fn last_seen_is_shown_to(&self) -> Result<LastSeen, Fault> {
        Ok(self.privacy().await?.last_seen)
    }

    /// Sets the visibility of the user's presence and last-seen time. Returns the new setting.
    ///
    /// # Errors
    /// The last error, if no attempt succeeded within one minute.
    pub async fn show_last_seen_to(&self, whom: LastSeen) -> Result<LastSeen, Fault> {
        Ok(self.settings(json!({"last_seen": whom})).await?.last_seen)
    }

    /// Returns all privacy settings.
    ///
    /// # Errors
    /// The last error, if no attempt succeeded within one minute.
    pub async fn privacy(&self) -> Result<Privacy, Fault> {
        self.settings(json!({})).await
    }

    /// Chooses the users who can add this user to groups. Returns the settings that hold: a node of
    /// an older version ignores this one.
    ///
    /// # Errors
    /// The last error, if no attempt succeeded within one minute.
    pub async fn set_group_add(&self, by: GroupAdd) -> Result<Privacy, Fault> {
        self.settings(json!({"group_add": by})).await
    }

    /// Turns read receipts to other users on or off. The user's own devices always learn of
    /// reading. Returns the settings that hold: a node of an older version ignores this one.
    ///
    /// # Errors
    /// The last error, if no attempt succeeded within one minute.
    pub async fn set_read_receipts(&self, on: bool) -> Result<Privacy, Fault> {
        self.settings(json!({"read_receipts": on})).await
    }

    /// Returns the user's profile.
    ///
    /// # Errors
    /// The last error, if no attempt succeeded within one minute.
    pub async fn profile(&self) -> Result<Profile, Fault> {
        parse(self.ask_with_retries("profile", json!({})).await?)
    }

    /// Changes the user's profile. Returns the whole profile.
    ///
    /// `None` leaves a field unchanged. An empty text removes it.
    ///
    /// # Errors
    /// `too_large` if a text is too long, `bad_request` if it has control characters.
    pub async fn describe(&self, profile: &Profile) -> Result<Profile, Fault> {
        parse(self.ask_with_retries("profile", json!(profile)).await?)
    }

    async fn settings(&self, d: Value) -> Result<Privacy, Fault> {
        parse(self.ask_with_retries("settings", d).await?)
    }
}
