//! Rules: decisions about devices, keys and messages of one device.
//!
//! Owns      the device's keys, the groups, the known device chains, and the content of recent
//!           messages.
//! Promises  that no message leaves unencrypted in a conversation that was encrypted before, and
//!           that no two messages use the same key if each change is stored before its result is
//!           used.
//! Never     reads a clock, a file or a socket. The caller passes the time, and loads device chains
//!           and key packages when a method asks for them. Only the cryptography library uses
//!           random numbers.
//! Fails by  a refusal with a text for the user.

mod absence;
mod audiences;
mod backup;
mod chain_start;
mod devices;
mod disappearance;
mod earlier_answers;
mod earlier_messages;
mod earlier_questions;
mod ended_chains;
mod envelope;
mod erasures;
mod group_size;
mod groups;
mod inbound;
mod key_packages;
mod kinds;
mod link_proofs;
mod log_position;
mod memberships;
mod missed_changes;
mod outbound;
mod own_chain;
mod presence_guard;
mod reader_watch;
mod readers;
mod removed_devices;
mod renewals;
mod roles;
mod state_diff;
mod unattended;
mod unknown_fields;
mod writers;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::chain::{Chain, ChainError};
use crate::keys::DeviceKey;
use crate::mls::{Identity, Members, Secrets, Unusable, ValidPackage};
use audiences::{Audience, AudienceRef};
use backup::Backup;
use earlier_messages::Earlier;
use memberships::Membership;
use unknown_fields::UnknownFields;

pub use backup::{BACKUP, Batch, OpenBackup, SavedMessage, SpareChange};
pub use devices::{Approval, ApproveError, Contact, Keys};
pub use earlier_answers::split_answer;
pub use earlier_messages::{Readable, Task};
pub use group_size::GroupSize;
pub(crate) use group_size::SizeLimits;
pub use inbound::{Incoming, Opened, Unreadable};
pub use key_packages::{Supply, Upload};
pub use outbound::{Outgoing, Refusal, Sealed};
pub use reader_watch::{ReaderCheck, ReaderWarning};
pub use readers::{Readers, Unencrypted};
pub use roles::RoleChange;
pub(crate) use state_diff::Change;

/// Time for which a device chain is used without asking a node again.
const CHAIN_FRESH: Duration = Duration::from_secs(60 * 60);
/// The same for a user without keys, who may get some at any time.
const NO_CHAIN_FRESH: Duration = Duration::from_secs(10);
/// Maximum age of the device chains from which a new group is made.
const CHAIN_RECENT: Duration = Duration::from_secs(10);
/// Time for which contents of messages, and groups with a successor, are kept.
const KEPT: Duration = Duration::from_secs(30 * 24 * 60 * 60);

/// Data that the caller must load before it repeats its call.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Need {
    /// Device chain of this user, for [`Rules::learn_chain`].
    Chain(String),
    /// Key packages of this user, for [`Rules::learn_packages`].
    Packages(String),
    /// File with this id, for [`Rules::learn_welcome`]. It is not encrypted further.
    Welcome(String),
}

