//! Tests of the checker: small changes to a valid history, and the anomalies that must be found.

mod group_sample;
mod sample;

use super::*;
use group_sample::{GROUP, change, group_history, marks, own, post, read as has_read};
use sample::{
    EXPIRY_MS, History, acked, event, expired, good, invoke, is_event, is_invoke, is_ok, message,
    ok, receipt, refused, run, sent, text,
};

/// Changes the valid history of direct messages and expects exactly these kinds.
#[track_caller]
fn finds(kinds: &[Kind], change: impl FnOnce(&mut History)) -> Verdict {
    finds_in(good(), kinds, change)
}

/// Changes the valid history of a group and expects exactly these kinds.
#[track_caller]
fn group_finds(kinds: &[Kind], change: impl FnOnce(&mut History)) -> Verdict {
    finds_in(group_history(), kinds, change)
}

#[track_caller]
fn finds_in(mut history: History, kinds: &[Kind], change: impl FnOnce(&mut History)) -> Verdict {
    change(&mut history);
    let verdict = check(history.0);
    let found: Vec<Kind> = verdict.counts_by_kind.keys().copied().collect();
    assert_eq!(found, kinds, "{:#?}", verdict.anomalies);
    verdict
}

#[test]
fn a_valid_history_has_no_anomalies() {
    let counts = finds(&[], |_| {}).counts;
    let expected = Counts {
        invoked: 9,
        acknowledged: 6,
        refused: 1,
        unknown: 2,
        recovered: 1,
        delivered: 4 + 2 * 2,
        repeats_at_clients: 2,
        retries: 2,
        dup_replies: 1,
        expired: 1,
        events: 2 * 10 + 2 + 6,
        connections: 4,
        ..Counts::default()
    };
    assert_eq!(counts, expected);
    assert!(counts.named().iter().any(|(name, count)| name == "retries" && *count == 2));
}

#[test]
fn each_excuse_is_counted_by_its_cause() {
    assert_eq!(Verdict::default().excuses(), "excused: nothing");
    let line = finds(&[], |h| h.add(Occurrence::Excused { cause: text("late drain") })).excuses();
    assert!(line.starts_with("excused: direct message refused as "), "{line}");
    let others = "late drain 1, message without a reply 2, retry of a message 2";
    assert!(line.ends_with(others), "{line}");
}

#[test]
fn a_message_missing_on_one_device_is_lost() {
    finds(&[Kind::Lost], |h| h.drop(|what| is_event(what, "alice", Some("tablet"), 10)));
}

#[test]
fn a_message_missing_on_all_devices_also_leaves_a_gap() {
    finds(&[Kind::Lost, Kind::Gap], |h| h.drop(|what| is_event(what, "bob", None, 2)));
}

#[test]
fn a_missing_sent_event_is_a_loss() {
    finds(&[Kind::Lost], |h| h.drop(|what| is_event(what, "bob", None, 6)));
}

#[test]
fn a_device_that_never_connects_lacks_all_messages() {
    let list = |devices: Option<&'static str>| {
        move |what: &mut Occurrence| {
            let Occurrence::Run { users, .. } = what else { unreachable!() };
            users.insert(text("bob"), devices.map(text).into_iter().collect());
        }
    };
    let is_run = |what: &Occurrence| matches!(what, Occurrence::Run { .. });
    finds(&[Kind::Lost], |h| h.each(is_run, list(Some("watch"))));
    finds(&[Kind::Lost], |h| h.each(is_run, list(None)));
}

#[test]
fn an_undelivered_message_without_expiry_is_lost() {
    finds(&[Kind::Lost, Kind::Gap], |h| h.replace("alice", 8, &receipt(3, 2)));
}

#[test]
fn a_message_without_a_reply_may_be_missing() {
    finds(&[], |h| {
        h.drop(|what| is_ok(what, "p-5"));
        h.drop(|what| is_event(what, "bob", None, 5) || is_event(what, "alice", None, 9));
        h.each(
            |what| is_event(what, "alice", None, 10),
            |what| {
                let Occurrence::Event { n, .. } = what else { unreachable!() };
                *n = 9;
            },
        );
        h.each(
            |what| is_event(what, "bob", None, 6),
            |what| {
                let Occurrence::Event { n, .. } = what else { unreachable!() };
                *n = 5;
            },
        );
    });
}

