//! Unsaved lines: messages and erasures, from their event until a head has them.
//!
//! Saved lines stay for 30 days, so that this device can write them again after a loss on the nodes.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::Backup;
use super::contacts::Comparison;
use crate::chain::Chain;
use crate::rules::earlier_messages::{AnswerMessage, Origin, is_about_keys};
use crate::rules::erasures::ERASURES_MAX;
use crate::rules::outbound::digest;
use crate::rules::{KEPT, Rules, UnknownFields};

/// Maximum number of waiting lines. Beyond it, the oldest message is dropped.
const UNSAVED_MAX: usize = 100_000;
/// Time in which the event `sent` usually follows an own message.
const EVENT_DELAY: Duration = Duration::from_secs(10);

/// Message in the backup.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[expect(missing_docs, reason = "the fields have the names of the protocol")]
pub struct SavedMessage {
    pub mid: String,
    pub kind: String,
    pub body: String,
    pub conv: String,
    pub from: String,
    pub at: u64,
    pub seq: u64,
    pub n: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub epoch: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reply_to: Option<String>,
    /// Data of the sending client. `unencrypted` marks clear text in an encrypted conversation.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub client: Option<Value>,
    /// Never set in the backup, which leaves out disappearing messages.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ttl_s: Option<u32>,
}

