//! Presence subscriptions of one session: reports changes of the watched users to the client.
//!
//! The session keeps each subscription until it ends. It repeats the subscription to every new
//! leader of the watched user's shard. The session also remembers the presence that the client was
//! told. The client therefore hears only of changes, however often leaders repeat themselves.
//!
//! A `watch` request waits as long as its leaders are busy or missing, because clients do not
//! repeat a refused one. Only a node that is cut off refuses it. Events wait on a busy node, too, so
//! a user who leaves and returns meanwhile causes none.
//!
//! A user who hides their presence from everyone is shown nobody else's. The session stores the
//! presence that leaders report, but does not pass it on.

mod unanswered;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use unanswered::Unanswered;

use super::{Identity, Session};
use crate::ids::{Conversation, ShardId, UserId, shard_of};
use crate::message::Refusal;
use crate::packet::{Answer, LeaderRequest, Presence, PresenceRequest, ShardRequest};
use crate::session::{Output, RequestRef, TooManyWatches};

/// Maximum number of subscriptions that one `Session::begin` sends.
const WATCHES_AT_ONCE: usize = 16;

/// Presence subscriptions and unanswered `watch` requests of one session.
#[derive(Debug, Default)]
pub(in crate::session) struct PresenceWatches {
    users: BTreeMap<UserId, Watch>,
    asked: Unanswered,
    requests: Vec<Request>,
    /// Users with a deferred event, each with the presence that the client knows.
    changed: BTreeMap<UserId, Presence>,
}

#[derive(Debug)]
struct Watch {
    shard: ShardId,
    until: Duration,
    /// Presence last reported by the leader of the user's shard.
    reported: Option<Presence>,
    /// Whether the client got the answer to its `watch` request. Changes are reported only
    /// afterwards.
    answered: bool,
    /// Profile tag that the client was told last.
    profile_tag: Option<u32>,
}

/// Client request that waits for replies from leaders.
#[derive(Debug)]
struct Request {
    request: RequestRef,
    users: Vec<UserId>,
    /// Users without a reply to this request yet.
    open: BTreeSet<UserId>,
    since: Duration,
}

impl PresenceWatches {
    /// Returns whether replies from leaders are missing.
    pub(in crate::session) fn asks(&self) -> bool {
        !self.asked.is_empty() || !self.requests.is_empty()
    }

    /// Returns whether subscriptions or events wait for `Session::begin`.
    pub(super) fn has_deferred(&self) -> bool {
        self.asked.has_deferred() || !self.changed.is_empty()
    }

    /// Returns whether subscriptions are on their way to leaders.
    pub(super) fn has_sent(&self) -> bool {
        self.asked.has_sent()
    }

    /// Returns whether users of this shard are watched.
    pub(in crate::session) fn has_shard(&self, shard: ShardId) -> bool {
        self.users.values().any(|watched| watched.shard == shard)
    }

    /// Returns the users whose subscription has expired.
    fn ended(&self, now: Duration) -> Vec<UserId> {
        let ended = self.users.iter().filter(|(_, watched)| watched.until <= now);
        ended.map(|(user, _)| user.clone()).collect()
    }

    /// Returns the answer for these users: the known presence of each, in the requested order.
    fn rows(&self, users: &[UserId]) -> Vec<(UserId, Presence)> {
        let presence = |user| self.users.get(user).and_then(|watched| watched.reported);
        users.iter().map(|user| (user.clone(), presence(user).unwrap_or_default())).collect()
    }

    /// Returns the users of a failed request who are watched only for that request.
    fn unwanted(&self, request: Request) -> Vec<UserId> {
        let known = |user: &UserId| self.users.get(user).is_some_and(|watched| watched.answered);
        let wanted = |user: &UserId| self.requests.iter().any(|other| other.users.contains(user));
        request.users.into_iter().filter(|user| !known(user) && !wanted(user)).collect()
    }
}

impl Session {
    /// Watches users, or renews their subscriptions. Answered by `Answered` or `Unknown` when the
    /// leaders of all users have replied. A refused request changes nothing.
    pub fn watch(
        &mut self,
        request: RequestRef,
        users: Vec<UserId>,
        now: Duration,
        out: &mut Vec<Output>,
    ) {
        // Clients send one request for each user, and may renew some before the first reply.
        let requests_max = self.limits.watched_max + self.limits.asks_max;
        let (lasts, shards) = (self.limits.watch, self.shards);
        let watching = self.watching.get_or_insert_default();
        if watching.requests.len() >= requests_max {
            let answer = Err(Refusal::Overloaded);
            return out.push(Output::Answered { request, answer });
        }
        let open: BTreeSet<UserId> = users.iter().cloned().collect();
        let mut new = Vec::new();
        for user in &open {
            let watched = watching.users.entry(user.clone()).or_insert_with(|| {
                new.push(user.clone());
                let shard = shard_of(user, shards);
                Watch { shard, until: now, reported: None, answered: false, profile_tag: None }
            });
            watched.until = now + lasts;
        }
        let shards: BTreeSet<ShardId> = new.iter().map(|user| shard_of(user, shards)).collect();
        out.extend(shards.into_iter().map(Output::Watch));
        open.iter().for_each(|user| watching.asked.defer(user));
        watching.requests.push(Request { request, users, open, since: now });
        self.request_undeferred(now, out);
        self.answer_watches(out);
    }