/// Encryption state of one device.
///
/// Times are the duration since the Unix epoch, by the cluster's clock.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Rules {
    user: String,
    device: String,
    key: Arc<DeviceKey>,
    /// Expected device chains by user.
    trust: BTreeMap<String, Trust>,
    /// Earlier device chains of the own user.
    #[serde(default)]
    own: own_chain::OwnChains,
    /// Ended device chains of other users, by user.
    #[serde(default)]
    ended: BTreeMap<String, Vec<ended_chains::EndedChain>>,
    /// MLS groups by id.
    groups: BTreeMap<String, MlsGroupState>,
    /// Generations that this device, or an asking one, lacks.
    #[serde(default)]
    renewals: renewals::Renewals,
    /// Private keys of this device's key packages, by their reference.
    packages: BTreeMap<String, PackageKeys>,
    /// Key packages that no node has confirmed yet.
    upload: Option<Upload>,
    /// Contents of recent messages, by the SHA-256 of their encrypted body.
    messages: BTreeMap<String, Arc<Kept>>,
    /// Lists of group members, by [`Kept::members`].
    #[serde(default)]
    members: BTreeMap<String, Vec<String>>,
    /// Conversations and readers of own messages, by [`Kept::audience`].
    #[serde(default)]
    audiences: BTreeMap<String, Arc<Audience>>,
    /// Removals and recent additions of the members of groups, by `CONVERSATION USER`.
    #[serde(default)]
    memberships: BTreeMap<String, Membership>,
    /// Admins and former members of the groups.
    #[serde(default)]
    roles: roles::AllRoles,
    /// Readers of the conversations, and MLS groups that wait for their comparison with them.
    #[serde(default)]
    watch: reader_watch::Watch,
    /// Removed keys whose messages can still arrive, with the time at which the removal was seen.
    /// The same for ended chains and their keys. By `USER/KEY`: any user can add a stolen key.
    #[serde(default)]
    leaving: BTreeMap<String, Duration>,
    /// Messages that this device cannot decrypt, and requests of other devices for theirs.
    #[serde(default)]
    earlier: Earlier,
    /// Spare keys, backup keys, and lines that wait for the backup.
    #[serde(default)]
    backup: Backup,
    /// Requests of the user's other devices for approval, by device.
    #[serde(default)]
    requests: BTreeMap<String, String>,
    /// Conversations that were encrypted before.
    encrypted: BTreeSet<String>,
    /// Epoch of the user's log when this device last sent a message.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    epoch: Option<String>,
    /// Position of this device in the user's log.
    #[serde(default)]
    log: log_position::LogPosition,
    /// Time since which no events wait on the nodes.
    #[serde(skip)]
    live_since: Option<Duration>,
    /// Device chains that a node has sent, by user.
    #[serde(skip)]
    chains: BTreeMap<String, LoadedChain>,
    /// Whether a user's profile names a bot that only writes. Only for users without a chain.
    #[serde(skip)]
    profiles: BTreeMap<String, bool>,
    /// Key packages for the next group, by user.
    #[serde(skip)]
    fetched: BTreeMap<String, FetchedPackages>,
    /// Contents of files with a Welcome, by the id of the file. Missing contents are unavailable.
    #[serde(skip)]
    welcomes: BTreeMap<String, Option<Vec<u8>>>,
    /// Whether the application forbids clear text in all conversations.
    #[serde(skip)]
    pub(crate) never_clear_text: bool,
    /// Whether a program uses this device without a person.
    #[serde(skip)]
    pub(crate) is_unattended: bool,
    /// Limits for the devices of a group. Tests lower them.
    #[serde(skip)]
    pub(crate) size_limits: SizeLimits,
}

/// Device chain that is expected from a user.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
struct Trust {
    entries: Vec<String>,
    /// Whether the users have compared their safety number.
    verified: bool,
    /// Whether a node has sent a chain that does not continue the expected one.
    new_keys: bool,
    /// Id of the newest message that the user does not send again for these keys.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    withheld_up_to: Option<String>,
    /// Ids of the chains that were expected before.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    earlier: BTreeSet<String>,
    /// Whether the chain has the first entry of an earlier one, and may lack a removal of that one.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    is_fork: bool,
}

/// Key packages that a node has given out for the next group.
#[derive(Debug, Clone)]
struct FetchedPackages {
    packages: Vec<ValidPackage>,
    /// Devices with a package that a wrong clock makes unusable, by `USER/DEVICE`.
    unusable: BTreeMap<String, Unusable>,
    at: Duration,
}

/// Device chain with the time at which a node sent it.
#[derive(Debug, Clone)]
struct LoadedChain {
    chain: Result<Chain, ChainError>,
    /// Number of entries that the node has. It can lose some, for example with a disk.
    served: usize,
    at: Duration,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct MlsGroupState {
    stream: String,
    generation: u64,
    secrets: Secrets,
    members: Arc<Members>,
    /// Devices without a key package, with the time of the last request for one.
    #[serde(default)]
    left_out: BTreeMap<String, Duration>,
    /// Id and body of the message that invites the other devices, until the cluster has stored it.
    invitation: Option<(String, String)>,
    /// Time of its creation. 0 if the next message must begin a new group.
    made_at: Duration,
    /// Time of this device at the first call of [`Rules::retire_groups`] with this group.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    seen_at: Option<Duration>,
    /// Time since which a newer generation exists.
    replaced_at: Option<Duration>,
    /// Epoch of the log that has brought the invitation of another device.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    epoch: Option<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct PackageKeys {
    secrets: Secrets,
    /// SHA-256 of the public part, in hexadecimal digits. Empty in the records of older versions.
    #[serde(default)]
    digest: String,
    last_resort: bool,
    made_at: Duration,
    /// Time at which nodes stop giving out the package. Missing for the current last-resort package, and
    /// for the current long-lived one.
    unused_at: Option<Duration>,
}

/// Message with its content.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct Kept {
    /// Stream of the conversation, also for the message of a writer.
    stream: String,
    /// Id from the cluster. Missing until this device's own message comes back.
    mid: Option<String>,
    /// Id from this device, with the encrypted body. Only for messages that this device has sent.
    sent: Option<(String, String)>,
    /// Sending user. Missing in the records of older versions.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    from: Option<String>,
    /// Sending device. Empty if another device has handed out the content.
    device: String,
    kind: String,
    /// Content. Empty if it is only about keys.
    body: String,
    #[serde(default, skip_serializing_if = "UnknownFields::is_empty")]
    unknown: UnknownFields,
    /// Id of the message that this one edits. Its erasure deletes this content, too.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    edits: Option<String>,
    /// Key in [`Rules::members`] of the group's members at that time. Only for the user's own messages
    /// to groups.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    members: Option<String>,
    /// Whether [`Rules::placed`] can still add to `members`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    awaits_place: bool,
    /// Conversation and readers. Only for the user's own messages.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    audience: Option<AudienceRef>,
    /// Id of the MLS group. Only for the user's own messages.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    group: Option<String>,
    /// Time at which the content is deleted.
    until: Duration,
}

