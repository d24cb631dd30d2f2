//! Journal scan: separates an incomplete last write from damage, before raft-engine cuts anything.
//!
//! raft-engine cuts the newest file at its first invalid batch, even if valid ones follow. It also
//! drops files before a gap in their numbering. This check refuses such a journal first.
//!
//! Every appended batch is flushed before the next one is written, so only the very last can be
//! incomplete. An invalid batch before a valid one, or in an older file, is damage. Damage to the
//! very last batch looks like an incomplete write; only the other nodes can tell the difference.
//! Rewritten files are flushed less often: see `anchor`.
//!
//! ```text
//! file:   58 bytes of magic text | version u64 | alignment u64 | batches
//! batch:  (length << 8 | compression) u64 | offset of footer u64
//!         | [entries | crc32] | footer | crc32 ^ file number
//! ```
//! Numbers in heads are big endian, checksums little endian (raft-engine 0.4, format version 2).
//! Files of format version 1 have no alignment, and their checksums do not contain the file number.
//! raft-engine writes them in place of a file whose head is incomplete. Version 0.1.0 let it do so.

use std::fs::File;
use std::io::{Read as _, Seek as _, Write as _};
use std::path::{Path, PathBuf};

use super::anchor::Anchor;
use super::{Durability, StoreError};
use crate::store::error::io;
use crate::store::start_progress::BytesRead;

const MAGIC: &[u8] = b"RAFT-LOG-FILE-HEADER-9986AB3E47F320B394C8E84916EB0ED5";
/// Bytes after the magic text in every file of this program: format version 2, no alignment.
const VERSION: [u8; 16] = [0, 0, 0, 0, 0, 0, 0, 2, 0, 0, 0, 0, 0, 0, 0, 0];
/// The same bytes in a file of format version 1.
const VERSION_1: [u8; 8] = [0, 0, 0, 0, 0, 0, 0, 1];
const CRC: usize = 4;

/// Suffix of the files with appended records.
pub(super) const APPEND: &str = ".raftlog";
/// Suffix of the files to which a purge moves old entries.
pub(super) const REWRITE: &str = ".rewrite";
/// Size of a file's head, in bytes.
pub(super) const FILE_HEAD: usize = MAGIC.len() + 16;
/// Size of a batch's head, in bytes.
pub(super) const BATCH_HEAD: usize = 16;

/// Maximum number of bytes to checksum in the search for a valid batch. Beyond it, the file counts
/// as damaged.
const SEARCH_BYTES_MAX: usize = 4 << 30;

/// Permitted end of a file.
#[derive(Clone, Copy)]
enum End {
    /// The file ends after a valid batch.
    Whole,
    /// The last batch can be invalid.
    Torn,
    /// Any data can follow this offset.
    Open(u64),
}

/// Refuses a journal that is damaged anywhere but at its end. Reads all files. Returns whether an
/// invalid last batch will be cut.
pub(super) fn check(
    dir: &Path,
    durability: Durability,
    bytes_read: &BytesRead,
) -> Result<bool, StoreError> {
    let end = match durability {
        Durability::Disk => End::Torn,
        // Without flushes, a power cut can leave any data.
        Durability::Memory => End::Open(0),
    };
    let appended = files(dir, APPEND)?;
    let is_torn = check_queue(&appended, end, bytes_read)?;
    let (anchor, rewritten) = (Anchor::read(dir), files(dir, REWRITE)?);
    let newest = rewritten.last().map_or(0, |(number, _)| *number);
    if newest < anchor.file {
        return Err(damaged(dir, 0, "the newest file of rewritten entries is missing"));
    }
    let end = End::Open(if newest == anchor.file { anchor.offset } else { 0 });
    check_queue(&rewritten, end, bytes_read)?;
    appended.last().into_iter().chain(rewritten.last()).try_for_each(|(_, path)| complete(path))?;
    Ok(is_torn)
}

