//! Tests: links and keys of a bot, the limits of its account, and its life with its owner.

use super::*;
use crate::features::Policy;
use crate::ids::{DeviceId, Epoch};
use crate::level::NEWEST;
use crate::mailbox::checkpoint::{self, CheckpointIndex, Loader};
use crate::mailbox::rules::{Effect, Mailbox};
use crate::message::access::{Grant, LoginId};
use crate::message::sign_in::{self, Attempt, Credential};
use crate::message::standing;

/// Ann and her bot. Envelopes between them are delivered at once.
struct Scene {
    owner: Mailbox,
    bot: Mailbox,
    now: Now,
}

fn user(name: &str) -> UserId {
    UserId::parse(name).unwrap()
}

fn link(id: u8) -> Link {
    Link { hash: LinkHash([id; 32]), expires_at: Timestamp(1_000), is_used: false }
}

fn change(call: Call) -> Change {
    Change::Bots { call: call.into(), epoch: Epoch(1) }
}

fn reservation(name: &str) -> Reservation {
    Reservation { user: user(name), until: Timestamp(1) }
}

fn reserve(name: &str, void: &[Reservation]) -> Change {
    change(Call::Reserve { new: reservation(name), void: void.to_vec(), needs_right: true })
}

fn end_theft() -> Change {
    let credential = Credential::Password("hash".into());
    Change::Standing(standing::Call::EndTheft { attempt: Attempt(1), credential, by: None }.into())
}

fn login(mailbox: &Mailbox) -> Grant {
    Grant {
        login: LoginId(1),
        revocations: Some(mailbox.access().revocations()),
        ..Grant::default()
    }
}

impl Scene {
    fn new() -> Self {
        let (wall, policy) = (Timestamp(0), Policy::default());
        let now = Now { level: NEWEST, wall, cautious: wall, policy, large: 2 };
        let [owner, bot] = ["ann", "cron"].map(|name| Mailbox::new(user(name), Epoch(1)));
        let mut scene = Self { owner, bot, now };
        scene.owner(reserve("cron", &[])).unwrap();
        let bot = Bot::new(user("ann"), BotAccess::Write, link(1));
        scene.bot(change(Call::Create { bot, name: None, until: wall })).unwrap();
        scene
    }

    fn owner(&mut self, change: Change) -> Applied {
        let mut effects = Vec::new();
        self.owner.apply(change, 1, self.now, &mut effects)?;
        for effect in effects {
            if let Effect::Enclose(envelope) = effect {
                self.bot.receive(envelope.what, self.now, &mut Vec::new());
            }
        }
        Ok(())
    }

    fn bot(&mut self, change: Change) -> Applied {
        self.bot.apply(change, 1, self.now, &mut Vec::new()).map(drop)
    }

    fn join(&mut self, link: u8, key: u8) -> Applied {
        self.bot(change(Call::Join { link: LinkHash([link; 32]), key: LinkHash([key; 32]) }))
    }

    fn is_locked(&self) -> bool {
        self.bot.access().is_locked()
    }
}

#[test]
fn a_link_sets_one_key_and_ends_the_earlier_logins() {
    let mut scene = Scene::new();
    assert_eq!(scene.join(2, 7), Err(Refused::UnknownLink.into()));
    scene.join(1, 7).unwrap();
    let (grant, device) = (login(&scene.bot), DeviceId::parse("pc").unwrap());
    scene.bot(Change::LogIn { device, epoch: Epoch(1), grant: grant.clone().into() }).unwrap();
    scene.bot(change(Call::SetLink(link(1)))).unwrap();
    assert_eq!((scene.join(1, 7), scene.join(1, 8)), (Ok(()), Err(Refused::UsedLink.into())));
    scene.bot(change(Call::SetLink(link(2)))).unwrap();
    assert_eq!(scene.bot.access().check(&grant, None), Ok(()));

    scene.join(2, 8).unwrap();
    assert_eq!(scene.bot.access().check(&grant, None), Err(Refusal::Revoked));
    assert_eq!(scene.bot.devices(), []);
    scene.bot(change(Call::SetLink(link(3)))).unwrap();
    scene.now.wall = link(3).expires_at;
    assert_eq!(scene.join(3, 9), Err(Refused::ExpiredLink.into()));
}

