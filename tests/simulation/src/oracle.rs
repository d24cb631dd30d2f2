//! Oracle: checks the guarantees against the logs of all replicas and clients.

use std::collections::{BTreeMap, BTreeSet};

use actors::ids::{Cid, Conversation, DeviceId, Epoch, MessageId, Number, Seq, ShardId, UserId};
use actors::mailbox::change::Change;
use actors::message::{Accepted, Entry, EntryKind};
use actors::shard::leader::Notice;
use actors::shard::replica::Replica;
use actors::shard::state::{Batch, Command};
use raft::eraftpb::EntryType;
use raft::{GetEntriesContext, Storage};
use testbase::rng::mix;

use super::disk::Drive;
use super::excuses::{Excuse, Excuses};
use super::group_model::GroupModel;

/// Message from the point of view of its sender.
#[derive(Debug, Clone)]
pub(crate) struct SentMessage {
    pub(crate) from: UserId,
    pub(crate) to: UserId,
    pub(crate) accepted: Option<Accepted>,
    /// Time of the first attempt, in microseconds.
    pub(crate) at: u64,
    /// Time of the final reply, in microseconds.
    pub(crate) answered_at: Option<u64>,
    /// Whether the message was refused because its sender was not a member. An earlier attempt may
    /// still succeed after the sender has rejoined the group.
    pub(crate) refused: bool,
    /// Sender's membership of the group at the first attempt, from [`GroupModel::membership`].
    pub(crate) membership: Option<Seq>,
    /// Number of committed attempts.
    pub(crate) writes: u64,
}

/// Acknowledged and committed messages, and everything that clients have received.
#[derive(Debug, Default)]
pub(crate) struct Oracle {
    /// Term and hash of each applied log entry.
    applied: BTreeMap<(ShardId, u64), (u64, u64)>,
    /// Cursor of each device, with the log index of the last check.
    cursors: BTreeMap<UserId, BTreeMap<DeviceId, (u64, Number)>>,
    /// Ids of committed messages.
    pub(crate) committed: BTreeSet<MessageId>,
    pub(crate) sendings: BTreeMap<Cid, SentMessage>,
    /// Log of each user, as first received by any device.
    pub(crate) logs: BTreeMap<UserId, Vec<Entry>>,
    epochs: BTreeMap<UserId, Epoch>,
    seqs: BTreeMap<(UserId, UserId), Seq>,
    bodies: BTreeSet<String>,
    /// Number of the newest message from each device to each user.
    written: BTreeMap<(String, UserId), u64>,
    ticks: BTreeMap<(UserId, UserId), (Seq, Seq)>,
    /// Newest message from the second user that the first one has acknowledged or read.
    pub(crate) had: BTreeMap<(UserId, UserId), Seq>,
    pub(crate) group_model: Option<GroupModel>,
    pub(crate) trace: u64,
    /// Whether the number of replicas changes during this run.
    pub(crate) replicas_vary: bool,
    pub(crate) excuses: Excuses,
}

fn hash(bytes: &[u8]) -> u64 {
    bytes.chunks(8).fold(bytes.len() as u64, |hash, chunk| {
        chunk.iter().fold(mix(hash), |hash, byte| (hash << 8) ^ u64::from(*byte) ^ (hash >> 56))
    })
}

fn sent_as<'a>(sendings: &'a BTreeMap<Cid, SentMessage>, cid: &Cid) -> &'a SentMessage {
    sendings.get(cid).unwrap_or_else(|| panic!("no client sent {cid}"))
}

impl Oracle {
    pub(crate) fn note(&mut self, what: u64) {
        self.trace = mix(self.trace ^ what);
    }

