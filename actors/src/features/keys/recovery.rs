//! Recovery data of a key directory: spare keys, the backup's head, and replaced heads and chains.
//!
//! Only time removes a replaced head or chain. A full list takes no further ones, so a thief cannot
//! displace the owner's.

pub mod model;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::KeyDirectory;
use crate::features::Now;
use crate::features::request::{View, reply, requests};
use crate::features::sign_in::challenges::AnsweredChallenges;
use crate::ids::{DeviceId, Timestamp, UserId};
use crate::lazy_box::Empty;
use crate::message::Refusal;
use crate::message::keys::{self, ChainEntry};
use crate::message::recovery::{
    Backup, Call, Head, Present, REPLACED_KEPT, Replaced, ReplacedChain, ReplacedHead, Spare,
    is_spare,
};
use crate::migration;

/// Maximum number of replaced heads: two a day, also while the expiry clock lags by a month.
const HEADS_MAX: usize = 128;
/// Maximum number of replaced chains, of up to 100 KiB each.
const CHAINS_MAX: usize = 4;
const DAY_MS: u64 = 86_400_000;

requests! {
    /// Gets chain, spare keys and backup.
    GetRecovery {} -> Present, to Keys, |view| reply(directory(view).present());

    /// Gets the replaced heads and chains.
    GetReplaced {} -> Replaced, to Keys,
        |view| reply(directory(view).replaced().clone());

    /// Gets the heads that need a renewal at a time, newest first.
    ListDueHeads { at: Timestamp } -> Vec<Head>, to Keys, |view| {
        let heads = directory(view).heads_to_renew();
        reply(heads.filter(|head| head.renew_at <= at).cloned().collect())
    };

    /// Lists a page of the key directories with such heads, and of the users whose closure is final.
    ListDueOwners { at: Timestamp, after: Option<UserId> } -> (Vec<UserId>, bool),
        to Shard;

    /// Changes the spare keys or the backup.
    ChangeRecovery { call: Box<Call> } -> (), to Keys,
        |view| super::change(keys::Call::Recovery(call), view);
}

/// Part of a key directory.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Recovery {
    pub(super) spares: BTreeMap<DeviceId, Spare>,
    answered: AnsweredChallenges,
    backup: Backup,
    replaced: Replaced,
}

impl Recovery {
    pub(super) const fn new() -> Self {
        Self {
            spares: BTreeMap::new(),
            answered: AnsweredChallenges::new(),
            backup: Backup { n: 0, head: None, refilled_at: Timestamp(0) },
            replaced: Replaced { heads: Vec::new(), chains: Vec::new() },
        }
    }

    /// Forgets the record of a key that has left the chain.
    pub(super) fn remove_spare(&mut self, name: &DeviceId) {
        self.spares.remove(name);
    }

    /// Ends the spare keys and the backup of a chain that a new one has replaced.
    pub(super) fn replace_chain(&mut self, user: &UserId, entries: Vec<Box<str>>, now: Now) {
        self.spares.clear();
        self.replace_head(None, now);
        let mut parsed = entries.iter().filter_map(|entry| ChainEntry::parse(user, entry).ok());
        let had_spare = parsed.any(|entry| is_spare(entry.device.as_str()));
        if had_spare && self.replaced.chains.len() < CHAINS_MAX {
            self.replaced.chains.push(ReplacedChain { entries, at: now.wall });
        }
    }

    pub(crate) fn expire(&mut self, now: Now) {
        self.replaced.heads.retain(|head| !now.is_over(head.at, REPLACED_KEPT));
        self.replaced.chains.retain(|chain| !now.is_over(chain.at, REPLACED_KEPT));
    }

    /// Returns the time at which the first replaced head or chain ends.
    pub(crate) fn due(&self) -> Option<Timestamp> {
        let Replaced { heads, chains } = &self.replaced;
        let times = heads.iter().map(|head| head.at).chain(chains.iter().map(|chain| chain.at));
        times.min().map(|at| at.after(REPLACED_KEPT))
    }

    /// Returns the approximate memory size in bytes.
    pub(super) fn weight(&self) -> usize {
        const FIXED: usize = 96;
        let Replaced { heads, chains } = &self.replaced;
        let heads = heads.iter().map(|old| &old.head).chain(self.backup.head.as_deref());
        let texts = heads
            .map(|head| &head.text)
            .chain(self.spares.values().map(|spare| &spare.record))
            .chain(chains.iter().flat_map(|chain| &chain.entries));
        texts.map(|text| FIXED + text.len()).sum::<usize>() + self.answered.weight()
    }

    fn store_record(&mut self, name: DeviceId, record: Box<str>, revocations: u32, at: Timestamp) {
        let known = self.spares.remove(&name);
        let (added_at, used) = known.map_or((at, None), |known| (known.added_at, known.used));
        self.spares.insert(name, Spare { record, revocations, added_at, used });
    }

