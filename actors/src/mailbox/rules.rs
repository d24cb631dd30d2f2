//! Mailbox rules: how messages, acknowledgements and time change a mailbox.
//!
//! This is replicated state: every replica of the shard calls the same methods with the same
//! arguments and must end with the same mailbox. The result must not depend on which entries are in
//! memory or on this node's disk.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::cids::Cids;
use super::conversation_index::ConversationIndex;
use super::erasure::ErasedIds;
use super::groups::Membership;
use super::key_directory::KeyDirectory;
use super::ledger::{Ledger, Row};
use super::log::Log;
use super::sparse::Sparse;
use super::subscriptions::Subscriptions;
use super::time_index::{BacklogSize, TimeMark, mark};
use super::user_settings::UserSettings;
use crate::group::{Group, Roster, Watermarks};
use crate::ids::{
    Cid, Conversation, DeviceId, Epoch, GroupId, MessageId, Number, Seq, Timestamp, UserId,
};
use crate::message::access::Access;
use crate::message::group::Call;
use crate::message::people::AccountPart;
use crate::message::{Accepted, CidUse, Entry, EntryKind, Refusal, Send};
use crate::mutant::{Mutant, is_planted};
use crate::packet::{Envelope, EnvelopeKind};

/// Maximum number of devices per user.
pub const DEVICES_MAX: usize = 8;

/// Beginning of the text that marks the owner of a mailbox as a user of an external issuer. It is
/// stored in place of a password hash.
pub const ISSUER_MARK: &str = "$issuer$";

/// Retention times. Part of the shard's replicated state, so that all replicas agree.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Policy {
    /// Time after which an undelivered message expires, a `cid` is forgotten, and an inactive
    /// device is removed.
    pub expiry: Duration,
    /// Time for which an entry is kept after every device has acknowledged it.
    pub history: Duration,
}

impl Default for Policy {
    fn default() -> Self {
        const DAY: Duration = Duration::from_secs(86_400);
        Self { expiry: 30 * DAY, history: 30 * DAY }
    }
}

/// Clocks and settings with which a command is applied. They are the same on every replica.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Now {
    /// Level of the shard. Rules that have changed depend on it.
    pub level: u8,
    /// Wall clock of the shard's leaders. Used for displayed times.
    pub wall: Timestamp,
    /// Cautious clock, never later than `wall`. Used to decide deletions (`shard::expiry_clock`).
    pub cautious: Timestamp,
    /// Retention times.
    pub policy: Policy,
    /// Number of members from which a group counts as large. Messages to a large group are stored
    /// only in the group's own log. The value must be the same on all nodes.
    pub large: usize,
}

impl Now {
    /// Returns the time of new data. `newest` is the time of the newest data before it.
    ///
    /// Times of level 1 never decrease. From level 2 on they follow a clock that was ahead and is
    /// set right. Only the numbers `n` and `seq` tell the order.
    #[must_use]
    pub(super) fn time_after(&self, newest: Timestamp) -> Timestamp {
        if self.level < 2 { self.wall.max(newest) } else { self.wall }
    }
}

/// Default number of members from which a group counts as large.
///
/// In a smaller group each member's mailbox stores a copy of every message. That costs one body per
/// member, but reading needs no other shard. In a large group each mailbox stores only a reference,
/// and readers fetch the message from a replica of the group's shard.
pub const LARGE_GROUP: usize = 32;

/// Consequence of a command outside the mailbox.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Effect {
    /// The log has a new entry: push it to the connected sessions.
    Logged(Entry),
    /// Send an envelope to another mailbox.
    Enclose(Envelope),
    /// Tell the members of a group about the group's next entry.
    Spread(Box<Fanout>),
    /// A device was added to the account: tell the others.
    DeviceNew(DeviceId),
    /// A device was removed from the account: close its socket.
    DeviceGone(DeviceId),
    /// Tokens of the owner were revoked: tell the connected sessions.
    Revoked(Box<Access>),
    /// A part of the account has changed: tell the connected sessions.
    Changed(AccountPart),
    /// The owner's presence became visible or hidden: for this user, or for all users if `None`.
    Visibility(Option<UserId>),
}

