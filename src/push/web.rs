//! Web Push (RFC 8030, 8291): sends encrypted notices to the push services of browsers.

#[cfg(test)]
mod tests;

use std::sync::Arc;
use std::time::Duration;

use actors::clock;
use actors::ids::UserId;
use actors::shard::leader::Notice;
use aws_lc_rs::hmac;
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use bytes::Bytes;
use http_body_util::Full;
use hyper::header::{AUTHORIZATION, HeaderName, HeaderValue, USER_AGENT};
use hyper::{Request, Uri};
use tokio::sync::mpsc;
use web_push_native::WebPushBuilder;

use super::rules::Answer;
use super::subscription::{BadSubscription, Subscription};
use super::vapid::VapidKey;
use super::webhook::{AGENT, KEEP_ALIVE, body, exchange};
use crate::http::client::{self, HttpsClient};

/// Time for which a push service keeps a notice for a browser that is not running.
const KEPT: Duration = Duration::from_secs(7 * 86_400);

const URGENCY: HeaderName = HeaderName::from_static("urgency");
const TOPIC: HeaderName = HeaderName::from_static("topic");

/// Settings of Web Push.
#[derive(Debug, Clone)]
pub struct WebSettings {
    /// Secrets from which the keys are derived, the current one first. Browsers that have subscribed
    /// with an older key still get notices.
    pub secrets: Vec<String>,
    /// Permitted push services.
    pub hosts: Vec<String>,
    /// Address at which these services reach the operator.
    pub contact: Option<String>,
    /// Timeout of a request.
    pub timeout: Duration,
}

/// Web Push is not possible.
#[derive(Debug, thiserror::Error)]
pub enum NoWebPush {
    /// No connection can be encrypted.
    #[error("no CA certificates found ({0}); install the package ca-certificates")]
    Certificates(#[from] std::io::Error),
    /// No secret yields a key.
    #[error("the secret of the tokens yields no key")]
    Key,
}

/// Push subscription that has ended, and its user.
pub type EndedSubscription = (UserId, Box<str>);

/// Sender of notices to browsers.
pub struct WebPush {
    settings: WebSettings,
    keys: Vec<VapidKey>,
    client: HttpsClient<Full<Bytes>>,
    ended: mpsc::UnboundedSender<EndedSubscription>,
}

impl WebPush {
    /// Creates the sender. The receiver gets the subscriptions that their push services do not know.
    ///
    /// # Errors
    /// [`NoWebPush`] if this machine cannot encrypt connections.
    pub fn new(
        settings: WebSettings,
    ) -> Result<(Arc<Self>, mpsc::UnboundedReceiver<EndedSubscription>), NoWebPush> {
        let keys: Option<Vec<_>> =
            settings.secrets.iter().map(|secret| VapidKey::derive(secret)).collect();
        let keys = keys.filter(|keys| !keys.is_empty()).ok_or(NoWebPush::Key)?;
        let client = client::https(KEEP_ALIVE)?;
        let (ended, receiver) = mpsc::unbounded_channel();
        Ok((Arc::new(Self { settings, keys, client, ended }), receiver))
    }

    /// Returns the public key with which browsers subscribe (`applicationServerKey`).
    #[must_use]
    pub fn key(&self) -> &str {
        self.keys.first().map_or("", |key| &key.public)
    }

    /// Checks the subscription of a browser.
    pub fn check(&self, subscription: &str) -> Result<(), BadSubscription> {
        Subscription::parse(subscription, &self.settings.hosts).map(drop)
    }

    /// Returns whether a notice is for a browser. A browser shows a notice until the user removes it,
    /// so reminders would only disturb.
    pub(super) fn takes(notice: &Notice) -> bool {
        notice.subscription.is_some() && !notice.is_reminder
    }

    /// Sends a notice and waits for the response until the timeout.
    pub(super) async fn post(&self, notice: &Notice) -> Answer {
        let mut answer = Answer::Status(403, None);
        for key in &self.keys {
            let Some(request) = self.request(notice, key) else { return answer };
            answer = exchange(&self.client, request, self.settings.timeout).await;
            // The browser may have subscribed with the next key.
            if !matches!(answer, Answer::Status(400 | 401 | 403, _)) {
                break;
            }
        }
        match (answer, &notice.subscription) {
            (Answer::Status(404 | 410, _), Some(subscription)) => {
                // Without a receiver, the node is stopping.
                let _ = self.ended.send((notice.user.clone(), subscription.clone()));
                Answer::Status(410, None)
            }
            _ => answer,
        }
    }

    /// Returns the request for a notice. `None` if the subscription cannot be used.
    pub(super) fn request(&self, notice: &Notice, key: &VapidKey) -> Option<Request<Full<Bytes>>> {
        let subscription = notice.subscription.as_deref()?;
        let Subscription { endpoint, public, auth } =
            Subscription::parse(subscription, &self.settings.hosts).ok()?;
        let authorization = self.authorization(&endpoint, key)?;
        let topic = topic(&auth, notice);
        let builder = WebPushBuilder::new(endpoint, public, auth).with_valid_duration(KEPT);
        let mut request = builder.build(body(notice)?).ok()?;
        let headers = request.headers_mut();
        headers.insert(AUTHORIZATION, authorization);
        headers.insert(USER_AGENT, HeaderValue::from_static(AGENT));
        headers.insert(TOPIC, topic.try_into().ok()?);
        let urgency = if notice.urgent { "high" } else { "normal" };
        headers.insert(URGENCY, HeaderValue::from_static(urgency));
        Some(request.map(|body| Full::new(body.into())))
    }

    fn authorization(&self, endpoint: &Uri, key: &VapidKey) -> Option<HeaderValue> {
        let contact = self.settings.contact.as_deref();
        let text = key.authorization(endpoint, contact, clock::wall())?;
        let mut value = HeaderValue::try_from(text).ok()?;
        value.set_sensitive(true);
        Some(value)
    }
}

/// Returns the topic of a notice. The push service keeps only the newest notice of a topic. Without
/// the secret of the subscription, the service cannot guess the conversation.
fn topic(auth: &[u8], notice: &Notice) -> String {
    let key = hmac::Key::new(hmac::HMAC_SHA256, auth);
    let tag = hmac::sign(&key, format!("{}\n{}", notice.user, notice.conv).as_bytes());
    URL_SAFE_NO_PAD.encode(&tag.as_ref()[..24])
}
