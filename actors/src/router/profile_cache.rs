//! Profile cache: display names and pictures of users, loaded from their shard leaders for lists.
//!
//! Profile summaries are optional. If a shard leader does not answer in time, the list is slightly
//! late and lacks these summaries, but the request does not fail.
//!
//! Summaries are cached for a short time, so repeated lists cause no requests. A summary that is
//! the same for all readers is loaded once for all lists of this node.
//!
//! A user who blocks or unblocks a reader changes the summary for that reader. An answer to a
//! request from before the change may be out of date. Such an answer is neither shown nor cached.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::RwLock;
use std::time::{Duration, Instant};

use tokio::time::timeout_at;

use super::leader_requests::SessionGuard;
use super::{Inbound, Router, read, write};
use crate::clock;
use crate::cluster::Class;
use crate::ids::{NodeId, SessionId, UserId};
use crate::inbox::inbox;
use crate::message::people::{Audience, ProfileSummary, VisibleProfile};
use crate::packet::{Packet, ProfileChange, ProfilesRequest, ShardEvent};

/// Maximum time that a list waits for its summaries.
const PATIENCE: Duration = Duration::from_millis(250);
/// Time before a request is repeated for missing users. Their shards may have new leaders by then.
const AGAIN_AFTER: Duration = Duration::from_millis(80);
/// Time for which a summary is cached. Other users see a new name after this time at the latest.
const FRESH: Duration = Duration::from_secs(30);
/// Time for which a reader does not request a user again whose shard leader did not answer.
const SILENT: Duration = Duration::from_secs(2);
/// Maximum number of cached summaries.
const KEPT_MAX: usize = 50_000;
/// Maximum number of remembered changes by blocking.
const CHANGES_MAX: usize = 4_096;

/// Purpose of profile summaries.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ProfilePurpose {
    /// List of conversations: names and pictures, as the reader may see them.
    Chats,
    /// Members of a group: names only.
    Members,
}

#[derive(Default)]
pub(super) struct ProfileCache(RwLock<Table>);

#[derive(Default)]
struct Table {
    for_all: HashMap<UserId, CachedProfile>,
    /// Summaries for one reader, by user and reader.
    for_one: HashMap<(UserId, UserId), CachedProfile>,
    changes: ProfileChanges,
}

/// Recent changes by blocking: time of the last change, by user and reader. Late answers to earlier
/// requests are out of date.
#[derive(Default)]
struct ProfileChanges {
    latest: HashMap<UserId, HashMap<UserId, Instant>>,
    count: usize,
    /// Time at which there were too many changes. All users then count as changed.
    all: Option<Instant>,
}

impl ProfileChanges {
    fn note(&mut self, ProfileChange { of, by }: &ProfileChange, now: Instant) {
        if self.count >= CHANGES_MAX {
            *self = Self { all: Some(now), ..Self::default() };
        }
        let from = self.latest.entry(of.clone()).or_default();
        self.count += usize::from(from.insert(by.clone(), now).is_none());
    }

    /// Returns whether a user's summary has changed since `asked`: for the reader `by`, or for any
    /// reader if `by` is `None`.
    fn since(&self, asked: Instant, of: &UserId, by: Option<&UserId>) -> bool {
        let mut from = self.latest.get(of).into_iter().flatten();
        let changed = from.any(|(whom, at)| *at >= asked && by.is_none_or(|by| by == whom));
        changed || self.all.is_some_and(|at| at >= asked)
    }
}

struct CachedProfile {
    profile: ProfileSummary,
    until: Instant,
}

impl ProfileCache {
    /// Returns the cached summaries that a reader may see, and the users without one.
    fn find(
        &self,
        users: Vec<UserId>,
        by: &UserId,
        now: Instant,
    ) -> (BTreeMap<UserId, ProfileSummary>, BTreeSet<UserId>) {
        let (mut found, mut missing) = (BTreeMap::new(), BTreeSet::new());
        let kept = read(&self.0);
        for user in users {
            match kept.find(&user, by, now) {
                Some(profile) => drop(found.insert(user, profile)),
                None => drop(missing.insert(user)),
            }
        }
        (found, missing)
    }

