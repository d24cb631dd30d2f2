//! Chain start: the time at which the user's present device chain began. No earlier message has this
//! chain in its record of readers.
//!
//! The entries of a chain have no times. So the first device notes the time, and tells it to the
//! devices that ask for all messages.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::backup::millis;
use super::earlier_messages::{AnswerMessage, first_id};
use super::{KEPT, Rules};
use crate::chain::hash;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct ChainStart {
    /// Hash of the chain's first entry.
    first: String,
    /// Unix milliseconds.
    at: u64,
}

impl ChainStart {
    pub(super) fn new(first_entry: &str, now: Duration) -> Self {
        Self { first: hash(first_entry), at: millis(now) }
    }
}

impl Rules {
    /// Returns the id below which messages are too old for their authors to send them to this chain.
    pub(super) fn oldest_in_reach(&self, now: Duration) -> Option<String> {
        let start = Duration::from_millis(self.chain_start()?.at);
        Some(first_id(start.min(now.saturating_sub(KEPT))))
    }

    /// Returns the start as an entry of an answer with all messages.
    pub(super) fn chain_start_entry(&self) -> Option<AnswerMessage> {
        let (mid, kind) = ("~start".to_owned(), ".extra".to_owned());
        let extra = Some(json!({"start": self.chain_start()?}));
        Some(AnswerMessage { mid, kind, extra, ..AnswerMessage::default() })
    }

    /// Takes the start in an answer of another device of the user.
    pub(super) fn take_chain_start<'a>(&mut self, mut extras: impl Iterator<Item = &'a Value>) {
        if let Some(start) = extras.find_map(|it| ChainStart::deserialize(&it["start"]).ok()) {
            self.own.start = Some(start);
        }
    }

    fn chain_start(&self) -> Option<&ChainStart> {
        let first = hash(self.known_chain(&self.user).first()?);
        self.own.start.as_ref().filter(|start| start.first == first)
    }
}
