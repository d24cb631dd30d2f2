//! Presence: subscribes to it, and renews the subscription.

use std::time::Duration;

use rookery_client::Client;
use tokio::sync::mpsc;
use tokio::task::AbortHandle;

use super::Moment;

/// Time between renewals of the presence subscription, which lasts 10 minutes.
const WATCH_AGAIN: Duration = Duration::from_secs(9 * 60);
/// Delay before a presence request is repeated that the cluster could not answer.
const REFUSED_AGAIN: Duration = Duration::from_secs(2);

/// Task that renews the presence subscription for the open conversation.
#[derive(Default)]
pub(super) struct Watch(Option<AbortHandle>);

impl Watch {
    /// Subscribes on a new connection or for another user, and ends the earlier subscription.
    pub(super) fn renew(
        &mut self,
        client: &Client,
        peer: Option<&str>,
        moments: &mpsc::Sender<Moment>,
    ) {
        let watching = peer.map(|peer| watch(client.clone(), peer.to_owned(), moments.clone()));
        let new = watching.map(|watching| tokio::spawn(watching).abort_handle());
        if let Some(old) = std::mem::replace(&mut self.0, new) {
            old.abort();
        }
    }
}

async fn watch(client: Client, peer: String, moments: mpsc::Sender<Moment>) {
    loop {
        let answer = match client.watch(&[&peer]).await {
            Ok(answer) => answer,
            Err(fault) if fault.retry => {
                tokio::time::sleep(REFUSED_AGAIN).await;
                continue;
            }
            // The node does not support presence, or does not know the user. So there is nothing to
            // show.
            Err(_) => return,
        };
        for presence in answer {
            let (online, last_seen_ms) = (presence.online, presence.last_seen_ms);
            let user = presence.user;
            let _ = moments.send(Moment::Seen { user, online, last_seen_ms }).await;
        }
        tokio::time::sleep(WATCH_AGAIN).await;
    }
}
