//! Device of the power-cut tests: a file system on a loop device, and a process that writes to it.
//!
//! For a power cut, the test stops the process and copies the file behind the device. The copy
//! contains only data that had reached the device. The tests need root and loop devices. Without
//! them, they print the reason and pass.

use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::RwLockReadGuard;
use std::sync::mpsc::{Receiver, channel};

/// Variable with the directory for the child process.
pub(crate) const DIR: &str = "ROOKERY_POWER_CUT_DIR";
/// Variable with the task of the child process.
pub(crate) const MODE: &str = "ROOKERY_POWER_CUT_MODE";

/// Runs one test of this program in a child process.
pub(crate) fn child(test: &str, dir: &Path, mode: &str) -> Child {
    Command::new(std::env::current_exe().unwrap())
        .args(["--exact", test, "--nocapture", "--test-threads=1"])
        .env(DIR, dir)
        .env(MODE, mode)
        .stdout(Stdio::piped())
        .spawn()
        .unwrap()
}

/// Returns the lines that a child process prints.
pub(crate) fn lines(child: &mut Child) -> Receiver<String> {
    let (sender, receiver) = channel();
    let output = BufReader::new(child.stdout.take().unwrap());
    std::thread::spawn(move || {
        for line in output.lines().map_while(Result::ok) {
            let _ = sender.send(line);
        }
    });
    receiver
}

fn wait_stopped(child: u32) {
    let stat = format!("/proc/{child}/stat");
    let began = actors::clock::monotonic();
    while !std::fs::read_to_string(&stat).unwrap().contains(") T ") {
        assert!(began.elapsed() < testbase::PATIENCE, "the child process did not stop");
        std::thread::yield_now();
    }
}

/// File system in a file. Dropping it unmounts the file system.
pub(crate) struct Device {
    image: PathBuf,
    /// Directory of the file system.
    pub(crate) mount: PathBuf,
    folder: tempfile::TempDir,
    _processes: RwLockReadGuard<'static, ()>,
}

impl Device {
    /// Creates and mounts the file system. If that fails, prints the reason and returns `None`.
    pub(crate) fn new() -> Option<Self> {
        let (folder, processes) = (tempfile::tempdir().unwrap(), crate::process_lock::shared());
        let (image, mount) = (folder.path().join("disk.img"), folder.path().join("mount"));
        std::fs::create_dir(&mount).unwrap();
        std::fs::File::create(&image).unwrap().set_len(256 << 20).unwrap();
        if !run("mkfs.ext4", &["-q", "-F", &text(&image)]) {
            testbase::skip("mkfs.ext4 failed or is not installed");
            return None;
        }
        // The commit interval is long, so that ext4 does not commit by itself during the test.
        if !run("mount", &["-o", "loop,commit=300", &text(&image), &text(&mount)]) {
            testbase::skip("cannot mount a file; run as root, with loop devices");
            return None;
        }
        Some(Self { image, mount, folder, _processes: processes })
    }

    /// Stops the child process, and mounts only the data that had reached the device.
    pub(crate) fn cut(self, mut child: Child) -> Self {
        assert!(run("kill", &["-STOP", &child.id().to_string()]));
        wait_stopped(child.id());
        let copy = self.folder.path().join("copy.img");
        assert!(run("cp", &["--sparse=always", &text(&self.image), &text(&copy)]));
        child.kill().unwrap();
        child.wait().unwrap();
        self.unmount();
        assert!(run("mount", &["-o", "loop", &text(&copy), &text(&self.mount)]));
        self
    }

    /// Unmounts the file system. Retries, because a killed process can keep it busy for a moment.
    fn unmount(&self) -> bool {
        (0..200).any(|_| run("umount", &[&text(&self.mount)]))
    }
}

impl Drop for Device {
    fn drop(&mut self) {
        if !self.unmount() {
            run("umount", &["-l", &text(&self.mount)]);
        }
    }
}

fn run(program: &str, arguments: &[&str]) -> bool {
    let output = Command::new(program).args(arguments).output();
    output.is_ok_and(|output| output.status.success())
}

fn text(path: &Path) -> String {
    path.to_string_lossy().into_owned()
}
