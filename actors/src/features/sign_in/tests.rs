//! Sign-in tests: repeated and late changes, limits, checkpoints, restores and erasure.

use super::challenges::CHALLENGES_MAX;
use super::passkeys::PASSKEYS_MAX;
use crate::features::password::Password;
use crate::ids::{Epoch, Timestamp, UserId};
use crate::lazy_box::Empty;
use crate::level::NEWEST;
use crate::mailbox::checkpoint::{self, CheckpointIndex, Loader};
use crate::mailbox::rules::{ISSUER_MARK, LARGE_GROUP, Mailbox, Now, Policy};
use crate::message::Refusal;
use crate::message::access::Grant;
use crate::message::group::LinkHash;
use crate::message::invitation::Call::{Advance, Create, Release, Revoke};
use crate::message::invitation::{Invitation, Stage, Use};
use crate::message::sign_in::{
    Attempt, Call, Challenge, Credential, Passkey, Refused, Registration, ResetLink,
};

const START: Timestamp = Timestamp(1_000);
const END: Timestamp = Timestamp(2_000);
const LINK: ResetLink = ResetLink { hash: LinkHash([9; 32]), expires_at: END, used_by: None };

fn mailbox() -> Mailbox {
    Mailbox::new(UserId::parse("ann").unwrap(), Epoch(1))
}

fn apply_at(mailbox: &mut Mailbox, call: Call, wall: Timestamp) -> Result<(), Refusal> {
    let now =
        Now { level: NEWEST, wall, cautious: wall, policy: Policy::default(), large: LARGE_GROUP };
    mailbox.features.change_sign_in(call, now, &mut Vec::new())
}

fn apply(mailbox: &mut Mailbox, call: Call) -> Result<(), Refusal> {
    apply_at(mailbox, call, START)
}

fn invitation(number: u8) -> Invitation {
    Invitation {
        hash: LinkHash([number; 32]),
        note: None,
        groups: Vec::new(),
        uses_max: 1,
        uses: Vec::new(),
        created_at: START,
        expires_at: END,
        is_revoked: false,
    }
}

fn challenge(value: usize) -> Challenge {
    Challenge { value: value as u128, expires_at: END, attempt: Attempt(1) }
}

fn add(number: usize, domain: &str) -> Call {
    let passkey = Passkey {
        id: [u8::try_from(number).unwrap()].into(),
        attestation: [7].into(),
        domain: domain.into(),
        label: None,
        created_at: START,
        used_at: START,
    };
    Call::AddPasskey(passkey, challenge(number), Grant::default())
}

fn reset(attempt: u64) -> Call {
    let credential = Credential::Password("hash".into());
    Call::Reset { hash: LINK.hash, attempt: Attempt(attempt), credential, keeps_tokens: false }
}

#[test]
fn a_late_release_spares_a_renewed_reservation() {
    let (mut ann, id) = (mailbox(), invitation(1).id());
    let mut change = |call| apply(&mut ann, Call::Invitation(call));
    let held =
        |user, until| Use { user: UserId::parse(user).unwrap(), stage: Stage::Reserved(until) };
    change(Create(invitation(1))).unwrap();
    for until in [START, END, START] {
        change(Advance(id, held("bob", until))).unwrap();
    }
    change(Release(id, held("bob", START))).unwrap();
    assert_eq!(change(Advance(id, held("cat", END))), Err(Refused::ReservedLink.into()));
    change(Release(id, held("bob", END))).unwrap();
    assert_eq!(change(Advance(id, held("cat", END))), Ok(()));
}

#[test]
fn a_registration_needs_a_free_name_and_its_deadline() {
    let registration = Registration { attempt: Attempt(1), invitation: None };
    let call =
        Call::Register { credential: Credential::Password("x".into()), registration, until: START };
    assert_eq!(call.creates_mailbox(false, START), Ok(true));
    assert_eq!(call.creates_mailbox(true, START), Err(Refusal::Taken));
    assert_eq!(call.creates_mailbox(false, END), Err(Refusal::Unavailable));
}