    /// Caches the answers to a request sent at `asked`. Users in `silent` get an empty summary for
    /// a short time, for this reader only.
    fn keep(
        &self,
        by: &UserId,
        heard: &BTreeMap<UserId, VisibleProfile>,
        silent: BTreeSet<UserId>,
        asked: Instant,
        now: Instant,
    ) {
        let mut kept = write(&self.0);
        kept.make_room(heard.len() + silent.len(), now);
        for (user, VisibleProfile { profile, to }) in heard {
            let (user, fresh) =
                (user.clone(), CachedProfile { profile: profile.clone(), until: now + FRESH });
            let changed = match to {
                Audience::All => kept.changes.since(asked, &user, None),
                Audience::Asker => kept.changes.since(asked, &user, Some(by)),
            };
            match to {
                _ if changed => {}
                Audience::All => drop(kept.for_all.insert(user, fresh)),
                Audience::Asker => drop(kept.for_one.insert((user, by.clone()), fresh)),
            }
        }
        for user in silent {
            // Another list may have loaded the summary in the meantime.
            if kept.find(&user, by, now).is_none() {
                let none =
                    CachedProfile { profile: ProfileSummary::default(), until: now + SILENT };
                kept.for_one.insert((user, by.clone()), none);
            }
        }
    }

    /// Removes the summaries that have changed for this reader since the request.
    fn remove_changed(
        &self,
        profiles: &mut BTreeMap<UserId, ProfileSummary>,
        by: &UserId,
        asked: Instant,
    ) {
        let kept = read(&self.0);
        profiles.retain(|user, _| !kept.changes.since(asked, user, Some(by)));
    }

    fn forget(&self, changed: &ProfileChange, now: Instant) {
        let mut kept = write(&self.0);
        kept.changes.note(changed, now);
        kept.for_all.remove(&changed.of);
        kept.for_one.remove(&(changed.of.clone(), changed.by.clone()));
    }
}

impl Table {
    fn find(&self, user: &UserId, by: &UserId, now: Instant) -> Option<ProfileSummary> {
        let fresh = |kept: &&CachedProfile| kept.until > now;
        let found = self.for_all.get(user).filter(fresh).or_else(|| {
            let any = !self.for_one.is_empty();
            any.then(|| self.for_one.get(&(user.clone(), by.clone())))?.filter(fresh)
        });
        found.map(|kept| kept.profile.clone())
    }

    fn len(&self) -> usize {
        self.for_all.len() + self.for_one.len()
    }

    fn make_room(&mut self, count: usize, now: Instant) {
        if self.len() + count > KEPT_MAX {
            self.for_all.retain(|_, kept| kept.until > now);
            self.for_one.retain(|_, kept| kept.until > now);
        }
        if self.len() + count > KEPT_MAX {
            self.for_all.clear();
            self.for_one.clear();
        }
    }
}

impl Router {
    /// Returns the profile summaries of users, as far as their shard leaders answer in time.
    pub async fn profiles(
        &self,
        users: Vec<UserId>,
        by: &UserId,
        purpose: ProfilePurpose,
    ) -> BTreeMap<UserId, ProfileSummary> {
        let asked = clock::monotonic();
        let (mut profiles, mut missing) = self.0.profile_cache.find(users, by, asked);
        if !missing.is_empty() {
            let answers = self.ask_for_profiles(&mut missing, by).await;
            self.0.profile_cache.keep(by, &answers, missing, asked, clock::monotonic());
            profiles.extend(answers.into_iter().map(|(user, shown)| (user, shown.profile)));
            self.0.profile_cache.remove_changed(&mut profiles, by, asked);
        }
        if purpose == ProfilePurpose::Members {
            profiles.values_mut().for_each(|profile| profile.avatar = None);
        }
        profiles
    }

    /// Requests summaries from the shard leaders. Removes the users with an answer from `missing`.
    async fn ask_for_profiles(
        &self,
        missing: &mut BTreeSet<UserId>,
        by: &UserId,
    ) -> BTreeMap<UserId, VisibleProfile> {
        let (inbox, mut arrivals) = inbox();
        let session = SessionGuard::open(self, inbox);
        let deadline = clock::monotonic() + PATIENCE;
        let mut answers = BTreeMap::new();
        while clock::monotonic() < deadline {
            self.want_profiles(session.id, by, missing);
            let again = (clock::monotonic() + AGAIN_AFTER).min(deadline);
            while let Ok(inbound) = timeout_at(again.into(), arrivals.recv()).await {
                // The channel is closed, so no answer can arrive.
                let Some(inbound) = inbound else { return answers };
                let Inbound::Tell(ShardEvent::Profiles(profiles)) = *inbound else { continue };
                answers.extend(profiles.into_iter().filter(|(user, _)| missing.remove(user)));
                if missing.is_empty() {
                    return answers;
                }
            }
        }
        answers
    }