impl Rules {
    /// Creates the keys of a device.
    #[must_use]
    pub fn new(user: &str, device: &str) -> Self {
        Self {
            user: user.to_owned(),
            device: device.to_owned(),
            key: Arc::new(DeviceKey::generate()),
            trust: BTreeMap::new(),
            own: own_chain::OwnChains::default(),
            ended: BTreeMap::new(),
            groups: BTreeMap::new(),
            renewals: renewals::Renewals::default(),
            packages: BTreeMap::new(),
            upload: None,
            messages: BTreeMap::new(),
            members: BTreeMap::new(),
            audiences: BTreeMap::new(),
            memberships: BTreeMap::new(),
            roles: roles::AllRoles::default(),
            watch: reader_watch::Watch::default(),
            leaving: BTreeMap::new(),
            earlier: Earlier::default(),
            backup: Backup::default(),
            requests: BTreeMap::new(),
            encrypted: BTreeSet::new(),
            epoch: None,
            log: log_position::LogPosition::default(),
            live_since: None,
            chains: BTreeMap::new(),
            profiles: BTreeMap::new(),
            fetched: BTreeMap::new(),
            welcomes: BTreeMap::new(),
            never_clear_text: false,
            is_unattended: false,
            size_limits: SizeLimits::DEFAULT,
        }
    }

    /// Returns the name of the user.
    #[must_use]
    pub fn user(&self) -> &str {
        &self.user
    }

    /// Returns the name of this device.
    #[must_use]
    pub fn device(&self) -> &str {
        &self.device
    }

    /// Returns whether messages of a conversation were encrypted before, also unreadable ones.
    ///
    /// An unencrypted message in such a conversation deserves a warning.
    #[must_use]
    pub fn was_encrypted(&self, conv: &str) -> bool {
        self.encrypted.contains(conv)
    }

    /// Records that a group has had an encrypted message, as the nodes report it.
    pub fn learn_encrypted(&mut self, conv: &str) {
        self.encrypted.insert(conv.to_owned());
    }

    /// Deletes the content of a message that was erased for everyone, with its edits.
    pub fn forget(&mut self, mid: &str, now: Duration) {
        self.messages.retain(|_, kept| ![kept.mid.as_deref(), kept.edited()].contains(&Some(mid)));
        self.earlier.forget(mid, now);
        self.backup.forget(mid);
    }

    /// Records the message that an edit belongs to.
    fn tie_edit(&mut self, mid: &str, target: &str) {
        if let Some(kept) = self.messages.values_mut().find(|it| it.mid.as_deref() == Some(mid)) {
            Arc::make_mut(kept).edits = Some(target.to_owned());
        }
    }

    /// Deletes groups, key packages and contents that are too old. Call it regularly.
    pub fn delete_old(&mut self, now: Duration) {
        let is_old = |since: Duration| now.saturating_sub(since) > KEPT;
        self.groups.retain(|_, group| !group.replaced_at.is_some_and(is_old));
        self.delete_disappeared(now);
        self.messages.retain(|_, kept| now <= kept.until);
        let used = self.messages.values().filter_map(|kept| kept.members.as_ref());
        let used: BTreeSet<&String> = used.collect();
        self.members.retain(|key, _| used.contains(key));
        self.earlier.delete_old(now);
        self.delete_unused_audiences();
        self.delete_old_renewals();
        self.delete_old_searches(now);
        self.watch.delete_old(now);
        self.leaving.retain(|_, seen| !is_old(*seen));
        self.delete_old_unsaved(now);
        self.delete_old_memberships(now);
        self.delete_old_packages(now);
    }

    fn identity_name(&self) -> String {
        name_of(&self.user, &self.device)
    }

    fn chain(&self, user: &str) -> Option<&LoadedChain> {
        self.chains.get(user)
    }
}

fn name_of(user: &str, device: &str) -> String {
    format!("{user}/{device}")
}

fn identity<'a>(name: &'a str, key: &'a DeviceKey) -> Identity<'a> {
    Identity { name, key }
}
