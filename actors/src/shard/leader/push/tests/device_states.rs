//! Tests of the times of Web Push for each state of a device: the table in the users' manual.

use super::*;
use crate::packet::Signal;
use crate::user::attention::Attention::{self, Attended, Unattended, Unreported};

/// An unattended or hidden page.
const AWAY: Attention = Unattended(Duration::ZERO);
const STEP: Duration = Duration::from_millis(50);

/// Bob with a subscribed phone and a desktop, and the Web Pushes with their times in milliseconds.
struct Scene {
    bench: Bench,
    connected: Vec<ConnectedDevice>,
    /// Devices that acknowledge each message at once.
    running: Vec<&'static str>,
    pushes: Vec<u64>,
}

impl Scene {
    fn new(connected: &[(&str, Attention)], running: &[&'static str]) -> Self {
        let mut bench = Bench::new(&["phone", "desktop"]);
        bench.push.prompt = Some(prompt::PromptChecks::default());
        bench.mailbox.subscribe(device("phone"), Some("of phone".into())).unwrap();
        let connected = connected.iter().map(|(name, state)| (device(name), *state)).collect();
        Self { bench, connected, running: running.to_vec(), pushes: Vec::new() }
    }

    fn message(&mut self, from: &str) {
        self.bench.message(from);
        self.logged();
    }

    fn logged(&mut self) {
        let last = self.bench.mailbox.log().head();
        let span = Span { after: Number(last.0 - 1), last };
        self.bench.push.prompt.as_mut().unwrap().logged(&user("bob"), span, self.bench.now);
        self.running.iter().for_each(|name| self.bench.acknowledge(name, last.0));
    }

    /// Lets time pass. Returns the times of all Web Pushes so far.
    fn pass(&mut self, time: Duration) -> &[u64] {
        let end = self.bench.now + time;
        while self.bench.now < end {
            let Bench { push, mailbox, cache, now, notices, .. } = &mut self.bench;
            let (seen, mut sent) = (notices.len(), Vec::new());
            while let Some(check) = push.prompt.as_mut().unwrap().take_due(*now) {
                let devices = PendingCursors::default().reachable(&user("bob"), mailbox);
                sent.extend(push.look_promptly(
                    &check,
                    mailbox,
                    &devices,
                    &self.connected,
                    cache,
                    *now,
                ));
            }
            self.bench.tick();
            sent.extend(self.bench.notices[seen..].iter().map(|(notice, _)| notice.clone()));
            sent.retain(|it| it.subscription.is_some() && it.services != Services::Operator);
            self.pushes.extend(sent.iter().map(|_| millis(self.bench.now)));
            self.bench.now += STEP;
        }
        &self.pushes
    }
}

#[test]
fn the_time_of_a_push_follows_the_states_of_the_devices() {
    type Row =
        (&'static str, &'static [(&'static str, Attention)], &'static [&'static str], Option<u64>);
    let rows: [Row; 11] = [
        ("closed", &[], &[], Some(0)),
        ("attended", &[("phone", Attended)], &["phone"], None),
        ("unattended or hidden", &[("phone", AWAY)], &["phone"], None),
        ("frozen while hidden", &[("phone", AWAY)], &[], Some(2_000)),
        ("socket has died in use", &[("phone", Attended)], &[], Some(2_000)),
        ("closed, desktop attended", &[("desktop", Attended)], &["desktop"], Some(22_500)),
        ("closed, desktop unattended", &[("desktop", AWAY)], &["desktop"], Some(0)),
        ("closed, desktop has just died", &[("desktop", Attended)], &[], Some(2_000)),
        (
            "frozen, desktop attended",
            &[("phone", AWAY), ("desktop", Attended)],
            &["desktop"],
            Some(22_500),
        ),
        ("closed, released client", &[("desktop", Unreported)], &[], Some(22_500)),
        ("released client is frozen", &[("phone", Unreported)], &[], Some(22_500)),
    ];
    for (state, connected, running, expected) in rows {
        let mut scene = Scene::new(connected, running);
        scene.message("ann");
        assert_eq!(scene.pass(4 * AFTER), expected.as_slice(), "{state}");
    }
}

#[test]
fn a_device_that_was_silent_for_months_is_notified_at_once() {
    for days in [40, 400] {
        let mut scene = Scene::new(&[], &[]);
        scene.bench.now = Duration::from_secs(days * 86_400);
        let now = scene.bench.wall();
        scene.bench.mailbox.expire(now, &mut Vec::new());
        scene.message("ann");
        assert_eq!(scene.pass(4 * AFTER), [days * 86_400_000]);
    }
}

#[test]
fn a_burst_causes_a_push_at_once_and_then_one_every_three_seconds() {
    let mut scene = Scene::new(&[], &[]);
    for _ in 0..50 {
        scene.message("ann");
        scene.pass(2 * STEP);
    }
    assert_eq!(scene.pass(8 * AFTER), [0, 3_000, 6_000]);
}

#[test]
fn a_busy_group_gets_growing_pauses_while_no_look_is_reported() {
    let mut scene = Scene::new(&[], &[]);
    scene.bench.mailbox.features.add_looking_browser(device("phone"));
    let news = Arc::new(News::Created { title: "Club".into(), users: vec![user("bob")] });
    let (group, by) = (club(), user("ann"));
    scene.bench.hear(&EntryKind::Group { group, seq: Seq(1), at: CREATED_AT, by, news });
    for seq in 2..120 {
        scene.bench.post("ann", Seq(seq), false);
        scene.logged();
        scene.pass(Duration::from_secs(1));
    }
    assert_eq!(scene.pushes, [0, 3_000, 6_000, 9_000, 24_000, 54_000, 114_000]);
}

#[test]
fn the_service_of_the_operator_keeps_its_times() {
    let (mut prompt, mut plain) = (Scene::new(&[], &[]), Scene::new(&[], &[]));
    prompt.message("ann");
    plain.bench.message("ann");
    let [prompt, plain] = [&mut prompt, &mut plain].map(|scene| {
        scene.pass(8 * AFTER);
        let notices = scene.bench.notices.iter().filter(|(it, _)| it.services != Services::Browser);
        notices.map(|(it, at)| (it.device.clone(), it.n, *at)).collect::<Vec<_>>()
    });
    assert_eq!((prompt.len(), &prompt), (4, &plain));
}

#[test]
fn a_blocked_member_of_a_group_causes_no_prompt_push() {
    let mut scene = Scene::new(&[], &[]);
    let news = Arc::new(News::Created { title: "Club".into(), users: vec![user("bob")] });
    let (group, by) = (club(), user("ann"));
    scene.bench.hear(&EntryKind::Group { group, seq: Seq(1), at: CREATED_AT, by, news });
    scene.bench.block("eve");
    for (from, seq) in [("eve", 2), ("ann", 3)] {
        scene.bench.post(from, Seq(seq), false);
        scene.logged();
        scene.pass(AFTER / 2);
    }
    assert_eq!(scene.pushes, [10_000]);
}

fn ring(id: u64) -> Ring {
    let (conv, from, device) = (conv("ann"), user("ann"), device("laptop"));
    let signal = Signal { id, conv, from, device, body: "{}".into(), urgent: true };
    Ring::new(&user("bob"), &signal, CREATED_AT)
}

#[test]
fn a_ring_is_overdue_after_two_seconds_for_the_devices_that_have_not_confirmed_it() {
    let mut waiting = rings::Unconfirmed::default();
    for id in [1, 2] {
        waiting.add(ring(id), vec![device("phone"), device("desktop")], Duration::ZERO);
        waiting.confirm(&user("bob"), id, &device("desktop"));
    }
    waiting.confirm(&user("bob"), 1, &device("phone"));
    waiting.confirm(&user("eve"), 2, &device("phone"));
    let mut overdue = |now, is_cold| waiting.take_due(now, |_| is_cold).map(|(_, devices)| devices);
    assert_eq!(overdue(ANSWER_WITHIN - STEP, false), None);
    assert_eq!(overdue(ANSWER_WITHIN, true), None, "the mailbox is being read");
    assert_eq!(overdue(ANSWER_WITHIN, false), Some(vec![device("phone")]));
    assert_eq!(overdue(AFTER, false), None);
}

#[test]
fn a_ring_counts_once_against_the_limit_of_its_sender() {
    let mut bench = Bench::new(&["phone"]);
    let (devices, mut out) = (bench.mailbox.devices(), Vec::new());
    for id in 0..11 {
        let mut ring = ring(id);
        (0..2).for_each(|_| bench.push.ring(&mut ring, &bench.mailbox, &devices, STEP, &mut out));
    }
    assert_eq!(out.iter().filter(|it| matches!(it, Output::Wake(_))).count(), 20);
}
