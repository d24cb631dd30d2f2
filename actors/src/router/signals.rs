//! Signals on their way through a node: finds the recipients, and counts the devices that received
//! a signal.

use std::time::Duration;

use rand::Rng;
use tokio::task::JoinSet;

use super::{Inbound, Router};
use crate::ids::{Conversation, GroupId, SessionId, UserId};
use crate::message::Refusal;
use crate::packet::{DescribeGroup, SendSignal, Signal};

/// Maximum number of members that are asked at the same time for one signal to a group.
const AT_ONCE: usize = 64;

impl Router {
    /// Sends a signal to a user, or to all other members of a group. `signal.conv` is the
    /// conversation as the sender names it. Returns the number of devices that received the signal.
    pub async fn signal(&self, signal: Signal, within: Duration) -> Result<u32, Refusal> {
        let user = match &signal.conv {
            Conversation::User(user) => user,
            Conversation::Group(group) => return self.signal_group(group, &signal, within).await,
        };
        let (user, conv) = (user.clone(), Conversation::User(signal.from.clone()));
        self.signal_user(user, Signal { conv, ..signal }, within).await
    }

    async fn signal_user(
        &self,
        user: UserId,
        signal: Signal,
        within: Duration,
    ) -> Result<u32, Refusal> {
        let signal = Signal { id: rand::rng().random(), ..signal };
        self.request(&user, SendSignal { signal: Box::new(signal) }, within).await
    }

    async fn signal_group(
        &self,
        group: &GroupId,
        signal: &Signal,
        within: Duration,
    ) -> Result<u32, Refusal> {
        let details =
            self.request(group, DescribeGroup { by: signal.from.clone() }, within).await?;
        let urgent = signal.urgent && details.may_call(&signal.from);
        let others = details.info.members.into_iter().map(|(user, _)| user);
        let (mut told, mut asked) = (0, JoinSet::new());
        for user in others.filter(|user| *user != signal.from) {
            if asked.len() >= AT_ONCE
                && let Some(answer) = asked.join_next().await
            {
                told += answer.unwrap_or_default();
            }
            let (router, signal) = (self.clone(), Signal { urgent, ..signal.clone() });
            // Members who cannot be reached do not keep the signal from the others.
            asked.spawn(async move {
                router.signal_user(user, signal, within).await.unwrap_or_default()
            });
        }
        while let Some(answer) = asked.join_next().await {
            told += answer.unwrap_or_default();
        }
        Ok(told)
    }

    /// Sends a signal in the background. The session gets the result as `Signalled`.
    pub fn signal_for(&self, session: SessionId, request: u32, signal: Signal, within: Duration) {
        let router = self.clone();
        tokio::spawn(async move {
            let told = router.signal(signal, within).await;
            router.put(session.count, Inbound::Signalled { request, told });
        });
    }
}
