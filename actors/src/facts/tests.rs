//! Tests of the facts: comparison of settings, unknown fields, and older copies of a directory.

use bytes::Bytes;

use super::rules::{Problem, compare};
use super::{
    EXPIRY, Facts, HISTORY, NEWEST_LEVEL, NODES, OLDEST_LEVEL, REPLICAS, Record, Records, SHARDS,
    TOKEN_SECRET,
};
use crate::codec;
use crate::ids::NodeId;

const DAY: u64 = 24 * 60 * 60 * 1000;

fn facts() -> Facts {
    let names = ["a", "b", "c"].map(str::to_owned).to_vec();
    Facts::default()
        .with(SHARDS, &64)
        .with(REPLICAS, &3)
        .with(NODES, &names)
        .with(OLDEST_LEVEL, &2)
        .with(NEWEST_LEVEL, &3)
        .with(EXPIRY, &(30 * DAY))
        .with(HISTORY, &(30 * DAY))
        .with(TOKEN_SECRET, &[7; 32])
}

fn problems(theirs: &Facts) -> Vec<Problem> {
    compare(&facts(), theirs, "a", "c")
}

/// Expects exactly one problem, and returns its text.
#[track_caller]
fn only(theirs: &Facts, separates: bool) -> String {
    let mut problems = problems(theirs);
    assert_eq!(problems.len(), 1, "{problems:?}");
    assert_eq!(problems[0].separates, separates, "{problems:?}");
    problems.remove(0).text
}

#[test]
fn equal_settings_are_no_problem() {
    assert_eq!(problems(&facts()), []);
}

#[test]
fn a_difference_that_can_mix_up_data_separates_the_nodes() {
    let text = only(&facts().with(SHARDS, &32), true);
    assert!(text.starts_with("cluster.shards is 64 on node a and 32 on node c: "), "{text}");
    let text = only(&facts().with(REPLICAS, &1), true);
    assert!(text.starts_with("cluster.replicas is 3 on node a and 1 on node c: "), "{text}");
    let order = ["b", "a", "c"].map(str::to_owned).to_vec();
    let text = only(&facts().with(NODES, &order), true);
    assert!(text.contains("is a, b, c on node a and b, a, c on node c: "), "{text}");
}

#[test]
fn any_other_difference_is_a_warning() {
    let text = only(&facts().with(HISTORY, &0), false);
    assert!(text.starts_with("mailbox.history_days is 30 on node a and 0 on node c: "), "{text}");
    let text = only(&facts().with(EXPIRY, &1_500), false);
    assert!(text.contains("is 30 on node a and 1500 ms on node c"), "{text}");
}

#[test]
fn secrets_are_compared_but_not_shown() {
    let text = only(&facts().with(TOKEN_SECRET, &[8; 32]), false);
    assert!(text.starts_with("auth.token_secret of node a differs from that of node c"), "{text}");
    assert!(!text.contains(['7', '8']), "{text}");
}

#[test]
fn programs_need_a_common_level() {
    let levels =
        |oldest: u8, newest: u8| facts().with(OLDEST_LEVEL, &oldest).with(NEWEST_LEVEL, &newest);
    for (oldest, newest) in [(1, 2), (3, 9), (2, 3)] {
        assert_eq!(problems(&levels(oldest, newest)), []);
    }
    let text = only(&levels(1, 1), true);
    assert!(text.contains("node c is too old for that of node a"), "{text}");
    assert_eq!(only(&Facts::default(), true), text, "the first release reports no range");
    let text = only(&levels(4, 5), true);
    assert!(text.contains("node a is too old for that of node c"), "{text}");
}

#[test]
fn unknown_missing_and_unreadable_fields_are_no_error() {
    let range = Facts::default().with(OLDEST_LEVEL, &2).with(NEWEST_LEVEL, &3);
    assert_eq!(problems(&range), [], "another program can report less");
    let mut newer = facts();
    newer.0.insert(60_000, Bytes::from_static(b"of a later version"));
    let newer: Facts = codec::decode(&codec::encode(&newer)).unwrap();
    assert_eq!(problems(&newer), []);
    let mut odd = facts();
    odd.0.insert(SHARDS.number, Bytes::from_static(&[255]));
    assert_eq!(odd.get(SHARDS), None);
    assert!(only(&odd, true).contains("unreadable"));
}

#[test]
fn an_update_replaces_only_its_own_fields() {
    let mut known = facts();
    known.update(Facts::default().with(HISTORY, &0));
    assert_eq!((known.get(HISTORY), known.get(SHARDS)), (Some(0), Some(64)));
    assert_eq!(known.name(NodeId(2)).as_deref(), Some("b"));
    assert_eq!((known.name(NodeId(0)), known.name(NodeId(4))), (None, None));
}

#[test]
fn a_directory_that_holds_less_than_it_confirmed_is_an_older_copy() {
    let (node, mut records) = (NodeId(3), Records::default());
    assert_eq!(records.missing(node, 1, 0), None, "nothing is known");
    assert!(records.record(node, Record { directory: 1, confirmed: 500 }));
    assert!(!records.record(node, Record { directory: 1, confirmed: 400 }), "reports may be late");
    assert_eq!(records.missing(node, 1, 500), None);
    assert_eq!(records.missing(node, 1, 501), None, "unconfirmed entries do not matter");
    assert_eq!(records.missing(node, 1, 499), Some(1));
    assert_eq!(records.missing(node, 2, 0), None, "a new directory begins at 0");
    assert!(records.record(node, Record { directory: 2, confirmed: 3 }));
    assert_eq!(records.missing(node, 2, 2), Some(1));
}
