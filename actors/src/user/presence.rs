//! Presence subscriptions: tells watching sessions when users of this shard go online or offline.
//!
//! Users without watchers cost no memory here. The state is volatile and held by the shard's
//! leader. After a failover, watching sessions subscribe again, and sessions of watched users
//! attach again.
//!
//! Offline events are delayed for three reasons. A broken socket is usually replaced a moment
//! later. A failed actor loses attachments that come back. A new leader knows no sessions at first.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use crate::ids::{SessionId, UserId};

/// Lifetime of a subscription that is not renewed: a little more than the protocol promises to
/// clients.
pub const LEASE: Duration = Duration::from_secs(10 * 60 + 15);
/// Delay between the end of a user's last session and the offline event.
pub const LINGER: Duration = Duration::from_millis(1_500);
/// Time after which sessions have normally attached to a new leader.
pub const SETTLE: Duration = Duration::from_secs(4);
/// Maximum number of sessions that watch one user.
pub(crate) const WATCHERS_MAX: usize = 10_000;
/// Interval between searches for expired subscriptions.
const EXPIRE_EVERY: Duration = Duration::from_secs(30);

/// Presence event for the watchers of a user.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Change {
    /// User who went online or offline.
    pub user: UserId,
    /// Whether the user is online.
    pub online: bool,
    /// Watching sessions, each with its own user.
    pub to: Vec<(SessionId, UserId)>,
}

/// The user has the maximum number of watching sessions.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("this user has reached the maximum number of watching sessions; try again later")]
pub struct TooManyWatchers;

/// Current facts about a user's presence.
#[derive(Debug, Clone, Copy)]
pub struct Observation {
    /// Whether the user has an attached session that counts as attended.
    pub attached: bool,
    /// Whether the user was probably online a moment ago. Used only while the leader is new.
    pub lately: bool,
    /// Current monotonic time.
    pub now: Duration,
}

#[derive(Debug)]
struct Lease {
    session: SessionId,
    by: UserId,
    until: Duration,
}

/// User with at least one watching session.
#[derive(Debug)]
struct WatchedUser {
    /// Online status that the watchers were told last.
    online: bool,
    /// Time of the pending offline event, which is cancelled if the user attaches before.
    goes: Option<Duration>,
    leases: Vec<Lease>,
}

/// Presence subscriptions to the users of one shard.
#[derive(Debug, Default)]
pub struct Watchers {
    /// Time from which sessions have normally attached to this leader.
    settled: Duration,
    users: BTreeMap<UserId, WatchedUser>,
    /// Users with a pending offline event, ordered by its time.
    going: BTreeSet<(Duration, UserId)>,
    expire_due: Duration,
}

impl Watchers {
    /// Creates the state for a leader that starts to lead at `now`.
    #[must_use]
    pub fn new(now: Duration) -> Self {
        let settled = now + SETTLE;
        Self { settled, expire_due: now + EXPIRE_EVERY, ..Self::default() }
    }

    /// Returns whether a user counts as online.
    #[must_use]
    pub fn is_online(&self, user: &UserId, observation: Observation) -> bool {
        let reported = self.users.get(user).map(|watched| watched.online);
        // All watchers get the same status, so the last reported one comes before a guess.
        observation.attached
            || reported.unwrap_or(observation.lately && observation.now < self.settled)
    }

    /// Adds or renews a session's subscription to a user. Returns whether the user is online.
    pub fn watch(
        &mut self,
        user: &UserId,
        session: SessionId,
        by: UserId,
        observation: Observation,
        out: &mut Vec<Change>,
    ) -> Result<bool, TooManyWatchers> {
        self.look(user, observation.attached, observation.now, out);
        let online = self.is_online(user, observation);
        let new = || WatchedUser { online, goes: None, leases: Vec::new() };
        let watched = self.users.entry(user.clone()).or_insert_with(new);
        let until = observation.now + LEASE;
        let known = watched.leases.iter().position(|lease| lease.session == session);
        match known {
            Some(place) => watched.leases[place].until = until,
            None if watched.leases.len() >= WATCHERS_MAX => return Err(TooManyWatchers),
            None => {
                watched.leases.reserve_exact(1);
                watched.leases.push(Lease { session, by, until });
            }
        }
        // If `online` is only a guess, `look` schedules the offline event that corrects it.
        self.look(user, observation.attached, observation.now, out);
        Ok(online)
    }

