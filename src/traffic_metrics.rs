//! Traffic metrics: metrics of the messages that clients send and receive.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use crate::protocol::codes::Code;

/// Number of accepted messages, and the sum of their times in microseconds.
static ACCEPTED: [AtomicU64; 2] = [AtomicU64::new(0), AtomicU64::new(0)];

thread_local! {
    /// Each use of a macro of `metrics` would search for its name, and allocate.
    static HANDLES: Handles = Handles {
        accepted: metrics::counter!("rookery_messages_accepted_total"),
        delivered: metrics::counter!("rookery_messages_delivered_total"),
        send_seconds: metrics::histogram!("rookery_send_seconds"),
    };
}

/// Metrics that each message changes.
struct Handles {
    accepted: metrics::Counter,
    delivered: metrics::Counter,
    send_seconds: metrics::Histogram,
}

/// Counts a message of a client as accepted, or as refused with this code. `took` is the time from
/// its arrival to its answer.
pub(crate) fn answered(refused: Option<Code>, took: Duration) {
    if let Some(code) = refused {
        metrics::counter!("rookery_messages_refused_total", "code" => code.as_str()).increment(1);
        return;
    }
    HANDLES.with(|it| {
        it.accepted.increment(1);
        it.send_seconds.record(took.as_secs_f64());
    });
    let micros = u64::try_from(took.as_micros()).unwrap_or(u64::MAX);
    for (total, more) in ACCEPTED.iter().zip([1, micros]) {
        total.fetch_add(more, Ordering::Relaxed);
    }
}

/// Counts a request that was refused because of this limit.
pub(crate) fn limit_reached(limit: &'static str) {
    metrics::counter!("rookery_limit_refusals_total", "limit" => limit).increment(1);
}

/// Returns the number of accepted messages since the start, and the sum of their times.
pub(crate) fn accepted() -> (u64, Duration) {
    let [count, micros] = ACCEPTED.each_ref().map(|total| total.load(Ordering::Relaxed));
    (count, Duration::from_micros(micros))
}

/// Counts messages of other users that were written to the socket of a client.
pub(crate) fn delivered(messages: usize) {
    if messages > 0 {
        HANDLES.with(|it| it.delivered.increment(messages as u64));
    }
}