/// The next entry of a group, and the members to tell about it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Fanout {
    /// Members, grouped by the shard of their mailbox.
    pub roster: Roster,
    /// Group message or group change.
    pub what: EntryKind,
    /// Id that the sender gave to a group message.
    pub cid: Option<Cid>,
    /// Whether the members' mailboxes store only a reference to the message.
    pub refers: bool,
}

/// A device of the user.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Device {
    /// Name of the device.
    pub id: DeviceId,
    /// Newest entry that the device has acknowledged, together with all entries before it.
    pub acked: Number,
    /// Time of the device's last activity.
    pub seen: Timestamp,
}

/// Message counters between the owner and another user.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Peer {
    /// Newest message from the other user.
    pub received: Seq,
    /// Newest message from the other user that reached a device of the owner.
    pub delivered: Seq,
    /// Newest message from the other user that the owner has read.
    pub read: Seq,
    /// Newest message to the other user.
    pub sent: Seq,
    /// Newest message of the owner that was delivered to the other user.
    pub sent_delivered: Seq,
    /// Newest message of the owner that the other user has read.
    pub sent_read: Seq,
}

impl Peer {
    /// Returns whether the owner has read the other user's messages up to `seq`.
    pub(super) fn has_read(&self, seq: Seq) -> bool {
        seq.min(self.received) <= self.read
    }
}

/// A user's mailbox: the log, the devices that read it, and the indexes for deduplication and
/// history.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Mailbox {
    pub(super) owner: UserId,
    pub(super) epoch: Epoch,
    pub(super) password: Option<Box<str>>,
    pub(super) devices: Vec<Device>,
    pub(super) peers: BTreeMap<UserId, Peer>,
    /// Newest entry that at least one device has acknowledged, together with all entries before it.
    pub(super) delivered: Number,
    /// Size of the entries after `delivered`.
    pub(super) waiting: BacklogSize,
    /// Times at which entries had been acknowledged by every device.
    pub(super) settled: VecDeque<TimeMark>,
    /// Times at which entries arrived.
    pub(super) arrived: VecDeque<TimeMark>,
    pub(super) log: Log,
    pub(super) ledger: Ledger,
    pub(super) cids: Cids,
    /// Groups that the owner is a member of.
    pub(super) groups: BTreeMap<GroupId, Membership>,
    /// The group itself, if the owner is a group.
    pub(super) group: Option<Box<Group>>,
    /// Conversation of each entry.
    pub(super) conversations: Sparse<ConversationIndex>,
    /// Messages erased for everyone.
    pub(super) erasures: ErasedIds,
    /// Whether the account was erased.
    pub(super) erased: bool,
    /// The owner's profile, block list and privacy settings.
    pub(super) people: Sparse<UserSettings>,
    /// The owner's logins and revoked tokens.
    pub(super) access: Sparse<Access>,
    pub(super) subscriptions: Subscriptions,
    /// Device chain and key packages, if the owner is a key directory.
    pub(super) keys: Sparse<KeyDirectory>,
}

impl Mailbox {
    /// Creates an empty mailbox.
    #[must_use]
    pub fn new(owner: UserId, epoch: Epoch) -> Self {
        Self {
            owner,
            epoch,
            password: None,
            devices: Vec::new(),
            peers: BTreeMap::new(),
            delivered: Number(0),
            waiting: BacklogSize::default(),
            settled: VecDeque::new(),
            arrived: VecDeque::new(),
            log: Log::default(),
            ledger: Ledger::default(),
            cids: Cids::default(),
            groups: BTreeMap::new(),
            group: None,
            conversations: Sparse::default(),
            erasures: ErasedIds::default(),
            erased: false,
            people: Sparse::default(),
            access: Sparse::default(),
            subscriptions: Vec::new(),
            keys: Sparse::default(),
        }
    }

