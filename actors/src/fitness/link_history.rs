//! Link history: recent losses and queues of the link to one peer, and the fault that they show.

use std::collections::VecDeque;
use std::time::Duration;

use super::LinkFault;
use super::rules::{Link, SLOW_FOR};
use super::series::Series;
use crate::ids::BootId;

/// Time after which a lost link is cut, if a third node has reached the peer all the while.
const CUT_AFTER: Duration = Duration::from_secs(2);
/// The same for a peer that has just started or returned. Its links come up one after the other.
const CUT_AT_RETURN_AFTER: Duration = Duration::from_secs(10);
/// Number of losses within `LOSSES_WITHIN` from which a link flaps.
const LOSSES_MIN: usize = 3;
const LOSSES_WITHIN: Duration = Duration::from_secs(30);
/// Time without a loss after which a link no longer flaps.
const STEADY_AFTER: Duration = Duration::from_secs(10);

/// History of one link.
#[derive(Debug, Clone, Default)]
pub(super) struct LinkHistory {
    /// Process of the peer at the last link. A restart is no loss.
    boot: Option<BootId>,
    state: State,
    losses: VecDeque<Duration>,
    queue: Series,
    /// Time since which the queue is much longer than those of other links.
    congested_since: Option<Duration>,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
enum State {
    /// No node reaches the peer.
    #[default]
    Unreachable,
    Up,
    /// Only other nodes reach the peer. The link counts as cut from this time on.
    Down {
        cut_at: Duration,
    },
}

impl LinkHistory {
    /// Records the present state. `is_reached` says whether a third node has a link to the peer.
    pub(super) fn observe(&mut self, link: Option<Link>, is_reached: bool, now: Duration) {
        self.losses.retain(|at| now.saturating_sub(*at) < LOSSES_WITHIN);
        if let Some(Link { boot, .. }) = link
            && self.boot.replace(boot) != Some(boot)
        {
            self.losses.clear();
        }
        if link.is_none() && self.state == State::Up {
            self.losses.push_back(now);
        }
        self.queue.add(now, link.map_or(Duration::ZERO, |link| link.queue));
        self.state = match (link, is_reached, self.state) {
            (Some(_), ..) => State::Up,
            (None, false, _) => State::Unreachable,
            (None, true, State::Up) => State::Down { cut_at: now + CUT_AFTER },
            (None, true, State::Unreachable) => State::Down { cut_at: now + CUT_AT_RETURN_AFTER },
            (None, true, down) => down,
        };
    }

    /// Returns the median queue delay while the link is up.
    pub(super) fn queue(&self) -> Option<Duration> {
        (self.state == State::Up).then(|| self.queue.median())
    }

    /// Returns the fault of the link. A link to an unreachable peer has none: that node is down.
    pub(super) fn fault(&mut self, has_long_queue: bool, now: Duration) -> Option<LinkFault> {
        self.congested_since = has_long_queue.then(|| self.congested_since.unwrap_or(now));
        let flaps = self.losses.len() >= LOSSES_MIN
            && self.losses.back().is_some_and(|at| now.saturating_sub(*at) < STEADY_AFTER);
        let is_congested = self.congested_since.is_some_and(|since| now >= since + SLOW_FOR);
        match self.state {
            State::Unreachable => None,
            _ if flaps => Some(LinkFault::Flapping),
            State::Down { cut_at } => (now >= cut_at).then_some(LinkFault::Cut),
            State::Up => is_congested.then_some(LinkFault::Congested),
        }
    }
}
