//! Tests of notifications for dormant devices, which never acknowledge a message.

use super::*;
use crate::packet::Signal;

const DAY: Duration = Duration::from_secs(86_400);

/// Returns a bench on which Bob's subscribed phone has been silent for this number of days.
fn after_silence(days: u32) -> Bench {
    let mut bench = Bench::new(&["phone"]);
    bench.mailbox.subscribe(device("phone"), Some("of phone".into())).unwrap();
    bench.now = days * DAY;
    let now = bench.wall();
    bench.mailbox.expire(now, &mut Vec::new());
    assert!(bench.mailbox.is_dormant(&device("phone")));
    bench
}

/// Lets an hour pass. Returns the entry and the services of each notification that has left.
fn sent_in_an_hour(bench: &mut Bench) -> Vec<(u64, Services)> {
    bench.pass(DAY / 24);
    let mut out = Vec::new();
    let notices = bench.notices.drain(..).map(|(notice, _)| notice).collect();
    send(&bench.mailbox, &bench.cache, notices, &mut out);
    let sent = out.iter().map(|output| match output {
        Output::Wake(notice) => (notice.n.0, notice.services),
        _ => panic!("no notification"),
    });
    sent.collect()
}

#[test]
fn each_burst_causes_one_web_push_after_40_and_400_days() {
    for days in [40, 400] {
        let mut bench = after_silence(days);
        for first in [1, 4] {
            (0..3).for_each(|_| bench.message("ann"));
            assert_eq!(sent_in_an_hour(&mut bench), [(first, Services::Browser)], "day {days}");
        }
    }
}

#[test]
fn a_blocked_member_of_a_group_causes_no_push() {
    let mut bench = after_silence(40);
    let news = Arc::new(News::Created { title: "Club".into(), users: vec![user("bob")] });
    let (group, by) = (club(), user("ann"));
    bench.hear(&EntryKind::Group { group, seq: Seq(1), at: CREATED_AT, by, news });
    bench.block("eve");
    bench.post("eve", Seq(2), false);
    assert_eq!(sent_in_an_hour(&mut bench), []);
    bench.post("ann", Seq(3), false);
    assert_eq!(sent_in_an_hour(&mut bench).len(), 1);
}

#[test]
fn a_call_rings_after_40_and_400_days() {
    for days in [40, 400] {
        let mut bench = after_silence(days);
        let (conv, from, device) = (conv("ann"), user("ann"), device("laptop"));
        let signal = Signal { id: 7, conv, from, device, body: "{}".into(), urgent: true };
        let mut ring = Ring::new(&user("bob"), &signal, bench.wall().wall);
        let devices = PendingCursors::default().reachable(&user("bob"), &bench.mailbox);
        let mut out = Vec::new();
        bench.push.ring(&mut ring, &bench.mailbox, &devices, bench.now, &mut out);
        let [Output::Wake(notice)] = &out[..] else { panic!("one notification on day {days}") };
        assert_eq!((notice.signal, notice.services), (Some(7), Services::Browser));
        assert_eq!(notice.subscription.as_deref(), Some("of phone"));
    }
}