    /// Begins a new epoch. Clients then load the log again. Only for a mailbox that is not in use.
    pub(crate) fn renew(&mut self, epoch: Epoch, restored: Timestamp) {
        self.epoch = epoch;
        self.access.skip_lost(restored);
        if let Some(keys) = self.keys.used() {
            keys.forget_single();
        }
    }

    /// Sets the password hash of a new account.
    pub fn set_password(&mut self, hash: Box<str>) {
        self.password = Some(hash);
    }

    /// Replaces the password hash `old` with `new`. From level 2 on, an empty `old` stands for a
    /// user without a password. Repeating a successful change succeeds. Returns `Conflict` if the
    /// current password is a different one.
    pub fn change_password(&mut self, old: &str, new: Box<str>, level: u8) -> Result<(), Refusal> {
        let is_first = level >= 2 && old.is_empty() && self.password.is_none();
        let is_done = self.password.as_ref() == Some(&new);
        if !is_first && !is_done && self.password.as_deref() != Some(old) {
            return Err(Refusal::Conflict);
        }
        self.password = Some(new);
        Ok(())
    }

    /// Stores a message. A repeated `(sender, cid)` gets the first answer again and is not stored
    /// again.
    pub fn append(
        &mut self,
        send: Send,
        mid: MessageId,
        now: Now,
        effects: &mut Vec<Effect>,
    ) -> Result<Accepted, Refusal> {
        let fingerprint = send.content.fingerprint(&send.to);
        let forgotten = |row: &Row| row.at.after(Duration::from_millis(300)) < now.wall;
        let known = self.ledger.find(&send.from, &send.cid);
        if let Some(row) = known
            && !(is_planted(Mutant::ForgetsMessages) && forgotten(row))
        {
            if row.fingerprint != fingerprint {
                return Err(Refusal::Conflict);
            }
            return Ok(Accepted { mid: row.mid, seq: row.seq, at: row.at, dup: true });
        }
        if matches!(send.to, Conversation::Group(_)) {
            return self.post(send, mid, now, effects);
        }
        if self.blocks(&send.from) {
            return Err(Refusal::Blocked);
        }
        let peer = self.peers.entry(send.from.clone()).or_default();
        peer.received = peer.received.next();
        let seq = peer.received;
        let at = now.time_after(self.log.newest_at());
        let n = self.log.head().next();
        self.ledger.push(Row {
            key: Ledger::key(&send.from, &send.cid),
            fingerprint,
            mid,
            seq,
            at,
            n,
            from: send.from.clone(),
        });
        let what = EntryKind::Message {
            mid,
            from: send.from.clone(),
            device: send.device.clone(),
            seq,
            content: Arc::clone(&send.content),
        };
        self.record(what, now, effects);
        let copy = EnvelopeKind::Sent {
            mid,
            conv: Conversation::User(self.owner.clone()),
            seq,
            at,
            cid: send.cid,
            device: send.device,
            content: send.content,
        };
        effects.push(Effect::Enclose(Envelope { to: send.from, what: copy }));
        Ok(Accepted { mid, seq, at, dup: false })
    }