    /// Sends one request to each node that leads shards of these users. Omits users whose shard has
    /// no known leader.
    fn want_profiles(&self, session: SessionId, by: &UserId, users: &BTreeSet<UserId>) {
        let mut there: BTreeMap<NodeId, Vec<UserId>> = BTreeMap::new();
        for user in users {
            if let Some((_, leader)) = self.leader(self.shard_of(user)) {
                there.entry(leader).or_default().push(user.clone());
            }
        }
        for (node, users) in there {
            let wanted = ProfilesRequest { session, by: by.clone(), users };
            if node != self.me() {
                let _repeated_later =
                    self.send(node, Class::Normal, &[Packet::ProfilesWanted(wanted.into())]);
                continue;
            }
            for (worker, wanted) in self.workers().iter().zip(self.by_worker(wanted)) {
                worker.packets(node, wanted.into_iter().collect());
            }
        }
    }

    /// Splits a request by shard worker. `None` stands for a worker without users of the request.
    pub(super) fn by_worker(&self, wanted: ProfilesRequest) -> Vec<Option<Packet>> {
        let ProfilesRequest { session, by, users } = wanted;
        let mut workers: Vec<Vec<UserId>> = self.workers().iter().map(|_| Vec::new()).collect();
        let count = workers.len().max(1);
        for user in users {
            if let Some(worker) = workers.get_mut(usize::from(self.shard_of(&user).0) % count) {
                worker.push(user);
            }
        }
        let wanted = |users: Vec<UserId>| {
            let wanted = ProfilesRequest { session, by: by.clone(), users };
            (!wanted.users.is_empty()).then(|| Packet::ProfilesWanted(wanted.into()))
        };
        workers.into_iter().map(wanted).collect()
    }

    /// Removes a summary from the cache, because its user has blocked or unblocked the reader.
    pub(crate) fn profile_changed(&self, changed: &ProfileChange) {
        self.0.profile_cache.forget(changed, clock::monotonic());
    }

