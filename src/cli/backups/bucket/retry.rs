//! Retry: repeats the HTTP requests to a bucket with the patience of a batch job.
//!
//! It lies below the client of the bucket, so it repeats each page of a listing by itself, and sees
//! status and code of each answer.

use std::error::Error;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use actors::clock;
use async_trait::async_trait;
use http_body_util::{BodyExt as _, Limited};
use hyper::StatusCode;
use hyper::header::CONTENT_LENGTH;
use object_store::client::{
    HttpClient, HttpError, HttpErrorKind, HttpRequest, HttpResponse, HttpService,
};
use rand::Rng as _;
use rookery::http::client::root_cause;
use tokio::time::{sleep, timeout};

/// Time for one attempt.
pub(super) const ATTEMPT_WITHIN: Duration = Duration::from_secs(100);
/// Time for which a backup or a restore repeats a request.
const PATIENCE: Duration = Duration::from_secs(240);
/// The same for a refusal before the first success. The key or the name is then probably wrong.
const FIRST_REFUSAL_FOR: Duration = Duration::from_secs(5);
/// The same for a missing connection before the first success.
const FIRST_CONNECTION_FOR: Duration = Duration::from_secs(20);
/// First pause. Each further one is twice as long.
const PAUSE: Duration = Duration::from_millis(200);
const PAUSE_MAX: Duration = Duration::from_secs(10);
/// Shortest time between two messages about the waiting.
const TELL_EVERY: Duration = Duration::from_secs(60);
/// Maximum size of an answer, in bytes. A piece and a page of a listing are smaller.
const BODY_MAX: usize = 16 << 20;
/// Maximum length of the printed code and message of a bucket, in characters.
const TEXT_MAX: usize = 300;
/// Time for which the check of a bucket repeats a request.
const CHECK_FOR: Duration = Duration::from_secs(10);

/// Reason why a command opens a bucket. It decides how long requests are repeated.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Purpose {
    /// `setup` tests the bucket.
    Check,
    /// The operator has typed the address and the key, possibly wrongly.
    Typed,
    /// The nodes have stored the bucket after a check.
    Scheduled,
}

/// HTTP client that turns each final failure into a [`Trouble`].
#[derive(Debug)]
pub(super) struct Retry {
    client: HttpClient,
    patience: Duration,
    has_worked: AtomicBool,
    told: Mutex<Option<Instant>>,
}

/// Failure of one attempt.
#[derive(Debug, thiserror::Error)]
pub(super) enum Trouble {
    #[error("{}", format!("status {}, {code} {message}", status.as_u16()).trim_end())]
    Refused { status: StatusCode, code: String, message: String },
    #[error("{0}")]
    NoConnection(String),
    #[error("{0}")]
    NoAnswer(String),
}

impl Trouble {
    /// Finds the trouble among the causes of an error.
    pub(super) fn of<'a>(error: &'a (dyn Error + 'static)) -> Option<&'a Self> {
        error.downcast_ref().or_else(|| Self::of(error.source()?))
    }

    /// Returns whether the bucket exists, and lacks the object.
    pub(super) fn is_missing_key(&self) -> bool {
        matches!(self, Self::Refused { code, .. } if code == "NoSuchKey" || code == "BlobNotFound")
    }

    /// Reads an error in the XML of Amazon, Google and Azure.
    fn refused(status: StatusCode, body: &[u8]) -> Self {
        let body = String::from_utf8_lossy(body);
        let element = |start: &str| -> Option<String> {
            let (text, _) = body.split_once(start)?.1.split_once('<')?;
            Some(text.chars().filter(|c| !c.is_control()).take(TEXT_MAX).collect())
        };
        let code = element("<Code>").or(status.canonical_reason().map(str::to_owned));
        let message = element("<Message>").filter(|text| !text.is_empty());
        let message = message.map(|text| format!("({text})"));
        Self::Refused {
            status,
            code: code.unwrap_or_default(),
            message: message.unwrap_or_default(),
        }
    }

    /// Returns the time for which a request is repeated. Some services refuse a part of the valid
    /// requests for an hour after a key or a bucket was made.
    fn patience(&self, has_worked: bool) -> Duration {
        let unless_first = |first| if has_worked { PATIENCE } else { first };
        match self {
            Self::NoAnswer(_) => PATIENCE,
            Self::NoConnection(_) => unless_first(FIRST_CONNECTION_FOR),
            Self::Refused { status, code, .. } => match status.as_u16() {
                _ if self.is_missing_key() => Duration::ZERO,
                400 if code == "RequestTimeout" => PATIENCE,
                401 | 403 | 404 => unless_first(FIRST_REFUSAL_FOR),
                408 | 409 | 429 | 500 | 502.. => PATIENCE,
                _ => Duration::ZERO,
            },
        }
    }
}

impl Retry {
    pub(super) fn new(client: HttpClient, purpose: Purpose) -> Self {
        let patience = if purpose == Purpose::Check { CHECK_FOR } else { PATIENCE };
        let has_worked = AtomicBool::new(purpose == Purpose::Scheduled);
        Self { client, patience, has_worked, told: Mutex::default() }
    }

