//! Build script: bundles the web chat, and writes the table of the embedded files.

#![allow(clippy::print_stdout, reason = "cargo reads the instructions from there")]

mod bundle;
#[allow(unreachable_pub, reason = "the library exports this module")]
mod file_list;

use std::env;
use std::path::PathBuf;
use std::process::ExitCode;

fn main() -> ExitCode {
    let given = |name| env::var_os(name).filter(|value| !value.is_empty());
    let directory = |name| PathBuf::from(given(name).expect("cargo sets this variable"));
    let build = bundle::Build {
        web: directory("CARGO_MANIFEST_DIR"),
        out: directory("OUT_DIR"),
        path: given("PATH").unwrap_or_default(),
        bundle: given(bundle::BUNDLE_VARIABLE).map(PathBuf::from),
        requires_chat: given(bundle::REQUIRE_VARIABLE).is_some_and(|value| value != "0"),
    };
    match build.run() {
        Ok(instructions) => {
            for instruction in instructions {
                println!("cargo::{instruction}");
            }
            ExitCode::SUCCESS
        }
        Err(error) => {
            eprintln!("{error}");
            ExitCode::FAILURE
        }
    }
}
