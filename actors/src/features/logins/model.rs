//! Access: decides which tokens of a user are valid.
//!
//! Each revocation has a number, and a token carries the number of the last one before its login.
//! The order of a login and a revocation is therefore known without comparing clocks. Tokens from
//! other programs carry no such number. For them, the time of the login decides.

use std::collections::VecDeque;

use serde::{Deserialize, Serialize};

use crate::ids::{DeviceId, Timestamp};
use crate::message::Refusal;

/// Maximum number of removed devices that a mailbox remembers. A further one ends all logins that
/// are older than the older half, except those of devices.
const REMOVED_MAX: usize = 128;
/// Maximum number of ended logins that a mailbox remembers, with the same rule. A program that logs
/// in and out each hour reaches it after six weeks, when most tokens of that time have ended.
const ENDED_MAX: usize = 1_024;
/// Maximum number of logins that a mailbox remembers for each device.
const LOGINS_MAX: usize = 4;
/// Numbers of revocations that a restore skips at least.
const SKIPPED_BY_RESTORE: u32 = 1 << 16;
/// Beginning of 2026. The seconds since then fit into the number of revocations for a century.
const RESTORES_SINCE: Timestamp = Timestamp(1_767_225_600_000);
/// Maximum length of a device's label in bytes.
pub const LABEL_BYTES_MAX: usize = 64;

/// Id of a login. All tokens that were renewed after one login have the same.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct LoginId(pub u64);

/// Facts about a valid token that decide whether it was revoked.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Grant {
    /// Login from which the token comes.
    pub login: LoginId,
    /// Number of the user's revocations before the login. `None` for tokens of other programs and
    /// for those that an operator made.
    pub revocations: Option<u32>,
    /// Time of the login, in whole seconds.
    pub since: Timestamp,
    /// The only device that may use the token. `None` for any device.
    pub device: Option<DeviceId>,
    /// Name of the device for people, such as "Firefox on Linux".
    pub label: Option<Box<str>>,
}

/// Revocation of tokens, and the operator's lock of an account.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Revocation {
    /// Revoke all tokens of one login.
    Login(LoginId),
    /// Revoke all tokens, except those of one login if it is given.
    All {
        /// Login that stays valid.
        except: Option<LoginId>,
    },
    /// Revoke all tokens, and refuse new ones until `Unlock`.
    Lock,
    /// Permit new logins again.
    Unlock,
}

/// Login that a device uses.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct DeviceLogin {
    device: DeviceId,
    login: LoginId,
    label: Option<Box<str>>,
}

/// A device that the user has removed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct RemovedDevice {
    device: DeviceId,
    revocation: u32,
    at: Timestamp,
}

/// Logins of a user, and the tokens that were revoked. Part of the user's mailbox.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Access {
    /// Number of revocations.
    revocations: u32,
    /// Logins before this revocation have ended, except `kept`.
    all_before: u32,
    /// Time of that revocation.
    ended_at: Timestamp,
    kept: Vec<LoginId>,
    /// Logins that have ended, each with the number of its revocation.
    ended: VecDeque<(LoginId, u32)>,
    removed: VecDeque<RemovedDevice>,
    /// Logins that the devices use. Of several logins of a device, the newest is the last.
    used: Vec<DeviceLogin>,
    locked: bool,
}

impl Access {
    /// Creates the state of a user without logins.
    #[must_use]
    pub const fn new() -> Self {
        Self {
            revocations: 0,
            all_before: 0,
            ended_at: Timestamp(0),
            kept: Vec::new(),
            ended: VecDeque::new(),
            removed: VecDeque::new(),
            used: Vec::new(),
            locked: false,
        }
    }

    /// Returns the number of revocations. New tokens carry it.
    #[must_use]
    pub const fn revocations(&self) -> u32 {
        self.revocations
    }

    /// Returns whether an operator has locked the account.
    #[must_use]
    pub const fn is_locked(&self) -> bool {
        self.locked
    }

    /// Returns the number of the revocation that has last ended all logins.
    #[must_use]
    pub const fn ended_before(&self) -> u32 {
        self.all_before
    }

