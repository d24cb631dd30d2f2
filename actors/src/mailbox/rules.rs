//! Mailbox rules: how messages, acknowledgements and time change a mailbox.
//!
//! This is replicated state: every replica of the shard calls the same methods with the same
//! arguments and must end with the same mailbox. The result must not depend on which entries are in
//! memory or on this node's disk.

use std::sync::Arc;
use std::time::Duration;

use super::backlog_size::BacklogSize;
use super::cids::Cids;
use super::conversation_index::ConversationIndex;
use super::dedup_ledger::{Ledger, Row};
use super::erasure::ErasedIds;
use super::groups::Memberships;
use super::log::Log;
use super::shares::{Shares, Usage};
use super::time_index::TimeIndex;
use crate::features::change::{Change, Outcome};
use crate::features::groups::{Group, Roster, Watermarks};
pub use crate::features::password::ISSUER_MARK;
use crate::features::{Events, Features};
pub use crate::features::{Now, Policy};
use crate::ids::{Cid, Conversation, DeviceId, Epoch, MessageId, Number, Seq, Timestamp, UserId};
use crate::lazy_box::LazyBox;
use crate::message::access::Access;
use crate::message::group::Call;
use crate::message::people::AccountPart;
use crate::message::{Accepted, CidUse, Entry, EntryKind, Refusal, Send};
use crate::migration;
use crate::mutant::{Mutant, is_planted};
use crate::packet::{Envelope, EnvelopeKind};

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
    /// The log has a new epoch: end the connected sessions.
    Renewed,
}

impl Effect {
    /// Creates the effect that sends an envelope to the mailbox of `to`.
    pub(super) const fn envelope(to: UserId, what: EnvelopeKind) -> Self {
        Self::Enclose(Envelope { to, what })
    }
}

impl Events for Vec<Effect> {
    fn device_gone(&mut self, device: DeviceId) {
        self.push(Effect::DeviceGone(device));
    }

    fn revoked(&mut self, access: &Access) {
        self.push(Effect::Revoked(Box::new(access.clone())));
    }

    fn changed(&mut self, part: AccountPart) {
        self.push(Effect::Changed(part));
    }

    fn visibility(&mut self, user: Option<UserId>) {
        self.push(Effect::Visibility(user));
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

/// Stored mailbox: a first-in-first-out queue of entries, with the indexes for deduplication and
/// history. The actor that proposes its changes is [`mailbox::Mailbox`](super::Mailbox).
///
/// Each replica of the shard has this state, and it outlives the actor.
/// Each part keeps its own invariants. The methods of `Mailbox` combine the parts and report the
/// effects.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Mailbox {
    pub(super) epoch: Epoch,
    /// Newest entry that at least one device has acknowledged, together with all entries before it.
    pub(super) delivered: Number,
    /// Size of the entries after `delivered`, as old levels count it.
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
    /// The owner, and all data beside the queue.
    pub(crate) features: Features,
}

impl Mailbox {
    /// Creates an empty mailbox.
    #[must_use]
    pub fn new(owner: UserId, epoch: Epoch) -> Self {
        Self {
            epoch,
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
            features: Features::new(owner),
        }
    }

    /// Records that the log of the next epoch has all present entries. Call it before `renew`.
    pub(crate) fn record_fork(&mut self, next: Epoch, level: u8) {
        let is_user = self.features.owner.is_user() && !self.erased;
        if migration::records_forks(level) && is_user && next != self.epoch {
            self.features.forks.add(self.epoch, self.log.head());
        }
    }

    /// Begins a new epoch. Clients then load the log again. Its sessions must end.
    pub(crate) fn renew(&mut self, epoch: Epoch, restored: Timestamp) {
        self.epoch = epoch;
        self.features.renew(restored);
        if let Some(group) = &mut self.group {
            group.end_registrations();
        }
    }

