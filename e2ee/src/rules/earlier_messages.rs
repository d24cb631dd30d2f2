//! Earlier messages: asks other devices for messages that this one cannot decrypt, and takes their
//! answers.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use serde_json::{Value, json};

use super::audiences::AudienceRef;
use super::backup::BACKUP;
use super::earlier_answers::Request;
use super::kinds::{Kind, SILENT};
use super::missed_changes::CHANGES;
use super::presence_guard::Privacy;
use super::roles::Rights;
use super::{
    Approval, Incoming, KEPT, Kept, Opened, Rules, SavedMessage, UnknownFields, Unreadable,
};
use crate::chain::{Change, Entry};
use crate::json_sanitizer::sanitize;
use crate::streams::stream;

/// Kind of a request for messages.
pub(super) const MISSING: &str = ".missing";
/// Kind of an answer with messages.
pub(super) const EARLIER: &str = ".earlier";
/// Kinds of messages that only devices read. No device hands them out.
const ABOUT_KEYS: [&str; 5] = [".welcome", ".device", MISSING, EARLIER, BACKUP];

/// Time in which unreadable messages are collected for one request.
pub(super) const COLLECTED: Duration = Duration::from_secs(2);
/// Time in which an answer with all messages is likely to arrive. Until then, single messages are not
/// requested.
const ALL_ARRIVE: Duration = Duration::from_secs(30);
/// Number of messages that are requested for more than 30 days. The oldest one gives way.
const OLD_MISSING_MAX: usize = 2_000;
/// Maximum number of messages in a request.
pub(super) const IDS_MAX: usize = 100;
/// Length of the id of a message. With a longer target, a request could exceed its size.
const MID_MAX: usize = 26;
/// Time by which the clocks can make a message end later than its timer says.
const TIMER_TOLERANCE: Duration = Duration::from_secs(5 * 60);
/// Time between attempts to load a file.
const LOAD_AGAIN: Duration = Duration::from_secs(10 * 60);

/// Work that makes earlier messages readable, here or on another device.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Task {
    /// Encrypt and send this message.
    Send {
        /// Conversation.
        conv: String,
        /// Type of the content.
        kind: &'static str,
        /// Content.
        body: String,
    },
    /// Upload these lines as an encrypted file. Then send a message of the kind `.earlier` with the
    /// content `{"file": ATTACHMENT}`. If the servers store no files, use
    /// [`split_answer`](crate::split_answer).
    SendFile {
        /// Conversation.
        conv: String,
        /// Content of the file.
        lines: String,
    },
    /// Download this file, and pass its content to [`Rules::learn_file`].
    Load {
        /// Id of the answer.
        mid: String,
        /// JSON of the encrypted file, as in a message of the kind `media`.
        file: String,
    },
}

/// Message that was unreadable before. Open its event again for the fields that its sender has
/// encrypted with it, such as `reply_to`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Readable {
    /// Id from the cluster.
    pub mid: String,
    /// Conversation.
    pub conv: String,
    /// Sender.
    pub from: String,
    /// Type of the content.
    pub kind: String,
    /// Content.
    pub body: String,
}

/// Unreadable messages, their contents from other devices, and requests of other devices.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Earlier {
    /// Time at which this device has asked for all messages of its user.
    pub(super) asked_all: Option<Duration>,
    /// Time at which this device has first met an unreadable silent message without a target.
    pub(super) first_unreadable: Option<Duration>,
    /// Unreadable messages by id.
    pub(super) missing: BTreeMap<String, MissingMessage>,
    /// Contents from other devices, by the id of the message.
    pub(super) contents: BTreeMap<String, Arc<Content>>,
    /// Answers in files that were not loaded yet, by the id of the answer.
    pub(super) files: BTreeMap<String, AnswerFile>,
    /// Ids of erased messages, with the time of their deletion.
    pub(super) erased: BTreeMap<String, Duration>,
    /// Requests that this device may answer, by their id.
    pub(super) requests: BTreeMap<String, Request>,
    /// Times of answers, by recipient and message.
    pub(super) answered: BTreeMap<String, Duration>,
    #[serde(skip)]
    pub(super) readable: Vec<Readable>,
    #[serde(skip)]
    pub(super) privacy: Privacy,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[expect(clippy::struct_excessive_bools, reason = "independent facts of a stored format")]
