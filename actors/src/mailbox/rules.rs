//! Mailbox rules: how messages, acknowledgements and time change a mailbox.
//!
//! This is replicated state: every replica of the shard calls the same methods with the same
//! arguments and must end with the same mailbox. The result must not depend on which entries are in
//! memory or on this node's disk.

use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::backlog_size::BacklogSize;
use super::cids::Cids;
use super::conversation_index::ConversationIndex;
use super::dedup_ledger::{Ledger, Row};
use super::devices::Devices;
use super::erasure::ErasedIds;
use super::groups::Memberships;
use super::key_directory::KeyDirectory;
use super::lazy_box::LazyBox;
use super::log::Log;
use super::password::Password;
use super::peer_counters::Peers;
use super::push_subscriptions::Subscriptions;
use super::reports::Reports;
use super::shares::{Shares, Usage};
use super::sign_in::SignIn;
use super::time_index::TimeIndex;
use super::uploaders::UploaderTable;
use super::user_settings::UserSettings;
use crate::group::{Group, Roster, Watermarks};
use crate::ids::{Cid, Conversation, DeviceId, Epoch, MessageId, Number, Seq, Timestamp, UserId};
use crate::message::access::Access;
use crate::message::group::Call;
use crate::message::people::AccountPart;
use crate::message::{Accepted, CidUse, Entry, EntryKind, Refusal, Send};
use crate::mutant::{Mutant, is_planted};
use crate::packet::{Envelope, EnvelopeKind};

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

impl Effect {
    /// Creates the effect that sends an envelope to the mailbox of `to`.
    pub(super) const fn envelope(to: UserId, what: EnvelopeKind) -> Self {
        Self::Enclose(Envelope { to, what })
    }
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

/// A user's mailbox: the log, the devices that read it, and the indexes for deduplication and
/// history.
///
/// Each part keeps its own invariants. The methods of `Mailbox` combine the parts and report the
/// effects.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Mailbox {
    pub(super) owner: UserId,
    pub(super) epoch: Epoch,
    pub(super) password: Password,
    pub(super) devices: Devices,
    pub(super) peers: Peers,
    /// Newest entry that at least one device has acknowledged, together with all entries before it.
    pub(super) delivered: Number,
    /// Size of the entries after `delivered`, below level 3.
    pub(super) backlog: BacklogSize,
    /// Counters for the limits of the owner and of senders.
    pub(super) shares: LazyBox<Shares>,
    /// Times at which entries had been acknowledged by every device.
    pub(super) settled: TimeIndex,
    /// Times at which entries arrived.
    pub(super) arrived: TimeIndex,
    pub(super) log: Log,
    pub(super) ledger: Ledger,
    pub(super) cids: Cids,
    /// Groups that the owner is a member of.
    pub(super) memberships: Memberships,
    /// The group itself, if the owner is a group.
    pub(super) group: Option<Box<Group>>,
    /// Conversation of each entry.
    pub(super) conversations: LazyBox<ConversationIndex>,
    /// Messages erased for everyone.
    pub(super) erasures: ErasedIds,
    /// Whether the account was erased.
    pub(super) erased: bool,
    /// The owner's profile, block list and privacy settings.
    pub(super) user_settings: LazyBox<UserSettings>,
    /// The owner's logins and revoked tokens.
    pub(super) access: LazyBox<Access>,
    pub(super) subscriptions: Subscriptions,
    /// Uploaders of files, if the owner is such a table.
    pub(super) uploaders: LazyBox<UploaderTable>,
    /// Device chain and key packages, if the owner is a key directory.
    pub(super) keys: LazyBox<KeyDirectory>,
    /// Reports to the operator, if the owner is a mailbox of reports.
    pub(super) reports: LazyBox<Reports>,
    /// The owner's passkeys, reset link and invitations.
    pub(super) sign_in: LazyBox<SignIn>,
}

impl Mailbox {
    /// Creates an empty mailbox.
    #[must_use]
    pub fn new(owner: UserId, epoch: Epoch) -> Self {
        Self {
            owner,
            epoch,
            password: Password::default(),
            devices: Devices::default(),
            peers: Peers::default(),
            delivered: Number(0),
            backlog: BacklogSize::default(),
            shares: LazyBox::default(),
            settled: TimeIndex::default(),
            arrived: TimeIndex::default(),
            log: Log::default(),
            ledger: Ledger::default(),
            cids: Cids::default(),
            memberships: Memberships::default(),
            group: None,
            conversations: LazyBox::default(),
            erasures: ErasedIds::default(),
            erased: false,
            user_settings: LazyBox::default(),
            access: LazyBox::default(),
            subscriptions: Subscriptions::default(),
            uploaders: LazyBox::default(),
            keys: LazyBox::default(),
            reports: LazyBox::default(),
            sign_in: LazyBox::default(),
        }
    }