/// Writes the head of a newest file if a crash or a full disk has left it without one. Such a file
/// has no valid batch.
fn complete(path: &Path) -> Result<(), StoreError> {
    let mut head = Vec::new();
    let mut file = File::options().read(true).write(true).open(path).map_err(io("open", path))?;
    (&file).take(FILE_HEAD as u64).read_to_end(&mut head).map_err(io("read", path))?;
    if file_head(&head).is_some() {
        return Ok(());
    }
    let written = file
        .set_len(0)
        .and_then(|()| file.rewind())
        .and_then(|()| file.write_all(&[MAGIC, &VERSION].concat()))
        .and_then(|()| file.sync_all());
    written.map_err(io("write", path))
}

fn check_queue(
    files: &[(u64, PathBuf)],
    newest: End,
    bytes_read: &BytesRead,
) -> Result<bool, StoreError> {
    let mut is_torn = false;
    for (at, (number, path)) in files.iter().enumerate() {
        if at > 0 && files[at - 1].0 + 1 != *number {
            return Err(damaged(path, 0, "the preceding file is missing"));
        }
        let bytes = std::fs::read(path).map_err(io("read", path))?;
        bytes_read.add(bytes.len() as u64);
        let valid = check_bytes(
            &bytes,
            path,
            *number,
            if at + 1 == files.len() { newest } else { End::Whole },
        )?;
        // The rest of a preallocated file is zeros.
        is_torn = bytes[valid..].iter().take(2 * BATCH_HEAD).any(|byte| *byte != 0);
    }
    Ok(is_torn)
}

/// Returns the numbered files with this suffix, in order.
pub(super) fn files(dir: &Path, suffix: &str) -> Result<Vec<(u64, PathBuf)>, StoreError> {
    let mut files = Vec::new();
    for item in std::fs::read_dir(dir).map_err(io("list", dir))? {
        let path = item.map_err(io("list", dir))?.path();
        let name = path.file_name().and_then(|name| name.to_str()).unwrap_or_default();
        let number = name.strip_suffix(suffix).and_then(|number| number.parse().ok());
        if let Some(number) = number {
            files.push((number, path));
        }
    }
    files.sort_unstable();
    Ok(files)
}

/// Returns the size of a valid file head, and whether the checksums contain the file number.
fn file_head(bytes: &[u8]) -> Option<(usize, bool)> {
    let rest = bytes.strip_prefix(MAGIC)?;
    if rest.starts_with(&VERSION) {
        return Some((FILE_HEAD, true));
    }
    rest.starts_with(&VERSION_1).then_some((MAGIC.len() + VERSION_1.len(), false))
}

/// Returns the length of the valid part.
fn check_bytes(bytes: &[u8], path: &Path, number: u64, end: End) -> Result<usize, StoreError> {
    // If the version is damaged, raft-engine treats the newest file as empty.
    let head = file_head(bytes);
    let (mut at, signed) = head.unwrap_or((0, true));
    let (headed, number) = (head.is_some(), (number & u64::from(u32::MAX)) as u32);
    let signature = if signed { number } else { 0 };
    while headed && at < bytes.len() {
        match batch(&bytes[at..], signature) {
            Some(Batch { length, whole: true, .. }) => at += length,
            _ => break,
        }
    }
    if headed && at == bytes.len() {
        return Ok(at);
    }
    match end {
        End::Whole => Err(damaged(path, at, "an invalid batch in a file that is not the newest")),
        End::Open(from) if (at as u64) < from => {
            Err(damaged(path, at, "an invalid batch before the flush anchor"))
        }
        End::Open(_) => Ok(at),
        // Head and footer are valid, and only zeros follow. Only the entries between them were not
        // written.
        End::Torn if at > 0 && whole_but_for_entries(&bytes[at..], signature) => Ok(at),
        End::Torn => match good_batch_after(bytes, at + 1, signature) {
            None => Ok(at),
            Some(_) => Err(damaged(path, at, "an invalid batch before a valid one")),
        },
    }
}

