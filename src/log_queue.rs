//! Log queue: passes the lines of a node to the thread that writes standard error.
//!
//! Owns      the waiting lines, and that thread. There is one queue for the process.
//! Promises  no line waits for the reader on its caller's thread. The newest lines are kept, and an
//!           exit waits for them for a limited time.
//! Fails by  dropping the oldest lines while the reader is too slow. A metric counts them, and a
//!           line in their place has their number.

use std::backtrace::{Backtrace, BacktraceStatus};
use std::collections::VecDeque;
use std::io::{self, Write};
use std::panic::PanicHookInfo;
use std::sync::{Arc, Condvar, Mutex, MutexGuard, OnceLock, PoisonError};
use std::thread;
use std::time::{Duration, Instant};

use actors::clock;
use tracing_subscriber::fmt::format::Writer;
use tracing_subscriber::fmt::time::{FormatTime, SystemTime};

use crate::config::LogFormat;

/// Maximum size of the waiting lines, in bytes: about 5,000 lines.
const WAITING_MAX: usize = 1 << 20;
/// Time for which an exit waits for all lines, and then again for the last ones.
const FLUSH_WITHIN: Duration = Duration::from_secs(1);
/// Size of these last lines, in bytes.
const LAST_BYTES: usize = 16 << 10;
/// Time for which a panic waits for its message. A panic can abort the process, but most only
/// restart an actor, and its thread has other work.
const PANIC_WITHIN: Duration = Duration::from_millis(200);
/// Message of the line that replaces dropped lines.
const DROPPED: &str = "log lines dropped: standard error was not read in time";

static QUEUE: OnceLock<Arc<Queue>> = OnceLock::new();

struct Stderr;

#[derive(Default)]
struct Queue {
    state: Mutex<State>,
    /// Wakes the writer.
    filled: Condvar,
    /// Wakes the threads that wait until all lines are written.
    emptied: Condvar,
}

#[derive(Default)]
struct State {
    lines: VecDeque<Vec<u8>>,
    bytes: usize,
    /// Start of the write in progress.
    writing_since: Option<Instant>,
    /// Number of dropped lines since the start.
    dropped: u64,
    /// Whether the process exits.
    is_closed: bool,
}

/// Starts the writer, and sends the messages of panics through the queue. Call once.
pub fn start(format: LogFormat) -> io::Result<()> {
    let queue = Arc::<Queue>::default();
    let writer = Arc::clone(&queue);
    thread::Builder::new().name("log".to_owned()).spawn(move || {
        let mut reported = 0;
        loop {
            writer.write_next(&mut io::stderr(), format, &mut reported);
        }
    })?;
    let queue = QUEUE.get_or_init(|| queue);
    std::panic::set_hook(Box::new(|panic| queue.report_panic(describe(panic).as_bytes())));
    Ok(())
}

/// Returns standard error, through the queue if it has started. Each write must consist of whole
/// lines.
#[must_use]
pub fn stderr() -> impl Write {
    Stderr
}

/// Waits until the lines are written, for at most two seconds. Call before the process ends.
pub fn flush() {
    if let Some(queue) = QUEUE.get() {
        queue.flush(FLUSH_WITHIN);
    }
}

/// Ends the process after [`flush`]. Later lines of other threads are dropped, so that they cannot
/// displace the reason for the exit.
pub fn exit(code: i32) -> ! {
    QUEUE.get().into_iter().for_each(|queue| queue.state().is_closed = true);
    flush();
    std::process::exit(code)
}

/// Returns the number of dropped lines since the start.
pub(crate) fn dropped() -> u64 {
    QUEUE.get().map_or(0, |queue| queue.state().dropped)
}

