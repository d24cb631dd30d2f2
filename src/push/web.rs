//! Web Push (RFC 8030, 8291): sends encrypted notices to the push services of browsers.

#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use actors::clock;
use actors::ids::{Conversation, Timestamp, UserId};
use actors::shard::leader::{Notice, Services};
use aws_lc_rs::hmac;
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use bytes::Bytes;
use http_body_util::Full;
use hyper::header::{AUTHORIZATION, HeaderName, HeaderValue, USER_AGENT};
use hyper::{Request, Uri};
use hyper_rustls::HttpsConnector;
use hyper_util::client::legacy::connect::HttpConnector;
use tokio::sync::mpsc;
use web_push_native::WebPushBuilder;

use super::pool::Pool;
use super::resolver::Resolver;
use super::rules::{IN_FLIGHT_MAX, Reply};
use super::subscription::{BadSubscription, Subscription};
use super::vapid::VapidKey;
use super::webhook::{AGENT, body};
use crate::http::client;

/// Time for which a push service keeps a notice for a browser that is not running.
const KEPT: Duration = Duration::from_secs(7 * 86_400);
/// The same for a call: the time that a caller waits.
pub(super) const RING_LIFE: Duration = Duration::from_secs(45);
/// Status and result for a subscription to which no request can be sent.
pub(super) const FORBIDDEN: u16 = 403;
const UNUSABLE: Reply = Reply::Status(FORBIDDEN, None);

const URGENCY: HeaderName = HeaderName::from_static("urgency");
const TOPIC: HeaderName = HeaderName::from_static("topic");

/// Push services that do not throttle pushes with a topic. Google passes 20 such pushes to a device,
/// and then one in three minutes.
const TAKE_TOPICS: [&str; 2] = ["updates.push.services.mozilla.com", APPLE];
/// Push service of Safari. An iPhone sounds for each push, even for one without news.
const APPLE: &str = "web.push.apple.com";

type Connector = HttpsConnector<HttpConnector<Resolver>>;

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

/// Answer of a browser's push service to a test notification.
#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Serialize, utoipa::ToSchema)]
#[serde(rename_all = "snake_case")]
#[schema(as = PushTestResult)]
pub enum TestResult {
    /// The service passes the notification on.
    Accepted,
    /// The service does not know the subscription.
    Ended,
    /// The service has answered with another error.
    Refused,
    /// The service has not answered.
    Unreachable,
}

/// Message to one browser.
struct Push<'a> {
    user: &'a UserId,
    subscription: &'a str,
    /// Conversation of a message, whose newest push can replace the waiting ones.
    replaces: Option<&'a Conversation>,
    /// Whether the browser announces all unread conversations at each push.
    causes_look: bool,
    kept: Duration,
    body: Vec<u8>,
}

impl<'a> Push<'a> {
    /// `left` is the time until the notice expires. The push service must not keep a ring longer.
    fn of(notice: &'a Notice, left: Duration) -> Option<Self> {
        let (replaces, kept) = match notice.signal {
            Some(_) => (None, left),
            None => (Some(&notice.conv), KEPT),
        };
        let subscription = notice.subscription.as_deref()?;
        let (user, causes_look) = (&notice.user, notice.services == Services::LookingBrowser);
        Some(Self { user, subscription, replaces, causes_look, kept, body: body(notice)? })
    }
}

/// Sender of notices to browsers.
pub struct WebPush {
    settings: WebSettings,
    keys: Vec<VapidKey>,
    connector: Connector,
    /// Connections to each of the hosts in `settings`.
    pools: Vec<Pool<Connector>>,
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
        let mut seen = BTreeSet::new();
        let hosts = settings.hosts.iter().filter(|host| seen.insert(*host)).cloned().collect();
        let settings = WebSettings { hosts, ..settings };
        let connector = client::with_tls(Resolver::connector())?;
        let pool = |_| Pool::new(connector.clone(), IN_FLIGHT_MAX);
        let pools = settings.hosts.iter().map(pool).collect();
        let (ended, receiver) = mpsc::unbounded_channel();
        Ok((Arc::new(Self { settings, keys, connector, pools, ended }), receiver))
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

    /// Returns the permitted push services, without duplicates.
    pub(super) fn hosts(&self) -> &[String] {
        &self.settings.hosts
    }

    /// Returns the index in `hosts` of the push service for a notice.
    pub(super) fn service_of(&self, notice: &Notice) -> Option<usize> {
        Subscription::host_of(notice.subscription.as_deref()?, self.hosts())
    }