struct Batch {
    length: usize,
    footer_bytes: usize,
    whole: bool,
}

/// Parses one batch. Returns `None` if its head is malformed or the checksum of its footer is
/// wrong.
fn batch(bytes: &[u8], signature: u32) -> Option<Batch> {
    let head = head(bytes)?;
    let footer = &bytes[head.footer..head.length];
    if !sealed(footer, signature) {
        return None;
    }
    let entries = &bytes[BATCH_HEAD..head.footer];
    let whole = entries.is_empty() || sealed(entries, 0);
    Some(Batch { length: head.length, footer_bytes: footer.len(), whole })
}

/// Returns the length of a batch, if its head is well-formed.
pub(super) fn batch_length(head: &[u8; BATCH_HEAD]) -> Option<u64> {
    parse(head).map(|head| head.length as u64)
}

struct Head {
    length: usize,
    footer: usize,
}

fn head(bytes: &[u8]) -> Option<Head> {
    let head = parse(bytes.first_chunk()?)?;
    (head.length <= bytes.len()).then_some(head)
}

fn parse(bytes: &[u8; BATCH_HEAD]) -> Option<Head> {
    let length = u64::from_be_bytes(bytes[..8].try_into().ok()?);
    let footer = u64::from_be_bytes(bytes[8..].try_into().ok()?);
    let (compression, length) = (length & 0xff, usize::try_from(length >> 8).ok()?);
    let footer = usize::try_from(footer).ok()?;
    let ends = footer.checked_add(CRC).is_some_and(|end| end < length);
    let shaped = compression <= 1 && footer >= BATCH_HEAD && ends;
    shaped.then_some(Head { length, footer })
}

fn sealed(bytes: &[u8], signature: u32) -> bool {
    let Some((body, crc)) = bytes.split_last_chunk::<CRC>() else { return false };
    crc32fast::hash(body) ^ signature == u32::from_le_bytes(*crc)
}

/// Returns whether the batch has a valid head and footer, and only zeros follow it.
fn whole_but_for_entries(bytes: &[u8], signature: u32) -> bool {
    let Some(batch) = batch(bytes, signature) else { return false };
    bytes[batch.length..].iter().all(|byte| *byte == 0)
}

fn good_batch_after(bytes: &[u8], from: usize, signature: u32) -> Option<usize> {
    let mut spent = 0;
    for at in from..bytes.len().saturating_sub(BATCH_HEAD) {
        let Some(head) = head(&bytes[at..]) else { continue };
        spent += head.length - head.footer;
        let found = batch(&bytes[at..], signature);
        if found.is_some_and(|batch| batch.footer_bytes > CRC) || spent > SEARCH_BYTES_MAX {
            return Some(at);
        }
    }
    None
}

fn damaged(path: &Path, at: usize, why: &'static str) -> StoreError {
    StoreError::JournalDamaged { file: path.to_owned(), at: at as u64, why: why.to_owned() }
}

/// For fuzzing: checks bytes as a journal file. Returns whether all of it is valid.
pub(super) fn fuzz(bytes: &[u8]) -> bool {
    let check = |end| check_bytes(bytes, Path::new("1.raftlog"), 1, end).is_ok();
    let _torn = check(End::Torn) && check(End::Open(0));
    check(End::Whole)
}

/// For fuzzing: returns a valid file with two batches.
pub(super) fn seed() -> Vec<u8> {
    let sealed = |body: &[u8], signature: u32| {
        let crc = crc32fast::hash(body) ^ signature;
        [body, &crc.to_le_bytes()].concat()
    };
    let (entries, footer) = (sealed(b"some entries", 0), sealed(b"a footer", 1));
    let at = (BATCH_HEAD + entries.len()) as u64;
    let length = at + footer.len() as u64;
    let batch = [&(length << 8).to_be_bytes()[..], &at.to_be_bytes(), &entries, &footer].concat();
    [MAGIC, &VERSION, &batch, &batch].concat()
}
