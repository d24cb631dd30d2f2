//! Access cache: refuses revoked tokens of requests without a question for each request.
//!
//! Promises  a request is refused if its token was revoked more than a second before, on every node.
//!           The leader of the user's shard knows the revocations. Its answer decides about all
//!           requests that arrive within `FRESH` after the question was sent. So a lost or late
//!           answer cannot extend the life of a token.
//! Fails by  refusing requests as `unavailable` while the shard has no leader.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use actors::clock;
use actors::ids::UserId;
use actors::message::access::{Access, Grant};
use actors::message::{Refusal, standing};
use actors::packet::{ChangeStanding, GetAccess};
use tokio::sync::OnceCell;

use super::{Mailboxes, VerifiedToken};

/// Time for which an answer is used, counted from the question.
const FRESH: Duration = Duration::from_millis(700);
/// Maximum number of users in the cache. Access data with many revocations takes about 10 KB.
const KNOWN_MAX: usize = 5_000;

/// Answers about one user. Requests that arrive while one is missing wait for it.
#[derive(Debug, Default)]
struct Answers {
    access: OnceCell<Result<Arc<Access>, Refusal>>,
    reopened: OnceCell<()>,
}

type AnswerCell = Arc<Answers>;

/// Logins and revoked tokens of the users who have just sent requests.
#[derive(Debug, Default)]
pub(crate) struct AccessCache(Mutex<HashMap<UserId, (Instant, AnswerCell)>>);

impl AccessCache {
    /// Refuses a token that was revoked.
    pub(crate) async fn check(
        &self,
        verified: &VerifiedToken,
        mailboxes: &dyn Mailboxes,
    ) -> Result<(), Refusal> {
        let pending = self.pending(&verified.user, clock::monotonic());
        let access = pending.access.get_or_init(|| access_of(&verified.user, mailboxes)).await;
        let (access, grant) = (access.as_ref().map_err(|refusal| *refusal)?, &verified.grant);
        access.check(grant, None)?;
        // The tokens of an issuer or an operator come from no login that could have done this.
        if grant.revocations.is_none() && access.ended_before() > 0 {
            pending.reopened.get_or_try_init(|| reopen(&verified.user, grant, mailboxes)).await?;
        }
        Ok(())
    }

    /// Forgets a user whose tokens were revoked by a request to this node. The next request is then
    /// checked at once.
    pub(crate) fn forget(&self, user: &UserId) {
        self.known().remove(user);
    }

    fn known(&self) -> MutexGuard<'_, HashMap<UserId, (Instant, AnswerCell)>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the answer for a request that arrives at `now`, or the place for a new one.
    fn pending(&self, user: &UserId, now: Instant) -> AnswerCell {
        let is_fresh = |asked: Instant| now.saturating_duration_since(asked) < FRESH;
        let mut known = self.known();
        if let Some((asked, pending)) = known.get(user)
            && is_fresh(*asked)
        {
            return Arc::clone(pending);
        }
        if known.len() >= KNOWN_MAX {
            known.retain(|_, (asked, _)| is_fresh(*asked));
        }
        if known.len() >= KNOWN_MAX {
            known.clear();
        }
        let pending = AnswerCell::default();
        known.insert(user.clone(), (now, Arc::clone(&pending)));
        pending
    }
}

/// Undoes the closure of an account, because its owner has logged in.
pub async fn reopen(
    user: &UserId,
    grant: &Grant,
    mailboxes: &dyn Mailboxes,
) -> Result<(), Refusal> {
    // A closure counts as a revocation, so a login that has seen none has found an open account.
    if grant.revocations == Some(0) {
        return Ok(());
    }
    let call = Box::new(standing::Call::Reopen(grant.clone()));
    match mailboxes.request(user, ChangeStanding { call }).await {
        Err(Refusal::NotFound) => Ok(()),
        reopened => reopened,
    }
}

