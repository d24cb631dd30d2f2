//! Disks: full disks, slow disks and copies of the data directories of nodes.

use std::fs;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process};
use tokio::time::{Instant, sleep};

/// Copies a directory with its whole content.
pub fn copy_directory(from: &Path, to: &Path) -> std::io::Result<()> {
    fs::create_dir_all(to)?;
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        let target = to.join(entry.file_name());
        if entry.file_type()?.is_dir() {
            copy_directory(&entry.path(), &target)?;
        } else {
            fs::copy(entry.path(), target)?;
        }
    }
    Ok(())
}

/// Small in-memory file system. Mounting needs root rights.
pub struct SmallDisk {
    dir: PathBuf,
}

impl SmallDisk {
    /// Mounts an empty file system at a directory, or returns `None` without the rights to do so.
    pub fn mount(dir: &Path, mib: u64) -> Option<Self> {
        fs::create_dir_all(dir).ok()?;
        let mut mount = Command::new("mount");
        mount.args(["-t", "tmpfs", "-o", &format!("size={mib}m"), "tmpfs"]).arg(dir);
        let mounted = mount.output().is_ok_and(|output| output.status.success());
        mounted.then(|| Self { dir: dir.to_owned() })
    }

    /// Fills the disk, except for this number of bytes.
    pub async fn fill(&self, free: u64) -> std::io::Result<()> {
        let ballast = self.ballast();
        let filled = tokio::task::spawn_blocking(move || fill(&ballast, free)).await;
        filled.expect("the task does not panic")
    }

    /// Takes all but this number of bytes. Unlike with `fill`, the disk is never completely full.
    pub fn leave(&self, free: u64) -> std::io::Result<()> {
        leave(&self.ballast(), free)
    }

    /// Leaves this number of bytes during `work`. Taking and freeing the space can last seconds, so
    /// other threads do it, while the clients and the proxy of the test run on.
    pub async fn leave_during<T>(
        &self,
        free: u64,
        work: impl Future<Output = T>,
    ) -> std::io::Result<T> {
        let (taken, freed) = (self.ballast(), self.ballast());
        tokio::task::spawn_blocking(move || leave(&taken, free)).await??;
        let result = work.await;
        tokio::task::spawn_blocking(move || fs::remove_file(freed)).await??;
        Ok(result)
    }

    /// Returns the default of `storage.free_min_mib` for this disk, in bytes.
    pub fn reserve(&self) -> u64 {
        let size = rookery::config::disk_size(&self.dir).expect("the disk is mounted");
        (size / 4).min(512 << 20)
    }

    /// Makes all space available again.
    pub fn free(&self) -> std::io::Result<()> {
        fs::remove_file(self.ballast())
    }

    fn ballast(&self) -> PathBuf {
        self.dir.join("ballast")
    }
}

fn leave(ballast: &Path, free: u64) -> std::io::Result<()> {
    let ballast = fs::File::create(ballast)?;
    let disk = rustix::fs::fstatvfs(&ballast)?;
    let surplus = (disk.f_bavail * disk.f_frsize).saturating_sub(free);
    Ok(rustix::fs::fallocate(ballast, rustix::fs::FallocateFlags::empty(), 0, surplus)?)
}

fn fill(ballast: &Path, free: u64) -> std::io::Result<()> {
    let (mut file, whole) = (fs::File::create(ballast)?, vec![0; 1 << 20]);
    while file.write_all(&whole).is_ok() {}
    while file.write_all(&whole[..512]).is_ok() {}
    let size = file.metadata()?.len();
    file.set_len(size.saturating_sub(free))
}

impl Drop for SmallDisk {
    fn drop(&mut self) {
        let _left_to_the_system = Command::new("umount").arg("-l").arg(&self.dir).output();
    }
}

/// Limits the disk access of processes during `work`, in bytes per second for each process.
///
/// A process that has read and written more is suspended for a moment. So its other threads stand
/// still, too, which a slow disk would not cause.
pub async fn slowed<T>(
    processes: &[Pid],
    bytes_per_second: u64,
    work: impl Future<Output = T>,
) -> T {
    let began = Instant::now();
    let before: Vec<u64> = processes.iter().map(|process| accessed(*process)).collect();
    let slow = async {
        loop {
            let allowed = (began.elapsed().as_secs_f64() * bytes_per_second as f64) as u64;
            for (process, before) in processes.iter().zip(&before) {
                let is_ahead = accessed(*process).saturating_sub(*before) > allowed;
                suspend(*process, is_ahead);
            }
            sleep(Duration::from_millis(10)).await;
        }
    };
    let done = tokio::select! {
        done = work => done,
        never = slow => never,
    };
    processes.iter().for_each(|process| suspend(*process, false));
    done
}

pub(super) fn suspend(process: Pid, suspended: bool) {
    let signal = if suspended { Signal::STOP } else { Signal::CONT };
    let _already_ended = kill_process(process, signal);
}

/// Returns the number of bytes that a process has read from and written to files.
fn accessed(process: Pid) -> u64 {
    let text = fs::read_to_string(format!("/proc/{process}/io")).unwrap_or_default();
    let counters = text.lines().filter_map(|line| line.split_once(": "));
    let bytes = counters.filter(|(name, _)| matches!(*name, "rchar" | "wchar"));
    bytes.filter_map(|(_, count)| count.parse::<u64>().ok()).sum()
}