#[test]
fn a_bot_gets_no_credential_and_no_bot() {
    let mut scene = Scene::new();
    let password =
        Change::ChangePassword { old: PASSKEY_MARK.into(), new: "hash".into(), revocation: None };
    let reset = Change::SignIn { call: sign_in::Call::SetResetLink(None).into(), epoch: Epoch(1) };
    for change in [password, reset, end_theft(), reserve("other", &[])] {
        assert_eq!(scene.bot(change), Err(Refused::Bot.into()));
    }
    assert_eq!(scene.owner(change(Call::SetLink(link(2)))), Err(Refusal::NotFound));
}

#[test]
fn only_its_owner_adds_a_bot_to_groups() {
    let Scene { bot, .. } = Scene::new();
    assert!(bot.is_contact(&user("ann")));
    assert_eq!(bot.admit_adding(&user("ann")), Ok(()));
    assert_eq!(bot.admit_adding(&user("eve")), Err(Refusal::NotAddable));
}

#[test]
fn an_owner_has_a_limited_number_of_bots() {
    let mut scene = Scene::new();
    (1..BOTS_MAX).for_each(|n| scene.owner(reserve(&format!("bot{n}"), &[])).unwrap());
    assert_eq!(scene.owner(reserve("cron", &[])), Ok(()), "a repeated request");
    let stale = Reservation { until: Timestamp(0), ..reservation("bot1") };
    assert_eq!(scene.owner(reserve("more", &[stale])), Err(Limit::Bots.into()));
    assert_eq!(scene.owner(reserve("more", &[reservation("bot1")])), Ok(()));
    scene.owner(Change::Standing(standing::Call::MayInvite(false).into())).unwrap();
    assert_eq!(scene.owner(reserve("cron", &[])), Err(Refused::MayNotInvite.into()));
}

#[test]
fn a_bot_is_locked_while_it_or_its_owner_is() {
    let mut scene = Scene::new();
    let [lock, unlock] = [Revocation::Lock, Revocation::Unlock].map(Change::Revoke);
    scene.owner(lock.clone()).unwrap();
    scene.bot(unlock.clone()).unwrap();
    assert!(scene.is_locked());
    assert_eq!(scene.join(1, 7), Err(Refusal::Locked));
    scene.bot(lock).unwrap();
    scene.owner(unlock.clone()).unwrap();
    assert!(scene.is_locked());
    scene.bot(unlock).unwrap();
    assert!(!scene.is_locked());

    scene.owner(Change::Standing(standing::Call::Close(login(&scene.owner)).into())).unwrap();
    assert!(scene.is_locked());
    scene.owner(Change::Standing(standing::Call::Reopen(login(&scene.owner)).into())).unwrap();
    assert!(!scene.is_locked());
    scene.owner(Change::Erase).unwrap();
    assert!(scene.is_locked());
}

#[test]
fn a_reserved_name_gives_no_power_over_the_bot_of_another_owner() {
    let mut scene = Scene { owner: Mailbox::new(user("eve"), Epoch(1)), ..Scene::new() };
    scene.owner(reserve("cron", &[])).unwrap();
    scene.owner(Change::Erase).unwrap();
    assert!(!scene.is_locked());
}

#[test]
fn the_end_of_a_theft_ends_the_keys_and_links_of_the_bots() {
    let mut scene = Scene::new();
    scene.join(1, 7).unwrap();
    scene.bot(change(Call::SetLink(link(2)))).unwrap();
    let grant = login(&scene.bot);
    scene.owner(end_theft()).unwrap();
    assert_eq!(scene.bot.features.bot().map(|bot| (bot.key, bot.link)), Some((None, None)));
    assert_eq!(scene.bot.access().check(&grant, None), Err(Refusal::Revoked));
}

#[test]
fn a_checkpoint_has_bot_and_owner_and_a_restore_ends_only_the_link() {
    let mut scene = Scene::new();
    scene.join(1, 7).unwrap();
    scene.bot(change(Call::SetLink(link(2)))).unwrap();
    for mailbox in [&mut scene.owner, &mut scene.bot] {
        let changes = checkpoint::save(mailbox, &mut CheckpointIndex::default(), NEWEST);
        let head: Vec<_> = changes.puts.into_iter().map(|(_, value)| value).collect();
        let loader = Loader::new(mailbox.features.owner.clone(), &head).unwrap();
        assert_eq!(loader.finish(&[]).unwrap().0.features, mailbox.features);
    }
    scene.bot.renew(Epoch(2), Timestamp(1));
    assert_eq!(scene.join(2, 8), Err(Refused::UnknownLink.into()));
    assert_eq!(scene.bot.features.bot().unwrap().key, Some(LinkHash([7; 32])));
}