pub(super) struct MissingMessage {
    pub(super) conv: String,
    pub(super) from: String,
    /// Number of requests for the message.
    pub(super) asked: usize,
    /// Earliest time of the next request.
    pub(super) due: Duration,
    /// Whether the author was heard from since the last request.
    #[serde(default)]
    pub(super) is_heard: bool,
    /// Number of requests that hearing from the author has caused.
    #[serde(default)]
    pub(super) prompts: usize,
    /// Whether the last request could not go to the author.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) is_unasked: bool,
    /// Whether the message is too old for the user's chain.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) is_out_of_reach: bool,
    /// Whether an extra request to the user's other devices is due.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) asks_own_devices: bool,
    /// Id of the message that this silent one is about.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) target: Option<String>,
    /// Time at which the message disappears, or 30 days after its arrival.
    pub(super) until: Duration,
    /// Whether the requests continue after `until`.
    #[serde(default)]
    pub(super) stays: bool,
    /// Whether there is only one request, and only a timer or an edit counts as its answer.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) is_once: bool,
    /// Whether the outer kind is silent.
    #[serde(default)]
    is_silent: bool,
    /// Rights of the sender when the message arrived.
    #[serde(default)]
    rights: Rights,
    /// Whether this user has left the group since, and so cannot know if the sender is a member.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) is_direct: bool,
}

impl MissingMessage {
    /// Returns whether a content of this kind would have counted when the message arrived.
    fn admits(&self, name: &str) -> bool {
        let kind = Kind::of(name);
        (!self.is_silent || kind.fits_into(SILENT))
            && (!self.is_once || CHANGES.contains(&name))
            && self.rights.permit(kind)
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Content {
    /// User whose device has sent the content.
    pub(super) from: String,
    pub(super) kind: String,
    pub(super) body: String,
    #[serde(default, skip_serializing_if = "UnknownFields::is_empty")]
    pub(super) unknown: UnknownFields,
    /// Place of the message, by the device that has sent the content.
    #[serde(default)]
    pub(super) origin: Origin,
    /// Conversation and readers of an own message, by another device of the user.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) audience: Option<AudienceRef>,
    /// Whether the message itself has arrived here, so that the time of its end is known.
    pub(super) arrived: bool,
    /// Conversation of the message, if it has arrived.
    #[serde(default)]
    pub(super) conv: Option<String>,
    pub(super) until: Duration,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct AnswerFile {
    from: String,
    /// JSON of the encrypted file.
    file: String,
    /// Time of the next attempt to load the file.
    due: Duration,
}

/// Conversation and sender of a message, as the asking user names them. Older clients send none.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Origin {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) conv: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) from: Option<String>,
}

impl Origin {
    /// Returns whether a node has delivered the message in this place.
    fn is(&self, conv: &str, from: &str) -> bool {
        self.conv.as_deref().is_none_or(|it| it == conv)
            && self.from.as_deref().is_none_or(|it| it == from)
    }
}

/// Message in an answer.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct AnswerMessage {
    pub(super) mid: String,
    pub(super) kind: String,
    pub(super) body: String,
    /// Content of an entry that is no message.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) extra: Option<Value>,
    /// Conversation and readers of an own message. Only between the devices of one user.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) audience: Option<Value>,
    #[serde(flatten)]
    pub(super) origin: Origin,
    #[serde(flatten)]
    pub(super) unknown: UnknownFields,
}

impl AnswerMessage {
    /// Reads an entry. A browser sends a stored message with its fields, and without an envelope.
    fn read(json: &str) -> Option<Self> {
        let entry: &Value = &serde_json::from_str(json).ok()?;
        let mut message = Self::deserialize(entry).ok()?;
        if let Some(stored) = entry.get("n").and_then(|_| SavedMessage::deserialize(entry).ok()) {
            message.unknown.add_envelope_of(&stored);
        }
        Some(message)
    }
}

/// Content of an answer. It has one of the fields.
#[derive(Deserialize)]
struct Answer<'a> {
    /// Unparsed entries, so that an unreadable one costs no other.
    #[serde(default, borrow)]
    messages: Vec<&'a RawValue>,
    file: Option<Value>,
}

/// Returns the beginning of the ids of messages from this time on. Nodes have deleted older messages,
/// and never send them again.
pub(super) fn first_id(time: Duration) -> String {
    const DIGITS: &[u8; 32] = b"0123456789ABCDEFGHJKMNPQRSTVWXYZ";
    let digit = |place: u32| DIGITS[(time.as_millis() >> (5 * place)) as usize % 32];
    (0..10).rev().map(|place| char::from(digit(place))).collect()
}

/// Returns whether messages of this kind are only for devices.
pub(super) fn is_about_keys(kind: &str) -> bool {
    ABOUT_KEYS.contains(&kind)
}

