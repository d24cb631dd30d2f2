//! Push notifications: reports devices with unacknowledged messages to push services.
//!
//! Owns      the queues of notices, in memory only: one for the operator's service, and one for the
//!           push services of browsers (`web`).
//! Promises  each notice is sent until the service accepts or refuses it, or an hour has passed;
//!           the numbers of waiting notices and of parallel requests are limited.
//! Never     blocks a worker, sends message contents, or follows a redirect.
//! Fails by  losing its queues: the next shard leader repeats the notices of the last hour, with the
//!           same `id`.
//!
//! The shard leader of a user decides which devices need a notice (`actors::shard::leader`). The
//! operator's service gets plain `http`: a proxy on this machine can forward the requests by `https`.

mod rules;
mod signature;
mod subscription;
#[cfg(test)]
mod tests;
mod vapid;
mod web;
mod webhook;

use std::sync::Arc;
use std::time::{Duration, Instant};

use actors::clock;
use actors::shard::leader::{Notice, Services};
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use rand::Rng;
use tokio::sync::mpsc;

use rules::{Decision, NextStep, Queue, Reply};

pub use subscription::BadSubscription;
pub use web::{EndedSubscription, NoWebPush, TestResult, WebPush, WebSettings};
pub use webhook::BadAddress;

/// Capacity of the channel from the workers to a queue. Further notices are dropped.
const UNDER_WAY_MAX: usize = 4_096;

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

/// Receiver of notices.
enum Service {
    Operator(Box<webhook::Service>),
    Browsers(Arc<WebPush>),
}

impl Service {
    async fn post(&self, notice: &Notice) -> Reply {
        match self {
            Self::Operator(service) => service.post(notice).await,
            Self::Browsers(service) => service.post(notice).await,
        }
    }

    fn count(&self, result: &'static str) {
        let name = match self {
            Self::Operator(_) => "rookery_push_total",
            Self::Browsers(_) => "rookery_web_push_total",
        };
        metrics::counter!(name, "result" => result).increment(1);
    }

    fn show_waiting(&self, waiting: u32) {
        let name = match self {
            Self::Operator(_) => "rookery_push_waiting",
            Self::Browsers(_) => "rookery_web_push_waiting",
        };
        metrics::gauge!(name).set(f64::from(waiting));
    }
}

/// Starts a task on the current runtime that sends notices to the operator's push service, until the
/// returned function is dropped.
///
/// # Errors
/// [`BadAddress`] if the URL is invalid.
pub fn start(settings: &Settings) -> Result<Notifier, BadAddress> {
    let service = Service::Operator(Box::new(webhook::Service::new(settings)?));
    let send = run(service, Queue::default());
    Ok(Arc::new(move |notice| {
        if notice.services != Services::Browser {
            send(notice);
        }
    }))
}

/// Starts a task on the current runtime that sends notices to browsers, until the returned function
/// is dropped.
#[must_use]
pub fn start_web(service: Arc<WebPush>) -> Notifier {
    let send = run(Service::Browsers(service), Queue::with_ring_life(web::RING_LIFE));
    Arc::new(move |notice| {
        if WebPush::takes(&notice, clock::wall()) {
            send(notice);
        }
    })
}

fn run(service: Service, queue: Queue) -> Notifier {
    let service = Arc::new(service);
    let (notifier, notices) = mpsc::channel(UNDER_WAY_MAX);
    tokio::spawn(tell(Arc::clone(&service), queue, notices));
    Arc::new(move |notice| {
        if notifier.try_send(notice).is_err() {
            service.count("dropped");
        }
    })
}

/// Sends notices until the channel is closed.
async fn tell(service: Arc<Service>, mut queue: Queue, mut notices: mpsc::Receiver<Notice>) {
    let started = clock::monotonic();
    let mut in_flight = FuturesUnordered::new();
    loop {
        let wait = loop {
            match queue.next(since(started)) {
                NextStep::Send(ticket, notice) => {
                    let service = Arc::clone(&service);
                    in_flight.push(async move { (ticket, service.post(&notice).await) });
                }
                NextStep::Wait(wait) => break wait,
            }
        };
        service.show_waiting(queue.waiting());
        tokio::select! {
            notice = notices.recv() => match notice {
                Some(notice) => {
                    queue.take(notice, since(started)).into_iter().for_each(|why| service.count(why));
                }
                None => return,
            },
            Some((ticket, answer)) = in_flight.next() => {
                let then = answered(&mut queue, ticket, answer, since(started));
                then.into_iter().for_each(|then| service.count(then.label()));
            }
            () = tokio::time::sleep(wait.unwrap_or_default()), if wait.is_some() => {}
        }
    }
}

fn since(started: Instant) -> Duration {
    clock::monotonic().saturating_duration_since(started)
}

fn answered(queue: &mut Queue, ticket: u64, answer: Reply, now: Duration) -> Option<Decision> {
    let (notice, then) = queue.answered(ticket, answer, now, rand::rng().random())?;
    match then {
        Decision::Refuse(status) => {
            tracing::warn!(status, user = %notice.user, device = %notice.device, "push service refused a notice: notice dropped");
        }
        Decision::GiveUp => {
            tracing::warn!(user = %notice.user, device = %notice.device, "push service unavailable for too long: notice dropped");
        }
        Decision::Forget => {
            tracing::debug!(user = %notice.user, device = %notice.device, "push service does not know the device: notice dropped");
        }
        Decision::Done | Decision::Again(_) | Decision::Replaced => {}
    }
    Some(then)
}
