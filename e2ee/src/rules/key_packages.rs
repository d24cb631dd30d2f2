//! Key packages: public keys with which other devices invite this one while it is offline.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use data_encoding::{BASE64, HEXLOWER};
use serde::{Deserialize, Serialize};

use super::{FetchedPackages, KEPT, PackageKeys, Rules, identity};
use crate::keys::sha256;
use crate::mls::{
    CLOCK_TOLERANCE, Members, MlsError, PACKAGE_LIFETIME, Purpose, UniqueKey, Unusable,
    ValidPackage, new_package,
};

/// Number of single-use packages in an upload.
const SINGLE: usize = 8;
/// Number of remaining single-use packages below which a device uploads new ones.
const SINGLE_MIN: usize = 4;
/// Age at which the last-resort package and the long-lived one are replaced.
const LAST_RENEWED: Duration = Duration::from_secs(7 * 24 * 60 * 60);
/// Longest time for which the keys of an unused package wait until the log is read. A node can
/// withhold the end of the log.
const UNREAD_MAX: Duration = Duration::from_secs(90 * 24 * 60 * 60);

/// Key packages for `PUT /v1/devices/{device}/keys`, in Base64.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Upload {
    /// Packages that a node gives out once.
    pub single: Vec<String>,
    /// Package for times when all others are used.
    pub last: String,
    /// Package for times when all others have expired.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub long: Option<String>,
}

/// Key packages that the cluster has of this device, from `GET /v1/devices/{device}/keys`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
pub struct Supply {
    /// Number of single-use packages.
    pub single: usize,
    /// Whether the cluster has a last-resort package.
    pub last: bool,
    /// Whether the cluster has a long-lived package. `None` while it cannot store one.
    pub long: Option<bool>,
}

impl Rules {
    /// Like [`Rules::refill`], but never makes a long-lived package.
    ///
    /// # Errors
    /// The MLS library has failed.
    pub fn packages(
        &mut self,
        single: usize,
        last: bool,
        now: Duration,
    ) -> Result<Option<Upload>, MlsError> {
        self.refill(Supply { single, last, long: None }, now)
    }

    /// Returns key packages if the cluster needs new ones.
    ///
    /// Returns the same packages until [`Rules::uploaded`].
    ///
    /// # Errors
    /// The MLS library has failed.
    pub fn refill(&mut self, supply: Supply, now: Duration) -> Result<Option<Upload>, MlsError> {
        let Supply { single, last, long } = supply;
        let mut current = self.packages.values().filter(|keys| keys.unused_at.is_none());
        // A package from the future was made by a wrong clock.
        let recent = now.saturating_sub(LAST_RENEWED)..now + CLOCK_TOLERANCE;
        let is_recent = current.any(|keys| recent.contains(&keys.made_at));
        match &self.upload {
            Some(upload) if is_recent && upload.long.is_some() == long.is_some() => {
                return Ok(self.upload.clone());
            }
            None if is_recent && single >= SINGLE_MIN && last && long != Some(false) => {
                return Ok(None);
            }
            _ => {}
        }
        for replaced in self.packages.values_mut().filter(|keys| keys.unused_at.is_none()) {
            replaced.unused_at = Some(now);
        }
        let single = (0..SINGLE).map(|_| self.add_package(Purpose::Single, now));
        let single = single.collect::<Result<_, _>>()?;
        let last = self.add_package(Purpose::Last, now)?;
        let long = long.map(|_| self.add_package(Purpose::Long, now)).transpose()?;
        self.upload = Some(Upload { single, last, long });
        Ok(self.upload.clone())
    }

    /// Takes the `digests` of the packages that the nodes have. Returns false if this device lacks the
    /// keys of one. Then pass a supply without packages to [`Rules::refill`].
    ///
    /// The keys can be an old copy, whose message keys are used. So the next messages begin new groups.
    pub fn check_published(&mut self, digests: &[String]) -> bool {
        let has = |digest: &String| self.packages.values().any(|keys| keys.digest == *digest);
        let has_all = digests.iter().all(has);
        if !has_all {
            self.groups.values_mut().for_each(|group| group.made_at = Duration::ZERO);
        }
        has_all
    }

    /// Records that a node has stored the key packages.
    pub fn uploaded(&mut self) {
        self.upload = None;
    }

    /// Takes key packages of a user: devices with their packages in Base64. Of several packages of a
    /// device, the first usable one counts. So pass a long-lived package after the other one.
    pub fn learn_packages(&mut self, user: &str, packages: &[(String, String)], now: Duration) {
        let mut fetched =
            FetchedPackages { packages: Vec::new(), unusable: BTreeMap::new(), at: now };
        for (device, package) in packages {
            let name = super::name_of(user, device);
            let bytes = BASE64.decode(package.as_bytes()).map_err(|_| Unusable::Invalid);
            match bytes.and_then(|bytes| ValidPackage::parse(&bytes, now)) {
                Ok(valid) if valid.name == name => fetched.packages.push(valid),
                Ok(_) | Err(Unusable::Invalid) => {}
                Err(clock) => drop(fetched.unusable.insert(name, clock)),
            }
        }
        self.fetched.insert(user.to_owned(), fetched);
    }

    /// Returns a fetched package for each of these devices that has a usable one, by `USER/DEVICE`.
    ///
    /// A member can copy a public key of another one, and nothing shows its owner. So both devices
    /// fall back on their next package.
    pub(super) fn choose_packages(&self, devices: &Members) -> BTreeMap<String, ValidPackage> {
        let me = self.identity_name();
        let mut offers: BTreeMap<&str, VecDeque<&ValidPackage>> = BTreeMap::new();
        for package in self.fetched.values().flat_map(|fetched| &fetched.packages) {
            if package.name != me && devices.get(&package.name) == Some(&package.key) {
                offers.entry(&package.name).or_default().push_back(package);
            }
        }
        loop {
            let first: Vec<_> =
                offers.values().filter_map(|offer| offer.front().copied()).collect();
            let mut uses: BTreeMap<&UniqueKey, usize> = BTreeMap::new();
            for key in first.iter().flat_map(|package| &package.unique_keys) {
                *uses.entry(key).or_default() += 1;
            }
            if uses.values().all(|count| *count == 1) {
                return first.into_iter().map(|one| (one.name.clone(), one.clone())).collect();
            }
            for offer in offers.values_mut() {
                offer.pop_front_if(|package| package.unique_keys.iter().any(|key| uses[key] > 1));
            }
        }
    }

    /// Creates a key package, and keeps its private keys. Returns its public part in Base64.
    fn add_package(&mut self, purpose: Purpose, now: Duration) -> Result<String, MlsError> {
        let package = new_package(identity(&self.identity_name(), &self.key), purpose, now)?;
        let last_resort = purpose != Purpose::Single;
        let unused_at = (!last_resort).then_some(now + PACKAGE_LIFETIME);
        let (secrets, digest) = (package.secrets, HEXLOWER.encode(&sha256(&package.public)));
        let keys = PackageKeys { secrets, digest, last_resort, made_at: now, unused_at };
        self.packages.insert(package.reference, keys);
        Ok(BASE64.encode(&package.public))
    }

    /// Deletes private keys that no invitation can need. An unread log can have such an invitation.
    pub(super) fn delete_old_packages(&mut self, now: Duration) {
        let read_until = self.read_until(now);
        let is_old = |unused_at: Duration| {
            read_until.saturating_sub(unused_at) > KEPT
                || now.saturating_sub(unused_at) > UNREAD_MAX
        };
        self.packages.retain(|_, keys| !keys.unused_at.is_some_and(is_old));
    }
}
