//! Group state: members, roles, and how far each member has received and read the messages.
//!
//! A group has a mailbox like a user, owned by `g:<group>`. The mailbox's log holds the group's
//! messages and changes in one order. Its ledger recognises repeated messages, and its actor
//! (`crate::group`) admits messages in order. This module adds the state that only groups have.
//!
//! Owns      a part of the shard's replicated state. The indexes (`Index`) are derived from the
//!           members.
//! Promises  derives every change and every receipt from the order of the log alone. Reports to a
//!           member the change that removes them, and nothing after it. Watermarks never decrease.
//! Never     reads a message body, or knows to which node members are connected.
//! Fails by  nothing, because this is pure computation.
//!
//! **Receipts without counting members.** The sender of a message must learn when all *other*
//! members have received it. That is the lowest watermark of the group. If only the sender has the
//! lowest watermark, the next lowest counts. So each message is examined once when all have
//! received it and once when all have read it, regardless of the number of members. Bots do not
//! count (`bots`), and neither do members who have blocked the sender (`blocks`).
//!
//! **Large groups.** Their members store only references to the messages in the group's log.
//! `shard::leader::group_fetch` describes the whole feature.

mod access;
mod blocks;
mod bots;
mod commands;
mod encryption;
mod expired;
mod former_members;
mod link_terms;
mod receipts;
mod refusals;
mod removals;
mod stored_form;

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use self::blocks::BlockedSenders;
use self::bots::GroupBots;
use self::expired::ExpiredRanges;
use self::receipts::Index;
use self::refusals::Refusals;
use super::change::Change;
use crate::features::request::{propose, reply, requests};
use crate::ids::{GroupId, Seq, ShardId, Timestamp, UserId, shard_of};
use crate::message::Refusal;
use crate::message::gaps::SeqRanges;
use crate::message::group::{Access, Call, Details, Info, LinkHash, LinkState, Progress, Receipts};
use crate::message::privacy::BlockList;
use crate::message::sign_in::Refused;
use crate::mutant::{Mutant, is_planted};
use crate::tracked_map::TrackedMap;
use crate::tracked_queue::TrackedQueue;

pub use self::access::AccessRules;
pub use self::blocks::Blocks;
pub use self::former_members::FormerMembers;
pub(crate) use self::receipts::DueReceipt;
pub(crate) use self::receipts::SenderLookup;
pub(crate) use self::stored_form::Positions;

requests! {
    /// Lists the groups of a user: id, title, and whether the user is an admin.
    ListGroups {} -> Vec<(GroupId, Box<str>, bool)>, to User;

    /// Applies a command of the user `by`.
    ChangeGroup { by: UserId, call: Box<Call> } -> (), to Group,
        |view| propose(Change::Group { by, call, epoch: view.epoch });

    /// Gets the description, the members and the settings, for the member `by`.
    DescribeGroup { by: UserId } -> Details, to Group, |view| {
        let (id, group) = view.known()?.owner.group().zip(view.group).ok_or(Refusal::NotFound)?;
        let details = Details::new(id, group.info(&by)?.into(), group.access());
        let link_ends_at = group.link_state().and_then(|link| link.expires_at);
        reply(Details { control: group.access.control, link_ends_at, ..details })
    };

    /// Like `DescribeGroup`, without control and the end of the link.
    GetGroup { by: UserId } -> (GroupId, Box<Info>, Access), to Group;

    /// Gets the receipts of each member, for the member `by`.
    ListReceipts { by: UserId } -> Vec<Receipts>, to Group, |view| {
        view.known()?;
        let group = view.group.ok_or(Refusal::NotFound)?;
        let with_start = |(progress, expired): (Progress, SeqRanges)| {
            Receipts { since: group.joined.get(&progress.user).copied(), progress, expired }
        };
        reply(group.progress_with_expired(&by)?.into_iter().map(with_start).collect())
    };

    /// Gets the title and the link. A link ends with the last member.
    GetGroupLink {} -> Box<(Box<str>, Option<LinkState>)>, to Group, |view| {
        view.live()?.any()?;
        let group = view.group.ok_or(Refusal::NotFound)?;
        reply((group.title.clone(), group.link_state().filter(|_| group.size() > 0)).into())
    };

    /// Gets the title, if the group's link has this hash.
    GetGroupTitle { hash: LinkHash } -> Box<str>, to Group, |view| {
        view.live()?.any()?;
        let title = view.group.and_then(|group| group.title_by_link(hash));
        reply(title.ok_or(Refused::UnknownLink)?.into())
    };

    /// Gets the description, the access and the time of the newest entry, for an operator.
    InspectGroup {} -> (Info, Access, Timestamp), to Group;
}

/// Members, grouped by the shard of their mailbox. Each list is in alphabetical order.
pub type Roster = Arc<[(ShardId, Arc<[UserId]>)]>;

