//! Issuer HTTP: requests to the servers of an issuer, with limits for time and size.

use std::time::Duration;

use bytes::Bytes;
use http_body_util::{BodyExt, Full, Limited};
use hyper::header::{ACCEPT, LOCATION, USER_AGENT};
use hyper::http::request::Builder;
use hyper::{Request, Response};

use super::issuer_keys::BYTES_MAX;
use crate::http::client::{self, HttpsClient, KeepAlive};

/// Time in which a server must answer. On a small machine, a provider needs seconds to check the
/// client secret.
const TIMEOUT: Duration = Duration::from_secs(20);

/// HTTP client for an issuer. Its errors are texts for the operator's log.
pub(super) struct IssuerHttp(HttpsClient<Full<Bytes>>);

impl IssuerHttp {
    pub(super) fn new(url: &str) -> Result<Self, String> {
        let client = client::for_url(url, KeepAlive::Off);
        client.map(Self).map_err(|error| format!("cannot use TLS: {error}"))
    }

    /// Returns the body of a successful answer.
    pub(super) async fn get(&self, url: &str) -> Result<Bytes, String> {
        let answer = self.send(Request::get(url), String::new()).await?;
        if answer.status().is_success() { Ok(answer.into_body()) } else { Err(unexpected(&answer)) }
    }

    /// Returns an answer of any status, with at most `BYTES_MAX` bytes.
    pub(super) async fn send(
        &self,
        head: Builder,
        body: String,
    ) -> Result<Response<Bytes>, String> {
        let request = head
            .header(ACCEPT, "application/json")
            .header(USER_AGENT, concat!("rookery/", env!("CARGO_PKG_VERSION")))
            .body(Full::from(body))
            .map_err(|error| error.to_string())?;
        let read = async {
            let answer = self.0.request(request).await.map_err(|error| whole(&error))?;
            let (head, body) = answer.into_parts();
            let body = Limited::new(body, BYTES_MAX).collect().await;
            Ok(Response::from_parts(head, body.map_err(|error| error.to_string())?.to_bytes()))
        };
        let read = tokio::time::timeout(TIMEOUT, read).await;
        read.unwrap_or_else(|_| Err(format!("no answer within {} s", TIMEOUT.as_secs())))
    }
}

/// Describes an unsuccessful answer. Redirects are not followed, because the answers decide who may
/// log in.
pub(super) fn unexpected<B>(response: &Response<B>) -> String {
    let target = response.headers().get(LOCATION).and_then(|target| target.to_str().ok());
    match target {
        Some(target) => format!(
            "the server answered {} with a redirect to {target:?}; use that address",
            response.status()
        ),
        None => format!("the server answered {}", response.status()),
    }
}

/// Returns an error with its sources: the first one alone says only that the request failed.
fn whole(error: &dyn std::error::Error) -> String {
    let mut text = error.to_string();
    let mut source = error.source();
    while let Some(error) = source {
        text = format!("{text}: {error}");
        source = error.source();
    }
    text
}