    /// Reports the profile tags of watched users from now on.
    pub const fn follow_profiles(&mut self) {
        self.follows_profiles = true;
    }

    /// Checks that these users can be watched in addition to the current ones.
    pub fn may_watch(
        &mut self,
        users: &[UserId],
        now: Duration,
        out: &mut Vec<Output>,
    ) -> Result<(), TooManyWatches> {
        let ended = self.watching.as_ref().map(|watching| watching.ended(now));
        self.unwatch(&ended.unwrap_or_default(), out);
        let watched = |user: &&UserId| {
            self.watching.as_ref().is_some_and(|watching| watching.users.contains_key(*user))
        };
        let before = self.watching.as_ref().map_or(0, |watching| watching.users.len());
        let new: BTreeSet<&UserId> = users.iter().filter(|user| !watched(user)).collect();
        let most = self.limits.watched_max;
        if before + new.len() > most { Err(TooManyWatches { most }) } else { Ok(()) }
    }

    /// Ends the subscriptions to these users.
    pub fn unwatch(&mut self, users: &[UserId], out: &mut Vec<Output>) {
        let mut shards = BTreeSet::new();
        for user in users {
            let Some(watching) = &mut self.watching else { return };
            let is_deferred = watching.asked.is_deferred(user);
            watching.asked.remove(user);
            watching.changed.remove(user);
            let Some(gone) = watching.users.remove(user) else { continue };
            shards.insert(gone.shard);
            // A leader that has the subscription after all ends it at its first report.
            if !is_deferred || gone.reported.is_some() {
                self.request(user, gone.shard, PresenceRequest::Unwatch, out);
            }
        }
        for shard in shards {
            let watched = self.watching.as_ref().is_some_and(|w| w.has_shard(shard));
            let needed = self.streams.as_ref().is_some_and(|streams| streams.watches(shard));
            if !watched && !needed && shard != self.own_shard {
                out.push(Output::Unwatch(shard));
            }
        }
        // Requests that wait only for these users are answered with the known presence.
        for user in users {
            let requests = self.watching.iter_mut().flat_map(|w| &mut w.requests);
            for request in requests {
                request.open.remove(user);
            }
        }
        self.answer_watches(out);
        if self.watching.as_ref().is_some_and(|w| w.users.is_empty() && !w.asks()) {
            self.watching = None;
        }
    }

    /// Tells the other members of a conversation that the user is typing, or has stopped. There is
    /// no reply.
    pub fn typing(&self, to: &Conversation, on: bool, out: &mut Vec<Output>) {
        let Some(Identity { user: from, .. }) = &self.identity else { return };
        let typing = match to.clone() {
            Conversation::User(to) => PresenceRequest::TypingTo { to, on },
            Conversation::Group(group) => PresenceRequest::TypingIn { group, on },
        };
        // The leader of the user's own shard passes the event on, because it knows the blocked
        // users.
        self.request(from, self.own_shard, typing, out);
    }

    /// Ends all subscriptions after the socket was closed.
    pub(super) fn unwatch_all(&mut self, out: &mut Vec<Output>) {
        let Some(watching) = &mut self.watching else { return };
        watching.requests.clear();
        let users: Vec<UserId> = watching.users.keys().cloned().collect();
        self.unwatch(&users, out);
    }

    /// Handles the presence of a user, reported by the leader of their shard.
    pub(super) fn presence_reported(
        &mut self,
        user: UserId,
        told: Result<Presence, Refusal>,
        now: Duration,
        out: &mut Vec<Output>,
    ) {
        let watched = self.watching.as_mut().and_then(|watching| watching.users.get_mut(&user));
        let Some(watched) = watched.filter(|watched| watched.until > now) else {
            return self.unwatch_unknown(&user, told.is_ok(), out);
        };
        let before = match told {
            Ok(presence) => watched.reported.replace(presence).filter(|_| watched.answered),
            Err(refusal) => return self.refuse_watches(&user, refusal, out),
        };
        let Some(watching) = &mut self.watching else { return };
        if let (Some(before), Ok(presence)) = (before, told)
            && is_news(before, presence)
        {
            watching.changed.entry(user.clone()).or_insert(before);
        }
        watching.asked.reported(&user);
        for request in &mut watching.requests {
            request.open.remove(&user);
        }
        if !self.deferral.is_on {
            self.report_changes(out);
        }
        self.answer_watches(out);
    }

