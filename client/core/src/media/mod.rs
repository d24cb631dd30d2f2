//! Media: photos, videos, voice messages and other files, encrypted on this device.
//!
//! Owns      the key of each uploaded file, until the application sends it in a message.
//! Promises  to continue after a lost connection, if necessary with another node. A download
//!           returns its writer only if the file is complete and unchanged. Memory does not grow
//!           with the file.
//! Never     sends unencrypted content to a node. Stores anything on this device.
//! Fails by  ending with a [`MediaError`]. It then deletes its incomplete upload.
//!
//! The README of this crate has an example.
//!
//! | module | job |
//! |---|---|
//! | `attachment`, `sized_attachment` | content of the message |
//! | `format` | encryption in chunks |
//! | `upload_source` | reads, compresses and encrypts a file for its upload |
//! | `upload`, `download` | transfers |
//! | `transfer_handle` | handle of a running transfer |
//! | `attempts` | choice of the node, retries |
//! | `http_requests` | HTTP requests with streamed bodies |
//! | `plain_files` | files that are encrypted already |
//! | `packed_texts` | files of the backup |

mod attachment;
mod attempts;
mod download;
mod format;
mod http_requests;
mod packed_texts;
mod plain_files;
mod sized_attachment;
#[cfg(test)]
mod tests;
mod transfer_handle;
mod upload;
mod upload_source;

use std::io::{self, Write};
use std::time::Duration;

use hyper::Method;
use serde::Deserialize;

use crate::http::{self, Failed};
use crate::{Client, Fault};

pub use attachment::{Attachment, KIND, Pack};
pub use format::FileKey;
pub use sized_attachment::SizedAttachment;
pub use transfer_handle::{Phase, Status, Transfer};
pub use upload_source::Content;

#[doc(hidden)]
pub use {attachment::is_file_id, packed_texts::PackedText, packed_texts::stored_size};

use attempts::Login;
use download::Limits;

/// Time without any progress after which a transfer fails.
const PATIENCE: Duration = Duration::from_secs(5 * 60);

/// Error of an upload or a download.
#[derive(Debug, thiserror::Error)]
pub enum MediaError {
    /// The local file cannot be read or written.
    #[error("{0}")]
    File(#[from] io::Error),
    /// The message describes no file that this client supports.
    #[error("the message has no readable file: {0}")]
    Unreadable(String),
    /// The stored file does not match its message.
    #[error("{0}")]
    Damaged(String),
    /// The file is larger than the cluster allows.
    #[error("the file is too large: the cluster stores files up to {} MiB", .size_max >> 20)]
    TooLarge {
        /// Maximum length of a stored file in bytes.
        size_max: u64,
    },
    /// No node could be reached for too long.
    #[error("no connection to the media service: {0}")]
    Unreachable(String),
    /// A node refused the request.
    #[error("{0}")]
    Refused(#[from] Fault),
    /// The application cancelled the transfer, or its runtime stopped.
    #[error("cancelled")]
    Cancelled,
}

/// Access to the files of a cluster. Clones share the login.
#[derive(Debug, Clone)]
pub struct Media {
    login: Login,
    patience: Duration,
}

impl Client {
    /// Returns access to files, with the login of this client.
    #[must_use]
    pub fn media(&self) -> Media {
        Media { login: Login::Client(self.clone()), patience: PATIENCE }
    }
}

impl Media {
    /// Creates access to files without a connected client. `urls` are addresses of nodes for chat
    /// clients, `http://host:port`.
    #[must_use]
    pub fn new(urls: &[String], token: &str) -> Self {
        let login = Login::Token { urls: urls.to_vec(), token: token.to_owned() };
        Self { login, patience: PATIENCE }
    }

    /// Sets the time without any progress after which a transfer fails. Default: 5 minutes.
    #[must_use]
    pub fn with_patience(mut self, patience: Duration) -> Self {
        self.patience = patience;
        self
    }

    /// Encrypts and uploads a file. The result contains name and type of a file from a path.
    ///
    /// The content is compressed if that saves at least 10 %. Photos are not changed: they keep their
    /// size, and information such as the place where they were taken.
    ///
    /// The file is read twice, so it must not change until the end.
    pub fn upload(&self, content: impl Into<Content>) -> Transfer<Attachment> {
        upload::start(self.clone(), content.into(), |file| file.attachment)
    }

    /// Like [`Media::upload`], but the result also tells receivers the length of a compressed content.
    pub fn upload_sized(&self, content: impl Into<Content>) -> Transfer<SizedAttachment> {
        upload::start(self.clone(), content.into(), |file| file)
    }

    /// Downloads and decrypts a file. Returns the writer after the whole file is written and checked.
    ///
    /// After an error, delete the written part. The content of a file with `pack` can be much longer
    /// than its `size`, so use [`Media::download_sized`] for the files of other users.
    pub fn download<W>(&self, file: &Attachment, out: W) -> Transfer<W>
    where
        W: Write + Send + 'static,
    {
        download::start(self.clone(), file.clone(), Limits::NONE, out)
    }

    /// Like [`Media::download`], but writes at most `size_max` bytes.
    ///
    /// A larger file ends with [`MediaError::File`] of the kind [`io::ErrorKind::FileTooLarge`]. A file
    /// that unpacks to more than its message states ends with [`MediaError::Damaged`].
    pub fn download_sized<W>(&self, file: &SizedAttachment, size_max: u64, out: W) -> Transfer<W>
    where
        W: Write + Send + 'static,
    {
        let limits = Limits { stated: file.content_size(), size_max };
        download::start(self.clone(), file.attachment.clone(), limits, out)
    }

    /// Restarts the retention time of a file. Call it before forwarding a file in another message.
    /// Returns the new end of the retention time, in milliseconds since the Unix epoch.
    ///
    /// # Errors
    /// `not_found` if the file does not exist any more. [`MediaError`] lists the other errors.
    pub async fn keep(&self, file: &Attachment) -> Result<u64, MediaError> {
        #[derive(Deserialize)]
        struct Kept {
            until_ms: u64,
        }
        let mut attempts = self.attempts();
        loop {
            let node = attempts.node().await?;
            let path = format!("/v1/media/{}/keep", file.id);
            let token = Some(node.token.as_str());
            let call = http::call::<Kept>(&node.url, Method::POST, &path, token, None);
            match attempts.at(&node, call).await {
                Ok(kept) => return Ok(kept.until_ms),
                Err(interrupted) => attempts.failed(interrupted).await?,
            }
        }
    }
}

impl From<Failed> for http_requests::Interruption {
    fn from(failed: Failed) -> Self {
        match failed {
            Failed::Refused(fault) => Self::Refused(fault),
            other => Self::Broken(other.to_string()),
        }
    }
}
