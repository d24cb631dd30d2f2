//! Progress line: shows how far a long step of a command is, on standard error.

use std::io::IsTerminal;
use std::time::Duration;

use actors::clock;

/// Time between two lines in a log, such as the journal of a nightly job.
const LOG_EVERY: Duration = Duration::from_secs(60);
/// Maximum number of updates of one line on a terminal.
const UPDATES_MAX: u64 = 1_000;

/// Returns a function that shows `step: 3 of 8 unit`.
pub(crate) fn line(step: &str, unit: &'static str) -> impl FnMut(u64, u64) + use<> {
    let (step, is_terminal) = (step.to_owned(), std::io::stderr().is_terminal());
    let mut logged = clock::monotonic();
    move |done, of| {
        if is_terminal && (done == of || done.is_multiple_of(of.div_ceil(UPDATES_MAX))) {
            eprint!("\r{step}: {done} of {of} {unit}{}", if done == of { "\n" } else { "" });
        } else if !is_terminal && clock::monotonic() >= logged + LOG_EVERY {
            logged = clock::monotonic();
            eprintln!("{step}: {done} of {of} {unit}");
        }
    }
}
