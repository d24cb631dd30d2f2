//! Key directory: the device chain of a user and the key packages of the devices.
//!
//! It has a mailbox of its own (`UserId::of_keys`), so that the mailbox for messages stays small
//! and the keys leave memory while nobody needs them. A device stays in the chain, with its
//! packages, however long it is away.

mod ended;
pub mod model;
pub mod provisional;
pub(crate) mod recovery;

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use serde::{Deserialize, Serialize};

use super::change::Change;
use super::devices::DEVICES_MAX;
use super::request::{Failure, Planned, View, propose};
use super::{Applied, Events, Feature, Features, Now, Policy};
use crate::features::request::{propose_then, reply, requests};
use crate::ids::{DeviceId, Timestamp, UserId};
use crate::lazy_box::Empty;
use crate::message::Refusal;
use crate::message::bots::BotAccess;
use crate::message::keys::{
    Call, ChainEntry, Chains, ENTRIES_MAX, FORMAT, Formats, Package, Packages,
};
use crate::message::recovery::{SPARES_MAX, is_spare};
use crate::migration;
use ended::EndedChains;
use provisional::Provisional;
use recovery::Recovery;

/// Number of requests whose packages are kept, in case they are repeated.
const TAKEN_MAX: usize = 16;
/// Single-use packages of an upload that each account can take, as long as some are left.
const SHARE: usize = 2;
/// Single-use packages that an account beyond its share leaves to others. Clients upload new ones
/// at this number, so a device with a single contact does, too.
const RESERVE: usize = 3;

/// Devices, each with a key package, and with its long-lived package if it has one.
pub type TakenPackages = Vec<(DeviceId, Package, Option<Package>)>;

requests! {
    /// Gets the entries of the device chain.
    GetChain {} -> Vec<Box<str>>, to Keys,
        |view| reply(view.account()?.keys.chain.clone());

    /// Gets the present chain and the ended ones, also of an erased account.
    GetChains {} -> Chains, to Keys, |view| {
        let keys = &view.known()?.keys;
        reply(Chains { present: keys.chain.clone(), ended: keys.ended.entries() })
    };

    /// Gets the SHA-256 of each key package of a device, in hexadecimal digits.
    GetDigests { device: DeviceId } -> Vec<String>, to Keys,
        |view| reply(view.account()?.keys.digests(&device));

    /// Appends an entry to the device chain.
    AppendToChain { entry: Box<str> } -> (), to Keys,
        |view| change(Call::Append(entry), view);

    /// Replaces the key packages of a device, as [`Call::Replace`] describes.
    ReplacePackages { device: DeviceId, single: Vec<Package>, last: Package } -> (),
        to Keys, |view| change(Call::Replace { device, single, last }, view);

    /// Replaces the key packages of a device, and stores a long-lived one.
    ReplaceWithLong { device: DeviceId, single: Vec<Package>, last: Package, long: Package } -> (),
        to Keys,
        |view| change(Call::ReplaceWithLong { device, single, last, long }, view);

    /// Replaces the key packages of a device, and stores its format.
    ReplaceWithFormat {
        device: DeviceId, single: Vec<Package>, last: Package, long: Option<Package>, format: u8
    } -> (), to Keys,
        |view| change(Call::ReplaceWithFormat { device, single, last, long, format }, view);

    /// Gets the formats of the uploads. They are empty for a user without keys.
    GetFormats {} -> Formats, to Keys, |view| {
        let formats = |all: &Features| Some(all.keys.formats_of(&all.owner.user_of_keys()?));
        reply(view.features.and_then(formats).unwrap_or_default())
    };

    /// Gets the number of a device's single-use packages, and whether it has a long-lived one. The
    /// number is `None` without any packages.
    CountPackages { device: DeviceId } -> (Option<usize>, bool), to Keys, |view| {
        let keys = &view.account()?.keys;
        reply((keys.left(&device), keys.long(&device).is_some()))
    };

    /// Takes one package of each device, as [`Call::Take`] describes.
    TakePackages { request: u128, except: Option<DeviceId> } -> TakenPackages,
        to Keys, |view| {
        let change = Change::Keys { call: Call::Take { request, except }, epoch: view.epoch };
        propose_then(change, move |view| taken(request, view))
    };

    /// Takes packages within the share of the account `by`, as [`Call::TakeShare`] describes.
    TakeShare { request: u128, except: Option<DeviceId>, by: Option<UserId> } -> TakenPackages,
        to Keys, |view| {
        let call = Call::TakeShare { request, except: except.clone(), by };
        propose_then(Change::Keys { call, epoch: view.epoch }, move |view| {
            let Features { owner, keys, .. } = view.any()?;
            let user = owner.user_of_keys().ok_or(Refusal::NotFound)?;
            let reusable = || keys.reusable(&user, except.as_ref());
            Ok(keys.with_long(keys.taken(request).cloned().unwrap_or_else(reusable)))
        })
    };

    /// Gets the packages that a request has taken.
    GetTaken { request: u128 } -> TakenPackages, to Keys,
        |view| reply(taken(request, view)?);
}

