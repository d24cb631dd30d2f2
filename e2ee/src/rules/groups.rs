//! Groups: chooses or creates the MLS group of a stream.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use data_encoding::BASE64;

use super::outbound::{INVITATION, padded};
use super::{CHAIN_FRESH, CHAIN_RECENT, MlsGroupState, Need, Refusal, Rules, identity, name_of};
use crate::mls::{self, Members, Unusable, ValidPackage};
use crate::streams::{GENERATION_MAX, GroupName};

/// Maximum age of a group for new messages. Its successor has fresh keys.
const GROUP_AGE_MAX: Duration = Duration::from_secs(7 * 24 * 60 * 60);
/// Time after which a device without a key package is tried again.
const LEFT_OUT_AGAIN: Duration = Duration::from_secs(60 * 60);
/// The same if the user has no other device in the group.
const USER_LEFT_OUT_AGAIN: Duration = Duration::from_secs(60);
/// Maximum size of an invitation in a message, in bytes. The Welcome of a longer one is in a file.
const INVITATION_MAX: usize = 24 * 1_024;

impl Rules {
    /// Returns the epoch from the last call of [`Rules::learn_epoch`].
    #[must_use]
    pub fn epoch(&self) -> Option<&str> {
        self.epoch.as_deref()
    }

    /// Takes the epoch of the user's log. Call it before [`Rules::seal`], and before the own chain
    /// is loaded.
    ///
    /// Another epoch means that the cluster was restored, and may have lost invitations. So the next
    /// message of each conversation begins a new group, unless the new log has brought one. The
    /// present groups stay readable.
    pub fn learn_epoch(&mut self, epoch: &str) {
        if self.epoch.replace(epoch.to_owned()).is_some_and(|known| known != epoch) {
            let earlier = self.groups.values_mut().filter(|it| it.epoch.as_deref() != Some(epoch));
            earlier.for_each(|group| group.made_at = Duration::ZERO);
            (self.own.was_restored, self.own.may_begin) = (true, true);
            self.note_restore();
        }
    }

    /// Ends the use of groups that are a week old by the clock of this device, because a node can
    /// stop the cluster's time. Call it regularly, and before each [`Rules::seal`].
    pub fn retire_groups(&mut self, device_time: Duration) {
        for group in self.groups.values_mut().filter(|group| group.replaced_at.is_none()) {
            let seen_at = *group.seen_at.get_or_insert(device_time);
            if device_time.abs_diff(seen_at) > GROUP_AGE_MAX {
                group.made_at = Duration::ZERO;
            }
        }
    }

    /// Returns the newest group of a stream, if it still has the right members and keys.
    pub(super) fn usable_group(
        &self,
        stream: &str,
        devices: &Members,
        now: Duration,
    ) -> Option<(&String, &MlsGroupState)> {
        let (id, group) = self.newest_group(stream)?;
        let can_wait = |name: &String| {
            let pause =
                if group.has_user(user_of(name)) { LEFT_OUT_AGAIN } else { USER_LEFT_OUT_AGAIN };
            group.left_out.get(name).is_some_and(|tried| now.abs_diff(*tried) < pause)
        };
        group.lacking(devices, now)?.keys().all(can_wait).then_some((id, group))
    }

    pub(super) fn newest_group(&self, stream: &str) -> Option<(&String, &MlsGroupState)> {
        let is_current =
            |group: &MlsGroupState| group.stream == stream && group.replaced_at.is_none();
        let groups = self.groups.iter().filter(|(_, group)| is_current(group));
        // Of several groups with the highest generation, all devices choose the smallest id.
        groups.rev().max_by_key(|(_, group)| group.generation)
    }

    /// Returns the generation that a successor must exceed: 0 at first, and after the last one.
    pub(super) fn generation_of(&self, stream: &str) -> u64 {
        let newest = self.newest_group(stream).map(|(_, group)| group.generation);
        newest.filter(|newest| *newest < GENERATION_MAX).unwrap_or(0)
    }

