//! Outbound: encrypts messages, and keeps them until the cluster has them.

use std::sync::Arc;
use std::time::Duration;

use data_encoding::HEXLOWER;
use serde_json::{Map, Value, json};

use super::backup::BACKUP;
use super::earlier_messages::{EARLIER, is_about_keys};
use super::envelope::{ENVELOPE, ENVELOPE_MAX};
use super::groups::long_welcome;
use super::kinds::Kind;
use super::{
    KEPT, Kept, MlsGroupState, Need, Readers, Rules, Unencrypted, UnknownFields, identity,
};
use crate::chain::ChainError;
use crate::keys::sha256;
use crate::mls::{self, Members, MlsError, Secrets};

/// Maximum size of the content of a message, in bytes.
const CONTENT_MAX: usize = 20 * 1_024;
/// Type and body of the content of an invitation. Clients do not show it.
pub(super) const INVITATION: (&str, &str) = (".welcome", "");
/// Contents are padded to a multiple of this size, which hides their length.
const PADDED: usize = 128;

/// Number of hexadecimal digits that identify a list of members.
const MEMBERS_KEY: usize = 32;

/// Message to encrypt.
#[derive(Debug, Clone, Copy)]
pub struct Outgoing<'a> {
    /// Id of the message. Each retry has the same one.
    pub cid: &'a str,
    /// Conversation: `u:<user>` or `g:<group>`.
    pub conv: &'a str,
    /// Members of the group. Ignored in one-to-one conversations.
    pub members: &'a [String],
    /// Type of the content, such as `text`.
    pub kind: &'a str,
    /// Content.
    pub body: &'a str,
    /// Time after which the message disappears.
    pub ttl: Option<Duration>,
}

/// Result of [`Rules::seal`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Sealed {
    /// Send this message, after the changed rules are stored.
    Encrypted {
        /// Type of the message: `mls`, or `.mls` for silent messages.
        kind: &'static str,
        /// Encrypted content.
        body: String,
    },
    /// Send this message first, with kind `.mls`. It invites the other devices. After the cluster
    /// has stored it, call [`Rules::accepted`], and then [`Rules::seal`] again.
    Invitation {
        /// Id of the invitation.
        cid: String,
        /// Encrypted content.
        body: String,
    },
    /// Upload this Welcome as a file, because it is too long for a message. Then call
    /// [`Rules::stored_welcome`], and [`Rules::seal`] again.
    Welcome {
        /// Id of the invitation.
        cid: String,
        /// Content of the file. It needs no further encryption.
        welcome: Vec<u8>,
    },
    /// Send the message as it is, and tell the user why.
    Unencrypted(Unencrypted),
    /// Load this data, and call again.
    Needs(Vec<Need>),
}

/// Reason why a message must not be sent.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    /// Another device must approve this one first.
    #[error("this device is not approved yet: approve it on another of your devices")]
    NotApproved,
    /// The keys of a verified contact have changed.
    #[error("the keys of {0} are new: compare your safety number with {0} before you send")]
    NewKeys(String),
    /// The device chain of a user is invalid.
    #[error("the keys of {0} are invalid: {1}")]
    InvalidChain(String, ChainError),
    /// The conversation was encrypted before, and must stay so.
    #[error("the message would not be encrypted, as earlier ones were ({0})")]
    Downgrade(Unencrypted),
    /// The application forbids clear text.
    #[error("the message is not sent, because this program sends no clear text ({0})")]
    ClearText(Unencrypted),
    /// No device of the other users has a valid key package.
    #[error("{0} has no valid keys at the moment: try again later")]
    NoPackages(String),
    /// The clock of this system is so wrong that it makes a valid key package unusable.
    #[error("the clock of this computer is wrong: set it to the right date and time")]
    OwnClock,
    /// The key packages of the other users are valid only from a later time on.
    #[error("the keys of {0} are not valid yet: {0} must correct the clock, or update the app")]
    ForeignClock(String),
    /// The text is too long.
    #[error("the message is too long: encrypted messages have at most 20 KB")]
    TooLong,
    /// The MLS library has failed.
    #[error("cannot encrypt the message: {0}")]
    Failed(#[from] MlsError),
}

impl Rules {
    /// Encrypts a message for all devices of the participants.
    ///
    /// Store the changed rules before the message leaves the device. A later call with the same
    /// `cid` returns the same bytes.
    ///
    /// # Errors
    /// The message must not be sent. The text is for the user.
    pub fn seal(&mut self, outgoing: &Outgoing<'_>, now: Duration) -> Result<Sealed, Refusal> {
        self.seal_with(outgoing, &Map::new(), now)
    }