/// Device chain and key packages of a user.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeyDirectory {
    chain: Vec<Box<str>>,
    packages: BTreeMap<DeviceId, PackageStock>,
    /// Packages of the last requests, by their random number.
    taken: VecDeque<(u128, Packages)>,
    /// Further data of the devices in `packages`. A checkpoint has them in a part of
    /// their own.
    #[serde(skip)]
    pub(crate) extras: BTreeMap<DeviceId, StockExtras>,
    /// Spare keys and backup. In a further part of a checkpoint.
    #[serde(skip)]
    pub(crate) recovery: Recovery,
    /// Steps of older tokens. In a further part of a checkpoint.
    #[serde(skip)]
    pub(crate) provisional: Provisional,
    /// Formats that the devices in `packages` have named. In a further part.
    #[serde(skip)]
    pub(crate) formats: BTreeMap<DeviceId, u8>,
    /// Earlier chains. In a further part.
    #[serde(skip)]
    pub(crate) ended: EndedChains,
}

/// Further data about the last upload of a device.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct StockExtras {
    /// Long-lived package.
    long: Option<Package>,
    /// Hash of the account's name for each single-use package that was taken.
    takers: Vec<u64>,
}

/// Packages of a device that nobody has taken.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
struct PackageStock {
    /// Hash of all packages in the last upload.
    upload: u64,
    single: VecDeque<Package>,
    last: Package,
}

impl Empty for KeyDirectory {
    const EMPTY: &'static Self = &Self {
        chain: Vec::new(),
        packages: BTreeMap::new(),
        taken: VecDeque::new(),
        extras: BTreeMap::new(),
        recovery: Recovery::new(),
        provisional: Provisional::new(),
        formats: BTreeMap::new(),
        ended: EndedChains::new(),
    };

    fn is_unused(&self) -> bool {
        self == Self::EMPTY
    }
}

impl KeyDirectory {
    /// Returns the entries of the device chain.
    #[must_use]
    pub fn chain(&self) -> &[Box<str>] {
        &self.chain
    }

    /// Returns the number of single-use packages of a device. `None` if it has no packages.
    #[must_use]
    pub fn left(&self, device: &DeviceId) -> Option<usize> {
        self.packages.get(device).map(|available| available.single.len())
    }

    /// Returns the long-lived package of a device.
    #[must_use]
    pub fn long(&self, device: &DeviceId) -> Option<&Package> {
        self.extras.get(device)?.long.as_ref()
    }

    /// Returns the packages that a request has taken, unless it was long ago.
    #[must_use]
    pub fn taken(&self, request: u128) -> Option<&Packages> {
        self.taken.iter().find(|(known, _)| *known == request).map(|(_, packages)| packages)
    }

