//! Requests to shard leaders: repeated until an answer arrives or the time is over.

use std::time::Duration;

use tokio::task::JoinSet;
use tokio::time::{sleep, timeout_at};

use super::{Inbound, Router};
use crate::clock;
use crate::features::request::to;
use crate::ids::{NodeId, SessionId, ShardId, UserId};
use crate::inbox::{Sender, inbox};
use crate::level;
use crate::message::{Accepted, CidUse, Limit, Refusal, Send};
use crate::packet::{
    Address, Answer, FindCopy, LeaderRequest, ListDevices, MessageClaim, Question, Reserve,
    SessionPacket, ShardEvent, ShardRequest, StreamPosition, Subject, Verdict, Wire,
};

/// Time before an unanswered request is repeated, if it [`is_repeatable`]. For a message, which
/// carries its body, the time grows by as much with each unanswered resend.
const REPEAT_AFTER: Duration = Duration::from_millis(400);
/// Maximum wait for the sender's own copy of an accepted message.
const COPIED_WITHIN: Duration = Duration::from_secs(1);
/// First pause between two questions about the copy. Each further pause is twice as long.
const NOT_COPIED_WAIT: Duration = Duration::from_millis(1);
/// Maximum number of concurrent lookups for one list of users.
const LOOKED_UP_AT_ONCE: usize = 64;
/// Time before the first retry when the shard has no reachable leader. Each further one is four
/// times as long, because the news of a leader ends the wait.
const NO_LEADER_WAIT: Duration = Duration::from_millis(50);

impl Router {
    /// Sends a request to the leader of a mailbox's shard. Repeats it until the reply arrives, and
    /// fails with `Unavailable` after `within`.
    pub async fn request<R: Wire<Owner: Address>>(
        &self,
        to: &Subject<R>,
        request: R,
        within: Duration,
    ) -> Result<R::Reply, Refusal> {
        R::result(self.ask(&R::Owner::owner(to), request.into(), within).await)
    }

    /// Sends a request about a whole shard to its leader, like `request`.
    pub async fn request_shard<R: Wire<Owner = to::Shard>>(
        &self,
        shard: ShardId,
        request: R,
        within: Duration,
    ) -> Result<R::Reply, Refusal> {
        R::result(self.ask_shard(shard, request.into(), within).await)
    }

    /// Sends an encoded request to the mailbox of `user`, like `request`.
    pub async fn ask(
        &self,
        user: &UserId,
        question: Question,
        within: Duration,
    ) -> Result<Answer, Refusal> {
        self.ask_leader_of(self.shard_of(user), user, question, within).await
    }

    /// Sends a question about a whole shard to its leader, like `ask`.
    pub(crate) async fn ask_shard(
        &self,
        shard: ShardId,
        question: Question,
        within: Duration,
    ) -> Result<Answer, Refusal> {
        // The answer does not depend on the mailbox.
        let nobody = UserId::parse("-").map_err(|_| Refusal::NotFound)?;
        self.ask_leader_of(shard, &nobody, question, within).await
    }

    async fn ask_leader_of(
        &self,
        shard: ShardId,
        user: &UserId,
        question: Question,
        within: Duration,
    ) -> Result<Answer, Refusal> {
        let ask = ShardRequest::Question { request: 1, question };
        let answered = |tell| match tell {
            ShardEvent::Answer { answer, .. } => Some(answer),
            _ => None,
        };
        self.repeat(shard, user, ask, within, answered).await
    }

    /// Sends one message outside any stream. Repeats it until the answer arrives, and fails with
    /// `Unavailable` after `within`.
    ///
    /// First reserves `cid` and storage at the own mailbox. Fails with `Conflict` if the `cid`
    /// belongs to another message. Returns after the copy for the sender's mailbox has arrived
    /// there, so that the sender's next question is answered with this message.
    pub async fn send_once(&self, send: Send, within: Duration) -> Result<Accepted, Refusal> {
        let deadline = clock::monotonic() + within;
        let (from, cid) = (send.from.clone(), send.cid_use());
        let claims = vec![MessageClaim::new(cid, &send)];
        match self.request(&from, Reserve { claims, all: false }, within).await?.verdicts.first() {
            Some(Verdict::Granted) => {}
            Some(Verdict::CidTaken) => return Err(Refusal::Conflict),
            Some(Verdict::StorageFull) => return Err(Limit::StoredMessages.into()),
            None => return Err(Refusal::Unavailable),
        }
        let (to, position) = (send.to.owner(), StreamPosition { generation: 0, count: 0 });
        let ask = ShardRequest::Send { position, send: Box::new(send) };
        let answered = |tell| match tell {
            ShardEvent::Sent { result, .. } => Some(result),
            _ => None,
        };
        let left = deadline.saturating_duration_since(clock::monotonic());
        let accepted = self.repeat(self.shard_of(&to), &to, ask, left, answered).await?;
        self.copied(&from, cid).await;
        Ok(accepted)
    }

