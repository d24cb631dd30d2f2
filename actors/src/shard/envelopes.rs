//! Envelope handling: puts messages between mailboxes into the outbox, and applies received ones.

use std::sync::Arc;

use super::command::ShardEffect;
use super::state::State;
use crate::features::groups::Roster;
use crate::ids::{Epoch, Number, ShardId, UserId, shard_of};
use crate::mailbox::rules::{Effect, Fanout};
use crate::message::group::News;
use crate::message::{Entry, EntryKind};
use crate::migration;
use crate::packet::backup::Mark;
use crate::packet::{Cost, Envelope, EnvelopeKind};

/// Bytes charged for a member's reference to a message of a large group.
const REFERENCE_BYTES: u64 = 32;
/// Number of effects for which each shard keeps memory: more than a message has.
const SPARE_EFFECTS: usize = 4;

impl State {
    /// Returns the progress of the envelopes to and from each shard, in the order of their numbers.
    #[must_use]
    pub fn marks(&self) -> Vec<Mark> {
        let mark = |other: ShardId| {
            let (first, end) = self.outbox().range(other);
            Mark { received: self.received(other), first, end }
        };
        (0..self.shards).map(ShardId).map(mark).collect()
    }

    pub(super) fn receive(&mut self, envelope: Envelope, happened: &mut Vec<ShardEffect>) {
        let now = self.now();
        let user = envelope.to;
        // A sender can receive messages, and the mailbox stores the sender's `cid`s. So it is
        // created even for a user who has never connected.
        if let EnvelopeKind::Sent { mid, .. } = &envelope.what
            && !self.knows(&user)
        {
            self.create(&user, Epoch(mid.0));
        }
        if let EnvelopeKind::Spread { members, what, cid } = &envelope.what {
            for user in &**members {
                let mut effects = std::mem::take(&mut self.spare_effects);
                let Some(mailbox) = self.touch(user) else { continue };
                mailbox.hear(what, cid.as_ref(), now, &mut effects);
                self.spread(user, effects, happened);
            }
            return;
        }
        let mut effects = std::mem::take(&mut self.spare_effects);
        let Some(mailbox) = self.touch(&user) else {
            return;
        };
        let may_lock = matches!(envelope.what, EnvelopeKind::Bot { .. });
        mailbox.receive(envelope.what, now, &mut effects);
        if may_lock {
            self.index_mailbox(&user);
        }
        self.spread(&user, effects, happened);
    }

    /// Sends a group's next entry to the shards of all members. In a large group only the sender's
    /// shard gets the full message, because the sender keeps a copy. The other shards get a
    /// reference.
    fn spread_message(
        &mut self,
        group: &UserId,
        Fanout { roster, what, cid, refers }: &Fanout,
        happened: &mut Vec<ShardEffect>,
    ) {
        let place = match what {
            EntryKind::GroupMessage { group, seq, from, .. } if *refers => {
                let is_silent =
                    what.is_silent() && migration::refers_to_silent_messages(self.now().level);
                let referred = EntryKind::referring(group.clone(), *seq, 1, is_silent);
                Some((referred, shard_of(from, self.shards)))
            }
            _ => None,
        };
        if migration::counts_shares(self.now().level) {
            let copies_at = place.as_ref().map(|(_, senders)| *senders);
            // The charge precedes the author's own copy, which ends the reservation.
            let charge = charge(what, roster, copies_at, self.now().level).map(Effect::Enclose);
            self.spread(group, charge.into_iter().collect(), happened);
        }
        for (to, members) in roster.iter() {
            let (what, cid) = match &place {
                Some((referred, senders)) if to != senders => (referred.clone(), None),
                _ => (what.clone(), cid.clone()),
            };
            let what = EnvelopeKind::Spread { members: Arc::clone(members), what, cid };
            self.head.outbox.put(*to, Envelope { to: group.clone(), what });
            happened.push(ShardEffect::Enqueued(*to));
        }
        if let EntryKind::GroupMessage { seq, at, .. } = what
            && *refers
        {
            let post = Entry { n: Number(seq.0), at: *at, what: what.clone() };
            happened.push(ShardEffect::GroupMessage(Arc::clone(roster), Box::new(post)));
        }
    }

    pub(super) fn spread(
        &mut self,
        user: &UserId,
        mut effects: Vec<Effect>,
        happened: &mut Vec<ShardEffect>,
    ) {
        for effect in effects.drain(..) {
            self.note_end(user, &effect);
            if let Effect::Logged(entry) = &effect {
                self.update_kept(user, &entry.what);
            }
            match effect {
                Effect::Enclose(envelope) => {
                    let to = shard_of(&envelope.to, self.shards);
                    self.head.outbox.put(to, envelope);
                    happened.push(ShardEffect::Enqueued(to));
                }
                Effect::Spread(ref fanout) => {
                    self.spread_message(user, fanout, happened);
                    happened.push(ShardEffect::Mailbox(user.clone(), effect));
                }
                effect => happened.push(ShardEffect::Mailbox(user.clone(), effect)),
            }
        }
        effects.shrink_to(SPARE_EFFECTS);
        self.spare_effects = effects;
    }
}