    /// Returns the last-resort package of each device in the chain.
    #[must_use]
    pub(crate) fn reusable(&self, user: &UserId, except: Option<&DeviceId>) -> Packages {
        let devices = self.devices(user).into_iter().filter(|device| Some(device) != except);
        let last = |device| self.packages.get(&device).map(|stock| (device, stock.last.clone()));
        devices.filter_map(last).collect()
    }

    fn digests(&self, device: &DeviceId) -> Vec<String> {
        let stock = self.packages.get(device).into_iter();
        let packages = stock.flat_map(|stock| stock.single.iter().chain([&stock.last]));
        packages.chain(self.long(device)).map(|package| model::hash_bytes(package)).collect()
    }

    fn formats_of(&self, user: &UserId) -> Formats {
        let first = self.chain.first().and_then(|entry| ChainEntry::parse(user, entry).ok());
        let is_writer = first.is_some_and(|entry| BotAccess::Write.fits(&entry.device));
        let is_old = |device: &DeviceId| {
            self.packages.contains_key(device) && self.formats.get(device) < Some(&FORMAT)
        };
        let is_outdated = !is_writer && self.devices(user).iter().any(is_old);
        Formats { named: self.formats.clone(), is_outdated }
    }

    /// Adds the long-lived package of each device that has one.
    fn with_long(&self, taken: Packages) -> TakenPackages {
        let add = |(device, package): (DeviceId, Package)| {
            let long = self.long(&device).cloned();
            (device, package, long)
        };
        taken.into_iter().map(add).collect()
    }

    /// Returns the devices that the chain has added and not removed.
    fn devices(&self, user: &UserId) -> BTreeSet<DeviceId> {
        let mut devices = BTreeSet::new();
        for entry in self.chain.iter().filter_map(|entry| ChainEntry::parse(user, entry).ok()) {
            if entry.adds {
                devices.insert(entry.device);
            } else {
                devices.remove(&entry.device);
            }
        }
        devices
    }

    fn change(&mut self, user: &UserId, call: Call, now: Now) -> Result<(), Refusal> {
        let mut result = Ok(());
        match call {
            Call::Append(entry) => result = self.append(user, entry, now),
            Call::Recovery(call) => result = self.change_recovery(user, *call, now),
            Call::Provisional(call) => result = self.change_provisional(user, *call, now),
            Call::Replace { device, single, last } => {
                // The device deletes the private keys of all packages that it has replaced.
                self.extras.entry(device.clone()).and_modify(|extras| extras.long = None);
                self.replace(user, device, single, last);
            }
            Call::ReplaceWithLong { device, single, last, long } => {
                self.extras.entry(device.clone()).or_default().long = Some(long);
                self.replace(user, device, single, last);
            }
            Call::ReplaceWithFormat { device, single, last, long, format } => {
                self.extras.entry(device.clone()).or_default().long = long;
                self.replace(user, device.clone(), single, last);
                self.formats.insert(device, format);
            }
            Call::Take { request, except } => {
                if self.taken(request).is_none() {
                    self.take(user, request, except.as_ref());
                }
            }
            Call::TakeShare { request, except, by } => {
                if let (Some(by), None) = (by, self.taken(request)) {
                    self.take_share(user, request, except.as_ref(), &by);
                }
            }
        }
        self.extras.retain(|device, _| self.packages.contains_key(device));
        self.formats.retain(|device, _| self.packages.contains_key(device));
        result
    }

    fn replace(&mut self, user: &UserId, device: DeviceId, single: Vec<Package>, last: Package) {
        self.formats.remove(&device);
        let upload = hash(&single, &last);
        if self.packages.get(&device).is_some_and(|known| known.upload == upload) {
            // A repeated request. Some of its packages may be taken already, and nobody else must
            // get them.
            return;
        }
        // A device can store its packages shortly before it is in the chain.
        if self.packages.len() >= 2 * DEVICES_MAX {
            let devices = self.devices(user);
            self.packages.retain(|device, _| devices.contains(device));
        }
        self.extras.entry(device.clone()).and_modify(|extras| extras.takers.clear());
        self.packages.insert(device, PackageStock { upload, single: single.into(), last });
    }

