//! Pending client ids: `cid`s in use that the users' mailboxes do not contain yet.
//!
//! A mailbox remembers its owner's client message ids (`cid`). It learns them from the sender's own
//! copy of each message, which arrives in an envelope.
//!
//! Here, an id counts as used as soon as the copy arrives, before it is committed. Earlier than
//! that, the id can only be reserved: HTTP requests, and sessions of users with several sessions,
//! ask before they use an id, unless they have a lease (`cid_leases`). Until the result of the
//! message is known, a reserved id is neither free nor taken.
//!
//! All this is volatile state of the leader. A new leader declares no id free until the copies in
//! transit have been sent to it again.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use crate::ids::{Conversation, SessionId, ShardId, UserId};
use crate::message::{CidUse, EntryKind};
use crate::packet::{Envelope, EnvelopeKind};
use crate::shard::state::State;

/// Client ids from one batch of envelopes.
struct CidBatch {
    /// Number of the last envelope in the batch.
    last: u64,
    ids: Vec<(UserId, CidUse)>,
    /// Members of the groups that have changed.
    members: Vec<Arc<[UserId]>>,
}

/// Minimum lifetime of a reservation, and half of the maximum. Copies normally arrive much sooner.
const RESERVED_MIN: Duration = Duration::from_millis(500);

/// Time after which a new leader normally has all copies in transit. Other shards send them again
/// when they learn of the new leader.
const COPIES_COME: Duration = Duration::from_millis(300);

/// Reservations, by user and hash of the id: the session that reserved the id, and its intended
/// use.
type Reservations = BTreeMap<(UserId, u64), (SessionId, CidUse)>;

/// Client ids in use that the mailboxes do not contain yet.
#[derive(Default)]
pub(super) struct PendingCids {
    /// Ids of copies that have arrived but are not applied, by sending shard. Bounded by the
    /// envelopes in transit.
    copies: BTreeMap<ShardId, VecDeque<CidBatch>>,
    reservations: Reservations,
    /// Reservations that expire next.
    old_reservations: Reservations,
    forget_due: Duration,
    /// Time from which the leader has the copies in transit. `None` before the first tick.
    complete_at: Option<Duration>,
    complete: bool,
}

impl PendingCids {
    /// Records the client ids in received envelopes, numbered from `first`.
    pub(super) fn arrived(&mut self, from: ShardId, first: u64, envelopes: &[Envelope]) {
        let copy = |Envelope { to, what }: &Envelope| match what {
            EnvelopeKind::Sent { conv, cid, content, .. } => {
                Some((to.clone(), CidUse::new(cid, conv, content)))
            }
            EnvelopeKind::Spread {
                what: EntryKind::GroupMessage { group, from, content, .. },
                cid: Some(cid),
                ..
            } => {
                let conv = Conversation::Group(group.clone());
                Some((from.clone(), CidUse::new(cid, &conv, content)))
            }
            _ => None,
        };
        let ids = envelopes.iter().filter_map(copy).collect();
        let members = envelopes.iter().filter_map(|envelope| match &envelope.what {
            EnvelopeKind::Spread { members, what: EntryKind::Group { .. }, .. } => {
                Some(Arc::clone(members))
            }
            _ => None,
        });
        let members = members.collect();
        let batches = self.copies.entry(from).or_default();
        batches.retain(|batch| batch.last < first);
        let count: u64 = envelopes.iter().map(Envelope::count).sum();
        batches.push_back(CidBatch { last: first + count - 1, ids, members });
    }

    /// Drops the ids in envelopes up to `upto`: they are applied, and the mailboxes contain them.
    pub(super) fn applied(&mut self, from: ShardId, upto: u64) {
        if let Some(batches) = self.copies.get_mut(&from) {
            while batches.pop_front_if(|batch| batch.last <= upto).is_some() {}
            if batches.is_empty() {
                self.copies.remove(&from);
            }
        }
    }

    /// Reserves an id for a session or HTTP request, unless another one has reserved it.
    pub(super) fn reserve(&mut self, user: UserId, session: SessionId, cid: CidUse) {
        self.reservations.entry((user, cid.cid)).or_insert((session, cid));
    }

    /// Returns whether the use of an id is undecided: another session has reserved it for a
    /// different message, or the leader is new.
    pub(super) fn is_open(&self, user: &UserId, session: SessionId, cid: CidUse) -> bool {
        let key = (user.clone(), cid.cid);
        let mut reservations = [&self.reservations, &self.old_reservations]
            .into_iter()
            .filter_map(|all| all.get(&key));
        !self.complete || reservations.any(|(by, reserved)| *by != session && reserved.clashes(cid))
    }

    /// Returns whether another session has reserved any id of the user.
    pub(super) fn is_reserved_beside(&self, user: &UserId, session: SessionId) -> bool {
        let of_user = (user.clone(), 0)..=(user.clone(), u64::MAX);
        let all = [&self.reservations, &self.old_reservations].map(|it| it.range(of_user.clone()));
        all.into_iter().flatten().any(|(_, (by, _))| *by != session)
    }

