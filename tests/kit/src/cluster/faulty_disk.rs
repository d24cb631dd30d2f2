//! Faulty disk: flushes and reads of a node that are slow, hang or fail, while its other threads
//! run on.
//!
//! A [preloaded library](preload) makes the faults, so they need no special rights.

use std::fs::{self, File, OpenOptions};
use std::io;
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Mutex;
use std::time::Duration;

use super::preload;

const SECTOR_BYTES: usize = 4_096;
/// Offset of the bad sector in `struct faults`, and the size of that struct.
const SECTOR_AT: u64 = 8;
const FAULTS_BYTES: usize = 32;
/// Time after which a debug build calls a read error lasting, in milliseconds.
const LASTS_MS: &str = "1500";

/// Disk of one node.
#[derive(Debug)]
pub struct FaultyDisk {
    library: PathBuf,
    faults: PathBuf,
    /// File with the bad sector. While it is open, no new file gets its inode.
    spoiled: Mutex<Option<File>>,
}

impl FaultyDisk {
    /// Creates the disk without a fault. The nodes of a cluster can share `dir`.
    pub fn new(dir: &Path, node: &str) -> io::Result<Self> {
        let dir = dir.canonicalize()?;
        let library = dir.join("faulty_disk.so");
        if !library.exists() {
            preload::compile(include_str!("faulty_disk.c"), &library)?;
        }
        let faults = dir.join(format!("{node}.faults"));
        fs::write(&faults, [0; FAULTS_BYTES])?;
        Ok(Self { library, faults, spoiled: Mutex::default() })
    }

    /// Lets the node that a command starts use this disk.
    pub fn attach(&self, command: &mut Command) {
        command.env("LD_PRELOAD", &self.library).env("FAULTY_DISK", &self.faults);
        command.env("ROOKERY_READ_ERROR_MS", LASTS_MS);
    }

    /// Sets the delays, also of the calls that wait. `Duration::MAX` lets calls hang.
    pub fn delay(&self, flush: Duration, read: Duration) {
        let ms = |delay: Duration| u32::try_from(delay.as_millis()).unwrap_or(u32::MAX);
        self.write(0, &[flush, read].map(|delay| ms(delay).to_ne_bytes()).concat());
    }

    /// Lets each read of the sector with this byte fail with EIO, even after a rename of its file.
    pub fn spoil(&self, path: &Path, at: usize) {
        let file = File::open(path).expect("the file exists");
        let found = file.metadata().expect("the file is open");
        let sector = [(at - at % SECTOR_BYTES) as u64, found.dev(), found.ino()];
        self.write(SECTOR_AT, &sector.map(u64::to_ne_bytes).concat());
        *self.spoiled.lock().unwrap() = Some(file);
    }

    /// Makes the bad sector readable again.
    pub fn end_read_errors(&self) {
        self.write(SECTOR_AT, &[0; FAULTS_BYTES][SECTOR_AT as usize..]);
        *self.spoiled.lock().unwrap() = None;
    }

    fn write(&self, at: u64, bytes: &[u8]) {
        // The node has the file in its memory, so the file must not get shorter.
        let file = OpenOptions::new().write(true).open(&self.faults);
        file.and_then(|file| file.write_all_at(bytes, at)).expect("the file is writable");
    }
}
