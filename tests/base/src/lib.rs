//! Test base: the part of the test kit that needs no server, so that each package can use it.

#![allow(clippy::expect_used, reason = "a failed test panics")]
#![allow(missing_docs, reason = "no published API: comments add only what a name leaves open")]

pub mod ports;
pub mod rng;

use std::io::Write;
use std::time::Duration;

/// Timeout of every wait whose time is not the promise of the test. Long enough for a busy machine.
pub const PATIENCE: Duration = Duration::from_secs(60);

/// Returns the number of cases for a slow property test: `all` if `ROOKERY_ALL_CASES` is set, as in
/// `.ci/run`, and otherwise a tenth.
#[must_use]
pub fn cases(all: u32) -> u32 {
    if std::env::var_os("ROOKERY_ALL_CASES").is_some() { all } else { all.div_ceil(10) }
}

/// Reports that the running test checks nothing on this machine. `.ci/run` fails unless the test is
/// in `.ci/skips`.
pub fn skip(reason: &str) {
    let thread = std::thread::current();
    let line = format!("\nSKIPPED {}: {reason}\n", thread.name().unwrap_or("unnamed test"));
    // `eprintln` would be hidden, because the test passes.
    std::io::stderr().write_all(line.as_bytes()).expect("standard error is open");
}
