//! Stored format: AES-256-GCM in chunks, so that each chunk can be decrypted alone.
//!
//! ```text
//! content ‖ zeros up to `padded_length`      split into chunks of 64 KiB
//! each chunk: ciphertext ‖ tag (16 bytes)    the last one may be shorter
//! nonce: 7 zero bytes ‖ chunk number (u32, big-endian) ‖ 1 for the last chunk, otherwise 0
//! ```
//!
//! Chunks cannot be swapped, repeated or cut off, because the nonce has their number and marks the
//! last one. Each file has its own random key, so no nonce is used twice.

use std::io::{self, Read, Write};

use aws_lc_rs::aead::{AES_256_GCM, Aad, LessSafeKey, Nonce, UnboundKey};

/// Length of a chunk before encryption, in bytes.
pub(super) const CHUNK: usize = 64 * 1024;
/// Length of the tag after each chunk, in bytes.
const TAG: usize = 16;
/// Length of a chunk after encryption, in bytes.
pub(super) const STORED_CHUNK: usize = CHUNK + TAG;
/// Maximum length of the content in bytes: 128 TiB, half of the chunk numbers. The padding stays
/// below the other half.
pub(super) const CONTENT_MAX: u64 = 1 << 47;

/// Key of one file.
#[derive(Clone, PartialEq, Eq)]
pub struct FileKey(pub(super) [u8; 32]);

impl std::fmt::Debug for FileKey {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("FileKey(…)")
    }
}

impl FileKey {
    /// Creates a random key.
    pub(super) fn random() -> io::Result<Self> {
        let mut key = [0; 32];
        aws_lc_rs::rand::fill(&mut key)
            .map_err(|_| io::Error::other("the system has no random numbers"))?;
        Ok(Self(key))
    }

    fn cipher(&self) -> LessSafeKey {
        let key = UnboundKey::new(&AES_256_GCM, &self.0);
        LessSafeKey::new(key.expect("an AES-256 key has 32 bytes"))
    }
}

/// Returns the length after padding (Padmé): a number with few significant bits, so that the length
/// does not identify the file. Adds at most 12 %, and at most 3.1 % from 64 KiB on.
pub(super) fn padded_length(size: u64) -> u64 {
    if size < 2 {
        return 1;
    }
    let exponent = size.ilog2();
    let step = 1 << (exponent - (exponent.ilog2() + 1));
    size.next_multiple_of(step)
}

/// Returns the length of the stored file for a content of `size` bytes, at most [`CONTENT_MAX`].
pub(super) fn stored_length(size: u64) -> u64 {
    let padded = padded_length(size);
    padded + padded.div_ceil(CHUNK as u64) * TAG as u64
}

fn nonce(number: u64, last: bool) -> Nonce {
    // Invariant: `CONTENT_MAX` keeps the number below 2^32.
    debug_assert!(number < 1 << 32);
    let mut nonce = [0; 12];
    nonce[3..11].copy_from_slice(&number.to_be_bytes());
    nonce[11] = u8::from(last);
    Nonce::assume_unique_for_key(nonce)
}

/// Encrypts a content of unknown length, chunk by chunk.
pub(super) struct Sealer<R> {
    content: R,
    cipher: LessSafeKey,
    number: u64,
    /// Content of the next chunk. The last chunk is only known when the content has ended.
    next: Vec<u8>,
    /// Length of the content up to the end of `next`.
    size: u64,
    finished: bool,
}

impl<R: Read> Sealer<R> {
    /// Starts at the first chunk.
    pub(super) fn new(content: R, key: &FileKey) -> io::Result<Self> {
        Self::at(0, 0, content, key)
    }

    /// Starts at a later chunk. `content` continues after its first `passed` bytes: those of the
    /// earlier chunks, or all if only padding is left.
    pub(super) fn at(number: u64, passed: u64, content: R, key: &FileKey) -> io::Result<Self> {
        let cipher = key.cipher();
        let next = Vec::new();
        let mut sealer = Self { content, cipher, number, next, size: passed, finished: false };
        sealer.next = sealer.read()?;
        Ok(sealer)
    }