    /// Loads the display names of users in the background. The session gets them as `Named`.
    pub fn name(&self, session: SessionId, request: u32, users: Vec<UserId>, by: UserId) {
        let router = self.clone();
        tokio::spawn(async move {
            let profiles = router.profiles(users, &by, ProfilePurpose::Members).await;
            let names =
                profiles.into_iter().filter_map(|(user, profile)| Some((user, profile.name?)));
            router.put(session.count, Inbound::Named { request, names: names.collect() });
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn user(name: &str) -> UserId {
        UserId::parse(name).unwrap()
    }

    fn named(name: &str) -> ProfileSummary {
        ProfileSummary { name: Some(name.into()), avatar: None }
    }

    fn heard(name: &str, to: Audience) -> BTreeMap<UserId, VisibleProfile> {
        [(user(name), VisibleProfile { profile: named(name), to })].into()
    }

    /// Returns the cached names of these users, as seen by `by`.
    fn known(profiles: &ProfileCache, by: &str, users: &[&str], now: Instant) -> Vec<String> {
        let users = users.iter().map(|name| user(name)).collect();
        let (found, _) = profiles.find(users, &user(by), now);
        found.into_values().filter_map(|profile| Some(profile.name?.to_string())).collect()
    }

    #[test]
    fn summaries_expire_and_their_number_is_limited() {
        let (profiles, now) = (ProfileCache::default(), clock::monotonic());
        profiles.keep(&user("ann"), &heard("bob", Audience::All), BTreeSet::new(), now, now);
        assert_eq!(known(&profiles, "ann", &["bob", "cat"], now), ["bob"]);
        assert!(
            known(&profiles, "ann", &["bob"], now + FRESH).is_empty(),
            "the cached summary is too old"
        );
        for at in 0..KEPT_MAX {
            let silent = [user(&format!("u{at}"))].into();
            profiles.keep(&user("ann"), &BTreeMap::new(), silent, now, now);
        }
        assert!(read(&profiles.0).len() <= KEPT_MAX);
        profiles.keep(
            &user("ann"),
            &heard("cat", Audience::Asker),
            BTreeSet::new(),
            now,
            now + SILENT,
        );
        assert_eq!(known(&profiles, "ann", &["cat"], now + SILENT), ["cat"]);
    }

    #[test]
    fn a_personal_summary_is_not_shared() {
        let (profiles, now) = (ProfileCache::default(), clock::monotonic());
        profiles.keep(&user("ann"), &heard("bob", Audience::Asker), BTreeSet::new(), now, now);
        profiles.keep(&user("ann"), &heard("cat", Audience::All), BTreeSet::new(), now, now);
        assert_eq!(known(&profiles, "ann", &["bob", "cat"], now), ["bob", "cat"]);
        assert_eq!(known(&profiles, "dan", &["bob", "cat"], now), ["cat"]);
    }

    #[test]
    fn a_block_invalidates_the_cached_summary() {
        let (profiles, now) = (ProfileCache::default(), clock::monotonic());
        for to in [Audience::All, Audience::Asker] {
            profiles.keep(&user("ann"), &heard("bob", to), BTreeSet::new(), now, now);
            profiles.forget(&ProfileChange { of: user("bob"), by: user("ann") }, now);
            assert!(known(&profiles, "ann", &["bob"], now).is_empty(), "{to:?}");
        }
    }

    #[test]
    fn an_answer_from_before_a_block_is_dropped() {
        let (profiles, asked) = (ProfileCache::default(), clock::monotonic());
        let changed = asked + Duration::from_millis(5);
        let late = asked + Duration::from_millis(200);
        profiles.forget(&ProfileChange { of: user("bob"), by: user("ann") }, changed);
        for to in [Audience::All, Audience::Asker] {
            for by in ["ann", "dan"] {
                profiles.keep(&user(by), &heard("bob", to), BTreeSet::new(), asked, late);
                let mut shown = [(user("bob"), named("bob"))].into();
                profiles.remove_changed(&mut shown, &user(by), asked);
                assert_eq!(shown.is_empty(), by == "ann", "shown to {by}");
            }
            assert!(known(&profiles, "ann", &["bob"], late).is_empty(), "{to:?}");
        }
        assert_eq!(
            known(&profiles, "dan", &["bob"], late),
            ["bob"],
            "the summary for dan has not changed"
        );
        profiles.keep(&user("ann"), &heard("bob", Audience::All), BTreeSet::new(), late, late);
        assert_eq!(known(&profiles, "ann", &["bob"], late), ["bob"], "requested after the change");
    }

    #[test]
    fn too_many_blocks_invalidate_all_requests_in_flight() {
        let (profiles, asked) = (ProfileCache::default(), clock::monotonic());
        let changed = |name: &str| ProfileChange { of: user(name), by: user("ann") };
        profiles.forget(&changed("bob"), asked);
        for at in 0..CHANGES_MAX {
            profiles.forget(&changed(&format!("u{at}")), asked);
        }
        assert!(read(&profiles.0).changes.count <= CHANGES_MAX);
        profiles.keep(&user("ann"), &heard("bob", Audience::All), BTreeSet::new(), asked, asked);
        assert!(known(&profiles, "ann", &["bob"], asked).is_empty());
        let later = asked + Duration::from_millis(1);
        profiles.keep(&user("ann"), &heard("bob", Audience::All), BTreeSet::new(), later, later);
        assert_eq!(known(&profiles, "ann", &["bob"], later), ["bob"]);
    }

    #[test]
    fn users_without_an_answer_are_not_requested_again_at_once() {
        let (profiles, now) = (ProfileCache::default(), clock::monotonic());
        let ask = |at| profiles.find(vec![user("bob")], &user("ann"), at);
        profiles.keep(&user("ann"), &BTreeMap::new(), [user("bob")].into(), now, now);
        assert_eq!(ask(now), ([(user("bob"), ProfileSummary::default())].into(), BTreeSet::new()));
        assert_eq!(ask(now + SILENT).1, [user("bob")].into());
        let (_, missing) = profiles.find(vec![user("bob")], &user("dan"), now);
        assert_eq!(missing, [user("bob")].into(), "other readers send their own requests");
        profiles.keep(&user("cat"), &heard("bob", Audience::All), BTreeSet::new(), now, now);
        profiles.keep(&user("ann"), &BTreeMap::new(), [user("bob")].into(), now, now);
        assert_eq!(known(&profiles, "ann", &["bob"], now + SILENT), ["bob"]);
    }
}