    /// Waits until the copy of an accepted message has arrived at the sender's mailbox.
    async fn copied(&self, from: &UserId, cid: CidUse) {
        let deadline = clock::monotonic() + COPIED_WITHIN;
        let mut pause = NOT_COPIED_WAIT;
        loop {
            let left = deadline.saturating_duration_since(clock::monotonic());
            let copied = self.request(from, FindCopy { cid }, left).await;
            if copied != Err(Refusal::NotFound) || left < pause {
                return;
            }
            sleep(pause).await;
            pause *= 2;
        }
    }

    /// Checks in the background whether users exist. The session gets the result as `Looked`.
    pub fn look_up(&self, session: SessionId, request: u32, users: Vec<UserId>, within: Duration) {
        let router = self.clone();
        tokio::spawn(async move {
            let unknown = router.unknown_of(users, within).await;
            router.put(session.count, Inbound::Looked { request, unknown });
        });
    }

    /// Returns one of the users who does not exist, or `None` if all exist.
    pub async fn unknown_of(
        &self,
        users: Vec<UserId>,
        within: Duration,
    ) -> Result<Option<UserId>, Refusal> {
        let mut asked = JoinSet::new();
        for user in users {
            if asked.len() >= LOOKED_UP_AT_ONCE
                && let Some(found) = asked.join_next().await
                && let Some(user) = found.unwrap_or(Err(Refusal::Unavailable))?
            {
                return Ok(Some(user));
            }
            let router = self.clone();
            asked.spawn(async move {
                match router.request(&user, ListDevices, within).await {
                    Ok(_) => Ok(None),
                    Err(Refusal::NotFound) => Ok(Some(user)),
                    Err(refusal) => Err(refusal),
                }
            });
        }
        while let Some(found) = asked.join_next().await {
            if let Some(user) = found.unwrap_or(Err(Refusal::Unavailable))? {
                return Ok(Some(user));
            }
        }
        Ok(None)
    }

    /// Refuses a request that the leader's program does not know. Returns whether it did.
    pub(super) fn refuse_too_new(&self, leader: NodeId, asked: &LeaderRequest) -> bool {
        let ShardRequest::Question { request, question } = &asked.ask else { return false };
        let level = question.level();
        let is_too_new = level > level::FLOOR && !self.levels().may_know(leader, level);
        if is_too_new {
            let tell = ShardEvent::Answer { request: *request, answer: Err(Refusal::Upgrading) };
            self.tell(self.me(), SessionPacket { session: asked.session, tell });
        }
        is_too_new
    }