    /// Like [`Rules::seal`], with further fields of the content, such as `buttons`.
    ///
    /// # Errors
    /// The message must not be sent. The text is for the user.
    pub fn seal_with(
        &mut self,
        outgoing: &Outgoing<'_>,
        fields: &Map<String, Value>,
        now: Duration,
    ) -> Result<Sealed, Refusal> {
        let kind = Kind::of(outgoing.kind).outer;
        let sent = self.messages.values().filter_map(|kept| kept.sent.as_ref());
        if let Some((_, body)) = sent.into_iter().find(|(cid, _)| cid == outgoing.cid) {
            return Ok(Sealed::Encrypted { kind, body: body.clone() });
        }
        let devices = match self.readers(outgoing.conv, outgoing.members, now)? {
            Readers::Devices { devices, .. } => devices,
            // The message contains keys or texts of encrypted conversations.
            Readers::Unencrypted(reason) if is_about_keys(outgoing.kind) => {
                return Err(Refusal::Downgrade(reason));
            }
            Readers::Unencrypted(reason) => return Ok(Sealed::Unencrypted(reason)),
            Readers::Needs(needs) => return Ok(Sealed::Needs(needs)),
        };
        // The chain can have changed since the request was judged.
        let peer = outgoing.conv.strip_prefix("u:").filter(|_| outgoing.kind == EARLIER);
        if let Some(peer) = peer.filter(|peer| self.trust.get(*peer).is_some_and(|it| it.new_keys))
        {
            return Err(Refusal::NewKeys(peer.to_owned()));
        }
        let unknown = UnknownFields::of(fields.clone());
        let content = padded_with(outgoing.kind, outgoing.body, &unknown)?;
        let stream = self.own_stream(outgoing.conv);
        let (id, group) = match self.invited_group(&stream, &devices, now)? {
            Ok(ready) => ready,
            Err(step) => return Ok(step),
        };
        let (secrets, body) = self.encrypt(&id, &group.secrets, &content)?;
        self.keep_group(id.clone(), MlsGroupState { secrets, ..group }, now);
        self.encrypted.insert(outgoing.conv.to_owned());
        // This device cannot decrypt its own message.
        let members = self.keep_members(outgoing.conv, outgoing.members);
        let audience = (!is_about_keys(outgoing.kind))
            .then(|| self.record_audience(outgoing.conv, members.as_ref(), &devices, now));
        let kept = Kept {
            stream: crate::streams::stream(outgoing.conv, &self.user, &self.user),
            mid: None,
            sent: Some((outgoing.cid.to_owned(), body.clone())),
            from: Some(self.user.clone()),
            device: self.device.clone(),
            kind: outgoing.kind.to_owned(),
            body: outgoing.body.to_owned(),
            unknown,
            edits: None,
            awaits_place: members.is_some(),
            members,
            audience: audience.flatten(),
            group: Some(id),
            until: now + outgoing.ttl.unwrap_or(KEPT).min(KEPT),
        };
        self.messages.insert(digest(&body), Arc::new(kept));
        Ok(Sealed::Encrypted { kind, body })
    }

    /// Begins the key generation that the next message to a group needs, for example while the user
    /// types. Returns the next step as [`Rules::seal`] does, and `None` after the last one.
    ///
    /// The invitation to a group that was never encrypted waits for the message, because it would
    /// encrypt the group for good. While users keep joining, the whole generation waits.
    ///
    /// # Errors
    /// The next message would be refused.
    pub fn prepare(
        &mut self,
        conv: &str,
        members: &[String],
        now: Duration,
    ) -> Result<Option<Sealed>, Refusal> {
        if self.has_join_burst(conv, now) { Ok(None) } else { self.next_step(conv, members, now) }
    }

    /// Returns the next step towards the generation for a message to a group.
    fn next_step(
        &mut self,
        conv: &str,
        members: &[String],
        now: Duration,
    ) -> Result<Option<Sealed>, Refusal> {
        let devices = match self.readers(conv, members, now)? {
            Readers::Devices { devices, .. } => devices,
            Readers::Unencrypted(_) => return Ok(None),
            Readers::Needs(needs) => return Ok(Some(Sealed::Needs(needs))),
        };
        let step = self.invited_group(&self.own_stream(conv), &devices, now)?.err();
        Ok(step.filter(|step| matches!(step, Sealed::Needs(_)) || self.was_encrypted(conv)))
    }

    /// Begins the encryption of a group by an admin's choice, in the steps of [`Rules::prepare`].
    /// The group counts as encrypted from its invitation on, so an earlier failure leaves it clear.
    ///
    /// # Errors
    /// The group cannot be encrypted.
    pub fn begin_encryption(
        &mut self,
        conv: &str,
        members: &[String],
        now: Duration,
    ) -> Result<Option<Sealed>, Refusal> {
        let was_clear = self.encrypted.insert(conv.to_owned());
        let step = self.next_step(conv, members, now);
        if was_clear && !matches!(step, Ok(None | Some(Sealed::Invitation { .. }))) {
            self.encrypted.remove(conv);
        }
        step
    }