impl Earlier {
    pub(super) fn forget(&mut self, mid: &str, now: Duration) {
        self.missing.retain(|key, it| key != mid && it.target.as_deref() != Some(mid));
        self.contents.retain(|key, it| {
            key != mid && !(it.kind.starts_with('.') && it.unknown.reply_to() == Some(mid))
        });
        self.erased.insert(mid.to_owned(), now);
    }

    /// Directs all later requests for the missing messages of a group to their senders.
    pub(super) fn ask_directly(&mut self, conv: &str) {
        self.missing.values_mut().filter(|it| it.conv == conv).for_each(|it| it.is_direct = true);
    }

    pub(super) fn is_erased(&self, mid: &str) -> bool {
        self.erased.contains_key(mid)
    }

    pub(super) fn delete_old(&mut self, now: Duration) {
        let is_recent = |at: &Duration| now.saturating_sub(*at) <= KEPT;
        self.missing.retain(|_, missing| now <= missing.until || missing.stays);
        let old = self.missing.iter().rev().filter(|(_, missing)| now > missing.until);
        for mid in old.skip(OLD_MISSING_MAX).map(|(mid, _)| mid.clone()).collect::<Vec<_>>() {
            self.missing.remove(&mid);
        }
        self.contents.retain(|_, content| now <= content.until);
        self.erased.retain(|_, at| is_recent(at));
        self.answered.retain(|_, at| is_recent(at));
        self.requests.retain(|_, request| is_recent(&request.at));
    }
}

impl Rules {
    /// Returns the next task, if one is due. The application can carry out several at the same time.
    pub fn next_task(&mut self, now: Duration) -> Option<Task> {
        if self.approval() != Approval::Active {
            return None;
        }
        let load = self.load_next(now);
        load.or_else(|| self.ask_for_all(now))
            .or_else(|| self.ask(now))
            .or_else(|| self.answer(now))
    }

    /// Returns the time at which the next task is due. A call of another method can change it.
    #[must_use]
    pub fn next_task_at(&self) -> Option<Duration> {
        if self.approval() != Approval::Active {
            return None;
        }
        let all = self.wants_all().then_some(Duration::ZERO);
        let files = self.earlier.files.values().map(|file| file.due);
        let requests = self.earlier.requests.values().filter(|_| !self.is_behind());
        let requests = requests.map(|request| request.due);
        all.into_iter().chain(files).chain(requests).chain(self.next_request_at()).min()
    }

    /// Asks for an unreadable message of the kind `.mls`, if it can be an edit, a vote or a reaction.
    /// `target` is its `reply_to`. Returns whether its content is awaited.
    ///
    /// Silent messages without a target and without a timer are mostly those of the encryption
    /// itself: see [`Rules::ask_once`].
    pub fn ask_for_silent(
        &mut self,
        incoming: &Incoming<'_>,
        target: Option<&str>,
        now: Duration,
    ) -> bool {
        let is_erased = target.is_some_and(|target| self.earlier.is_erased(target));
        if (target.is_some() || incoming.ttl.is_some())
            && !is_erased
            && !incoming.body.contains(' ')
        {
            self.add_missing(incoming, target, now);
        }
        self.is_awaited(incoming.mid)
    }

    /// Returns whether this device asks other devices for a message.
    #[must_use]
    pub fn is_awaited(&self, mid: &str) -> bool {
        self.earlier.missing.contains_key(mid)
    }

    /// Returns messages that other devices have made readable since the last call.
    pub fn take_readable(&mut self) -> Vec<Readable> {
        std::mem::take(&mut self.earlier.readable)
    }

    /// Deletes the contents of a conversation's messages up to a time, and stops asking for them.
    pub fn forget_up_to(&mut self, conv: &str, at: Duration) {
        let end = first_id(at + Duration::from_millis(1));
        let peer = conv.strip_prefix("u:").unwrap_or_default();
        let streams = [self.user.as_str(), peer].map(|from| stream(conv, from, &self.user));
        self.messages.retain(|_, kept| {
            let is_later = kept.mid.as_ref().is_none_or(|mid| *mid >= end);
            is_later || is_about_keys(&kept.kind) || !streams.contains(&kept.stream)
        });
        self.backup.forget_up_to(conv, at);
        let Earlier { missing, contents, .. } = &mut self.earlier;
        missing.retain(|mid, message| *mid >= end || message.conv != conv);
        contents.retain(|mid, content| *mid >= end || content.conv.as_deref() != Some(conv));
    }

    /// Takes the content of a file from [`Task::Load`]. `None` if it cannot be loaded.
    pub fn learn_file(&mut self, mid: &str, lines: Option<&str>, now: Duration) {
        let Some(AnswerFile { from, .. }) = self.earlier.files.remove(mid) else { return };
        let messages = lines.unwrap_or_default().lines().filter_map(AnswerMessage::read);
        self.learn(&from, messages.collect(), now);
    }

