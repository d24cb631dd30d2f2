//! Stored form of a group: two small parts of the head, and a list for each
//! collection that grows with the members.

use serde::{Deserialize, Serialize};

use super::blocks::OpenMessages;
use super::bots::GroupBots;
use super::link_terms::LinkTerms;
use super::{Group, Member, Watermarks};
use crate::ids::{Seq, Timestamp, UserId};
use crate::message::gaps::SeqRanges;
use crate::message::group::{LinkHash, Posters};
use crate::message::privacy::BlockList;
use crate::tracked_map::TrackedMap;
use crate::tracked_queue::TrackedQueue;

/// Fields that change with messages and receipts.
#[derive(Serialize, Deserialize)]
pub(crate) struct Positions {
    reported: Watermarks,
    referred: Seq,
    newest_expired: Seq,
    joined_total: u64,
}

/// Fields that rarely change.
#[derive(Serialize, Deserialize)]
pub(crate) struct Attributes {
    title: Box<str>,
    icon: Option<Box<str>>,
    status: Option<Box<str>>,
    created_at: Timestamp,
    meaning: u64,
    shards: u16,
    posters: Posters,
    control: Posters,
    link: Option<LinkHash>,
    terms: Option<LinkTerms>,
    is_encrypted: bool,
    bots: GroupBots,
}

/// Collections of a group.
pub(crate) struct Collections<'a> {
    pub(crate) members: &'a mut TrackedMap<UserId, Member>,
    pub(crate) joined: &'a mut TrackedMap<UserId, Seq>,
    pub(crate) former: &'a mut TrackedMap<UserId, (Seq, Seq)>,
    pub(crate) blocks: &'a mut TrackedMap<UserId, BlockList>,
    pub(crate) blocked_senders: &'a mut TrackedMap<UserId, OpenMessages>,
    pub(crate) expired: &'a mut TrackedMap<UserId, SeqRanges>,
    pub(crate) told: &'a mut TrackedMap<UserId, Seq>,
    pub(crate) removals: &'a mut TrackedQueue<(UserId, Timestamp)>,
    pub(crate) link_removals: &'a mut TrackedQueue<UserId>,
    pub(crate) refused: &'a mut TrackedQueue<u128>,
}

impl Group {
    /// Restores a group without its collections. `restore_index` must follow when they are filled.
    pub(crate) fn from_parts(positions: &Positions, attributes: Attributes) -> Self {
        let Attributes { title, icon, status, created_at, meaning, shards, .. } = attributes;
        let Attributes { posters, control, link, terms, is_encrypted, bots, .. } = attributes;
        let Positions { reported, referred, newest_expired, joined_total } = *positions;
        let empty = Self::empty(title, created_at, meaning, shards);
        let mut group =
            Self { icon, status, joined_total, reported, referred, is_encrypted, bots, ..empty };
        (group.access.posters, group.access.link) = (posters, link);
        (group.access.control, group.access.terms) = (control, terms);
        group.expired.newest = newest_expired;
        group
    }

    pub(crate) const fn positions(&self) -> Positions {
        Positions {
            reported: self.reported,
            referred: self.referred,
            newest_expired: self.expired.newest,
            joined_total: self.joined_total,
        }
    }

    pub(crate) fn attributes(&self) -> Attributes {
        Attributes {
            title: self.title.clone(),
            icon: self.icon.clone(),
            status: self.status.clone(),
            created_at: self.created_at,
            meaning: self.meaning,
            shards: self.shards,
            posters: self.access.posters,
            control: self.access.control,
            link: self.access.link,
            terms: self.access.terms.clone(),
            is_encrypted: self.is_encrypted,
            bots: self.bots.clone(),
        }
    }

    pub(crate) const fn collections(&mut self) -> Collections<'_> {
        Collections {
            members: &mut self.members,
            joined: &mut self.joined,
            former: &mut self.former,
            blocks: &mut self.blocks,
            blocked_senders: &mut self.blocked_senders,
            expired: &mut self.expired.by_member,
            told: &mut self.expired.told,
            removals: &mut self.removals,
            link_removals: &mut self.access.removed,
            refused: &mut self.refused.0,
        }
    }
}
