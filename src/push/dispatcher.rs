//! Dispatcher: the task that queues notices by service, and sends their requests.

use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::time::{Duration, Instant};

use actors::clock;
use actors::shard::leader::Notice;
use futures_util::FutureExt;
use metrics::Gauge;
use rand::Rng;
use tokio::sync::mpsc::{self, Receiver};
use tokio::task::JoinSet;

use super::rules::{Class, Decision, NextStep, Queue, Reply};
use super::web::{FORBIDDEN, RING_LIFE};
use super::{Notifier, WebPush, webhook};

/// Capacity of each channel from the workers to the dispatcher. Further notices are dropped.
const UNDER_WAY_MAX: usize = 10_000;
/// Longest time between two updates of the gauges, while a queue has notices.
const GAUGES_EVERY: Duration = Duration::from_secs(1);

/// Push services of one dispatcher.
pub(super) enum Target {
    Operator(Box<webhook::Service>),
    /// One service for each permitted host.
    Browsers(Arc<WebPush>),
}

struct Dispatcher {
    target: Arc<Target>,
    started: Instant,
    /// Queue of each service, with the gauge for the age of its oldest notice.
    queues: Vec<(Queue, Gauge)>,
    waiting: Gauge,
    requests: JoinSet<Answer>,
}

struct Answer {
    /// Index of the queue.
    service: usize,
    ticket: u64,
    reply: Reply,
}

/// Starts a dispatcher on the current runtime. It runs until the returned function is dropped.
pub(super) fn start(target: Target) -> Notifier {
    let target = Arc::new(target);
    // Calls have their own channel, because a flood of messages can fill the other one.
    let (calls, new_calls) = mpsc::channel(UNDER_WAY_MAX);
    let (messages, new_messages) = mpsc::channel(UNDER_WAY_MAX);
    tokio::spawn(Dispatcher::new(Arc::clone(&target)).run(new_calls, new_messages));
    Arc::new(move |notice| {
        let channel = if Class::of(&notice) == Class::Call { &calls } else { &messages };
        if channel.try_send(notice).is_err() {
            target.count("dropped");
        }
    })
}

impl Dispatcher {
    fn new(target: Arc<Target>) -> Self {
        let oldest = |name: &str| {
            let service = name.to_owned();
            metrics::gauge!("rookery_push_oldest_seconds", "service" => service)
        };
        let (queues, waiting) = match &*target {
            Target::Operator(service) => {
                let queue = Queue::with_slow_start(service.timeout);
                (vec![(queue, oldest("push.url"))], metrics::gauge!("rookery_push_waiting"))
            }
            Target::Browsers(web) => {
                let queue = |host: &String| (Queue::with_ring_life(RING_LIFE), oldest(host));
                let queues = web.hosts().iter().map(queue).collect();
                (queues, metrics::gauge!("rookery_web_push_waiting"))
            }
        };
        Self { target, started: clock::monotonic(), queues, waiting, requests: JoinSet::new() }
    }

    async fn run(mut self, mut calls: Receiver<Notice>, mut messages: Receiver<Notice>) {
        let (mut new_calls, mut new_messages) = (Vec::new(), Vec::new());
        loop {
            let waits = (0..self.queues.len()).filter_map(|service| self.send_due(service));
            let wait = waits.min().into_iter().chain(self.update_gauges()).min();
            tokio::select! {
                count = calls.recv_many(&mut new_calls, UNDER_WAY_MAX) => if count == 0 { return },
                _ = messages.recv_many(&mut new_messages, UNDER_WAY_MAX) => {}
                Some(Ok(answer)) = self.requests.join_next() => self.answered(&answer),
                () = tokio::time::sleep(wait.unwrap_or_default()), if wait.is_some() => {}
            }
            for notice in new_calls.drain(..).chain(new_messages.drain(..)) {
                self.take(notice);
            }
        }
    }

    fn take(&mut self, notice: Notice) {
        let Some(service) = self.target.service_of(&notice) else {
            return self.target.report(&notice, Decision::Refuse(FORBIDDEN));
        };
        let now = self.now();
        if let Some(why) = self.queues[service].0.take(notice, now) {
            self.target.count(why);
        }
    }

    /// Starts all requests that a queue permits. Returns the time until its next step.
    fn send_due(&mut self, service: usize) -> Option<Duration> {
        let now = self.now();
        loop {
            match self.queues[service].0.next(now) {
                NextStep::Send { ticket, notice, left } => {
                    let target = Arc::clone(&self.target);
                    self.requests.spawn(async move {
                        // A panic must not keep the slot.
                        let post = AssertUnwindSafe(target.post(service, &notice, left));
                        let reply = post.catch_unwind().await.unwrap_or(Reply::Nothing);
                        Answer { service, ticket, reply }
                    });
                }
                NextStep::GiveUp(notice) => self.target.report(&notice, Decision::GiveUp),
                NextStep::Wait(wait) => return wait,
            }
        }
    }

    fn answered(&mut self, &Answer { service, ticket, reply }: &Answer) {
        let (now, chance) = (self.now(), rand::rng().random());
        if let Some((notice, then)) = self.queues[service].0.answered(ticket, reply, now, chance) {
            self.target.report(&notice, then);
        }
    }

    /// Returns the time until the next update, if a notice is ageing.
    fn update_gauges(&self) -> Option<Duration> {
        self.waiting.set(self.queues.iter().map(|(queue, _)| queue.waiting()).sum::<u32>());
        let (now, mut next) = (self.now(), None);
        for (queue, gauge) in &self.queues {
            let age = queue.oldest(now);
            gauge.set(age.unwrap_or_default().as_secs_f64());
            next = next.or(age.map(|_| GAUGES_EVERY));
        }
        next
    }

    fn now(&self) -> Duration {
        clock::monotonic().saturating_duration_since(self.started)
    }
}

impl Target {
    /// Returns the index of the service for a notice. `None` if its host is not permitted.
    fn service_of(&self, notice: &Notice) -> Option<usize> {
        match self {
            Self::Operator(_) => Some(0),
            Self::Browsers(web) => web.service_of(notice),
        }
    }

    async fn post(&self, service: usize, notice: &Notice, left: Duration) -> Reply {
        match self {
            Self::Operator(operator) => operator.post(notice).await,
            Self::Browsers(web) => web.post(service, notice, left).await,
        }
    }

    /// Counts a decision, and logs the loss of a notice.
    fn report(&self, notice: &Notice, then: Decision) {
        let (user, device) = (&notice.user, &notice.device);
        match then {
            Decision::Refuse(status) => {
                tracing::warn!(status, %user, %device, "push service refused a notice: notice dropped");
            }
            Decision::GiveUp if notice.signal.is_some() => {
                tracing::info!(%user, %device, "ring has ended: notice dropped");
            }
            Decision::GiveUp => {
                tracing::warn!(%user, %device, "push service unavailable for too long: notice dropped");
            }
            Decision::Forget => {
                tracing::debug!(%user, %device, "push service does not know the device: notice dropped");
            }
            Decision::Done | Decision::Again(_) | Decision::Replaced => {}
        }
        self.count(then.label());
    }

    fn count(&self, result: &'static str) {
        let name = match self {
            Self::Operator(_) => "rookery_push_total",
            Self::Browsers(_) => "rookery_web_push_total",
        };
        metrics::counter!(name, "result" => result).increment(1);
    }
}
