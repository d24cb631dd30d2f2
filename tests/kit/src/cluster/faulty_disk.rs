//! Faulty disk: flushes and reads of a node that are slow or hang, while its other threads run on.
//!
//! A [preloaded library](preload) makes the faults, so they need no special rights.

use std::fs::{self, OpenOptions};
use std::io;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use super::preload;

/// Disk of one node.
#[derive(Debug)]
pub struct FaultyDisk {
    library: PathBuf,
    delays: PathBuf,
}

impl FaultyDisk {
    /// Creates the disk without a fault. The nodes of a cluster can share `dir`.
    pub fn new(dir: &Path, node: &str) -> io::Result<Self> {
        let dir = dir.canonicalize()?;
        let library = dir.join("faulty_disk.so");
        if !library.exists() {
            preload::compile(include_str!("faulty_disk.c"), &library)?;
        }
        let delays = dir.join(format!("{node}.delays"));
        fs::write(&delays, [0; 8])?;
        Ok(Self { library, delays })
    }

    /// Lets the node that a command starts use this disk.
    pub fn attach(&self, command: &mut Command) {
        command.env("LD_PRELOAD", &self.library).env("FAULTY_DISK", &self.delays);
    }

    /// Sets the delays, also of the calls that wait. `Duration::MAX` lets calls hang.
    pub fn delay(&self, flush: Duration, read: Duration) {
        let ms = |delay: Duration| u32::try_from(delay.as_millis()).unwrap_or(u32::MAX);
        let bytes = [flush, read].map(|delay| ms(delay).to_ne_bytes()).concat();
        // The node has the file in its memory, so the file must not get shorter.
        let file = OpenOptions::new().write(true).open(&self.delays);
        file.and_then(|file| file.write_all_at(&bytes, 0)).expect("the file is writable");
    }
}