    fn append(&mut self, user: &UserId, entry: Box<str>, now: Now) -> Result<(), Refusal> {
        let newest = self.chain.last();
        if newest == Some(&entry) {
            // A repeated request.
            return Ok(());
        }
        let Ok(read) = ChainEntry::parse(user, &entry) else { return Err(Refusal::ChainMoved) };
        let is_next = read.number == self.chain.len() as u64 + 1;
        if !read.follows(newest.map(|newest| &**newest)) || !is_next && read.number != 1 {
            return Err(Refusal::ChainMoved);
        }
        let knows_spares = migration::knows_spare_keys(now.level);
        if !is_next {
            // The user has lost all devices, and begins anew.
            self.end_chain(now);
            let replaced = std::mem::take(&mut self.chain);
            self.provisional = Provisional::new();
            if knows_spares {
                self.recovery.replace_chain(user, replaced, now);
            }
            self.packages.retain(|device, _| *device == read.device);
        }
        let mut devices = self.devices(user);
        if read.adds {
            devices.insert(read.device.clone());
        } else {
            self.packages.remove(&read.device);
        }
        let spares = devices.iter().filter(|name| knows_spares && is_spare(name.as_str())).count();
        let has_too_many = devices.len() - spares > DEVICES_MAX || read.adds && spares > SPARES_MAX;
        if self.chain.len() >= ENTRIES_MAX || has_too_many {
            return Err(Refusal::ChainFull);
        }
        if !read.adds {
            self.recovery.remove_spare(&read.device);
            self.provisional.marks.remove_spare(&read.device);
        }
        self.chain.push(entry);
        Ok(())
    }

    fn take(&mut self, user: &UserId, request: u128, except: Option<&DeviceId>) {
        let mut packages = Packages::new();
        for device in self.devices(user) {
            if let Some(available) = self.packages.get_mut(&device)
                && Some(&device) != except
            {
                let package = available.single.pop_front();
                packages.push((device, package.unwrap_or_else(|| available.last.clone())));
            }
        }
        self.keep_taken(request, packages);
    }

    fn take_share(&mut self, user: &UserId, request: u128, except: Option<&DeviceId>, by: &UserId) {
        let mut packages = self.reusable(user, except);
        let mut has_single = false;
        for (device, package) in &mut packages {
            if let Some(single) = self.take_single(device, by) {
                (*package, has_single) = (single, true);
            }
        }
        // A flood of requests must not displace the answers for other accounts.
        if has_single {
            self.keep_taken(request, packages);
        }
    }

    /// Takes a single-use package, unless the rest is reserved for other accounts.
    fn take_single(&mut self, device: &DeviceId, by: &UserId) -> Option<Package> {
        let single = &mut self.packages.get_mut(device)?.single;
        let takers = &mut self.extras.entry(device.clone()).or_default().takers;
        let taker = xxhash_rust::xxh3::xxh3_64(by.as_str().as_bytes());
        let had = takers.iter().filter(|earlier| **earlier == taker).count();
        if had >= SHARE && single.len() <= RESERVE {
            return None;
        }
        let package = single.pop_front()?;
        takers.push(taker);
        Some(package)
    }

    fn keep_taken(&mut self, request: u128, packages: Packages) {
        if self.taken.len() >= TAKEN_MAX {
            self.taken.pop_front();
        }
        self.taken.push_back((request, packages));
    }
}

/// Returns a hash of the packages in an upload (XXH3, 64 bit).
fn hash(single: &[Package], last: &Package) -> u64 {
    let mut hash = xxhash_rust::xxh3::Xxh3::new();
    for package in single.iter().chain([last]) {
        hash.update(&(package.len() as u64).to_le_bytes());
        hash.update(package);
    }
    hash.digest()
}

impl Feature for KeyDirectory {
    type Call = Call;

    fn apply(all: &mut Features, call: Self::Call, now: Now, _: &mut dyn Events) -> Applied {
        let user = all.owner.user_of_keys().ok_or(Refusal::NotFound)?;
        all.keys.change(&user, call, now)
    }