#[test]
fn a_user_has_ten_open_invitations_and_closed_ones_make_room() {
    let mut ann = mailbox();
    let create = |number| Call::Invitation(Create(invitation(number)));
    (0..10).for_each(|number| apply(&mut ann, create(number)).unwrap());
    for number in 10..50 {
        assert_eq!(apply(&mut ann, create(number)), Err(Refused::TooManyInvitations.into()));
        apply(&mut ann, Call::Invitation(Revoke(invitation(number - 1).id()))).unwrap();
        apply(&mut ann, create(number)).unwrap();
    }
    assert_eq!(ann.features.sign_in.invitations.listed().count(), 10);
    assert_eq!(ann.features.sign_in.invitations.weight(), 20 * invitation(0).weight());
}

#[test]
fn a_node_can_repeat_a_reset_but_a_client_cannot() {
    let mut ann = mailbox();
    for call in [Call::SetResetLink(Some(LINK)), reset(1), Call::SetResetLink(Some(LINK))] {
        apply(&mut ann, call).unwrap();
    }
    assert_eq!(apply(&mut ann, reset(2)), Err(Refused::UsedLink.into()));
    assert_eq!(apply(&mut ann, reset(1)), Ok(()));
    assert_eq!(ann.access().revocations(), 1);
    assert_eq!(apply(&mut ann, add(0, "a")), Err(Refusal::Revoked), "a request from before");
}

#[test]
fn passkeys_and_answered_challenges_are_limited() {
    let mut ann = mailbox();
    let log_in = |challenge| Call::UsePasskey([0].into(), challenge);
    (0..PASSKEYS_MAX).for_each(|number| apply(&mut ann, add(number, "a")).unwrap());
    assert_eq!(apply(&mut ann, add(99, "a")), Err(Refused::TooManyPasskeys.into()));
    (0..CHALLENGES_MAX).for_each(|value| apply(&mut ann, log_in(challenge(value))).unwrap());
    let next = Challenge { expires_at: Timestamp(3_000), ..challenge(99) };
    assert_eq!(apply(&mut ann, log_in(next)), Err(Refusal::Overloaded));
    assert_eq!(apply_at(&mut ann, log_in(next), END), Ok(()));
    assert_eq!(
        apply_at(&mut ann, log_in(challenge(0)), END),
        Err(Refused::ExpiredChallenge.into())
    );
}

#[test]
fn credentials_that_the_cluster_refuses_are_no_way_to_log_in() {
    let mut ann = mailbox();
    ann.features.password = Password::new("hash".into());
    apply(&mut ann, add(0, "old")).unwrap();
    apply(&mut ann, add(1, "new")).unwrap();
    let remove = |takes_passwords| Call::RemovePasskey {
        id: [1].into(),
        domain: "new".into(),
        takes_passwords,
    };
    assert_eq!(apply(&mut ann, remove(false)), Err(Refused::LastCredential.into()));
    assert_eq!(apply(&mut ann, remove(true)), Ok(()));
}

#[test]
fn an_account_belongs_to_its_passkeys_or_to_the_issuer() {
    let mut ann = mailbox();
    apply(&mut ann, add(0, "a")).unwrap();
    assert_eq!(
        ann.features.password.change("", ISSUER_MARK.into(), NEWEST),
        Err(Refusal::Conflict)
    );
    let mut foreign = mailbox();
    foreign.features.password = Password::new(ISSUER_MARK.into());
    for call in [add(0, "a"), Call::SetResetLink(Some(LINK)), reset(1)] {
        assert_eq!(apply(&mut foreign, call), Err(Refused::UserOfIssuer.into()));
    }
}

#[test]
fn a_checkpoint_keeps_everything_a_restore_the_passkeys_and_an_erasure_nothing() {
    let mut ann = mailbox();
    for call in
        [add(0, "a"), Call::SetResetLink(Some(LINK)), Call::Invitation(Create(invitation(1)))]
    {
        apply(&mut ann, call).unwrap();
    }
    let (_, head) =
        checkpoint::save(&mut ann, &mut CheckpointIndex::default(), NEWEST).puts.remove(0);
    assert_eq!(
        Loader::new(ann.features.owner.clone(), &[head]).unwrap().finish(&[]).unwrap().0,
        ann
    );
    let mut without = ann.clone();
    without.features.sign_in = Default::default();
    assert_ne!(checkpoint::digest(&ann), checkpoint::digest(&without));

    ann.renew(Epoch(2), START);
    let left = &ann.features.sign_in;
    assert_eq!((left.passkeys.all().len(), left.reset, left.invitations.weight()), (1, None, 0));
    ann.erase(NEWEST, &mut Vec::new());
    assert!(ann.features.sign_in.is_unused());
}
