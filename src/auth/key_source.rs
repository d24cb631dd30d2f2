//! Key source: reads the public keys of an issuer from a file or from an address.

use std::path::{Path, PathBuf};

use hyper::Uri;

use super::discovery::Endpoints;
use super::issuer_http::IssuerHttp;
use super::issuer_keys::{self, Form, KeysRefused};
use crate::config;

/// Place of the public keys.
pub(super) struct KeySource {
    /// File or address, as in the configuration.
    pub(super) place: PathBuf,
    pub(super) form: Form,
    server: Option<Server>,
}

struct Server {
    address: Address,
    http: IssuerHttp,
}

enum Address {
    /// Address of the keys.
    Keys(String),
    /// Address of a provider. Its discovery document has the address of the keys.
    Provider(String),
}

impl KeySource {
    /// Returns the source that the configuration names.
    pub(super) fn new(settings: &config::Issuer) -> Result<Self, KeysRefused> {
        let file = |form, path: &Path| Self { place: path.to_owned(), form, server: None };
        let address = match (&settings.jwks_url, &settings.public_key, &settings.jwks) {
            (Some(url), ..) => Address::Keys(url.clone()),
            (None, Some(path), _) => return Ok(file(Form::Pem, path)),
            (None, None, Some(path)) => return Ok(file(Form::Jwks, path)),
            (None, None, None) => Address::Provider(settings.issuer.clone().unwrap_or_default()),
        };
        let (Address::Keys(url) | Address::Provider(url)) = &address;
        let place = PathBuf::from(url);
        let malformed = |what| KeysRefused::Malformed { path: place.clone(), what };
        url.parse::<Uri>().map_err(|error| malformed(format!("is no URL: {error}")))?;
        let http = IssuerHttp::new(url).map_err(malformed)?;
        Ok(Self { place, form: Form::Jwks, server: Some(Server { address, http }) })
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
            let read = tokio::task::spawn_blocking(move || issuer_keys::read(&path)).await;
            return read.map_err(|error| unreadable(std::io::Error::other(error)))?;
        };
        server.get().await.map_err(|why| unreadable(std::io::Error::other(why)))
    }
}

impl Server {
    async fn get(&self) -> Result<Vec<u8>, String> {
        let url = match &self.address {
            Address::Keys(url) => url.clone(),
            Address::Provider(issuer) => Endpoints::discover(&self.http, issuer).await?.jwks_uri,
        };
        self.http.get(&url).await.map(Vec::from)
    }
}
