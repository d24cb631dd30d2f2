//! Upload: sends an encrypted file by tus 1.0.
//!
//! Every node finds an upload by the path of its `Location`. So after a failure, the client asks the
//! next node for the offset, and continues there.

use std::io;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use bytes::Bytes;
use data_encoding::BASE64;
use futures_util::StreamExt;
use futures_util::stream::poll_fn;
use http_body_util::{BodyExt, StreamBody};
use hyper::Method;
use hyper::body::Frame;
use hyper::header::{CONTENT_LENGTH, CONTENT_TYPE, HeaderName, LOCATION};
use tokio::sync::mpsc;
use tokio::time::timeout;

use super::attempts::Node;
use super::http_requests::{Body, Interruption, Link, accepted, header, nothing};
use super::transfer_handle::{self, Phase, Reporter, Transfer};
use super::upload_source::{Content, UploadSource, prepare};
use super::{Attachment, Media, MediaError, SizedAttachment};

/// Number of encrypted chunks of 64 KiB that wait for the connection.
const CHUNKS_MAX: usize = 16;
/// Maximum time to delete a cancelled upload. Without success, nodes delete it after one day.
const DELETE_TIMEOUT: Duration = Duration::from_secs(10);

const RESUMABLE: HeaderName = HeaderName::from_static("tus-resumable");
const LENGTH: HeaderName = HeaderName::from_static("upload-length");
const METADATA: HeaderName = HeaderName::from_static("upload-metadata");
const OFFSET: HeaderName = HeaderName::from_static("upload-offset");

/// Upload on the nodes, and the knowledge about it.
#[derive(Debug, Default)]
struct Upload {
    /// Path of the upload, the same on every node.
    path: Option<String>,
    /// Number of bytes that the nodes have. `None` after a failure.
    offset: Option<u64>,
    /// Largest offset that a node has named.
    stored: u64,
    /// Whether a node may have created the upload.
    requested: bool,
}

/// Progress of one request body.
#[derive(Debug, Default)]
struct Sent {
    bytes: AtomicU64,
    /// Error of the local file, which ends the upload.
    error: Mutex<Option<io::Error>>,
}

/// Starts an upload in the background. `result_of` gives its result the form for the caller.
pub(super) fn start<T: Send + 'static>(
    media: Media,
    content: Content,
    result_of: fn(SizedAttachment) -> T,
) -> Transfer<T> {
    transfer_handle::start(async move |reporter: Reporter| {
        let prepared = tokio::select! {
            prepared = first_pass(&media, content.clone(), &reporter) => Arc::new(prepared?),
            () = reporter.cancelled() => return Err(MediaError::Cancelled),
        };
        let mut upload = Upload::default();
        let result = tokio::select! {
            result = upload.run(&media, &prepared, &reporter) => result,
            () = reporter.cancelled() => Err(MediaError::Cancelled),
        };
        let id = match result {
            Ok(id) => id,
            Err(error) => {
                let _ = timeout(DELETE_TIMEOUT, upload.delete(&media, &prepared)).await;
                return Err(error);
            }
        };
        let (name, media_type) = content.description();
        let attachment = Attachment {
            id,
            key: prepared.key.clone(),
            sha256: prepared.sha256,
            size: prepared.size,
            media_type: media_type.to_owned(),
            name,
            w: None,
            h: None,
            thumb: None,
            pack: prepared.pack,
            ms: None,
            wave: None,
            text: None,
        };
        Ok(result_of(SizedAttachment { attachment, unpacked: prepared.unpacked }))
    })
}

async fn first_pass(
    media: &Media,
    content: Content,
    reporter: &Reporter,
) -> Result<UploadSource, MediaError> {
    let size_max = media.attempts().node().await?.size_max;
    let reporter = reporter.clone();
    let preparing = tokio::task::spawn_blocking(move || prepare(&content, size_max, &reporter));
    preparing.await.unwrap_or(Err(MediaError::Cancelled))
}

impl Upload {
    /// Uploads the file. Returns its id.
    async fn run(
        &mut self,
        media: &Media,
        file: &Arc<UploadSource>,
        reporter: &Reporter,
    ) -> Result<String, MediaError> {
        let mut attempts = media.attempts();
        let mut stored = None;
        loop {
            let node = attempts.node().await?;
            let sent = Arc::new(Sent::default());
            let interrupted =
                match attempts.at(&node, self.attempt(&node, file, &sent, reporter)).await {
                    Ok(id) => return Ok(id),
                    Err(interrupted) => interrupted,
                };
            if let Some(error) = sent.error.lock().unwrap_or_else(PoisonError::into_inner).take() {
                return Err(error.into());
            }
            // Sent bytes alone are no progress: a proxy can refuse the same part again and again.
            if sent.bytes.load(Ordering::Relaxed) > 0 && Some(self.stored) > stored {
                stored = Some(self.stored);
                attempts.progressed();
            }
            attempts.failed(interrupted).await?;
            self.offset = None;
        }
    }