    /// Returns the devices whose key packages are needed next. Devices that the newest group lacks
    /// come first: as long as they have none, the packages of the others are not used up.
    pub(super) fn wanted_devices(&self, stream: &str, devices: &Members, now: Duration) -> Members {
        let lacking = self.newest_group(stream).and_then(|(_, group)| group.lacking(devices, now));
        let lacking = lacking.filter(|lacking| self.choose_packages(lacking).is_empty());
        lacking.unwrap_or_else(|| devices.clone())
    }

    /// Returns the users whose key packages are needed for a new group.
    pub(super) fn missing_packages(&self, devices: &Members, now: Duration) -> Vec<Need> {
        let me = self.identity_name();
        let others = devices.keys().filter(|name| **name != me);
        let mut users: Vec<&str> = others.map(|name| user_of(name)).collect();
        users.dedup();
        let is_recent = |at: Duration| now.saturating_sub(at) < CHAIN_FRESH;
        users.retain(|user| !self.fetched.get(*user).is_some_and(|fetched| is_recent(fetched.at)));
        users.into_iter().map(|user| Need::Packages(user.to_owned())).collect()
    }

    /// Adds the older chains of the users whose key packages are needed. A chain of the last hour can
    /// have a removed device.
    pub(super) fn with_recent_chains(&self, needs: Vec<Need>, now: Duration) -> Vec<Need> {
        let is_old =
            |user: &str| self.chain(user).is_none_or(|it| now.abs_diff(it.at) > CHAIN_RECENT);
        let chains = needs.iter().filter_map(|need| match need {
            Need::Packages(user) if is_old(user) => Some(Need::Chain(user.clone())),
            _ => None,
        });
        chains.chain(needs.iter().cloned()).collect()
    }

    /// Makes a group usable: the newest one, if only devices without key packages are missing in it,
    /// or the next generation.
    pub(super) fn renew_group(
        &mut self,
        stream: &str,
        devices: &Members,
        now: Duration,
    ) -> Result<(), Refusal> {
        let me = self.identity_name();
        let wanted = self.wanted_devices(stream, devices, now);
        let packages = self.choose_packages(&wanted);
        // A later attempt asks for packages again.
        let fetched = std::mem::take(&mut self.fetched).into_values();
        let unusable: BTreeMap<_, _> = fetched.flat_map(|fetched| fetched.unusable).collect();
        let is_missing = |name: &&String| **name != me && !packages.contains_key(*name);
        let missing = wanted.keys().filter(is_missing).map(|name| (name.clone(), now));
        let left_out: BTreeMap<String, Duration> = missing.collect();
        let left_out_by = |cause| left_out.keys().find(|name| unusable.get(*name) == Some(&cause));
        // A member can choose a lifetime that looks like a wrong clock. That must not stop a group.
        let has_wrong_clock = left_out_by(Unusable::OwnClock).is_some();
        if has_wrong_clock && !stream.starts_with("g:") {
            return Err(Refusal::OwnClock);
        }
        for group in self.groups.values_mut().filter(|group| group.stream == stream) {
            group.left_out.extend(left_out.clone());
        }
        if self.usable_group(stream, devices, now).is_some() {
            return Ok(());
        }
        let is_other = |name: &&String| user_of(name) != self.user;
        let other = devices.keys().find(is_other).map(|name| user_of(name).to_owned());
        if let Some(other) = other.filter(|_| !packages.keys().any(|name| is_other(&name))) {
            return Err(match left_out_by(Unusable::ForeignClock) {
                _ if has_wrong_clock => Refusal::OwnClock,
                Some(name) => Refusal::ForeignClock(user_of(name).to_owned()),
                None => Refusal::NoPackages(other),
            });
        }
        let mut members = devices.clone();
        members.retain(|name, _| !left_out.contains_key(name));
        let invited: Vec<ValidPackage> = packages.into_values().collect();
        self.create_group(stream, members, left_out, &invited, now)
    }