    /// Returns whether a notice is for a browser. Browsers punish a push that shows nothing, so they
    /// get none for muted or read conversations. The call of a muted person still rings.
    pub(super) fn takes(notice: &Notice, now: Timestamp) -> bool {
        let is_muted = now < notice.muted_until;
        let is_shown = match notice.signal {
            Some(_) => !is_muted || matches!(notice.conv, Conversation::User(_)),
            None => !is_muted && notice.unread > 0,
        };
        is_shown && notice.subscription.is_some() && notice.services != Services::Operator
    }

    /// Sends a test notification once.
    pub async fn test(
        &self,
        user: &UserId,
        subscription: &str,
    ) -> Result<TestResult, BadSubscription> {
        self.check(subscription)?;
        let body = serde_json::json!({"user": user.as_str(), "kind": "test"}).to_string().into();
        let push =
            Push { user, subscription, replaces: None, causes_look: false, kept: RING_LIFE, body };
        // A test has no slot in a queue, so it must not take a connection of one.
        let pool = Pool::new(self.connector.clone(), 1);
        Ok(match self.send(&pool, &push).await {
            Reply::Status(200..=299, _) => TestResult::Accepted,
            Reply::Status(410, _) => TestResult::Ended,
            Reply::Status(..) => TestResult::Refused,
            Reply::Nothing => TestResult::Unreachable,
        })
    }

    /// Sends a notice that expires in `left`, and waits for the response until the timeout.
    pub(super) async fn post(&self, service: usize, notice: &Notice, left: Duration) -> Reply {
        let Some(push) = Push::of(notice, left) else { return UNUSABLE };
        self.send(&self.pools[service], &push).await
    }

    async fn send(&self, pool: &Pool<Connector>, push: &Push<'_>) -> Reply {
        let mut answer = UNUSABLE;
        for key in &self.keys {
            let Some(request) = self.request(push, key) else { return answer };
            answer = pool.exchange(request, self.settings.timeout).await;
            // The browser may have subscribed with the next key.
            if !matches!(answer, Reply::Status(400 | 401 | 403, _)) {
                break;
            }
        }
        if let Reply::Status(404 | 410, _) = answer {
            // Without a receiver, the node is stopping.
            let _ = self.ended.send((push.user.clone(), push.subscription.into()));
            return Reply::Status(410, None);
        }
        answer
    }

    /// Returns the request for a push. `None` if the subscription cannot be used.
    fn request(&self, push: &Push<'_>, key: &VapidKey) -> Option<Request<Full<Bytes>>> {
        let Subscription { endpoint, public, auth } =
            Subscription::parse(push.subscription, &self.settings.hosts).ok()?;
        let authorization = self.authorization(&endpoint, key)?;
        let topic = topic(&endpoint, &auth, push);
        // The header has whole seconds, and a push with 0 would not be kept at all.
        let kept =
            Duration::from_secs(push.kept.as_secs() + u64::from(push.kept.subsec_nanos() > 0));
        let builder = WebPushBuilder::new(endpoint, public, auth).with_valid_duration(kept);
        let mut request = builder.build(push.body.clone()).ok()?;
        let headers = request.headers_mut();
        headers.insert(AUTHORIZATION, authorization);
        headers.insert(USER_AGENT, HeaderValue::from_static(AGENT));
        headers.extend(topic.map(|topic| (TOPIC, topic)));
        // A dozing phone gets pushes of a lower urgency many minutes late.
        headers.insert(URGENCY, HeaderValue::from_static("high"));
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

/// Returns the topic of a push, if it gets one. The push service keeps only the newest push of a
/// topic. Without the secret of the subscription, the service cannot guess the conversation.
fn topic(endpoint: &Uri, auth: &[u8], push: &Push<'_>) -> Option<HeaderValue> {
    let host = endpoint.host()?;
    let conv =
        push.replaces.filter(|_| TAKE_TOPICS.iter().any(|it| it.eq_ignore_ascii_case(host)))?;
    let key = hmac::Key::new(hmac::HMAC_SHA256, auth);
    let subject = match push.causes_look && APPLE.eq_ignore_ascii_case(host) {
        true => push.user.to_string(),
        false => format!("{}\n{conv}", push.user),
    };
    let tag = hmac::sign(&key, subject.as_bytes());
    URL_SAFE_NO_PAD.encode(&tag.as_ref()[..24]).try_into().ok()
}