#[test]
fn a_message_with_two_entry_numbers_is_duplicated() {
    let again = message("m5", "alice", 5, "p-5 hello");
    finds(&[Kind::Duplicated], |h| h.tell("bob", 7, &again));
}

#[test]
fn a_message_with_two_ids_is_duplicated() {
    let again = message("m6", "alice", 6, "p-5 hello");
    finds(&[Kind::Duplicated, Kind::CheckMarkDiffers], |h| h.tell("bob", 7, &again));
}

#[test]
fn two_messages_with_one_sequence_number_are_duplicates() {
    let again = message("m6", "alice", 5, "t-2 hello");
    finds(&[Kind::Duplicated], |h| h.tell("bob", 7, &again));
}

#[test]
fn repeated_sent_and_expired_events_are_duplicates() {
    finds(&[Kind::Duplicated], |h| h.tell("alice", 11, &sent("m5", "u:bob", 5, "p-5")));
    finds(&[Kind::Duplicated], |h| h.tell("alice", 11, &expired("m4", 4)));
}

#[test]
fn messages_must_follow_their_sequence_numbers() {
    finds(&[Kind::Misordered], |h| {
        h.replace("bob", 1, &message("m2", "alice", 2, "p-2 hello"));
        h.replace("bob", 2, &message("m1", "alice", 1, "p-1 hello"));
    });
}

#[test]
fn messages_of_one_device_must_keep_the_order_of_sending() {
    finds(&[Kind::Misordered], |h| h.swap_invokes("p-1", "p-2"));
}

#[test]
fn messages_of_different_devices_may_overtake_each_other() {
    finds(&[], |h| h.swap_invokes("t-1", "p-5"));
}

#[test]
fn events_and_replies_need_a_sent_message() {
    finds(&[Kind::Unexpected], |h| h.drop(|what| is_invoke(what, "t-1")));
    finds(&[Kind::Unexpected], |h| h.add(ok("alice", "p-9", "m9", 6)));
    finds(&[Kind::Unexpected], |h| h.add(refused("alice", "p-9")));
    finds(&[Kind::Unexpected], |h| h.tell("alice", 11, &expired("m9", 9)));
    finds(&[Kind::Unexpected], |h| h.tell("bob", 7, &message("m6", "alice", 6, "p-9 hello")));
    finds(&[Kind::Unexpected], |h| h.tell("alice", 11, &sent("m6", "u:bob", 6, "p-9")));
}

#[test]
fn a_refused_message_must_never_appear() {
    finds(&[Kind::Unexpected], |h| {
        h.add(refused("alice", "t-2"));
        h.tell("bob", 7, &message("m6", "alice", 6, "t-2 hello"));
    });
    finds(&[Kind::Unexpected], |h| h.tell("alice", 11, &sent("m6", "u:bob", 6, "p-3")));
    finds(&[Kind::Lost, Kind::Unexpected], |h| h.add(ok("alice", "p-3", "m6", 6)));
    finds(&[Kind::Unexpected], |h| h.add(refused("alice", "p-5")));
}

#[test]
fn a_changed_text_is_unexpected() {
    let changed = message("m2", "alice", 2, "p-2 hullo");
    finds(&[Kind::Unexpected], |h| h.replace("bob", 2, &changed));
}

#[test]
fn a_message_to_another_recipient_is_unexpected() {
    let verdict = finds(&[Kind::Unexpected], |h| {
        h.each(
            |what| is_invoke(what, "t-1"),
            |what| {
                let Occurrence::Invoke { to, .. } = what else { unreachable!() };
                *to = text("u:carol");
            },
        );
    });
    assert_eq!(verdict.counts_by_kind[&Kind::Unexpected], 2, "bob's message and alice's `sent`");
}

#[test]
fn a_history_has_one_run_and_unique_cids() {
    finds(&[Kind::Unexpected], |h| h.add(invoke("alice", "tablet", "p-1", "u:bob")));
    finds(&[Kind::Unexpected], |h| h.add(run()));
    finds(&[Kind::Lost, Kind::Unexpected], |h| {
        h.drop(|what| matches!(what, Occurrence::Run { .. }))
    });
}

fn expiry(ms: u64) -> impl Fn(&mut History) {
    move |h| {
        h.each(
            |what| matches!(what, Occurrence::Run { .. }),
            |what| {
                let Occurrence::Run { expiry_ms, .. } = what else { unreachable!() };
                *expiry_ms = ms;
            },
        );
    }
}