    /// Returns whether a device was removed since there were this many revocations.
    #[must_use]
    pub(crate) fn has_removed_since(&self, device: &DeviceId, revocations: u32) -> bool {
        self.removed.iter().any(|it| it.device == *device && revocations < it.revocation)
    }

    /// Returns the label of a device.
    #[must_use]
    pub fn label(&self, device: &DeviceId) -> Option<&str> {
        self.newest_of(device)?.label.as_deref()
    }

    fn newest_of(&self, device: &DeviceId) -> Option<&DeviceLogin> {
        self.used.iter().rev().find(|used| used.device == *device)
    }

    /// Returns the device that last used a login.
    #[must_use]
    pub fn device_of(&self, login: LoginId) -> Option<&DeviceId> {
        self.used.iter().rev().find(|used| used.login == login).map(|used| &used.device)
    }

    /// Checks whether a token may be used, on this device if one is given.
    pub fn check(&self, grant: &Grant, device: Option<&DeviceId>) -> Result<(), Refusal> {
        if self.locked {
            return Err(Refusal::Locked);
        }
        let bound = grant.device.as_ref();
        if device.is_some_and(|device| bound.is_some_and(|bound| bound != device)) {
            return Err(Refusal::OtherDevice);
        }
        let is_before = |revocation: u32, at: Timestamp| match grant.revocations {
            Some(seen) => seen < revocation,
            None => revocation > 0 && grant.since <= at,
        };
        let device = device.or(bound);
        let is_revoked = is_before(self.all_before, self.ended_at)
            && !self.kept.contains(&grant.login)
            || self.has_ended(grant.login)
            || self.removed.iter().any(|removed| {
                Some(&removed.device) == device && is_before(removed.revocation, removed.at)
            });
        if is_revoked { Err(Refusal::Revoked) } else { Ok(()) }
    }

    /// Returns whether a device is known to use a token.
    #[must_use]
    pub fn knows(&self, device: &DeviceId, grant: &Grant) -> bool {
        self.newest_of(device).is_some_and(|used| used.login == grant.login)
    }

    /// Returns whether the login that a device uses is valid.
    #[must_use]
    pub fn has_login(&self, device: &DeviceId) -> bool {
        self.newest_of(device).is_some_and(|used| self.is_valid(used.login))
    }

    /// Returns whether the user has removed a device.
    #[must_use]
    pub(crate) fn has_removed(&self, device: &DeviceId) -> bool {
        self.removed.iter().any(|removed| removed.device == *device)
    }

    /// Returns whether the user has removed a device that has not logged in again.
    #[must_use]
    pub fn lacks(&self, device: &DeviceId) -> bool {
        self.has_removed(device) && self.newest_of(device).is_none()
    }

    /// Returns the approximate memory size in bytes.
    #[must_use]
    pub fn weight(&self) -> usize {
        size_of::<Self>()
            + self.used.capacity() * size_of::<DeviceLogin>()
            + self.ended.len() * size_of::<(LoginId, u32)>()
            + self.removed.len() * size_of::<RemovedDevice>()
    }

    /// Records that a device uses a token.
    pub fn connected(&mut self, device: &DeviceId, grant: &Grant) {
        let login = grant.login;
        let label = grant.label.clone().or_else(|| self.label(device).map(Into::into));
        let mut used = std::mem::take(&mut self.used);
        // The removal of the device must also end its earlier logins, whose tokens it may still
        // have.
        used.retain(|used| {
            used.device != *device || used.login != login && self.is_valid(used.login)
        });
        let earlier = used.iter().filter(|used| used.device == *device).count();
        if earlier >= LOGINS_MAX
            && let Some(oldest) = used.iter().position(|used| used.device == *device)
        {
            used.remove(oldest);
        }
        // Most users have one device. Each replica stores this list.
        used.reserve_exact(1);
        used.push(DeviceLogin { device: device.clone(), login, label });
        self.used = used;
    }

    /// Applies a revocation.
    pub fn revoke(&mut self, revocation: Revocation, now: Timestamp) {
        match revocation {
            Revocation::Login(login) => self.end_login(login, now),
            Revocation::All { except } => self.end_all(except, now),
            Revocation::Lock => {
                self.end_all(None, now);
                self.locked = true;
            }
            Revocation::Unlock => self.locked = false,
        }
    }

