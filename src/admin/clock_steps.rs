//! Clock steps: notices that the clock of a single node has gone back, and says so in a hint.
//!
//! A single node has no other clock to compare with, so it accepts the step.

use std::path::Path;
use std::time::{Duration, UNIX_EPOCH};

use actors::clock;
use actors::ids::Timestamp;
use tokio::time::sleep;

use super::Hints;

/// Time between two looks at the clock.
const EVERY: Duration = Duration::from_secs(10);
/// Smallest reported step. A time service corrects smaller errors all the time.
const STEP_MIN: Duration = Duration::from_secs(300);
/// Time for which a step is reported.
const REPORTED_FOR: Duration = Duration::from_hours(24);

/// Latest time that the clock has shown.
pub(crate) struct ClockSteps(Timestamp);

impl ClockSteps {
    /// Begins with the last write to the journal. Call this before the node opens its data.
    pub(crate) fn of(data: &Path) -> Self {
        let files = std::fs::read_dir(data.join("journal")).into_iter().flatten().flatten();
        let written = files.filter_map(|file| file.metadata().ok()?.modified().ok()).max();
        let since_epoch = written.and_then(|at| at.duration_since(UNIX_EPOCH).ok());
        Self(Timestamp(0).after(since_epoch.unwrap_or_default()))
    }

    /// Keeps the hint up to date. Never returns.
    pub(crate) async fn watch(mut self, hints: Hints) {
        let mut reported_until = clock::monotonic();
        loop {
            let step = self.0.since(clock::wall());
            self.0 = clock::wall();
            if step >= STEP_MIN {
                let text = format!("the clock of this machine has gone back by {}", span(step));
                let action = "check its time service with `timedatectl`; new messages get the \
                              time of this clock";
                tracing::warn!(seconds = step.as_secs(), "clock has gone back");
                hints.set("clock", Some((text, action)));
                reported_until = clock::monotonic() + REPORTED_FOR;
            } else if clock::monotonic() > reported_until {
                hints.set("clock", None);
            }
            sleep(EVERY).await;
        }
    }
}

fn span(step: Duration) -> String {
    match (step.as_secs() + 30) / 60 {
        minutes @ ..120 => format!("{minutes} min"),
        minutes @ ..2_880 => format!("{} hours", (minutes + 30) / 60),
        minutes => format!("{} days", (minutes + 720) / 1_440),
    }
}