    /// Checks the newly applied entries of a replica: equal on all replicas, and durable on a
    /// majority.
    pub(crate) fn applied(&mut self, replica: &Replica, before: u64, disks: &[Drive]) {
        let (shard, (after, _)) = (replica.shard(), replica.state().applied());
        // After the start of an installation, the log lacks the entries that were applied before.
        let before = before.max(replica.log().first() - 1);
        if after <= before {
            return;
        }
        self.cursors(replica, after);
        self.group_model.iter_mut().for_each(|model| model.applied(replica.state()));
        let context = GetEntriesContext::empty(false);
        let entries = replica.log().entries(before + 1, after + 1, None, context).unwrap();
        assert_eq!(entries.len() as u64, after - before, "the log lacks applied entries");
        for entry in entries {
            let new = (entry.term, hash(&entry.data));
            let is_first = !self.applied.contains_key(&(shard, entry.index));
            let known = *self.applied.entry((shard, entry.index)).or_insert(new);
            assert_eq!(
                known, new,
                "replicas of {shard} applied different entries at {}",
                entry.index
            );
            // A lost disk may have held the entry and counts as a copy. The other nodes must hold
            // the entry, too.
            let holds = |disk: &&Drive| {
                let (index, term) = (entry.index, entry.term);
                disk.has_lost(shard, index) || disk.holds(shard, index, term)
            };
            let copies = disks.iter().filter(holds).count();
            let majority = match (self.replicas_vary, is_first) {
                (false, _) => disks.len() / 2 + 1,
                // The shard may have had one voter fewer at the commit.
                (true, true) => replica.members().voters.len().div_ceil(2).max(1),
                // The shard may have moved since, and its former replicas are deleted.
                (true, false) => 1,
            };
            assert!(
                copies >= majority,
                "entry {} of {shard} is not durable on a majority",
                entry.index
            );
            if !entry.data.is_empty() && entry.get_entry_type() == EntryType::EntryNormal {
                self.commit(Batch::decode(&entry.data).unwrap(), entry.index);
            }
            self.note(mix(new.0 ^ new.1 ^ entry.index));
        }
    }

    fn cursors(&mut self, replica: &Replica, index: u64) {
        let state = replica.state();
        for (user, mailbox) in state.users().filter_map(|user| Some((user, state.mailbox(user)?))) {
            for info in mailbox.devices() {
                let known = self.cursors.entry(user.clone()).or_default();
                let known = known.entry(info.device).or_default();
                if index >= known.0 {
                    assert!(known.1 <= info.acked, "the cursor decreased for {user}");
                    *known = (index, info.acked);
                }
            }
        }
    }

    fn commit(&mut self, batch: Batch, index: u64) {
        for command in batch.commands {
            match command {
                Command::Mailbox(_, Change::Append { mid, send }) => {
                    let is_new = self.committed.insert(mid);
                    self.sendings.entry(send.cid).and_modify(|it| it.writes += u64::from(is_new));
                }
                Command::Mailbox(_, Change::Group { call, .. }) => {
                    self.group_model.iter_mut().for_each(|model| model.committed(&call, index));
                }
                _ => {}
            }
        }
    }

    /// Checks an `ok` reply from a node that has been isolated from the majority since `since`.
    pub(crate) fn confirmed_by_minority(&self, cid: &Cid, since: u64) {
        let written = self.sendings[cid].at;
        assert!(written < since, "a minority acknowledged {cid}, sent during its isolation");
    }

    /// Checks an `ok` reply.
    pub(crate) fn accepted(&mut self, cid: &Cid, accepted: Accepted, now: u64) {
        assert!(self.committed.contains(&accepted.mid), "{cid} is acknowledged but not committed");
        let sending = self.sendings.get_mut(cid).expect("the message is known");
        sending.answered_at.get_or_insert(now);
        let first = sending.accepted.get_or_insert(accepted);
        let same = (first.mid, first.seq, first.at) == (accepted.mid, accepted.seq, accepted.at);
        assert!(same, "{cid} got different replies: {first:?}, {accepted:?}");
    }

    /// Checks a refusal of a group message whose sender is not a member.
    pub(crate) fn refused(&mut self, cid: &Cid, now: u64) {
        let sending = self.sendings.get_mut(cid).expect("the message is known");
        let (from, before) = (&sending.from, sending.membership);
        let was_outside = self.group_model.as_ref().is_some_and(|model| {
            model.was_put_out(from) && (before.is_none() || model.membership(from) != before)
        });
        assert!(was_outside, "{from} was refused but is a member");
        sending.refused = true;
        sending.answered_at.get_or_insert(now);
    }

    pub(crate) fn epoch(&mut self, user: &UserId, epoch: Epoch) {
        let known = self.epochs.entry(user.clone()).or_insert(epoch);
        assert_eq!(*known, epoch, "the log of {user} restarted");
    }