    /// Ends all logins, and keeps the removals of devices in force for spare keys.
    pub(crate) fn close(&mut self, now: Timestamp) {
        let removed = std::mem::take(&mut self.removed);
        self.end_all(None, now);
        self.removed = removed;
    }

    /// Revokes the tokens that only a removed device may use, and ends the use of all others on
    /// this device. A login that only this device has used ends, unless it is `by`, the login of
    /// the request.
    pub fn remove(&mut self, device: DeviceId, by: Option<LoginId>, now: Timestamp) {
        let logins: Vec<LoginId> =
            self.used.extract_if(.., |used| used.device == device).map(|used| used.login).collect();
        for login in logins {
            let is_shared = self.used.iter().any(|used| used.login == login);
            if Some(login) != by && !is_shared && self.is_valid(login) {
                self.end_login(login, now);
            }
        }
        self.revocations += 1;
        self.removed.retain(|known| known.device != device);
        self.removed.push_back(RemovedDevice { device, revocation: self.revocations, at: now });
        self.forget_oldest(now);
    }

    /// Skips the numbers of the revocations that a restore has lost. Tokens carry these numbers,
    /// and would otherwise seem to be newer than the next revocations. The time of the restore
    /// makes the number higher than after any earlier restore of the same backup.
    pub(crate) fn skip_lost(&mut self, restored: Timestamp) {
        let seconds = u32::try_from(restored.since(RESTORES_SINCE).as_secs()).unwrap_or_default();
        self.revocations = self.revocations.saturating_add(SKIPPED_BY_RESTORE).max(seconds);
    }

    /// Forgets the login of a device that was silent for too long. Its tokens stay valid.
    pub fn forget(&mut self, device: &DeviceId) {
        self.used.retain(|used| used.device != *device);
    }

    /// Returns whether the login of a device has not ended.
    fn is_valid(&self, login: LoginId) -> bool {
        login != LoginId::default() && !self.has_ended(login)
    }

    fn has_ended(&self, login: LoginId) -> bool {
        self.ended.iter().any(|(ended, _)| *ended == login)
    }

    fn end_login(&mut self, login: LoginId, now: Timestamp) {
        self.revocations += 1;
        self.kept.retain(|kept| *kept != login);
        if !self.has_ended(login) {
            self.ended.push_back((login, self.revocations));
        }
        self.forget_oldest(now);
    }

    fn end_all(&mut self, except: Option<LoginId>, now: Timestamp) {
        self.kept = except.into_iter().filter(|login| !self.has_ended(*login)).collect();
        self.revocations += 1;
        (self.all_before, self.ended_at) = (self.revocations, now);
        // `forget_oldest` keeps the logins of devices, but not those that end here.
        for used in &mut self.used {
            if !self.kept.contains(&used.login) {
                used.login = LoginId::default();
            }
        }
        self.ended.clear();
        // The login that stays can be older than the removal of a device.
        if self.kept.is_empty() {
            self.removed.clear();
        }
    }

