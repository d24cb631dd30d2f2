//! Profile summaries: names and pictures of users whose shards are led here, for lists on any node.
//!
//! A chat list names up to two hundred people, most of them inactive for days. So a mailbox that is
//! only on disk is not loaded for this. A disk thread reads just the profile from the mailbox head.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::{HostedShard, Msg, StateVersion, WorkerCore};
use crate::ids::{SessionId, ShardId, UserId};
use crate::mailbox::checkpoint;
use crate::message::people::VisibleProfile;
use crate::packet::{Packet, ProfileChange, ProfilesRequest, ShardEvent};
use crate::store::StoreError;

/// Approximate size limit of one answer, in bytes.
const BYTES: usize = 64 * 1024;

/// Profile summaries read from one shard's checkpoint, or the users for whom the read failed.
pub(crate) type ReadOutcome = Result<Vec<(UserId, VisibleProfile)>, Vec<UserId>>;

impl WorkerCore {
    /// Answers a node's request for profile summaries. Users whose shard is not led here are left
    /// out. The requesting node asks for them again, at their new leader.
    pub(super) fn profiles(&mut self, wanted: ProfilesRequest) {
        let ProfilesRequest { session, by, users } = wanted;
        let mut profiles = Vec::new();
        let mut cold: BTreeMap<ShardId, Vec<(UserId, u16)>> = BTreeMap::new();
        for user in users {
            let shard = self.router.shard_of(&user);
            let Some(hosted) = self.shards.get(&shard).filter(|h| h.replica.role().serves) else {
                continue;
            };
            let state = hosted.replica.state();
            match state.cold(&user) {
                Some(chunks) => cold.entry(shard).or_default().push((user, chunks)),
                None => {
                    let shown = state.mailbox(&user).map(|mailbox| mailbox.summary_for(&by));
                    profiles.push((user, shown.unwrap_or_default()));
                }
            }
        }
        self.tell_profiles(session, profiles);
        for (shard, users) in cold {
            self.read_profiles(shard, users, session, by.clone());
        }
    }

    /// Invalidates the cached profile summary of `of` for the viewer `by` on all nodes, after a
    /// change of what `by` may see.
    pub(super) fn change_profile(&mut self, of: &UserId, by: &UserId) {
        let turned = Box::new(ProfileChange { of: of.clone(), by: by.clone() });
        self.router.profile_changed(&turned);
        for node in self.router.peers().into_keys() {
            self.outgoing.node(node, Packet::ProfileChanged(turned.clone()));
        }
    }

    /// Sends the tag of a changed profile to the sessions that watch its user. The moment would
    /// reveal a hidden presence, so such sessions get the tag when they renew their watch.
    pub(super) fn tell_profile_watchers(&mut self, user: &UserId) {
        let hosted = self.shards.get(&self.router.shard_of(user));
        let watching = hosted.and_then(|it| it.watchers.watching(user, self.now()));
        for (session, by) in watching.into_iter().flat_map(|it| it.to) {
            if self.loaded_mailbox(user).is_some_and(|it| it.shows_itself_to(&by)) {
                self.tell_profile_tag(user, session, &by);
            }
        }
    }

    /// Sends the tag of a user's profile, as `by` may see it, to a session of `by`.
    pub(super) fn tell_profile_tag(&mut self, user: &UserId, session: SessionId, by: &UserId) {
        if let Some(tag) = self.loaded_mailbox(user).map(|it| it.profile_tag(by)) {
            self.outgoing.tell(session, ShardEvent::ProfileTag(user.clone(), tag));
        }
    }

    fn tell_profiles(&mut self, session: SessionId, profiles: Vec<(UserId, VisibleProfile)>) {
        let mut part = Vec::new();
        let mut bytes = 0;
        for (user, shown) in profiles {
            bytes += user.as_str().len() + shown.profile.weight();
            part.push((user, shown));
            if bytes > BYTES {
                bytes = 0;
                self.outgoing.tell(session, ShardEvent::Profiles(std::mem::take(&mut part)));
            }
        }
        if !part.is_empty() {
            self.outgoing.tell(session, ShardEvent::Profiles(part));
        }
        self.schedule();
    }

    fn read_profiles(
        &mut self,
        shard: ShardId,
        users: Vec<(UserId, u16)>,
        session: SessionId,
        by: UserId,
    ) {
        let Some(version) = self.shards.get(&shard).map(HostedShard::version) else { return };
        if !self.reads.begin_profiles() {
            return;
        }
        let keys = users.iter().flat_map(|(user, chunks)| checkpoint::head_keys(user, *chunks));
        let (worker, keys) = (Arc::clone(&self.host), keys.collect());
        let reply = Box::new(move |heads: Result<Vec<Option<Vec<u8>>>, StoreError>| {
            let read = heads.ok().and_then(|heads| profiles_of(&users, heads, &by));
            let read = read.ok_or_else(|| users.into_iter().map(|(user, _)| user).collect());
            worker.send(Msg::ProfilesRead(version, session, read));
        });
        self.storage.load(shard, keys, reply);
    }

    /// Handles profile summaries that were read from disk.
    pub(super) fn profiles_read(
        &mut self,
        version: StateVersion,
        session: SessionId,
        read: ReadOutcome,
    ) {
        self.reads.end_profiles();
        let shard = version.shard;
        let Some(hosted) = self.shards.get(&shard) else { return };
        match read {
            Ok(profiles) => {
                // Summaries from a replaced checkpoint are dropped. The requesting node repeats its
                // request.
                if hosted.version() == version && hosted.replica.role().serves {
                    self.tell_profiles(session, profiles);
                }
            }
            // The mailbox head was rewritten during the read, or it is damaged. Loading the whole
            // mailbox shows which.
            Err(users) => {
                let state = hosted.replica.state();
                let cold = users.into_iter().filter_map(|user| Some((state.cold(&user)?, user)));
                for (chunks, user) in cold.collect::<Vec<_>>() {
                    self.load(shard, &user, chunks);
                }
            }
        }
    }
}

/// Extracts each user's profile summary from the chunks of the mailbox head.
fn profiles_of(
    users: &[(UserId, u16)],
    heads: Vec<Option<Vec<u8>>>,
    by: &UserId,
) -> Option<Vec<(UserId, VisibleProfile)>> {
    let mut heads = heads.into_iter();
    let mut profiles = Vec::with_capacity(users.len());
    for (user, chunks) in users {
        let head: Option<Vec<Vec<u8>>> = heads.by_ref().take(usize::from(*chunks)).collect();
        profiles.push((user.clone(), checkpoint::profile(&head?, by).ok()?));
    }
    Some(profiles)
}
