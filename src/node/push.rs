//! Push: starts the senders of push notifications, and removes the subscriptions that browsers
//! have ended.

use std::sync::Arc;
use std::time::Duration;

use actors::packet::EndSubscription;
use actors::router::Router;
use actors::shard::leader::Notice;
use actors::shard::worker;
use tokio::runtime::{Builder, Handle, Runtime};
use tokio::sync::mpsc::UnboundedReceiver;
use tokio::sync::oneshot;

use super::{NodeError, other};
use crate::config::Config;
use crate::push::{self, EndedSubscription, Notifier, WebPush, WebSettings};

/// Time to remove a subscription. The next notification reports it again.
const REMOVED_WITHIN: Duration = Duration::from_secs(10);
/// Maximum number of ended subscriptions that wait for their removal. Older ones are skipped.
const ENDED_MAX: usize = 10_000;
/// Nice value of the thread `push` (`setpriority`). On a busy core, it gets a third of the time of a
/// shard worker, which is enough for calls.
const NICE: i32 = 5;

/// Senders of push notifications.
pub(super) struct Senders {
    /// Sends the notifications of the shard leaders. `None` if the configuration disables them.
    pub(super) push: Option<worker::Push>,
    /// Sender to browsers.
    pub(super) web: Option<Arc<WebPush>>,
    ended: Option<UnboundedReceiver<EndedSubscription>>,
    /// Stops the thread `push` when dropped.
    _stop: oneshot::Sender<()>,
}

impl Senders {
    /// Starts the senders that the configuration enables.
    pub(super) fn start(config: &Config) -> Result<Self, NodeError> {
        let (stop, stopped) = oneshot::channel();
        if config.push.url.is_none() && !config.notifies_browsers() {
            return Ok(Self { push: None, web: None, ended: None, _stop: stop });
        }
        let thread = start_thread(stopped)?;
        let _entered = thread.enter();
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
        let push = tell.map(|tell| worker::Push {
            after: config.push.after(),
            is_prompt: config.pushes_promptly(),
            mention_reader: Some(push::mentions),
            tell,
            refused,
        });
        Ok(Self { push, web, ended, _stop: stop })
    }

    /// Removes the subscriptions that their push services do not know. Never returns while the
    /// senders work.
    pub(super) async fn remove_ended(
        ended: Option<UnboundedReceiver<EndedSubscription>>,
        router: Router,
    ) {
        let Some(mut ended) = ended else { return };
        while let Some((user, subscription)) = ended.recv().await {
            if ended.len() > ENDED_MAX {
                continue;
            }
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

/// Starts the thread that encrypts and sends all notifications, so that they delay neither Raft nor
/// the heartbeats of the main thread.
fn start_thread(stopped: oneshot::Receiver<()>) -> Result<Handle, NodeError> {
    let failed = |resource: &str, error| {
        other(format!("no thread for push notifications: {error}; raise the limit of {resource}"))
    };
    let (hand_over, handed_over) = std::sync::mpsc::channel::<Runtime>();
    // The thread starts first, because this one must not drop a runtime.
    let spawned = std::thread::Builder::new().name("push".into()).spawn(move || {
        let Ok(runtime) = handed_over.recv() else { return };
        // Other systems would lower the priority of the whole process.
        if cfg!(target_os = "linux") {
            // Without the lower priority, the senders still work.
            let _ = rustix::process::nice(NICE);
        }
        let _dropped = runtime.block_on(stopped);
        runtime.shutdown_background();
    });
    spawned.map_err(|error| failed("threads", error))?;
    let runtime = Builder::new_current_thread().thread_name("push-dns").enable_all().build();
    let runtime = runtime.map_err(|error| failed("open files", error))?;
    let handle = runtime.handle().clone();
    hand_over.send(runtime).map_err(other)?;
    Ok(handle)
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