    /// Limits the size of the lists. Ends all logins that are older than the newer half of the
    /// revocations, except those of the user's devices.
    fn forget_oldest(&mut self, now: Timestamp) {
        let most = match (self.removed.len() > REMOVED_MAX, self.ended.len() > ENDED_MAX) {
            (true, _) => REMOVED_MAX,
            (false, true) => ENDED_MAX,
            (false, false) => return,
        };
        let newer = u32::try_from(most / 2).unwrap_or(u32::MAX);
        let mut kept: Vec<LoginId> = self.used.iter().map(|used| used.login).collect();
        kept.retain(|login| self.is_valid(*login));
        self.kept = kept;
        (self.all_before, self.ended_at) = (self.revocations.saturating_sub(newer), now);
        let before = self.all_before;
        self.ended.retain(|(_, revocation)| *revocation >= before);
        self.removed.retain(|removed| removed.revocation >= before);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn device(name: &str) -> DeviceId {
        DeviceId::parse(name).unwrap()
    }

    /// Returns a login that begins at this moment.
    fn login(access: &Access, id: u64) -> Grant {
        Grant {
            login: LoginId(id),
            revocations: Some(access.revocations()),
            since: Timestamp(0),
            device: None,
            label: None,
        }
    }

    fn bound(access: &Access, id: u64, name: &str) -> Grant {
        Grant { device: Some(device(name)), ..login(access, id) }
    }

    /// Returns the token of another program, issued at this time.
    fn foreign(id: u64, since: u64) -> Grant {
        let (login, since) = (LoginId(id), Timestamp(since));
        Grant { login, since, revocations: None, device: None, label: None }
    }

    const REVOKED: Result<(), Refusal> = Err(Refusal::Revoked);

    #[test]
    fn a_login_after_the_backup_is_valid_and_can_be_revoked_after_the_restore() {
        let (mut restored, mut lost) = (Access::new(), Access::new());
        (1..=3).for_each(|id| lost.revoke(Revocation::Login(LoginId(id)), Timestamp(id)));
        let grant = login(&lost, 4);
        restored.skip_lost(Timestamp(0));
        assert_eq!(restored.check(&grant, None), Ok(()));
        restored.revoke(Revocation::All { except: None }, Timestamp(5));
        assert_eq!(restored.check(&grant, None), REVOKED);
        assert_eq!(restored.check(&login(&restored, 5), None), Ok(()));
    }

    #[test]
    fn a_login_after_one_restore_can_be_revoked_after_the_next() {
        let (mut first, mut second) = (Access::new(), Access::new());
        let day = |days: u64| Timestamp(RESTORES_SINCE.0 + days * 86_400_000);
        first.skip_lost(day(10));
        first.revoke(Revocation::All { except: None }, day(10));
        second.skip_lost(day(11));
        second.revoke(Revocation::All { except: None }, day(11));
        assert_eq!(second.check(&login(&first, 1), None), REVOKED);
    }

    #[test]
    fn a_logout_ends_one_login_or_all() {
        let mut access = Access::default();
        let (phone, laptop) = (login(&access, 1), login(&access, 2));
        access.revoke(Revocation::Login(LoginId(1)), Timestamp(5));
        assert_eq!((access.check(&phone, None), access.check(&laptop, None)), (REVOKED, Ok(())));
        access.revoke(Revocation::All { except: Some(LoginId(1)) }, Timestamp(6));
        assert_eq!(access.check(&phone, None), REVOKED, "an ended login cannot be kept");
        assert_eq!(access.check(&laptop, None), REVOKED);
        let (kept, other) = (login(&access, 3), login(&access, 4));
        access.revoke(Revocation::All { except: Some(LoginId(3)) }, Timestamp(7));
        assert_eq!((access.check(&kept, None), access.check(&other, None)), (Ok(()), REVOKED));
        access.revoke(Revocation::All { except: None }, Timestamp(8));
        assert_eq!(access.check(&kept, None), REVOKED);
        assert_eq!(access.check(&login(&access, 5), None), Ok(()));
    }

    #[test]
    fn a_lock_refuses_new_logins_too() {
        let mut access = Access::default();
        let old = login(&access, 1);
        access.revoke(Revocation::Lock, Timestamp(5));
        assert_eq!(access.check(&login(&access, 2), None), Err(Refusal::Locked));
        access.revoke(Revocation::Unlock, Timestamp(6));
        assert_eq!(access.check(&old, None), REVOKED);
        assert_eq!(access.check(&login(&access, 3), None), Ok(()));
    }

    #[test]
    fn the_time_decides_about_tokens_of_other_programs() {
        let mut access = Access::default();
        assert_eq!(access.check(&foreign(1, 0), None), Ok(()));
        access.revoke(Revocation::All { except: Some(LoginId(2)) }, Timestamp(5_400));
        assert_eq!(access.check(&foreign(1, 5_000), None), REVOKED);
        assert_eq!(access.check(&foreign(2, 5_000), None), Ok(()));
        assert_eq!(access.check(&foreign(3, 6_000), None), Ok(()));
    }

    #[test]
    fn a_removed_device_needs_a_new_login() {
        let mut access = Access::default();
        let (phone, shared, laptop) =
            (bound(&access, 1, "phone"), login(&access, 2), login(&access, 3));
        assert_eq!(access.check(&phone, Some(&device("laptop"))), Err(Refusal::OtherDevice));
        for (name, grant) in [("phone", &phone), ("tv", &shared), ("pc", &shared), ("old", &laptop)]
        {
            assert_eq!(access.check(grant, Some(&device(name))), Ok(()));
            access.connected(&device(name), grant);
        }
        for name in ["phone", "tv", "old"] {
            access.remove(device(name), Some(LoginId(3)), Timestamp(5));
        }
        assert_eq!(access.check(&phone, None), REVOKED, "only the phone could use this token");
        assert_eq!(access.check(&shared, Some(&device("tv"))), REVOKED);
        assert_eq!(access.check(&shared, Some(&device("pc"))), Ok(()), "another device uses it");
        assert_eq!(access.check(&laptop, None), Ok(()), "the request used this login");
        assert_eq!(access.check(&laptop, Some(&device("old"))), REVOKED);
        access.remove(device("pc"), None, Timestamp(6));
        assert_eq!(access.check(&shared, None), REVOKED, "only the removed device used this login");
        let again = bound(&access, 4, "phone");
        assert_eq!(access.check(&again, Some(&device("phone"))), Ok(()));
    }

    #[test]
    fn a_removed_device_loses_its_earlier_logins_too() {
        let mut access = Access::default();
        let logins: Vec<Grant> = (1..=5).map(|id| login(&access, id)).collect();
        for grant in &logins[..3] {
            access.connected(&device("phone"), grant);
        }
        access.connected(&device("laptop"), &logins[1]);
        access.connected(&device("laptop"), &logins[3]);
        access.remove(device("phone"), None, Timestamp(5));
        let valid: Vec<bool> =
            logins.iter().map(|grant| access.check(grant, None).is_ok()).collect();
        assert_eq!(valid, [false, true, false, true, true], "the laptop uses the second, too");
        for id in 10..100 {
            access.connected(&device("laptop"), &login(&access, id));
        }
        assert_eq!(access.used.len(), LOGINS_MAX);
    }

    #[test]
    fn many_revocations_take_little_memory_and_stay_in_force() {
        let mut access = Access::default();
        let (phone, forgotten) = (login(&access, 1), login(&access, 2));
        access.connected(&device("phone"), &phone);
        let mut ended = Vec::new();
        for id in 10..1_000 {
            let grant = login(&access, id);
            access.revoke(Revocation::Login(LoginId(id)), Timestamp(id));
            ended.push(grant);
            access.remove(device(&format!("d{id}")), None, Timestamp(id));
            assert!(access.ended.len() <= ENDED_MAX && access.removed.len() <= REMOVED_MAX);
        }
        assert!(ended.iter().all(|grant| access.check(grant, None) == REVOKED));
        assert_eq!(access.check(&phone, Some(&device("phone"))), Ok(()));
        assert_eq!(access.check(&forgotten, None), REVOKED);
        assert_eq!(access.check(&login(&access, 5_000), None), Ok(()));
        access.revoke(Revocation::All { except: None }, Timestamp(2_000));
        for id in 2_000..4_000 {
            access.revoke(Revocation::Login(LoginId(id)), Timestamp(id));
        }
        assert_eq!(access.check(&phone, None), REVOKED, "it does not come back");
    }

    #[test]
    fn a_program_that_logs_in_and_out_each_hour_ends_no_other_login() {
        let mut access = Access::default();
        let other = foreign(1, 5_000);
        for hour in 0..30 * 24 {
            access.revoke(Revocation::Login(LoginId(10 + hour)), Timestamp(10_000 + hour));
        }
        assert_eq!(access.check(&other, None), Ok(()));
    }

    #[test]
    fn a_label_stays_until_another_is_given() {
        let mut access = Access::default();
        let grant = Grant { label: Some("Firefox".into()), ..login(&access, 1) };
        access.connected(&device("pc"), &grant);
        access.connected(&device("pc"), &login(&access, 2));
        assert_eq!(access.label(&device("pc")), Some("Firefox"));
        assert_eq!(access.device_of(LoginId(2)), Some(&device("pc")));
        access.forget(&device("pc"));
        assert_eq!(access.label(&device("pc")), None);
    }
}