impl Write for Stderr {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        let Some(queue) = QUEUE.get() else { return io::stderr().write(line) };
        queue.push(line);
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Queue {
    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn push(&self, line: &[u8]) {
        let line = line.to_vec();
        let mut state = self.state();
        if state.is_closed {
            return;
        }
        state.bytes += line.len();
        state.lines.push_back(line);
        state.truncate(WAITING_MAX);
        drop(state);
        self.filled.notify_one();
    }

    /// Waits for a line, and writes it. `reported` is the number of dropped lines that the log has
    /// named.
    fn write_next(&self, to: &mut impl Write, format: LogFormat, reported: &mut u64) {
        let waiting = self.filled.wait_while(self.state(), |state| state.lines.is_empty());
        let mut state = waiting.unwrap_or_else(PoisonError::into_inner);
        let (line, dropped) = (state.pop(), state.dropped);
        state.writing_since = Some(clock::monotonic());
        drop(state);
        if dropped > *reported
            && to.write_all(notice(format, dropped - *reported).as_bytes()).is_ok()
        {
            *reported = dropped;
        }
        let written = to.write_all(&line);
        let mut state = self.state();
        state.dropped += u64::from(written.is_err());
        state.writing_since = None;
        if state.lines.is_empty() {
            self.emptied.notify_all();
        }
    }

    fn flush(&self, within: Duration) {
        self.wait_until_written(within);
        // A slow reader would not reach the last lines, which have the reason for the exit.
        self.state().truncate(LAST_BYTES);
        self.wait_until_written(within);
    }

    /// Does not wait for a reader that has already stalled or fallen behind.
    fn report_panic(&self, message: &[u8]) {
        let state = self.state();
        let (since, is_behind) = (state.writing_since, state.bytes > LAST_BYTES);
        drop(state);
        let stalled = since.map(|since| clock::monotonic().saturating_duration_since(since));
        self.push(message);
        if !is_behind {
            self.wait_until_written(PANIC_WITHIN.saturating_sub(stalled.unwrap_or_default()));
        }
    }

    fn wait_until_written(&self, within: Duration) {
        let is_busy = |state: &mut State| !state.lines.is_empty() || state.writing_since.is_some();
        drop(self.emptied.wait_timeout_while(self.state(), within, is_busy));
    }
}

impl State {
    fn pop(&mut self) -> Vec<u8> {
        let line = self.lines.pop_front().unwrap_or_default();
        self.bytes -= line.len();
        line
    }

    /// Drops the oldest lines above a size. The newest line always stays.
    fn truncate(&mut self, bytes_max: usize) {
        while self.bytes > bytes_max && self.lines.len() > 1 {
            self.pop();
            self.dropped += 1;
        }
    }
}

/// Returns the line that replaces dropped lines. An event of `tracing` would have to pass the
/// filter and the full queue.
fn notice(format: LogFormat, lines: u64) -> String {
    let (mut time, target) = (String::new(), module_path!());
    // Writing to a string cannot fail.
    let _ = SystemTime.format_time(&mut Writer::new(&mut time));
    match format {
        LogFormat::Text => format!("{time}  WARN {target}: {DROPPED} lines={lines}\n"),
        LogFormat::Json => {
            let line = serde_json::json!({
                "timestamp": time, "level": "WARN", "message": DROPPED, "lines": lines,
                "target": target,
            });
            format!("{line}\n")
        }
    }
}

/// Returns the message of a panic, with a backtrace if `RUST_BACKTRACE` asks for one.
fn describe(panic: &PanicHookInfo<'_>) -> String {
    let (thread, backtrace) = (thread::current(), Backtrace::capture());
    let name = thread.name().unwrap_or("<unnamed>");
    if backtrace.status() == BacktraceStatus::Captured {
        format!("thread '{name}' {panic}\nstack backtrace:\n{backtrace}")
    } else {
        format!("thread '{name}' {panic}\n")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns a queue whose reader has not read this number of lines of 1 KiB.
    fn unread(lines: usize) -> Queue {
        let queue = Queue::default();
        (0..lines).for_each(|number| queue.push(format!("{number:<1023}\n").as_bytes()));
        queue
    }

    fn read_all(queue: &Queue, format: LogFormat) -> Vec<String> {
        let (mut text, mut reported) = (Vec::new(), 0);
        while !queue.state().lines.is_empty() {
            queue.write_next(&mut text, format, &mut reported);
        }
        String::from_utf8(text).unwrap().lines().map(|line| line.trim().to_owned()).collect()
    }

    #[test]
    fn a_full_queue_replaces_its_oldest_lines_by_their_number() {
        let lines = read_all(&unread(1_030), LogFormat::Text);
        assert!(lines[0].ends_with(&format!("{DROPPED} lines=6")), "{}", lines[0]);
        assert!(lines[1..].iter().cloned().eq((6..1_030).map(|number| number.to_string())));
        let lines = read_all(&unread(1_030), LogFormat::Json);
        let notice: serde_json::Value = serde_json::from_str(&lines[0]).unwrap();
        assert_eq!((&notice["level"], &notice["lines"]), (&"WARN".into(), &6.into()));
    }

    #[test]
    fn a_failed_write_counts_as_a_dropped_line() {
        let (queue, mut full) = (unread(2), &mut [0_u8; 0][..]);
        queue.write_next(&mut full, LogFormat::Text, &mut 0);
        let lines = read_all(&queue, LogFormat::Text);
        assert!(lines[0].ends_with("lines=1") && lines[1] == "1", "{lines:?}");
    }

    #[test]
    fn an_exit_skips_to_the_last_lines_for_a_slow_reader() {
        let queue = unread(100);
        queue.flush(Duration::ZERO);
        let lines = read_all(&queue, LogFormat::Text);
        assert!(lines[0].ends_with("lines=84"), "{}", lines[0]);
        assert_eq!(lines.last().unwrap(), "99");
    }
}
