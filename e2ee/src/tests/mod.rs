//! Tests: devices of several users, and a node that stores their keys.

mod absences;
mod attacks;
mod backup;
mod bad_members;
mod bots;
mod chains;
mod crashes;
mod earlier_messages;
mod ended_chains;
mod erasures;
mod foreign_json;
mod groups;
mod large_groups;
mod members;
mod messages;
mod own_chain;
mod quiet_repair;
mod recorded_streams;
mod renewals;
mod restore;
mod spares;
mod time;
mod trust;

use std::collections::BTreeMap;
use std::time::{Duration, SystemTime};

use crate::rules::{
    Approval, Incoming, Keys, Need, Opened, Outgoing, Refusal, Rules, Sealed, Supply, Unreadable,
};

pub(super) const HOUR: Duration = Duration::from_secs(60 * 60);
pub(super) const DAY: Duration = Duration::from_secs(24 * 60 * 60);

/// Key packages of a device, in Base64.
#[derive(Clone, Default)]
pub(super) struct Packages {
    pub(super) single: Vec<String>,
    pub(super) last: String,
    pub(super) long: Option<String>,
}

/// Node that stores device chains and key packages, as the real ones do.
pub(super) struct World {
    pub(super) now: Duration,
    pub(super) chains: BTreeMap<String, Vec<String>>,
    pub(super) packages: BTreeMap<(String, String), Packages>,
    /// Invitations in their order. Devices read them before the next message.
    pub(super) invitations: Vec<DeliveredMessage>,
    /// Contents of uploaded files, by their id.
    pub(super) files: BTreeMap<String, Vec<u8>>,
    /// Ended chains by user, oldest first.
    pub(super) ended: BTreeMap<String, Vec<Vec<String>>>,
    /// Whether devices can store a long-lived package.
    pub(super) takes_long: bool,
    sent: usize,
}

/// Message as a node delivers it.
#[derive(Debug, Clone)]
pub(super) struct DeliveredMessage {
    pub(super) mid: String,
    /// Recipient: `u:<user>` or `g:<group>`.
    pub(super) to: String,
    pub(super) from: String,
    pub(super) kind: &'static str,
    pub(super) body: String,
    pub(super) at: Duration,
    /// Number of invitations that were sent before this message.
    pub(super) invitations: usize,
}

impl World {
    /// Begins a month ago, because openmls compares lifetimes of keys with the system's clock, and
    /// tests let time pass.
    pub(super) fn new() -> Self {
        #[expect(clippy::disallowed_methods, reason = "openmls reads the same clock")]
        let now = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap();
        let (chains, packages, invitations, files, ended) = Default::default();
        Self {
            now: now - 40 * DAY,
            chains,
            packages,
            invitations,
            files,
            ended,
            takes_long: false,
            sent: 0,
        }
    }

    /// Creates a device with key packages. The user's first active one approves it.
    pub(super) fn device(&mut self, user: &str, device: &str, others: &mut [Rules]) -> Rules {
        let mut rules = self.approved(user, device, others);
        self.upload(&mut rules);
        rules
    }

    /// Creates a device without key packages.
    pub(super) fn approved(&mut self, user: &str, device: &str, others: &mut [Rules]) -> Rules {
        let mut rules = Rules::new(user, device);
        self.tell_chain(&mut rules, user);
        let entry = match rules.approval() {
            Approval::First => rules.begin_chain().unwrap(),
            Approval::Waiting { digits } => {
                let request = rules.request_approval().unwrap();
                let own = others.iter_mut().filter(|other| other.user() == user);
                let mut entries = own.map(|other| {
                    self.tell_chain(other, user);
                    other.learn_request(&request);
                    other.approve(device, &digits)
                });
                entries.find_map(Result::ok).unwrap()
            }
            other => panic!("unexpected state of a new device: {other:?}"),
        };
        self.chains.entry(user.to_owned()).or_default().push(entry);
        self.tell_chain(&mut rules, user);
        for other in others.iter_mut().filter(|other| other.user() == user) {
            self.tell_chain(other, user);
        }
        assert_eq!(rules.approval(), Approval::Active);
        rules
    }