    /// Removes a session's subscription to a user.
    pub fn unwatch(&mut self, user: &UserId, session: SessionId) {
        if let Some(watched) = self.users.get_mut(user) {
            watched.leases.retain(|lease| lease.session != session);
            self.forget_unwatched(user);
        }
    }

    /// Returns the last reported status of a watched user with the watching sessions, or `None` if
    /// there are none.
    #[must_use]
    pub(crate) fn watching(&self, user: &UserId, now: Duration) -> Option<Change> {
        self.users.get(user).map(|watched| watched.change(user, now))
    }

    /// Handles a change of a user's sessions. `attached` tells whether the user has one at this
    /// moment.
    pub fn look(&mut self, user: &UserId, attached: bool, now: Duration, out: &mut Vec<Change>) {
        let Some(watched) = self.users.get_mut(user) else { return };
        if attached {
            if let Some(at) = watched.goes.take() {
                self.going.remove(&(at, user.clone()));
            }
            if !watched.online {
                watched.online = true;
                out.push(watched.change(user, now));
            }
        } else if watched.online && watched.goes.is_none() {
            let at = self.settled.max(now + LINGER);
            watched.goes = Some(at);
            self.going.insert((at, user.clone()));
        }
    }

    /// Sends the offline events that are due, and removes expired subscriptions.
    pub fn tick(&mut self, now: Duration, out: &mut Vec<Change>) {
        while self.going.first().is_some_and(|(at, _)| *at <= now) {
            let Some((_, user)) = self.going.pop_first() else { break };
            if let Some(watched) = self.users.get_mut(&user) {
                (watched.goes, watched.online) = (None, false);
                out.push(watched.change(&user, now));
            }
        }
        if now >= self.expire_due {
            self.expire_due = now + EXPIRE_EVERY;
            self.expire(now);
        }
    }

    fn expire(&mut self, now: Duration) {
        for watched in self.users.values_mut() {
            watched.leases.retain(|lease| lease.until > now);
        }
        let empty = self.users.iter().filter(|(_, watched)| watched.leases.is_empty());
        let empty: Vec<UserId> = empty.map(|(user, _)| user.clone()).collect();
        empty.iter().for_each(|user| self.forget_unwatched(user));
    }

    fn forget_unwatched(&mut self, user: &UserId) {
        if self.users.get(user).is_some_and(|watched| watched.leases.is_empty())
            && let Some(watched) = self.users.remove(user)
            && let Some(at) = watched.goes
        {
            self.going.remove(&(at, user.clone()));
        }
    }

    /// Panics if an invariant is broken.
    pub fn check(&self) {
        let going = |(user, w): (&UserId, &WatchedUser)| w.goes.map(|at| (at, user.clone()));
        let goes: BTreeSet<_> = self.users.iter().filter_map(going).collect();
        assert_eq!(goes, self.going, "each pending offline event is listed once");
        for watched in self.users.values() {
            assert!(!watched.leases.is_empty(), "users without watchers are removed");
            assert!(watched.leases.len() <= WATCHERS_MAX, "the number of watchers is limited");
            assert!(watched.online || watched.goes.is_none(), "pending events need an online user");
        }
    }
}

