//! Erasure of a message: sends the request to the shard leaders, and hides disappearing messages
//! whose time is over.

use std::time::Duration;

use tokio::time::sleep;

use super::{Inbound, Router};
use crate::clock;
use crate::ids::{Conversation, MessageId, SessionId, UserId};
use crate::message::history::HistoryFilter;
use crate::message::{Entry, Refusal};
use crate::packet::{Answer, EraseMessage, FindErasure, ReadHistory, ShardEvent};

/// Maximum wait for the erasure of the user's own copy.
const COPY_ERASED_WITHIN: Duration = Duration::from_secs(3);
/// First pause between two questions about the copy. Each further pause is twice as long.
const NOT_ERASED_WAIT: Duration = Duration::from_millis(1);
/// Pause before which the router checks that the user has a copy at all. An admin who joined the
/// group after the message has none.
const NO_COPY_WAIT: Duration = Duration::from_millis(128);

impl Router {
    /// Erases a message for everyone, at the request of a user. Returns after the user's own copy
    /// is erased, so that the next answer to the user does not contain it.
    pub async fn erase(
        &self,
        by: &UserId,
        conv: &Conversation,
        mid: MessageId,
        within: Duration,
    ) -> Result<(), Refusal> {
        match self.request(&conv.owner(), EraseMessage { by: by.clone(), mid }, within).await {
            // The author's copy of a new message can arrive after the recipient's.
            Err(Refusal::NotFound) if self.has_message(by, conv, mid, within).await => {
                return Err(Refusal::MayNotErase);
            }
            answer => answer?,
        };
        let deadline = clock::monotonic() + COPY_ERASED_WITHIN;
        let mut pause = NOT_ERASED_WAIT;
        loop {
            let left = deadline.saturating_duration_since(clock::monotonic());
            let erased = self.request(by, FindErasure { mid }, left).await;
            if erased != Err(Refusal::NotFound) || left < pause {
                return Ok(());
            }
            if pause == NO_COPY_WAIT && !self.has_message(by, conv, mid, left).await {
                return Ok(());
            }
            sleep(pause).await;
            pause *= 2;
        }
    }

    /// Returns whether a conversation in a user's log has a message, as far as one search finds it.
    async fn has_message(
        &self,
        user: &UserId,
        conv: &Conversation,
        mid: MessageId,
        within: Duration,
    ) -> bool {
        let conv = Some(conv.clone());
        let wanted = HistoryFilter { conv, mid: Some(mid), limit: 1, ..HistoryFilter::default() };
        let page = self.request(user, ReadHistory { wanted: Box::new(wanted) }, within).await;
        page.is_ok_and(|page| !page.entries.is_empty())
    }

    /// Erases a message in the background. The session gets the result as `Erased`.
    pub fn erase_for(
        &self,
        session: SessionId,
        request: u32,
        by: UserId,
        conv: Conversation,
        mid: MessageId,
        within: Duration,
    ) {
        let router = self.clone();
        tokio::spawn(async move {
            let result = router.erase(&by, &conv, mid, within).await;
            router.put(session.count, Inbound::Erased { request, result });
        });
    }

    /// Removes the content of messages whose time is over from a packet for a session. So no client
    /// gets them, even if their text is still stored.
    pub(super) fn without_ended(&self, mut tell: ShardEvent) -> ShardEvent {
        let hide = |entry: &mut Entry| {
            if entry.ends().is_some() {
                entry.end_by(self.agreed());
            }
        };
        match &mut tell {
            ShardEvent::Entries { entries, .. }
            | ShardEvent::Pulled { entries, .. }
            | ShardEvent::Answer {
                answer: Ok(Answer::History { entries, .. } | Answer::Searched { entries, .. }),
                ..
            } => entries.iter_mut().for_each(hide),
            ShardEvent::Answer {
                answer: Ok(Answer::Conversations { conversations, .. }), ..
            } => {
                conversations.iter_mut().filter_map(|one| one.last.as_mut()).for_each(hide);
            }
            _ => {}
        }
        tell
    }
}