/// Asks the leader for the logins and revoked tokens of a user. A user without a mailbox has none.
pub(crate) async fn access_of(
    user: &UserId,
    mailboxes: &dyn Mailboxes,
) -> Result<Arc<Access>, Refusal> {
    match mailboxes.request(user, GetAccess).await {
        Err(Refusal::NotFound) => Ok(Arc::default()),
        access => access.map(Arc::from),
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicU32, Ordering};

    use actors::ids::Timestamp;
    use actors::message::access::{Grant, LoginId, Revocation};
    use actors::packet::{Answer, Question};
    use futures_util::FutureExt;
    use futures_util::future::{BoxFuture, join_all};

    use super::*;
    use crate::accounts::tests::reply;
    use crate::auth::TokenSource;

    /// Leader of one mailbox, which counts the questions.
    #[derive(Default)]
    struct Leader {
        access: Mutex<Access>,
        questions: AtomicU32,
    }

    impl Mailboxes for Leader {
        fn ask<'a>(
            &'a self,
            user: &'a UserId,
            _question: Question,
        ) -> BoxFuture<'a, Result<Answer, Refusal>> {
            async move {
                self.questions.fetch_add(1, Ordering::Relaxed);
                tokio::task::yield_now().await;
                match user.as_str() {
                    "gone" => Err(Refusal::Gone),
                    "unknown" => Err(Refusal::NotFound),
                    _ => reply::<GetAccess>(Box::new(self.access.lock().unwrap().clone())),
                }
            }
            .boxed()
        }
    }

    fn token_of(user: &str) -> VerifiedToken {
        let grant = Grant { login: LoginId(1), revocations: Some(0), ..Grant::default() };
        let (user, expires_at) = (UserId::parse(user).unwrap(), Timestamp(u64::MAX));
        VerifiedToken {
            user,
            expires_at,
            by: TokenSource::Ourselves,
            fresh_until: expires_at,
            grant,
        }
    }

    #[tokio::test]
    async fn one_question_answers_all_requests_for_a_moment() {
        let (cache, leader, ann) = (AccessCache::default(), Leader::default(), token_of("ann"));
        let all = join_all((0..20).map(|_| cache.check(&ann, &leader))).await;
        assert!(all.iter().all(Result::is_ok), "{all:?}");
        assert_eq!(leader.questions.load(Ordering::Relaxed), 1);
        leader.access.lock().unwrap().revoke(Revocation::Login(LoginId(1)), Timestamp(1));
        assert_eq!(cache.check(&ann, &leader).await, Ok(()), "the answer is fresh");
        cache.forget(&ann.user);
        assert_eq!(cache.check(&ann, &leader).await, Err(Refusal::Revoked));
        assert_eq!(cache.check(&token_of("gone"), &leader).await, Err(Refusal::Gone));
        assert_eq!(cache.check(&token_of("unknown"), &leader).await, Ok(()));
    }

    #[tokio::test]
    async fn only_a_login_after_a_revocation_asks_to_reopen_the_account() {
        let (leader, VerifiedToken { user, grant, .. }) = (Leader::default(), token_of("unknown"));
        for (revocations, questions) in [(Some(0), 0), (Some(1), 1), (None, 2)] {
            let grant = Grant { revocations, ..grant.clone() };
            assert_eq!(reopen(&user, &grant, &leader).await, Ok(()));
            assert_eq!(leader.questions.load(Ordering::Relaxed), questions);
        }
    }

    #[test]
    fn an_answer_ages_from_the_question_on() {
        let (cache, ann, start) = (AccessCache::default(), token_of("ann"), clock::monotonic());
        let first = cache.pending(&ann.user, start);
        let later = cache.pending(&ann.user, start + FRESH - Duration::from_millis(1));
        assert!(Arc::ptr_eq(&first, &later));
        assert!(!Arc::ptr_eq(&first, &cache.pending(&ann.user, start + FRESH)));
    }

    #[test]
    fn the_cache_has_a_maximum_size() {
        let (cache, now) = (AccessCache::default(), clock::monotonic());
        for count in 0..=KNOWN_MAX {
            cache.pending(&UserId::parse(&format!("u{count}")).unwrap(), now);
        }
        assert_eq!(cache.known().len(), 1);
    }
}
