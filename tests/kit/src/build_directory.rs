//! Build directory: the other programs that cargo has built with the profile of this one.

use std::path::PathBuf;
use std::process::Command;
use std::{env, io};

/// Returns the directory of the running program's profile, such as `target/release`.
pub fn path() -> io::Result<PathBuf> {
    let mut path = env::current_exe()?;
    path.pop();
    // Test programs are one level deeper.
    if path.ends_with("deps") {
        path.pop();
    }
    Ok(path)
}

/// Builds a program of the kind `--bin` or `--example`, and returns its path. Unless cargo has started
/// the caller, the program must exist already.
pub fn build(kind: &str, name: &str) -> io::Result<PathBuf> {
    if let Some(cargo) = env::var_os("CARGO") {
        let mut build = Command::new(cargo);
        build.current_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/../.."));
        build.args(["build", "--locked", kind, name]);
        build.args((!cfg!(debug_assertions)).then_some("--release"));
        if !build.status()?.success() {
            return Err(io::Error::other(format!("cannot build {name}")));
        }
    }
    let program = path()?.join(if kind == "--example" { "examples" } else { "" }).join(name);
    if program.exists() {
        return Ok(program);
    }
    let path = program.display();
    Err(io::Error::other(format!("{path} is missing: build it, or set its path with --{name}")))
}
