//! Push: starts the senders of push notifications, and removes the subscriptions that browsers
//! have ended.

use std::sync::Arc;
use std::time::Duration;

use actors::packet::EndSubscription;
use actors::router::Router;
use actors::shard::leader::Notice;
use actors::shard::worker;
use tokio::sync::mpsc::UnboundedReceiver;

use super::{NodeError, other};
use crate::config::Config;
use crate::push::{self, EndedSubscription, Notifier, WebPush, WebSettings};

/// Time to remove a subscription. The next notification reports it again.
const REMOVED_WITHIN: Duration = Duration::from_secs(10);

/// Senders of push notifications.
pub(super) struct Senders {
    /// Sends the notifications of the shard leaders. `None` if the configuration disables them.
    pub(super) push: Option<worker::Push>,
    /// Sender to browsers.
    pub(super) web: Option<Arc<WebPush>>,
    ended: Option<UnboundedReceiver<EndedSubscription>>,
}

impl Senders {
    /// Starts the senders that the configuration enables.
    pub(super) fn start(config: &Config) -> Result<Self, NodeError> {
        let service = operator(config)?;
        let (web, ended) = browsers(config).unzip();
        let browsers = web.clone().map(push::start_web);
        let tell: Option<Notifier> = match (service, browsers) {
            (Some(service), Some(browsers)) => Some(Arc::new(move |notice: Notice| {
                browsers(notice.clone());
                service(notice);
            })),
            (service, browsers) => service.or(browsers),
        };
        let refused = || crate::traffic_metrics::limit_reached("urgent_notifications");
        let push = tell.map(|tell| worker::Push { after: config.push.after, tell, refused });
        Ok(Self { push, web, ended })
    }

    /// Removes the subscriptions that their push services do not know. Never returns while the
    /// senders work.
    pub(super) async fn remove_ended(
        ended: Option<UnboundedReceiver<EndedSubscription>>,
        router: Router,
    ) {
        let Some(mut ended) = ended else { return };
        while let Some((user, subscription)) = ended.recv().await {
            let question = EndSubscription { subscription };
            if let Err(error) = router.request(&user, question, REMOVED_WITHIN).await {
                tracing::warn!(%user, %error, "push subscription not removed");
            }
        }
    }

    /// Returns the subscriptions for `remove_ended`.
    pub(super) const fn take_ended(&mut self) -> Option<UnboundedReceiver<EndedSubscription>> {
        self.ended.take()
    }
}

/// Starts the client of the operator's push service.
fn operator(config: &Config) -> Result<Option<Notifier>, NodeError> {
    let (Some(url), Some(secret)) = (&config.push.url, &config.push.secret) else {
        return Ok(None);
    };
    let (url, secret) = (url.clone(), secret.reveal().to_owned());
    let settings = push::Settings { url, secret, timeout: config.push.timeout };
    push::start(&settings).map(Some).map_err(other)
}

/// Creates the sender to browsers. A node without one works, because people can chat without
/// notifications.
fn browsers(config: &Config) -> Option<(Arc<WebPush>, UnboundedReceiver<EndedSubscription>)> {
    if !config.notifies_browsers() {
        return None;
    }
    let secrets = std::iter::once(&config.auth.token_secret).chain(&config.auth.old_secrets);
    let settings = WebSettings {
        secrets: secrets.map(|secret| secret.reveal().to_owned()).collect(),
        hosts: config.push.web_hosts.clone(),
        contact: config.push_contact(),
        timeout: config.push.timeout,
    };
    let created = WebPush::new(settings);
    created.inspect_err(|error| tracing::warn!(%error, "no notifications for browsers")).ok()
}
