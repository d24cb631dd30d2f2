//! Tests: limits of spare keys, and the heads and chains that a key directory keeps.

use super::*;
use crate::features::change::Change;
use crate::ids::Epoch;
use crate::level::NEWEST;
use crate::mailbox::checkpoint::{self, CheckpointIndex, Loader};
use crate::mailbox::rules::{Mailbox, Policy};
use crate::message::keys::tests::entry;
use crate::message::uploaders::FileKey;

struct Scene {
    mailbox: Mailbox,
    now: Now,
}

const fn day(number: u64) -> Timestamp {
    Timestamp(number * DAY_MS)
}

impl Scene {
    /// Creates a directory with a phone and a spare key, on day 0.
    fn new(level: u8) -> Self {
        let mailbox = Mailbox::new(UserId::of_keys(&UserId::parse("bob").unwrap()), Epoch(1));
        let now =
            Now { level, wall: day(0), cautious: day(0), policy: Policy::default(), large: 2 };
        let mut scene = Self { mailbox, now };
        scene.begin_anew();
        scene
    }

    fn begin_anew(&mut self) {
        self.append(1, "phone").unwrap();
        self.add(".spare-a").unwrap();
    }

    fn add(&mut self, name: &str) -> Result<(), Refusal> {
        self.append(self.mailbox.keys().chain().len() as u64 + 1, name)
    }

    fn append(&mut self, n: u64, name: &str) -> Result<(), Refusal> {
        let newest = self.mailbox.keys().chain().last().map(|newest| &**newest);
        let next = entry("bob", n, newest, &format!("add {name} ed25519:AAAA"));
        self.mailbox.features.apply(
            Change::Keys { call: keys::Call::Append(next), epoch: Epoch(1) },
            self.now,
            &mut Vec::new(),
        )
    }

    fn call(&mut self, call: Call) -> Result<(), Refusal> {
        self.mailbox.features.apply(
            Change::Keys { call: keys::Call::Recovery(Box::new(call)), epoch: Epoch(1) },
            self.now,
            &mut Vec::new(),
        )
    }

    fn next_head(&self, spare: &str) -> Call {
        let Present { chain, backup, .. } = self.mailbox.keys().present();
        let (n, list) = (backup.n + 1, FileKey([0; 20]));
        let text = format!("n {n}\nfor {spare} AAAA\n").into();
        let head = Head { text, n, list, bytes: 1, stored_at: self.now.wall, renew_at: day(20) };
        Call::Write { head, chain: keys::hash(chain.last().unwrap()).into(), refilled_at: day(0) }
    }

    fn write(&mut self, spare: &str) {
        self.call(self.next_head(spare)).unwrap();
    }

    fn wait_until(&mut self, number: u64) {
        (self.now.wall, self.now.cautious) = (day(number), day(number));
        if self.mailbox.due(self.now.policy).is_some_and(|due| due <= day(number)) {
            self.mailbox.expire(self.now, &mut Vec::new());
        }
    }

    fn replaced(&self) -> Vec<u64> {
        self.mailbox.keys().replaced().heads.iter().map(|old| old.head.n).collect()
    }

    fn to_renew(&self) -> Vec<u64> {
        self.mailbox.keys().heads_to_renew().map(|head| head.n).collect()
    }
}

#[test]
fn four_spare_keys_fit_beside_eight_devices_from_level_3_on() {
    for (level, further) in [(2, [6, 0]), (NEWEST, [7, 3])] {
        let mut scene = Scene::new(level);
        let added = ["pc", ".spare-"]
            .map(|name| (0..20).filter(|n| scene.add(&format!("{name}{n}")).is_ok()).count());
        assert_eq!(added, further);
        scene.begin_anew();
        assert_eq!(scene.mailbox.keys().recovery.eq(&Recovery::new()), level == 2);
    }
}

#[test]
fn a_head_needs_the_next_number_and_the_newest_entry() {
    let mut scene = Scene::new(NEWEST);
    let [first, rival] = [".spare-a", ".spare-b"].map(|spare| scene.next_head(spare));
    assert_eq!([first.clone(), first].map(|call| scene.call(call)), [Ok(()); 2]);
    assert_eq!(scene.call(rival), Err(Refusal::Conflict));
    assert_eq!(scene.call(Call::Delete(0)), Err(Refusal::Conflict));
    let stale = scene.next_head(".spare-a");
    scene.add("pc").unwrap();
    assert_eq!(scene.call(stale), Err(Refusal::ChainMoved));
    assert!(scene.replaced().is_empty());
}

#[test]
fn a_thief_cannot_displace_the_last_head_and_its_chain_for_30_days() {
    let mut scene = Scene::new(NEWEST);
    (0..3).for_each(|_| scene.write(".spare-a"));
    let chain = scene.mailbox.keys().chain().to_vec();
    for step in 0..300 {
        scene.wait_until(step / 10);
        (0..2).for_each(|_| scene.write(".spare-thief"));
        scene.begin_anew();
    }
    assert_eq!(scene.replaced()[..2], [1, 3]);
    assert!(scene.replaced().len() < HEADS_MAX);
    assert_eq!(scene.mailbox.keys().replaced().chains[0].entries, chain);
    scene.wait_until(30);
    assert!(scene.replaced()[0] > 3 && scene.mailbox.keys().replaced().chains.is_empty());
}

#[test]
fn a_head_stays_for_ever_and_an_overdue_one_is_renewed_after_its_replacement() {
    let mut scene = Scene::new(NEWEST);
    (0..2).for_each(|_| scene.write(".spare-a"));
    assert_eq!(scene.to_renew(), [2]);
    scene.wait_until(9_000);
    scene.write(".spare-a");
    assert_eq!(scene.to_renew(), [3, 2]);
    scene.call(Call::Renewed { n: 2, next: day(9_020) }).unwrap();
    assert_eq!(scene.to_renew(), [3]);
}

#[test]
fn a_checkpoint_has_the_heads_until_the_account_is_erased() {
    let mut scene = Scene::new(NEWEST);
    (0..2).for_each(|_| scene.write(".spare-a"));
    let mut mailbox = scene.mailbox;
    let changes = checkpoint::save(&mut mailbox, &mut CheckpointIndex::default(), NEWEST);
    let head: Vec<_> = changes.puts.into_iter().map(|(_, value)| value).collect();
    let (restored, _) =
        Loader::new(mailbox.features.owner.clone(), &head).unwrap().finish(&[]).unwrap();
    assert_eq!(restored.keys(), mailbox.keys());
    mailbox.erase(NEWEST, &mut Vec::new());
    assert!(mailbox.keys().recovery.eq(&Recovery::new()));
}

#[test]
fn each_spare_key_keeps_its_last_head_of_a_day_from_level_4_on() {
    for (level, kept) in [(3, &[1][..]), (NEWEST, &[1, 2])] {
        let mut scene = Scene::new(level);
        scene.write(".spare-a");
        scene.write(".spare-b");
        scene.begin_anew();
        assert_eq!(scene.replaced(), kept);
    }
}
