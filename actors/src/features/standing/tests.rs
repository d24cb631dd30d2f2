//! Tests: the steps of an older token can be undone for 14 days, and no longer.

use super::*;
use crate::features::keys::provisional;
use crate::ids::{Epoch, UserId};
use crate::level::NEWEST;
use crate::mailbox::checkpoint::{self, CheckpointIndex, Loader};
use crate::mailbox::rules::Mailbox;
use crate::message::access::LoginId;
use crate::message::keys::tests::entry;
use crate::message::sign_in::{Attempt, Challenge, Credential, Passkey, Refused};
use crate::message::{keys, recovery};

struct Scene {
    mailbox: Mailbox,
    now: Now,
}

fn name(text: &str) -> DeviceId {
    DeviceId::parse(text).unwrap()
}

fn challenge(value: u128) -> Challenge {
    Challenge { value, expires_at: Timestamp(u64::MAX), attempt: Attempt(1) }
}

impl Scene {
    fn new(owner: UserId) -> Self {
        let (wall, policy) = (Timestamp(0), Policy::default());
        let now = Now { level: NEWEST, wall, cautious: wall, policy, large: 2 };
        Self { mailbox: Mailbox::new(owner, Epoch(1)), now }
    }

    fn account() -> Self {
        Self::new(UserId::parse("bob").unwrap())
    }

    /// Creates a key directory with a phone and the spare key `.spare-owner`.
    fn keys() -> Self {
        let mut scene = Self::new(UserId::of_keys(&UserId::parse("bob").unwrap()));
        scene.change_keys(keys::Call::Append(scene.entry(1, "phone"))).unwrap();
        scene.change_keys(keys::Call::Recovery(scene.spare(".spare-owner").into())).unwrap();
        scene
    }

    fn apply(&mut self, change: Change) -> Applied {
        self.mailbox.features.apply(change, self.now, &mut Vec::new())
    }

    fn call(&mut self, call: Call) -> Applied {
        self.apply(Change::Standing(call.into()))
    }

    fn sign_in(&mut self, call: sign_in::Call) -> Applied {
        self.apply(Change::SignIn { call: call.into(), epoch: Epoch(1) })
    }

    fn change_keys(&mut self, call: keys::Call) -> Applied {
        self.apply(Change::Keys { call, epoch: Epoch(1) })
    }

    fn provisional(&mut self, call: provisional::Call) -> Applied {
        self.change_keys(keys::Call::Provisional(call.into()))
    }

    fn login(&self) -> Grant {
        let revocations = Some(self.mailbox.access().revocations());
        Grant { login: LoginId(1), revocations, ..Grant::default() }
    }

    fn entry(&self, n: usize, device: &str) -> Box<str> {
        let newest = self.mailbox.keys().chain().last().map(|newest| &**newest);
        entry("bob", n as u64, newest, &format!("add {device} ed25519:AAAA"))
    }

    fn spare(&self, spare: &str) -> recovery::Call {
        let entry = self.entry(self.mailbox.keys().chain().len() + 1, spare);
        let (chain, record) = (keys::hash(&entry).into(), Some("record".into()));
        recovery::Call::Spare {
            entry: Some(entry),
            chain,
            name: name(spare),
            record,
            revocations: 0,
        }
    }

    /// Lets an older token begin a chain with a spare key. Returns the call that brings it back.
    fn replace_chain(&mut self, spare: &str) -> provisional::Call {
        self.provisional(provisional::Call::Begin(self.entry(1, "kiosk"), name("kiosk"))).unwrap();
        self.provisional(provisional::Call::Spare(self.spare(spare), name("kiosk"))).unwrap();
        self.undo(spare)
    }

    fn undo(&self, spare: &str) -> provisional::Call {
        let chain = keys::hash(self.mailbox.keys().chain().last().unwrap()).into();
        provisional::Call::Undo { name: name(spare), chain }
    }

    /// Lets time pass, and passes the mailbox through a checkpoint.
    fn wait_until(&mut self, day: u64) {
        self.now.wall = Timestamp(day * 86_400_000);
        self.now.cautious = self.now.wall;
        if self.mailbox.due(self.now.policy).is_some_and(|due| due <= self.now.wall) {
            self.mailbox.expire(self.now, &mut Vec::new());
        }
        let changes = checkpoint::save(&mut self.mailbox, &mut CheckpointIndex::default(), NEWEST);
        let head: Vec<_> = changes.puts.into_iter().map(|(_, value)| value).collect();
        let loader = Loader::new(self.mailbox.features.owner.clone(), &head).unwrap();
        assert_eq!(loader.finish(&[]).unwrap().0.features, self.mailbox.features);
    }
}

#[test]
fn only_a_later_login_within_14_days_reopens_an_account() {
    let mut scene = Scene::account();
    let thief = scene.login();
    scene.call(Call::Close(thief.clone())).unwrap();
    assert_eq!(scene.call(Call::Reopen(thief.clone())), Err(Refusal::Revoked));
    assert_eq!(scene.mailbox.features.standing.spares_ended_before(scene.mailbox.access()), 0);
    scene.wait_until(13);
    assert!(scene.mailbox.account_summary().is_locked && scene.mailbox.node_work_due().is_none());
    scene.mailbox.log_in(&name("pc"), &scene.login(), scene.now, &mut Vec::new()).unwrap();
    assert_eq!(scene.call(Call::Close(thief)), Err(Refusal::Revoked), "a late repetition");
    scene.wait_until(20);
    assert!(!scene.mailbox.account_summary().is_locked);

    scene.call(Call::Close(scene.login())).unwrap();
    scene.wait_until(34);
    assert_eq!(scene.call(Call::Reopen(scene.login())), Err(Refusal::Gone));
    assert_eq!(scene.mailbox.node_work_due(), Some(Timestamp(0)));
    scene.mailbox.erase(NEWEST, &mut Vec::new());
    assert_eq!(scene.mailbox.features, Scene::account().mailbox.features);
}