    /// Drops expired reservations.
    pub(super) fn tick(&mut self, now: Duration) {
        self.complete = now >= *self.complete_at.get_or_insert(now + COPIES_COME);
        if now >= self.forget_due {
            self.forget_due = now + RESERVED_MIN;
            self.old_reservations = std::mem::take(&mut self.reservations);
        }
    }

    /// Returns whether the leader has the copies in transit, as far as it can tell.
    pub(super) const fn is_complete(&self) -> bool {
        self.complete
    }

    /// Returns whether copies of a user's own messages, or changes of the user's groups, have
    /// arrived but are not applied.
    pub(super) fn concerns(&self, user: &UserId) -> bool {
        let mut batches = self.copies.values().flatten();
        batches.any(|batch| {
            batch.ids.iter().any(|(of, _)| of == user)
                || batch.members.iter().any(|members| members.contains(user))
        })
    }

    /// Returns whether the copy of a message that the user has sent has arrived, applied or not.
    pub(super) fn has_copy(&self, state: &State, user: &UserId, cid: CidUse) -> bool {
        state.mailbox(user).is_some_and(|mailbox| mailbox.cids().contains(cid))
            || self.of(user).any(|pending| pending.cid == cid.cid)
    }

    /// Returns the uses of a user's pending ids.
    pub(super) fn of(&self, user: &UserId) -> impl Iterator<Item = CidUse> {
        let ids = self.copies.values().flatten().flat_map(|batch| &batch.ids);
        ids.filter(move |(of, _)| of == user).map(|(_, used)| *used)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ids::{BootId, Cid, DeviceId, Kind, MessageId, NodeId, Seq, Timestamp};
    use crate::message::{Content, Extra};

    const FROM: ShardId = ShardId(3);

    fn session(count: u64) -> SessionId {
        SessionId { node: NodeId(1), boot: BootId(1), count }
    }

    fn user(name: &str) -> UserId {
        UserId::parse(name).unwrap()
    }

    /// Returns an envelope with alice's own copy of a message with this `cid`.
    fn copy(cid: &str, to: &str) -> (Envelope, CidUse) {
        let (cid, conv) = (Cid::parse(cid).unwrap(), Conversation::User(user(to)));
        let kind = Kind::parse("text").unwrap();
        let content = Content { kind, body: "".into(), reply_to: None, extra: Extra::None };
        let used = CidUse::new(&cid, &conv, &content);
        let what = EnvelopeKind::Sent {
            mid: MessageId(1),
            conv,
            seq: Seq(1),
            at: Timestamp(1),
            cid,
            device: DeviceId::parse("phone").unwrap(),
            content: std::sync::Arc::new(content),
        };
        (Envelope { to: user("alice"), what }, used)
    }

    fn at(ms: u64) -> Duration {
        Duration::from_millis(ms)
    }

    #[test]
    fn a_received_copy_marks_its_cid_as_used() {
        let mut pending = PendingCids::default();
        let (envelope, used) = copy("c", "bob");
        pending.arrived(FROM, 7, std::slice::from_ref(&envelope));
        pending.arrived(FROM, 7, &[envelope, copy("d", "bob").0]);
        assert_eq!(pending.of(&user("alice")).count(), 2, "a repeated copy counts once");
        assert_eq!(pending.of(&user("bob")).count(), 0);
        pending.applied(FROM, 7);
        assert!(pending.of(&user("alice")).any(|id| id == used), "both are in one batch");
        pending.applied(FROM, 8);
        assert_eq!(pending.of(&user("alice")).count(), 0);
    }

    #[test]
    fn a_reservation_makes_a_cid_undecided_for_others() {
        let (alice, [one, other]) = (user("alice"), [copy("c", "bob").1, copy("c", "carol").1]);
        let mut pending = PendingCids::default();
        assert!(pending.is_open(&alice, session(1), one), "a new leader declares no id free");
        pending.tick(at(1_000));
        pending.tick(at(1_299));
        assert!(pending.is_open(&alice, session(1), one));
        pending.tick(at(1_500));
        assert!(!pending.is_open(&alice, session(1), one));
        pending.reserve(alice.clone(), session(1), one);
        pending.tick(at(1_501));
        assert!(pending.is_open(&alice, session(2), other));
        assert!(
            !pending.is_open(&alice, session(2), one),
            "the id is reserved for the same message"
        );
        assert!(!pending.is_open(&alice, session(1), other), "reserved by the same session");
        assert!(!pending.is_open(&user("bob"), session(2), other));
        pending.tick(at(2_000));
        assert!(pending.is_open(&alice, session(2), other));
        pending.tick(at(2_500));
        assert!(!pending.is_open(&alice, session(2), other), "the reservation has expired");
    }
}
