//! Renewal rules: the shared record of one name, and the time of its next order.

use std::time::Duration;

use actors::ids::{NodeId, Timestamp};
use serde::{Deserialize, Serialize};

/// Time within which an order must end.
pub(super) const ORDER_WITHIN: Duration = Duration::from_secs(240);
/// Time after which the claim of a reachable node ends.
const CLAIM_LIFE: Duration = Duration::from_secs(300);
/// Pauses after consecutive failures, in seconds. The last one repeats. They allow five orders in
/// the first hour, because Let's Encrypt accepts five failed validations of a name in an hour.
const PAUSES: [u64; 7] = [5, 60, 300, 900, 2_700, 7_200, 14_400];
/// Longest pause that an authority can ask for.
const RETRY_AFTER_MAX: Duration = Duration::from_secs(7 * 86_400);
/// Distance from which a recorded time in the future counts as that of a wrong clock.
const CLOCK_TOLERANCE: Duration = Duration::from_secs(300);
/// Maximum length of the reason of a failure, in characters.
const REASON_CHARACTERS_MAX: usize = 600;

/// State of one name at one authority. Has no `Debug`, because it contains private keys.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(super) struct Record {
    pub(super) account: Option<Account>,
    pub(super) certificate: Option<Issued>,
    /// Order in progress.
    pub(super) claim: Option<Claim>,
    /// Last failure since the last success.
    pub(super) failure: Option<Failure>,
    /// Order for which the authority may have issued a certificate.
    #[serde(default)]
    pub(super) validated: Option<ValidatedOrder>,
}

/// Order that lacks only its last steps. Authorities issue few certificates, so any node completes it.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct ValidatedOrder {
    pub(super) url: String,
    /// Private key of the certificate, in PEM format.
    pub(super) key: String,
}

/// Kind of a failed order. It decides the remedy.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Cause {
    /// The authority has not reached a node under the name.
    Validation,
    /// The authority refuses further orders for some time.
    RateLimit,
    /// The authority is unreachable, or answers with an error.
    Authority,
    /// Any other reason.
    #[default]
    #[serde(other)]
    Other,
}

/// Account at the authority.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Account {
    pub(super) url: String,
    /// Private key, in PKCS #8.
    pub(super) key: Vec<u8>,
    pub(super) contact: Option<String>,
}

/// Certificate from the authority.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Issued {
    /// Private key and certificate chain.
    pub(super) pem: String,
    pub(super) start: Timestamp,
    pub(super) end: Timestamp,
    /// Time of its arrival, by the cluster clock.
    pub(super) received: Timestamp,
}

/// Right of one node to order.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Claim {
    pub(super) node: NodeId,
    pub(super) since: Timestamp,
    /// SHA-256 of the key authorization that the authority expects.
    pub(super) challenge: Option<[u8; 32]>,
}

/// Failed order.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Failure {
    /// Number of consecutive failures, from 1.
    count: usize,
    at: Timestamp,
    /// Pause that the authority has asked for.
    retry_after: Duration,
    pub(super) reason: String,
    #[serde(default)]
    pub(super) cause: Cause,
}

/// Cause of the next attempt after a failure.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Trigger {
    Timer,
    /// The operator has asked for another attempt at this time. Later failures have their pauses.
    Operator(Timestamp),
}

/// Next action of a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Step {
    /// Claim the record, and order.
    Order,
    /// Wait for the order of another node.
    Follow,
    /// Record the order of this node as failed. The pauses then also limit a crashing node.
    Abandon(NodeId),
    WaitUntil(Timestamp),
}

impl Record {
    /// Returns the next action. `may_be_ordering` is true for the other nodes that are reachable.
    pub(super) fn step(
        &self,
        now: Timestamp,
        trigger: Trigger,
        may_be_ordering: impl Fn(NodeId) -> bool,
    ) -> Step {
        if let Some(Claim { node, since, .. }) = self.claim {
            let is_valid = may_be_ordering(node) && now < end_of_pause(since, CLAIM_LIFE, now);
            return if is_valid { Step::Follow } else { Step::Abandon(node) };
        }
        let renewal = self.certificate.as_ref().map(|issued| issued.next_order(now));
        let retry = self.failure.as_ref().map(|failure| failure.next_order(now, trigger));
        renewal.max(retry).filter(|due| *due > now).map_or(Step::Order, Step::WaitUntil)
    }

    /// Ends the order with a new certificate.
    pub(super) fn succeed(&mut self, issued: Issued) {
        (self.certificate, self.claim, self.failure) = (Some(issued), None, None);
        self.validated = None;
    }

    /// Ends the order, and keeps the last certificate.
    pub(super) fn fail(
        &mut self,
        now: Timestamp,
        cause: Cause,
        reason: &str,
        retry_after: Duration,
    ) {
        // The text comes from another server, and goes to a terminal.
        let printable = reason.chars().map(|c| if c.is_control() { ' ' } else { c });
        self.claim = None;
        self.failure = Some(Failure {
            count: self.failure.as_ref().map_or(1, |last| last.count + 1),
            at: now,
            cause,
            retry_after: retry_after.min(RETRY_AFTER_MAX),
            reason: printable.take(REASON_CHARACTERS_MAX).collect(),
        });
    }
}

