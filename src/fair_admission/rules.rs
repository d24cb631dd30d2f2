//! Admission rules: the window and the pace of one account.

use std::time::Duration;

use actors::ids::Conversation;
use actors::message::Content;
use actors::rate_limit::charge;

/// Cost of a request without its content, in bytes.
const REQUEST_BYTES: u32 = 1 << 10;
/// Factor for a message to a group. Only the group knows its size, and it also limits its backlog.
const GROUP_FAN_OUT: u32 = 4;
/// Smallest window, in bytes: one message of the largest size, or about 20 usual ones.
const WINDOW_BYTES: u32 = 32 << 10;
/// Lowest pace beside others, in bytes per second.
const PACE_BYTES: u32 = 256 << 10;
/// Time for which an account can save up its pace.
const PACE_BURST: Duration = Duration::from_millis(125);
/// Number of times that window and pace can double: to 512 KiB, and 4 MiB per second.
pub(super) const DOUBLINGS_MAX: u8 = 4;
/// Window of an account that is alone, in bytes. It fills a link with a round trip of 40 ms.
const ALONE_BYTES: u32 = 1 << 20;
/// Rate below which an account is light, in bytes per second.
const LIGHT_BYTES: u32 = 64 << 10;
/// Time at that rate for which an account must have sent in advance to be heavy.
const HEAVY_FROM: Duration = Duration::from_secs(1);
/// Time after its request for which a light account counts as present.
pub(super) const OTHERS_FOR: Duration = Duration::from_secs(1);
/// Longest pause. Clients take a node that reads nothing for a second for a dead one.
const PAUSE_MAX: Duration = Duration::from_millis(750);

/// Work that a request causes, in bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Cost {
    bytes: u32,
    /// Factor for the work on other mailboxes.
    fan_out: u32,
}

/// Part of the node that an account can use.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Share {
    /// No light account sends: the largest window, and no pace.
    Alone,
    /// The smallest window and the lowest pace, doubled this many times.
    BesideOthers { doublings: u8 },
}

/// Recent traffic of an account.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Weight {
    Light,
    Between,
    Heavy,
}

/// Requests of one account.
#[derive(Debug, Default)]
pub(super) struct Account {
    /// Cost of the unanswered requests.
    in_flight: u32,

    /// State of the rate limit for the pace.
    paced_until: Duration,
    /// Time from which the account is light again.
    light_at: Duration,
}

impl Cost {
    /// Returns the cost of a request with this content.
    pub(crate) fn of_bytes(bytes: usize) -> Self {
        Self::times(bytes, 1)
    }

    pub(crate) fn of_message(to: &Conversation, content: &Content) -> Self {
        let fan_out = if matches!(to, Conversation::Group(_)) { GROUP_FAN_OUT } else { 1 };
        Self::times(content.weight(), fan_out)
    }

    /// Returns the cost of a command to a group that names this many users.
    pub(crate) fn of_group_command(names: u32) -> Self {
        Self::times(0, GROUP_FAN_OUT.saturating_add(names))
    }

    fn times(bytes: usize, fan_out: u32) -> Self {
        let bytes = u32::try_from(bytes).unwrap_or(u32::MAX).saturating_add(REQUEST_BYTES);
        Self { bytes, fan_out }
    }

    /// Returns the bytes that count. The fan-out would only slow down an account that is alone.
    pub(super) fn bytes(self, share: Share) -> u32 {
        let fan_out = if share == Share::Alone { 1 } else { self.fan_out };
        self.bytes.saturating_mul(fan_out).min(ALONE_BYTES)
    }
}

impl Account {
    /// Counts a request.
    pub(super) fn begin(&mut self, bytes: u32, share: Share, now: Duration) -> Weight {
        let time_at = |bytes_per_second: u32| Duration::from_secs(bytes.into()) / bytes_per_second;
        self.in_flight += bytes;
        if let Share::BesideOthers { doublings } = share {
            let (until, _) =
                charge(self.paced_until, now, time_at(PACE_BYTES << doublings), PACE_BURST);
            self.paced_until = until.min(now + PACE_BURST + PAUSE_MAX);
        }
        let was_light = self.is_light(now);
        let (light_at, excess) = charge(self.light_at, now, time_at(LIGHT_BYTES), HEAVY_FROM);
        self.light_at = light_at.min(now + HEAVY_FROM * 2);
        match (was_light, excess.is_zero()) {
            (_, false) => Weight::Heavy,
            (true, true) => Weight::Light,
            (false, true) => Weight::Between,
        }
    }

    /// Counts an answer.
    pub(super) const fn end(&mut self, bytes: u32) {
        self.in_flight -= bytes;
    }

    /// Returns whether a further request fits, whatever it costs.
    pub(super) const fn has_room(&self, share: Share) -> bool {
        let window = match share {
            Share::BesideOthers { doublings } => WINDOW_BYTES << doublings,
            Share::Alone => ALONE_BYTES,
        };
        self.in_flight < window
    }

    /// Returns the time until the next request is within the pace.
    pub(super) fn pause(&self, now: Duration) -> Duration {
        self.paced_until.saturating_sub(now + PACE_BURST)
    }

    pub(super) fn is_light(&self, now: Duration) -> bool {
        self.light_at <= now
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const BUSY: Share = Share::BesideOthers { doublings: 0 };
    const START: Duration = Duration::from_secs(9);
    const KIB: u32 = 1 << 10;

    /// Returns the number of requests that fit without an answer.
    fn fill(account: &mut Account, share: Share, now: Duration) -> usize {
        let begin = || account.has_room(share).then(|| account.begin(KIB, share, now));
        std::iter::from_fn(begin).count()
    }

    #[test]
    fn the_window_follows_the_share() {
        let shares = [BUSY, Share::BesideOthers { doublings: 2 }, Share::Alone];
        assert_eq!(shares.map(|it| fill(&mut Account::default(), it, START)), [32, 128, 1024]);
        let mut account = Account::default();
        fill(&mut account, BUSY, START);
        account.end(KIB);
        assert_eq!(fill(&mut account, BUSY, START), 1);
    }

    #[test]
    fn an_account_is_paced_only_beside_others() {
        let requests_in_10_s = |share| {
            let (mut account, mut now, mut count) = (Account::default(), START, 0);
            while now < START + Duration::from_secs(10) {
                account.begin(KIB, share, now);
                account.end(KIB);
                now += account.pause(now).max(Duration::from_millis(1));
                count += 1;
            }
            count
        };
        assert_eq!([BUSY, Share::Alone].map(requests_in_10_s), [2_560 + 32, 10_000]);
    }

    #[test]
    fn a_fast_typist_is_light_and_a_paced_account_is_heavy() {
        let last_weight = |per_second: u32| {
            let mut account = Account::default();
            let times =
                (0..per_second * 3).map(|n| START + Duration::from_secs(n.into()) / per_second);
            times.fold(None, |_, now| Some(account.begin(KIB, BUSY, now)))
        };
        assert_eq!([20, 256].map(last_weight), [Some(Weight::Light), Some(Weight::Heavy)]);
    }

    #[test]
    fn the_cost_of_a_request_and_its_pause_are_limited() {
        let (cost, mut account) = (Cost::of_group_command(u32::MAX), Account::default());
        assert_eq!([BUSY, Share::Alone].map(|share| cost.bytes(share)), [ALONE_BYTES, KIB]);
        account.begin(cost.bytes(BUSY), BUSY, START);
        assert_eq!(account.pause(START), PAUSE_MAX);
    }
}
