//! Scanner: asks a service of the operator before the first download of a file.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use actors::files::FileId;
use axum::body::Body;
use axum::http::header::{CONTENT_LENGTH, CONTENT_TYPE};
use axum::http::{Request, StatusCode};
use tokio::sync::OnceCell;

use crate::api::{Code, Problem};
use crate::http::client::{self, HttpsClient, KeepAlive};
use crate::media::Media;
use crate::media::api::headers::MEDIA_ID;
use crate::media::replication::download::Download;
use crate::media::replication::error::blocked;
use crate::media::replication::lookup::FileLocation;

/// Time for the answer of the service.
const WITHIN: Duration = Duration::from_secs(120);
/// Maximum number of remembered answers.
const KNOWN_MAX: usize = 50_000;

/// Answer about one file. Requests that arrive while it is missing wait for it.
type AnswerCell = Arc<OnceCell<bool>>;

/// Client of the service.
pub(crate) struct Scanner {
    url: String,
    client: HttpsClient<Body>,
    known: Mutex<HashMap<FileId, AnswerCell>>,
}

impl Scanner {
    /// Creates the client. Fails for `https://` if this machine has no CA certificates.
    pub(crate) fn new(url: &str) -> std::io::Result<Self> {
        let client = client::for_url(url, KeepAlive::Default)?;
        Ok(Self { url: url.to_owned(), client, known: Mutex::default() })
    }

    fn pending(&self, id: &FileId) -> AnswerCell {
        let mut known = self.known.lock().unwrap_or_else(PoisonError::into_inner);
        if known.len() >= KNOWN_MAX {
            known.clear();
        }
        Arc::clone(known.entry(*id).or_default())
    }

    /// Sends the file. Returns whether the service permits it.
    async fn ask(&self, found: &FileLocation) -> Result<bool, String> {
        let size = found.stored.size;
        let request = Request::post(&self.url)
            .header(CONTENT_TYPE, "application/octet-stream")
            .header(CONTENT_LENGTH, size)
            .header(MEDIA_ID, found.id.to_string())
            .body(Download::new(found, 0..size).into_body(None, None))
            .map_err(|error| error.to_string())?;
        let answer = tokio::time::timeout(WITHIN, self.client.request(request)).await;
        let answer = answer.map_err(|_| "no answer in time".to_owned())?;
        match answer.map_err(|error| error.to_string())?.status() {
            StatusCode::OK => Ok(true),
            StatusCode::FORBIDDEN => Ok(false),
            status => Err(format!("HTTP status {status}")),
        }
    }
}

impl Media {
    /// Refuses a file that the service of the operator does not permit, and blocks it.
    pub(in crate::media) async fn scan(&self, found: &FileLocation) -> Result<(), Problem> {
        let Some(scanner) = &self.scanner else {
            return Ok(());
        };
        let pending = scanner.pending(&found.id);
        let answer = pending.get_or_try_init(|| scanner.ask(found)).await;
        match answer {
            Ok(true) => Ok(()),
            Ok(false) => {
                self.block(&found.id).await?;
                Err(blocked())
            }
            Err(error) => {
                tracing::warn!(file = %found.id, error, "file not scanned: check media.scan_url");
                let detail = "this file was not checked yet; try again later";
                Err(Problem::new(Code::Unavailable, detail).after(Duration::from_secs(5)))
            }
        }
    }
}
