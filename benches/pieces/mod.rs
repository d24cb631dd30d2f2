//! Message steps: work of the nodes for one message between two users, in separate parts.
//!
//! The order is that of the message's way: gateway, session, link, Raft log, state, mailbox, user,
//! session, gateway. Bodies have 160 bytes. Names and ids are as long as in the load example.

use std::hint::black_box;
use std::sync::Arc;
use std::time::Duration;

use actors::cluster::frame::{HEAD_BYTES, Packer, unpack};
use actors::ids::{
    BootId, Cid, Conversation, DeviceId, Epoch, Kind, MessageId, NodeId, Number, Seq, SessionId,
    ShardId, Timestamp, UserId, shard_of,
};
use actors::level::NEWEST;
use actors::mailbox::change::Change;
use actors::mailbox::rules::{Mailbox, Now, Policy};
use actors::message::access::Grant;
use actors::message::{Accepted, Content, Entry, EntryKind, Extra, Position, Resumed, Send};
use actors::packet::{
    Answer, Cost, Envelope, EnvelopeKind, LeaderRequest, Packet, Question, Reserved, ShardEvent,
    ShardRequest, Start, StreamPosition, Verdict,
};
use actors::session::{Identity, Output, RequestRef, Session};
use actors::shard::state::{Batch, Command, State};
use actors::user::rules::{Input, Limits, User};
use rookery::gateway::{Format, benchmarks};

/// Number of messages in steps that handle several at once.
pub(crate) const TOGETHER: u64 = 16;
/// Number of messages after which a growing log is replaced by an empty one.
const ANEW: u64 = 8_192;
const SHARDS: u16 = 64;
const FORMAT: Format = Format::Json;

/// Repeatable step.
pub(crate) struct Piece {
    /// Name of the step.
    pub(crate) name: &'static str,
    /// Number of messages that one execution handles.
    pub(crate) messages: u64,
    /// Function that executes the step once.
    pub(crate) run: Box<dyn FnMut()>,
}

fn piece(name: &'static str, messages: u64, run: impl FnMut() + 'static) -> Piece {
    Piece { name, messages, run: Box::new(run) }
}

/// Returns all steps.
#[must_use]
pub(crate) fn all() -> Vec<Piece> {
    vec![
        input(),
        read_send(),
        read_ack(),
        session_sends(),
        link_packs(),
        link_unpacks(),
        log_encodes(),
        log_decodes(),
        state_appends(),
        state_receives(),
        mailbox_appends(),
        mailbox_acknowledges(),
        outbox_reads(),
        user_pushes(),
        session_entries(),
        write_message(),
        write_check_mark(),
        write_receipt(),
    ]
}

fn user(name: &str) -> UserId {
    UserId::parse(name).expect("a name")
}

fn alice() -> UserId {
    user("load-1a2b3c4d-s17")
}

fn bob(number: u64) -> UserId {
    user(&format!("load-1a2b3c4d-r{number}"))
}

fn phone() -> DeviceId {
    DeviceId::parse("receiver").expect("a name")
}

fn at(ms: u64) -> Timestamp {
    Timestamp(1_700_000_000_000 + ms)
}

fn content() -> Arc<Content> {
    let kind = Kind::parse("text").expect("a kind");
    Arc::new(Content { kind, body: "x".repeat(160).into(), reply_to: None, extra: Extra::None })
}

fn letter(to: &UserId, number: u64) -> Send {
    Send {
        from: alice(),
        device: phone(),
        to: Conversation::User(to.clone()),
        cid: Cid::parse(&format!("1a2b3c4d-{number}")).expect("a cid"),
        content: content(),
    }
}

/// Returns a message like the template, with its own id.
fn like(template: &Send, number: u64) -> Send {
    let cid = Cid::parse(&format!("1a2b3c4d-{number}")).expect("a cid");
    Send { cid, ..template.clone() }
}

/// Creates the input for other steps. Their results include this cost.
fn input() -> Piece {
    let (template, mut number) = (letter(&bob(17), 0), 0);
    piece("(create a message for other steps)", 1, move || {
        number += 1;
        black_box(like(black_box(&template), number));
    })
}

fn message(n: u64) -> Entry {
    let what = EntryKind::Message {
        mid: MessageId::new(at(n), u128::from(n)),
        from: alice(),
        device: phone(),
        seq: Seq(n),
        content: content(),
    };
    Entry { n: Number(n), at: at(n), what }
}

