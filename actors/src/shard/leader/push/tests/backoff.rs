//! Tests of the pushes for a browser that reports its looks.

use super::mentions::{Club, until};
use super::*;

const MINUTE: Duration = Duration::from_secs(60);

/// Returns Bob's group without a mute. His phone has reported a look.
fn looking_club(is_large: bool) -> Club {
    let mut club = Club::new(is_large);
    club.set(people::Call::Mute(until(Timestamp(0))));
    club.bench.mailbox.features.add_looking_browser(device("phone"));
    club
}

fn look(bench: &mut Bench, epoch: u128, n: u64) {
    let upto = Some((Epoch(epoch), Number(n)));
    bench.push.looked(&user("bob"), &bench.mailbox, &device("phone"), upto);
}

/// Adds a text and lets its checks run, as often as given. Returns the number of pushes.
fn chatter(club: &mut Club, texts: usize) -> usize {
    let mut pushes = 0;
    for _ in 0..texts {
        club.post("ann", "text", "", None);
        pushes += club.pushed().len();
    }
    pushes
}

#[test]
fn without_reports_a_night_of_texts_causes_few_pushes_and_the_last_text_gets_one() {
    let texts = 8 * 90;
    let mut released = Club::new(false);
    released.set(people::Call::Mute(until(Timestamp(0))));
    assert_eq!(chatter(&mut released, texts), texts);

    let mut club = looking_club(false);
    assert_eq!(chatter(&mut club, texts), 18);
    let last = club.post("ann", "text", "", None);
    club.bench.pass(60 * MINUTE);
    assert_eq!(club.pushed().last(), Some(&last));
}

#[test]
fn a_browser_that_reports_or_acknowledges_keeps_the_pace() {
    let answers: [fn(&mut Bench, u64); 2] =
        [|bench, n| look(bench, 1, n), |bench, n| bench.acknowledge("phone", n)];
    for answer in answers {
        let mut club = looking_club(false);
        chatter(&mut club, 30);
        for _ in 0..30 {
            let head = club.bench.mailbox.log().head();
            answer(&mut club.bench, head.0);
            assert_eq!(chatter(&mut club, 1), 1);
        }
    }
}

#[test]
fn a_report_releases_the_held_push_unless_it_covers_the_message() {
    for (behind, pushes) in [(0, 0), (1, 1)] {
        let mut club = looking_club(false);
        chatter(&mut club, 30);
        let held = club.post("ann", "text", "", None);
        assert_eq!(club.pushed(), [0; 0]);
        look(&mut club.bench, 1, held - behind);
        assert_eq!(club.pushed(), vec![held; pushes]);
    }
}

#[test]
fn a_held_message_that_is_read_or_muted_gets_no_push() {
    let preventions: [fn(&mut Club, u64); 2] = [
        |club, _| club.set(people::Call::Mute(until(Timestamp(u64::MAX)))),
        |club, seq| {
            let conv = Conversation::Group(super::club());
            club.bench.mailbox.read(&conv, Seq(seq), crate::level::NEWEST, &mut Vec::new());
        },
    ];
    for prevent in preventions {
        let mut club = looking_club(false);
        chatter(&mut club, 30);
        let held = club.post("ann", "text", "", None);
        assert_eq!(club.pushed(), [0; 0]);
        prevent(&mut club, held);
        club.bench.pass(60 * MINUTE);
        assert_eq!(club.pushed(), [0; 0]);
    }
}

#[test]
fn mentions_replies_and_direct_messages_do_not_wait() {
    for is_large in [false, true] {
        let mut club = looking_club(is_large);
        let own = club.post("bob", "text", "", None);
        chatter(&mut club, 60);
        assert_eq!(chatter(&mut club, 1), 0);
        club.mention("cem");
        assert_eq!((club.pushed().len(), chatter(&mut club, 1)), (1, 0));
        club.post("cem", "text", "", Some(own));
        assert_eq!((club.pushed().len(), chatter(&mut club, 1)), (1, 0));
        for _ in 0..2 {
            club.bench.message("dan");
            assert_eq!(club.pushed().len(), 1);
        }
    }
}

#[test]
fn a_look_spares_only_the_pushes_of_its_own_log() {
    for (epoch, n, pushes) in [(1, 2, 0), (1, 1, 1), (2, 2, 1), (1, 3, 1)] {
        let mut club = looking_club(false);
        assert_eq!(club.post("ann", "text", "", None), 2);
        look(&mut club.bench, epoch, n);
        assert_eq!(club.pushed().len(), pushes, "entry {n} of epoch {epoch}");
    }
}

#[test]
fn the_senders_learn_that_a_browser_looks_unless_it_is_dormant() {
    let mut bench = looking_club(false).bench;
    let services = |bench: &Bench| {
        let info = PendingCursors::default().reachable(&user("bob"), &bench.mailbox).remove(0);
        let one = notice(&user("bob"), &bench.mailbox, &info, &conv("ann"), Number(1));
        let mut out = Vec::new();
        send(&bench.mailbox, &bench.cache, vec![one], &mut out);
        let of = |output| if let Output::Wake(it) = output { Some(it.services) } else { None };
        out.into_iter().filter_map(of).collect::<Vec<_>>()
    };
    assert_eq!(services(&bench), [Services::LookingBrowser, Services::Operator]);
    bench.now = Duration::from_secs(40 * 86_400);
    let now = bench.wall();
    bench.mailbox.expire(now, &mut Vec::new());
    assert_eq!(services(&bench), [Services::Browser]);
}

#[test]
fn the_service_of_the_operator_hears_the_same_with_a_backoff() {
    let mut released = Club::new(false);
    released.set(people::Call::Mute(until(Timestamp(0))));
    let [looking, released] = [looking_club(false), released].map(|mut club| {
        for _ in 0..30 {
            club.post("ann", "text", "", None);
            club.bench.pass(MINUTE);
        }
        let notices = club.bench.notices.into_iter();
        let notices = notices.filter(|(it, _)| it.services != Services::Browser);
        notices.map(|(it, at)| (it.n, at)).collect::<Vec<_>>()
    });
    assert!(looking.len() > 3);
    assert_eq!(looking, released);
}