impl WatchedUser {
    fn change(&self, user: &UserId, now: Duration) -> Change {
        let due = self.leases.iter().filter(|lease| lease.until > now);
        let to = due.map(|lease| (lease.session, lease.by.clone())).collect();
        Change { user: user.clone(), online: self.online, to }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::{Just, Strategy, any, prop, prop_oneof};
    use proptest::{prop_assert, prop_assert_eq, proptest};

    use super::*;
    use crate::ids::{BootId, NodeId};

    fn user(name: &str) -> UserId {
        UserId::parse(name).unwrap()
    }

    fn session(count: u64) -> SessionId {
        SessionId { node: NodeId(1), boot: BootId(1), count }
    }

    fn at(ms: u64) -> Duration {
        Duration::from_millis(ms)
    }

    fn observation(attached: bool, now: Duration) -> Observation {
        Observation { attached, lately: false, now }
    }

    /// Returns the event for these watchers that bob went online or offline.
    fn told(online: bool, to: &[u64]) -> Change {
        let to = to.iter().map(|count| (session(*count), user("ann"))).collect();
        Change { user: user("bob"), online, to }
    }

    struct Bench {
        watchers: Watchers,
        out: Vec<Change>,
    }

    impl Bench {
        /// Returns the state of a leader since time zero, long enough for all sessions to have
        /// attached.
        fn old() -> Self {
            Self { watchers: Watchers::new(Duration::ZERO), out: Vec::new() }
        }

        fn watch(&mut self, count: u64, attached: bool, ms: u64) -> bool {
            let (session, by) = (session(count), user("ann"));
            let observation = observation(attached, at(ms));
            let online = self.watchers.watch(&user("bob"), session, by, observation, &mut self.out);
            self.watchers.check();
            online.unwrap()
        }

        fn look(&mut self, attached: bool, ms: u64) -> Vec<Change> {
            self.watchers.look(&user("bob"), attached, at(ms), &mut self.out);
            self.tick(ms)
        }

        fn tick(&mut self, ms: u64) -> Vec<Change> {
            self.watchers.tick(at(ms), &mut self.out);
            self.watchers.check();
            std::mem::take(&mut self.out)
        }
    }

    #[test]
    fn online_events_are_immediate_and_offline_events_delayed() {
        let mut bench = Bench::old();
        assert!(!bench.watch(1, false, 5_000));
        assert!(!bench.watch(2, false, 5_000));
        assert_eq!(bench.look(true, 5_100), [told(true, &[1, 2])]);
        assert_eq!(bench.look(true, 5_200), [], "a second session causes no event");
        assert_eq!(bench.look(false, 6_000), []);
        assert_eq!(bench.tick(7_499), []);
        assert!(bench.watch(3, false, 7_499), "all watchers get the same status");
        assert_eq!(bench.tick(7_500), [told(false, &[1, 2, 3])]);
        assert_eq!(bench.tick(60_000), []);
    }

    #[test]
    fn a_quick_reconnect_causes_no_event() {
        let mut bench = Bench::old();
        assert!(bench.watch(1, true, 5_000));
        assert_eq!(bench.look(false, 6_000), []);
        assert_eq!(bench.look(true, 7_400), []);
        assert_eq!(bench.tick(60_000), []);
        assert_eq!(bench.look(false, 61_000), []);
        assert_eq!(
            bench.tick(62_500),
            [told(false, &[1])],
            "the delay starts again with each disconnect"
        );
    }

    #[test]
    fn a_new_leader_waits_for_recent_users_to_attach() {
        for (lately, comes) in [(true, true), (true, false), (false, true), (false, false)] {
            let mut watchers = Watchers::new(at(1_000));
            let observation = Observation { attached: false, lately, now: at(1_200) };
            assert_eq!(watchers.is_online(&user("bob"), observation), lately);
            let (session, by, mut out) = (session(1), user("ann"), Vec::new());
            let online = watchers.watch(&user("bob"), session, by, observation, &mut out).unwrap();
            assert_eq!((online, out), (lately, Vec::new()));
            let mut bench = Bench { watchers, out: Vec::new() };
            if comes {
                let news = if lately { vec![] } else { vec![told(true, &[1])] };
                assert_eq!(bench.look(true, 3_000), news);
            }
            assert_eq!(bench.tick(4_999), []);
            let gone = if lately && !comes { vec![told(false, &[1])] } else { vec![] };
            assert_eq!(bench.tick(5_000), gone);
        }
        let watchers = Watchers::new(at(1_000));
        let late = Observation { attached: false, lately: true, now: at(5_000) };
        assert!(!watchers.is_online(&user("bob"), late), "no guess once sessions had time");
    }

    #[test]
    fn a_watch_ends_when_it_is_not_wanted_or_not_renewed() {
        let mut bench = Bench::old();
        for count in 1..=3 {
            bench.watch(count, false, 5_000);
        }
        bench.watchers.unwatch(&user("bob"), session(1));
        let half = u64::try_from(LEASE.as_millis()).unwrap() / 2;
        bench.watch(2, false, 5_000 + half);
        assert_eq!(
            bench.look(true, 5_000 + 2 * half),
            [told(true, &[2])],
            "the first subscription ends exactly after its lifetime"
        );
        bench.tick(6_000 + 3 * half);
        assert!(bench.watchers.users.is_empty(), "all subscriptions must have expired");
    }

    #[test]
    fn the_number_of_watchers_is_limited() {
        let mut bench = Bench::old();
        for count in 1..=WATCHERS_MAX as u64 {
            bench
                .watchers
                .watch(
                    &user("bob"),
                    session(count),
                    user("ann"),
                    observation(false, at(5_000)),
                    &mut bench.out,
                )
                .unwrap();
        }
        let mut again = |count| {
            let (session, by) = (session(count), user("ann"));
            bench.watchers.watch(
                &user("bob"),
                session,
                by,
                observation(false, at(5_001)),
                &mut bench.out,
            )
        };
        assert_eq!(again(0), Err(TooManyWatchers));
        assert_eq!(again(7), Ok(false), "an existing subscription can be renewed");
    }

    #[derive(Debug, Clone)]
    enum Step {
        Attached(bool),
        Watch(u64),
        Unwatch(u64),
        Pass(u64),
    }

    fn steps() -> impl Strategy<Value = Vec<Step>> {
        let step = prop_oneof![
            any::<bool>().prop_map(Step::Attached),
            (0..3_u64).prop_map(Step::Watch),
            (0..3_u64).prop_map(Step::Unwatch),
            (0..3_000_u64).prop_map(Step::Pass),
            Just(Step::Pass(400_000)),
        ];
        prop::collection::vec(step, 1..60)
    }

    proptest! {
        #[test]
        fn all_watchers_get_the_same_final_status(steps in steps()) {
            let mut watchers = Watchers::new(Duration::ZERO);
            let (mut now, mut attached, mut out) = (Duration::ZERO, false, Vec::new());
            let mut known: BTreeMap<u64, bool> = BTreeMap::new();
            let bob = user("bob");
            for step in steps.into_iter().chain([Step::Pass(0), Step::Pass(4_100)]) {
                match step {
                    Step::Attached(now_attached) => {
                        attached = now_attached;
                        watchers.look(&bob, attached, now, &mut out);
                    }
                    Step::Watch(count) => {
                        let (session, by) = (session(count), user("ann"));
                        let online = watchers.watch(&bob, session, by, observation(attached, now), &mut out);
                        known.insert(count, online.unwrap());
                    }
                    Step::Unwatch(count) => {
                        watchers.unwatch(&bob, session(count));
                        known.remove(&count);
                    }
                    Step::Pass(ms) => now += at(ms),
                }
                watchers.tick(now, &mut out);
                watchers.check();
                for Change { online, to, .. } in out.drain(..) {
                    for (session, _) in to {
                        let before = known.insert(session.count, online);
                        prop_assert_eq!(before, Some(!online), "a watcher got an event without a change");
                    }
                }
                let lasting: BTreeSet<u64> = watchers.users.get(&bob).into_iter()
                    .flat_map(|w| &w.leases).filter(|l| l.until > now)
                    .map(|l| l.session.count).collect();
                known.retain(|count, _| lasting.contains(count));
                prop_assert!(!attached || known.values().all(|online| *online), "some watcher does not know that the user is online");
            }
            prop_assert!(known.values().all(|online| *online == attached));
        }
    }
}
