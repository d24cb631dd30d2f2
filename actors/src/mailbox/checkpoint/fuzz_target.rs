//! Fuzz target for mailbox checkpoints: decodes untrusted bytes, and provides valid ones as seeds.

use super::{
    CheckpointIndex, Loader, Pair, Tail, chunk_key, digested_head, entries, groups, head_of, save,
};
use crate::ids::{
    Cid, Conversation, DeviceId, Epoch, GroupId, Kind, MessageId, Seq, Timestamp, UserId,
};
use crate::mailbox::cids;
use crate::mailbox::dedup_ledger::Row;
use crate::mailbox::rules::{Effect, LARGE_GROUP, Mailbox, Now, Policy};
use crate::message::group::Call;
use crate::message::{Content, EntryKind, Extra, Send, people};
use crate::packet::EnvelopeKind;
use crate::{codec, level};

/// Decodes a key or a value of a checkpoint. Returns whether the bytes were valid.
pub(crate) fn fuzz(bytes: &[u8]) -> bool {
    let Ok(owner) = UserId::parse("bob") else { return false };
    let run = entries(bytes).is_ok()
        || codec::decode_all::<Row>(bytes).is_ok()
        || codec::decode_all::<cids::Row>(bytes).is_ok()
        || codec::decode_all::<u32>(bytes).is_ok();
    let Ok(loader) = Loader::new(owner, &[bytes.to_vec()]) else {
        return run || head_of(bytes).is_some();
    };
    let values = vec![Vec::new(); loader.keys().len()];
    if let Ok((mut mailbox, mut stored)) = loader.finish(&values) {
        let _weight = mailbox.weight_of_memory() + mailbox.log().weight();
        let _changes = save(&mut mailbox, &mut stored, level::NEWEST);
    }
    true
}

/// Returns valid keys and values.
pub(crate) fn seeds() -> Vec<Pair> {
    let (Ok(bob), Ok(device)) = (UserId::parse("bob"), DeviceId::parse("phone")) else {
        return Vec::new();
    };
    let epoch = Epoch::new(Timestamp(1), 7);
    let mut mailbox = Mailbox::new(bob.clone(), epoch);
    let now = |n| Now {
        level: level::NEWEST,
        wall: Timestamp(n),
        cautious: Timestamp(n),
        policy: Policy::default(),
        large: LARGE_GROUP,
    };
    for n in 1..=9 {
        let now = now(n);
        let (Ok(cid), Ok(kind)) = (Cid::parse(&format!("c-{n}")), Kind::parse("text")) else {
            continue;
        };
        let content =
            Content { kind, body: "hello".repeat(12).into(), reply_to: None, extra: Extra::None };
        let send = Send {
            from: bob.clone(),
            device: device.clone(),
            to: Conversation::User(bob.clone()),
            cid,
            content: content.into(),
        };
        let _accepted = mailbox.append(send, MessageId(n.into()), now, &mut Vec::new());
    }
    if let Ok(ann) = UserId::parse("ann") {
        let _blocked = mailbox.change_settings(people::Call::Block(ann), &mut Vec::new());
    }
    let mut puts = save(&mut mailbox, &mut CheckpointIndex::default(), level::NEWEST).puts;
    if let Ok(cat) = UserId::parse("cat") {
        // This mailbox has all its rows in the head.
        let mut small = Mailbox::new(cat, epoch);
        let what = EnvelopeKind::Receipt { by: bob.clone(), delivered: Seq(2), read: Seq(1) };
        small.receive(what, now(1), &mut Vec::new());
        puts.extend(save(&mut small, &mut CheckpointIndex::default(), level::NEWEST).puts);
    }
    puts.extend(group_seeds(&bob, epoch, now(1)).unwrap_or_default());
    puts
}

/// Returns a head in a form of the oldest level, without the runs of its lists.
fn oldest_head(mailbox: &Mailbox) -> Vec<u8> {
    codec::encode(&(digested_head(mailbox), Tail::default(), groups(mailbox)))
}

/// Returns a group, and a member with waiting messages.
fn group_seeds(admin: &UserId, epoch: Epoch, now: Now) -> Option<Vec<Pair>> {
    let (club, dan) = (GroupId::parse("club").ok()?, UserId::parse("dan").ok()?);
    let (mut group, mut effects) = (Mailbox::new(UserId::of_group(&club), epoch), Vec::new());
    let call = Call::Create { title: "Club".into(), members: vec![dan.clone()] };
    group.apply_group_call(admin, &call, 4, now, &mut effects).ok()?;
    let mut member = Mailbox::new(dan, epoch);
    let Some(Effect::Spread(created)) = effects.first() else { return None };
    let references = [2, 4, 6].map(|seq| EntryKind::referring(club.clone(), Seq(seq), 1, seq == 4));
    for what in [&created.what].into_iter().chain(&references) {
        member.hear(what, None, now, &mut Vec::new());
    }
    let oldest = (chunk_key(&group.features.owner, 0), oldest_head(&group));
    let saved =
        [group, member].map(|mut it| save(&mut it, &mut CheckpointIndex::default(), level::NEWEST));
    Some(saved.into_iter().flat_map(|changes| changes.puts).chain([oldest]).collect())
}
