//! Timers: the time after which new messages of each conversation disappear.
//!
//! The timer is a setting that participants send each other (`docs/protocol/message-kinds.md`).
//! The client adds it to no message: an application gives its events to [`Timers`],
//! and sets [`Letter::ttl_s`](crate::Letter::ttl_s).

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use serde::{Deserialize, Serialize};

use crate::Event;

/// Kind of the message that changes a timer, or repeats it.
const TIMER: &str = ".timer";
/// Kind of the notes between the devices of a user. They have a copy of the timer.
const STATE: &str = ".state";
/// Times that nodes accept, in seconds.
const TTL_S: RangeInclusive<u32> = 5..=2_592_000;

/// Timers of all conversations of a user. Store them with `serde`: events arrive only once.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Timers(BTreeMap<String, Timer>);

/// Setting, with the time, the sender and the number of the message that has made it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct Timer {
    ttl_s: u32,
    at: u64,
    by: String,
    seq: u64,
    /// Whether the setting comes from a note. The user's password is enough to write one.
    #[serde(default)]
    is_copy: bool,
}

#[derive(Deserialize)]
struct Change {
    ttl_s: u32,
    /// Set in a repetition.
    at: Option<u64>,
}

#[derive(Deserialize)]
struct State {
    conv: String,
    timer: Timer,
}

impl Timers {
    /// Returns whether messages of a kind are settings, which have no text for the user.
    #[must_use]
    pub fn is_setting(kind: &str) -> bool {
        kind == TIMER || kind == STATE
    }

    /// Returns the seconds after which a new message of a conversation must disappear.
    #[must_use]
    pub fn ttl_s(&self, conv: &str) -> Option<u32> {
        self.0.get(conv).map(|timer| timer.ttl_s).filter(|seconds| *seconds > 0)
    }

    /// Applies an event of the user `me`. Returns the conversation whose setting it has replaced.
    ///
    /// Pass decrypted events, and leave out clear text of encrypted conversations.
    pub fn apply(&mut self, event: &Event, me: &str) -> Option<String> {
        let (conv, timer) = timer_in(event, me)?;
        if self.0.get(&conv).is_some_and(|old| !timer.replaces(old, &conv)) {
            return None;
        }
        self.0.insert(conv.clone(), timer);
        Some(conv)
    }
}

impl Timer {
    fn replaces(&self, old: &Self, conv: &str) -> bool {
        if self.is_copy == old.is_copy { self.rank(conv) > old.rank(conv) } else { old.is_copy }
    }

    /// Returns the place of the setting in its conversation. The last one holds.
    fn rank(&self, conv: &str) -> (u64, &str, u64, u32) {
        let by = if conv.starts_with("g:") { "" } else { self.by.as_str() };
        (self.at, by, self.seq, self.ttl_s)
    }
}

/// Returns the setting in an event, with its conversation. `None` also for a damaged one.
fn timer_in(event: &Event, me: &str) -> Option<(String, Timer)> {
    let (conv, from, kind, body, at, seq) = match event {
        Event::Message { message: m, .. } => {
            (&m.conv, m.from.as_str(), &m.kind, &m.body, m.at, m.seq)
        }
        Event::Sent { sent: s, .. } => {
            (&s.conv, me, s.kind.as_ref()?, s.body.as_ref()?, s.at, s.seq)
        }
        _ => return None,
    };
    let is_copy = kind.as_str() == STATE;
    let (conv, timer) = match kind.as_str() {
        TIMER => match serde_json::from_str(body).ok()? {
            Change { ttl_s, at: None } => {
                (conv.clone(), Timer { ttl_s, at, by: from.into(), seq, is_copy })
            }
            Change { .. } => (conv.clone(), serde_json::from_str(body).ok()?),
        },
        STATE if conv.strip_prefix("u:") == Some(me) => {
            let State { conv, timer } = serde_json::from_str(body).ok()?;
            (conv, timer)
        }
        _ => return None,
    };
    // A later setting would win against all changes until then.
    let timer = Timer { at: timer.at.min(at), is_copy, ..timer };
    (timer.ttl_s == 0 || TTL_S.contains(&timer.ttl_s)).then_some((conv, timer))
}
