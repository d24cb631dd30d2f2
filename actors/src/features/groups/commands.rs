//! Group commands: check permissions and apply changes of members, roles and descriptions.

use std::collections::BTreeSet;

use super::bots::GroupBots;
use super::expired::ExpiredRanges;
use super::receipts::Index;
use super::refusals::Refusals;
use super::{AccessRules, Group, Member, Watermarks};
use crate::ids::{Seq, Timestamp, UserId};
use crate::message::Refusal;
use crate::message::group::{Call, MEMBERS_MAX, News};
use crate::tracked_map::TrackedMap;
use crate::tracked_queue::TrackedQueue;

impl Group {
    /// Creates a group without members. The returned change adds the members.
    pub fn create(
        by: &UserId,
        title: &str,
        members: &[UserId],
        at: Timestamp,
        shards: u16,
    ) -> Result<(Self, News), Refusal> {
        let others = members.iter().filter(|user| *user != by).collect::<BTreeSet<_>>();
        let users: Vec<UserId> = [by].into_iter().chain(others).cloned().collect();
        if users.len() > MEMBERS_MAX {
            return Err(Refusal::GroupFull);
        }
        let group = Self::empty(title.into(), at, meaning(by, title, members), shards);
        Ok((group, News::Created { title: title.into(), users }))
    }

    pub(super) fn empty(title: Box<str>, created_at: Timestamp, meaning: u64, shards: u16) -> Self {
        Self {
            title,
            icon: None,
            status: None,
            created_at,
            meaning,
            shards,
            members: TrackedMap::default(),
            joined_total: 0,
            reported: Watermarks::default(),
            refused: Refusals::default(),
            joined: TrackedMap::default(),
            former: TrackedMap::default(),
            referred: Seq(0),
            access: AccessRules::default(),
            removals: TrackedQueue::NEW,
            blocks: TrackedMap::default(),
            is_encrypted: false,
            bots: GroupBots::new(),
            blocked_senders: TrackedMap::default(),
            expired: ExpiredRanges::default(),
            index: Index::default(),
        }
    }

    /// Answers a repeated creation request: succeeds if it equals the first one.
    pub(crate) fn created_again(
        &self,
        by: &UserId,
        title: &str,
        members: &[UserId],
    ) -> Result<(), Refusal> {
        let same = self.meaning == meaning(by, title, members);
        if same { Ok(()) } else { Err(Refusal::Conflict) }
    }

    /// Checks a command and returns the resulting changes in order. Empty if the command changes
    /// nothing.
    pub fn plan(&self, by: &UserId, call: &Call) -> Result<Vec<(UserId, News)>, Refusal> {
        match call {
            Call::Join(link) => self.joining(by, *link),
            Call::Enter { invited_at, .. } => {
                self.check_invited(by, *invited_at)?;
                self.entering(by)
            }
            Call::Admit { user, invited_at } => {
                self.check_invited(user, *invited_at)?;
                self.plan_of_member(by, &Call::Add(vec![user.clone()]))
            }
            Call::Control { title, icon, status, posters, control } => {
                self.members.get(by).ok_or(Refusal::NotAMember)?;
                self.is_admin(by).then_some(()).ok_or(Refusal::NotAnAdmin)?;
                let others = Call::update([title, icon, status].map(Clone::clone), *posters, None);
                let mut plan = others.map_or(Ok(Vec::new()), |call| self.plan(by, &call))?;
                let is_new = self.access.control != *control;
                plan.extend(is_new.then(|| (by.clone(), News::Control(*control))));
                Ok(plan)
            }
            Call::Appoint => {
                let member = self.members.get(by).ok_or(Refusal::NoSuchMember)?;
                let news = News::Role { user: by.clone(), admin: true };
                Ok(if member.admin { Vec::new() } else { vec![(by.clone(), news)] })
            }
            Call::Expel => Ok(if self.has(by) { self.leaving(by) } else { Vec::new() }),
            Call::Close => {
                // Each change needs a user as its author.
                let author = self.members().find(|user| self.is_admin(user));
                let news = News::Removed(self.members().cloned().collect());
                Ok(author.map(|author| (author.clone(), news)).into_iter().collect())
            }
            call => self.plan_of_member(by, call),
        }
    }

    fn plan_of_member(&self, by: &UserId, call: &Call) -> Result<Vec<(UserId, News)>, Refusal> {
        let me = self.members.get(by).ok_or(Refusal::NotAMember)?;
        let mine = |news| vec![(by.clone(), news)];
        let admin = || if me.admin { Ok(()) } else { Err(Refusal::NotAnAdmin) };
        Ok(match call {
            Call::Create { title, members } => {
                self.created_again(by, title, members)?;
                Vec::new()
            }
            Call::Update { title, icon, status } => {
                admin()?;
                if self.is_described(title, icon, status) {
                    return Ok(Vec::new());
                }
                let (title, icon, status) = (title.clone(), icon.clone(), status.clone());
                mine(News::Updated { title, icon, status })
            }
            Call::Configure { title, icon, status, posters } => {
                admin()?;
                if self.is_described(title, icon, status) && self.access.posters == *posters {
                    return Ok(Vec::new());
                }
                let (title, icon, status) = (title.clone(), icon.clone(), status.clone());
                mine(News::Configured { title, icon, status, posters: *posters })
            }
            Call::Add(users) => {
                admin()?;
                let new: Vec<UserId> = self.those(users, |user| !self.has(user));
                if self.members.len() + new.len() > MEMBERS_MAX {
                    return Err(Refusal::GroupFull);
                }
                let title = self.title.clone();
                if new.is_empty() { Vec::new() } else { mine(News::Added { title, users: new }) }
            }
            Call::Remove(users) if users.iter().all(|user| user == by) => self.leaving(by),
            Call::Remove(users) => {
                admin()?;
                let gone = self.those(users, |user| self.has(user));
                if gone.is_empty() {
                    return Ok(Vec::new());
                }
                let heir = self.heir(&gone);
                let mut plan = mine(News::Removed(gone));
                plan.extend(heir);
                plan
            }
            Call::Leave => self.leaving(by),
            Call::Role { user, admin: to } => {
                admin()?;
                let known = self.members.get(user).ok_or(Refusal::NoSuchMember)?;
                if known.admin == *to {
                    return Ok(Vec::new());
                }
                if !to && !self.people().any(|(other, it)| other != user && it.admin) {
                    return Err(Refusal::LastAdmin);
                }
                mine(News::Role { user: user.clone(), admin: *to })
            }
            // Invariant: the mailbox handles the commands about the link, and `plan` the others.
            Call::Link(_)
            | Call::OpenLink { .. }
            | Call::AdmitAccount(_)
            | Call::Control { .. }
            | Call::Join(_)
            | Call::Enter { .. }
            | Call::Admit { .. }
            | Call::Appoint
            | Call::Expel
            | Call::Close => Vec::new(),
        })
    }

