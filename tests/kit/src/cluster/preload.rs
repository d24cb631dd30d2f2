//! Preloaded libraries: C code that replaces functions of the C library in an unchanged program.
//!
//! Needs Linux, and the C compiler that the build uses, too.

use std::path::Path;
use std::process::{Command, Stdio};
use std::{fs, io};

/// Compiles a library. Its source stays beside it.
pub fn compile(source: &str, library: &Path) -> io::Result<()> {
    let source_file = library.with_extension("c");
    fs::write(&source_file, source)?;
    let mut compiler = Command::new("cc");
    compiler.args(["-O2", "-shared", "-fPIC", "-fno-builtin", "-o"]).args([library, &source_file]);
    let built = compiler.output()?;
    if !built.status.success() {
        return Err(io::Error::other(String::from_utf8_lossy(&built.stderr)));
    }
    Ok(())
}

/// Fails for a statically linked program, which ignores preloaded libraries.
pub fn check(program: &Path) -> Result<(), String> {
    // With this variable, the dynamic loader lists the libraries instead of running the program.
    let mut command = Command::new(program);
    command.arg("--version").env("LD_TRACE_LOADED_OBJECTS", "1").stdin(Stdio::null());
    let name = program.display();
    let listed = command.output().map_err(|error| format!("cannot run {name}: {error}"))?;
    if String::from_utf8_lossy(&listed.stdout).contains("libc.so") {
        return Ok(());
    }
    Err(format!(
        "{name} does not load glibc, and so ignores preloaded libraries: name a dynamically \
         linked program, such as that of the Debian package"
    ))
}

#[cfg(all(test, target_os = "linux", target_env = "gnu"))]
mod tests {
    use super::*;

    #[test]
    fn only_a_dynamically_linked_program_takes_a_library() {
        let dir = tempfile::tempdir().unwrap();
        let source = dir.path().join("program.c");
        fs::write(&source, "int main(void) { return 0; }").unwrap();
        let checked = |name: &str, flags: &[&str]| {
            let program = dir.path().join(name);
            let built = Command::new("cc").args(flags).arg("-o").args([&program, &source]).status();
            built.unwrap().success().then(|| check(&program))
        };
        assert_eq!(checked("dynamic", &[]), Some(Ok(())));
        // Some systems have no static C library.
        if let Some(result) = checked("static", &["-static"]) {
            assert!(result.unwrap_err().contains("ignores preloaded libraries"));
        }
    }
}