    fn weight(&self) -> usize {
        const FIXED: usize = 64;
        let chain = self.chain.iter().map(|entry| FIXED + entry.len());
        let available = self.packages.values();
        let available =
            available.flat_map(|available| available.single.iter().chain([&available.last]));
        let taken =
            self.taken.iter().flat_map(|(_, packages)| packages).map(|(_, package)| package);
        let long = self.extras.values().filter_map(|extras| extras.long.as_ref());
        let takers = self.extras.values().map(|extras| size_of_val(extras.takers.as_slice()));
        let packages = available.chain(taken).chain(long);
        let parts = chain.chain(takers).chain(packages.map(|package| FIXED + package.len()));
        let older = self.recovery.weight() + self.provisional.weight() + self.ended.weight();
        parts.sum::<usize>() + older
    }

    fn due(&self, policy: Policy) -> Option<Timestamp> {
        [self.recovery.due(), self.provisional.due(), self.ended.due(policy)]
            .into_iter()
            .flatten()
            .min()
    }

    fn expire(&mut self, now: Now) {
        self.recovery.expire(now);
        self.provisional.expire(now);
        self.ended.expire(now);
    }

    /// Keeps the ended chains, because messages of the user stay with their recipients.
    fn erase(&mut self, _: u8) {
        *self = Self { ended: std::mem::take(&mut self.ended), ..Self::default() };
    }

    /// Removes the single-use packages, because some may have been used.
    fn renew(&mut self, _: Timestamp) {
        self.taken.clear();
        self.packages.values_mut().for_each(|available| available.single.clear());
    }
}

/// Proposes a change of a key directory.
fn change(call: Call, view: &View<'_>) -> Planned<()> {
    propose(Change::Keys { call, epoch: view.epoch })
}

/// Returns the packages that a request has taken.
fn taken(request: u128, view: &View<'_>) -> Result<TakenPackages, Failure> {
    let keys = &view.any()?.keys;
    Ok(keys.with_long(keys.taken(request).ok_or(Refusal::Unavailable)?.clone()))
}

#[cfg(test)]
mod tests {
    use std::ops::Range;

    use proptest::prelude::*;

    use super::*;
    use crate::ids::{Epoch, Timestamp};
    use crate::level::NEWEST;
    use crate::mailbox::checkpoint::{self, CheckpointIndex, Loader};
    use crate::mailbox::rules::Mailbox;
    use crate::message::keys::tests::entry;

    impl Mailbox {
        fn call_keys(&mut self, call: Call) -> Result<(), Refusal> {
            let (wall, policy) = (Timestamp(0), Policy::default());
            self.features.apply(
                Change::Keys { call, epoch: Epoch(1) },
                Now { level: NEWEST, wall, cautious: wall, policy, large: 2 },
                &mut Vec::new(),
            )
        }
    }

    fn device(name: &str) -> DeviceId {
        DeviceId::parse(name).unwrap()
    }

    fn package(name: &str) -> Package {
        name.as_bytes().into()
    }

    fn replace(name: &str, single: &[&str]) -> Call {
        let single = single.iter().map(|name| package(name)).collect();
        Call::Replace { device: device(name), single, last: package("last") }
    }

    fn replace_with_long(name: &str) -> Call {
        let (single, last, long) = (vec![package("a")], package("last"), package("long"));
        Call::ReplaceWithLong { device: device(name), single, last, long }
    }

    /// Returns a directory with these devices, and its newest entry.
    fn directory(devices: &[&str]) -> (Mailbox, Box<str>) {
        let mut mailbox = Mailbox::new(UserId::of_keys(&UserId::parse("bob").unwrap()), Epoch(1));
        let mut newest: Option<Box<str>> = None;
        for (n, name) in (1..).zip(devices) {
            let next = entry("bob", n, newest.as_deref(), &format!("add {name} ed25519:AAAA"));
            mailbox.call_keys(Call::Append(next.clone())).unwrap();
            newest = Some(next);
        }
        (mailbox, newest.unwrap())
    }