    /// Applies a change. `shards` is the number of shards of the cluster.
    pub fn apply(
        &mut self,
        change: Change,
        shards: u16,
        now: Now,
        effects: &mut Vec<Effect>,
    ) -> Result<Outcome, Refusal> {
        let owner_state = self.owner_state();
        match change {
            Change::Append { mid, send } => {
                return self.append(*send, mid, now, effects).map(Outcome::Accepted);
            }
            Change::Acknowledge { device, n } => self.acknowledge(&device, n, now, effects),
            Change::Read { conv, seq } => drop(self.read(&conv, seq, now.level, effects)),
            Change::ReadOn { device, conv, seq } => self.read_on(device, conv, seq, now, effects),
            Change::Expire => self.expire(now, effects),
            Change::Group { by, call, .. } => {
                self.apply_group_call(&by, &call, shards, now, effects)?
            }
            Change::EraseMessage { by, mid, since, place } => {
                self.erase_message(&by, mid, since, place, now, effects)?;
            }
            Change::EndMessages(ended) => self.end_messages(ended, now, effects),
            Change::Connect { device, .. } => {
                let is_new = self.device(&device).is_none();
                self.ensure_device(&device, now)?;
                effects.extend(is_new.then_some(Effect::DeviceNew(device)));
            }
            Change::LogIn { device, grant, .. } => {
                let is_new = self.device(&device).is_none();
                self.log_in(&device, &grant, now, effects)?;
                effects.extend(is_new.then_some(Effect::DeviceNew(device)));
            }
            Change::RemoveDevice(device) => self.remove_device(&device, now, effects)?,
            Change::LogOutDevice { device, by } => self.log_out_device(device, by, now, effects)?,
            Change::Erase => {
                self.features.keys.modify(|keys| keys.end_chain(now));
                self.erase(now.level, effects);
            }
            Change::Renew { epoch, is_reported } => {
                // A device reports a log that has already given the numbers of lost entries to others.
                if !is_reported {
                    self.record_fork(epoch, now.level);
                }
                if !is_reported || self.features.last_renewal.admit(now.wall) {
                    self.renew(epoch, now.wall);
                    effects.push(Effect::Renewed);
                }
            }
            change => self.features.apply(change, now, effects)?,
        }
        if let Some(before) = owner_state {
            self.update_bots(before, effects);
        }
        Ok(Outcome::Done)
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
            return Ok(row.answer_to_retry());
        }
        if matches!(send.to, Conversation::Group(_)) {
            return self.post(send, mid, now, effects);
        }
        if self.blocks(&send.from) {
            return Err(Refusal::Blocked);
        }
        let seq = self.features.peers.count_received(&send.from, &send.content.kind, now.level);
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
            conv: Conversation::User(self.features.owner.clone()),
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
                    && self.features.peers.count_sent(user, seq, &content.kind, now.level)
                {
                    self.features.first_wrote_to(user, effects);
                }
                let cid_use = CidUse::new(&cid, &conv, &content);
                let copy = EntryKind::Sent { mid, conv, seq, at, cid, device, content };
                self.record_own(copy, cid_use, now, effects);
            }
            EnvelopeKind::Receipt { by, delivered, read } if self.group.is_some() => {
                self.apply_member_receipt(&by, Watermarks { delivered, read }, None, now, effects);
            }
            EnvelopeKind::RestrictedReceipt { by, delivered, read, blocked } => {
                let had = Watermarks { delivered, read };
                self.apply_member_receipt(&by, had, Some(blocked), now, effects);
            }
            EnvelopeKind::Receipt { by, delivered, read } => {
                let conv = Conversation::User(by);
                self.apply_receipt(conv, Watermarks { delivered, read }, now, effects);
            }
            EnvelopeKind::Ticks { group, delivered, read } => {
                let conv = Conversation::Group(group);
                self.apply_receipt(conv, Watermarks { delivered, read }, now, effects);
            }
            EnvelopeKind::TicksWithExpired { group, delivered, read, expired } => {
                let conv = Conversation::Group(group);
                self.features.gaps.add_expired(conv.clone(), &expired, self.log.head());
                self.apply_receipt(conv, Watermarks { delivered, read }, now, effects);
            }
            EnvelopeKind::ExpiredInGroup { by, expired } => {
                if let Some(group) = &mut self.group {
                    group.record_expired(&by, &expired);
                }
            }
            EnvelopeKind::Spread { what, cid, .. } => self.hear(&what, cid.as_ref(), now, effects),
            EnvelopeKind::Left { by } => {
                let _already_left = self.apply_group_call(&by, &Call::Leave, 0, now, effects);
            }
            EnvelopeKind::Expired { by, mid, seq } => {
                let conv = Conversation::User(by);
                if migration::records_gaps(now.level) {
                    let expired = [(seq, seq)].into_iter().collect();
                    self.features.gaps.add_expired(conv.clone(), &expired, self.log.head());
                }
                self.record(EntryKind::Expired { conv, mid, seq }, now, effects);
            }
            EnvelopeKind::Bot { by, notice } => self.apply_bot_notice(&by, notice, now, effects),
            EnvelopeKind::Erased(message) => self.erase_copy(message, now, effects),
            EnvelopeKind::ErasedSilent(message) => self.erase_copy_silently(message, now, effects),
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
        let is_silent = self.features.mutes(&entry.what, now.level);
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
        self.features.devices.check(self.delivered.max(low));
        for device in self.features.subscriptions.devices() {
            assert!(self.knows_device(device), "a subscription belongs to a device");
        }
        self.features.check_dormant();
        self.features.peers.check();
    }
}