    /// Creates the next generation of a stream, with the message that invites its members.
    fn create_group(
        &mut self,
        stream: &str,
        members: Members,
        left_out: BTreeMap<String, Duration>,
        invited: &[ValidPackage],
        now: Duration,
    ) -> Result<(), Refusal> {
        let unopened = self.renewals.unopened.get(stream).copied().unwrap_or(0);
        let generation = self.generation_of(stream).max(unopened) + 1;
        let random = mls::random_digits()?;
        let id = format!("{stream}/{generation}/{random}");
        let created = mls::create(&id, identity(&self.identity_name(), &self.key), invited, now)?;
        let mut group = MlsGroupState {
            stream: stream.to_owned(),
            generation,
            secrets: created.secrets,
            members: Arc::new(members),
            left_out,
            invitation: None,
            made_at: now,
            seen_at: None,
            replaced_at: None,
            epoch: None,
        };
        if let Some(welcome) = created.welcome {
            // The invitation is a message of its own. So a user who deletes the first message does
            // not delete the keys of all later ones.
            let (kind, content) = INVITATION;
            let (secrets, message) = self.encrypt(&id, &group.secrets, &padded(kind, content)?)?;
            let (cid, body) = (format!("mls-{random}"), format!("{welcome} {message}"));
            group = MlsGroupState { secrets, invitation: Some((cid, body)), ..group };
        }
        self.keep_group(id, group, now);
        Ok(())
    }

    /// Records the file with the Welcome of an invitation.
    pub fn stored_welcome(&mut self, cid: &str, file: &str) {
        let invitations = self.groups.values_mut().filter_map(|group| group.invitation.as_mut());
        for (_, body) in invitations.filter(|(invitation, _)| invitation == cid) {
            if let Some((_, message)) = body.split_once(' ') {
                *body = format!("file:{file} {message}");
            }
        }
    }

    /// Adds or updates a group. Marks older generations of its stream as replaced.
    pub(super) fn keep_group(&mut self, id: String, group: MlsGroupState, now: Duration) {
        for other in self.groups.values_mut().filter(|other| other.stream == group.stream) {
            if other.generation < group.generation || other.generation >= GENERATION_MAX {
                other.replaced_at.get_or_insert(now);
            }
        }
        // Invariant: the id names the stream and the generation of the group.
        debug_assert!(GroupName::parse(&id).is_some_and(|name| name.stream == group.stream));
        self.groups.insert(id, group);
    }
}

impl MlsGroupState {
    /// Returns whether a device of this user is a member.
    pub(super) fn has_user(&self, user: &str) -> bool {
        let next = self.members.range(name_of(user, "")..).next();
        next.is_some_and(|(name, _)| user_of(name) == user)
    }

    /// Returns the devices that are no members. `None` if the group is old, or has other members.
    fn lacking(&self, devices: &Members, now: Duration) -> Option<Members> {
        let has_no_other = self.members.iter().all(|(name, key)| devices.get(name) == Some(key));
        // A time far in the future comes from a wrong clock.
        let is_recent = !self.made_at.is_zero() && now.abs_diff(self.made_at) <= GROUP_AGE_MAX;
        let lacking = devices.iter().filter(|(name, _)| !self.members.contains_key(*name));
        let lacking = lacking.map(|(name, key)| (name.clone(), key.clone()));
        (has_no_other && is_recent).then(|| lacking.collect())
    }
}

/// Returns the Welcome of an invitation that is too long for a message.
pub(super) fn long_welcome(invitation: &str) -> Option<Vec<u8>> {
    let (welcome, _) = invitation.split_once(' ')?;
    let is_long = invitation.len() > INVITATION_MAX;
    is_long.then(|| BASE64.decode(welcome.as_bytes()).ok()).flatten()
}

pub(super) fn user_of(name: &str) -> &str {
    name.split('/').next().unwrap_or(name)
}
