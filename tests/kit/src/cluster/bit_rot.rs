//! Bit rot: flipped bits, zeroed blocks and truncated files in a data directory.

use std::fs::{self, File};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

use testbase::rng::SimRng;

const BLOCK: usize = 4_096;

/// Kind of damage to a file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Rot {
    FlippedBit,
    ZeroedBlock,
    Truncation,
}

impl Rot {
    /// Damages a [random place](random_place), and returns it.
    pub fn strike(self, below: &Path, part: &str, seed: u64) -> Option<(PathBuf, usize)> {
        let (path, at) = random_place(below, part, seed)?;
        self.apply(&path, &fs::read(&path).unwrap(), at);
        Some((path, at))
    }

    fn apply(self, path: &Path, bytes: &[u8], at: usize) {
        let file = File::options().write(true).open(path).unwrap();
        let start = at - at % BLOCK;
        let done = match self {
            Self::FlippedBit => file.write_all_at(&[bytes[at] ^ (1 << (at % 8))], at as u64),
            Self::ZeroedBlock => {
                file.write_all_at(&[0; BLOCK][..BLOCK.min(bytes.len() - start)], start as u64)
            }
            Self::Truncation => file.set_len(at as u64),
        };
        done.unwrap();
    }
}

/// Returns a random file below a directory, and a random offset in it that has data. Considers only
/// paths that contain `part`. Returns `None` if no such file has data.
pub fn random_place(below: &Path, part: &str, seed: u64) -> Option<(PathBuf, usize)> {
    let (mut paths, mut rng) = (files(below), SimRng::new(seed));
    paths.retain(|path| path.strip_prefix(below).unwrap().to_str().unwrap().contains(part));
    while !paths.is_empty() {
        let path = paths.swap_remove(rng.below(paths.len()));
        let bytes = fs::read(&path).unwrap();
        // Much of a file can be preallocated.
        let blocks = bytes.chunks(BLOCK).enumerate();
        let used: Vec<_> = blocks.filter(|(_, it)| **it != [0; BLOCK][..it.len()]).collect();
        if !used.is_empty() {
            let (number, block) = used[rng.below(used.len())];
            let at = number * BLOCK + rng.below(block.iter().rposition(|it| *it != 0)? + 1);
            return Some((path, at));
        }
    }
    None
}

/// Flips a bit in the last batch of the journal.
pub fn flip_last_batch(data: &Path) {
    let is_log = |path: &PathBuf| path.extension().is_some_and(|it| it == "raftlog");
    let path = files(&data.join("journal")).into_iter().rfind(is_log).unwrap();
    let bytes = fs::read(&path).unwrap();
    Rot::FlippedBit.apply(&path, &bytes, bytes.iter().rposition(|byte| *byte != 0).unwrap());
}

/// Records of the value log, which has the stored values of at least 512 bytes.
#[derive(Debug, Clone, Copy)]
pub enum Records<'a> {
    /// Those with this text in their value.
    With(&'a str),
    /// Those whose key in its shard begins with this text.
    Under(&'a str),
}

impl Records<'_> {
    /// Flips a bit in each of them.
    pub fn flip(self, data: &Path) {
        self.change(data, false);
    }

    /// Like `flip`, but keeps the checksums valid, as faulty memory does.
    pub fn forge(self, data: &Path) {
        self.change(data, true);
    }

    fn change(self, data: &Path, corrects_checksum: bool) {
        const HEAD: usize = 10;
        let (mut paths, mut count) = (files(&data.join("state")), 0);
        paths.retain(|path| path.parent().unwrap().ends_with("values"));
        for path in paths {
            // A running node can delete a file, or be in the middle of a record.
            let Ok(file) = File::options().write(true).open(&path) else { continue };
            let (bytes, mut start) = (fs::read(path).unwrap_or_default(), 0);
            while let Some(head) = bytes.get(start..start + HEAD) {
                let key = usize::from(u16::from_le_bytes([head[4], head[5]]));
                let length = key + u32::from_le_bytes(head[6..].try_into().unwrap()) as usize;
                let Some(record) = bytes[start + HEAD..].get(..length) else { break };
                let offset = start as u64;
                start += HEAD + length;
                let Some(at) = self.place_in(record) else { continue };
                let mut record = record.to_vec();
                record[at] ^= 1;
                file.write_all_at(&record, offset + HEAD as u64).unwrap();
                if corrects_checksum {
                    file.write_all_at(&crc32fast::hash(&record).to_le_bytes(), offset).unwrap();
                }
                count += 1;
            }
        }
        assert!(count > 0, "no record {self:?} in {}", data.display());
    }

    fn place_in(self, record: &[u8]) -> Option<usize> {
        // Shard and generation.
        const PREFIX: usize = 6;
        match self {
            Self::With(text) => record.windows(text.len()).position(|it| it == text.as_bytes()),
            Self::Under(key) => {
                record.get(PREFIX..)?.starts_with(key.as_bytes()).then(|| record.len() - 1)
            }
        }
    }
}

/// Returns all files below a directory, sorted by path.
pub fn files(below: &Path) -> Vec<PathBuf> {
    let paths = fs::read_dir(below).unwrap().map(|item| item.unwrap().path());
    let mut all: Vec<_> =
        paths.flat_map(|path| if path.is_dir() { files(&path) } else { vec![path] }).collect();
    all.sort();
    all
}
