//! Release: the file with the new version, and the program in it.

use std::ffi::OsStr;
use std::fs::{self, File};
use std::io::Read as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};

use super::installation::{Installation, clear, copy};
use crate::cli::{Failure, Outcome, cannot};

/// Path of the program in a package and in an archive.
const PROGRAM: &str = "usr/bin/rookery";
/// First bytes of a Debian package, of a file of gzip, of a program and of a script.
const DEBIAN: &[u8] = b"!<arch>";
const GZIP: &[u8] = b"\x1f\x8b";
const EXECUTABLES: [&[u8]; 2] = [b"\x7fELF", b"#!"];

/// Unpacked release. Its folder is deleted when this is dropped.
pub(super) struct Release {
    folder: PathBuf,
    /// Debian package, if the file is one.
    package: Option<PathBuf>,
    pub(super) version: String,
}

impl Release {
    /// Copies the program of a file into a folder, and asks it for its version.
    pub(super) fn unpack(file: &Path, folder: &Path) -> Result<Self, Failure> {
        let file = &std::path::absolute(file).map_err(cannot("find", file))?;
        let wrong = |why: String| {
            Failure::configuration(format!(
                "{} is no usable version of rookery: {why}\n  to do: give the Debian package, the archive or \
                 the program for this kind of machine",
                file.display()
            ))
        };
        let mut start = Vec::new();
        File::open(file)
            .and_then(|it| it.take(8).read_to_end(&mut start))
            .map_err(|it| wrong(it.to_string()))?;
        clear(folder)?;
        fs::create_dir_all(folder).map_err(cannot("create", folder))?;
        let package = start.starts_with(DEBIAN).then(|| file.clone());
        let mut release = Self { folder: folder.to_owned(), package, version: String::new() };
        if release.package.is_some() {
            output(Command::new("dpkg-deb").arg("--extract").args([file, folder]))
                .map_err(wrong)?;
        } else if start.starts_with(GZIP) {
            let mut tar = Command::new("tar");
            tar.args(["--no-same-owner", "--strip-components=1", "-xzf"])
                .arg(file)
                .arg("-C")
                .arg(folder);
            output(&mut tar).map_err(wrong)?;
        } else if EXECUTABLES.iter().any(|magic| start.starts_with(magic)) {
            copy(file, &release.program(), 0o700)?;
        } else {
            return Err(wrong("its form is unknown".to_owned()));
        }
        release.version = version_of(&release.program()).map_err(wrong)?;
        Ok(release)
    }

    /// Returns whether a file has the bytes of the new program.
    pub(super) fn is(&self, program: &Path) -> bool {
        fs::read(program).is_ok_and(|bytes| fs::read(self.program()).is_ok_and(|own| own == bytes))
    }

    pub(super) fn refuse_downgrade(&self, running: &str) -> Outcome {
        if numbers(&self.version) >= numbers(running) {
            return Ok(());
        }
        Err(Failure::configuration(format!(
            "this file has version {}, and the node runs {running}\n  to do: to undo an upgrade, run \
             `rookery upgrade --back`",
            self.version
        )))
    }

    /// Lets the new program check a configuration.
    pub(super) fn check(&self, config: &Path) -> Outcome {
        self.run([OsStr::new("check"), config.as_os_str()], config).map_err(|why| {
            Failure::configuration(format!(
                "version {} refuses the configuration or the running node, so nothing was changed\n  {why}\n  to do: \
                 correct this as the changelog says, and repeat the command",
                self.version
            ))
        })
    }

    /// Makes the new program the installed one, atomically and durably. Restarts nothing.
    pub(super) fn install(&self, here: &Installation) -> Outcome {
        if let Some(package) = &self.package {
            output(Command::new("dpkg").args(["--force-confold", "--install"]).arg(package))
                .map_err(|why| {
                    Failure::new(format!(
                        "dpkg has failed: {why}\n  to do: correct this, and repeat the command"
                    ))
                })?;
        }
        // The service can run a copy, also beside a package.
        if self.is(&here.program) { Ok(()) } else { copy(&self.program(), &here.program, 0o755) }
    }

    /// Lets the new program bring the units up to date.
    pub(super) fn update_units(&self, here: &Installation) -> Outcome {
        self.run(["setup", "--update-units"].map(OsStr::new), &here.config).map_err(|why| {
            Failure::new(format!(
                "the units are not up to date: {why}\n  to do: `sudo rookery setup --update-units`"
            ))
        })
    }

    fn run(&self, arguments: [&OsStr; 2], config: &Path) -> Result<(), String> {
        output(Command::new(self.program()).args(arguments).env("ROOKERY_CONFIG", config)).map(drop)
    }

    fn program(&self) -> PathBuf {
        self.folder.join(PROGRAM)
    }
}

impl Drop for Release {
    fn drop(&mut self) {
        let _the_next_upgrade_deletes_it = clear(&self.folder);
    }
}

/// Lets the running program check a configuration, which may have been edited for the new one.
pub(super) fn check_way_back(program: &Path, config: &Path) -> Outcome {
    let Some(why) = config_refusal(program, config) else { return Ok(()) };
    Err(Failure::configuration(format!(
        "the running version refuses the configuration, so no way would lead back\n  {why}\n  to do: make \
         this edit after the upgrade, or see \"By hand\" in docs/operate/upgrade.md"
    )))
}

/// Returns the errors that a program finds in a configuration, if it refuses the file.
pub(super) fn config_refusal(program: &Path, config: &Path) -> Option<String> {
    let mut check = Command::new(program);
    match check.arg("check").arg(config).stdin(Stdio::null()).output() {
        // Code 1 means that the running node does not answer, which is a reason to go back.
        Ok(ended) if matches!(ended.status.code(), Some(0 | 1)) => None,
        Ok(ended) => Some(errors_of(&ended)),
        Err(error) => Some(format!("{}: {error}", program.display())),
    }
}

/// Asks a program for its version.
pub(super) fn version_of(program: &Path) -> Result<String, String> {
    let answer = output(Command::new(program).arg("--version"));
    let answer = answer.map_err(|why| format!("its program does not run here: {why}"))?;
    let version = answer.trim().strip_prefix("rookery ").filter(|it| !numbers(it).is_empty());
    version.map(str::to_owned).ok_or_else(|| "it is another program".to_owned())
}

/// Returns the numbers at the start of a version such as `0.10.2-rc1`.
fn numbers(version: &str) -> Vec<u64> {
    version.split(['.', '-', '+']).take(3).map_while(|part| part.parse().ok()).collect()
}

/// Runs a program. Returns its output, or its errors.
fn output(command: &mut Command) -> Result<String, String> {
    let name =
        Path::new(command.get_program()).file_name().unwrap_or_default().display().to_string();
    let ended =
        command.stdin(Stdio::null()).output().map_err(|error| format!("{name}: {error}"))?;
    if ended.status.success() {
        return Ok(String::from_utf8_lossy(&ended.stdout).into_owned());
    }
    Err(errors_of(&ended))
}

fn errors_of(ended: &Output) -> String {
    let errors = String::from_utf8_lossy(&ended.stderr).trim().replace('\n', "\n  ");
    if errors.is_empty() { ended.status.to_string() } else { errors }
}

#[cfg(test)]
mod tests {
    use super::numbers;

    #[test]
    fn versions_are_compared_by_their_numbers() {
        assert!(numbers("0.10.0") > numbers("0.9.3") && numbers("1.0.0-rc1") == numbers("1.0.0"));
    }
}
