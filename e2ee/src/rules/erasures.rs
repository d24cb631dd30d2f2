//! Erasures: their exchange between the devices of a user, even if a device lacks the message.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde::Deserialize;
use serde_json::{Value, json};

use super::Rules;
use super::disappearance::edited;
use super::earlier_messages::AnswerMessage;

/// Number of the newest erasures that a device takes from an answer, and keeps beyond 30 days. Each
/// change copies the state, so it must stay small.
pub(super) const ERASURES_MAX: usize = 2_000;

/// Field `erased` of an extra.
#[derive(Deserialize)]
struct Erasure {
    conv: String,
    mid: String,
    /// Timer of the message.
    ttl_s: Option<u64>,
}

impl Rules {
    /// Returns the entries of an answer that give another device of the user the erasures.
    pub(super) fn erasure_entries(&self) -> impl Iterator<Item = AnswerMessage> {
        self.backup.erasures().map(|(mid, conv)| AnswerMessage {
            mid: format!("{mid} {conv}"),
            kind: ".extra".to_owned(),
            extra: Some(json!({"erased": {"conv": conv, "mid": mid}})),
            ..AnswerMessage::default()
        })
    }

    /// Takes the erasures in an answer of another device of the user.
    pub(super) fn take_erasures<'a>(
        &mut self,
        extras: impl Iterator<Item = &'a Value>,
        now: Duration,
    ) {
        let all = extras.filter_map(|extra| Erasure::deserialize(&extra["erased"]).ok());
        let all: BTreeMap<String, Erasure> = all.map(|it| (it.mid.clone(), it)).collect();
        if all.is_empty() {
            return;
        }
        let stored = self.stored_ids();
        // No backup has a disappearing message, and each device ends one by itself.
        let lasting = all.values().rev().filter(|it| it.ttl_s.is_none());
        for (index, Erasure { conv, mid, .. }) in lasting.enumerate() {
            if index < ERASURES_MAX || stored.contains(mid) {
                self.earlier.erased.entry(mid.clone()).or_insert(now);
                self.backup.add_erasure(conv, mid, now);
            }
        }
        for mid in all.keys().filter(|mid| stored.contains(*mid)) {
            self.forget(mid, now);
        }
    }

    /// Returns the ids of the messages of which this device has a content or an edit, or asks for one.
    fn stored_ids(&self) -> BTreeSet<String> {
        let copies = self.messages.values().flat_map(|it| [it.mid.as_deref(), it.edited()]);
        let handed = self.earlier.contents.iter();
        let handed = handed.flat_map(|(mid, it)| [Some(&**mid), edited(&it.kind, &it.unknown)]);
        let keys = self.earlier.missing.keys().chain(self.backup.unsaved.keys()).cloned();
        copies.chain(handed).flatten().map(str::to_owned).chain(keys).collect()
    }
}