    /// Continues the upload at one node until it is complete. Returns the id of the file.
    async fn attempt(
        &mut self,
        node: &Node,
        file: &Arc<UploadSource>,
        sent: &Arc<Sent>,
        reporter: &Reporter,
    ) -> Result<String, Interruption> {
        let mut link = Link::open(node).await?;
        loop {
            let path = match &self.path {
                Some(path) => path.clone(),
                None => self.create(&mut link, file).await?,
            };
            let Some(offset) = self.offset else {
                if let Some(id) = self.query(&mut link, &path).await? {
                    return Ok(id);
                }
                continue;
            };
            self.stored = self.stored.max(offset);
            reporter.report(Phase::Moving, offset, file.length);
            let headers = [
                (RESUMABLE, "1.0.0".to_owned()),
                (OFFSET, offset.to_string()),
                (CONTENT_TYPE, "application/offset+octet-stream".to_owned()),
                (CONTENT_LENGTH, (file.length - offset).to_string()),
            ];
            let body = body(file, offset, sent, reporter);
            let moved = || sent.bytes.load(Ordering::Relaxed);
            self.offset = None;
            let response = link.send(Method::PATCH, &path, &headers, body, moved).await?;
            let response = match accepted(response).await {
                // The nodes have more or fewer bytes. After this answer, the connection may be
                // unusable, because the body was not sent completely.
                Err(refusal) if refusal.is("conflict") => {
                    link = Link::open(node).await?;
                    continue;
                }
                result => result?,
            };
            if let Some(id) = header(&response, "media-id") {
                return Ok(id);
            }
            self.offset = header(&response, OFFSET.as_str()).filter(|end| *end > offset);
        }
    }

    /// Creates the upload, or finds it if a node has already created it.
    async fn create(
        &mut self,
        link: &mut Link,
        file: &UploadSource,
    ) -> Result<String, Interruption> {
        let metadata = format!("sha256 {},sealed", BASE64.encode(&file.sha256));
        let headers = [
            (RESUMABLE, "1.0.0".to_owned()),
            (LENGTH, file.length.to_string()),
            (METADATA, metadata),
            (CONTENT_LENGTH, "0".to_owned()),
        ];
        self.requested = true;
        let response = link.send(Method::POST, "/v1/uploads", &headers, nothing(), || 0).await?;
        let response = accepted(response).await?;
        let path = header::<String>(&response, LOCATION.as_str()).and_then(|url| path_of(&url));
        let path = path.ok_or_else(|| {
            Interruption::Broken("the node named no address for the upload".to_owned())
        })?;
        self.path = Some(path.clone());
        self.offset = header(&response, OFFSET.as_str()).or(Some(0));
        Ok(path)
    }

    /// Asks for the offset. Returns the id of the file if the upload is complete.
    async fn query(&mut self, link: &mut Link, path: &str) -> Result<Option<String>, Interruption> {
        let headers = [(RESUMABLE, "1.0.0".to_owned())];
        let response = link.send(Method::HEAD, path, &headers, nothing(), || 0).await?;
        let response = match accepted(response).await {
            // The upload has expired, or no node has stored it. It is created again.
            Err(refusal) if refusal.is("not_found") => {
                self.path = None;
                return Ok(None);
            }
            result => result?,
        };
        self.offset = header(&response, OFFSET.as_str());
        if self.offset.is_none() {
            return Err(Interruption::Broken("the node named no offset of the upload".to_owned()));
        }
        Ok(header(&response, "media-id"))
    }

    /// Deletes the upload from the nodes.
    async fn delete(mut self, media: &Media, file: &UploadSource) -> Result<(), MediaError> {
        let mut attempts = media.attempts();
        while self.requested {
            let node = attempts.node().await?;
            match self.try_delete(&node, file).await {
                Ok(()) => return Ok(()),
                Err(interrupted) => attempts.failed(interrupted).await?,
            }
        }
        Ok(())
    }

    async fn try_delete(&mut self, node: &Node, file: &UploadSource) -> Result<(), Interruption> {
        let mut link = Link::open(node).await?;
        let path = match &self.path {
            Some(path) => path.clone(),
            // The answer with the path is lost. Nodes find the upload by user, hash and length.
            None => self.create(&mut link, file).await?,
        };
        let headers = [(RESUMABLE, "1.0.0".to_owned())];
        let response = link.send(Method::DELETE, &path, &headers, nothing(), || 0).await?;
        match accepted(response).await {
            Err(refusal) if refusal.is("not_found") || refusal.is("gone") => Ok(()),
            result => result.map(drop),
        }
    }
}

/// Returns the path of an address. Every node serves the same paths.
fn path_of(url: &str) -> Option<String> {
    let path = match url.split_once("://") {
        Some((_, rest)) => &rest[rest.find('/')?..],
        None => url,
    };
    path.starts_with('/').then(|| path.to_owned())
}

/// Encrypts the file from `offset` on, as fast as the connection takes it.
fn body(file: &Arc<UploadSource>, offset: u64, sent: &Arc<Sent>, reporter: &Reporter) -> Body {
    let (sender, mut chunks) = mpsc::channel::<io::Result<Bytes>>(CHUNKS_MAX);
    let (file, sent, reporter) = (file.clone(), sent.clone(), reporter.clone());
    let total = file.length;
    tokio::task::spawn_blocking(move || file.send(offset, &sender));
    let mut done = offset;
    let frames = poll_fn(move |cx| chunks.poll_recv(cx)).map(move |chunk| match chunk {
        Ok(chunk) => {
            done += chunk.len() as u64;
            sent.bytes.fetch_add(chunk.len() as u64, Ordering::Relaxed);
            reporter.report(Phase::Moving, done, total);
            Ok(Frame::data(chunk))
        }
        Err(error) => {
            let shown = io::Error::new(error.kind(), error.to_string());
            *sent.error.lock().unwrap_or_else(PoisonError::into_inner) = Some(error);
            Err(shown)
        }
    });
    StreamBody::new(frames).boxed_unsync()
}