    /// Creates active devices. Each name is `USER/DEVICE`.
    pub(super) fn devices<const N: usize>(&mut self, names: [&str; N]) -> [Rules; N] {
        let mut all: Vec<Rules> = Vec::new();
        for name in names {
            let (user, device) = name.split_once('/').unwrap();
            let rules = self.device(user, device, &mut all);
            all.push(rules);
        }
        all.try_into().unwrap()
    }

    pub(super) fn upload(&mut self, rules: &mut Rules) {
        let name = (rules.user().to_owned(), rules.device().to_owned());
        let left = self.packages.entry(name).or_default();
        let (last, long) = (!left.last.is_empty(), self.takes_long.then_some(left.long.is_some()));
        let supply = Supply { single: left.single.len(), last, long };
        if let Some(upload) = rules.refill(supply, self.now).unwrap() {
            *left = Packages { single: upload.single, last: upload.last, long: upload.long };
            rules.uploaded();
        }
    }

    pub(super) fn tell_chain(&self, rules: &mut Rules, user: &str) -> Keys {
        let chain = self.chains.get(user).cloned().unwrap_or_default();
        rules.learn_chain(user, &chain, self.now).unwrap()
    }

    /// Loads everything that the rules need, as an application does.
    pub(super) fn supply(&mut self, rules: &mut Rules, needs: Vec<Need>) {
        for need in needs {
            match need {
                // Invalid chains are refused later, when the rules use them.
                Need::Chain(user) => {
                    let chain = self.chains.get(&user).cloned().unwrap_or_default();
                    let _ = rules.learn_chain(&user, &chain, self.now);
                }
                Need::Packages(user) => {
                    let packages = self.give_out(&user);
                    rules.learn_packages(&user, &packages, self.now);
                }
                Need::Welcome(file) => rules.learn_welcome(&file, self.files.get(&file).cloned()),
            }
        }
    }

    /// Returns one key package of each device, and its long-lived one.
    fn give_out(&mut self, user: &str) -> Vec<(String, String)> {
        let own = self.packages.iter_mut().filter(|((owner, _), _)| owner == user);
        let given = own.flat_map(|((_, device), left)| {
            let package = left.single.pop().unwrap_or_else(|| left.last.clone());
            [package].into_iter().chain(left.long.clone()).map(|package| (device.clone(), package))
        });
        given.collect()
    }

    /// Encrypts a message. Loads keys if necessary.
    pub(super) fn seal(
        &mut self,
        rules: &mut Rules,
        outgoing: &Outgoing<'_>,
    ) -> Result<Sealed, Refusal> {
        for _ in 0..6 {
            match rules.seal(outgoing, self.now)? {
                Sealed::Needs(needs) => self.supply(rules, needs),
                Sealed::Invitation { cid, body } => {
                    let letter = self.letter(rules.user(), outgoing.conv, body);
                    rules.accepted(&cid, &letter.mid);
                    self.invitations.push(DeliveredMessage { kind: ".mls", ..letter });
                }
                Sealed::Welcome { cid, welcome } => {
                    let file = self.store(welcome);
                    rules.stored_welcome(&cid, &file);
                }
                sealed => return Ok(sealed),
            }
        }
        panic!("the rules ask for the same keys again and again");
    }

    /// Stores a file. Returns its id.
    pub(super) fn store(&mut self, content: Vec<u8>) -> String {
        let number = u8::try_from(self.files.len()).unwrap();
        let id = String::from(char::from(b'a' + number)).repeat(32);
        self.files.insert(id.clone(), content);
        id
    }

    /// Sends a text to a user or a group. Returns the encrypted message.
    pub(super) fn send(
        &mut self,
        rules: &mut Rules,
        to: &str,
        members: &[&str],
        text: &str,
    ) -> DeliveredMessage {
        self.post(rules, to, members, "text", text)
    }