/// Returns the envelope that tells an author the cost of a group's entry. With `copies_at`, only
/// the members in that shard store copies. Leaving is free, and so is the role of a successor.
fn charge(
    what: &EntryKind,
    roster: &Roster,
    copies_at: Option<ShardId>,
    level: u8,
) -> Option<Envelope> {
    let (group, author, copy, joins) = match what {
        EntryKind::GroupMessage { group, from, content, .. } => {
            (group, from, Cost::of_content(content, level), false)
        }
        EntryKind::Group { group, by, news, .. } => {
            let copy = Cost::of_copy(news.weight());
            match &**news {
                News::Left => return None,
                News::Role { user, admin: true } if user == by => return None,
                // Joining also pays for leaving.
                News::Added { users, .. } if users.contains(by) => (group, by, 2 * copy, true),
                news => (group, by, copy, matches!(news, News::Created { .. })),
            }
        }
        _ => return None,
    };
    let of_members = roster.iter().map(|(shard, members)| {
        let has_copies = copies_at.is_none_or(|at| at == *shard);
        members.len() as u64 * if has_copies { copy } else { REFERENCE_BYTES }
    });
    let bytes = copy + of_members.sum::<u64>();
    let what = EnvelopeKind::Charge { group: group.clone(), bytes, joins };
    Some(Envelope { to: author.clone(), what })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ids::{Cid, Conversation, DeviceId, GroupId, Kind, MessageId, Timestamp};
    use crate::mailbox::change::Change;
    use crate::message::group::Call;
    use crate::message::{Content, Extra, Send};
    use crate::shard::state::{Batch, Command};

    const SHARDS: u16 = 16;

    /// Returns the envelopes that a group message causes, and whether the leader is told to
    /// distribute the message itself.
    fn spread(large: usize) -> (Vec<(ShardId, Envelope)>, bool) {
        let group = GroupId::parse("club").unwrap();
        let owner = UserId::of_group(&group);
        let users = |name: &&str| UserId::parse(name).unwrap();
        let members: Vec<UserId> = ["ann", "bob", "cat", "dan"].iter().map(users).collect();
        let mut state = State::new(shard_of(&owner, SHARDS), SHARDS);
        state.set_large(large);
        let call = Box::new(Call::Create { title: "Club".into(), members: members.clone() });
        let made = Change::Group { by: members[0].clone(), call, epoch: Epoch(1) };
        let kind = Kind::parse("text").unwrap();
        let send = Send {
            from: members[0].clone(),
            device: DeviceId::parse("phone").unwrap(),
            to: Conversation::Group(group),
            cid: Cid::parse("c-1").unwrap(),
            content: Arc::new(Content {
                kind,
                body: "hi".into(),
                reply_to: None,
                extra: Extra::None,
            }),
        };
        let post = Change::Append { mid: MessageId(1), send: Box::new(send) };
        let changes = [made, post].map(|change| Command::Mailbox(owner.clone(), change));
        let mut happened = Vec::new();
        let batch = Batch { wall: Timestamp(1), commands: changes.into(), ..Batch::default() };
        state.apply(1, 1, batch, &mut happened);
        let to = members.iter().map(|member| shard_of(member, SHARDS));
        let posts = to
            .flat_map(|to| state.outbox().read(to, 2, 9, 9_999).into_iter().map(move |e| (to, e)));
        let is_distributed =
            happened.iter().any(|event| matches!(event, ShardEffect::GroupMessage(..)));
        (posts.collect(), is_distributed)
    }

    #[test]
    fn only_the_senders_shard_gets_a_large_groups_message() {
        let senders = shard_of(&UserId::parse("ann").unwrap(), SHARDS);
        for (large, refers) in [(4, true), (5, false)] {
            let (spread, is_distributed) = spread(large);
            assert_eq!(
                is_distributed, refers,
                "the message itself is distributed to the members' nodes"
            );
            assert!(spread.iter().any(|(to, _)| *to != senders));
            for (to, envelope) in spread {
                let EnvelopeKind::Spread { what, cid, .. } = envelope.what else {
                    panic!("not a group message")
                };
                let is_reference = matches!(what, EntryKind::Referred { count: 1, .. });
                assert_eq!(is_reference, refers && to != senders);
                assert_eq!(cid.is_none(), is_reference);
            }
        }
    }

    #[test]
    fn the_author_pays_for_the_fan_out_but_not_for_leaving() {
        let [ann, bob, cat] = ["ann", "bob", "cat"].map(|name| UserId::parse(name).unwrap());
        let shards = [(ShardId(0), [ann.clone()].into()), (ShardId(1), [bob.clone(), cat].into())];
        let roster: Roster = shards.into_iter().collect();
        let cost = |news, copies_at| {
            let (group, seq) = (GroupId::parse("club").unwrap(), crate::ids::Seq(1));
            let (at, by, news) = (Timestamp(1), ann.clone(), Arc::new(news));
            let what = EntryKind::Group { group, seq, at, by, news };
            match charge(&what, &roster, copies_at, crate::level::NEWEST)? {
                Envelope { to, what: EnvelopeKind::Charge { bytes, joins, .. } } if to == ann => {
                    Some((bytes, joins))
                }
                other => panic!("{other:?}"),
            }
        };
        let added = |user: &UserId| News::Added { title: "".into(), users: vec![user.clone()] };
        assert_eq!(cost(added(&bob), None), Some((4 * 280, false)));
        assert_eq!(cost(added(&bob), Some(ShardId(0))), Some((2 * 280 + 2 * 32, false)));
        assert_eq!(cost(added(&ann), None), Some((8 * 280, true)));
        assert_eq!(cost(News::Left, None), None);
    }
}
