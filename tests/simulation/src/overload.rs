//! Overload: commits of a settled cluster take seconds, and each message must still be confirmed.

use super::defects::Defect;
use super::excuses::Excuse;
use super::oracle::SentMessage;
use super::world::{SECOND, World};

/// Time for which the clients write, in microseconds.
const WRITTEN_FOR: u64 = 4 * SECOND;
/// Slowdown factor of the clients meanwhile.
const PACE: u64 = 5;
/// Time limit for all check marks, in microseconds.
const CONFIRMED_WITHIN: u64 = 300 * SECOND;

impl World {
    /// Overloads the cluster until the next `heal`. Panics if a message gets no reply meanwhile, or
    /// if retries write much to the logs.
    pub(crate) fn overload(&mut self) {
        let (known, appended) = (self.env.oracle.sendings.len(), self.env.oracle.committed.len());
        let began = self.env.now;
        self.impair(Defect::Overload);
        (self.is_quiet, self.env.pace) = (false, PACE);
        self.until(self.env.now + WRITTEN_FOR, |_| false);
        self.is_quiet = true;
        let is_answered = |message: &SentMessage| message.accepted.is_some() || message.refused;
        let is_done = self.until(self.env.now + CONFIRMED_WITHIN, |world| {
            world.env.oracle.sendings.values().all(is_answered)
        });
        let oracle = &mut self.env.oracle;
        let (messages, writes) = (oracle.sendings.len() - known, oracle.committed.len() - appended);
        assert!(is_done, "check marks are missing after {writes} writes of {messages} messages");
        // Only the log can refuse for good, so each attempt of a refused message may be written.
        let refused = oracle.sendings.values().filter(|it| it.at >= began && it.refused);
        let excused: u64 = refused.map(|message| message.writes.saturating_sub(1)).sum();
        oracle.excuses.record(Excuse::RefusedWrite, excused);
        let writes = writes as u64 - excused;
        assert!(2 * writes <= 3 * messages as u64, "{writes} writes of {messages} messages");
        self.env.counts.confirmed_late += messages as u64;
    }
}
