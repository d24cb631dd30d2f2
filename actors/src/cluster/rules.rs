//! Link rules: failure detection, connection attempts and handshake.
//!
//! Pure: times are measured from the start of the node, and random numbers are arguments.
//!
//! Failures are detected here, because `ractor_cluster` notices only killed peers at once, and
//! never frozen or disconnected ones.

use std::time::Duration;

use crate::ids::BootId;

/// Intervals and timeouts of the links.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Timing {
    /// Time between two heartbeats.
    pub probe: Duration,
    /// Time without any byte after which a peer is disconnected.
    pub suspect: Duration,
    /// Average time between connection attempts to a peer without a session. Varies by up to 30 %.
    pub redial: Duration,
    /// Timeout for opening a connection.
    pub connect: Duration,
    /// Timeout for a new connection to become a ready session.
    pub ready: Duration,
}

impl Default for Timing {
    fn default() -> Self {
        Self::new(Duration::from_millis(150), Self::CONNECT_MIN)
    }
}

impl Timing {
    /// Range of the timeout for opening a connection.
    const CONNECT_MAX: Duration = Duration::from_secs(3);
    const CONNECT_MIN: Duration = Duration::from_millis(600);

    /// Derives the timeouts of new connections from `suspect`. A session needs six round trips, so
    /// links come up at a round trip of half of `suspect`, and of at most 1.5 s.
    #[must_use]
    pub fn new(probe: Duration, suspect: Duration) -> Self {
        let connect = suspect.clamp(Self::CONNECT_MIN, Self::CONNECT_MAX);
        Self { probe, suspect, redial: Duration::from_millis(300), connect, ready: connect * 4 }
    }

    /// Returns the deadline of a call. It is longer than `suspect`, so that a silent peer is logged
    /// as such.
    pub(super) fn call(&self) -> Duration {
        self.suspect + self.ready
    }

    /// Returns the timeout for opening a bulk connection, including the call for its ticket.
    pub(super) fn bulk_open(&self) -> Duration {
        self.connect + self.ready
    }
}

/// Result of the failure detector.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Health {
    /// The peer has sent a frame recently, or there is no session.
    Fine,
    /// The peer has been silent for too long.
    Suspect,
}

/// Failure detector for one peer, based on the time since its last byte.
#[derive(Debug, Clone)]
pub(crate) struct Detector {
    probe: Duration,
    suspect: Duration,
    heard: Option<Duration>,
    looked: Duration,
    forgiven: bool,
}

impl Detector {
    /// Creates a detector without a session.
    #[must_use]
    pub(crate) fn new(timing: &Timing) -> Self {
        Self {
            probe: timing.probe,
            suspect: timing.suspect,
            heard: None,
            looked: Duration::ZERO,
            forgiven: false,
        }
    }

    /// Starts the measurement for a new session.
    pub(crate) fn opened(&mut self, now: Duration) {
        self.heard = Some(now);
        self.looked = now;
        self.forgiven = false;
    }

    /// Stops the measurement, because the session has ended.
    pub(crate) fn closed(&mut self) {
        self.heard = None;
    }

    /// Handles a frame from the peer.
    pub(crate) fn heard(&mut self, now: Duration) {
        self.heard = self.heard.map(|heard| heard.max(now));
        self.forgiven = false;
    }

    /// Handles the time of the peer's last bytes. A long frame on a thin link takes seconds.
    pub(crate) fn received(&mut self, at: Duration) {
        if self.heard.is_some_and(|heard| heard < at) {
            self.heard(at);
        }
    }

    /// Returns whether the peer has sent a frame within the time of two heartbeats.
    #[must_use]
    pub(crate) fn is_lively(&self, now: Duration) -> bool {
        self.heard.is_some_and(|heard| now.saturating_sub(heard) < self.probe * 2)
    }

    /// Returns the time between two checks. It is shorter for a silent peer, so that the timeout is
    /// noticed soon.
    #[must_use]
    pub(crate) fn interval(&self, now: Duration) -> Duration {
        if self.heard.is_none() || self.is_lively(now) { self.probe } else { self.probe / 2 }
    }

    /// Checks the peer. Must be called every `interval`.
    pub(crate) fn look(&mut self, now: Duration) -> Health {
        let late = now.saturating_sub(self.looked) > self.probe * 2;
        self.looked = now;
        let Some(last_frame) = self.heard else {
            return Health::Fine;
        };
        let silent = now.saturating_sub(last_frame);
        if silent < self.suspect {
            return Health::Fine;
        }
        // This process was stopped or had no CPU time, so frames of the peer may still be unread.
        // Once per silence, the peer gets half the timeout again.
        if late && !self.forgiven {
            self.forgiven = true;
            self.heard = Some(now.saturating_sub(self.suspect / 2).max(last_frame));
            return Health::Fine;
        }
        Health::Suspect
    }
}

/// Schedule for connection attempts to one peer. Only one runs at a time, and random delays prevent
/// that two nodes always dial each other at the same moment.
#[derive(Debug, Clone)]
pub struct Redial {
    every: Duration,
    longest: Duration,
    next: Duration,
    busy_until: Option<Duration>,
}

impl Redial {
    /// Creates a schedule whose first attempt is due at once.
    #[must_use]
    pub fn new(timing: &Timing) -> Self {
        Self {
            every: timing.redial,
            longest: timing.connect + timing.ready + timing.redial,
            next: Duration::ZERO,
            busy_until: None,
        }
    }

    /// Returns whether an attempt is due.
    #[must_use]
    pub fn due(&self, now: Duration) -> bool {
        now >= self.next && self.busy_until.is_none_or(|until| now >= until)
    }

