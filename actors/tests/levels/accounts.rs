//! Accounts: the changes of level 4 in a recorded log, which random commands would not reach.

use actors::ids::{Cid, Conversation, DeviceId, Epoch, Kind, MessageId, UserId};
use actors::mailbox::change::Change;
use actors::message::access::Grant;
use actors::message::bots::{self, Bot, BotAccess, Link, Reservation};
use actors::message::group::{Call, LinkHash};
use actors::message::sign_in::{self, Attempt, Credential, Passkey, Registration};
use actors::message::uploaders::FileKey;
use actors::message::{Content, Extra, Send, keys, provisional, recovery, standing};

use super::recording::{BEGIN, DAY, groups, user};

const EPOCH: Epoch = Epoch::new(BEGIN, 4);

/// Returns changes that all succeed, each with the owner of its mailbox. The groups must exist.
pub(super) fn changes() -> Vec<(UserId, Change)> {
    let directory = UserId::of_keys(&user("ida"));
    let keys = key_calls().into_iter().map(|call| Change::Keys { call, epoch: EPOCH });
    let mut changes = standings();
    changes.extend(bot("cron", BotAccess::Write));
    changes.extend(bot("echo", BotAccess::Read));
    changes.push(encrypted_message());
    changes.extend(keys.map(|change| (directory.clone(), change)));
    // The owner's closure locks the bots, and the end of a theft takes their keys.
    let credential = Credential::Password("$argon2id$secured".into());
    let secured = standing::Call::EndTheft { attempt: Attempt(2), credential, by: None };
    let calls = [standing::Call::Close(Grant::default()), secured];
    changes.extend(calls.map(|call| (user("ida"), Change::Standing(Box::new(call)))));
    changes
}

fn device(name: &str) -> DeviceId {
    DeviceId::parse(name).unwrap()
}

/// Creates the owner of the bots, and an account with each part of a standing.
fn standings() -> Vec<(UserId, Change)> {
    let passkey = Passkey {
        id: [1].into(),
        attestation: [2].into(),
        domain: "example.org".into(),
        label: None,
        created_at: BEGIN,
        used_at: BEGIN,
    };
    let register = sign_in::Call::Register {
        credential: Credential::Passkey(passkey),
        registration: Registration { attempt: Attempt(1), invitation: None },
        until: BEGIN.after(DAY),
    };
    let (id, domain) = ([1].into(), "example.org".into());
    let calls = [
        standing::Call::Inviter(user("ida")),
        standing::Call::MayInvite(false),
        standing::Call::SetPasskeyAside { id, domain, takes_passwords: true },
        standing::Call::Close(Grant::default()),
    ];
    let password = Change::Password { old: sign_in::PASSKEY_MARK.into(), new: "$new$".into() };
    let mut changes = vec![
        (user("ida"), Change::Register { epoch: EPOCH, password: "$argon2id$".into() }),
        (user("joe"), Change::SignIn { call: Box::new(register), epoch: EPOCH }),
        (user("joe"), password),
    ];
    changes.extend(calls.map(|call| (user("joe"), Change::Standing(Box::new(call)))));
    changes
}

/// Creates a bot, and adds it to both groups.
fn bot(name: &str, access: BotAccess) -> Vec<(UserId, Change)> {
    let (owner, until) = (user("ida"), BEGIN.after(DAY));
    let change = |call| Change::Bots { call: Box::new(call), epoch: EPOCH };
    let new = Reservation { user: user(name), until };
    let link = Link { hash: LinkHash([3; 32]), expires_at: until, is_used: false };
    let bot = Bot::new(owner.clone(), access, link);
    let calls = [
        bots::Call::Create { bot, name: Some("Bot".into()), until },
        bots::Call::Join { link: link.hash, key: LinkHash([4; 32]) },
        bots::Call::SetCommands(vec![("start".into(), "Begins".into())]),
    ];
    let reserve = bots::Call::Reserve { new, void: Vec::new(), needs_right: true };
    let mut changes = vec![(owner, change(reserve))];
    changes.extend(calls.map(|call| (user(name), change(call))));
    changes.extend(groups().map(|group| {
        let call = Box::new(Call::Add(vec![user(name)]));
        (UserId::of_group(&group), Change::Group { by: user("ann"), call, epoch: EPOCH })
    }));
    changes
}

fn encrypted_message() -> (UserId, Change) {
    let [_, team] = groups();
    let (kind, extra) = (Kind::parse("mls").unwrap(), Extra::new(None, None));
    let content = Content { kind, body: "AAAA".into(), reply_to: None, extra }.into();
    let (to, cid) = (Conversation::Group(team), Cid::parse("sealed").unwrap());
    let send = Box::new(Send { from: user("ann"), device: device("phone"), to, cid, content });
    (send.to.owner(), Change::Append { mid: MessageId::new(BEGIN, 4), send })
}

/// Returns a chain with a spare key and two deleted backups, and its replacement by an older token.
fn key_calls() -> Vec<keys::Call> {
    let entry = |n: u8, before: &str, added: &str| -> Box<str> {
        let start = format!("rookery device 1\nuser ida\nn {n}\nbefore {before}\n");
        format!("{start}add {added} ed25519:AAAA\nsign phone AAAA\n").into()
    };
    let spare = |entry: &str, name: &str| recovery::Call::Spare {
        entry: Some(entry.into()),
        chain: keys::hash(entry).into(),
        name: device(name),
        record: Some("record".into()),
        revocations: 0,
    };
    let first = entry(1, &"0".repeat(64), "phone");
    let second = entry(2, &keys::hash(&first), ".spare-card");
    let begun = entry(1, &keys::hash(&second), "tablet");
    let added = entry(2, &keys::hash(&begun), ".spare-thief");

    let mut recoveries = vec![spare(&second, ".spare-card")];
    for n in [1, 2] {
        let (text, list) = (format!("n {n}\nfor .spare-card AA\n").into(), FileKey([5; 20]));
        let renew_at = BEGIN.after(DAY);
        let head = recovery::Head { text, n, list, bytes: 6, stored_at: BEGIN, renew_at };
        let chain = keys::hash(&second).into();
        let write = recovery::Call::Write { head, chain, refilled_at: BEGIN };
        recoveries.extend([write, recovery::Call::Delete(n)]);
    }
    let provisionals = [
        provisional::Call::Begin(begun, device("tablet")),
        provisional::Call::Spare(spare(&added, ".spare-thief"), device("tablet")),
    ];
    let mut calls = vec![keys::Call::Append(first)];
    calls.extend(recoveries.into_iter().map(|call| keys::Call::Recovery(Box::new(call))));
    calls.extend(provisionals.map(|call| keys::Call::Provisional(Box::new(call))));
    calls.push(keys::Call::ReplaceWithFormat {
        device: device("tablet"),
        single: vec![[7].into()],
        last: [8].into(),
        long: Some([9].into()),
        format: 2,
    });
    calls
}
