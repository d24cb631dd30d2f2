//! Inbound: opens invitations and messages, and checks their senders.

use std::sync::Arc;
use std::time::Duration;

use serde::Deserialize;

use super::backup::BACKUP;
use super::earlier_messages::{EARLIER, MISSING, is_about_keys};
use super::groups::user_of;
use super::kinds::Kind;
use super::outbound::{INVITATION, digest};
use super::{Approval, KEPT, Kept, MlsGroupState, Need, Rules, UnknownFields, name_of};
use crate::body::Body;
use crate::chain::{is_spare, is_writer};
use crate::keys::PublicKey;
use crate::mls::{self, JoinedGroup, Members};
use crate::streams::{GroupName, can_send_in, stream};

/// Encrypted message that has arrived.
#[derive(Debug, Clone, Copy)]
pub struct Incoming<'a> {
    /// Id from the cluster.
    pub mid: &'a str,
    /// Conversation as this user names it: `u:<other user>` or `g:<group>`.
    pub conv: &'a str,
    /// Sender. This user for messages from the user's own devices.
    pub from: &'a str,
    /// Type of the message: `mls` or `.mls`.
    pub kind: &'a str,
    /// Encrypted content.
    pub body: &'a str,
    /// Time at which the cluster has accepted the message.
    pub at: Duration,
    /// Time after which the message disappears.
    pub ttl: Option<Duration>,
    /// Time at which this device has received the message, the same for each repeated call.
    ///
    /// A device chain that was loaded later is not requested again.
    pub received: Duration,
}

impl Incoming<'_> {
    /// Returns the time at which a content of this message is deleted.
    pub(super) fn end(&self, fields: &UnknownFields) -> Duration {
        let (latest, start) = (self.received + KEPT, self.at.min(self.received));
        fields.ttl_or(self.ttl).map_or(latest, |ttl| latest.min(start + ttl))
    }
}

/// Result of [`Rules::open`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Opened {
    /// Content of the message. Store the changed rules before acknowledging the message.
    Content {
        /// Type of the content, such as `text`.
        kind: String,
        /// Content.
        body: String,
        /// Device that has sent the message, confirmed by its key. Empty if another device has handed
        /// out the content.
        device: String,
    },
    /// Load this data, and call again.
    Needs(Vec<Need>),
    /// This device cannot read the message.
    Unreadable(Unreadable),
}

/// Reason why a message is unreadable.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum Unreadable {
    /// The message is not in the format.
    #[error("the message is damaged")]
    Malformed,
    /// This device has no key for the message.
    #[error("this device has no key for the message, and asks other devices for the text")]
    NoKey,
    /// The key of the sender is not in the sender's device chain, or the sender has no part in the
    /// conversation.
    #[error("the message does not come from a device of its sender")]
    WrongSender,
}

/// Device chain that has the key of a sender.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Signer {
    Present,
    Ended,
}

impl Rules {
    /// Decrypts a message. The same message can be opened again for 30 days.
    ///
    /// Requests for messages, and answers to them, change the result of [`Rules::next_task`] and
    /// [`Rules::take_readable`].
    pub fn open(&mut self, incoming: &Incoming<'_>, now: Duration) -> Opened {
        // An unreadable message counts, too: a new device must not answer it with clear text.
        self.encrypted.insert(incoming.conv.to_owned());
        let opened = self.open_body(incoming, now);
        if !matches!(opened, Opened::Needs(_)) {
            self.welcomes.clear();
        }
        opened
    }

    fn open_body(&mut self, incoming: &Incoming<'_>, now: Duration) -> Opened {
        // The keys prove only the sender. A node chooses the conversation.
        if !can_send_in(incoming.conv, incoming.from, &self.user) {
            return Opened::Unreadable(Unreadable::WrongSender);
        }
        let stream = stream(incoming.conv, incoming.from, &self.user);
        let digest = digest(incoming.body);
        if let Some(kept) = self.messages.get_mut(&digest) {
            return opened_before(kept, incoming, &stream);
        }
        let Some(mut body) = Body::parse(incoming.body) else {
            return Opened::Unreadable(Unreadable::Malformed);
        };
        if self.chain(incoming.from).is_none() {
            return Opened::Needs(vec![Need::Chain(incoming.from.to_owned())]);
        }
        if let Some(file) = self.missing_file(&body, incoming) {
            match self.welcomes.get(&file) {
                None => return Opened::Needs(vec![Need::Welcome(file)]),
                Some(Some(welcome)) if !body.add_welcome(welcome) => {
                    return Opened::Unreadable(Unreadable::Malformed);
                }
                Some(_) => {}
            }
        }
        if let Some(joined) = self.join(&body)
            && let Err(answer) = self.enter(incoming, &body, joined, now)
        {
            return answer;
        }
        match self.decrypt(incoming, body, &stream, &digest, now) {
            Opened::Unreadable(Unreadable::NoKey) => {
                self.open_earlier(incoming, stream, digest, now)
            }
            opened => opened,
        }
    }

