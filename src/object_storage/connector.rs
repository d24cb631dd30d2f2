//! Connector: sends the requests of the crate `object_store` with the HTTP client of this program.
//!
//! Without it, the crate would link a second HTTP client.

use std::error::Error;
use std::time::Duration;

use async_trait::async_trait;
use http_body_util::BodyExt;
use object_store::ClientOptions;
use object_store::client::{
    HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpRequestBody,
    HttpResponse, HttpResponseBody, HttpService,
};

use crate::config;
use crate::http::client::{self, HttpsClient, KeepAlive};

/// Time in which the bucket must begin its answer. A part of 8 MiB can take a while to send.
const ANSWER: Duration = Duration::from_secs(60);
/// Time after which an unused connection is closed.
const IDLE: Duration = Duration::from_secs(30);

/// Source of the HTTP client of a bucket.
#[derive(Debug)]
pub(super) struct Connector(pub(super) HttpClient);

#[derive(Debug)]
struct Service(HttpsClient<HttpRequestBody>);

/// Returns a client that sends each request once. Fails if the bucket needs CA certificates, and
/// this machine has none.
pub(super) fn http_client(bucket: &config::Bucket) -> std::io::Result<HttpClient> {
    let url = bucket.endpoint.as_ref().unwrap_or(&bucket.url);
    Ok(HttpClient::new(Service(client::for_url(url, KeepAlive::For(IDLE))?)))
}

impl HttpConnector for Connector {
    fn connect(&self, _options: &ClientOptions) -> object_store::Result<HttpClient> {
        Ok(self.0.clone())
    }
}

#[async_trait]
impl HttpService for Service {
    async fn call(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        let answer = tokio::time::timeout(ANSWER, self.0.request(request)).await;
        let answer = answer.map_err(|late| HttpError::new(HttpErrorKind::Timeout, late))?;
        let answer = answer.map_err(|error| {
            let kind = if error.is_connect() { HttpErrorKind::Connect } else { kind(&error) };
            HttpError::new(kind, error)
        })?;
        let body = |body: hyper::body::Incoming| {
            HttpResponseBody::new(body.map_err(|error| HttpError::new(kind(&error), error)))
        };
        Ok(answer.map(body))
    }
}

/// Returns the kind of an error, which decides whether the request is repeated.
fn kind(error: &(dyn Error + 'static)) -> HttpErrorKind {
    let mut cause = Some(error);
    while let Some(error) = cause.filter(|error| !error.is::<hyper::Error>()) {
        cause = error.source();
    }
    match cause.and_then(|cause| cause.downcast_ref::<hyper::Error>()) {
        Some(error) if error.is_timeout() => HttpErrorKind::Timeout,
        Some(_) => HttpErrorKind::Interrupted,
        None => HttpErrorKind::Request,
    }
}
