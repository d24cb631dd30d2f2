//! Lockstep: runs processes one at a time, on a clock that stands still during their turns.
//!
//! A turn lasts until all threads of the process wait. So each batch has the same work in each run,
//! however slow Valgrind or the machine is. `preload.c` is the part inside the processes.

use std::fs::{self, File};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::pin::pin;
use std::process::Command;
use std::time::Duration;

use actors::clock;
use anyhow::Context;
use rustix::process::{Pid, Signal, kill_process};
use testkit::cluster::preload;
use testkit::cluster::process::suspend;

/// Time that passes between two turns of a process. It sets the sizes of the batches.
const STEP: Duration = Duration::from_millis(25);
/// Real time between two looks at the threads of a process. It grows during a long turn.
const LOOK_EVERY: Duration = Duration::from_micros(100);
const LOOK_EVERY_MAX: Duration = Duration::from_millis(4);
/// Longest real time of a turn.
const TURN_MAX: Duration = Duration::from_mins(3);

/// Processes with a common clock.
pub(super) struct Lockstep {
    preload: PathBuf,
    clock_path: PathBuf,
    clock: File,
    now: Duration,
    /// Whether Callgrind counts, from the next turn on.
    pub(super) is_counting: bool,
    processes: Vec<Pid>,
}

impl Lockstep {
    /// Compiles the preloaded library, and creates the clock. Both are files in `dir`.
    pub(super) fn new(dir: &Path) -> anyhow::Result<Self> {
        let (preload, clock_path) = (dir.join("preload.so"), dir.join("clock"));
        preload::compile(include_str!("preload.c"), &preload)
            .context("cannot compile preload.c: install `cc`, and Valgrind with its headers")?;
        // Periodic timers follow the wall clock, so each run begins at a whole minute.
        let now = Duration::from_mins(clock::wall().0 / 60_000);
        let (clock, processes) = (File::create(&clock_path)?, Vec::new());
        let lockstep = Self { preload, clock_path, clock, now, is_counting: false, processes };
        lockstep.write_clock()?;
        Ok(lockstep)
    }

    /// Returns a command whose process has the clock.
    pub(super) fn command(&self, program: impl AsRef<Path>) -> Command {
        let mut command = Command::new(program.as_ref());
        command.env("LD_PRELOAD", &self.preload).env("LOCKSTEP_CLOCK", &self.clock_path);
        command
    }

    /// Adds a process of `command`. Its turn comes after those of all earlier ones.
    pub(super) fn add(&mut self, pid: u32) -> anyhow::Result<()> {
        let process = Pid::from_raw(pid.cast_signed()).context("no process")?;
        finish_turn(process)?;
        self.processes.push(process);
        Ok(())
    }

    /// Lets a time pass on the clock.
    pub(super) async fn run_for(&mut self, time: Duration) -> anyhow::Result<()> {
        let until = self.now + time;
        while self.now < until {
            self.step().await?;
        }
        Ok(())
    }

    /// Lets time pass until `work` ends.
    pub(super) async fn run_until<T>(
        &mut self,
        work: impl Future<Output = anyhow::Result<T>>,
    ) -> anyhow::Result<T> {
        let mut work = pin!(work);
        loop {
            tokio::select! {
                biased;
                result = &mut work => return result,
                stepped = self.step() => stepped?,
            }
        }
    }

    async fn step(&mut self) -> anyhow::Result<()> {
        self.now += STEP;
        self.write_clock()?;
        for process in &self.processes {
            // The owner of an ended process reports that.
            if kill_process(*process, Signal::CONT).is_ok() {
                finish_turn(*process)?;
            }
        }
        tokio::task::yield_now().await;
        Ok(())
    }

    /// Writes `struct clock` of `preload.c`.
    fn write_clock(&self) -> anyhow::Result<()> {
        let fields = [u64::try_from(self.now.as_nanos())?, self.is_counting.into()];
        Ok(self.clock.write_all_at(fields.map(u64::to_ne_bytes).as_flattened(), 0)?)
    }
}

/// Waits until no thread of a process has run between two looks, and suspends the process.
#[expect(clippy::disallowed_methods, reason = "the timers of Tokio are too coarse")]
fn finish_turn(process: Pid) -> anyhow::Result<()> {
    let (began, mut before, mut pause) = (clock::monotonic(), None, LOOK_EVERY);
    while began.elapsed() < TURN_MAX {
        let now = switches_if_waiting(process);
        if now.is_some() && now == before {
            suspend(process);
            return Ok(());
        }
        std::thread::sleep(if now.is_some() { LOOK_EVERY } else { pause });
        (before, pause) = (now, (pause + pause / 4).min(LOOK_EVERY_MAX));
    }
    anyhow::bail!(
        "a process has run for {TURN_MAX:?} on a standing clock: one of its threads spins"
    )
}

/// Returns the context switches of all threads, unless one of them runs or waits for the disk.
fn switches_if_waiting(process: Pid) -> Option<u64> {
    let threads = fs::read_dir(format!("/proc/{}/task", process.as_raw_pid()));
    let switches = threads.into_iter().flatten().flatten().map(|thread| {
        let status = fs::read_to_string(thread.path().join("status")).ok()?;
        let field = |name| status.lines().find_map(|line| line.strip_prefix(name)).map(str::trim);
        let waits = field("State:")?.starts_with(['S', 'Z']);
        field("voluntary_ctxt_switches:")?.parse::<u64>().ok().filter(|_| waits)
    });
    switches.sum()
}