#[test]
fn a_message_must_not_expire_early() {
    finds(&[], expiry(EXPIRY_MS + 1_000));
    finds(&[Kind::ExpiredEarly], expiry(EXPIRY_MS + 1_100));
    finds(&[Kind::ExpiredEarly], |h| {
        h.drop(|what| is_ok(what, "p-4"));
        expiry(EXPIRY_MS + 1_100)(h);
    });
}

#[test]
fn an_acknowledged_message_must_not_expire() {
    finds(&[Kind::ExpiredEarly], |h| h.tell("alice", 11, &expired("m2", 2)));
    finds(&[], |h| {
        h.wait(EXPIRY_MS);
        h.tell("alice", 11, &expired("m5", 5));
    });
}

#[test]
fn an_acknowledgement_needs_the_message_on_the_same_device() {
    let gone = Event::Expired { conv: text("u:alice"), mid: text("w2"), seq: 2 };
    let goes = |h: &mut History, device: &str| {
        h.drop(|what| is_event(what, "alice", Some("tablet"), 10));
        h.add(acked("alice", device, 10));
        h.wait(EXPIRY_MS);
        h.tell("bob", 7, &gone);
    };
    finds(&[], |h| goes(h, "tablet"));
    finds(&[Kind::ExpiredEarly], |h| goes(h, "phone"));
}

#[test]
fn receipts_must_not_decrease_or_exceed_the_sent_messages() {
    for wrong in [receipt(1, 0), receipt(3, 4), receipt(6, 2)] {
        finds(&[Kind::TickRegressed], |h| h.replace("alice", 6, &wrong));
    }
    finds(&[Kind::TickRegressed], |h| h.tell("alice", 11, &receipt(5, 1)));
    finds(&[], |h| {
        h.add(acked("bob", "laptop", 5));
        h.tell("alice", 11, &receipt(5, 5));
    });
}

#[test]
fn a_receipt_must_follow_the_acknowledgement() {
    finds(&[Kind::TickRegressed], |h| {
        h.drop(|what| matches!(what, Occurrence::Acked { user, n: 4, .. } if user == "bob"));
    });
}

#[test]
fn an_entry_missing_on_one_device_is_a_gap() {
    finds(&[Kind::Gap], |h| h.drop(|what| is_event(what, "alice", Some("tablet"), 3)));
}

/// Returns a change of the entry after which the second socket of alice's phone resumes.
fn goes_on(after: u64, epoch: &str) -> impl FnOnce(&mut History) {
    move |h| {
        let is_second = |what: &Occurrence| matches!(what, Occurrence::Attached { device, n: 4, .. } if device == "phone");
        let changed = Occurrence::Attached {
            user: text("alice"),
            device: text("phone"),
            via: text("n2"),
            epoch: text(epoch),
            n: after,
            resumed: false,
        };
        h.each(is_second, |what| *what = changed.clone());
    }
}

#[test]
fn resuming_after_entries_never_received_is_a_gap() {
    finds(&[Kind::Gap], goes_on(7, "e1"));
    finds(&[], goes_on(6, "e1"));
    finds(&[], goes_on(0, "e1"));
}

#[test]
fn entries_missing_after_a_resume_are_a_gap() {
    let skips = |h: &mut History| {
        goes_on(4, "e1")(h);
        let second =
            h.0.iter().position(|line| matches!(line.what, Occurrence::Fault { .. })).unwrap();
        let mut line = 0;
        h.0.retain(|said| {
            line += 1;
            line < second || !(5..=6).any(|n| is_event(&said.what, "alice", Some("phone"), n))
        });
    };
    finds(&[Kind::Gap], skips);
}

#[test]
fn a_skipped_sequence_number_is_a_gap() {
    finds(&[Kind::Gap], |h| {
        h.drop(|what| is_ok(what, "p-5"));
        h.add(ok("alice", "p-5", "m5", 7));
        h.replace("alice", 9, &sent("m5", "u:bob", 7, "p-5"));
        h.replace("bob", 5, &message("m5", "alice", 7, "p-5 hello"));
    });
}

#[test]
fn all_devices_must_receive_the_same_events() {
    finds(&[Kind::DevicesDisagree], |h| {
        let other = event("alice", "tablet", 3, receipt(2, 1));
        h.each(|what| is_event(what, "alice", Some("tablet"), 3), |what| *what = other.clone());
    });
}