    /// Checks an entry that a device of a user has received.
    pub(crate) fn saw(&mut self, user: &UserId, entry: &Entry) {
        let log = self.logs.entry(user.clone()).or_default();
        let at = usize::try_from(entry.n.0 - 1).unwrap();
        if let Some(known) = log.get(at) {
            assert_eq!(known, entry, "devices of {user} received different entries");
            return;
        }
        assert_eq!(at, log.len(), "the log of {user} has a gap");
        log.push(entry.clone());
        if let EntryKind::Message { mid, .. }
        | EntryKind::GroupMessage { mid, .. }
        | EntryKind::Sent { mid, .. } = &entry.what
        {
            assert!(self.committed.contains(mid), "{mid} is delivered but not committed");
        }
        match &entry.what {
            EntryKind::Message { from, seq, content, .. } => {
                self.message(user, from, *seq, &content.body)
            }
            EntryKind::Sent { mid, seq, cid, .. } => {
                let sending = sent_as(&self.sendings, cid);
                assert_eq!(sending.from, *user);
                let accepted = sending.accepted.map(|accepted| (accepted.mid, accepted.seq));
                assert!(
                    accepted.is_none_or(|known| known == (*mid, *seq)),
                    "{cid} has a different id or sequence number"
                );
                if sending.to.group().is_some() {
                    self.group_model().saw(user, &entry.what);
                }
            }
            EntryKind::Receipt { by: Some(by), delivered, read, .. } => {
                self.receipt(user.clone(), by.clone(), *delivered, *read);
            }
            EntryKind::Expired { .. } | EntryKind::ReceiptWithExpired { by: Some(_), .. } => {
                panic!("a message expired too early")
            }
            EntryKind::Referred { .. } | EntryKind::ReferredSilent { .. } => {
                panic!("{user} received a reference instead of a message")
            }
            EntryKind::ErasedSilent { .. } => panic!("{user} received an entry of envelopes"),
            EntryKind::GroupMessage { from, content, .. } => {
                self.post(user, from, &content.body);
                self.group_model().saw(user, &entry.what);
            }
            EntryKind::Read { .. } | EntryKind::Erased { .. } => {}
            EntryKind::Receipt { by: None, .. }
            | EntryKind::ReceiptWithExpired { by: None, .. }
            | EntryKind::Group { .. } => {
                self.group_model().saw(user, &entry.what);
            }
        }
    }

    fn message(&mut self, user: &UserId, from: &UserId, seq: Seq, body: &str) {
        let newest = self.seqs.entry((user.clone(), from.clone())).or_default();
        assert_eq!(newest.next(), seq, "messages from {from} to {user} have a gap");
        *newest = seq;
        let sending = sent_as(&self.sendings, &Cid::parse(body).unwrap());
        assert_eq!((&sending.from, &sending.to), (from, user), "{body} reached the wrong user");
        assert!(self.bodies.insert(body.to_owned()), "{body} is stored twice");
        let (device, number) = body.rsplit_once('-').expect("a cid ends with a number");
        let number = number.parse().expect("a cid ends with a number");
        let before = self.written.insert((device.to_owned(), user.clone()), number);
        assert!(
            before.is_none_or(|before| before < number),
            "{body} arrived after a later message"
        );
    }

    /// Checks a push notification: it concerns an entry that the device has not acknowledged.
    pub(crate) fn notified(&self, notice: &Notice) {
        let user = &notice.user;
        assert!(notice.acked < notice.n, "{user} was notified of an acknowledged entry");
        let mut log = self.logs.get(user).into_iter().flatten();
        let entry = log.nth(usize::try_from(notice.n.0 - 1).unwrap());
        let conv = entry.and_then(|entry| match &entry.what {
            EntryKind::Message { from, .. } => Some(Conversation::User(from.clone())),
            EntryKind::GroupMessage { group, .. } => Some(Conversation::Group(group.clone())),
            _ => None,
        });
        assert!(
            entry.is_none() || conv.as_ref() == Some(&notice.conv),
            "{user} was notified of the wrong conversation"
        );
    }

    fn group_model(&mut self) -> &mut GroupModel {
        self.group_model.as_mut().expect("this run has a group")
    }

