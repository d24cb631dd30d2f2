//! User list: merges the lists of the shards into alphabetical pages.

use std::time::Duration;

use tokio::task::JoinSet;

use super::Router;
use crate::ids::{ShardId, UserId};
use crate::message::Refusal;
use crate::packet::{Answer, Question};

/// Users beyond the average that each shard adds to a page. So most pages are full.
const RESERVE: usize = 16;
/// Maximum number of shards that are asked at the same time.
const ASKED_AT_ONCE: usize = 64;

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
        let each = limit.div_ceil(usize::from(self.shards())).saturating_add(RESERVE);
        let each = u16::try_from(each.min(limit)).unwrap_or(u16::MAX);
        let (mut asked, mut lists) = (JoinSet::new(), Vec::new());
        for shard in (0..self.shards()).map(ShardId) {
            if asked.len() >= ASKED_AT_ONCE
                && let Some(list) = asked.join_next().await
            {
                lists.push(list.unwrap_or(Err(Refusal::Unavailable))?);
            }
            let (router, question) =
                (self.clone(), Question::Users { after: after.clone(), limit: each });
            asked.spawn(async move {
                match router.ask_shard(shard, question, within).await? {
                    Answer::Users(users, more) => Ok((users, more)),
                    _ => Err(Refusal::Unavailable),
                }
            });
        }
        while let Some(list) = asked.join_next().await {
            lists.push(list.unwrap_or(Err(Refusal::Unavailable))?);
        }
        Ok(merged(lists, limit))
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
