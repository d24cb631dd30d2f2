//! Push notifications: reports devices with unacknowledged messages to push services.
//!
//! Owns      the queues of notices, in memory only: one for the operator's service, and one for each
//!           permitted push service of browsers (`web`).
//! Promises  each notice is sent until the service accepts or refuses it, or it expires. A service
//!           delays no other one. Calls go first, and no class or sender starves. The numbers of
//!           waiting notices, parallel requests and sockets are limited.
//! Never     blocks a worker, sends message contents, or follows a redirect.
//! Fails by  losing its queues: the next shard leader repeats the notices of the last hour, with the
//!           same `id`.
//!
//! The shard leader of a user decides which devices need a notice (`actors::shard::leader`). The
//! operator's service gets plain `http`: a proxy on this machine can forward the requests by `https`.

mod dispatcher;
mod mentions;
mod pool;
mod resolver;
mod rules;
mod signature;
mod subscription;
#[cfg(test)]
mod tests;
mod vapid;
mod web;
mod webhook;

use std::sync::Arc;
use std::time::Duration;

use actors::clock;
use actors::shard::leader::{Notice, Services};

use dispatcher::Target;

pub(crate) use mentions::mentions;
pub use subscription::BadSubscription;
pub use web::{EndedSubscription, NoWebPush, TestResult, WebPush, WebSettings};
pub use webhook::BadAddress;

/// Address, secret and timeout of the operator's push service.
#[derive(Debug, Clone)]
pub struct Settings {
    /// Address, `http://…`.
    pub url: String,
    /// Secret that signs the requests.
    pub secret: String,
    /// Timeout of a request.
    pub timeout: Duration,
}

/// Accepts notices without blocking.
pub type Notifier = Arc<dyn Fn(Notice) + Send + Sync>;

/// Starts a task on the current runtime that sends notices to the operator's push service, until the
/// returned function is dropped.
///
/// # Errors
/// [`BadAddress`] if the URL is invalid.
pub fn start(settings: &Settings) -> Result<Notifier, BadAddress> {
    let send = dispatcher::start(Target::Operator(Box::new(webhook::Service::new(settings)?)));
    Ok(Arc::new(move |notice| {
        if matches!(notice.services, Services::Both | Services::Operator) {
            send(notice);
        }
    }))
}

/// Starts a task on the current runtime that sends notices to browsers, until the returned function
/// is dropped.
#[must_use]
pub(crate) fn start_web(service: Arc<WebPush>) -> Notifier {
    let send = dispatcher::start(Target::Browsers(service));
    Arc::new(move |notice| {
        if WebPush::takes(&notice, clock::wall()) {
            send(notice);
        }
    })
}