    /// Tells the client of the changes that have not been undone.
    fn report_changes(&mut self, out: &mut Vec<Output>) {
        let changed = self.watching.as_mut().map(|watching| std::mem::take(&mut watching.changed));
        for (user, before) in changed.unwrap_or_default() {
            let watched = self.watching.as_ref().and_then(|watching| watching.users.get(&user));
            let news = watched.and_then(|it| it.reported).filter(|now| is_news(before, *now));
            if let Some(presence) = news.filter(|_| !self.is_blind_to(&user)) {
                out.push(Output::Presence(user, presence));
            }
        }
    }

    /// Handles the profile tag of a user, reported by the leader of their shard.
    pub(super) fn profile_tag_reported(&mut self, user: UserId, tag: u32, out: &mut Vec<Output>) {
        let watched = self.watching.as_mut().and_then(|watching| watching.users.get_mut(&user));
        if self.follows_profiles
            && watched.is_some_and(|it| it.profile_tag.replace(tag) != Some(tag))
        {
            out.push(Output::ProfileTag(user, tag));
        }
    }

    /// Handles a report about a user who is not watched: tells the leader to end the subscription.
    fn unwatch_unknown(&mut self, user: &UserId, watches: bool, out: &mut Vec<Output>) {
        if self.watching.as_ref().is_some_and(|watching| watching.users.contains_key(user)) {
            self.unwatch(std::slice::from_ref(user), out);
        } else if watches {
            self.request(user, shard_of(user, self.shards), PresenceRequest::Unwatch, out);
        }
    }

    /// Handles a leader's refusal to report a user's presence. All requests that wait for it are
    /// refused.
    fn refuse_watches(&mut self, user: &UserId, refusal: Refusal, out: &mut Vec<Output>) {
        let Some(watching) = &mut self.watching else { return };
        watching.asked.remove(user);
        let failed: Vec<Request> =
            watching.requests.extract_if(.., |request| request.open.contains(user)).collect();
        for failed in failed {
            let request = failed.request;
            self.drop_request(failed, out);
            out.push(match refusal {
                Refusal::NotFound => Output::Unknown { request, user: user.clone() },
                refusal => Output::Answered { request, answer: Err(refusal) },
            });
        }
        self.unwatch(std::slice::from_ref(user), out);
    }

    fn drop_request(&mut self, request: Request, out: &mut Vec<Output>) {
        let unwanted = self.watching.as_ref().map(|watching| watching.unwanted(request));
        self.unwatch(&unwanted.unwrap_or_default(), out);
    }

    /// Returns whether the other user's presence must not be shown to the session's user.
    fn is_blind_to(&self, user: &UserId) -> bool {
        self.hides && self.user() != Some(user)
    }

    /// Handles a change of the user's own visibility: the presence of others disappears or comes
    /// back.
    pub(super) fn hide(&mut self, hides: bool, now: Duration, out: &mut Vec<Output>) {
        if std::mem::replace(&mut self.hides, hides) == hides {
            return;
        }
        let changed = self.watching.as_mut().map(|watching| std::mem::take(&mut watching.changed));
        let changed = changed.unwrap_or_default();
        for (user, watched) in self.watching.iter().flat_map(|watching| &watching.users) {
            let reported = watched.reported.filter(|_| watched.answered && watched.until > now);
            let Some(reported) = reported else { continue };
            let earlier = changed.get(user).copied().unwrap_or(reported);
            let (known, shown) = match hides {
                _ if self.user() == Some(user) => (earlier, reported),
                true => (earlier, Presence::default()),
                false => (Presence::default(), reported),
            };
            if is_news(known, shown) {
                out.push(Output::Presence(user.clone(), shown));
            }
        }
    }

    fn answer_watches(&mut self, out: &mut Vec<Output>) {
        let (hides, me) = (self.hides, self.user().cloned());
        let Some(watching) = &mut self.watching else { return };
        let done = watching.requests.extract_if(.., |request| request.open.is_empty());
        for done in done.collect::<Vec<Request>>() {
            let mut rows = watching.rows(&done.users);
            for (_, row) in rows.iter_mut().filter(|(user, _)| hides && Some(user) != me.as_ref()) {
                *row = Presence::default();
            }
            let answer = Ok(Answer::Presence(rows));
            out.push(Output::Answered { request: done.request, answer });
            for user in &done.users {
                watching.changed.remove(user);
                // A user without a reply was watched again in the meantime. The newer request will
                // report their presence.
                if let Some(watched) = watching.users.get_mut(user) {
                    watched.answered |= watched.reported.is_some();
                }
            }
        }
    }

