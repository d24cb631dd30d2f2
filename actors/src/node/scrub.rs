//! Scrub: reads every stored value about once a week. The store records the damage that it meets.
//!
//! ```text
//! scrub         sealed `Progress`; missing until the first pass
//! ```

use std::path::{Path, PathBuf};
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::codec;
use crate::damage::{Report, Requests};
use crate::ids::{ShardId, Timestamp};
use crate::store::{self, Checkpoints, StoreError};

const FILE: &str = "scrub";
const VERSION: u8 = 1;

/// Time between the starts of two passes.
const PASS_EVERY: Duration = Duration::from_secs(7 * 86_400);
/// Time after the start of a node in which no pass begins, because the node is busy catching up.
const WARM_UP: Duration = Duration::from_secs(600);
/// Environment variable with which a benchmark skips that time.
const AT_START: &str = "ROOKERY_SCRUB_AT_START";
/// Size of one step, in bytes. At three steps a second, a week covers 250 GB.
const STEP_BYTES: usize = 128 * 1024;
/// Time between two writes of the position.
const SAVE_EVERY: Duration = Duration::from_secs(60);

/// Scrub of one node.
pub(super) struct Scrub {
    dir: PathBuf,
    checkpoints: Checkpoints,
    shards: u16,
    warm_up: Duration,
    progress: Progress,
    /// Time of the last write, since the start of the node. `None` if the next step must write.
    saved_at: Option<Duration>,
}

#[derive(Debug, Default, Serialize, Deserialize)]
struct Progress {
    requests: Requests,
    pass: Option<Pass>,
    begun_at: Option<Timestamp>,
    finished_at: Option<Timestamp>,
}

#[derive(Debug, Default, Serialize, Deserialize)]
struct Pass {
    shard: ShardId,
    /// Last key that was read.
    after: Option<Vec<u8>>,
    /// Whether an operator waits for the result.
    is_urgent: bool,
}

impl Scrub {
    /// Continues at the position in a data directory.
    pub(super) fn open(
        dir: &Path,
        checkpoints: Checkpoints,
        shards: u16,
    ) -> Result<Self, StoreError> {
        let progress = store::read_or_default(&dir.join(FILE), VERSION)?;
        let warm_up = if std::env::var_os(AT_START).is_some() { Duration::ZERO } else { WARM_UP };
        Ok(Self { dir: dir.to_owned(), checkpoints, shards, warm_up, progress, saved_at: None })
    }

    /// Begins a pass if one is requested or due. Returns whether a pass is running.
    pub(super) fn plan(&mut self, requests: Requests, wall: Timestamp, running: Duration) -> bool {
        let progress = &mut self.progress;
        let is_urgent = requests.verify > progress.requests.verify;
        // A time in the future comes from a clock that was ahead.
        let is_due = progress.begun_at.is_none_or(|at| wall.distance(at) >= PASS_EVERY);
        if is_urgent {
            progress.requests = requests;
        }
        if is_urgent || is_due && running >= self.warm_up && progress.pass.is_none() {
            progress.pass = Some(Pass { is_urgent, ..Pass::default() });
            (progress.begun_at, self.saved_at) = (Some(wall), None);
        }
        progress.pass.is_some()
    }

    /// Reads the next values. Blocks. Returns whether the next step must follow at once.
    pub(super) fn step(&mut self, wall: Timestamp, running: Duration) -> Result<bool, StoreError> {
        let Some(pass) = &mut self.progress.pass else { return Ok(false) };
        pass.after = self.checkpoints.verify(pass.shard, pass.after.as_deref(), STEP_BYTES)?;
        pass.shard.0 += u16::from(pass.after.is_none());
        let is_urgent = pass.is_urgent;
        if pass.shard.0 >= self.shards {
            tracing::info!("scrub complete");
            (self.progress.pass, self.progress.finished_at) = (None, Some(wall));
            self.saved_at = None;
        }
        if self.saved_at.is_none_or(|at| running >= at + SAVE_EVERY) {
            self.saved_at = Some(running);
            store::replace(&self.dir, FILE, &codec::seal(VERSION, &self.progress))?;
        }
        Ok(is_urgent)
    }

    /// Returns the newest requests that this node has taken up.
    pub(super) const fn requests(&self) -> Requests {
        self.progress.requests
    }

    /// Returns the shard that the scrub is reading.
    pub(super) fn shard(&self) -> Option<ShardId> {
        self.progress.pass.as_ref().map(|pass| pass.shard)
    }

    /// Adds the progress to a report.
    pub(super) fn describe(&self, report: Report) -> Report {
        let Progress { requests, finished_at: scrubbed_at, .. } = self.progress;
        Report { requests, scrubbing: self.shard(), scrubbed_at, ..report }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pass_resumes_after_a_restart_and_recurs_weekly_or_on_request() {
        let (dir, none, wall) = (tempfile::tempdir().unwrap(), Requests::default(), Timestamp(1));
        let checkpoints = Checkpoints::empty(dir.path());
        let open = || Scrub::open(dir.path(), checkpoints.clone(), 2).unwrap();
        let mut scrub = open();
        assert!(!scrub.plan(none, wall, Duration::ZERO) && scrub.plan(none, wall, WARM_UP));
        assert!(!scrub.step(wall, WARM_UP).unwrap(), "the weekly pass is paced");
        assert_eq!(open().shard(), Some(ShardId(1)));
        open().step(wall, Duration::ZERO).unwrap();
        assert!(!open().plan(none, wall.after(PASS_EVERY / 2), WARM_UP));
        assert!(open().plan(none, wall.after(PASS_EVERY), WARM_UP));
        let (mut scrub, asked) = (open(), Requests { verify: 1, retry: 0 });
        assert!(scrub.plan(asked, wall, Duration::ZERO));
        assert!((0..2).all(|_| scrub.step(wall, Duration::ZERO).unwrap()));
        assert!(!open().plan(asked, wall, WARM_UP), "a request counts once");
    }
}