    /// Returns whether the group has all the given values. An empty icon or status means none.
    fn is_described(
        &self,
        title: &Option<Box<str>>,
        icon: &Option<Box<str>>,
        status: &Option<Box<str>>,
    ) -> bool {
        let known = |known: &Option<Box<str>>, new: &Option<Box<str>>| {
            let known = known.as_deref().unwrap_or_default();
            new.as_deref().is_none_or(|new| new == known)
        };
        title.as_ref().is_none_or(|title| *title == self.title)
            && known(&self.icon, icon)
            && known(&self.status, status)
    }

    fn those(&self, users: &[UserId], which: impl Fn(&UserId) -> bool) -> Vec<UserId> {
        let chosen: BTreeSet<&UserId> = users.iter().filter(|user| which(user)).collect();
        chosen.into_iter().cloned().collect()
    }

    fn leaving(&self, by: &UserId) -> Vec<(UserId, News)> {
        let heir = self.heir(std::slice::from_ref(by));
        [(by.clone(), News::Left)].into_iter().chain(heir).collect()
    }

    /// If no admin would remain, returns the change that makes the longest-standing remaining
    /// member an admin. Bots count only if no person remains.
    fn heir(&self, gone: &[UserId]) -> Option<(UserId, News)> {
        let staying = self.members.iter().filter(|(user, _)| !gone.contains(user));
        let (user, first) =
            staying.min_by_key(|(user, it)| (self.is_bot(user), !it.admin, it.joining_order))?;
        (!first.admin).then(|| (user.clone(), News::Role { user: user.clone(), admin: true }))
    }

    /// Applies the first part of a change, before it is sent to the members as entry `seq`. New
    /// members are added here, so that they receive the change, too.
    pub fn before(&mut self, news: &News, seq: Seq) {
        let (users, first_is_admin) = match news {
            News::Created { users, .. } => (users, true),
            News::Added { users, .. } => (users, false),
            _ => return,
        };
        for (at, user) in users.iter().enumerate() {
            let from = Watermarks { delivered: seq, read: seq };
            let admin = first_is_admin && at == 0;
            let member = Member { admin, joining_order: self.joined_total, at: from, ahead: from };
            self.joined_total += 1;
            self.index.roster = None;
            if !self.is_bot(user) {
                self.index.enter(user, from);
            }
            self.members.insert(user.clone(), member);
            self.joined.insert(user.clone(), seq);
            self.access.added(user);
        }
    }

    /// Applies the rest of a change after it was sent. Removed members are deleted here, so that
    /// they still receive the change.
    pub fn after(&mut self, by: &UserId, news: &News) {
        match news {
            News::Created { .. } | News::Added { .. } | News::Link(_) => {}
            News::Control(control) => self.access.control = *control,
            News::Updated { title, icon, status }
            | News::Configured { title, icon, status, .. } => {
                if let News::Configured { posters, .. } = news {
                    self.access.posters = *posters;
                }
                if let Some(title) = title {
                    self.title = title.clone();
                }
                for (known, new) in [(&mut self.icon, icon), (&mut self.status, status)] {
                    if let Some(new) = new {
                        *known = Some(new.clone()).filter(|text| !text.is_empty());
                    }
                }
            }
            News::Removed(users) => {
                users.iter().for_each(|user| self.dismiss(user));
                self.access.removed(users);
            }
            News::Left => self.dismiss(by),
            News::Role { user, admin } => {
                if let Some(member) = self.members.get_mut(user) {
                    member.admin = *admin;
                }
            }
        }
    }

    fn dismiss(&mut self, user: &UserId) {
        self.joined.remove(user);
        // The block list of an erased account must leave the disk.
        self.blocks.erase(user);
        self.blocked_senders.remove(user);
        self.expired.remove(user);
        if let Some(gone) = self.members.remove(user) {
            self.index.leave(user, gone.at);
        }
    }
}

/// Returns a hash of a creation request (XXH3, 64 bit).
fn meaning(by: &UserId, title: &str, members: &[UserId]) -> u64 {
    let mut hash = xxhash_rust::xxh3::Xxh3::new();
    for part in [by.as_str(), title].into_iter().chain(members.iter().map(UserId::as_str)) {
        hash.update(&(part.len() as u64).to_le_bytes());
        hash.update(part.as_bytes());
    }
    hash.digest()
}