#[test]
fn a_repeated_event_must_be_identical() {
    finds(&[Kind::DevicesDisagree], |h| h.add(event("alice", "phone", 6, receipt(3, 3))));
}

#[test]
fn all_replies_to_a_message_must_be_identical() {
    finds(&[Kind::CheckMarkDiffers], |h| h.add(ok("alice", "p-1", "m9", 1)));
    finds(&[Kind::CheckMarkDiffers], |h| h.add(ok("alice", "p-1", "m1", 2)));
    finds(&[], |h| h.add(ok("alice", "p-1", "m1", 1)));
}

#[test]
fn an_event_must_match_the_reply_to_its_sender() {
    for said in [message("m9", "alice", 5, "p-5 hello"), message("m5", "alice", 6, "p-5 hello")] {
        let mut history = good();
        history.replace("bob", 5, &said);
        assert!(check(history.0).counts_by_kind.contains_key(&Kind::CheckMarkDiffers));
    }
    finds(&[Kind::CheckMarkDiffers], |h| {
        h.replace("alice", 9, &sent("m9", "u:bob", 5, "p-5"));
    });
    finds(&[Kind::CheckMarkDiffers], |h| h.replace("alice", 8, &expired("m9", 4)));
}

#[test]
fn a_new_epoch_means_a_restarted_log() {
    finds(&[Kind::LogRestarted], goes_on(4, "e2"));
}

#[test]
fn all_anomalies_are_counted_and_ten_of_each_kind_described() {
    let verdict = finds(&[Kind::Duplicated, Kind::TickRegressed], |h| {
        for n in 7..307 {
            h.tell("bob", n, &message("m5", "alice", 5, "p-5 hello"));
        }
        h.tell("alice", 11, &receipt(2, 2));
    });
    assert_eq!(verdict.counts_by_kind[&Kind::Duplicated], 300);
    assert_eq!(verdict.anomalies.len(), 11);
    assert!(verdict.anomalies.is_sorted_by_key(|anomaly| anomaly.at));
    assert!(verdict.anomalies.iter().any(|anomaly| anomaly.kind == Kind::TickRegressed));
}

#[test]
fn every_kind_has_a_unique_name() {
    let names: std::collections::BTreeSet<_> = Kind::ALL.map(Kind::name).into();
    assert_eq!(names.len(), Kind::ALL.len());
    assert!(Kind::ALL.is_sorted());
}

#[test]
fn a_parsed_history_equals_the_written_one() {
    let mut history = good();
    history.0.extend(group_history().0);
    history.add(Occurrence::Healed { id: 1 });
    history.add(Occurrence::Whole { id: 1 });
    history.add(Occurrence::Closed { user: text("bob"), device: text("laptop"), code: Some(4305) });
    let file: String =
        history.0.iter().map(|line| serde_json::to_string(line).unwrap() + "\n").collect();
    let tag = |line: &Line| serde_json::to_value(line).unwrap()["what"].to_string();
    let tags: std::collections::BTreeSet<_> = history.0.iter().map(tag).collect();
    assert_eq!(tags.len(), 12, "{tags:?}");
    assert_eq!(read(file.as_bytes()).unwrap(), history.0);
}

#[test]
fn an_invalid_line_is_reported_with_its_number() {
    let line = |what| serde_json::to_string(&Line { at: 7, what }).unwrap();
    let (first, last) = (line(run()), line(acked("bob", "laptop", 2)));
    let error = |file: &[u8]| read(file).unwrap_err();
    assert!(error(format!("{first}\nwhat?\n{last}\n").as_bytes()).starts_with("line 2: "));
    assert!(error(format!("{first}\n\n{last}\n").as_bytes()).starts_with("line 2: "));
    let torn = &last[..last.len() - 3];
    assert!(error(format!("{first}\n{last}\n{torn}").as_bytes()).starts_with("line 3: "));
    assert!(error(b"\xff\n").starts_with("line 1: "));
    assert_eq!(read(&b""[..]).unwrap(), []);
}

#[test]
fn a_valid_group_history_has_no_anomalies() {
    let counts = group_finds(&[], |_| {}).counts;
    let expected = Counts {
        invoked: 11,
        acknowledged: 6,
        refused: 1,
        unknown: 4,
        recovered: 4,
        delivered: 2 * 4 + 4 + 7,
        events: 2 * 17 + 10 + 13,
        connections: 4,
        groups: 1,
        posts: 11,
        posts_acknowledged: 6,
        posts_refused: 1,
        posts_delivered: 2 * 4 + 4 + 7,
        changes: 4,
        ..Counts::default()
    };
    assert_eq!(counts, expected);
}