    /// Begins a new epoch. Clients then load the log again. Only for a mailbox that is not in use.
    pub(crate) fn renew(&mut self, epoch: Epoch, restored: Timestamp) {
        self.epoch = epoch;
        self.access.skip_lost(restored);
        if let Some(sign_in) = self.sign_in.used() {
            sign_in.end_links();
        }
        if let Some(keys) = self.keys.used() {
            keys.forget_single();
        }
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
        let seq = self.peers.count_received(&send.from, &send.content.kind, now.level);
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
        effects.push(Effect::envelope(send.from, copy));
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
                if let Conversation::User(user) = &conv
                    && self.peers.count_sent(user, seq, &content.kind, now.level)
                {
                    self.first_wrote_to(user, effects);
                }
                let cid_use = CidUse::new(&cid, &conv, &content);
                let copy = EntryKind::Sent { mid, conv, seq, at, cid, device, content };
                self.record_own(copy, cid_use, now, effects);
            }
            EnvelopeKind::Receipt { by, delivered, read } if self.group.is_some() => {
                self.apply_member_receipt(&by, Watermarks { delivered, read }, None, effects);
            }
            EnvelopeKind::RestrictedReceipt { by, delivered, read, blocked } => {
                let had = Watermarks { delivered, read };
                self.apply_member_receipt(&by, had, Some(blocked), effects);
            }
            EnvelopeKind::Receipt { by, delivered, read } => {
                let conv = Conversation::User(by);
                self.apply_receipt(conv, Watermarks { delivered, read }, now, effects);
            }
            EnvelopeKind::Ticks { group, delivered, read } => {
                let conv = Conversation::Group(group);
                self.apply_receipt(conv, Watermarks { delivered, read }, now, effects);
            }
            EnvelopeKind::Spread { what, cid, .. } => self.hear(&what, cid.as_ref(), now, effects),
            EnvelopeKind::Left { by } => {
                let _already_left = self.apply_group_call(&by, &Call::Leave, 0, now, effects);
            }
            EnvelopeKind::Expired { by, mid, seq } => {
                let conv = Conversation::User(by);
                self.record(EntryKind::Expired { conv, mid, seq }, now, effects);
            }
            EnvelopeKind::Erased(message) => self.erase_copy(message, now, effects),
            EnvelopeKind::Charge { bytes, joins, .. } => {
                self.charge(Usage { bytes, groups: joins.into() }, now);
            }
        }
    }

    /// Appends the owner's copy of a sent message to the log, and remembers its `cid`.
    pub(super) fn record_own(
        &mut self,
        copy: EntryKind,
        cid_use: CidUse,
        now: Now,
        effects: &mut Vec<Effect>,
    ) {
        self.record(copy, now, effects);
        self.cids.push(cid_use, self.log.newest_at(), now.policy.expiry);
    }

    /// Appends an entry to the log of a user, and updates the indexes.
    pub(super) fn record(&mut self, what: EntryKind, now: Now, effects: &mut Vec<Effect>) {
        let at = now.time_after(self.log.newest_at());
        let newest_at = self.log.newest_at();
        let mut entry = Entry { n: self.log.head().next(), at, what };
        self.count_entry(&entry, now);
        // The author's copy of a note to oneself can arrive after the note was erased.
        self.hide_erased(std::slice::from_mut(&mut entry));
        let last = entry.last();
        self.arrived.mark(at, last, now.policy.expiry);
        let is_silent = self.mutes(&entry.what, now.level);
        self.conversations.push(&entry, newest_at, is_silent);
        effects.push(Effect::Logged(entry.clone()));
        self.log.push(entry);
    }

    /// Records when entries had been acknowledged by every device, and drops entries whose
    /// retention time is over.
    pub(super) fn settle(&mut self, now: Now) {
        let slowest = self.slowest();
        if self.settled.newest().is_none_or(|m| slowest > m.n) && slowest > self.log.low() {
            let span = self.kept_for(now.policy);
            self.settled.mark(now.wall, slowest, span);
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
        self.backlog.check(self.undelivered());
        match &self.group {
            Some(group) => group.check(Seq(head.0)),
            None => self.conversations.check(low, head),
        }
        self.devices.check(self.delivered.max(low));
        for device in self.subscriptions.devices() {
            assert!(self.device(device).is_some(), "a subscription belongs to a device");
        }
        self.peers.check();
    }
}