    /// Returns the time until the next attempt can be due.
    #[must_use]
    pub fn wait(&self, now: Duration) -> Duration {
        let busy = self.busy_until.unwrap_or_default();
        self.next.max(busy).saturating_sub(now)
    }

    /// Records the start of an attempt. `chance` is a random number.
    pub fn begun(&mut self, now: Duration, chance: u32) {
        self.busy_until = Some(now + self.longest);
        self.next = now + self.spread(chance);
    }

    /// Records the end of an attempt, successful or not.
    pub fn ended(&mut self) {
        self.busy_until = None;
    }

    /// Delays the next attempt after the loss of a session, because the peer dials, too.
    pub fn lost(&mut self, now: Duration, chance: u32) {
        self.next = self.next.max(now + self.spread(chance));
    }

    /// Delays the next attempt, because the peer has another cookie. After the correction of its
    /// configuration, the peer itself connects at once.
    pub fn refused(&mut self, now: Duration) {
        const PAUSE: Duration = Duration::from_secs(10);
        self.next = self.next.max(now + PAUSE);
    }

    /// Returns a random delay of 70 % to 130 % of `redial`.
    fn spread(&self, chance: u32) -> Duration {
        self.every * (70 + chance % 61) / 100
    }
}

/// Detects a peer with another cookie.
///
/// The two nodes end each of their connections right after the exchange of their names. A node that
/// crashes at that moment looks the same, so one such connection proves nothing. Neither do several
/// at once: a node that starts slowly accepts connections that the peer has already given up.
#[derive(Debug, Clone, Default)]
pub(crate) struct CookieCheck {
    /// Number of successive failures, and the time of the last one that was counted.
    failed: u32,
    counted: Option<Duration>,
    logged: Option<Duration>,
}

impl CookieCheck {
    /// Number of successive failures that prove another cookie.
    const PROOF: u32 = 3;
    /// Minimum time between two failures that count.
    const APART: Duration = Duration::from_millis(100);
    /// Time after which the problem is logged again.
    const LOG_AGAIN_AFTER: Duration = Duration::from_secs(3_600);

    /// Handles a connection that ended after the exchange of names. Returns whether to log it.
    pub(crate) fn failed(&mut self, now: Duration) -> bool {
        if self.counted.is_none_or(|at| now.saturating_sub(at) >= Self::APART) {
            self.failed = self.failed.saturating_add(1);
            self.counted = Some(now);
        }
        let is_due = self.logged.is_none_or(|at| now.saturating_sub(at) >= Self::LOG_AGAIN_AFTER);
        let logs = self.differs() && is_due;
        if logs {
            self.logged = Some(now);
        }
        logs
    }

    /// Returns whether the peer has another cookie.
    #[must_use]
    pub(crate) const fn differs(&self) -> bool {
        self.failed >= Self::PROOF
    }
}

/// Priority class of packets.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Class {
    /// Reports, heartbeats and votes: small, and sent before all others.
    Control,
    /// Client messages and all related traffic.
    Normal,
    /// Checkpoints: sent last, with a quarter of the limit for normal traffic.
    Bulk,
}

impl Class {
    /// All classes, the most urgent first.
    pub const ALL: [Self; 3] = [Self::Control, Self::Normal, Self::Bulk];

    pub(super) const fn index(self) -> usize {
        match self {
            Self::Control => 0,
            Self::Normal => 1,
            Self::Bulk => 2,
        }
    }
}

/// Result of a hello frame.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct HelloOutcome {
    /// The peer has a new generation. Data from its last one is incomplete and must be dropped.
    pub new_generation: bool,
    /// At least one end does not know the other's generation yet. Send a hello frame.
    pub answer: bool,
}

/// Handshake: both ends agree on the session in use.
///
/// Each end numbers its sessions. This number is the *generation*. The link is up when this node
/// knows the peer's generation and the peer has repeated this node's. Every frame carries the
/// sender's generation, so frames of older sessions can be dropped.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Handshake {
    ours: Option<u32>,
    theirs: Option<(BootId, u32)>,
    known: bool,
}

impl Handshake {
    /// Starts a session with a new generation.
    pub fn opened(&mut self, generation: u32) {
        self.ours = Some(generation);
        self.known = false;
    }

    /// Ends the session.
    pub fn closed(&mut self) {
        self.ours = None;
        self.known = false;
    }

    /// Handles a hello frame from the peer.
    pub fn hello(&mut self, boot: BootId, generation: u32, echo: u32) -> HelloOutcome {
        let new_generation = self.theirs != Some((boot, generation));
        self.theirs = Some((boot, generation));
        self.known = self.ours == Some(echo);
        HelloOutcome {
            new_generation,
            answer: self.ours.is_some() && (new_generation || !self.known),
        }
    }

    /// Returns whether a frame belongs to the peer's present generation.
    #[must_use]
    pub(crate) fn belongs(&self, boot: BootId, generation: u32) -> bool {
        self.theirs == Some((boot, generation))
    }

    /// Returns whether `echo` is this node's present generation. Only then are confirmations valid.
    #[must_use]
    pub fn is_current(&self, echo: u32) -> bool {
        self.ours == Some(echo)
    }

    /// Returns this node's generation, if there is a session.
    #[must_use]
    pub fn ours(&self) -> Option<u32> {
        self.ours
    }

    /// Returns the newest known generation of the peer, 0 if none.
    #[must_use]
    pub fn echo(&self) -> u32 {
        self.theirs.map_or(0, |(_, generation)| generation)
    }

    /// Returns the peer's boot id if the link is up.
    #[must_use]
    pub fn up(&self) -> Option<BootId> {
        match (self.ours, self.theirs) {
            (Some(_), Some((boot, _))) if self.known => Some(boot),
            _ => None,
        }
    }
}