    /// Returns the length of the content. Complete after the last chunk.
    pub(super) fn size(&self) -> u64 {
        self.size
    }

    fn read(&mut self) -> io::Result<Vec<u8>> {
        let mut chunk = Vec::with_capacity(STORED_CHUNK);
        self.content.by_ref().take(CHUNK as u64).read_to_end(&mut chunk)?;
        self.size += chunk.len() as u64;
        if self.size > CONTENT_MAX {
            return Err(io::Error::new(io::ErrorKind::FileTooLarge, "the file is too large"));
        }
        Ok(chunk)
    }

    /// Returns the next encrypted chunk. `None` after the last one.
    pub(super) fn chunk(&mut self) -> io::Result<Option<Vec<u8>>> {
        if self.finished {
            return Ok(None);
        }
        let following = if self.next.len() < CHUNK { Vec::new() } else { self.read()? };
        let mut chunk = std::mem::replace(&mut self.next, following);
        if self.next.is_empty() {
            let rest = padded_length(self.size) - self.number * CHUNK as u64;
            chunk.resize(usize::try_from(rest).unwrap_or(CHUNK).min(CHUNK), 0);
            self.finished = rest <= CHUNK as u64;
        }
        let nonce = nonce(self.number, self.finished);
        self.cipher
            .seal_in_place_append_tag(nonce, Aad::empty(), &mut chunk)
            .map_err(|_| io::Error::other("a chunk cannot be encrypted"))?;
        self.number += 1;
        Ok(Some(chunk))
    }
}

/// Decrypts a stored file that arrives in parts of any length, and writes its content.
pub(super) struct Opener<W> {
    out: W,
    cipher: LessSafeKey,
    number: u64,
    /// Incomplete chunk.
    chunk: Vec<u8>,
    /// Missing bytes of the stored file, including those of `chunk`.
    stored: u64,
    /// Missing bytes of the content, without padding.
    content: u64,
}

impl<W: Write> Opener<W> {
    /// Starts with the first chunk of a file with `size` bytes of content, at most [`CONTENT_MAX`].
    pub(super) fn new(out: W, key: &FileKey, size: u64) -> Self {
        let chunk = Vec::with_capacity(STORED_CHUNK);
        let (cipher, stored) = (key.cipher(), stored_length(size));
        Self { out, cipher, number: 0, chunk, stored, content: size }
    }

    /// Decrypts all chunks that are complete. An error of the kind `InvalidData` means that the file
    /// is damaged.
    pub(super) fn write(&mut self, mut bytes: &[u8]) -> io::Result<()> {
        while !bytes.is_empty() {
            let length = usize::try_from(self.stored).unwrap_or(STORED_CHUNK).min(STORED_CHUNK);
            if length == 0 {
                return Err(damaged("longer than expected"));
            }
            let (part, rest) = bytes.split_at(bytes.len().min(length - self.chunk.len()));
            self.chunk.extend_from_slice(part);
            bytes = rest;
            if self.chunk.len() == length {
                self.open()?;
            }
        }
        Ok(())
    }

    fn open(&mut self) -> io::Result<()> {
        let length = self.chunk.len() as u64;
        let nonce = nonce(self.number, length == self.stored);
        let plain = self.cipher.open_in_place(nonce, Aad::empty(), &mut self.chunk);
        let plain = plain.map_err(|_| damaged("a chunk does not fit to the key"))?;
        let content = plain.len().min(usize::try_from(self.content).unwrap_or(CHUNK));
        self.out.write_all(&plain[..content])?;
        self.content -= content as u64;
        self.stored -= length;
        self.number += 1;
        self.chunk.clear();
        Ok(())
    }

    /// Checks that all chunks have arrived. Returns the writer.
    pub(super) fn finish(self) -> io::Result<W> {
        if self.stored > 0 {
            return Err(damaged("shorter than expected"));
        }
        Ok(self.out)
    }
}

fn damaged(why: &str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, format!("the file is damaged: {why}"))
}
