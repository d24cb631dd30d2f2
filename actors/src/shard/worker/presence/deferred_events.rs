//! Deferred events: typing and presence events that wait for a mailbox with its privacy settings.

use std::collections::BTreeMap;

use crate::ids::{ShardId, UserId};
use crate::packet::Typing;
use crate::shard::worker::WorkerCore;
use crate::user::presence::Change;

/// Maximum number of waiting events of a worker.
const EVENTS_MAX: usize = 10_000;

pub(super) enum Event {
    Typing(Typing),
    Presence(Change),
}

/// Events by the owner of the mailbox that is being read, in the order of arrival.
#[derive(Default)]
pub(in crate::shard::worker) struct DeferredEvents {
    events: BTreeMap<UserId, Vec<Event>>,
    count: usize,
}

impl WorkerCore {
    /// Keeps an event and loads the user's mailbox, if that is only on disk. Returns whether the
    /// event waits.
    pub(super) fn defer_event(&mut self, user: &UserId, event: impl FnOnce() -> Event) -> bool {
        let shard = self.router.shard_of(user);
        let chunks = self.shards.get(&shard).and_then(|it| it.replica.state().cold(user));
        let Some(chunks) = chunks.filter(|_| self.events.count < EVENTS_MAX) else { return false };
        self.events.count += 1;
        self.events.events.entry(user.clone()).or_default().push(event());
        self.load(shard, user, chunks);
        true
    }

    /// Sends the events that have waited for the read of a mailbox. Drops them if it has failed.
    pub(in crate::shard::worker) fn resume_events(&mut self, shard: ShardId, user: &UserId) {
        let Some(events) = self.events.events.remove(user) else { return };
        self.events.count -= events.len();
        let hosted = self.shards.get(&shard).filter(|hosted| hosted.role.serves);
        if hosted.is_none_or(|hosted| hosted.replica.state().mailbox(user).is_none()) {
            return;
        }
        for event in events {
            match event {
                Event::Typing(typing) => self.forward_typing(typing),
                Event::Presence(change) => self.tell_changes(vec![change]),
            }
        }
    }
}