    /// Applies an envelope from another mailbox. The shard delivers each envelope exactly once and
    /// in order.
    pub fn receive(&mut self, enclosed: EnvelopeKind, now: Now, effects: &mut Vec<Effect>) {
        if self.erased {
            return;
        }
        match enclosed {
            EnvelopeKind::Sent { mid, conv, seq, at, cid, device, content } => {
                if let Conversation::User(user) = &conv {
                    let peer = self.peers.entry(user.clone()).or_default();
                    let before = peer.sent;
                    peer.sent = before.max(seq);
                    if before == Seq(0) {
                        self.first_wrote_to(user, effects);
                    }
                }
                let cid_use = CidUse::new(&cid, &conv, &content);
                self.record(
                    EntryKind::Sent { mid, conv, seq, at, cid, device, content },
                    now,
                    effects,
                );
                self.cids.push(cid_use, self.log.newest_at(), now.policy.expiry);
            }
            EnvelopeKind::Receipt { by, delivered, read } if self.group.is_some() => {
                self.got(&by, delivered, read, effects);
            }
            EnvelopeKind::Receipt { by, delivered, read } => {
                self.receipt(by, delivered, read, now, effects);
            }
            EnvelopeKind::Ticks { group, delivered, read } => {
                self.ticks(group, Watermarks { delivered, read }, now, effects);
            }
            EnvelopeKind::Spread { what, cid, .. } => self.hear(&what, cid.as_ref(), now, effects),
            EnvelopeKind::Left { by } => {
                let _already_left = self.call(&by, &Call::Leave, 0, now, effects);
            }
            EnvelopeKind::Expired { by, mid, seq } => {
                let conv = Conversation::User(by);
                self.record(EntryKind::Expired { conv, mid, seq }, now, effects);
            }
            EnvelopeKind::Erased(message) => self.erase_copy(message, now, effects),
        }
    }

    fn receipt(
        &mut self,
        by: UserId,
        delivered: Seq,
        read: Seq,
        now: Now,
        effects: &mut Vec<Effect>,
    ) {
        let peer = self.peers.entry(by.clone()).or_default();
        if delivered <= peer.sent_delivered && read <= peer.sent_read {
            return;
        }
        peer.sent_delivered = peer.sent_delivered.max(delivered);
        peer.sent_read = peer.sent_read.max(read);
        // Invariant: watermarks never decrease, and a message is delivered before it is read.
        debug_assert!(peer.sent_read <= peer.sent_delivered);
        let (delivered, read) = (peer.sent_delivered, peer.sent_read);
        let conv = Conversation::User(by.clone());
        self.record(EntryKind::Receipt { conv, by: Some(by), delivered, read }, now, effects);
    }

    pub(super) fn record(&mut self, what: EntryKind, now: Now, effects: &mut Vec<Effect>) {
        let at = now.time_after(self.log.newest_at());
        let newest_at = self.log.newest_at();
        let mut entry = Entry { n: self.log.head().next(), at, what };
        // The author's copy of a note to oneself can arrive after the note was erased.
        self.hide_erased(std::slice::from_mut(&mut entry));
        let last = entry.last();
        mark(&mut self.arrived, at, last, now.policy.expiry);
        self.waiting.push(last, entry.weight());
        self.conversations.push((entry.n, last), (newest_at, at), (&entry.what, now.level));
        effects.push(Effect::Logged(entry.clone()));
        self.log.push(entry);
    }

    /// Records when entries had been acknowledged by every device, and drops entries whose
    /// retention time is over.
    pub(super) fn settle(&mut self, now: Now) {
        let slowest = self.slowest();
        if self.settled.back().is_none_or(|m| slowest > m.n) && slowest > self.log.low() {
            let span = self.kept_for(now.policy);
            mark(&mut self.settled, now.wall, slowest, span);
        }
        self.drop_history(now);
    }

    /// Panics if an invariant is broken.
    pub fn check(&self) {
        let (low, head) = (self.log.low(), self.log.head());
        assert!(low <= head && self.delivered <= head, "watermarks are at most the head");
        self.log.check();
        self.ledger.check();
        self.cids.check();
        self.waiting.check(self.undelivered());
        match &self.group {
            Some(group) => group.check(Seq(head.0)),
            None => self.conversations.check(low, head),
        }
        assert!(self.devices.len() <= DEVICES_MAX, "at most {DEVICES_MAX} devices");
        for device in &self.devices {
            assert!(device.acked <= self.delivered.max(low), "delivered covers every device");
        }
        for (device, _) in &self.subscriptions {
            assert!(self.device(device).is_some(), "a subscription belongs to a device");
        }
        for peer in self.peers.values() {
            assert!(
                peer.read <= peer.delivered && peer.delivered <= peer.received,
                "read <= delivered <= received"
            );
            assert!(peer.sent_read <= peer.sent_delivered, "read <= delivered for sent messages");
        }
    }
}
