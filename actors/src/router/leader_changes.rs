//! Leader changes: tells sessions when a watched shard has another leader, and drops outdated
//! presence reports of the previous one.

use std::sync::atomic::Ordering;
use std::time::Duration;

use super::{Inbound, Router, read, write};
use crate::ids::{NodeId, SessionId, ShardId, millis};
use crate::packet::ShardEvent;

/// Age up to which a leader change is reported to a session that begins to watch after it. The
/// change may have lost requests that the session sent before.
const LATELY: Duration = Duration::from_secs(1);

impl Router {
    /// Sends `LeaderChanged` to a session whenever the leader of this shard changes, until
    /// `unwatch` or `close_session`.
    ///
    /// Also reports a change within the time `LATELY`. The first watched shard of a session is an
    /// exception, because the session has sent no requests to it yet.
    pub fn watch(&self, session: SessionId, shard: ShardId) {
        let Some(watchers) = self.0.watchers.get(usize::from(shard.0)) else { return };
        // The locks of the sessions and of the watchers must not be held together, because `moved`
        // takes them in the opposite order.
        let asked = match write(&self.0.sessions).get_mut(&session.count) {
            Some(local) if !local.watches.contains(&shard) => {
                local.watches.push(shard);
                local.watches.len() > 1
            }
            Some(_) => false,
            None => return,
        };
        write(watchers).insert(session.count);
        if asked && self.moved_lately(shard) {
            self.put(session.count, Inbound::LeaderChanged(shard));
        }
    }

    fn moved_lately(&self, shard: ShardId) -> bool {
        let moved = self.0.moved[usize::from(shard.0)].load(Ordering::Acquire);
        moved != 0 && u128::from(self.running_ms().saturating_sub(moved)) < LATELY.as_millis()
    }

    /// Returns the time since the router's creation in milliseconds.
    fn running_ms(&self) -> u64 {
        millis(self.running())
    }

    /// Ends the notifications of `watch`.
    pub fn unwatch(&self, session: SessionId, shard: ShardId) {
        if let Some(local) = write(&self.0.sessions).get_mut(&session.count) {
            local.watches.retain(|watched| *watched != shard);
        }
        if let Some(watchers) = self.0.watchers.get(usize::from(shard.0)) {
            write(watchers).remove(&session.count);
        }
    }

    /// Notifies all watching sessions and all shard workers: the shard has another leader, or its
    /// leader is reachable again.
    pub(super) fn moved(&self, shard: ShardId) {
        self.0.moved[usize::from(shard.0)].store(self.running_ms().max(1), Ordering::Release);
        for session in read(&self.0.watchers[usize::from(shard.0)]).iter() {
            self.put(*session, Inbound::LeaderChanged(shard));
        }
        for worker in self.workers() {
            worker.leader_changed(shard);
        }
    }

    /// Returns whether a message from node `from` reports the presence of a user whose shard has
    /// another leader.
    ///
    /// Sessions repeat their subscriptions after each leader change. A late report of the previous
    /// leader would replace the answer of the new one, and nothing would correct it.
    pub(super) fn is_outdated(&self, from: NodeId, tell: &ShardEvent) -> bool {
        let ShardEvent::Presence(user, _) = tell else { return false };
        self.leader(self.shard_of(user)).is_some_and(|(_, leader)| leader != from)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::clock;
    use crate::ids::{BootId, UserId};
    use crate::packet::{Presence, SessionPacket};

    #[test]
    fn a_closed_session_watches_no_shard() {
        let router = Router::new(NodeId(1), BootId(1), 4, std::iter::empty(), clock::system());
        let (sender, mut inbox) = crate::inbox::inbox();
        let (stays, goes) = (router.open_session(sender.clone()), router.open_session(sender));
        for session in [stays, goes] {
            router.watch(session, ShardId(1));
            router.watch(session, ShardId(2));
        }
        router.unwatch(stays, ShardId(2));
        router.close_session(goes);
        router.watch(goes, ShardId(3));
        let watchers = |shard: usize| read(&router.0.watchers[shard]).clone();
        let counts = [1, 2, 3].map(|shard| watchers(shard).into_iter().collect::<Vec<_>>());
        assert_eq!(counts, [vec![stays.count], vec![], vec![]]);
        router.serves(ShardId(1), 5, true);
        assert_eq!(inbox.next().unwrap(), Box::new(Inbound::LeaderChanged(ShardId(1))));
        assert!(inbox.next().is_none());
    }

    #[test]
    fn a_recent_leader_change_is_reported_to_new_watchers() {
        let router = Router::new(NodeId(1), BootId(1), 4, std::iter::empty(), clock::system());
        let (sender, mut inbox) = crate::inbox::inbox();
        let session = router.open_session(sender);
        router.serves(ShardId(1), 5, true);
        router.serves(ShardId(2), 5, true);
        router.watch(session, ShardId(1));
        assert!(inbox.next().is_none(), "the session has sent no requests to its first shard yet");
        router.watch(session, ShardId(2));
        assert_eq!(inbox.next().unwrap(), Box::new(Inbound::LeaderChanged(ShardId(2))));
        router.watch(session, ShardId(2));
        router.watch(session, ShardId(3));
        assert!(inbox.next().is_none(), "each change is reported once");
    }

    #[test]
    fn late_presence_reports_of_a_previous_leader_are_dropped() {
        let router = Router::new(NodeId(1), BootId(1), 4, std::iter::empty(), clock::system());
        let (sender, mut inbox) = crate::inbox::inbox();
        let (session, user) = (router.open_session(sender), UserId::parse("bob").unwrap());
        let shard = router.shard_of(&user);
        let mut arrives = |from, online| {
            let presence = Presence { online, last_seen: None };
            let tell = ShardEvent::Presence(user.clone(), Ok(presence));
            router.tell(from, SessionPacket { session, tell });
            inbox.next().is_some()
        };
        router.record_leader(shard, 5, NodeId(2));
        assert!(arrives(NodeId(2), false));
        router.record_leader(shard, 6, NodeId(1));
        assert!(arrives(NodeId(1), true));
        assert!(!arrives(NodeId(2), false), "the new leader has already reported the user online");
    }
}
