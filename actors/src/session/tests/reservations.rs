//! Tests of a session's reservations: credit, order after a refusal, and commands to groups.

use super::*;
use crate::ids::GroupId;
use crate::message::Limit;
use crate::message::group::Call;
use crate::packet::{Cost, Reserved, Verdict};

/// Returns an answer with credit for this number of messages.
fn reserved(request: u32, verdicts: &[Verdict], messages: u64) -> ShardEvent {
    let stored = messages * Cost::of_message(&message("bob", "c", "hi")).stored;
    let credit = Cost { stored, ..Cost::CREDIT_MAX };
    let reserved = Reserved { verdicts: verdicts.to_vec(), all: Some(Vec::new()), credit };
    ShardEvent::Answer { request, answer: Ok(Answer::Reserved(Box::new(reserved))) }
}

/// Returns a session without credit and with six waiting messages, and its question.
fn asking() -> (Session, u32) {
    let (mut session, mut out) = (fresh(), Vec::new());
    session.authenticate(alice(), Start::Device, Timestamp(9), at(0), &mut out);
    let position = Ok(position(10, 10));
    session.tell(ShardEvent::Attached { generation: 1, position }, at(0), &mut out);
    for n in 1..=6 {
        session.send(RequestRef(n), message("bob", &format!("c{n}"), "hi"), at(1), &mut out);
    }
    (session, asked(&out)[0].0)
}

#[test]
fn messages_beyond_the_credit_wait_for_a_reservation() {
    let (mut session, question) = asking();
    let out = did(|out| session.tell(reserved(question, &[Verdict::Granted], 2), at(2), out));
    assert_eq!(positions(&out), [(1, 1, "c1"), (1, 2, "c2"), (1, 3, "c3")]);
    let question = asked(&out)[0].0;
    let out = did(|out| session.tell(reserved(question, &[Verdict::Granted], 2), at(3), out));
    assert_eq!(positions(&out), [(1, 4, "c4")], "unanswered messages use up the new credit");
    assert_eq!(asked(&out)[0].1.len(), 2);
    session.check();
}

#[test]
fn no_message_overtakes_one_without_storage() {
    let (mut session, question) = asking();
    let out = did(|out| session.tell(reserved(question, &[Verdict::StorageFull], 9), at(2), out));
    assert_eq!(refused(&out), [1, 2, 3, 4, 5, 6].map(|n| (n, Limit::StoredMessages.into())));
    assert!(session.streams_are_empty());
    session.check();
}

#[test]
fn a_command_reaches_its_group_once_after_the_reservation() {
    let (mut session, group) = (ready(), GroupId::parse("club").unwrap());
    let asks = |out: Vec<Output>, owner: UserId| matches!(&out[..], [Output::LeaderRequest(request)] if request.user == owner);
    let add = Question::Group { by: user("alice"), call: Box::new(Call::Add(vec![user("bob")])) };
    let out = did(|out| session.question_group(RequestRef(1), &group, add, at(1), out));
    assert!(asks(out, user("alice")));
    let out = did(|out| session.tell(reserved(1, &[], 0), at(2), out));
    assert!(asks(out, UserId::of_group(&group)));
    assert_eq!(did(|out| session.tell(reserved(1, &[], 0), at(3), out)), []);
}
