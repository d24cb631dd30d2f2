//! Tests of marks and renewals.

use super::*;
use crate::features::forks::Forks;
use crate::mailbox::branch::Branch;
use crate::mailbox::change::Change;
use crate::message::EntryMark;

/// Appends messages a second apart.
fn grow(bench: &mut Bench, cids: &[&str]) {
    for cid in cids {
        bench.pass(Duration::from_secs(1));
        bench.append("alice", cid).0.unwrap();
    }
}

fn mark(bench: &Bench, n: u64) -> EntryMark {
    bench.mailbox.mark(Number(n)).unwrap()
}

/// Returns `None` if the check needs the disk.
fn branch(bench: &Bench, n: u64, mark: EntryMark) -> Option<Branch> {
    let resume = Resume { n: Number(n), epoch: Epoch(1) };
    bench.mailbox.branch_of(&device("phone"), resume, mark).ok()
}

#[test]
fn only_the_marks_of_lost_entries_are_contradicted() {
    let mut bench = Bench::new(0);
    bench.connect("phone").unwrap();
    grow(&mut bench, &["a"]);
    let snapshot = bench.mailbox.clone();
    grow(&mut bench, &["b"]);
    let (shared, lost) = (mark(&bench, 1), mark(&bench, 2));
    bench.mailbox = snapshot;
    for cid in ["c", "d", "e"] {
        assert_eq!(branch(&bench, 1, shared), Some(Branch::Present));
        assert_eq!(branch(&bench, 2, lost), Some(Branch::Lost));
        grow(&mut bench, &[cid]);
    }

    // Only full runs leave the memory.
    for filler in 5..=1_000 {
        grow(&mut bench, &[&format!("filler-{filler}")]);
    }
    let (own, newest) = (mark(&bench, 2), mark(&bench, 1_000));
    checkpoint::save(&mut bench.mailbox, &mut CheckpointIndex::default(), NEWEST);
    let sealed_to = checkpoint::sealed_to(&bench.mailbox);
    checkpoint::evict(&mut bench.mailbox, sealed_to);
    assert_eq!(branch(&bench, 1_000, newest), Some(Branch::Present));
    assert_eq!([own, lost].map(|mark| branch(&bench, 2, mark)), [None; 2]);
    bench.ack("phone", 2);
    assert_eq!(branch(&bench, 2, own), Some(Branch::Present));
}

#[test]
fn a_placeholder_of_a_damaged_entry_contradicts_no_mark() {
    let conv = Conversation::User(user("bob"));
    let what = EntryKind::Expired { conv, mid: MessageId(0), seq: Seq(0) };
    let placeholder = Entry { n: Number(1), at: CREATED_AT, what };
    assert_eq!(Branch::of(&placeholder, EntryMark(1)), Branch::Present);
}

#[test]
fn devices_renew_a_mailbox_once_in_six_hours_and_operators_at_any_time() {
    let mut bench = Bench::new(30);
    let steps = [(0, true, true), (5, true, false), (0, false, true), (1, true, true)];
    for ((hours, is_reported, is_renewed), epoch) in steps.into_iter().zip((2..).map(Epoch)) {
        bench.pass(Duration::from_hours(hours));
        let (now, mut effects) = (bench.now(), Vec::new());
        bench.mailbox.apply(Change::Renew { epoch, is_reported }, 1, now, &mut effects).unwrap();
        assert_eq!(bench.mailbox.epoch() == epoch, is_renewed);
        assert_eq!(effects == [Effect::Renewed], is_renewed);
    }
}

#[test]
fn only_renewals_by_the_operator_leave_a_fork_and_only_from_level_6_on() {
    let mut bench = Bench::new(30);
    let mut expected = Forks::default();
    let steps = [(5, false, false), (6, false, true), (6, true, false), (6, false, true)];
    for ((level, is_reported, is_recorded), n) in steps.into_iter().zip(1..) {
        grow(&mut bench, &[&format!("before-{n}")]);
        let change = Change::Renew { epoch: Epoch(u128::from(n) + 1), is_reported };
        bench.mailbox.apply(change, 1, Now { level, ..bench.now() }, &mut Vec::new()).unwrap();
        if is_recorded {
            expected.add(Epoch(n.into()), Number(n));
        }
        assert_eq!(*bench.mailbox.features.forks, expected);
    }
    bench.mailbox.record_fork(bench.mailbox.epoch(), 6);
    assert_eq!(*bench.mailbox.features.forks, expected, "a restore can be repeated");
}