    fn take(mailbox: &mut Mailbox, request: u128, except: Option<&str>) -> Vec<(String, String)> {
        mailbox.call_keys(Call::Take { request, except: except.map(device) }).unwrap();
        let text = |package: &Package| String::from_utf8(package.to_vec()).unwrap();
        let taken = mailbox.keys().taken(request).unwrap().iter();
        taken.map(|(device, package)| (device.to_string(), text(package))).collect()
    }

    /// Returns the number of single-use packages that the phone has after these requests.
    fn take_shares(mailbox: &mut Mailbox, requests: Range<u128>, by: Option<&str>) -> usize {
        for request in requests {
            let by = by.map(|name| UserId::parse(name).unwrap());
            mailbox.call_keys(Call::TakeShare { request, except: None, by }).unwrap();
        }
        mailbox.keys().left(&device("phone")).unwrap()
    }

    #[test]
    fn an_account_leaves_packages_of_each_upload_to_others() {
        let (mut mailbox, _) = directory(&["phone"]);
        let upload = replace("phone", &["a", "b", "c", "d", "e", "f", "g", "h"]);
        mailbox.call_keys(upload.clone()).unwrap();
        assert_eq!(take_shares(&mut mailbox, 100..200, None), 8, "a blocked account");
        assert_eq!(take_shares(&mut mailbox, 0..1, Some("ann")), 7);
        assert_eq!(take_shares(&mut mailbox, 200..300, Some("eve")), RESERVE);
        assert_eq!(take_shares(&mut mailbox, 0..1, Some("ann")), RESERVE, "a repeated request");
        mailbox.call_keys(upload).unwrap();
        assert_eq!(take_shares(&mut mailbox, 300..400, Some("eve")), RESERVE, "a repeated upload");
        assert_eq!(take_shares(&mut mailbox, 1..2, Some("ann")), RESERVE - 1);
        mailbox.call_keys(replace("phone", &["x", "y", "z"])).unwrap();
        assert_eq!(take_shares(&mut mailbox, 400..500, Some("eve")), 3 - SHARE);
    }

    #[test]
    fn an_entry_must_follow_the_newest_one() {
        let (mut mailbox, newest) = directory(&["phone", "laptop"]);
        let append = |mailbox: &mut Mailbox, entry| mailbox.call_keys(Call::Append(entry));
        assert_eq!(append(&mut mailbox, newest.clone()), Ok(()), "a repeated request");
        let stale = entry("bob", 2, Some(&mailbox.keys().chain()[0]), "add tv ed25519:AAAA");
        assert_eq!(append(&mut mailbox, stale), Err(Refusal::ChainMoved));
        let gap = entry("bob", 4, Some(&newest), "add tv ed25519:AAAA");
        assert_eq!(append(&mut mailbox, gap), Err(Refusal::ChainMoved));
        assert_eq!(mailbox.keys().chain().len(), 2);

        let anew = entry("bob", 1, None, "add tv ed25519:AAAA");
        assert_eq!(append(&mut mailbox, anew), Err(Refusal::ChainMoved), "two first devices");
        mailbox.call_keys(replace("phone", &[])).unwrap();
        mailbox.call_keys(replace("tv", &[])).unwrap();
        let anew = entry("bob", 1, Some(&newest), "add tv ed25519:AAAA");
        assert_eq!(append(&mut mailbox, anew.clone()), Ok(()), "all devices were lost");
        assert_eq!(mailbox.keys().chain(), [anew]);
        assert_eq!(mailbox.keys().left(&device("phone")), None);
        assert_eq!(mailbox.keys().left(&device("tv")), Some(0), "stored before its entry");
    }