/// Member of a group.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Member {
    admin: bool,
    /// Order of joining: number of members that had joined before.
    joining_order: u64,
    /// Progress of the member. Starts at the entry with which they joined.
    at: Watermarks,
    /// Position up to which this member's own messages have receipts beyond the group's lowest
    /// watermark, because all other members were further ahead.
    ahead: Watermarks,
}

/// Progress in a conversation.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Watermarks {
    /// Newest delivered message.
    pub delivered: Seq,
    /// Newest read message. Never above `delivered`.
    pub read: Seq,
}

/// Stored group: title, members, roles and receipts. The actor that admits its messages is
/// [`GroupActor`](crate::group::GroupActor).
///
/// Digests and old heads have its encoding. `stored_form` has the present form.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Group {
    title: Box<str>,
    icon: Option<Box<str>>,
    status: Option<Box<str>>,
    created_at: Timestamp,
    /// Hash of the creation request. A repeated request must have the same hash.
    meaning: u64,
    shards: u16,
    members: TrackedMap<UserId, Member>,
    /// Number of members that have ever joined.
    joined_total: u64,
    /// Position up to which all senders have got their receipts.
    reported: Watermarks,
    /// Newest refused messages.
    refused: Refusals,
    /// Entry with which each member joined. Members may read the log from there on. Stored
    /// separately from the other fields.
    #[serde(skip)]
    joined: TrackedMap<UserId, Seq>,
    /// Former members. Also stored separately.
    #[serde(skip)]
    former: TrackedMap<UserId, (Seq, Seq)>,
    /// Newest message to which members' mailboxes only refer. Also stored separately.
    #[serde(skip)]
    referred: Seq,
    /// Members who can post, and the group's link. Also stored separately.
    #[serde(skip)]
    access: AccessRules,
    /// Removed members. Also stored separately.
    #[serde(skip)]
    removals: TrackedQueue<(UserId, Timestamp)>,
    /// Block lists of the members. Also stored separately.
    #[serde(skip)]
    blocks: TrackedMap<UserId, BlockList>,
    /// Whether the group has had an encrypted message. Also stored separately.
    #[serde(skip)]
    is_encrypted: bool,
    /// Bots. Also stored separately.
    #[serde(skip)]
    bots: GroupBots,
    /// Blocked senders who wait for a receipt. Also stored separately.
    #[serde(skip)]
    blocked_senders: BlockedSenders,
    /// Messages that members never received. Also stored separately.
    #[serde(skip)]
    expired: ExpiredRanges,
    #[serde(skip)]
    index: Index,
}

impl Group {
    /// Returns whether a user is a member.
    #[must_use]
    pub fn has(&self, user: &UserId) -> bool {
        self.members.contains_key(user)
    }

    /// Returns whether a user is an admin.
    #[must_use]
    pub fn is_admin(&self, user: &UserId) -> bool {
        self.members.get(user).is_some_and(|member| member.admin)
    }

    /// Returns the entry with which each member joined.
    #[must_use]
    pub const fn joined(&self) -> &BTreeMap<UserId, Seq> {
        self.joined.entries()
    }

    /// Returns the newest message to which members' mailboxes only refer.
    #[must_use]
    pub(crate) const fn referred(&self) -> Seq {
        self.referred
    }

    /// Records that members' mailboxes only refer to this message.
    pub(crate) fn refer(&mut self, seq: Seq) {
        self.referred = seq;
    }

    /// Returns the number of members.
    #[must_use]
    pub fn size(&self) -> usize {
        self.members.len()
    }

    /// Completes a decoded group with the separately stored fields, and rebuilds the indexes.
    ///
    /// Data of older versions lacks the entries with which members joined. Such members may read
    /// the log after `head`.
    pub fn restore(
        &mut self,
        joined: &BTreeMap<UserId, Seq>,
        referred: Seq,
        access: AccessRules,
        head: Seq,
    ) {
        (self.referred, self.access) = (referred, access);
        let place = |user: &UserId| (user.clone(), joined.get(user).copied().unwrap_or(head));
        self.joined = self.members.keys().map(place).collect::<BTreeMap<_, _>>().into();
        self.restore_index();
    }

    /// Returns all members.
    pub fn members(&self) -> impl Iterator<Item = &UserId> {
        self.members.keys()
    }

    /// Checks whether the group accepts a message from this sender. `post` is the hash of the
    /// sender and the `cid`.
    ///
    /// A refused message stays refused. Its sender may not have received the refusal, and may have
    /// sent more messages after getting access.
    pub fn admit(&mut self, from: &UserId, post: u128, is_silent: bool) -> Result<(), Refusal> {
        let is_member = self.has(from) || is_planted(Mutant::TakesFromAnybody);
        let may_post = is_silent || self.may_post(from);
        for (is_admitted, hash, refusal) in
            [(is_member, post, Refusal::NotAMember), (may_post, !post, Refusal::OnlyAdminsPost)]
        {
            if self.refused.contains(hash) {
                return Err(refusal);
            }
            if !is_admitted {
                self.refused.add(hash);
                return Err(refusal);
            }
        }
        Ok(())
    }