    /// Returns the file with the Welcome of an invitation to an unknown group of this stream.
    fn missing_file(&self, body: &Body, incoming: &Incoming<'_>) -> Option<String> {
        let file = body.file()?;
        let group = body.group()?;
        let is_new = !self.groups.contains_key(&group);
        (is_new && self.can_be_in(incoming, GroupName::parse(&group)?.stream))
            .then(|| file.to_owned())
    }

    /// Takes the content of a file with a Welcome, or `None` if it cannot be loaded. Then call
    /// [`Rules::open`] again.
    pub fn learn_welcome(&mut self, file: &str, welcome: Option<Vec<u8>>) {
        self.welcomes.insert(file.to_owned(), welcome);
    }

    /// Checks the inviting device, and stores the group.
    fn enter(
        &mut self,
        incoming: &Incoming<'_>,
        body: &Body,
        joined: JoinedGroup,
        now: Duration,
    ) -> Result<(), Opened> {
        let name = GroupName::parse(&joined.id).filter(|it| self.can_be_in(incoming, it.stream));
        let Some(GroupName { stream, generation }) = name else {
            return Err(Opened::Unreadable(Unreadable::WrongSender));
        };
        self.check_sender(incoming, stream, &joined.inviter)?;
        let stream = stream.to_owned();
        let JoinedGroup { id, secrets, members, .. } = joined;
        let group = MlsGroupState {
            stream,
            generation,
            secrets,
            members: Arc::new(members),
            left_out: Default::default(),
            invitation: None,
            made_at: now.min(incoming.at),
            seen_at: None,
            replaced_at: None,
            epoch: self.log.epoch.clone(),
        };
        self.watch.joined(&id, incoming.conv, group.made_at, now);
        self.keep_joined(body, id, group, now);
        Ok(())
    }

    /// Opens the invitation with the key package that it addresses, if there is one.
    fn join(&self, body: &Body) -> Option<JoinedGroup> {
        let invited = body.invited();
        let mut packages = invited.iter().filter_map(|reference| self.packages.get(reference));
        let joined = packages.find_map(|package| mls::join(body, &package.secrets).ok())?;
        (!self.groups.contains_key(&joined.id)).then_some(joined)
    }

    /// Stores a group. Deletes the private keys of the single-use package that has opened it.
    fn keep_joined(&mut self, body: &Body, id: String, group: MlsGroupState, now: Duration) {
        let invited = body.invited();
        self.packages.retain(|reference, keys| keys.last_resort || !invited.contains(reference));
        let replaced_at = (self.generation_of(&group.stream) > group.generation).then_some(now);
        self.keep_group(id, MlsGroupState { replaced_at, ..group }, now);
    }

    fn decrypt(
        &mut self,
        incoming: &Incoming<'_>,
        body: Body,
        stream: &str,
        digest: &str,
        now: Duration,
    ) -> Opened {
        let id = body.group().unwrap_or_default();
        let group = self.groups.get(&id).filter(|group| self.can_be_in(incoming, &group.stream));
        let Some(group) = group else {
            self.note_unopened(incoming.conv, &id);
            return Opened::Unreadable(Unreadable::NoKey);
        };
        let Ok(decrypted) = mls::decrypt(&id, &group.secrets, body) else {
            return Opened::Unreadable(Unreadable::NoKey);
        };
        let signer = match self.check_sender(incoming, &group.stream, &decrypted.sender) {
            Ok(signer) => signer,
            Err(answer) => return answer,
        };
        let devices = group.members.clone();
        if let Some(group) = self.groups.get_mut(&id) {
            group.secrets = decrypted.secrets;
        }
        let Ok(Content { kind, body, mut unknown }) = serde_json::from_slice(&decrypted.content)
        else {
            return Opened::Unreadable(Unreadable::Malformed);
        };
        if !Kind::of(&kind).fits_into(incoming.kind) {
            return Opened::Unreadable(Unreadable::Malformed);
        }
        let (kind, body) = match body.split_once(' ') {
            Some((BACKUP, inner)) if kind == INVITATION.0 => (BACKUP.to_owned(), inner.to_owned()),
            _ => (kind, body),
        };
        let device = device_of(&decrypted.sender.0).to_owned();
        match kind.as_str() {
            // An answer would go to other keys, and a handed-out text would lack the mark.
            _ if signer == Signer::Ended => {}
            MISSING => self.take_request(incoming, &device, &body, now),
            EARLIER => self.take_answer(incoming, &body, now),
            BACKUP => self.take_backup_key(incoming, &body),
            _ => {}
        }
        unknown.set_former_keys(signer == Signer::Ended);
        // Two devices would otherwise keep each other asking.
        if kind != MISSING && kind != INVITATION.0 {
            self.heard_at(incoming.from, now);
        }
        // This device does not know members without keys at the time of the message.
        let is_own = incoming.from == self.user;
        let members = is_own.then(|| users_of(&devices));
        let members = members.and_then(|users| self.keep_members(incoming.conv, &users));
        let at = incoming.at.min(now);
        let audience = (is_own && !is_about_keys(&kind))
            .then(|| self.record_audience(incoming.conv, members.as_ref(), &devices, at));
        let until = incoming.end(&unknown);
        let kept = Kept {
            stream: stream.to_owned(),
            mid: Some(incoming.mid.to_owned()),
            sent: None,
            from: Some(incoming.from.to_owned()),
            device: device.clone(),
            kind: kind.clone(),
            body: if is_about_keys(&kind) { String::new() } else { body.clone() },
            unknown,
            edits: None,
            awaits_place: members.is_some(),
            members,
            audience: audience.flatten(),
            group: is_own.then_some(id),
            until,
        };
        self.messages.insert(digest.to_owned(), Arc::new(kept));
        Opened::Content { kind, body, device }
    }

