//! Plain files: bytes that need no encryption of their own, such as invitations to large groups.

use std::time::Duration;

use aws_lc_rs::digest::{SHA256, digest};
use bytes::Bytes;
use data_encoding::HEXLOWER;
use http_body_util::{BodyExt, Full, Limited};
use hyper::Method;
use hyper::header::{CONTENT_LENGTH, HeaderName};
use serde::Deserialize;
use tokio::time::timeout;

use super::attempts::Node;
use super::http_requests::{Body, Interruption, Link, accepted, nothing};
use super::{Media, MediaError};

/// Timeout for the body of a response.
const BODY_TIMEOUT: Duration = Duration::from_secs(60);
/// Maximum size of the answer to an upload, in bytes.
const ANSWER_MAX: usize = 64 * 1024;
/// Tells the node that the file is encrypted.
const METADATA: HeaderName = HeaderName::from_static("upload-metadata");

#[derive(Deserialize)]
struct UploadReply {
    id: String,
}

impl Media {
    /// Stores bytes as they are. Returns the id of the file.
    #[doc(hidden)]
    pub async fn store(&self, bytes: Bytes) -> Result<String, MediaError> {
        let path = format!("/v1/media/{}", HEXLOWER.encode(digest(&SHA256, &bytes).as_ref()));
        let mut attempts = self.attempts();
        loop {
            let node = attempts.node().await?;
            if bytes.len() as u64 > node.size_max {
                return Err(MediaError::TooLarge { size_max: node.size_max });
            }
            let headers =
                [(METADATA, "sealed".to_owned()), (CONTENT_LENGTH, bytes.len().to_string())];
            let body = Full::new(bytes.clone()).map_err(|never| match never {}).boxed_unsync();
            let answer = exchange(&node, Method::PUT, &path, &headers, body, ANSWER_MAX).await;
            let stored = answer.and_then(|answer| {
                let stored = serde_json::from_slice::<UploadReply>(&answer);
                stored.map_err(|error| Interruption::Broken(format!("{}: {error}", node.url)))
            });
            match stored {
                Ok(UploadReply { id }) => return Ok(id),
                Err(interrupted) => attempts.failed(interrupted).await?,
            }
        }
    }

    /// Checks that the media service of a node answers.
    #[doc(hidden)]
    pub async fn check_service(&self) -> Result<(), MediaError> {
        self.attempts().node().await.map(drop)
    }

    /// Loads a file of at most `size_max` bytes as it is.
    #[doc(hidden)]
    pub async fn load(&self, id: &str, size_max: usize) -> Result<Bytes, MediaError> {
        let path = format!("/v1/media/{id}?redirect=false");
        let mut attempts = self.attempts();
        loop {
            let node = attempts.node().await?;
            match exchange(&node, Method::GET, &path, &[], nothing(), size_max).await {
                Ok(bytes) => return Ok(bytes),
                Err(interrupted) => attempts.failed(interrupted).await?,
            }
        }
    }
}

/// Sends a request. Returns the body of a successful response.
async fn exchange(
    node: &Node,
    method: Method,
    path: &str,
    headers: &[(HeaderName, String)],
    body: Body,
    size_max: usize,
) -> Result<Bytes, Interruption> {
    let mut link = Link::open(node).await?;
    let response = accepted(link.send(method, path, headers, body, || 0).await?).await?;
    let body = Limited::new(response.into_body(), size_max).collect();
    let broken = |why: &dyn std::fmt::Display| Interruption::Broken(format!("{}: {why}", node.url));
    let body = timeout(BODY_TIMEOUT, body).await.map_err(|_| broken(&"no data within 60 s"))?;
    Ok(body.map_err(|error| broken(&error))?.to_bytes())
}
