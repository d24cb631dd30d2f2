//! Tick meter: measures how late the ticks of a shard worker are.

use std::time::Duration;

use super::rules::Tick;

/// Share of the time, as a divisor, from which a worker that has the processor counts as busy.
const BUSY_SHARE: u32 = 4;

/// Time of the last tick, and the processor time of the worker's thread until then.
#[derive(Debug, Default)]
pub(crate) struct TickMeter(Option<(Duration, Duration)>);

impl TickMeter {
    /// Records a tick that should come `every` after the last one. Returns `None` for the first.
    pub(crate) fn tick(&mut self, now: Duration, used: Duration, every: Duration) -> Option<Tick> {
        let (then, used_then) = self.0.replace((now, used))?;
        let gap = now.saturating_sub(then);
        let was_busy = used.saturating_sub(used_then) * BUSY_SHARE >= gap;
        Some(Tick { lateness: gap.saturating_sub(every), was_busy })
    }
}
