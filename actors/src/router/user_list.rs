//! User list: merges the lists and search results of the shards into alphabetical pages.

use std::time::{Duration, Instant};

use tokio::task::JoinSet;

use super::Router;
use crate::clock;
use crate::directory::{Matches, Search};
use crate::ids::{ShardId, UserId};
use crate::message::Refusal;
use crate::message::moderation::OwnerKind;
use crate::packet::{
    Answer, ListMailboxes, ListOwners, ListUsers, Question, SearchDirectory, Wire,
};

/// Users beyond the average that each shard adds to a page. So most pages are full.
const RESERVE: usize = 16;
/// Maximum number of shards that are asked at the same time.
const ASKED_AT_ONCE: usize = 64;
/// Maximum number of shards that are searched at the same time. Messages wait behind the searches.
const SEARCHED_AT_ONCE: usize = 16;

/// Page of the list of all users.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct UserPage {
    /// Users, in alphabetical order.
    pub users: Vec<UserId>,
    /// Whether more users follow after the last one.
    pub more: bool,
}

impl Router {
    /// Returns up to `limit` users after `after`. A page can be shorter although more follow. Fails
    /// if a shard has no leader.
    pub async fn users_after(
        &self,
        after: Option<UserId>,
        limit: usize,
        within: Duration,
    ) -> Result<UserPage, Refusal> {
        self.merged_page(|limit| ListUsers { after, limit }, limit, within).await
    }

    /// Returns owners of other mailboxes than those of users, like `users_after`.
    pub async fn owners_after(
        &self,
        kind: OwnerKind,
        after: Option<UserId>,
        limit: usize,
        within: Duration,
    ) -> Result<UserPage, Refusal> {
        self.merged_page(|limit| ListOwners { kind, after, limit }, limit, within).await
    }

    /// Returns the owners of all kinds of mailboxes, like `users_after`.
    pub async fn mailboxes_after(
        &self,
        after: Option<UserId>,
        limit: usize,
        within: Duration,
    ) -> Result<UserPage, Refusal> {
        self.merged_page(|limit| ListMailboxes { after, limit }, limit, within).await
    }

    /// Merges the answers of all shards. `question` takes the limit for one shard.
    async fn merged_page<R: Wire<Reply = (Vec<UserId>, bool)>>(
        &self,
        question: impl FnOnce(u16) -> R,
        limit: usize,
        within: Duration,
    ) -> Result<UserPage, Refusal> {
        let question = question(u16::try_from(self.share_of(limit)).unwrap_or(u16::MAX));
        let answers = self
            .ask_all_shards(question.into(), ASKED_AT_ONCE, clock::monotonic() + within)
            .await?;
        let lists = answers.into_iter().map(Ok).map(R::result);
        Ok(merged(lists.collect::<Result<_, _>>()?, limit))
    }

    /// Returns one page of a search in the directory. Only the last page is short. Fails if a shard
    /// has no leader.
    pub async fn search_directory(
        &self,
        search: Search,
        within: Duration,
    ) -> Result<Matches, Refusal> {
        let (limit, deadline) = (search.limit, clock::monotonic() + within);
        let mut step = Search { limit: self.share_of(limit), ..search };
        let mut found = Matches::default();
        loop {
            let question = SearchDirectory { search: Box::new(step.clone()) }.into();
            let answers = self.ask_all_shards(question, SEARCHED_AT_ONCE, deadline).await?;
            let pages = answers.into_iter().map(|it| SearchDirectory::result(Ok(it)).map(|it| *it));
            found.append(pages.collect::<Result<_, _>>()?, limit);
            if found.next.is_none() || found.people.len() >= limit {
                return Ok(found);
            }
            step.after.clone_from(&found.next);
        }
    }

    /// Returns the number of users to request from each shard for a page of `limit` users.
    fn share_of(&self, limit: usize) -> usize {
        limit.div_ceil(usize::from(self.shards())).saturating_add(RESERVE).min(limit)
    }

    /// Returns the answers of all shards, in any order.
    async fn ask_all_shards(
        &self,
        question: Question,
        at_once: usize,
        deadline: Instant,
    ) -> Result<Vec<Answer>, Refusal> {
        let (mut asked, mut answers) = (JoinSet::new(), Vec::new());
        for shard in (0..self.shards()).map(ShardId) {
            if asked.len() >= at_once
                && let Some(answer) = asked.join_next().await
            {
                answers.push(answer.unwrap_or(Err(Refusal::Unavailable))?);
            }
            let (router, question) = (self.clone(), question.clone());
            let left = deadline.saturating_duration_since(clock::monotonic());
            asked.spawn(async move { router.ask_shard(shard, question, left).await });
        }
        while let Some(answer) = asked.join_next().await {
            answers.push(answer.unwrap_or(Err(Refusal::Unavailable))?);
        }
        Ok(answers)
    }
}

/// Merges lists, each with a mark whether it was cut off. Behind the end of a list that was cut
/// off, the order is unknown.
fn merged(lists: Vec<(Vec<UserId>, bool)>, limit: usize) -> UserPage {
    let ends = lists.iter().filter(|(_, more)| *more).filter_map(|(users, _)| users.last());
    let end = ends.min().cloned();
    let mut more = end.is_some();
    let mut users: Vec<UserId> = lists.into_iter().flat_map(|(users, _)| users).collect();
    users.sort_unstable();
    if let Some(end) = end {
        users.retain(|user| *user <= end);
    }
    more |= users.len() > limit;
    users.truncate(limit);
    UserPage { users, more }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn users(names: &[&str]) -> Vec<UserId> {
        names.iter().map(|name| UserId::parse(name).unwrap()).collect()
    }

    #[test]
    fn a_page_ends_where_the_order_is_unknown() {
        let lists = || vec![(users(&["a", "d", "f"]), false), (users(&["b", "c"]), true)];
        assert_eq!(merged(lists(), 9), UserPage { users: users(&["a", "b", "c"]), more: true });
        assert_eq!(merged(lists(), 2), UserPage { users: users(&["a", "b"]), more: true });
        let all = vec![(users(&["a", "d"]), false), (vec![], false), (users(&["b"]), false)];
        assert_eq!(merged(all, 3), UserPage { users: users(&["a", "b", "d"]), more: false });
        assert_eq!(merged(vec![], 3), UserPage::default());
    }
}