    /// Sends a request, and reads the whole answer, because that can fail, too.
    async fn attempt(&self, request: HttpRequest) -> Result<HttpResponse, Trouble> {
        let response = self.client.execute(request).await.map_err(|error| match error.kind() {
            HttpErrorKind::Connect => Trouble::NoConnection(root_cause(&error)),
            HttpErrorKind::Timeout => Trouble::NoAnswer("no answer in time".to_owned()),
            _ => Trouble::NoAnswer(root_cause(&error)),
        })?;
        let length = response.headers().get(CONTENT_LENGTH).and_then(|it| it.to_str().ok());
        if response.status().is_success() && length.and_then(|it| it.parse().ok()) > Some(BODY_MAX)
        {
            // The caller refuses the object by its size.
            return Ok(response);
        }
        let (head, body) = response.into_parts();
        let body = Limited::new(body, BODY_MAX).collect().await;
        let body = body.map_err(|error| Trouble::NoAnswer(root_cause(&*error)))?.to_bytes();
        if !head.status.is_success() {
            return Err(Trouble::refused(head.status, &body));
        }
        Ok(HttpResponse::from_parts(head, body.into()))
    }

    fn tell(&self, trouble: &Trouble, patience: Duration) {
        let (now, mut told) =
            (clock::monotonic(), self.told.lock().unwrap_or_else(PoisonError::into_inner));
        if told.is_none_or(|at| now >= at + TELL_EVERY) {
            *told = Some(now);
            eprintln!("waiting up to {} s for the bucket: {trouble}", patience.as_secs());
        }
    }
}

#[async_trait]
impl HttpService for Retry {
    async fn call(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        let (began, mut pause) = (clock::monotonic(), PAUSE);
        loop {
            let trouble = match timeout(ATTEMPT_WITHIN, self.attempt(request.clone())).await {
                Ok(Ok(response)) => {
                    self.has_worked.store(true, Ordering::Relaxed);
                    return Ok(response);
                }
                Ok(Err(trouble)) => trouble,
                Err(_) => Trouble::NoAnswer("no complete answer in time".to_owned()),
            };
            let patience =
                trouble.patience(self.has_worked.load(Ordering::Relaxed)).min(self.patience);
            if clock::monotonic() >= began + patience {
                return Err(HttpError::new(HttpErrorKind::Unknown, trouble));
            }
            if pause > PAUSE {
                self.tell(&trouble, patience);
            }
            // The requests that have failed together must not return together.
            let share = rand::rng().random_range(0.5..1.0);
            sleep(pause.mul_f64(share)).await;
            pause = (pause * 2).min(PAUSE_MAX);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn refused(status: u16, code: &str) -> Trouble {
        let body = format!("<Error><Code>{code}</Code><Message></Message></Error>");
        Trouble::refused(StatusCode::from_u16(status).unwrap(), body.as_bytes())
    }

    #[test]
    fn only_a_missing_key_is_missing_and_a_refusal_passes_once_the_key_has_worked() {
        for (status, code, first, later) in [
            (503, "SlowDown", PATIENCE, PATIENCE),
            (403, "AccessDenied", FIRST_REFUSAL_FOR, PATIENCE),
            (404, "NoSuchBucket", FIRST_REFUSAL_FOR, PATIENCE),
            (404, "NoSuchKey", Duration::ZERO, Duration::ZERO),
            (301, "PermanentRedirect", Duration::ZERO, Duration::ZERO),
            (501, "NotImplemented", Duration::ZERO, Duration::ZERO),
        ] {
            let trouble = refused(status, code);
            assert_eq!(
                [false, true].map(|has_worked| trouble.patience(has_worked)),
                [first, later]
            );
            assert_eq!(trouble.is_missing_key(), code == "NoSuchKey");
            assert_eq!(trouble.to_string(), format!("status {status}, {code}"));
        }
        let of_a_proxy = Trouble::refused(StatusCode::NOT_FOUND, b"<html>");
        assert!(!of_a_proxy.is_missing_key() && of_a_proxy.to_string() == "status 404, Not Found");
    }
}