impl Issued {
    /// Returns whether this certificate replaces the one in use. After a restore, the record can
    /// have an expired one.
    pub(super) fn replaces(&self, used_until: Option<Timestamp>, now: Timestamp) -> bool {
        self.end > now || used_until.is_none_or(|end| end <= self.end)
    }

    fn next_order(&self, now: Timestamp) -> Timestamp {
        // With a clock that is far ahead, each new certificate would be due at once.
        let earliest = end_of_pause(self.received, self.end.since(self.start) / 10, now);
        renewal_time(self.start, self.end).max(earliest)
    }
}

impl Failure {
    fn next_order(&self, now: Timestamp, trigger: Trigger) -> Timestamp {
        let pause = match trigger {
            Trigger::Operator(asked) if asked > self.at => PAUSES[0],
            _ => PAUSES[self.count.clamp(1, PAUSES.len()) - 1],
        };
        end_of_pause(self.at, Duration::from_secs(pause).max(self.retry_after), now)
    }
}

/// Returns the time at which two thirds of a certificate's life are over.
pub(super) fn renewal_time(start: Timestamp, end: Timestamp) -> Timestamp {
    start.after(end.since(start) / 3 * 2)
}

/// Returns the end of a pause. A pause that has begun by a wrong clock is over.
fn end_of_pause(start: Timestamp, pause: Duration, now: Timestamp) -> Timestamp {
    if start > now.after(CLOCK_TOLERANCE) { now } else { start.after(pause) }
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOUR: Duration = Duration::from_secs(3_600);

    fn day(days: u64) -> Timestamp {
        Timestamp(days * 86_400_000)
    }

    /// Returns a record with a certificate for the days 0 to 90.
    fn received_at(received: Timestamp) -> Record {
        let issued = Issued { pem: String::new(), start: day(0), end: day(90), received };
        Record { certificate: Some(issued), ..Record::default() }
    }

    fn step(record: &Record, now: Timestamp) -> Step {
        record.step(now, Trigger::Timer, |_| true)
    }

    #[test]
    fn a_certificate_is_renewed_after_two_thirds_of_its_life() {
        assert_eq!(step(&Record::default(), day(0)), Step::Order);
        let record = received_at(day(0));
        assert_eq!(
            record.step(day(59), Trigger::Operator(day(59)), |_| true),
            Step::WaitUntil(day(60))
        );
        assert_eq!(step(&record, day(60)), Step::Order);
    }

    #[test]
    fn failures_keep_the_certificate_and_allow_five_orders_in_an_hour() {
        let (mut record, mut now) = (received_at(day(0)), day(60));
        let mut orders = Vec::new();
        while now < day(62) {
            assert_eq!(step(&record, now), Step::Order);
            orders.push(now);
            record.fail(now, Cause::Other, "refused", Duration::ZERO);
            let Step::WaitUntil(next) = step(&record, now) else { panic!("no pause") };
            now = next;
        }
        assert!(orders.windows(6).all(|six| six[5].since(six[0]) > HOUR));
        assert!(orders.windows(2).all(|two| two[1].since(two[0]) <= 4 * HOUR));
        assert!(record.certificate.is_some());
    }

    #[test]
    fn the_operator_ends_a_pause_unless_the_authority_has_asked_for_it() {
        let mut record = Record::default();
        for _ in PAUSES {
            record.fail(day(1), Cause::Other, "refused", Duration::ZERO);
        }
        let now = day(1).after(HOUR);
        let asked = |record: &Record| record.step(now, Trigger::Operator(now), |_| true);
        assert_eq!(asked(&record), Step::Order);
        record.fail(now, Cause::Other, "refused", Duration::ZERO);
        assert_eq!(asked(&record), Step::WaitUntil(now.after(4 * HOUR)), "one order for all nodes");
        record.fail(day(1), Cause::Other, "too many orders", 24 * HOUR);
        assert_eq!(asked(&record), Step::WaitUntil(day(2)));
    }

    #[test]
    fn an_expired_certificate_replaces_no_valid_one() {
        let issued = received_at(day(0)).certificate.unwrap();
        assert!(issued.replaces(Some(day(150)), day(80)), "the authority can have changed");
        assert!(!issued.replaces(Some(day(150)), day(100)));
        assert!(issued.replaces(None, day(100)));
    }

    #[test]
    fn a_claim_ends_with_its_node_or_its_time() {
        let claim = Claim { node: NodeId(2), since: day(1), challenge: None };
        let record = Record { claim: Some(claim), ..Record::default() };
        assert_eq!(step(&record, day(1).after(ORDER_WITHIN)), Step::Follow);
        assert_eq!(step(&record, day(1).after(CLAIM_LIFE)), Step::Abandon(NodeId(2)));
        assert_eq!(record.step(day(1), Trigger::Timer, |_| false), Step::Abandon(NodeId(2)));
    }

    #[test]
    fn a_wrong_clock_neither_repeats_nor_prevents_orders() {
        let record = received_at(day(400));
        assert_eq!(step(&record, day(400)), Step::WaitUntil(day(409)));
        assert_eq!(step(&record, day(1)), Step::WaitUntil(day(60)), "the clock is corrected");
    }
}
