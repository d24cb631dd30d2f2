//! Absences: the changes of level 5 in a recorded log, which random commands would not reach.
//!
//! Kim writes to Lea and Max, who are both away until the messages expire. Only Lea comes back.

use actors::ids::{
    Cid, Conversation, DeviceId, Epoch, GroupId, Kind, MessageId, Number, Timestamp, UserId,
};
use actors::mailbox::change::Change;
use actors::message::group::Call;
use actors::message::{Content, Extra, Send, keys};

use super::recording::{self, user};

/// Time of the first step. The messages have expired when the other commands of the log begin.
pub(super) const BEGIN: Timestamp = Timestamp(recording::BEGIN.0 - 5 * 86_400_000);
const EPOCH: Epoch = Epoch::new(BEGIN, 5);
const NAMES: [&str; 3] = ["kim", "lea", "max"];

/// Changes, each with the owner of its mailbox.
type Changes = Vec<(UserId, Change)>;

/// Returns steps whose changes all succeed, each with its time.
pub(super) fn steps() -> Vec<(Timestamp, Changes)> {
    let back = recording::BEGIN;
    let (trip, hike) = (Conversation::Group(group("trip")), Conversation::Group(group("hike")));
    let lea = Conversation::User(user("lea"));
    let missed = vec![
        message(BEGIN, 1, &lea, ".mls", "AAAA BBBB"),
        message(BEGIN, 2, &lea, "text", "missed"),
        message(BEGIN, 3, &trip, "text", "missed"),
        message(BEGIN, 4, &hike, "text", "missed"),
    ];
    let fresh = vec![
        (user("lea"), Change::Connect { device: device("phone"), epoch: EPOCH }),
        message(back, 5, &lea, "text", "fresh"),
        message(back, 6, &trip, "text", "fresh"),
    ];
    let acknowledge = Change::Acknowledge { device: device("phone"), n: Number(6) };
    let renew = |n, is_reported| Change::Renew { epoch: Epoch::new(back, n), is_reported };
    // The second report comes too early, and changes nothing.
    let renewals = [("kim", renew(1, true)), ("kim", renew(2, true)), ("max", renew(3, false))];
    vec![
        (BEGIN, accounts()),
        (BEGIN, missed),
        (back, NAMES.map(|name| (user(name), Change::Expire)).into()),
        (back, fresh),
        (back, vec![(user("lea"), acknowledge)]),
        (back, renewals.map(|(name, change)| (user(name), change)).into()),
        (back, start_over()),
    ]
}

fn device(name: &str) -> DeviceId {
    DeviceId::parse(name).unwrap()
}

fn group(name: &str) -> GroupId {
    GroupId::parse(name).unwrap()
}

/// Creates the accounts, a browser with a push subscription, and Kim's group with each other user.
fn accounts() -> Changes {
    let register = Change::Register { epoch: EPOCH, password: "$argon2id$".into() };
    let mut changes: Changes = NAMES.map(|name| (user(name), register.clone())).into();
    let subscribe =
        Change::Subscribe { device: device("browser"), subscription: Some("{}".into()) };
    changes.push((user("lea"), Change::Connect { device: device("browser"), epoch: EPOCH }));
    changes.push((user("lea"), subscribe));
    changes.extend([("trip", "lea"), ("hike", "max")].map(|(name, member)| {
        let call = Box::new(Call::Create { title: name.into(), members: vec![user(member)] });
        (UserId::of_group(&group(name)), Change::Group { by: user("kim"), call, epoch: EPOCH })
    }));
    changes
}

/// Returns Kim's message with this number.
fn message(at: Timestamp, n: u8, to: &Conversation, kind: &str, body: &str) -> (UserId, Change) {
    let (kind, extra) = (Kind::parse(kind).unwrap(), Extra::new(None, None));
    let content = Content { kind, body: body.into(), reply_to: None, extra }.into();
    let (to, cid) = (to.clone(), Cid::parse(&format!("k{n}")).unwrap());
    let send = Box::new(Send { from: user("kim"), device: device("phone"), to, cid, content });
    (send.to.owner(), Change::Append { mid: MessageId::new(at, n.into()), send })
}

/// Gives Kim a device chain, and ends it with a new one.
fn start_over() -> Changes {
    let entry = |before: &str, added: &str| -> Box<str> {
        let start = format!("rookery device 1\nuser kim\nn 1\nbefore {before}\n");
        format!("{start}add {added} ed25519:AAAA\nsign {added} AAAA\n").into()
    };
    let old = entry(&"0".repeat(64), "phone");
    let new = entry(&keys::hash(&old), "tablet");
    let append = |entry| Change::Keys { call: keys::Call::Append(entry), epoch: EPOCH };
    [old, new].map(|entry| (UserId::of_keys(&user("kim")), append(entry))).into()
}
