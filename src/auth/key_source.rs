//! Key source: reads the public keys of an issuer from a file or from an address (`jwks_url`).

use std::path::{Path, PathBuf};
use std::time::Duration;

use bytes::Bytes;
use http_body_util::{BodyExt, Empty, Limited};
use hyper::header::{ACCEPT, LOCATION, USER_AGENT};
use hyper::{Request, Response, Uri};

use super::keys::{self, BYTES_MAX, Form, KeysRefused};
use crate::config;
use crate::http::client::{self, HttpsClient, KeepAlive};

/// Time in which the server must answer. Requests with an unknown key wait for it.
const TIMEOUT: Duration = Duration::from_secs(4);

/// Place of the public keys.
pub(super) struct KeySource {
    /// File or address, as in the configuration.
    pub(super) place: PathBuf,
    pub(super) form: Form,
    server: Option<Server>,
}

struct Server {
    address: Uri,
    client: HttpsClient<Empty<Bytes>>,
}

impl KeySource {
    /// Returns the source that the configuration names.
    pub(super) fn new(settings: &config::Issuer) -> Result<Self, KeysRefused> {
        if let Some(url) = &settings.jwks_url {
            let place = PathBuf::from(url);
            let malformed = |what| KeysRefused::Malformed { path: place.clone(), what };
            let address =
                url.parse::<Uri>().map_err(|error| malformed(format!("is no URL: {error}")))?;
            let client = client::https(KeepAlive::Off)
                .map_err(|source| malformed(format!("cannot use TLS: {source}")))?;
            return Ok(Self { place, form: Form::Jwks, server: Some(Server { address, client }) });
        }
        let (form, place) = match (&settings.public_key, &settings.jwks) {
            (Some(path), _) => (Form::Pem, path.clone()),
            (None, path) => (Form::Jwks, path.clone().unwrap_or_default()),
        };
        Ok(Self { place, form, server: None })
    }

    /// Returns whether the keys come from an address.
    pub(super) const fn is_remote(&self) -> bool {
        self.server.is_some()
    }

    /// Returns the file of the keys; `None` for an address.
    pub(super) fn file(&self) -> Option<&Path> {
        self.server.is_none().then_some(self.place.as_path())
    }

    /// Reads the keys, at most `BYTES_MAX` bytes.
    pub(super) async fn read(&self) -> Result<Vec<u8>, KeysRefused> {
        let unreadable = |source| KeysRefused::Unreadable { path: self.place.clone(), source };
        let Some(server) = &self.server else {
            let path = self.place.clone();
            let read = tokio::task::spawn_blocking(move || keys::read(&path)).await;
            return read.map_err(|error| unreadable(std::io::Error::other(error)))?;
        };
        let read = tokio::time::timeout(TIMEOUT, server.get()).await;
        read.unwrap_or_else(|_| Err(format!("no answer within {} s", TIMEOUT.as_secs())))
            .map_err(|why| unreadable(std::io::Error::other(why)))
    }
}

impl Server {
    async fn get(&self) -> Result<Vec<u8>, String> {
        let request = Request::get(self.address.clone())
            .header(ACCEPT, "application/json")
            .header(USER_AGENT, concat!("rookery/", env!("CARGO_PKG_VERSION")))
            .body(Empty::new())
            .map_err(|error| error.to_string())?;
        let response = self.client.request(request).await.map_err(|error| whole(&error))?;
        if !response.status().is_success() {
            return Err(unexpected(&response));
        }
        let body = Limited::new(response.into_body(), BYTES_MAX).collect().await;
        body.map(|body| body.to_bytes().into()).map_err(|error| error.to_string())
    }
}

/// Describes an answer without keys. Redirects are not followed, because the keys decide who may
/// log in.
fn unexpected<B>(response: &Response<B>) -> String {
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
