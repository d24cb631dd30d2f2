//! New members: checks that the users in a group command exist, and let the caller add them.
//!
//! The leader of each user's shard decides. The group's own rules know no blocks or settings, so a
//! command that has passed this check before a block still takes effect.

use std::collections::BTreeMap;
use std::time::Duration;

use tokio::task::JoinSet;

use super::{Inbound, Router};
use crate::ids::{GroupId, SessionId, UserId};
use crate::message::Refusal;
use crate::message::group::Call;
use crate::packet::{GetGroup, MayAdd};

/// Maximum number of users that are asked at the same time for one command.
const AT_ONCE: usize = 64;

/// Command that creates a group or adds users to it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Addition {
    /// User who sends the command.
    pub by: UserId,
    /// The group.
    pub group: GroupId,
    /// The command.
    pub call: Call,
}

impl Addition {
    /// Returns the users to add, without the caller.
    pub fn users(&self) -> impl Iterator<Item = &UserId> {
        let users = match &self.call {
            Call::Create { members: users, .. } | Call::Add(users) => users.as_slice(),
            _ => &[],
        };
        users.iter().filter(|user| **user != self.by)
    }
}

/// Reason for which an `Addition` adds no user.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NotAdded {
    /// User who cannot be added. `None` if the reason concerns the group.
    pub user: Option<UserId>,
    /// The reason.
    pub refusal: Refusal,
}

impl From<Refusal> for NotAdded {
    fn from(refusal: Refusal) -> Self {
        Self { user: None, refusal }
    }
}

impl Router {
    /// Checks the users of a command. Returns the command to send to the group.
    ///
    /// Present members and a repeated creation pass, because they add nobody.
    pub async fn admit(
        &self,
        mut addition: Addition,
        within: Duration,
    ) -> Result<Addition, NotAdded> {
        let mut refusals = self.refusals(&addition, within).await?;
        if refusals.is_empty() {
            return Ok(addition);
        }
        let answer =
            self.request(&addition.group, GetGroup { by: addition.by.clone() }, within).await;
        match (&mut addition.call, answer) {
            (Call::Add(users), answer) => {
                let (_, info, _) = answer?;
                if !info.members.contains(&(addition.by.clone(), true)) {
                    return Err(Refusal::NotAnAdmin.into());
                }
                // Such a member may leave before the group applies the command.
                users.retain(|user| !refusals.contains_key(user));
                for (member, _) in &info.members {
                    refusals.remove(member);
                }
            }
            (_, Ok(_) | Err(Refusal::NotAMember)) => refusals.clear(),
            (_, Err(Refusal::NotFound)) => {}
            (_, Err(refusal)) => return Err(refusal.into()),
        }
        match refusals.pop_first() {
            Some((user, refusal)) => Err(NotAdded { user: Some(user), refusal }),
            None => Ok(addition),
        }
    }

    /// Checks the users of a command in the background. The session gets the result as `Admitted`.
    pub fn admit_for(&self, session: SessionId, request: u32, asked: Addition, within: Duration) {
        let router = self.clone();
        tokio::spawn(async move {
            let result = router.admit(asked, within).await.map(Box::new);
            router.put(session.count, Inbound::Admitted { request, result });
        });
    }

    /// Returns the users who refuse to be added. Fails at the first unknown or unreachable user.
    async fn refusals(
        &self,
        addition: &Addition,
        within: Duration,
    ) -> Result<BTreeMap<UserId, Refusal>, NotAdded> {
        let mut waiting: Vec<UserId> = addition.users().cloned().collect();
        let (mut asked, mut refusals) = (JoinSet::new(), BTreeMap::new());
        loop {
            while asked.len() < AT_ONCE
                && let Some(user) = waiting.pop()
            {
                let (router, by) = (self.clone(), addition.by.clone());
                asked.spawn(
                    async move { (router.request(&user, MayAdd { by }, within).await, user) },
                );
            }
            let Some(answer) = asked.join_next().await else { return Ok(refusals) };
            match answer.map_err(|_| Refusal::Unavailable)? {
                (Ok(()), _) => {}
                (Err(refusal @ (Refusal::Unavailable | Refusal::Overloaded)), _) => {
                    return Err(refusal.into());
                }
                (Err(refusal @ Refusal::NotFound), user) => {
                    return Err(NotAdded { user: Some(user), refusal });
                }
                (Err(refusal), user) => refusals.extend([(user, refusal)]),
            }
        }
    }
}
