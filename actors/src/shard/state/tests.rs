//! State machine tests: rules that depend on the level of the shard.

mod gaps;
mod idle;
mod newcomers;
mod scene;

use std::sync::Arc;

use super::*;
use crate::directory::{KEY_PREFIX, Search, Searcher, Words};
use crate::ids::{Cid, Conversation, DeviceId, GroupId, Kind, MessageId};
use crate::message::access::Revocation;
use crate::message::{Content, Extra, Send, people};

fn user(name: &str) -> UserId {
    UserId::parse(name).unwrap()
}

fn apply(state: &mut State, commands: Vec<Command>) -> Vec<Outcome> {
    let batch = Batch { wall: Timestamp(1 << 40), commands, ..Batch::default() };
    state.apply(state.applied().0 + 1, 1, batch, &mut Vec::new())
}

/// Returns the creation of a group with a few members.
fn creation(name: &str) -> Command {
    let owner = UserId::of_group(&GroupId::parse(name).unwrap());
    let call = Box::new(Call::Create { title: "Club".into(), members: vec![user("bob")] });
    Command::Mailbox(owner, Change::Group { by: user("ann"), call, epoch: Epoch(1 << 80) })
}

/// Returns a message of a megabyte. Its copy waits in the outbox for the sender's shard.
fn message(number: u128) -> Command {
    let kind = Kind::parse("text").unwrap();
    let content =
        Content { kind, body: "x".repeat(1 << 20).into(), reply_to: None, extra: Extra::None };
    let send = Send {
        from: user("ann"),
        device: DeviceId::parse("phone").unwrap(),
        to: Conversation::User(user("bob")),
        cid: Cid::parse(&format!("c-{number}")).unwrap(),
        content: Arc::new(content),
    };
    Command::Mailbox(user("bob"), Change::Append { mid: MessageId(number), send: Box::new(send) })
}

#[test]
fn a_full_outbox_refuses_new_members_of_groups() {
    let mut state = State::new(ShardId(0), 1);
    apply(&mut state, vec![Command::Mailbox(user("bob"), Change::Open { epoch: Epoch(1 << 80) })]);
    apply(&mut state, (1..=32).map(message).collect());
    assert_eq!(apply(&mut state, vec![creation("old")]), [Outcome::Done], "the rule of level 1");
    apply(&mut state, vec![Command::level(2)]);
    let refused = Outcome::Refused(Refusal::Overloaded);
    assert_eq!(apply(&mut state, vec![creation("new")]), [refused]);
    assert!(!state.knows(&UserId::of_group(&GroupId::parse("new").unwrap())));
    let taken = Command::Taken { by: ShardId(0), upto: 9 };
    assert_eq!(apply(&mut state, vec![taken, creation("new")]), [Outcome::Done; 2]);
}

#[test]
fn a_shard_never_falls_to_a_lower_level() {
    let mut state = State::new(ShardId(0), 1);
    assert!(state.is_new());
    for (command, level) in [(2, 2), (1, 2), (2, 2)] {
        apply(&mut state, vec![Command::level(command)]);
        assert_eq!((state.level(), state.is_new()), (level, false));
    }
    let (head, ..) = state.checkpoint();
    let restored = State::restore(ShardId(0), 1, (3, 1), &head, BTreeMap::new()).unwrap();
    assert_eq!((restored.level(), restored.digest()), (2, state.digest()));
}

#[test]
fn a_newer_checkpoint_is_refused_and_not_damaged() {
    let mut state = State::new(ShardId(0), 1);
    apply(&mut state, vec![Command::level(level::NEWEST)]);
    let (mut head, ..) = state.checkpoint();
    head[0] = level::NEWEST + 1;
    let refused = State::restore(ShardId(0), 1, (1, 1), &head, BTreeMap::new()).err();
    assert!(matches!(refused, Some(BadBytes::Newer(_))), "{refused:?}");
}

#[test]
fn accounts_from_before_the_directory_get_their_entries_once() {
    let describe = |owner: &str, name: &str| {
        let profile = people::Profile { name: Some(name.into()), ..people::Profile::default() };
        Command::Mailbox(user(owner), Change::People(people::Call::Describe(profile)))
    };
    let names = |state: &State| {
        let (words, by) = (Words::default(), Searcher::User(user("me")));
        let found = state.search_directory(&Search { words, by, after: None, limit: 9 })?;
        Ok(found.people.into_iter().filter_map(|person| person.name).collect::<Vec<_>>().join(" "))
    };
    let owners = ["ann", "bob", "eve"];
    let mut old = State::new(ShardId(0), 1);
    for owner in owners {
        let open = Command::Mailbox(user(owner), Change::Open { epoch: Epoch(1 << 80) });
        apply(&mut old, vec![Command::level(2), open, describe(owner, &owner.to_uppercase())]);
    }
    apply(&mut old, vec![Command::Mailbox(user("eve"), Change::Revoke(Revocation::Lock))]);
    let (head, Changes { puts: heads, .. }, _) = old.checkpoint();
    assert_eq!(heads.len(), 3, "this level has no directory");
    let restart = |head: &[u8], blocks: &[checkpoint::Pair]| {
        let mailboxes = owners.map(|owner| (user(owner), 1)).into();
        let mut state = State::restore(ShardId(0), 1, (9, 1), head, mailboxes).unwrap();
        state.restore_directory(blocks).unwrap();
        state
    };

    let mut state = restart(&head, &[]);
    assert_eq!(state.heads_to_index(9), []);
    apply(&mut state, vec![Command::level(level::FLOOR)]);
    assert_eq!(names(&state), Err(Refusal::Upgrading));
    let read = state.heads_to_index(9);
    // A mailbox changes during the read of its head.
    let loader = checkpoint::Loader::new(user("ann"), std::slice::from_ref(&heads[0].1));
    let (mailbox, stored) = loader.unwrap().finish(&[]).unwrap();
    state.warm(user("ann"), mailbox, stored);
    apply(&mut state, vec![describe("ann", "Anna")]);
    for ((owner, _), (_, head)) in read.iter().zip(&heads) {
        state.index_head(owner, checkpoint::account_summary(head).unwrap());
    }
    assert_eq!(names(&state), Ok("Anna BOB".to_owned()));

    let (head, Changes { puts: mut blocks, .. }, _) = state.checkpoint();
    blocks.retain(|(key, _)| key[0] == KEY_PREFIX);
    let state = restart(&head, &blocks);
    assert_eq!((names(&state), state.is_dirty()), (Ok("Anna BOB".to_owned()), false));
}
