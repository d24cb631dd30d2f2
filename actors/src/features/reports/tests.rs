//! Report tests: repeated requests, the share of a user, checkpoints and expiry.

use super::{BYTES_MAX, OPEN_MAX, ROWS_MAX, Reports};
use crate::ids::{Cid, Epoch, Timestamp, UserId};
use crate::level::NEWEST;
use crate::mailbox::change::Change;
use crate::mailbox::checkpoint::{self, CheckpointIndex, Loader};
use crate::mailbox::rules::{LARGE_GROUP, Mailbox, Now, Policy};
use crate::message::moderation::{Call, RETENTION, Report, ReportId, ReportKey};
use crate::message::{Limit, Refusal};

const START: Timestamp = Timestamp(1_000);

fn key(number: usize) -> ReportKey {
    ReportKey(u32::try_from(number).unwrap().to_be_bytes())
}

fn create(number: usize, comment: &str) -> Call {
    let (conv, reason) = ("u:eve".parse().unwrap(), "spam".into());
    Call::Create(key(number), Report { conv, reason, comment: comment.into(), messages: vec![] })
}

#[test]
fn a_repeated_report_is_stored_once_and_stays_closed() {
    let mut reports = Reports::default();
    for (call, open) in [(create(1, "a"), 1), (Call::Close(key(1)), 0), (create(1, "a"), 0)] {
        assert_eq!(reports.change(call.clone(), START), Ok(()));
        assert_eq!(reports.change(call, START), Ok(()));
        assert_eq!(reports.change(create(1, "b"), START), Err(Refusal::Conflict));
        assert_eq!(reports.open().count(), open);
    }
    assert_eq!(reports.change(Call::Close(key(2)), START), Err(Refusal::NotFound));
}

#[test]
fn a_full_share_refuses_only_new_reports_until_one_is_closed() {
    for (count, bytes) in [(OPEN_MAX, 1), (8, BYTES_MAX / 8)] {
        let (mut reports, text) = (Reports::default(), "x".repeat(bytes));
        (0..count).for_each(|number| reports.change(create(number, &text), START).unwrap());
        assert_eq!(reports.change(create(count, "x"), START), Err(Limit::Reports.into()));
        assert_eq!(reports.change(create(0, &text), START), Ok(()));
        reports.change(Call::Close(key(0)), START).unwrap();
        assert_eq!(reports.change(create(count, &text), START), Ok(()));
    }
}

#[test]
fn closed_reports_displace_no_open_one() {
    let mut reports = Reports::default();
    reports.change(create(0, "open"), START).unwrap();
    for number in 1..2 * ROWS_MAX {
        reports.change(create(number, ""), START).unwrap();
        reports.change(Call::Close(key(number)), START).unwrap();
    }
    assert_eq!((reports.0.len(), reports.open().count()), (ROWS_MAX, 1));
}

#[test]
fn a_report_survives_a_checkpoint_and_expires_by_the_cautious_clock() {
    let (policy, end) = (Policy::default(), START.after(RETENTION));
    let now = |wall, cautious| Now { level: NEWEST, wall, cautious, policy, large: LARGE_GROUP };
    let empty = Mailbox::new(UserId::parse_owner("r:joe").unwrap(), Epoch(1));
    let change = Change::Report { call: Box::new(create(1, "a")), epoch: Epoch(1) };
    let mut joe = empty.clone();
    joe.apply(change, 1, now(START, START), &mut Vec::new()).unwrap();
    assert_ne!(checkpoint::digest(&joe), checkpoint::digest(&empty));

    let (_, head) =
        checkpoint::save(&mut joe, &mut CheckpointIndex::default(), NEWEST).puts.remove(0);
    assert_eq!(Loader::new(empty.features.owner, &[head]).unwrap().finish(&[]).unwrap().0, joe);

    joe.expire(now(end, Timestamp(end.0 - 1)), &mut Vec::new());
    assert_eq!((joe.features.reports.open().count(), joe.due(policy)), (1, Some(end)));
    joe.expire(now(end, end), &mut Vec::new());
    assert_eq!((joe.features.reports.open().count(), joe.due(policy)), (0, None));
}

#[test]
fn an_id_is_read_as_people_type_it() {
    let id = ReportId::made_by(UserId::parse("jo-e").unwrap(), &Cid::parse("c").unwrap());
    assert_eq!(ReportId::parse(&format!(" {id}\n").to_uppercase()), Ok(id));
    for wrong in ["", "joe", "joe-", "-1", "joe-123456789", "r:joe-1"] {
        assert!(ReportId::parse(wrong).is_err(), "{wrong}");
    }
}
