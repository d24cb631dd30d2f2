//! Circuit breaker: pauses the messages to a push service that fails for many accounts.
//!
//! An account can make the requests to its own subscriptions fail, and a sender can get its
//! recipients throttled. So the breaker counts accounts instead of requests. Each pause needs a new
//! series of failures.

use std::collections::BTreeSet;
use std::time::Duration;

use actors::ids::UserId;
use actors::shard::leader::Notice;

/// Number of recipients with failures in a row that opens the breaker. More than an account with
/// all its bots.
const RECIPIENTS: usize = 32;
/// Number of senders that these failures must have.
const SENDERS: usize = 2;
/// First pause. It doubles while the service fails, up to `LONGEST_PAUSE`.
const FIRST_PAUSE: Duration = Duration::from_secs(1);
const LONGEST_PAUSE: Duration = Duration::from_secs(8);

/// State of a breaker.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Circuit {
    /// Messages use all slots.
    Closed,
    /// Messages wait until this time.
    Open(Duration),
    /// Messages use only reserved slots, until the service answers one.
    HalfOpen,
}

/// Failures of one service since its last answer.
#[derive(Debug, Default)]
pub(super) struct Breaker {
    recipients: BTreeSet<UserId>,
    senders: BTreeSet<UserId>,
    last_pause: Option<Pause>,
}

#[derive(Debug, Clone, Copy)]
struct Pause {
    length: Duration,
    end: Duration,
}

impl Breaker {
    pub(super) fn circuit(&self, now: Duration) -> Circuit {
        match self.last_pause {
            None => Circuit::Closed,
            Some(Pause { end, .. }) if now < end => Circuit::Open(end),
            Some(_) => Circuit::HalfOpen,
        }
    }

    /// Records a request that needs a retry.
    pub(super) fn failed(&mut self, notice: &Notice, now: Duration) {
        if matches!(self.circuit(now), Circuit::Open(_)) {
            return;
        }
        if self.recipients.len() < RECIPIENTS {
            self.recipients.insert(notice.user.clone());
        }
        if self.senders.len() < SENDERS {
            self.senders.insert(notice.sender.clone());
        }
        if self.recipients.len() == RECIPIENTS && self.senders.len() == SENDERS {
            let doubled = self.last_pause.map(|last| (2 * last.length).min(LONGEST_PAUSE));
            let length = doubled.unwrap_or(FIRST_PAUSE);
            let last_pause = Some(Pause { length, end: now + length });
            *self = Self { last_pause, ..Self::default() };
        }
    }

    /// Records a final answer of the service, which closes the breaker.
    pub(super) fn answered(&mut self) {
        *self = Self::default();
    }
}