#[test]
fn all_members_must_see_the_same_group_order() {
    group_finds(&[Kind::DifferentGroupOrder], |h| {
        h.replace("carol", 11, &own("m13", 12, "c-3"));
        h.replace("carol", 12, &post("m12", "alice", 13, "p-5 hello"));
    });
    group_finds(&[Kind::DifferentGroupOrder], |h| {
        h.add(invoke("alice", "tablet", "t-1", GROUP));
        h.replace("carol", 11, &post("m99", "alice", 12, "t-1 hello"));
    });
    let other = change(10, "bob", "left", &["bob"]);
    group_finds(&[Kind::DifferentGroupOrder], |h| h.replace("carol", 9, &other));
    let whole = change(8, "alice", "role", &["carol"]);
    group_finds(&[Kind::DifferentGroupOrder], |h| h.replace("bob", 8, &whole));
}

#[test]
fn an_entry_missing_for_a_member_is_a_group_gap() {
    group_finds(&[Kind::GroupGap], |h| h.omit("carol", 11));
    group_finds(&[Kind::GroupGap], |h| h.omit("bob", 8));
    group_finds(&[Kind::GroupGap], |h| h.omit("carol", 1));
    group_finds(&[Kind::GroupGap], |h| h.omit("carol", 6));
    group_finds(&[Kind::Lost, Kind::GroupGap], |h| h.omit("carol", 10));
}

#[test]
fn a_missing_last_group_entry_is_a_group_gap() {
    group_finds(&[], |h| {
        h.add(invoke("alice", "phone", "p-7", GROUP));
        h.tell("alice", 18, &own("m15", 15, "p-7"));
        h.tell("carol", 14, &post("m15", "alice", 15, "p-7 hello"));
    });
    group_finds(&[Kind::GroupGap], |h| {
        h.add(invoke("alice", "phone", "p-7", GROUP));
        h.tell("alice", 18, &own("m15", 15, "p-7"));
    });
    let updated = change(15, "alice", "updated", &[]);
    group_finds(&[Kind::GroupGap], |h| h.tell("carol", 14, &updated));
    group_finds(&[Kind::GroupGap], |h| h.omit("bob", 10));
}

#[test]
fn group_entries_for_non_members_are_leaks() {
    let last = post("m14", "alice", 14, "p-6 hello");
    group_finds(&[Kind::GroupLeak], |h| h.tell("bob", 11, &last));
    group_finds(&[Kind::GroupLeak], |h| h.tell("dave", 1, &last));
    group_finds(&[Kind::GroupLeak], |h| {
        for (user, n) in [("alice", 18), ("bob", 11), ("carol", 14)] {
            h.tell(user, n, &change(15, "alice", "updated", &[]));
        }
    });
}

#[test]
fn group_entries_from_before_a_membership_are_leaks() {
    let missed = post("m7", "alice", 7, "p-3 hello");
    group_finds(&[Kind::GroupLeak], |h| h.insert("carol", 7, &missed));
}

#[test]
fn an_acknowledged_message_missing_for_a_member_is_lost() {
    group_finds(&[Kind::Lost], |h| h.omit("carol", 13));
    let on_one = |what: &Occurrence| is_event(what, "alice", Some("tablet"), 17);
    group_finds(&[Kind::Lost], |h| h.drop(on_one));
    group_finds(&[Kind::Lost, Kind::GroupGap], |h| {
        let added = change(15, "alice", "added", &["dave"]);
        h.tell("alice", 18, &added);
        h.tell("carol", 14, &added);
        h.add(invoke("alice", "phone", "p-7", GROUP));
        h.add(ok("alice", "p-7", "m16", 16));
        h.tell("alice", 19, &own("m16", 16, "p-7"));
        h.tell("carol", 15, &post("m16", "alice", 16, "p-7 hello"));
    });
}

#[test]
fn repeated_group_entries_are_duplicates() {
    let again = post("m14", "alice", 14, "p-6 hello");
    group_finds(&[Kind::Duplicated], |h| h.tell("carol", 14, &again));
    let elsewhere = post("m12", "alice", 15, "p-5 hello");
    group_finds(&[Kind::Duplicated, Kind::GroupGap], |h| h.tell("carol", 14, &elsewhere));
    group_finds(&[Kind::Duplicated], |h| h.tell("alice", 18, &own("m14", 14, "p-6")));
    let left = change(10, "bob", "left", &[]);
    group_finds(&[Kind::Duplicated], |h| h.tell("carol", 14, &left));
}