    /// Returns the content that another device has handed out for an undecryptable message. Without
    /// any, asks for it later.
    pub(super) fn open_earlier(
        &mut self,
        incoming: &Incoming<'_>,
        stream: String,
        digest: String,
        now: Duration,
    ) -> Opened {
        // The user's own devices hand out all messages, other users only their own ones.
        let is_trusted = |content: &&Arc<Content>| {
            (content.from == incoming.from || content.from == self.user)
                && content.origin.is(incoming.conv, incoming.from)
                && Kind::of(&content.kind).fits_into(incoming.kind)
        };
        let content = self.earlier.contents.get(incoming.mid).filter(is_trusted);
        if let Some(content) = content.map(|it| Content::clone(it)) {
            let Content { kind, body, unknown, audience, .. } = content;
            self.earlier.contents.remove(incoming.mid);
            let mid = Some(incoming.mid.to_owned());
            let (sent, device, members) = (None, String::new(), None);
            let until = incoming.end(&unknown);
            let kept = Kept {
                stream,
                mid,
                sent,
                from: Some(incoming.from.to_owned()),
                device,
                kind,
                body,
                unknown,
                members,
                edits: None,
                awaits_place: false,
                audience,
                group: None,
                until,
            };
            let opened = super::inbound::content_of(&kept);
            self.messages.insert(digest, Arc::new(kept));
            return opened;
        }
        // Silent messages can be such requests themselves, and asking for them would never end.
        if incoming.kind == "mls" {
            self.add_missing(incoming, None, now);
        }
        Opened::Unreadable(Unreadable::NoKey)
    }

    pub(super) fn add_missing(
        &mut self,
        incoming: &Incoming<'_>,
        target: Option<&str>,
        now: Duration,
    ) {
        let until = incoming.end(&UnknownFields::default());
        if now <= until && !self.earlier.is_erased(incoming.mid) {
            let all_arrive = self.earlier.asked_all.unwrap_or_default() + ALL_ARRIVE;
            let missing = MissingMessage {
                conv: incoming.conv.to_owned(),
                from: incoming.from.to_owned(),
                due: all_arrive.max(now + COLLECTED),
                target: target.filter(|it| it.len() <= MID_MAX).map(str::to_owned),
                until,
                // A program must not carry out a command after months.
                stays: incoming.ttl.is_none() && !self.is_unattended,
                is_silent: incoming.kind == SILENT,
                rights: self.roles.rights(incoming.conv, incoming.from),
                ..MissingMessage::default()
            };
            self.earlier.missing.entry(incoming.mid.to_owned()).or_insert(missing);
        }
    }

    /// Takes an answer of another device, or of the user's own one to somebody else.
    pub(super) fn take_answer(&mut self, incoming: &Incoming<'_>, body: &str, now: Duration) {
        // Even an unparsed entry is refused if it has a reserved key.
        let body = sanitize(body.as_bytes());
        let Ok(Answer { messages, file }) = serde_json::from_slice(&body) else { return };
        let messages = messages.iter().filter_map(|entry| AnswerMessage::read(entry.get()));
        let (from, messages): (_, Vec<AnswerMessage>) = (incoming.from, messages.collect());
        if from == self.user && incoming.conv != format!("u:{from}") {
            let recipient = incoming.conv.strip_prefix("u:").unwrap_or_default();
            match file {
                Some(_) => self.answered_completely(recipient),
                None => self.answered_by_other(recipient, &messages, now),
            }
            return;
        }
        let mut missing = self.earlier.missing.values();
        let is_wanted = from == self.user || missing.any(|missing| missing.from == from);
        if let Some(file) = file.filter(|_| is_wanted) {
            let file = AnswerFile { from: from.to_owned(), file: file.to_string(), due: now };
            self.earlier.files.insert(incoming.mid.to_owned(), file);
        }
        self.learn(from, messages, now);
    }

    /// Stores the contents of messages that this device cannot read. Ignores messages that their
    /// sender or the user's own devices have not handed out.
    fn learn(&mut self, from: &str, messages: Vec<AnswerMessage>, now: Duration) {
        if from == self.user {
            self.answered_by_other(from, &messages, now);
            self.take_contacts(messages.iter().filter_map(|it| it.extra.as_ref()), now);
            self.take_chain_start(messages.iter().filter_map(|it| it.extra.as_ref()));
            self.take_audiences(messages.iter().filter_map(|it| it.extra.as_ref()));
            self.take_erasures(messages.iter().filter_map(|it| it.extra.as_ref()), now);
        }
        self.keep_contents(from, messages, now);
    }

