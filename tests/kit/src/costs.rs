//! Costs: the processor time of each test with nodes, for the list at the end of `.ci/run`.
//!
//! A test counts its own thread and its nodes, but not the shared cluster. At its end, it appends a
//! line with the seconds and its name to the file in `ROOKERY_COSTS`.

use std::cell::Cell;
use std::fs::{self, OpenOptions};
use std::io::{self, Write};
use std::{env, thread};

/// Unit of the times in `/proc`.
const TICKS_PER_SECOND: f64 = 100.0;

/// Costs of the test on one thread. Dropping them writes the line.
struct Costs {
    test: String,
    node_seconds: Cell<f64>,
}

thread_local! {
    static COSTS: Costs = Costs {
        test: thread::current().name().unwrap_or("unnamed test").to_owned(),
        node_seconds: Cell::new(0.0),
    };
}

/// Returns the processor time of a process so far, in seconds.
pub fn processor_seconds(pid: u32) -> io::Result<f64> {
    seconds_in(&format!("/proc/{pid}/stat"))
}

/// Adds the time of an ended node to the test on this thread.
pub(crate) fn add_node(seconds: f64) {
    COSTS.with(|costs| costs.node_seconds.update(|sum| sum + seconds));
}

fn seconds_in(file: &str) -> io::Result<f64> {
    let stat = fs::read_to_string(file)?;
    // The name is in brackets and can contain any text. User and system time are fields 12 and 13
    // after it.
    let behind = stat.rsplit_once(')').map_or("", |(_, behind)| behind);
    let times = behind.split_whitespace().skip(11).take(2);
    Ok(times.filter_map(|time| time.parse::<f64>().ok()).sum::<f64>() / TICKS_PER_SECOND)
}

impl Drop for Costs {
    fn drop(&mut self) {
        let Some(path) = env::var_os("ROOKERY_COSTS") else {
            return;
        };
        let own = seconds_in("/proc/thread-self/stat").unwrap_or_default();
        let line = format!("{:.1} {}\n", own + self.node_seconds.get(), self.test);
        let file = OpenOptions::new().append(true).open(path);
        // A missing figure must not fail the test.
        let _not_written = file.and_then(|mut file| file.write_all(line.as_bytes()));
    }
}