/// Lines for the next head.
#[derive(Debug, Clone, Default)]
pub struct Batch {
    /// JSON objects. Skip the messages and erasures that the backup has.
    pub lines: Vec<Value>,
    keys: Vec<String>,
    rescued: Vec<Value>,
    pub(super) contacts: BTreeMap<String, Comparison>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(in crate::rules) struct Unsaved {
    since: Duration,
    state: State,
    is_saved: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
enum State {
    /// Own message before its event `sent`, which has no content.
    Sending(SavedMessage),
    Unreadable(SavedMessage),
    Ready(SavedMessage),
    /// Line of an erasure or a deletion.
    Erasure(Value),
    /// Message that stays out of the backup, together with its edits.
    Disappearing,
}

impl SavedMessage {
    /// Returns the message that this silent one is about.
    #[must_use]
    pub fn target(&self) -> Option<&str> {
        self.reply_to.as_deref().filter(|_| self.kind.starts_with('.'))
    }

    /// Returns whether the message is clear text in an encrypted conversation.
    #[must_use]
    pub fn is_unencrypted(&self) -> bool {
        self.client.as_ref().is_some_and(|client| client["unencrypted"] == true)
    }

    fn line(&self, unknown: Option<&UnknownFields>) -> Value {
        let mut line = json!(self);
        unknown.into_iter().for_each(|fields| fields.add_to(&mut line));
        line
    }

    fn is_history(&self) -> bool {
        let is_shown = !self.kind.starts_with('.') || self.kind == ".timer";
        (is_shown || self.reply_to.is_some()) && !is_about_keys(&self.kind)
    }
}

impl Unsaved {
    fn is_due(&self) -> bool {
        !self.is_saved && matches!(self.state, State::Ready(_) | State::Erasure(_))
    }
}

impl Rules {
    /// Keeps the message of an event for the backup. Pass an unreadable one with the kind `mls`: it
    /// waits for its content.
    pub fn keep_message(&mut self, message: SavedMessage, now: Duration) {
        let key = message.mid.clone();
        if let Some(target) = message.reply_to.as_ref().filter(|_| message.kind == ".edit") {
            if self.earlier.is_erased(target) {
                return self.forget(&key, now);
            }
            self.tie_edit(&key, target);
        }
        let state = if message.kind == "mls" { State::Unreadable } else { State::Ready };
        self.keep(key, message, state, now);
    }

    /// Keeps a message that was not encrypted, with a mark if earlier ones were.
    pub fn keep_clear_message(&mut self, mut message: SavedMessage, now: Duration) {
        if self.was_encrypted(&message.conv) {
            let mut client = message.client.filter(Value::is_object).unwrap_or_default();
            client["unencrypted"] = true.into();
            message.client = Some(client);
        }
        self.keep_message(message, now);
    }

    /// Keeps the content of an own message until [`Rules::keep_sent`].
    pub fn keep_outgoing(&mut self, cid: &str, message: SavedMessage, now: Duration) {
        let message = SavedMessage { at: millis(now), from: self.user.clone(), ..message };
        self.keep(format!("cid {cid}"), message, State::Sending, now);
    }

    /// Takes the numbers of an event `sent` without content. Call [`Rules::accepted`] first.
    pub fn keep_sent(&mut self, event: SavedMessage, now: Duration) {
        let SavedMessage { mid, conv, at, seq, n, epoch, .. } = event;
        if let Some(State::Sending(own)) = self.backup.state(&mid) {
            self.keep_message(SavedMessage { mid, conv, at, seq, n, epoch, ..own.clone() }, now);
        }
    }

    /// Keeps the fact that a message was erased for everyone, and deletes its content.
    pub fn keep_erasure(&mut self, mid: &str, now: Duration) {
        self.forget(mid, now);
        if !self.backup.is_disappearing(mid) {
            self.backup.insert(erasure_key(mid), State::Erasure(json!({"erased": mid})), now);
        }
    }

    /// Like [`Rules::keep_erasure`]. With the conversation, the user's other devices get it, too.
    pub fn keep_erasure_in(&mut self, conv: &str, mid: &str, now: Duration) {
        self.forget(mid, now);
        self.backup.add_erasure(conv, mid, now);
    }

    /// Records that a silent message has arrived without its content, such as a story that has ended.
    /// Its erasure then goes neither into the backup nor to the user's other devices.
    pub fn skip_erasure(&mut self, mid: &str, now: Duration) {
        self.backup.insert(mid.to_owned(), State::Disappearing, now);
    }

    /// Keeps the deletions of an own decrypted message of the kind `.delete`, at the position `n`.
    pub fn keep_deletions(&mut self, body: &str, n: u64, now: Duration) {
        let all: Vec<Value> = serde_json::from_str(body).unwrap_or_default();
        // A deletion never covers a later message.
        let is_valid = |it: &Value| it["conv"].is_string() && it["n"].as_u64() <= Some(n);
        for deleted in all.into_iter().filter(is_valid) {
            let key = format!("deleted {}", digest(&deleted.to_string()));
            self.backup.insert(key, State::Erasure(json!({"deleted": deleted})), now);
        }
    }

    /// Returns whether an own message was just sent, and its event has not arrived.
    #[must_use]
    pub fn awaits_sent_event(&self, now: Duration) -> bool {
        let mut all = self.backup.unsaved.values();
        all.any(|it| matches!(it.state, State::Sending(_)) && now < it.since + EVENT_DELAY)
    }

    /// Returns whether this device has anything for the next head.
    #[must_use]
    pub fn has_unsaved(&self) -> bool {
        self.backup.unsaved.values().any(|it| it.is_due())
            || !self.backup.rescued.is_empty()
            || self.has_unsaved_contacts()
    }

    /// Returns the lines for the next head. `records` are those of [`Rules::learn_records`].
    #[must_use]
    pub fn unsaved(&self, records: &[Value], now: Duration) -> Batch {
        let mut batch = Batch { rescued: self.backup.rescued.clone(), ..Batch::default() };
        let unknown = self.unknown_fields();
        let own = self.messages.values().filter(|kept| kept.audience.is_some());
        let own: BTreeMap<_, _> = own.map(|kept| (kept.mid.as_ref(), kept)).collect();
        let mut audiences = BTreeSet::new();
        for (key, unsaved) in &self.backup.unsaved {
            batch.lines.push(match &unsaved.state {
                State::Ready(message) => {
                    let mut line = message.line(unknown.get(key.as_str()).copied());
                    // A node can write clear text under the id of an encrypted message.
                    let kept = own.get(&Some(key)).filter(|kept| kept.body == message.body);
                    if let Some(audience) = kept.and_then(|kept| kept.audience.as_ref()) {
                        line["audience"] = json!(audience);
                        audiences.insert(&audience.0);
                    }
                    line
                }
                State::Erasure(line) => line.clone(),
                State::Sending(_) | State::Unreadable(_) | State::Disappearing => continue,
            });
            batch.keys.extend(unsaved.is_due().then(|| key.clone()));
        }
        batch.lines.extend(audiences.into_iter().filter_map(|id| self.audience_line(id)));
        self.add_records(&mut batch, records, millis(now));
        batch
    }

    /// Records that the stored head has the lines of a batch, and those of the rescued roots.
    pub fn saved(&mut self, batch: Batch) {
        for key in &batch.keys {
            if let Some(line) = self.backup.unsaved.get_mut(key) {
                Arc::make_mut(line).is_saved = true;
            }
        }
        self.backup.rescued.retain(|root| !batch.rescued.contains(root));
        self.backup.contacts.extend(batch.contacts);
    }

    /// Returns the ids of the messages that this device cannot read.
    #[must_use]
    pub fn unreadable_ids(&self) -> BTreeSet<String> {
        self.earlier.missing.keys().cloned().collect()
    }

    /// Takes the contents of unreadable messages from the backup, for [`Rules::take_readable`].
    pub fn learn_saved(&mut self, mut messages: Vec<SavedMessage>, now: Duration) {
        // A node can write clear text under the id of an encrypted message.
        messages.retain(|message| !message.is_unencrypted());
        let content = |saved: SavedMessage| {
            let mut unknown = UnknownFields::default();
            unknown.add_envelope_of(&saved);
            let SavedMessage { mid, kind, body, conv, from, .. } = saved;
            let origin = Origin { conv: Some(conv), from: Some(from) };
            AnswerMessage { mid, kind, body, origin, unknown, ..AnswerMessage::default() }
        };
        self.keep_contents(&self.user.clone(), messages.into_iter().map(content).collect(), now);
    }

    /// Deletes old lines. With a spare key, complete ones stay until they are saved.
    pub(in crate::rules) fn delete_old_unsaved(&mut self, now: Duration) {
        let own = self.trust.get(&self.user);
        let own = own.and_then(|trust| Chain::verify(&self.user, &trust.entries).ok());
        let has_spare = own.is_some_and(|chain| chain.spares().next().is_some());
        // Another device can return with the text after any time.
        let erasures = self.backup.erasures().rev().take(ERASURES_MAX);
        let erasures: BTreeSet<String> = erasures.map(|(mid, _)| erasure_key(mid)).collect();
        self.backup.unsaved.retain(|key, it| {
            let is_awaited = || it.is_due() || self.earlier.missing.contains_key(key);
            now <= it.since + KEPT || (has_spare && is_awaited()) || erasures.contains(key)
        });
    }

    fn keep(
        &mut self,
        key: String,
        message: SavedMessage,
        state: fn(SavedMessage) -> State,
        now: Duration,
    ) {
        let is_gone = |mid: &str| {
            self.earlier.erased.contains_key(mid)
                || self.backup.state(mid) == Some(&State::Disappearing)
        };
        let is_known = matches!(self.backup.state(&key), Some(State::Ready(_)));
        let is_gone = is_gone(&key) || message.target().is_some_and(is_gone);
        // The end of a story or of a call's key must not count as an erasure.
        if (message.is_history() || message.ttl_s.is_some()) && !is_known && !is_gone {
            let state = if message.ttl_s.is_some() { State::Disappearing } else { state(message) };
            self.backup.insert(key, state, now);
        }
    }
}

impl Backup {
    pub(in crate::rules) fn accepted(&mut self, cid: &str, mid: &str) {
        if let Some(own) = self.unsaved.remove(&format!("cid {cid}")) {
            self.unsaved.entry(mid.to_owned()).or_insert(own);
        }
    }

    /// Takes the content of a message that was unreadable.
    pub(in crate::rules) fn fill(
        &mut self,
        mid: &str,
        kind: &str,
        body: &str,
        fields: &UnknownFields,
        now: Duration,
    ) {
        if let Some(State::Unreadable(message)) = self.state(mid) {
            let mut message =
                SavedMessage { kind: kind.into(), body: body.into(), ..message.clone() };
            message.bind(fields, now);
            let state =
                if message.ttl_s.is_some() { State::Disappearing } else { State::Ready(message) };
            self.insert(mid.to_owned(), state, now);
        }
    }

    /// Returns whether a message of the last 30 days has a timer.
    pub(in crate::rules) fn is_disappearing(&self, mid: &str) -> bool {
        self.state(mid) == Some(&State::Disappearing)
    }

    /// Returns the id and the conversation of each erased message, oldest first.
    pub(in crate::rules) fn erasures(&self) -> impl DoubleEndedIterator<Item = (&str, &str)> {
        self.unsaved.values().filter_map(|unsaved| match &unsaved.state {
            State::Erasure(line) => line["erased"].as_str().zip(line["conv"].as_str()),
            _ => None,
        })
    }

    /// Adds the line of an erasure, unless it is known.
    pub(in crate::rules) fn add_erasure(&mut self, conv: &str, mid: &str, now: Duration) {
        let line = State::Erasure(json!({"erased": mid, "conv": conv}));
        if !self.is_disappearing(mid) && self.state(&erasure_key(mid)) != Some(&line) {
            self.insert(erasure_key(mid), line, now);
        }
    }

    pub(in crate::rules) fn forget(&mut self, mid: &str) {
        self.remove_messages(|key, message| key == mid || message.target() == Some(mid));
    }

    pub(in crate::rules) fn forget_up_to(&mut self, conv: &str, at: Duration) {
        self.remove_messages(|_, message| message.conv == conv && message.at <= millis(at));
    }

    fn remove_messages(&mut self, is_removed: impl Fn(&str, &SavedMessage) -> bool) {
        self.unsaved.retain(|key, unsaved| match &unsaved.state {
            State::Sending(it) | State::Unreadable(it) | State::Ready(it) => !is_removed(key, it),
            State::Erasure(_) | State::Disappearing => true,
        });
    }

    fn state(&self, key: &str) -> Option<&State> {
        self.unsaved.get(key).map(|unsaved| &unsaved.state)
    }

    fn insert(&mut self, key: String, state: State, since: Duration) {
        self.unsaved.insert(key, Arc::new(Unsaved { since, state, is_saved: false }));
        if self.unsaved.len() > UNSAVED_MAX {
            // Ids begin with their time, and come before all other keys.
            self.unsaved.pop_first();
        }
    }
}

fn erasure_key(mid: &str) -> String {
    format!("erased {mid}")
}

pub(in crate::rules) fn millis(time: Duration) -> u64 {
    u64::try_from(time.as_millis()).unwrap_or(u64::MAX)
}