#[test]
fn a_removed_passkey_comes_back_unless_the_removal_is_final() {
    let aside =
        || Call::SetPasskeyAside { id: [1].into(), domain: "d".into(), takes_passwords: true };
    let ends: [&dyn Fn(&mut Scene); 4] = [
        &|scene| scene.wait_until(27),
        &|scene| scene.sign_in(sign_in::Call::RemoveAllPasskeys).unwrap(),
        &|scene| {
            let (id, domain) = ([1].into(), "d".into());
            scene
                .sign_in(sign_in::Call::RemovePasskey { id, domain, takes_passwords: true })
                .unwrap();
        },
        &|scene| {
            let credential = Credential::Password("new".into());
            scene.call(Call::EndTheft { attempt: Attempt(1), credential, by: None }).unwrap();
        },
    ];
    for end in ends {
        let (mut scene, at) = (Scene::account(), Timestamp(0));
        scene.apply(Change::Register { epoch: Epoch(1), password: "hash".into() }).unwrap();
        let (id, attestation, domain) = ([1].into(), [7].into(), "d".into());
        let passkey = Passkey { id, attestation, domain, label: None, created_at: at, used_at: at };
        scene.sign_in(sign_in::Call::AddPasskey(passkey, challenge(1), scene.login())).unwrap();
        scene.call(aside()).unwrap();
        scene.wait_until(13);
        let replay = Challenge { attempt: Attempt(2), ..challenge(1) };
        assert!(scene.sign_in(sign_in::Call::UsePasskey([1].into(), replay)).is_err());
        assert!(scene.mailbox.features.sign_in.passkey(&[1]).is_none());
        scene.sign_in(sign_in::Call::UsePasskey([1].into(), challenge(2))).unwrap();
        assert!(scene.mailbox.features.sign_in.passkey(&[1]).is_some());
        scene.call(aside()).unwrap();
        end(&mut scene);
        let used = scene.sign_in(sign_in::Call::UsePasskey([1].into(), challenge(3)));
        assert_eq!(used, Err(Refused::UnknownPasskey.into()));
    }
}

#[test]
fn many_new_chains_of_a_thief_do_not_displace_the_chain_of_the_owner() {
    let mut scene = Scene::keys();
    let (before, undo) = (scene.mailbox.keys().present(), scene.undo(".spare-owner"));
    let thief: Vec<_> = (0..9).map(|n| scene.replace_chain(&format!(".spare-{n}"))).collect();
    scene.wait_until(13);
    for _repetition in 0..2 {
        scene.provisional(undo.clone()).unwrap();
        assert_eq!(scene.mailbox.keys().present(), before);
    }
    assert!(thief.into_iter().all(|undo| scene.provisional(undo) == Err(Refusal::NotFound)));
}

#[test]
fn time_a_fresh_chain_and_the_end_of_a_theft_make_a_new_chain_final() {
    let ends: [&dyn Fn(&mut Scene); 3] = [
        &|scene| scene.wait_until(14),
        &|scene| scene.change_keys(keys::Call::Append(scene.entry(1, "pc"))).unwrap(),
        &|scene| scene.provisional(provisional::Call::EndTheft).unwrap(),
    ];
    for end in ends {
        let mut scene = Scene::keys();
        let undo = scene.undo(".spare-owner");
        scene.replace_chain(".spare-thief");
        end(&mut scene);
        assert_eq!(scene.provisional(undo), Err(Refusal::NotFound));
    }
}

#[test]
fn a_clock_that_is_ahead_for_a_while_destroys_nothing() {
    let mut scene = Scene::account();
    scene.call(Call::Close(scene.login())).unwrap();
    scene.now.wall = Timestamp(365 * 86_400_000);
    scene.mailbox.expire(scene.now, &mut Vec::new());
    assert_eq!(scene.call(Call::Reopen(scene.login())), Err(Refusal::Gone));
    scene.wait_until(1);
    assert_eq!(scene.call(Call::Reopen(scene.login())), Ok(()));
}

#[test]
fn an_undo_ends_the_present_chain_instead_of_the_former_one() {
    let mut scene = Scene::keys();
    let (undo, owners) = (scene.undo(".spare-owner"), scene.mailbox.keys().chain().to_vec());
    scene.replace_chain(".spare-thief");
    let thiefs = scene.mailbox.keys().chain().to_vec();
    assert_eq!(scene.mailbox.keys().ended.entries(), [owners]);
    scene.provisional(undo).unwrap();
    assert_eq!(scene.mailbox.keys().ended.entries(), [thiefs]);
}

#[test]
fn a_chain_from_before_the_end_of_a_theft_never_comes_back() {
    let mut scene = Scene::keys();
    let undo = scene.undo(".spare-owner");
    scene.provisional(provisional::Call::EndTheft).unwrap();
    scene.replace_chain(".spare-new");
    assert_eq!(scene.provisional(undo), Err(Refusal::NotFound));
}