fn numbered(template: &Entry, n: u64) -> Entry {
    Entry { n: Number(n), ..template.clone() }
}

fn accepted(seq: u64) -> Accepted {
    Accepted { mid: MessageId::new(at(seq), 7), seq: Seq(seq), at: at(seq), dup: false }
}

fn session_id() -> SessionId {
    SessionId { node: NodeId(1), boot: BootId(7), count: 1 }
}

fn position(n: u64) -> Position {
    let (from, head) = (Number(n), Number(n));
    Position { epoch: Epoch(7), from, head, resumed: Resumed::NotAsked }
}

fn read_send() -> Piece {
    let frame = format!(
        "{{\"id\":\"17\",\"op\":\"send\",\"d\":{{\"to\":\"u:{}\",\"cid\":\"1a2b3c4d-17\",\"kind\":\"text\",\"body\":\"{}\"}}}}",
        bob(17),
        "x".repeat(160)
    );
    piece("gateway: read a send", 1, move || {
        assert!(benchmarks::reads_send(FORMAT, black_box(frame.as_bytes())));
    })
}

fn read_ack() -> Piece {
    let frame = br#"{"op":"ack","d":{"n":12345}}"#;
    piece("gateway: read an ack", 1, move || {
        assert!(benchmarks::reads_ack(FORMAT, black_box(frame)));
    })
}

/// Returns an attached session.
fn session() -> Session {
    let limits = Arc::new(actors::session::Limits::default());
    let mut session = Session::new(session_id(), SHARDS, limits);
    let mut out = Vec::new();
    session.authenticate(
        Identity::new(alice(), phone(), Grant::default()),
        Start::Device,
        at(0),
        Duration::ZERO,
        &mut out,
    );
    let position = Ok(position(0));
    session.tell(ShardEvent::Attached { generation: 1, position }, Duration::ZERO, &mut out);
    session
}

/// Answers the question about ids in use. A session asks it only with its first send.
fn no_cids(out: &[Output]) -> Option<ShardEvent> {
    out.iter().find_map(|output| match output {
        Output::LeaderRequest(LeaderRequest {
            ask: ShardRequest::Question { request, question: Question::Reserve { claims, .. } },
            ..
        }) => {
            let (verdicts, all) = (vec![Verdict::Granted; claims.len()], Some(Vec::new()));
            let reserved = Reserved { verdicts, all, credit: Cost::CREDIT_MAX };
            let answer = Answer::Reserved(Box::new(reserved));
            Some(ShardEvent::Answer { request: *request, answer: Ok(answer) })
        }
        _ => None,
    })
}

fn session_sends() -> Piece {
    let (mut session, mut out, to) = (session(), Vec::new(), bob(17));
    let (template, mut number) = (letter(&to, 0), 0);
    piece("session: a send and its answer", 1, move || {
        number += 1;
        let now = Duration::from_micros(number);
        session.send(RequestRef(number as u32), like(&template, number), now, &mut out);
        if let Some(told) = no_cids(&out) {
            session.tell(told, now, &mut out);
        }
        let position = out.drain(..).find_map(|output| match output {
            Output::LeaderRequest(LeaderRequest {
                ask: ShardRequest::Send { position, .. },
                ..
            }) => Some(position),
            _ => None,
        });
        let position = position.expect("a send goes to the shard leader");
        let tell = ShardEvent::Sent { to: to.clone(), position, result: Ok(accepted(number)) };
        session.tell(tell, now, &mut out);
        assert!(matches!(out.pop(), Some(Output::Sent { .. })));
        out.clear();
    })
}

fn asks() -> Vec<Packet> {
    let ask = |number: u64| {
        let user = bob(number);
        let shard = shard_of(&user, SHARDS);
        let position = StreamPosition { generation: 1, count: 17 };
        let ask = ShardRequest::Send { position, send: Box::new(letter(&user, number)) };
        Packet::LeaderRequest(LeaderRequest { shard, user, session: session_id(), ask })
    };
    (0..TOGETHER).map(ask).collect()
}

fn link_packs() -> Piece {
    let (asks, mut packer) = (asks(), Packer::default());
    piece("link: pack a send", TOGETHER, move || {
        for ask in &asks {
            packer.push(black_box(ask)).expect("it is short");
        }
        black_box(packer.take());
    })
}

