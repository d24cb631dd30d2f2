//! Download: fetches, checks and decrypts a file.

use std::io::{self, Write};

use aws_lc_rs::digest;
use bytes::Bytes;
use http_body_util::BodyExt;
use hyper::header::{CONTENT_RANGE, RANGE};
use hyper::{Method, StatusCode};
use tokio::sync::mpsc;
use tokio::time::timeout;

use super::attempts::Node;
use super::format::{Opener, stored_length};
use super::http_requests::{Interruption, Link, SILENCE_MAX, accepted, header, nothing};
use super::transfer_handle::{self, Phase, Reporter, Transfer};
use super::upload_source::Decompressor;
use super::{Attachment, Media, MediaError};

/// Number of received parts that wait for the writer, each of some 100 KiB.
const PARTS_MAX: usize = 8;

/// Maximum lengths of the content after unpacking, in bytes.
#[derive(Debug, Clone, Copy)]
pub(super) struct Limits {
    /// Length in the message. A longer content is damaged.
    pub(super) stated: Option<u64>,
    /// Limit of the caller.
    pub(super) size_max: u64,
}

/// Writer that refuses to pass its limits.
struct LimitedWriter<W> {
    out: W,
    limits: Limits,
    written: u64,
}

impl Limits {
    pub(super) const NONE: Self = Self { stated: None, size_max: u64::MAX };

    fn check(self, length: u64) -> io::Result<()> {
        if self.stated.is_some_and(|stated| length > stated) {
            let why = "the file unpacks to more bytes than its message states";
            return Err(io::Error::new(io::ErrorKind::InvalidData, why));
        }
        if length > self.size_max {
            let why = format!("the file is larger than the limit of {} bytes", self.size_max);
            return Err(io::Error::new(io::ErrorKind::FileTooLarge, why));
        }
        Ok(())
    }
}

impl<W: Write> Write for LimitedWriter<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.limits.check(self.written + bytes.len() as u64)?;
        self.out.write(bytes).inspect(|length| self.written += *length as u64)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.out.flush()
    }
}

/// Starts a download in the background.
pub(super) fn start<W>(media: Media, file: Attachment, limits: Limits, out: W) -> Transfer<W>
where
    W: Write + Send + 'static,
{
    transfer_handle::start(async move |reporter: Reporter| {
        limits.check(limits.stated.unwrap_or(0))?;
        let (sender, mut parts) = mpsc::channel(PARTS_MAX);
        let parts = std::iter::from_fn(move || parts.blocking_recv());
        let expected = file.clone();
        let writing = tokio::task::spawn_blocking(move || write(parts, &expected, limits, out));
        let received = tokio::select! {
            received = receive(&media, &file, &sender, &reporter) => received,
            () = reporter.cancelled() => Err(MediaError::Cancelled),
        };
        drop(sender);
        let written = writing.await.unwrap_or(Err(MediaError::Cancelled));
        received?;
        written
    })
}

/// Receives the stored file, and passes it on. Ends early if the writer has failed.
async fn receive(
    media: &Media,
    file: &Attachment,
    to: &mpsc::Sender<Bytes>,
    reporter: &Reporter,
) -> Result<(), MediaError> {
    let total = stored_length(file.size);
    let mut attempts = media.attempts();
    let mut offset = 0;
    while offset < total && !to.is_closed() {
        let node = attempts.node().await?;
        let before = offset;
        let progress = |offset| reporter.report(Phase::Moving, offset, total);
        progress(offset);
        let result =
            attempts.at(&node, fetch(&node, &file.id, &mut offset, total, to, progress)).await;
        if offset > before {
            attempts.progressed();
        }
        match result {
            Ok(()) => {}
            Err(interrupted) => attempts.failed(interrupted).await?,
        }
    }
    Ok(())
}

/// Receives the rest of the stored file from one node.
async fn fetch(
    node: &Node,
    id: &str,
    offset: &mut u64,
    total: u64,
    to: &mpsc::Sender<Bytes>,
    progress: impl Fn(u64),
) -> Result<(), Interruption> {
    let mut link = Link::open(node).await?;
    let path = format!("/v1/media/{id}?redirect=false");
    let range = [(RANGE, format!("bytes={offset}-"))];
    let response = link.send(Method::GET, &path, &range, nothing(), || 0).await?;
    let response = accepted(response).await?;
    let broken = |why: &str| Interruption::Broken(format!("{}: {why}", node.url));
    let start = match response.status() {
        StatusCode::OK => 0,
        StatusCode::PARTIAL_CONTENT => {
            let range: Option<String> = header(&response, CONTENT_RANGE.as_str());
            range.and_then(|range| start_of(&range)).ok_or_else(|| broken("no valid range"))?
        }
        status => return Err(broken(&format!("unexpected status {status}"))),
    };
    let mut skip = offset.checked_sub(start).ok_or_else(|| broken("wrong range"))?;
    let mut body = response.into_body();
    while *offset < total {
        let frame = timeout(SILENCE_MAX, body.frame()).await;
        let frame = frame.map_err(|_| broken("no data within 30 s"))?;
        let frame = frame.ok_or_else(|| broken("the file ended early"))?;
        let Ok(mut part) = frame.map_err(|e| broken(&e.to_string()))?.into_data() else {
            continue;
        };
        let repeated = part.len().min(usize::try_from(skip).unwrap_or(usize::MAX));
        skip -= repeated as u64;
        part = part.slice(repeated..);
        // This future can be dropped while it waits, so the offset counts only parts that are sent.
        let length = part.len() as u64;
        if to.send(part).await.is_err() {
            return Ok(());
        }
        *offset += length;
        progress(*offset);
    }
    Ok(())
}

/// Returns the first number of `bytes 5-9/10`.
fn start_of(range: &str) -> Option<u64> {
    range.strip_prefix("bytes ")?.split_once('-')?.0.trim().parse().ok()
}

/// Checks, decrypts and writes the parts of a stored file.
pub(super) fn write<W: Write>(
    parts: impl Iterator<Item = Bytes>,
    file: &Attachment,
    limits: Limits,
    out: W,
) -> Result<W, MediaError> {
    let out = LimitedWriter { out, limits, written: 0 };
    let mut opener = Opener::new(Decompressor::new(out, file.pack), &file.key, file.size);
    let mut hash = digest::Context::new(&digest::SHA256);
    for part in parts {
        hash.update(&part);
        opener.write(&part).map_err(damaged_or_local)?;
    }
    let out = opener.finish().and_then(Decompressor::finish).map_err(damaged_or_local)?;
    if hash.finish().as_ref() != file.sha256 {
        return Err(MediaError::Damaged("the file is not the one of the message".to_owned()));
    }
    Ok(out.out)
}

/// Separates errors of the received data from those of the local writer.
fn damaged_or_local(error: io::Error) -> MediaError {
    match error.kind() {
        // The kinds that the gzip decoder uses.
        io::ErrorKind::InvalidData | io::ErrorKind::InvalidInput | io::ErrorKind::WriteZero => {
            MediaError::Damaged(error.to_string())
        }
        _ => MediaError::File(error),
    }
}
