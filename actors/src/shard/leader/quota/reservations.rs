//! Reservations: storage for requests in flight, which the authors' mailboxes have not counted yet.
//!
//! A request is refused if the counted storage has reached the limit. It waits if only
//! reservations fill the rest, because they assume the highest possible cost.

use std::collections::BTreeMap;
use std::time::Duration;

use xxhash_rust::xxh3::xxh3_64;

use super::Quota;
use crate::codec;
use crate::ids::{GroupId, UserId};
use crate::mailbox::shares::Usage;
use crate::message::group::News;
use crate::message::{CidUse, EntryKind, Limit, Refusal};
use crate::packet::{Cost, GroupClaim, GroupClaimKind, MessageClaim, Requester, Verdict};

/// Time after which a message without a copy counts as refused. Longer than a session waits for a
/// slow leader. A later copy is still counted.
const MESSAGE_LIFETIME: Duration = Duration::from_secs(11);
/// The same for a command to a group, which a session gives up sooner.
const COMMAND_LIFETIME: Duration = Duration::from_secs(5);
/// Time for which such a request counts as in transit.
const TRANSIT_TIME: Duration = Duration::from_secs(1);
/// Bytes of one account in transit from which its requests wait: a quarter of an outbox queue.
const TRANSIT_BYTES_MAX: u64 = 2 << 20;
/// Number of an account's reservations from which its requests wait: half of a send queue.
const RESERVATIONS_MAX: usize = 2_048;
/// Divisor of the storage limit for a margin, which covers a credit and the last request.
const MARGIN: u64 = 32;
/// Divisor of the storage limit for the part that only deletions and removals can use.
const CLEANUP: u64 = 32;
/// Divisor of the storage limit for a credit.
const CREDIT: u64 = 128;

/// Hash of the `cid` or group, and hash of the request.
type Key = (u64, u64);

struct Reservation {
    cost: Cost,
    groups: u64,
    since: Duration,
    until: Duration,
}

/// Reservations of a shard's accounts.
#[derive(Default)]
pub(in crate::shard::leader) struct Reservations {
    accounts: BTreeMap<UserId, BTreeMap<Key, Reservation>>,
    /// Time of the last tick.
    now: Duration,
}

/// Storage of one account while the leader answers a question.
pub(in crate::shard::leader) struct Allowance<'a> {
    quota: Quota,
    counted: Usage,
    /// Counted and reserved storage.
    promised: Usage,
    transit: u64,
    reservations: &'a mut BTreeMap<Key, Reservation>,
    now: Duration,
}

impl Reservations {
    /// Returns the allowance of an account. `counted` is the usage in its mailbox.
    pub(in crate::shard::leader) fn allowance(
        &mut self,
        user: &UserId,
        counted: Usage,
        quota: Quota,
    ) -> Allowance<'_> {
        let (reservations, now) = (self.accounts.entry(user.clone()).or_default(), self.now);
        let (mut promised, mut transit) = (counted, 0_u64);
        for Reservation { cost, groups, since, .. } in reservations.values() {
            promised = promised.plus(Usage { bytes: cost.stored, groups: *groups });
            if now < *since + TRANSIT_TIME {
                transit = transit.saturating_add(cost.transit);
            }
        }
        Allowance { quota, counted, promised, transit, reservations, now }
    }

    /// Ends the reservation for a new entry of the user's log, because the mailbox has counted it.
    pub(in crate::shard::leader) fn logged(&mut self, user: &UserId, entry: &EntryKind) {
        let Some(reservations) = self.accounts.get_mut(user) else { return };
        let subject = match entry {
            EntryKind::Sent { cid, .. } => CidUse::hash_of(cid),
            EntryKind::Group { group, by, news, .. } if by == user && **news != News::Left => {
                hash_of(group)
            }
            _ => return,
        };
        // The entry does not tell its request. The larger reservations stay.
        let candidates = reservations.range((subject, 0)..=(subject, u64::MAX));
        if let Some((&key, _)) = candidates.min_by_key(|(_, reservation)| reservation.cost.stored) {
            reservations.remove(&key);
        }
    }

    /// Drops expired reservations.
    pub(in crate::shard::leader) fn tick(&mut self, now: Duration) {
        self.now = now;
        self.accounts.retain(|_, reservations| {
            reservations.retain(|_, reservation| now < reservation.until);
            !reservations.is_empty()
        });
    }
}