    async fn repeat<T>(
        &self,
        shard: ShardId,
        user: &UserId,
        ask: ShardRequest,
        within: Duration,
        answered: impl Fn(ShardEvent) -> Option<Result<T, Refusal>>,
    ) -> Result<T, Refusal> {
        let (inbox, mut arrivals) = inbox();
        let session = SessionGuard::open(self, inbox);
        let deadline = clock::monotonic() + within;
        let patience = if is_repeatable(&ask) { REPEAT_AFTER } else { within };
        let is_message = matches!(ask, ShardRequest::Send { .. });
        let (mut next, mut unanswered) = (clock::monotonic(), 0);
        let mut pauses = (0..).map(|failures| NO_LEADER_WAIT * 4_u32.pow(failures.min(3)));
        let mut await_leader = || {
            self.watch(session.id, shard);
            pauses.next().unwrap_or(NO_LEADER_WAIT)
        };
        loop {
            let request =
                LeaderRequest { shard, user: user.clone(), session: session.id, ask: ask.clone() };
            let mut is_sent = self.ask_leader(request).is_ok();
            let wait = match is_sent {
                true => patience * (1 + unanswered),
                // The link is full, and no news will follow.
                false if self.reaches_leader(shard) => NO_LEADER_WAIT,
                false => await_leader(),
            };
            unanswered += u32::from(is_sent && is_message);
            next = (next + wait).min(deadline);
            while let Ok(inbound) = timeout_at(next.into(), arrivals.recv()).await {
                // The channel is closed, so no answer can arrive.
                let Some(inbound) = inbound else { return Err(Refusal::Unavailable) };
                let answer = match *inbound {
                    Inbound::Tell(ShardEvent::NotLeader { .. }) => {
                        next = next.min(clock::monotonic() + await_leader());
                        (unanswered, is_sent) = (0, false);
                        None
                    }
                    Inbound::LeaderChanged(_) if !is_sent => {
                        next = next.min(clock::monotonic());
                        None
                    }
                    Inbound::Tell(tell) => answered(tell),
                    Inbound::LeaderChanged(_)
                    | Inbound::Looked { .. }
                    | Inbound::Admitted { .. }
                    | Inbound::Named { .. }
                    | Inbound::Erased { .. }
                    | Inbound::Signalled { .. }
                    | Inbound::Nodes(_)
                    | Inbound::MajorityLost
                    | Inbound::Drain { .. } => None,
                };
                if let Some(answer) = answer {
                    return answer;
                }
            }
            if clock::monotonic() >= deadline {
                return Err(Refusal::Unavailable);
            }
            next = next.max(clock::monotonic());
        }
    }
}

/// Returns whether a leader may get the request twice. If not, the request is sent again only after
/// a node has answered that it does not lead the shard.
const fn is_repeatable(ask: &ShardRequest) -> bool {
    !matches!(ask, ShardRequest::Question { question: Question::Actors { crash: true }, .. })
}

/// Session of the router that closes when it is dropped, even if the caller was cancelled.
pub(super) struct SessionGuard<'a> {
    router: &'a Router,
    pub(super) id: SessionId,
}

impl<'a> SessionGuard<'a> {
    /// Opens a session whose events are sent to `inbox`.
    pub(super) fn open(router: &'a Router, inbox: Sender<Box<Inbound>>) -> Self {
        Self { router, id: router.open_session(inbox) }
    }
}

impl Drop for SessionGuard<'_> {
    fn drop(&mut self) {
        self.router.close_session(self.id);
    }
}

#[cfg(test)]
mod tests {
    use std::iter::empty;
    use std::sync::Arc;
    use std::sync::atomic::{AtomicU32, Ordering};

    use super::*;
    use crate::ids::BootId;
    use crate::packet::FindActors;
    use crate::shard::worker::Msg;

    #[tokio::test]
    async fn an_order_to_crash_is_repeated_only_after_a_node_that_does_not_lead() {
        let router = Router::new(NodeId(1), BootId(1), 1, empty(), clock::system());
        let (orders, gateway) = (Arc::new(AtomicU32::new(0)), router.clone());
        let counted = Arc::clone(&orders);
        // The worker refuses the first order, and is too busy to answer the second.
        router.set_workers(vec![Box::new(move |message: Msg| {
            if let Msg::Ask(ask) = message
                && counted.fetch_add(1, Ordering::Relaxed) == 0
            {
                let tell = ShardEvent::NotLeader { shard: ask.shard };
                gateway.tell(NodeId(1), SessionPacket { session: ask.session, tell });
            }
        })]);
        router.serves(ShardId(0), 1, true);
        let bob = UserId::parse("bob").unwrap();
        let found = router.request(&bob, FindActors { crash: true }, 5 * REPEAT_AFTER).await;
        assert_eq!((found, orders.load(Ordering::Relaxed)), (Err(Refusal::Unavailable), 2));
    }

    #[tokio::test]
    async fn a_request_ends_with_its_session() {
        const WITHIN: Duration = Duration::from_secs(20);
        let router = Router::new(NodeId(1), BootId(1), 4, empty(), clock::system());
        let bob = UserId::parse("bob").unwrap();
        let begun = clock::monotonic();
        let (asked, ()) = tokio::join!(router.ask(&bob, Question::Devices, WITHIN), async {
            let next = router.open_session(inbox().0);
            router.close_session(SessionId { count: next.count - 1, ..next });
        });
        assert_eq!(asked, Err(Refusal::Unavailable));
        assert!(
            clock::monotonic() - begun < WITHIN / 2,
            "the request must end when no answer can arrive"
        );
    }
}