    /// Checks the claim of a message that its sender is an admin. Receivers cannot do that later,
    /// because the history has no roles. A refusal stays, as in [`Group::admit`].
    pub(crate) fn admit_as_admin(&mut self, from: &UserId, post: u128) -> Result<(), Refusal> {
        let hash = post.rotate_left(64);
        if self.refused.contains(hash) {
            return Err(Refusal::NotAnAdmin);
        }
        if !self.is_admin(from) {
            self.refused.add(hash);
            return Err(Refusal::NotAnAdmin);
        }
        Ok(())
    }

    /// Sets the number of shards, which only a restore changes.
    pub(crate) fn set_shards(&mut self, shards: u16) {
        (self.shards, self.index.roster) = (shards, None);
    }

    /// Returns the members, grouped by the shard of their mailbox.
    pub fn roster(&mut self) -> Roster {
        if let Some(roster) = &self.index.roster {
            return Arc::clone(roster);
        }
        let mut lists: BTreeMap<ShardId, Vec<UserId>> = BTreeMap::new();
        for user in self.members.keys() {
            lists.entry(shard_of(user, self.shards)).or_default().push(user.clone());
        }
        let roster: Roster = lists.into_iter().map(|(shard, list)| (shard, list.into())).collect();
        self.index.roster = Some(Arc::clone(&roster));
        roster
    }

    /// Returns the description of the group. Only members may see it.
    pub fn info(&self, by: &UserId) -> Result<Info, Refusal> {
        if !self.has(by) {
            return Err(Refusal::NotAMember);
        }
        Ok(self.description())
    }

    /// Returns the description of the group, for members and operators.
    #[must_use]
    pub fn description(&self) -> Info {
        let mut members: Vec<(&UserId, &Member)> = self.members.iter().collect();
        members.sort_by_key(|(_, member)| member.joining_order);
        Info {
            title: self.title.clone(),
            icon: self.icon.clone(),
            status: self.status.clone(),
            members: members.into_iter().map(|(user, m)| (user.clone(), m.admin)).collect(),
            created_at: self.created_at,
        }
    }

    /// Returns the progress of each person, 0 for those who block `by`. Only members may see it.
    pub fn progress(&self, by: &UserId) -> Result<Vec<Progress>, Refusal> {
        if !self.has(by) {
            return Err(Refusal::NotAMember);
        }
        let progress = |(user, member): (&UserId, &Member)| {
            let at = if self.has_blocked(user, by) { Watermarks::default() } else { member.at };
            Progress { user: user.clone(), delivered: at.delivered, read: at.read }
        };
        Ok(self.people().map(progress).collect())
    }

    /// Like `progress`, with the messages that each person never received.
    pub(crate) fn progress_with_expired(
        &self,
        by: &UserId,
    ) -> Result<Vec<(Progress, SeqRanges)>, Refusal> {
        let with_expired = |progress: Progress| {
            let expired = self.expired_of(&progress.user, progress.delivered, by);
            (progress, expired)
        };
        Ok(self.progress(by)?.into_iter().map(with_expired).collect())
    }

    /// Returns the members that are no bots.
    fn people(&self) -> impl Iterator<Item = (&UserId, &Member)> + Clone {
        self.members.iter().filter(|(user, _)| !self.is_bot(user))
    }

    /// Returns the approximate memory size in bytes.
    #[must_use]
    pub fn weight(&self) -> usize {
        const MEMBER: usize = 320;
        let blocks: usize = self.blocks.values().map(BlockList::weight).sum();
        let changes = self.members.weight_of_changes() + self.joined.weight_of_changes();
        self.members.len() * MEMBER + changes + blocks + self.expired.weight()
    }

    /// Returns whether all counters are below `end`. Otherwise the stored data is damaged.
    #[must_use]
    pub(crate) fn is_sound(&self, end: u64) -> bool {
        let of = |m: &Member| [m.joining_order, m.at.delivered.0, m.at.read.0];
        let mut numbers = self.members.values().flat_map(of);
        self.joined_total < end && self.referred.0 < end && numbers.all(|number| number < end)
    }

    /// Panics if an invariant is broken. `head` is the newest entry of the group's log.
    pub fn check(&self, head: Seq) {
        for (user, member) in self.members.iter() {
            let Watermarks { delivered, read } = member.at;
            assert!(
                read <= delivered && delivered <= head,
                "progress of {user} is at most the head"
            );
            assert!(member.joining_order < self.joined_total, "{user} has a valid joining order");
        }
        let admins = self.members.values().filter(|member| member.admin).count();
        assert!(self.members.is_empty() || admins > 0, "a group with members has an admin");
        self.index.check(self.people());
    }
}