    /// Keeps the first replaced head of each day, and the first that a spare key loses. Further
    /// lost ones may fill half of the list, so that those of later days still fit.
    fn replace_head(&mut self, next: Option<Head>, Now { wall: at, level, .. }: Now) {
        let Some(head) = std::mem::replace(&mut self.backup.head, next.map(Box::new)) else {
            return;
        };
        let next = self.backup.head.as_deref();
        let is_last_of_spare = next.is_none_or(|next| !readers(&head).is_subset(&readers(next)));
        let heads = &mut self.replaced.heads;
        let mut today = heads.iter().filter(|old| old.at.0 / DAY_MS == at.0 / DAY_MS);
        let is_first = !today.any(|old| old.is_last_of_spare == is_last_of_spare);
        let is_further = is_last_of_spare && migration::keeps_lost_heads(level);
        if is_first && heads.len() < HEADS_MAX || is_further && heads.len() < HEADS_MAX / 2 {
            heads.push(ReplacedHead { head: *head, at, is_last_of_spare });
        }
    }

    fn record_renewal(&mut self, n: u64, next: Timestamp) {
        let replaced = self.replaced.heads.iter_mut().map(|old| &mut old.head);
        for head in replaced.chain(self.backup.head.as_deref_mut()).filter(|head| head.n == n) {
            head.renew_at = head.renew_at.max(next);
        }
    }
}

impl KeyDirectory {
    /// Returns chain, spare keys and backup.
    #[must_use]
    pub fn present(&self) -> Present {
        let spares = self.recovery.spares.clone().into_iter().collect();
        Present { chain: self.chain.clone(), spares, backup: self.recovery.backup.clone() }
    }

    /// Returns the replaced heads and chains.
    #[must_use]
    pub const fn replaced(&self) -> &Replaced {
        &self.recovery.replaced
    }

    /// Returns the heads that will need a renewal, newest first. The files of a replaced head
    /// outlast it, unless its renewal was overdue.
    pub(crate) fn heads_to_renew(&self) -> impl Iterator<Item = &Head> {
        let replaced = self.recovery.replaced.heads.iter().rev();
        let overdue = replaced.filter(|old| old.head.renew_at <= old.at).map(|old| &old.head);
        self.recovery.backup.head.as_deref().into_iter().chain(overdue)
    }

    pub(super) fn change_recovery(
        &mut self,
        user: &UserId,
        call: Call,
        now: Now,
    ) -> Result<(), Refusal> {
        match call {
            Call::Spare { entry, chain, name, record, revocations } => {
                entry.map_or(Ok(()), |entry| self.append(user, entry, now))?;
                self.check_newest(&chain)?;
                if let Some(record) = record {
                    self.recovery.store_record(name, record, revocations, now.wall);
                }
            }
            Call::LogIn { name, device, challenge } => {
                let spare = self.recovery.spares.get_mut(&name).ok_or(Refusal::NotFound)?;
                if !self.recovery.answered.contains(&challenge) {
                    self.recovery.answered.accept(challenge, now.wall)?;
                    spare.used = Some((now.wall, device));
                }
            }
            Call::Write { head, chain, refilled_at } => {
                let backup = &self.recovery.backup;
                if backup.head.as_ref().is_some_and(|stored| stored.text == head.text) {
                    return Ok(());
                }
                if head.n != backup.n + 1 {
                    return Err(Refusal::Conflict);
                }
                self.check_newest(&chain)?;
                (self.recovery.backup.n, self.recovery.backup.refilled_at) = (head.n, refilled_at);
                self.recovery.replace_head(Some(head), now);
            }
            Call::Delete(n) if n != self.recovery.backup.n => return Err(Refusal::Conflict),
            Call::Delete(_) => self.recovery.replace_head(None, now),
            Call::Renewed { n, next } => self.recovery.record_renewal(n, next),
        }
        Ok(())
    }

    fn check_newest(&self, hash: &str) -> Result<(), Refusal> {
        let is_newest = self.chain.last().is_some_and(|newest| keys::hash(newest) == hash);
        if is_newest { Ok(()) } else { Err(Refusal::ChainMoved) }
    }
}

/// Returns the names of the spare keys that open a head.
fn readers(head: &Head) -> BTreeSet<&str> {
    head.text.split('\n').filter_map(|line| line.strip_prefix("for ")?.split(' ').next()).collect()
}

/// Returns the key directory, which is empty for a user without one.
pub(super) fn directory<'a>(view: &View<'a>) -> &'a KeyDirectory {
    view.features.map_or(KeyDirectory::EMPTY, |all| &all.keys)
}