    /// Sends a message of any kind.
    pub(super) fn post(
        &mut self,
        rules: &mut Rules,
        to: &str,
        members: &[&str],
        kind: &str,
        body: &str,
    ) -> DeliveredMessage {
        let cid = format!("{}-{}", rules.device(), self.sent);
        let members: Vec<String> = members.iter().map(|name| (*name).to_owned()).collect();
        let outgoing = Outgoing { cid: &cid, conv: to, members: &members, kind, body, ttl: None };
        match self.seal(rules, &outgoing) {
            Ok(Sealed::Encrypted { kind, body }) => {
                let letter = DeliveredMessage { kind, ..self.letter(rules.user(), to, body) };
                rules.accepted(&cid, &letter.mid);
                letter
            }
            other => panic!("not encrypted: {other:?}"),
        }
    }

    pub(super) fn letter(&mut self, from: &str, to: &str, body: String) -> DeliveredMessage {
        self.sent += 1;
        let (from, to) = (from.to_owned(), to.to_owned());
        // Ids begin with a time. This one is far ahead, so that no message is too old.
        let (mid, invitations) = (format!("7{:025}", self.sent), self.invitations.len());
        DeliveredMessage { mid, to, from, kind: "mls", body, at: self.now, invitations }
    }

    /// Opens a message and the invitations before it. Loads keys if necessary.
    pub(super) fn open(&mut self, rules: &mut Rules, letter: &DeliveredMessage) -> Opened {
        for index in 0..letter.invitations {
            let invitation = self.invitations[index].clone();
            if invitation.to == letter.to && invitation.from == letter.from
                || letter.to.starts_with('g')
            {
                self.open_one(rules, &invitation);
            }
        }
        self.open_one(rules, letter)
    }

    /// Opens a message alone.
    pub(super) fn open_one(&mut self, rules: &mut Rules, letter: &DeliveredMessage) -> Opened {
        let conv = match letter.to.strip_prefix("u:") {
            Some(_) if letter.from != rules.user() => format!("u:{}", letter.from),
            _ => letter.to.clone(),
        };
        self.open_in(rules, &conv, letter)
    }

    /// Opens a message alone, in the conversation that a node names.
    pub(super) fn open_in(
        &mut self,
        rules: &mut Rules,
        conv: &str,
        letter: &DeliveredMessage,
    ) -> Opened {
        let DeliveredMessage { mid, from, kind, body, at, .. } = letter;
        let (at, received) = (*at, self.now);
        let incoming = Incoming { mid, conv, from, kind, body, at, ttl: None, received };
        let mut ended = self.ended.get(from).cloned();
        for _ in 0..5 {
            match rules.open(&incoming, self.now) {
                Opened::Needs(needs) => self.supply(rules, needs),
                Opened::Unreadable(Unreadable::WrongSender) if ended.is_some() => {
                    rules.learn_ended_chains(from, &ended.take().unwrap(), self.now);
                }
                opened => return opened,
            }
        }
        panic!("the rules ask for the same keys again and again");
    }

    /// Returns the text of a message. `None` if the device cannot read it.
    pub(super) fn read(&mut self, rules: &mut Rules, letter: &DeliveredMessage) -> Option<String> {
        text_of(self.open(rules, letter))
    }

    /// Like `read`, without the invitations before the message.
    pub(super) fn read_alone(
        &mut self,
        rules: &mut Rules,
        letter: &DeliveredMessage,
    ) -> Option<String> {
        text_of(self.open_one(rules, letter))
    }
}

impl Rules {
    /// Returns the device after a restart: with everything that the store keeps.
    pub(super) fn restarted(&self) -> Self {
        serde_json::from_slice(&serde_json::to_vec(self).unwrap()).unwrap()
    }
}

fn text_of(opened: Opened) -> Option<String> {
    match opened {
        Opened::Content { body, .. } => Some(body),
        _ => None,
    }
}

/// Returns the text of a readable message.
pub(super) fn text(text: &str) -> Option<String> {
    Some(text.to_owned())
}