    /// Repeats the subscriptions to users of a shard with a new leader, which does not know them.
    pub(super) fn watch_again(&mut self, shard: ShardId, now: Duration, out: &mut Vec<Output>) {
        let Some(watching) = &mut self.watching else { return };
        let here = watching.users.iter().filter(|(_, w)| w.shard == shard && w.until > now);
        watching.asked.leader_changed(here.map(|(user, _)| user));
        self.request_undeferred(now, out);
    }

    /// Sends all due subscriptions, unless the session defers its work.
    fn request_undeferred(&mut self, now: Duration, out: &mut Vec<Output>) {
        while !self.deferral.is_on && self.watching.as_ref().is_some_and(|it| it.has_deferred()) {
            self.continue_watches(now, out);
        }
    }

    /// Sends the deferred events, and the next deferred subscriptions.
    pub(super) fn continue_watches(&mut self, now: Duration, out: &mut Vec<Output>) {
        self.report_changes(out);
        let by = self.user().cloned();
        let Some(watching) = &mut self.watching else { return };
        for user in watching.asked.send(WATCHES_AT_ONCE, now) {
            let watched = self.watching.as_ref().and_then(|watching| watching.users.get(&user));
            let (Some(watched), Some(by)) = (watched, by.clone()) else { continue };
            let knows = watched.reported.map(|told| told.online);
            self.request(&user, watched.shard, PresenceRequest::Watch { by, knows }, out);
        }
    }

    /// Lets the subscriptions that were sent to this shard wait for the news of its leader.
    pub(super) fn pause_watches(&mut self, shard: ShardId, first: Duration, now: Duration) {
        let Some(PresenceWatches { users, asked, .. }) = self.watching.as_deref_mut() else {
            return;
        };
        asked.pause(|user| users.get(user).is_some_and(|it| it.shard == shard), first, now);
    }

    /// Lets the next pause of subscriptions be the first one.
    pub(super) fn reset_watch_backoff(&mut self) {
        self.watching.iter_mut().for_each(|watching| watching.asked.reset_backoff());
    }

    /// Returns the time from which `tick_watching` has something to do.
    pub(super) fn next_watch_tick(&self) -> Option<Duration> {
        let watching = self.watching.as_ref()?;
        let oldest = watching.requests.first();
        let refusal = oldest.and_then(|it| self.deadline(it.since, self.limits.leader_wait));
        refusal.into_iter().chain(watching.asked.next_retry(self.limits.answer)).min()
    }

    pub(super) fn tick_watching(&mut self, now: Duration, out: &mut Vec<Output>) {
        let Some(watching) = &self.watching else { return };
        let end = |request: &Request| self.deadline(request.since, self.limits.leader_wait);
        let is_late = |request: &&Request| end(request).is_some_and(|end| now >= end);
        let late = watching.requests.iter().take_while(is_late).count();
        let Some(watching) = &mut self.watching else { return };
        for late in watching.requests.drain(..late).collect::<Vec<Request>>() {
            let request = late.request;
            self.drop_request(late, out);
            out.push(Output::Answered { request, answer: Err(Refusal::Unavailable) });
        }
        let Some(watching) = &mut self.watching else { return };
        watching.asked.tick(self.limits.answer, now);
        let ended = watching.ended(now);
        self.unwatch(&ended, out);
        self.request_undeferred(now, out);
    }

    fn request(
        &self,
        user: &UserId,
        shard: ShardId,
        request: PresenceRequest,
        out: &mut Vec<Output>,
    ) {
        let (user, session, ask) = (user.clone(), self.id, ShardRequest::PresenceRequest(request));
        out.push(Output::LeaderRequest(LeaderRequest { shard, user, session, ask }));
    }

    /// Panics if an invariant is broken.
    pub(super) fn check_watching(&self) {
        let Some(watching) = &self.watching else { return };
        // Invariant: unanswered subscriptions belong to watched users, and requests wait only for
        // unanswered subscriptions.
        assert!(watching.asked.users().all(|user| watching.users.contains_key(user)));
        for request in &watching.requests {
            assert!(request.open.iter().all(|user| watching.asked.contains(user)));
        }
        assert!(watching.users.len() <= self.limits.watched_max);
    }
}

/// Returns whether the client is told of a change. While a user is online, a new last-seen time is
/// not reported.
fn is_news(before: Presence, now: Presence) -> bool {
    before.online != now.online || (!now.online && before.last_seen != now.last_seen)
}

#[cfg(test)]
mod tests;
