//! Upload source: reads a local file, compresses and encrypts it.
//!
//! A file is read twice: first for its length and hash, which the upload declares, and then for the
//! upload. So no copy is stored, and the upload can continue at any offset.

use std::fs::{self, File};
use std::io::{self, Cursor, Read, Seek, SeekFrom, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use aws_lc_rs::digest;
use bytes::Bytes;
use flate2::Compression;
use flate2::read::GzEncoder;
use tokio::sync::mpsc;

use super::MediaError;
use super::attachment::{Pack, type_of};
use super::format::{self, CHUNK, FileKey, STORED_CHUNK, Sealer};
use super::transfer_handle::{Phase, Reporter};

/// Number of parts that are compressed to estimate the compression of a file.
const SAMPLES: u64 = 4;
/// Length of a sample in bytes.
const SAMPLE: u64 = 64 * 1024;

/// Content to upload.
#[derive(Debug, Clone)]
pub enum Content {
    /// File on this device. It must not change during the upload.
    File(PathBuf),
    /// Bytes in memory.
    Bytes(Bytes),
}

impl From<&Path> for Content {
    fn from(path: &Path) -> Self {
        Self::File(path.to_owned())
    }
}

impl From<PathBuf> for Content {
    fn from(path: PathBuf) -> Self {
        Self::File(path)
    }
}

impl From<Vec<u8>> for Content {
    fn from(bytes: Vec<u8>) -> Self {
        Self::Bytes(bytes.into())
    }
}

/// Content with its key, as it is uploaded.
#[derive(Debug)]
pub(super) struct UploadSource {
    content: Content,
    pub(super) key: FileKey,
    pub(super) pack: Option<Pack>,
    /// Length of the content in bytes, after compression.
    pub(super) size: u64,
    /// Length of the content before compression in bytes, if it is compressed.
    pub(super) unpacked: Option<u64>,
    /// SHA-256 of the stored file.
    pub(super) sha256: [u8; 32],
    /// Length of the stored file in bytes.
    pub(super) length: u64,
}

impl Content {
    /// Returns name and media type.
    pub(super) fn description(&self) -> (Option<String>, &'static str) {
        match self {
            Self::File(path) => {
                let name = path.file_name().map(|name| name.to_string_lossy().into_owned());
                (name, type_of(path))
            }
            Self::Bytes(_) => (None, "application/octet-stream"),
        }
    }

    fn length(&self) -> io::Result<u64> {
        match self {
            Self::File(path) => {
                let info = fs::metadata(path)?;
                // Devices and pipes have no length, and reading them may never end.
                if !info.is_file() {
                    return Err(io::Error::other("only regular files can be sent"));
                }
                Ok(info.len())
            }
            Self::Bytes(bytes) => Ok(bytes.len() as u64),
        }
    }

    /// Opens the uncompressed content at `start`.
    fn open(&self, start: u64) -> io::Result<Box<dyn Read + Send>> {
        match self {
            Self::File(path) => {
                let mut file = File::open(path)?;
                file.seek(SeekFrom::Start(start))?;
                Ok(Box::new(file))
            }
            Self::Bytes(bytes) => {
                let mut bytes = Cursor::new(bytes.clone());
                bytes.set_position(start);
                Ok(Box::new(bytes))
            }
        }
    }

    /// Estimates from samples whether compression saves at least 10 %.
    fn is_compressible(&self, length: u64) -> io::Result<bool> {
        let (mut before, mut after) = (0, 0);
        for sample in 0..SAMPLES {
            let start = if length <= SAMPLES * SAMPLE {
                sample * SAMPLE
            } else {
                (length - SAMPLE) / (SAMPLES - 1) * sample
            };
            let mut plain = Vec::new();
            self.open(start)?.take(SAMPLE).read_to_end(&mut plain)?;
            before += plain.len() as u64;
            after += io::copy(&mut GzEncoder::new(&plain[..], level()), &mut io::sink())?;
        }
        Ok(saves_enough(after, before))
    }
}

fn level() -> Compression {
    Compression::fast()
}

fn saves_enough(after: u64, before: u64) -> bool {
    after <= before / 10 * 9
}

/// Reader that reports its progress, and ends when the transfer is cancelled.
struct ProgressReader<R> {
    content: R,
    done: Arc<AtomicU64>,
    total: u64,
    reporter: Reporter,
}

impl<R: Read> Read for ProgressReader<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if self.reporter.is_cancelled() {
            return Err(io::Error::other("cancelled"));
        }
        let length = self.content.read(buffer)?;
        let done = self.done.fetch_add(length as u64, Ordering::Relaxed) + length as u64;
        self.reporter.report(Phase::Preparing, done, self.total.max(done));
        Ok(length)
    }
}