fn link_unpacks() -> Piece {
    let mut packer = Packer::default();
    for ask in asks() {
        packer.push(&ask).expect("it is short");
    }
    let frame = packer.take().pop().expect("a frame");
    piece("link: unpack a send", TOGETHER, move || {
        let (packets, _) = unpack(black_box(&frame[HEAD_BYTES..]));
        assert_eq!(packets.len() as u64, TOGETHER);
    })
}

/// Returns a message for each of some users.
fn templates() -> Vec<Send> {
    (0..TOGETHER).map(|of| letter(&bob(of), 0)).collect()
}

/// Returns a batch that sends one message to each of these users.
fn appends(templates: &[Send], number: u64) -> Batch {
    let append = |(of, template): (u64, &Send)| {
        let number = number * TOGETHER + of;
        let mid = MessageId::new(at(number), u128::from(number));
        let send = Box::new(like(template, number));
        Command::Mailbox(send.to.owner(), Change::Append { mid, send })
    };
    Batch {
        wall: at(number),
        commands: (0..).zip(templates).map(append).collect(),
        ..Batch::default()
    }
}

fn log_encodes() -> Piece {
    let batch = appends(&templates(), 1);
    piece("log: encode a send", TOGETHER, move || {
        black_box(black_box(&batch).encode(NEWEST));
    })
}

fn log_decodes() -> Piece {
    let bytes = appends(&templates(), 1).encode(NEWEST);
    piece("log: decode a send", TOGETHER, move || {
        let batch = Batch::decode(black_box(&bytes)).expect("it was just written");
        assert_eq!(batch.commands.len() as u64, TOGETHER);
    })
}

/// Returns the state of a shard in which the sender and all recipients have a device.
fn state() -> State {
    let mut state = State::new(ShardId(3), SHARDS);
    let connect = |user: UserId| {
        let change = Change::Connect { device: phone(), epoch: Epoch(7) };
        Command::Mailbox(user, change)
    };
    let mut commands: Vec<Command> = (0..TOGETHER).map(|of| connect(bob(of))).collect();
    commands.push(connect(alice()));
    state.apply(1, 1, Batch { wall: at(0), commands, ..Batch::default() }, &mut Vec::new());
    state
}

fn state_appends() -> Piece {
    let (mut state, mut happened, mut number) = (state(), Vec::new(), 1);
    let templates = templates();
    piece("state: apply a send", TOGETHER, move || {
        if number * TOGETHER > ANEW {
            (state, number) = (self::state(), 1);
        }
        number += 1;
        let outcomes = state.apply(number, 1, appends(&templates, number), &mut happened);
        assert_eq!(outcomes.len() as u64, TOGETHER);
        // Removes the envelopes, as after a confirmation by the sender's shard.
        let to = shard_of(&alice(), SHARDS);
        let taken = Command::Taken { by: to, upto: state.outbox().range(to).1 };
        number += 1;
        state.apply(
            number,
            1,
            Batch { wall: at(number), commands: vec![taken], ..Batch::default() },
            &mut happened,
        );
        happened.clear();
    })
}

/// Returns the sender's copies of the messages to these users.
fn copies(templates: &[Send], first: u64) -> Vec<Envelope> {
    let copy = |(number, template): (u64, &Send)| {
        let Send { from, device, to, cid, content } = like(template, number);
        let (mid, seq) = (MessageId::new(at(number), 7), Seq(number / TOGETHER + 1));
        let what = EnvelopeKind::Sent { mid, conv: to, seq, at: at(number), cid, device, content };
        Envelope { to: from, what }
    };
    (first..).zip(templates).map(copy).collect()
}

fn state_receives() -> Piece {
    let (mut state, mut happened) = (state(), Vec::new());
    let (templates, mut index, mut first) = (templates(), 1, 1);
    piece("state: apply the sender's copy", TOGETHER, move || {
        if first > ANEW {
            (state, index, first) = (self::state(), 1, 1);
        }
        index += 1;
        let receive =
            Command::Receive { from: ShardId(9), first, envelopes: copies(&templates, first) };
        first += TOGETHER;
        state.apply(
            index,
            1,
            Batch { wall: at(index), commands: vec![receive], ..Batch::default() },
            &mut happened,
        );
        happened.clear();
    })
}

fn now(ms: u64) -> Now {
    Now {
        level: actors::level::NEWEST,
        wall: at(ms),
        cautious: at(ms),
        policy: Policy::default(),
        large: 32,
    }
}

