//! Shared rates: rate limiters that span all connections of an account or an address.
//!
//! The limiters of a connection end with it, so each reconnect brings a new burst.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

use actors::ids::UserId;

use super::in_flight::Bucket;
use super::read_throttle::Traffic;
use super::wire::{Error, PresenceRequest, Request};
use super::{Limits, signals};

/// Number of connections whose rates an account can use at the same time.
const CONNECTIONS: u32 = 2;
/// Minimum rate at which the frames of an account are read. A lower limit of a connection refuses.
const FRAMES_PER_SECOND_MIN: u32 = 2_000;
/// Time for which an account can save up its rate of frames.
const FRAMES_BURST: Duration = Duration::from_secs(8);
/// The same for bytes: enough for an import, or for the history of a new device.
const BYTES_BURST: Duration = Duration::from_secs(128);
/// Rate at which saved bytes are read, unless the usual rate is higher. All of them at once would
/// delay the messages of others by seconds.
const PEAK_BYTES_PER_SECOND: u32 = 4 << 20;
const PEAK_BURST: Duration = Duration::from_millis(500);

/// Rate limiters with recent use.
#[derive(Debug, Default)]
pub(super) struct SharedRates {
    accounts: BTreeMap<(UserId, &'static str), Bucket>,
    addresses: BTreeMap<IpAddr, Bucket>,
}

/// Cost of a request, with the limit of one connection.
pub(super) struct Cost {
    limit: &'static str,
    weight: u32,
    per_second: u32,
    burst: u32,
}

impl Cost {
    /// Returns the cost of a request that reaches other users without being stored.
    pub(super) fn of(request: &Request, limits: &Limits) -> Option<Self> {
        match request {
            Request::Signal(asked) => Some(Self {
                limit: "signals",
                weight: signals::cost(&asked.to),
                per_second: limits.signals_per_second,
                burst: limits.signals_burst,
            }),
            Request::Presence(PresenceRequest::Typing(_)) => Some(Self {
                limit: "typing",
                weight: 10,
                per_second: limits.typings_per_second,
                burst: limits.typings_burst,
            }),
            _ => None,
        }
    }
}

impl SharedRates {
    /// Charges a request to its account.
    pub(super) fn request(
        &mut self,
        user: &UserId,
        cost: Cost,
        now: Duration,
    ) -> Result<(), Error> {
        let bucket = self.accounts.entry((user.clone(), cost.limit)).or_default();
        let (rate, burst) = (cost.per_second * CONNECTIONS, cost.burst * CONNECTIONS);
        bucket.take(cost.weight, rate, burst, now).map_err(|wait| {
            Error::too_fast("too many such requests of this user; try again later", wait)
                .limit(cost.limit)
        })
    }

    /// Charges received frames to their account. Returns the pause before the next one is read.
    pub(super) fn traffic(
        &mut self,
        user: &UserId,
        traffic: Traffic,
        limits: &Limits,
        now: Duration,
    ) -> Duration {
        let mut charge = |kind, amount: u32, per_second: u32, burst| {
            let cost = Duration::from_secs(amount.into()) / per_second;
            self.accounts.entry((user.clone(), kind)).or_default().overdraw(cost, burst, now)
        };
        let tenths = limits.frames_per_second.max(FRAMES_PER_SECOND_MIN) * 10;
        let for_frames = charge("frames", traffic.weight, tenths, FRAMES_BURST);
        let rate = limits.user_bytes_per_second;
        let for_bytes = charge("bytes", traffic.bytes, rate, BYTES_BURST);
        let for_peak = charge("peak", traffic.bytes, rate.max(PEAK_BYTES_PER_SECOND), PEAK_BURST);
        for_frames.max(for_bytes).max(for_peak)
    }

    /// Charges a new connection to its address, which gets half of the node's rate.
    pub(super) fn connection(
        &mut self,
        from: IpAddr,
        limits: &Limits,
        now: Duration,
    ) -> Result<(), Duration> {
        let (rate, burst) = (limits.sockets_per_second, limits.sockets_burst);
        self.addresses.entry(from).or_default().take(10, rate.div_ceil(2), burst.div_ceil(2), now)
    }

    /// Removes the limiters that have their whole burst again.
    pub(super) fn forget_unused(&mut self, now: Duration) {
        self.accounts.retain(|_, bucket| !bucket.is_empty(now));
        self.addresses.retain(|_, bucket| !bucket.is_empty(now));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_account_pauses_after_its_burst_of_frames_or_bytes() {
        let mut rates = SharedRates::default();
        let mut pause = |user, frames: u32, mib: u32| {
            let traffic = Traffic { weight: 10 * frames, bytes: mib << 20 };
            let user = UserId::parse(user).unwrap();
            rates.traffic(&user, traffic, &Limits::default(), Duration::ZERO).as_millis()
        };
        assert_eq!(pause("greedy", 16_000, 2), 0);
        assert_eq!(pause("greedy", 1_000, 0), 500);
        assert_eq!(pause("greedy", 1, 8), 2_000, "saved bytes are read at the peak rate");
        assert_eq!(pause("greedy", 1, 218), 100_000);
        assert_eq!(pause("ann", 1, 1), 0);
    }

    #[test]
    fn an_address_gets_half_of_the_new_connections() {
        let limits = Limits { sockets_per_second: 2, sockets_burst: 4, ..Limits::default() };
        let mut rates = SharedRates::default();
        let connect = |last| rates.connection([192, 0, 2, last].into(), &limits, Duration::ZERO);
        let second = Duration::from_secs(1);
        assert_eq!([1, 1, 1, 2].map(connect), [Ok(()), Ok(()), Err(second), Ok(())]);
        rates.forget_unused(second);
        assert_eq!(rates.addresses.len(), 1);
    }
}
