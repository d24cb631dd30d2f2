//! Audiences: the conversation and the readers of an own message, as recorded with its encryption.
//!
//! Promises  that a record comes from this device, or from another one of its user.
//! Never     tells another user or a node the id of a record. Older clients copy unknown fields of a
//!           content, so a sender who knew an id could give its readers to a message.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::backup::millis;
use super::ended_chains::{chain_id, has_key, is_named};
use super::groups::user_of;
use super::{KEPT, Rules};
use crate::mls::{self, Members};

/// Conversation and readers of messages.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Audience {
    pub(super) conv: String,
    /// Device chains by user: the id, or a key of an unknown chain. Empty for a user without keys.
    pub(super) readers: BTreeMap<String, String>,
}

/// Id of a message's audience, and the time of the message in Unix milliseconds.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct AudienceRef(pub(super) String, u64);

impl AudienceRef {
    pub(super) const fn at(&self) -> Duration {
        Duration::from_millis(self.1)
    }
}

impl Rules {
    /// Records the readers of an own message. `devices` are the members of its MLS group.
    pub(super) fn record_audience(
        &mut self,
        conv: &str,
        members: Option<&String>,
        devices: &Members,
        at: Duration,
    ) -> Option<AudienceRef> {
        let users = match conv.strip_prefix("u:") {
            Some(peer) => vec![peer.to_owned()],
            None => self.members.get(members?)?.clone(),
        };
        let reader = |user: String| {
            let known = self.known_chain(&user);
            let own = devices.range(format!("{user}/")..).next();
            let key = own.filter(|(name, _)| user_of(name) == user).map(|(_, key)| key.to_string());
            // Another device of this user can have encrypted for another chain.
            let chain = key.filter(|key| !has_key(known, key)).unwrap_or_else(|| chain_id(known));
            (user, chain)
        };
        let readers = users.into_iter().filter(|user| *user != self.user).map(reader).collect();
        let id = self.keep_audience(Audience { conv: conv.to_owned(), readers })?;
        Some(AudienceRef(id, millis(at)))
    }

    /// Returns an audience with further readers.
    pub(super) fn widen_audience(
        &mut self,
        AudienceRef(id, at): &AudienceRef,
        users: &[String],
    ) -> Option<AudienceRef> {
        let mut audience = Audience::clone(self.audiences.get(id)?);
        for user in users.iter().filter(|user| **user != self.user) {
            audience
                .readers
                .entry(user.clone())
                .or_insert_with(|| chain_id(self.known_chain(user)));
        }
        Some(AudienceRef(self.keep_audience(audience)?, *at))
    }

    /// Returns the conversation of a message, if the present chain of a user may have the message.
    ///
    /// The recorded chain gets it at any age. Another one gets it for 30 days, and only from a device
    /// that has asked its user about the new keys.
    pub(super) fn conv_for_reader(
        &self,
        AudienceRef(id, at): &AudienceRef,
        user: &str,
        now: Duration,
    ) -> Option<&str> {
        let Audience { conv, readers } = &**self.audiences.get(id)?;
        let recorded = readers.get(user)?;
        let has_name = is_named(self.known_chain(user), recorded);
        // A fork can be that of a removed device.
        let is_recorded = has_name && self.trust.get(user).is_some_and(|trust| !trust.is_fork);
        let is_accepted = if recorded.is_empty() {
            // The user can have declined the restarted chain, but only on another device.
            !self.has_unseen_restart(user)
                || self.active_devices(&self.user) == [self.device.as_str()]
        } else {
            has_name || self.has_replaced(user, recorded)
        };
        let is_recent = now.saturating_sub(Duration::from_millis(*at)) <= KEPT;
        (is_recorded || (is_accepted && is_recent)).then_some(conv)
    }

    /// Returns a record as the backup and the answers to the own user have it.
    pub(super) fn audience_line(&self, id: &str) -> Option<Value> {
        let Audience { conv, readers } = &**self.audiences.get(id)?;
        Some(json!({"audience": id, "conv": conv, "readers": readers}))
    }

    /// Takes the records in an answer of another device of the user.
    pub(super) fn take_audiences<'a>(&mut self, extras: impl Iterator<Item = &'a Value>) {
        for line in extras.map(|extra| &extra["audience"]) {
            if let (Some(id), Ok(audience)) =
                (line["audience"].as_str(), Audience::deserialize(line))
            {
                self.audiences.entry(id.to_owned()).or_insert_with(|| Arc::new(audience));
            }
        }
    }

    /// Removes a user from the readers of all groups.
    pub(super) fn exclude_from_audiences(&mut self, user: &str) {
        let has = |it: &Audience| it.conv.starts_with("g:") && it.readers.contains_key(user);
        for audience in self.audiences.values_mut().filter(|it| has(it)) {
            Arc::make_mut(audience).readers.remove(user);
        }
    }

    pub(super) fn delete_unused_audiences(&mut self) {
        let kept = self.messages.values().map(|kept| &kept.audience);
        let handed = self.earlier.contents.values().map(|content| &content.audience);
        let used: BTreeSet<&String> = kept.chain(handed).flatten().map(|it| &it.0).collect();
        self.audiences.retain(|id, _| used.contains(id));
    }

    /// Returns the id of a record. `None` if the system has no random numbers.
    fn keep_audience(&mut self, audience: Audience) -> Option<String> {
        if let Some((id, _)) = self.audiences.iter().find(|(_, known)| ***known == audience) {
            return Some(id.clone());
        }
        let id = mls::random_digits().ok()? + &mls::random_digits().ok()?;
        self.audiences.insert(id.clone(), Arc::new(audience));
        Some(id)
    }
}