    fn post(&mut self, user: &UserId, from: &UserId, body: &str) {
        let sending = sent_as(&self.sendings, &Cid::parse(body).unwrap());
        assert_eq!(sending.from, *from);
        assert!(sending.to.group().is_some(), "{body} was not for the group");
        assert!(self.bodies.insert(format!("{user} {body}")), "{body} is stored twice");
        let (device, number) = body.rsplit_once('-').expect("a cid ends with a number");
        let number = number.parse().expect("a cid ends with a number");
        let key = (format!("{user} {device}"), sending.to.clone());
        let is_in_order = self.written.get(&key).is_none_or(|before| *before < number);
        if sending.refused {
            self.excuses.record(Excuse::RefusedOrder, u64::from(!is_in_order));
        } else {
            assert!(is_in_order, "{body} arrived after a later message");
            self.written.insert(key, number);
        }
    }

    fn receipt(&mut self, user: UserId, by: UserId, delivered: Seq, read: Seq) {
        let had = self.had.get(&(by.clone(), user.clone())).copied().unwrap_or_default();
        assert!(
            read <= delivered && delivered <= had,
            "{user} got a receipt for {delivered}: {by} has {had}"
        );
        let ticks = self.ticks.entry((user, by)).or_default();
        assert!(ticks.0 <= delivered && ticks.1 <= read, "the receipt decreased");
        assert!(*ticks != (delivered, read), "the receipt has no change");
        *ticks = (delivered, read);
    }

    /// Records that a device of the user has this entry.
    pub(crate) fn acknowledged(&mut self, user: &UserId, entry: &Entry) {
        match &entry.what {
            EntryKind::Message { from, seq, .. } => {
                let had = self.had.entry((user.clone(), from.clone())).or_default();
                *had = (*had).max(*seq);
            }
            // Own messages and changes prove that the user has all earlier entries of the group.
            EntryKind::GroupMessage { seq, .. }
            | EntryKind::Group { seq, .. }
            | EntryKind::Sent { conv: Conversation::Group(_), seq, .. } => {
                self.group_model().acknowledged(user, *seq);
            }
            _ => {}
        }
    }

    /// Final check: each message arrived once, and its sender has the reply and the receipts.
    /// Omits only the results that need a mailbox for which `is_judged` returns `false`.
    pub(crate) fn at_the_end(&self, is_judged: impl Fn(&UserId) -> bool) {
        let judged =
            self.sendings.iter().filter(|(_, it)| is_judged(&it.from) && is_judged(&it.to));
        for (cid, sending) in judged {
            let Some(accepted) = sending.accepted else {
                assert!(sending.refused, "{cid} got no final reply");
                continue;
            };
            if sending.to.group().is_some() {
                let model = self.group_model.as_ref().expect("this run has a group");
                assert!(
                    model.holds(accepted.seq, accepted.mid, &sending.from),
                    "{cid} is not at the acknowledged position"
                );
            }
        }
        self.check_copies(&is_judged);
        self.group_model.iter().for_each(|model| model.at_the_end(&is_judged));
        let judged = self.seqs.iter().filter(|((to, from), _)| is_judged(to) && is_judged(from));
        for ((to, from), newest) in judged {
            let reported = self.ticks.get(&(from.clone(), to.clone())).map(|ticks| ticks.0);
            assert_eq!(
                reported,
                Some(*newest),
                "{from} got no receipt for the newest message to {to}"
            );
        }
    }

    /// Checks that both logs have each confirmed direct message. The sender's copy comes from the
    /// recipient's shard.
    fn check_copies(&self, is_judged: impl Fn(&UserId) -> bool) {
        for (cid, sending) in &self.sendings {
            let is_due = sending.to.group().is_none() && is_judged(&sending.to);
            let Some(accepted) = sending.accepted.filter(|_| is_due) else { continue };
            let arrived = |entry: &&Entry| {
                matches!(&entry.what, EntryKind::Message { mid, from, seq, .. }
                    if (mid, from, seq) == (&accepted.mid, &sending.from, &accepted.seq))
            };
            let copied = |entry: &&Entry| {
                matches!(&entry.what, EntryKind::Sent { mid, cid: known, seq, .. }
                    if (mid, known, seq) == (&accepted.mid, cid, &accepted.seq))
            };
            let count = self.logs[&sending.to].iter().filter(arrived).count();
            assert_eq!(count, 1, "{cid} must arrive exactly once");
            if is_judged(&sending.from) {
                let count = self.logs[&sending.from].iter().filter(copied).count();
                assert_eq!(count, 1, "the sender of {cid} must get exactly one copy");
            }
        }
    }
}
