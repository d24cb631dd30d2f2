//! Tests of the reservations: requests in flight count against the storage of their account.

use std::sync::Arc;

use super::*;
use crate::ids::{BootId, GroupId, NodeId, Seq, SessionId, Timestamp};
use crate::mailbox::shares::Usage;
use crate::message::group::News;
use crate::message::{CidUse, EntryKind, Limit};
use crate::packet::{Cost, MessageClaim, Verdict};

const MIB: u64 = 1 << 20;
const STORED: Cost = Cost { stored: MIB, transit: 0 };

fn user(name: &str) -> UserId {
    UserId::parse(name).unwrap()
}

/// Returns the allowance of a user with `mib` counted MiB of 32, and no group of 1.
fn of<'a>(reservations: &'a mut Reservations, name: &str, mib: u64) -> Allowance<'a> {
    let quota = Quota { stored_max: 32 * MIB, groups_max: 1, ..Quota::default() };
    reservations.allowance(&user(name), Usage { bytes: mib * MIB, groups: 0 }, quota)
}

const fn claim(cid: u64, cost: Cost) -> MessageClaim {
    MessageClaim { cid: CidUse { cid, meaning: 1 }, cost, is_cleanup: false }
}

/// Returns the number of messages that need not wait, with `cid`s from `first` on.
fn granted(mut allowance: Allowance<'_>, first: u64, cost: Cost) -> usize {
    (first..first + 5_000).map_while(|cid| allowance.message(claim(cid, cost))).count()
}

#[test]
fn messages_wait_while_reservations_fill_the_storage() {
    let mut all = Reservations::default();
    assert_eq!(granted(of(&mut all, "eve", 20), 0, STORED), 10);
    assert_eq!(granted(of(&mut all, "eve", 20), 100, STORED), 0);
    assert_eq!(granted(of(&mut all, "ann", 0), 0, STORED), 30);
    all.tick(Duration::from_secs(9));
    assert_eq!(granted(of(&mut all, "eve", 20), 100, STORED), 0, "their session still waits");
    all.tick(Duration::from_secs(11));
    assert_eq!(granted(of(&mut all, "eve", 20), 100, STORED), 10, "refused messages cost nothing");
}

#[test]
fn a_full_account_can_repeat_only_its_messages_in_flight() {
    let mut all = Reservations::default();
    assert_eq!(granted(of(&mut all, "eve", 29), 0, STORED), 1);
    let mut full = of(&mut all, "eve", 31);
    assert_eq!(full.message(claim(0, STORED)), Some(Verdict::Granted));
    assert_eq!(full.message(claim(1, STORED)), Some(Verdict::StorageFull));
}

#[test]
fn deletions_have_a_limited_part_of_their_own() {
    for (mib, verdict) in [(30, Verdict::Granted), (31, Verdict::StorageFull)] {
        let mut all = Reservations::default();
        let mut full = of(&mut all, "eve", mib);
        assert_eq!(full.message(claim(0, STORED)), Some(Verdict::StorageFull));
        let deletion = MessageClaim { is_cleanup: true, ..claim(1, STORED) };
        assert_eq!(full.message(deletion), Some(verdict));
    }
}

#[test]
fn an_account_has_a_share_of_the_queues_between_shards() {
    let (mut all, large) = (Reservations::default(), Cost { stored: 1, transit: 32 << 10 });
    assert_eq!(granted(of(&mut all, "eve", 0), 0, large), 64);
    assert_eq!(granted(of(&mut all, "ann", 0), 0, Cost::default()), 2_048);
}

#[test]
fn credit_ends_at_half_of_the_storage() {
    let mut all = Reservations::default();
    assert_eq!([15, 16].map(|mib| of(&mut all, "eve", mib).credit().stored), [MIB / 4, 0]);
}

#[test]
fn a_new_group_is_reserved_until_the_mailbox_has_counted_it() {
    let (mut all, group) = (Reservations::default(), GroupId::parse("club").unwrap());
    let ask = |all: &mut Reservations, mib, kind, request| {
        let session = SessionId { node: NodeId(1), boot: BootId(1), count: 1 };
        let claim = GroupClaim { group: group.clone(), kind, cost: STORED };
        of(all, "eve", mib).group(&claim, Requester { session, request })
    };
    assert_eq!(ask(&mut all, 0, GroupClaimKind::Create, 1), Ok(()));
    assert_eq!(ask(&mut all, 0, GroupClaimKind::Create, 1), Ok(()));
    assert_eq!(ask(&mut all, 0, GroupClaimKind::Join, 2), Err(Refusal::Overloaded));
    let news = Arc::new(News::Created { title: "Club".into(), users: vec![user("eve")] });
    let (seq, at, by) = (Seq(1), Timestamp(1), user("eve"));
    all.logged(&user("eve"), &EntryKind::Group { group: group.clone(), seq, at, by, news });
    assert_eq!(ask(&mut all, 0, GroupClaimKind::Join, 2), Ok(()));
    assert_eq!(ask(&mut all, 31, GroupClaimKind::Change, 3), Err(Limit::StoredChanges.into()));
}