/// Compresses, encrypts and hashes a content.
pub(super) fn prepare(
    content: &Content,
    size_max: u64,
    reporter: &Reporter,
) -> Result<UploadSource, MediaError> {
    let length = content.length()?;
    if content.is_compressible(length)? {
        let prepared = hash(content, Some(Pack::Gzip), length, reporter)?;
        if saves_enough(prepared.size, length) {
            return prepared.within(size_max);
        }
    }
    // A large file is refused before it is read.
    if format::stored_length(length.min(format::CONTENT_MAX)) > size_max {
        return Err(MediaError::TooLarge { size_max });
    }
    hash(content, None, length, reporter)?.within(size_max)
}

fn hash(
    content: &Content,
    pack: Option<Pack>,
    total: u64,
    reporter: &Reporter,
) -> io::Result<UploadSource> {
    let key = FileKey::random()?;
    let done = Arc::new(AtomicU64::new(0));
    let reporter = reporter.clone();
    let plain = ProgressReader { content: content.open(0)?, done: done.clone(), total, reporter };
    let mut sealer = Sealer::new(packed(plain, pack), &key)?;
    let mut hash = digest::Context::new(&digest::SHA256);
    while let Some(chunk) = sealer.chunk()? {
        hash.update(&chunk);
    }
    // A file can have grown since its length was read.
    let (size, unpacked) = (sealer.size(), pack.map(|_| done.load(Ordering::Relaxed)));
    let mut sha256 = [0; 32];
    sha256.copy_from_slice(hash.finish().as_ref());
    let (content, length) = (content.clone(), format::stored_length(size));
    Ok(UploadSource { content, key, pack, size, unpacked, sha256, length })
}

fn packed(plain: impl Read + Send + 'static, pack: Option<Pack>) -> Box<dyn Read + Send> {
    match pack {
        Some(Pack::Gzip) => Box::new(GzEncoder::new(plain, level())),
        None => Box::new(plain),
    }
}

impl UploadSource {
    fn within(self, size_max: u64) -> Result<Self, MediaError> {
        if self.length > size_max { Err(MediaError::TooLarge { size_max }) } else { Ok(self) }
    }

    /// Encrypts the file again, and sends it from `offset` on. Ends early if the receiver is gone.
    pub(super) fn send(&self, offset: u64, to: &mpsc::Sender<io::Result<Bytes>>) {
        if let Err(error) = self.try_send(offset, to) {
            let _ = to.blocking_send(Err(error));
        }
    }

    fn try_send(&self, offset: u64, to: &mpsc::Sender<io::Result<Bytes>>) -> io::Result<()> {
        let number = offset / STORED_CHUNK as u64;
        let mut skip = usize::try_from(offset % STORED_CHUNK as u64).unwrap_or_default();
        let passed = self.size.min(number * CHUNK as u64);
        let content = match self.pack {
            None => self.content.open(passed)?,
            // Compressed data has no entry points, so it is compressed from the start again.
            pack => {
                let mut content = packed(self.content.open(0)?, pack);
                for _ in 0..passed.div_ceil(CHUNK as u64) {
                    if to.is_closed() {
                        return Ok(());
                    }
                    // Invariant: all chunks before the padding are full.
                    io::copy(&mut content.by_ref().take(CHUNK as u64), &mut io::sink())?;
                }
                content
            }
        };
        let mut sealer = Sealer::at(number, passed, content.take(self.size - passed), &self.key)?;
        let mut end = number * STORED_CHUNK as u64;
        while let Some(chunk) = sealer.chunk()? {
            end += chunk.len() as u64;
            let chunk = Bytes::from(chunk).slice(skip..);
            skip = 0;
            if to.blocking_send(Ok(chunk)).is_err() {
                return Ok(());
            }
        }
        if end == self.length {
            Ok(())
        } else {
            Err(io::Error::other("the file was changed during its upload"))
        }
    }
}

/// Writer that decompresses, if necessary.
pub(super) enum Decompressor<W: Write> {
    Plain(W),
    Gzip(Box<flate2::write::GzDecoder<W>>),
}

impl<W: Write> Decompressor<W> {
    pub(super) fn new(out: W, pack: Option<Pack>) -> Self {
        match pack {
            None => Self::Plain(out),
            Some(Pack::Gzip) => Self::Gzip(Box::new(flate2::write::GzDecoder::new(out))),
        }
    }

    /// Writes the rest. Returns the inner writer.
    pub(super) fn finish(self) -> io::Result<W> {
        let mut out = match self {
            Self::Plain(out) => out,
            Self::Gzip(decoder) => decoder.finish()?,
        };
        out.flush()?;
        Ok(out)
    }
}

impl<W: Write> Write for Decompressor<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        match self {
            Self::Plain(out) => out.write(bytes),
            Self::Gzip(decoder) => decoder.write(bytes),
        }
    }

    fn flush(&mut self) -> io::Result<()> {
        match self {
            Self::Plain(out) => out.flush(),
            Self::Gzip(decoder) => decoder.flush(),
        }
    }
}