fn mailbox() -> Mailbox {
    let mut mailbox = Mailbox::new(bob(17), Epoch(7));
    mailbox.ensure_device(&phone(), now(0)).expect("it is the first");
    mailbox
}

fn mailbox_appends() -> Piece {
    let (mut mailbox, mut effects, mut number) = (mailbox(), Vec::new(), 0);
    let template = letter(&bob(17), 0);
    piece("mailbox: append", 1, move || {
        if number == ANEW {
            (mailbox, number) = (self::mailbox(), 0);
        }
        number += 1;
        let mid = MessageId::new(at(number), u128::from(number));
        let stored = mailbox.append(like(&template, number), mid, now(number), &mut effects);
        assert!(stored.is_ok_and(|accepted| !accepted.dup));
        effects.clear();
    })
}

/// Includes an append, because only a stored message can be acknowledged.
fn mailbox_acknowledges() -> Piece {
    let (mut mailbox, mut effects, mut number) = (mailbox(), Vec::new(), 0);
    let (template, device) = (letter(&bob(17), 0), phone());
    piece("mailbox: append and acknowledge", 1, move || {
        if number == ANEW {
            (mailbox, number) = (self::mailbox(), 0);
        }
        number += 1;
        let mid = MessageId::new(at(number), u128::from(number));
        let stored = mailbox.append(like(&template, number), mid, now(number), &mut effects);
        assert!(stored.is_ok());
        mailbox.acknowledge(&device, Number(number), now(number), &mut effects);
        effects.clear();
    })
}

fn outbox_reads() -> Piece {
    let mut state = state();
    state.apply(2, 1, appends(&templates(), 2), &mut Vec::new());
    let to = shard_of(&alice(), SHARDS);
    piece("outbox: read an envelope", TOGETHER, move || {
        let (first, _) = state.outbox().range(to);
        let read = state.outbox().read(to, first, 256, 96 * 1_024);
        assert_eq!(read.len() as u64, TOGETHER);
        black_box(read);
    })
}

/// Returns a user with one session that has received everything.
fn connected() -> User {
    let mut user = User::new(Limits::default());
    let attach = Input::Attach {
        session: session_id(),
        generation: 1,
        device: phone(),
        since: at(0),
        start: Start::Device,
        position: position(0),
        acked: Number(0),
    };
    user.handle(attach, &mut Vec::new());
    user
}

fn user_pushes() -> Piece {
    let (mut user, mut out, mut n) = (connected(), Vec::new(), 0);
    let template = message(0);
    piece("user: push an entry, hear its ack", 1, move || {
        n += 1;
        user.handle(Input::Logged { entries: vec![numbered(&template, n)] }, &mut out);
        assert_eq!(out.len(), 1);
        out.clear();
        let ack = Input::Acknowledge { session: session_id(), generation: 1, n: Number(n) };
        user.handle(ack, &mut out);
        out.clear();
    })
}

fn session_entries() -> Piece {
    let (mut session, mut out, mut n) = (session(), Vec::new(), 0);
    let template = message(0);
    piece("session: an entry and its ack", 1, move || {
        n += 1;
        let now = Duration::from_micros(n);
        let tell = ShardEvent::Entries {
            generation: 1,
            entries: vec![numbered(&template, n)],
            head: Number(n),
        };
        session.tell(tell, now, &mut out);
        assert!(out.iter().any(|output| matches!(output, Output::Entries { .. })));
        out.clear();
        session.ack(Number(n), &mut out).expect("it was sent");
        out.clear();
    })
}

fn write_message() -> Piece {
    let entry = message(12_345);
    piece("gateway: write a message", 1, move || {
        black_box(benchmarks::writes_event(FORMAT, black_box(&entry).clone()));
    })
}

fn write_check_mark() -> Piece {
    piece("gateway: write a check mark", 1, move || {
        black_box(benchmarks::writes_answer(FORMAT, black_box("17"), Ok(accepted(12_345))));
    })
}

fn write_receipt() -> Piece {
    let conv = Conversation::User(bob(17));
    let (by, delivered, read) = (Some(bob(17)), Seq(12_345), Seq(0));
    let what = EntryKind::Receipt { conv, by, delivered, read };
    let entry = Entry { n: Number(12_345), at: at(1), what };
    piece("gateway: write a receipt", 1, move || {
        black_box(benchmarks::writes_event(FORMAT, black_box(&entry).clone()));
    })
}