    /// Checks that a member of a group is a device of the message's sender, and uses its stream.
    fn check_sender(
        &self,
        incoming: &Incoming<'_>,
        stream: &str,
        (name, key): &(String, PublicKey),
    ) -> Result<Signer, Opened> {
        let device = device_of(name);
        if *name != name_of(incoming.from, device) || is_spare(device) {
            return Err(Opened::Unreadable(Unreadable::WrongSender));
        }
        let loaded = self.chain(incoming.from);
        let chain = loaded.and_then(|loaded| loaded.chain.as_ref().ok());
        // A node can invent a chain of this user with a device of its own, but not with this one.
        let is_own_chain = incoming.from != self.user || self.approval() == Approval::Active;
        let is_its_stream = stream == self.stream_of(incoming.conv, incoming.from);
        if is_own_chain && is_its_stream && chain.is_some_and(|chain| chain.had(device, key)) {
            let is_active = chain.is_some_and(|chain| chain.key(device) == Some(key));
            // If the message is honest after all, another device of its sender hands it out.
            let counts = is_active || self.is_before_removal(key, incoming);
            return counts.then_some(Signer::Present).ok_or(Opened::Unreadable(Unreadable::NoKey));
        }
        let ended = self.ended_chain_with(incoming.from, device, key).filter(|entries| {
            stream == self.stream_as(incoming.conv, incoming.from, is_writer(entries))
        });
        if ended.is_some() && self.is_before_removal(key, incoming) {
            return Ok(Signer::Ended);
        }
        // The sender may have added the device after the chain was loaded.
        let is_current = loaded.is_some_and(|loaded| loaded.at >= incoming.received);
        Err(match ended {
            _ if !is_current => Opened::Needs(vec![Need::Chain(incoming.from.to_owned())]),
            Some(_) => Opened::Unreadable(Unreadable::NoKey),
            None => Opened::Unreadable(Unreadable::WrongSender),
        })
    }
}

#[derive(Deserialize)]
struct Content {
    kind: String,
    body: String,
    #[serde(flatten)]
    unknown: UnknownFields,
}

fn users_of(members: &Members) -> Vec<String> {
    let mut users: Vec<String> = members.keys().map(|name| user_of(name).to_owned()).collect();
    users.dedup();
    users
}

fn device_of(name: &str) -> &str {
    name.split_once('/').map_or("", |(_, device)| device)
}

/// Returns the content of a message that this device has opened or sent before.
///
/// Its key is deleted. So a node cannot repeat a message under another id or sender, or in another
/// place.
fn opened_before(kept: &mut Arc<Kept>, incoming: &Incoming<'_>, stream: &str) -> Opened {
    let is_other = |known: &Option<String>, given| known.as_ref().is_some_and(|it| it != given);
    if is_other(&kept.mid, incoming.mid)
        || is_other(&kept.from, incoming.from)
        || kept.stream != stream
    {
        return Opened::Unreadable(Unreadable::NoKey);
    }
    if !Kind::of(&kept.kind).fits_into(incoming.kind) {
        return Opened::Unreadable(Unreadable::Malformed);
    }
    if kept.mid.is_none() {
        Arc::make_mut(kept).mid = Some(incoming.mid.to_owned());
    }
    content_of(kept)
}

pub(super) fn content_of(kept: &Kept) -> Opened {
    let Kept { kind, body, device, .. } = kept.clone();
    Opened::Content { kind, body, device }
}
