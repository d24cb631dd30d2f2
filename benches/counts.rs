//! Instruction counts: measures each step of a message in instructions, independent of other load.
//!
//! ```text
//! cargo bench -p rookery-microbenches --bench counts
//! ```
//!
//! Callgrind counts this program twice for each step, with different numbers of repetitions. The
//! difference is the cost of the step. Needs `valgrind`.

#![allow(clippy::expect_used, clippy::print_stdout, reason = "a benchmark")]

mod pieces;

use std::process::{Command, ExitCode};

/// Same allocator as in a node.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// Repetitions in the shorter run, which also fill caches and buffers.
const LESS: u64 = 512;
const MORE: u64 = 1_536;

fn main() -> ExitCode {
    let mut arguments = std::env::args().skip(1).filter(|argument| argument != "--bench");
    let (name, times) = (arguments.next(), arguments.next());
    match (name, times.and_then(|times| times.parse().ok())) {
        (Some(name), Some(times)) => repeat(&name, times),
        (name, _) => count(name.as_deref().unwrap_or_default()),
    }
}

/// Repeats one step. Callgrind runs the program in this mode.
fn repeat(name: &str, times: u64) -> ExitCode {
    let found = pieces::all().into_iter().find(|piece| piece.name == name);
    let Some(mut piece) = found else {
        eprintln!("unknown step `{name}`");
        return ExitCode::FAILURE;
    };
    (0..times).for_each(|_| (piece.run)());
    ExitCode::SUCCESS
}

/// Counts all steps whose names contain `words`.
fn count(words: &str) -> ExitCode {
    println!("| step | instructions per message |\n|---|---:|");
    for piece in pieces::all().iter().filter(|piece| piece.name.contains(words)) {
        match (instructions(piece.name, LESS), instructions(piece.name, MORE)) {
            (Ok(less), Ok(more)) => {
                let each = more.saturating_sub(less) / (MORE - LESS) / piece.messages;
                println!("| {} | {each} |", piece.name);
            }
            (Err(why), _) | (_, Err(why)) => {
                eprintln!("{}: {why}", piece.name);
                return ExitCode::FAILURE;
            }
        }
    }
    ExitCode::SUCCESS
}

fn instructions(name: &str, times: u64) -> Result<u64, String> {
    let this = std::env::current_exe().map_err(|error| error.to_string())?;
    let mut valgrind = Command::new("valgrind");
    valgrind.args(["--tool=callgrind", "--callgrind-out-file=/dev/null"]);
    valgrind.arg(this).args([name, &times.to_string()]);
    let output = valgrind
        .output()
        .map_err(|error| format!("cannot run valgrind: {error}; install it first"))?;
    let told = String::from_utf8_lossy(&output.stderr);
    let collected = told.lines().find_map(|line| line.split_once("Collected :"));
    let collected = collected.and_then(|(_, count)| count.trim().parse().ok());
    collected.filter(|_| output.status.success()).ok_or_else(|| told.into_owned())
}