    /// Returns the group for the next message with its id, or the step that must come before.
    fn invited_group(
        &mut self,
        stream: &str,
        devices: &Members,
        now: Duration,
    ) -> Result<Result<(String, MlsGroupState), Sealed>, Refusal> {
        if self.usable_group(stream, devices, now).is_none() {
            let needs = self.missing_packages(&self.wanted_devices(stream, devices, now), now);
            if !needs.is_empty() {
                return Ok(Err(Sealed::Needs(self.with_recent_chains(needs, now))));
            }
            self.renew_group(stream, devices, now)?;
        }
        let Some((id, group)) = self.usable_group(stream, devices, now) else {
            return Ok(Err(Sealed::Needs(self.missing_packages(devices, now))));
        };
        let Some((cid, body)) = group.invitation.clone() else {
            return Ok(Ok((id.clone(), group.clone())));
        };
        if let Some(conv) = stream.split('>').next().filter(|conv| conv.starts_with("g:")) {
            self.watch.invited(&id.clone(), conv, now);
        }
        Ok(Err(match long_welcome(&body) {
            Some(welcome) => Sealed::Welcome { cid, welcome },
            None => Sealed::Invitation { cid, body },
        }))
    }

    pub(super) fn encrypt(
        &self,
        id: &str,
        secrets: &Secrets,
        content: &[u8],
    ) -> Result<(Secrets, String), MlsError> {
        mls::encrypt(id, secrets, identity(&self.identity_name(), &self.key), content)
    }

    /// Records that the cluster has stored a message. Its encrypted body is then deleted here.
    pub fn accepted(&mut self, cid: &str, mid: &str) {
        self.backup.accepted(cid, mid);
        for group in self.groups.values_mut() {
            group.invitation.take_if(|(invitation, _)| invitation == cid);
        }
        let is_same = |kept: &Kept| kept.sent.as_ref().is_some_and(|(sent, _)| sent == cid);
        let Some((digest, kept)) = self.messages.iter_mut().find(|(_, kept)| is_same(kept)) else {
            return;
        };
        if is_about_keys(&kept.kind) {
            let (digest, kept) = (digest.clone(), Arc::clone(kept));
            self.messages.remove(&digest);
            if kept.kind == EARLIER {
                self.answer_stored(&kept.stream);
            }
            return;
        }
        let kept = Arc::make_mut(kept);
        kept.sent = None;
        kept.mid = Some(mid.to_owned());
    }

    /// Records that the cluster has refused a message for good, so that no retry needs its bytes.
    pub fn refused(&mut self, cid: &str) {
        self.messages.retain(|_, kept| kept.sent.as_ref().is_none_or(|(sent, _)| sent != cid));
        let invitations = self.groups.values_mut().filter_map(|group| group.invitation.as_mut());
        for (invitation, _) in invitations.filter(|(invitation, _)| invitation == cid) {
            // The id stays refused, also if the user may post later.
            *invitation = format!("mls-{}", &digest(cid)[..16]);
        }
    }

    /// Stores the members of a group that may read a message. Returns the key of the list.
    pub(super) fn keep_members(&mut self, conv: &str, members: &[String]) -> Option<String> {
        if !conv.starts_with("g:") {
            return None;
        }
        let mut members = self.without_writers(members);
        members.retain(|user| !self.is_removed(conv, user));
        let mut key = digest(&members.join(" "));
        key.truncate(MEMBERS_KEY);
        self.members.entry(key.clone()).or_insert(members);
        Some(key)
    }
}

/// Returns the key of a message in [`Rules::messages`].
pub(super) fn digest(body: &str) -> String {
    HEXLOWER.encode(&sha256(body.as_bytes()))
}

/// Returns the content to encrypt: a JSON object, followed by spaces.
pub(super) fn padded(kind: &str, body: &str) -> Result<Vec<u8>, Refusal> {
    padded_with(kind, body, &UnknownFields::default())
}

fn padded_with(kind: &str, body: &str, fields: &UnknownFields) -> Result<Vec<u8>, Refusal> {
    // Older clients print unknown kinds as text.
    let mut content = if kind == BACKUP {
        json!({"kind": INVITATION.0, "body": format!("{kind} {body}")})
    } else {
        json!({"kind": kind, "body": body})
    };
    fields.add_to(&mut content);
    let mut content = content.to_string().into_bytes();
    // The envelope does not shorten the longest text.
    let envelope = fields.get(ENVELOPE).map_or(0, |it| format!(r#","{ENVELOPE}":{it}"#).len());
    if content.len() - envelope.min(ENVELOPE_MAX) > CONTENT_MAX {
        return Err(Refusal::TooLong);
    }
    content.resize(content.len().next_multiple_of(PADDED), b' ');
    Ok(content)
}