    #[test]
    fn only_packages_of_devices_in_the_chain_are_given_out() {
        let (mut mailbox, newest) = directory(&["phone", "laptop"]);
        mailbox.call_keys(replace("tv", &["a"])).unwrap();
        mailbox.call_keys(replace("phone", &["a", "b"])).unwrap();
        mailbox.call_keys(replace("laptop", &["c"])).unwrap();
        assert_eq!(mailbox.keys().left(&device("phone")), Some(2));
        let removal = entry("bob", 3, Some(&newest), "remove laptop");
        mailbox.call_keys(Call::Append(removal)).unwrap();
        assert_eq!(take(&mut mailbox, 1, None), [("phone".into(), "a".into())]);
        assert_eq!(mailbox.keys().left(&device("laptop")), None);
        for n in 0..100 {
            mailbox.call_keys(replace(&format!("d{n}"), &[])).unwrap();
        }
        assert!(mailbox.keys().packages.len() <= 2 * DEVICES_MAX);
        assert_eq!(mailbox.keys().left(&device("phone")), Some(1));
    }

    #[test]
    fn a_long_lived_package_stays_for_years_until_it_is_replaced_or_its_device_is_removed() {
        let (mut mailbox, newest) = directory(&["phone", "laptop"]);
        mailbox.call_keys(replace_with_long("phone")).unwrap();
        mailbox.call_keys(replace_with_long("laptop")).unwrap();
        let wall = Timestamp(u64::MAX / 2);
        let now = Now { level: NEWEST, wall, cautious: wall, policy: Policy::default(), large: 2 };
        mailbox.expire(now, &mut Vec::new());
        assert_eq!(take(&mut mailbox, 1, None).len(), 2);
        assert_eq!(mailbox.keys().long(&device("phone")), Some(&package("long")));

        mailbox.call_keys(replace("phone", &["b"])).unwrap();
        let removal = entry("bob", 3, Some(&newest), "remove laptop");
        mailbox.call_keys(Call::Append(removal)).unwrap();
        assert_eq!(["phone", "laptop"].map(|name| mailbox.keys().long(&device(name))), [None; 2]);
    }

    #[test]
    fn a_checkpoint_has_the_directory() {
        let (mut mailbox, _) = directory(&["phone", "laptop"]);
        mailbox.call_keys(replace_with_long("laptop")).unwrap();
        mailbox.call_keys(replace("phone", &["a", "b"])).unwrap();
        take(&mut mailbox, 1, None);
        take_shares(&mut mailbox, 2..3, Some("ann"));
        let changes = checkpoint::save(&mut mailbox, &mut CheckpointIndex::default(), NEWEST);
        let head: Vec<_> = changes.puts.into_iter().map(|(_, value)| value).collect();
        let (restored, _) =
            Loader::new(mailbox.features.owner.clone(), &head).unwrap().finish(&[]).unwrap();
        assert_eq!(restored.keys(), mailbox.keys());
        assert_eq!(checkpoint::digest(&restored), checkpoint::digest(&mailbox));
        assert!(mailbox.keys().weight() > 0);
    }

    proptest! {
        /// Single-use packages are given out once each, also if requests are repeated.
        #[test]
        fn no_package_is_given_out_twice(
            requests in prop::collection::vec((0_u128..12, any::<bool>()), 1..40),
        ) {
            let (mut mailbox, _) = directory(&["phone", "laptop"]);
            let names: Vec<String> = (0..8).map(|n| format!("p{n}")).collect();
            let names: Vec<&str> = names.iter().map(String::as_str).collect();
            mailbox.call_keys(replace("phone", &names)).unwrap();
            let mut given = BTreeMap::new();
            for (request, from_laptop) in requests {
                // The answer to the upload was lost.
                mailbox.call_keys(replace("phone", &names)).unwrap();
                let packages = take(&mut mailbox, request, from_laptop.then_some("laptop"));
                let (_, package) = packages[0].clone();
                let first = given.entry(request).or_insert_with(|| package.clone());
                prop_assert_eq!(&*first, &package, "a repeated request gets the same");
            }
            let mut single: Vec<_> = given.into_values().filter(|name| name != "last").collect();
            let count = single.len();
            single.sort();
            single.dedup();
            prop_assert_eq!(single.len(), count);
        }
    }
}