impl Allowance<'_> {
    /// Reserves storage for a message that is not stored yet. Returns `None` if it must wait.
    pub(in crate::shard::leader) fn message(&mut self, claim: MessageClaim) -> Option<Verdict> {
        let key = (claim.cid.cid, claim.cid.meaning);
        if self.renew(key, claim.cost, MESSAGE_LIFETIME) {
            return Some(Verdict::Granted);
        }
        let bytes_max = self.bytes_max(claim.is_cleanup);
        if self.counted.bytes >= bytes_max {
            return Some(Verdict::StorageFull);
        }
        self.reserve(key, claim.cost, 0, bytes_max, MESSAGE_LIFETIME).then_some(Verdict::Granted)
    }

    /// Reserves storage for a command to a group.
    pub(in crate::shard::leader) fn group(
        &mut self,
        claim: &GroupClaim,
        Requester { session, request }: Requester,
    ) -> Result<(), Refusal> {
        let key = (hash_of(&claim.group), xxh3_64(&codec::encode(&(session, request))));
        if self.renew(key, claim.cost, COMMAND_LIFETIME) {
            return Ok(());
        }
        let bytes_max = self.bytes_max(claim.kind == GroupClaimKind::Remove);
        if self.counted.bytes >= bytes_max {
            return Err(Limit::StoredChanges.into());
        }
        let is_new = matches!(claim.kind, GroupClaimKind::Create | GroupClaimKind::Join);
        let max = self.quota.groups_max;
        if is_new && self.counted.groups >= max {
            return Err(Limit::Groups.into());
        }
        let has_place = !is_new || self.promised.groups < max;
        let is_reserved =
            has_place && self.reserve(key, claim.cost, is_new.into(), bytes_max, COMMAND_LIFETIME);
        if is_reserved { Ok(()) } else { Err(Refusal::Overloaded) }
    }

    /// Returns the credit for a session. An account gets none in the second half of its storage.
    pub(in crate::shard::leader) fn credit(&self) -> Cost {
        if self.promised.bytes >= self.quota.stored_max / 2 {
            return Cost::default();
        }
        let stored = Cost::CREDIT_MAX.stored.min(self.quota.stored_max / CREDIT);
        Cost { stored, ..Cost::CREDIT_MAX }
    }

    /// Returns the usage from which a request is refused.
    const fn bytes_max(&self, is_cleanup: bool) -> u64 {
        let max = self.quota.stored_max;
        max - max / MARGIN - if is_cleanup { 0 } else { max / CLEANUP }
    }

    /// Extends the reservation of a repeated request. Returns whether there is one.
    fn renew(&mut self, key: Key, cost: Cost, lifetime: Duration) -> bool {
        match self.reservations.get_mut(&key) {
            Some(known) if known.cost.stored >= cost.stored => {
                known.until = self.now + lifetime;
                true
            }
            _ => false,
        }
    }

    /// Adds a reservation, unless the request must wait. Returns whether it did.
    fn reserve(
        &mut self,
        key: Key,
        cost: Cost,
        groups: u64,
        bytes_max: u64,
        lifetime: Duration,
    ) -> bool {
        if self.promised.bytes >= bytes_max
            || self.transit >= TRANSIT_BYTES_MAX
            || self.reservations.len() >= RESERVATIONS_MAX
        {
            return false;
        }
        let (since, until) = (self.now, self.now + lifetime);
        self.reservations.insert(key, Reservation { cost, groups, since, until });
        self.promised = self.promised.plus(Usage { bytes: cost.stored, groups });
        self.transit = self.transit.saturating_add(cost.transit);
        true
    }
}

/// Returns a hash that differs from that of a `cid` with the same text.
fn hash_of(group: &GroupId) -> u64 {
    !xxh3_64(group.as_str().as_bytes())
}