    /// Stores contents that a device of `from` has handed out.
    pub(super) fn keep_contents(
        &mut self,
        from: &str,
        messages: Vec<AnswerMessage>,
        now: Duration,
    ) {
        let known = self.messages.values().filter_map(|kept| kept.mid.as_deref());
        let known: BTreeSet<&str> = known.collect();
        let earlier = &mut self.earlier;
        let oldest = first_id(now.saturating_sub(KEPT));
        for AnswerMessage { mid, kind, body, extra, audience, origin, unknown } in messages {
            let missing = earlier.missing.get(&mid);
            let is_trusted =
                from == self.user || missing.is_some_and(|missing| missing.from == from);
            let is_known = known.contains(mid.as_str())
                || earlier.contents.contains_key(&mid)
                || earlier.erased.contains_key(&mid);
            let is_deleted = missing.is_none() && mid < oldest;
            let is_moved = missing.is_some_and(|it| !origin.is(&it.conv, &it.from));
            let is_message = extra.is_none() && !is_about_keys(&kind);
            if !is_trusted || is_known || is_deleted || is_moved || !is_message {
                continue;
            }
            if missing.is_some_and(|it| !it.admits(&kind)) {
                earlier.forget(&mid, now);
                continue;
            }
            self.backup.fill(&mid, &kind, &body, &unknown, now);
            let missing = earlier.missing.remove(&mid);
            let until = missing.as_ref().filter(|it| !it.stays).map_or(now + KEPT, |it| it.until);
            let end = unknown.ttl_or(None).map_or(until, |ttl| now + ttl);
            // The application has the timer from the node, and would keep the text.
            let has_wrong_timer = end + TIMER_TOLERANCE < until;
            let until = until.min(end);
            let arrived = missing.is_some();
            let conv = missing.as_ref().map(|missing| missing.conv.clone());
            let is_own = from == self.user && origin.from.as_deref() == Some(from);
            let audience = audience.filter(|_| is_own && origin.conv.is_some());
            let content = Content {
                from: from.to_owned(),
                kind,
                body,
                unknown,
                origin,
                audience: audience.and_then(|it| serde_json::from_value(it).ok()),
                arrived,
                conv,
                until,
            };
            if let Some(MissingMessage { conv, from, .. }) = missing.filter(|_| !has_wrong_timer) {
                let Content { kind, body, .. } = content.clone();
                earlier.readable.push(Readable { mid: mid.clone(), conv, from, kind, body });
            }
            earlier.contents.insert(mid, Arc::new(content));
        }
    }

    fn load_next(&mut self, now: Duration) -> Option<Task> {
        let (mid, file) = self.earlier.files.iter_mut().find(|(_, file)| file.due <= now)?;
        file.due = now + LOAD_AGAIN;
        Some(Task::Load { mid: mid.clone(), file: file.file.clone() })
    }

    /// Returns whether another device has approved this one, and it has not asked for all messages.
    fn wants_all(&self) -> bool {
        let has_asked = self.earlier.asked_all.is_some();
        if has_asked || !self.can_be_invited() || !self.has_other_devices() {
            return false;
        }
        let chain = self.chain(&self.user).and_then(|loaded| loaded.chain.as_ref().ok());
        let first = chain.and_then(|chain| Entry::parse(chain.first()?));
        let own = Change::Add(self.device.clone(), self.key.public());
        first.is_some_and(|first| first.change != own)
    }

    fn ask_for_all(&mut self, now: Duration) -> Option<Task> {
        if !self.wants_all() {
            return None;
        }
        self.earlier.asked_all = Some(now);
        for missing in self.earlier.missing.values_mut() {
            missing.due = missing.due.max(now + ALL_ARRIVE);
        }
        let body = json!({"all": true}).to_string();
        Some(Task::Send { conv: format!("u:{}", self.user), kind: MISSING, body })
    }

    /// Returns whether the nodes have key packages of this device. Without them, it cannot read an
    /// answer.
    pub(super) fn can_be_invited(&self) -> bool {
        self.upload.is_none() && !self.packages.is_empty()
    }

    pub(super) fn has_other_devices(&self) -> bool {
        self.active_devices(&self.user).iter().any(|device| *device != self.device)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_id_begins_with_its_time() {
        assert_eq!(first_id(Duration::ZERO), "0000000000");
        // From the specification of ULIDs.
        assert_eq!(first_id(Duration::from_millis(1_469_918_176_385)), "01ARYZ6S41");
    }
}
