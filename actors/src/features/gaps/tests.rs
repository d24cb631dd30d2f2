//! Tests of the bounded records.

use proptest::prelude::*;

use super::model::RANGES_MAX;
use super::*;
use crate::ids::UserId;

fn ranges(pairs: &[(u64, u64)]) -> SeqRanges {
    pairs.iter().map(|(from, to)| (Seq(*from), Seq(*to))).collect()
}

fn conv(number: u64) -> Conversation {
    Conversation::User(UserId::parse(&format!("u{number}")).unwrap())
}

/// Records that the log has dropped its entry `n`.
fn drop_entry(gaps: &mut Gaps, conv: Conversation, n: u64, loss: Loss) {
    gaps.add_trimmed(Number(n - 1), Number(n), vec![(conv, DroppedEntry::new(Number(n), loss))]);
}

#[test]
fn ranges_are_sorted_joined_and_cut() {
    let all = ranges(&[(9, 9), (3, 4), (5, 7), (4, 4), (12, 11)]);
    assert!(all.iter().eq([(Seq(3), Seq(7)), (Seq(9), Seq(9))]));
    assert_eq!(all.within(Seq(4), Seq(8)), ranges(&[(5, 7)]));
}

#[test]
fn a_full_list_joins_its_closest_ranges() {
    let mut all: SeqRanges = (1..=RANGES_MAX as u64).map(|n| (Seq(n * 10), Seq(n * 10))).collect();
    all.extend([(Seq(52), Seq(52))]);
    assert_eq!(all.within(Seq(39), Seq(60)), ranges(&[(40, 40), (50, 52), (60, 60)]));
}

proptest! {
    #[test]
    fn a_list_is_bounded_and_never_too_narrow(
        added in prop::collection::vec(prop::collection::vec((0..900_u64, 0..4_u64), 0..30), 1..9),
    ) {
        let mut all = SeqRanges::default();
        let range = |(from, more): &(u64, u64)| (Seq(*from), Seq(from + more));
        added.iter().for_each(|some| all.extend(some.iter().map(range)));
        prop_assert!(all.iter().count() <= RANGES_MAX);
        for (from, to) in added.iter().flatten().map(range) {
            prop_assert!(all.iter().any(|(first, last)| first <= from && to <= last));
        }
    }
}

#[test]
fn a_full_record_forgets_the_ranges_with_the_oldest_change() {
    let (mut gaps, one) = (Gaps::default(), ranges(&[(1, 1)]));
    let numbers = (1..=EXPIRED_MAX as u64).chain([1, 0]);
    numbers.zip(1..).for_each(|(at, head)| gaps.add_expired(conv(at), &one, Number(head)));
    assert_eq!([0, 1, 2, 3].map(|at| gaps.expired(&conv(at)) == one), [true, true, false, true]);
}

#[test]
fn dropped_messages_are_complete_after_the_newest_forgotten_one() {
    let (mut gaps, last) = (Gaps::default(), 3 * TRIMMED_KEPT as u64);
    for n in 1..=last {
        drop_entry(&mut gaps, conv(n), n, Loss::Message);
        assert!(gaps.trimmed.len() <= 2 * TRIMMED_KEPT + SPARE_ROWS);
    }
    let since = gaps.complete_since(Number(last));
    assert!(since > Number(0) && last - since.0 >= TRIMMED_KEPT as u64);
    let kept = gaps.trimmed_after(Loss::Message, Number(0), None);
    assert!(kept.iter().map(|(_, n)| n.0).eq(since.0 + 1..=last));
}

#[test]
fn a_busy_conversation_takes_few_rows() {
    let mut gaps = Gaps::default();
    for n in 1..=1_000 {
        drop_entry(&mut gaps, conv(n.min(2)), n, Loss::Message);
    }
    assert!(gaps.trimmed.len() <= 4 + SPARE_ROWS);
    let newest = [(conv(1), Number(1)), (conv(2), Number(1_000))];
    assert_eq!(gaps.trimmed_after(Loss::Message, Number(0), None), newest);
    assert_eq!(gaps.trimmed_after(Loss::Message, Number(0), Some(&conv(2))), newest[1..]);
}

#[test]
fn later_changes_do_not_displace_the_dropped_message_of_their_conversation() {
    let mut gaps = Gaps::default();
    drop_entry(&mut gaps, conv(1), 1, Loss::Message);
    (2..=100).for_each(|n| drop_entry(&mut gaps, conv(1), n, Loss::Change));
    assert!(gaps.trimmed.len() <= 4 + SPARE_ROWS);
    for (loss, n) in [(Loss::Message, 1), (Loss::Change, 100)] {
        assert_eq!(gaps.trimmed_after(loss, Number(0), None), [(conv(1), Number(n))]);
    }
}