#[test]
fn group_messages_must_keep_their_order() {
    group_finds(&[Kind::Misordered], |h| h.swap_invokes("p-1", "p-2"));
    group_finds(&[Kind::Misordered], |h| h.swap_invokes("p-5", "p-6"));
    group_finds(&[], |h| h.swap_invokes("b-1", "p-2"));
    group_finds(&[Kind::Misordered], |h| {
        h.replace("carol", 10, &post("m12", "alice", 12, "p-5 hello"));
        h.replace("carol", 11, &post("m11", "alice", 11, "p-4 hello"));
    });
}

#[test]
fn a_group_message_must_match_the_reply_to_its_sender() {
    let reply = |mid: &str, seq| ok("alice", "p-6", mid, seq);
    group_finds(&[Kind::CheckMarkDiffers], |h| h.add(reply("m14", 15)));
    group_finds(&[Kind::Lost, Kind::CheckMarkDiffers], |h| {
        h.each(|what| is_ok(what, "p-6"), |what| *what = reply("m14", 15));
    });
    group_finds(&[Kind::Lost, Kind::CheckMarkDiffers], |h| {
        h.each(|what| is_ok(what, "p-6"), |what| *what = reply("m15", 14));
    });
}

#[test]
fn group_messages_must_match_a_message_sent_by_a_member() {
    let seen = |h: &mut History, cid: &str, from: &str| {
        let event = post("m15", from, 15, &format!("{cid} hello"));
        h.tell("alice", 18, &event);
        h.tell("carol", 14, &event);
    };
    group_finds(&[Kind::Unexpected], |h| seen(h, "b-9", "bob"));
    group_finds(&[Kind::Unexpected], |h| {
        h.add(invoke("bob", "laptop", "b-9", GROUP));
        seen(h, "b-9", "bob");
    });
    group_finds(&[Kind::Unexpected], |h| h.add(refused("alice", "p-5")));
    group_finds(&[Kind::Unexpected], |h| {
        h.replace("carol", 11, &post("m12", "alice", 12, "p-5 hullo"));
    });
    group_finds(&[Kind::Unexpected], |h| {
        h.add(invoke("carol", "laptop", "c-9", "g:other"));
        h.tell("alice", 18, &post("m15", "carol", 15, "c-9 hello"));
        h.tell("carol", 14, &own("m15", 15, "c-9"));
    });
}

#[test]
fn group_receipts_must_not_decrease_or_exceed_the_sent_messages() {
    for wrong in [marks(4, 4), marks(7, 4), marks(5, 7), marks(99, 5)] {
        group_finds(&[Kind::TickRegressed], |h| h.replace("alice", 10, &wrong));
    }
    group_finds(&[], |h| h.replace("alice", 10, &marks(6, 5)));
}

#[test]
fn a_group_receipt_must_follow_all_acknowledgements() {
    let is_acked = |what: &Occurrence, by: &str, to: u64| matches!(what, Occurrence::Acked { user, n, .. } if user == by && *n == to);
    for by in ["bob", "carol"] {
        group_finds(&[Kind::TickRegressed], |h| h.drop(|what| is_acked(what, by, 5)));
        let is_read =
            |what: &Occurrence| matches!(what, Occurrence::Read { user, .. } if user == by);
        group_finds(&[Kind::TickRegressed], |h| h.drop(is_read));
    }
    group_finds(&[Kind::TickRegressed], |h| h.drop(|what| is_acked(what, "bob", 7)));
    // A read marker implies delivery.
    group_finds(&[], |h| {
        h.each(|what| is_acked(what, "bob", 7), |what| *what = has_read("bob", 7));
    });
}

#[test]
fn a_group_receipt_waits_until_the_sender_sees_a_member_leave() {
    let told_at = |n: u64| {
        move |h: &mut History| {
            h.drop(|what| matches!(what, Occurrence::Acked { user, n: 7, .. } if user == "bob"));
            h.omit("alice", 10);
            h.insert("alice", n, &marks(7, 5));
        }
    };
    group_finds(&[Kind::TickRegressed], told_at(12));
    group_finds(&[], told_at(13));
}
