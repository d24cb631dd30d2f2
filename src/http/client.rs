//! HTTP clients: the one place that builds them, for nodes and for commands. Only `push` has a
//! connection pool of its own.
//!
//! All clients speak HTTP/1.1 and follow no redirects. Callers set the timeouts of their requests.

use std::io;
use std::path::Path;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use hyper::body::Body;
use hyper_rustls::{
    ConfigBuilderExt, FixedServerNameResolver, HttpsConnector, HttpsConnectorBuilder,
};
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::client::legacy::{Builder, Client};
use hyper_util::rt::{TokioExecutor, TokioTimer};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, ServerName};
use rustls::{ClientConfig, ConfigBuilder, RootCertStore, WantsVerifier};

use super::any_certificate::AnyCertificate;

/// Client for `https://` and `http://`, with request bodies of type `B`.
pub type HttpsClient<B> = Client<HttpsConnector<HttpConnector>, B>;

/// Client for `http://` only. It needs no CA certificates.
pub type PlainClient<B> = Client<HttpConnector, B>;

/// Reuse of a connection after its request.
#[derive(Debug, Clone, Copy)]
pub enum KeepAlive {
    /// Each request has a connection of its own.
    Off,
    /// An unused connection is closed after this time.
    For(Duration),
    /// An unused connection stays open until the server closes it. A later request replaces a
    /// connection that was unused for 90 s.
    Default,
}

/// Returns a client that checks servers with the CA certificates of this machine. A process reads
/// them once.
///
/// # Errors
/// This machine has no CA certificates.
pub fn https<B: Body<Data: Send> + Send>(keep_alive: KeepAlive) -> io::Result<HttpsClient<B>> {
    for_url("https://", keep_alive)
}

/// Returns a client like [`https`] for the service at `url`. For `http://`, this machine needs no CA
/// certificates. Without them, the client trusts no server at `https://`.
pub(crate) fn for_url<B: Body<Data: Send> + Send>(
    url: &str,
    keep_alive: KeepAlive,
) -> io::Result<HttpsClient<B>> {
    let settings = settings_for(url, machine_settings())?;
    let connector = HttpsConnectorBuilder::new().with_tls_config(settings);
    Ok(builder(keep_alive).build(connector.https_or_http().enable_http1().build()))
}

/// Adds TLS to a connector for `https://` addresses, with the CA certificates of this machine.
pub(crate) fn with_tls<C>(connector: C) -> io::Result<HttpsConnector<C>> {
    let builder = HttpsConnectorBuilder::new().with_tls_config(machine_settings()?);
    Ok(builder.https_or_http().enable_http1().wrap_connector(connector))
}

fn settings_for(url: &str, machine: io::Result<ClientConfig>) -> io::Result<ClientConfig> {
    if machine.is_err() && url.starts_with("http://") {
        return Ok(tls()?.with_root_certificates(RootCertStore::empty()).with_no_client_auth());
    }
    machine
}

/// Returns a client like [`https`] that requires the certificate for `name` from each address, and
/// never sends without encryption.
pub fn https_for<B: Body<Data: Send> + Send>(name: &str) -> io::Result<HttpsClient<B>> {
    with_fixed_name(machine_settings()?, name)
}

/// Returns a client like [`https_for`] that accepts any certificate. It must send no secret.
pub(crate) fn unverified_for<B: Body<Data: Send> + Send>(name: &str) -> io::Result<HttpsClient<B>> {
    let settings = tls()?.dangerous().with_custom_certificate_verifier(Arc::new(AnyCertificate));
    with_fixed_name(settings.with_no_client_auth(), name)
}

fn with_fixed_name<B: Body<Data: Send> + Send>(
    settings: ClientConfig,
    name: &str,
) -> io::Result<HttpsClient<B>> {
    let name = ServerName::try_from(name.to_owned()).map_err(io::Error::other)?;
    let connector = HttpsConnectorBuilder::new().with_tls_config(settings).https_only();
    let connector = connector.with_server_name_resolver(FixedServerNameResolver::new(name));
    Ok(builder(KeepAlive::Off).build(connector.enable_http1().build()))
}

/// Returns the TLS settings with the CA certificates of this machine.
pub(crate) fn machine_settings() -> io::Result<ClientConfig> {
    static MACHINE: OnceLock<ClientConfig> = OnceLock::new();
    if let Some(settings) = MACHINE.get() {
        return Ok(settings.clone());
    }
    let loaded = tls()?.with_native_roots().map_err(no_certificates)?;
    Ok(MACHINE.get_or_init(|| loaded.with_no_client_auth()).clone())
}

/// Returns a client that checks servers only with the CA certificates in a PEM file.
pub(crate) fn https_trusting<B: Body<Data: Send> + Send>(
    file: &Path,
    keep_alive: KeepAlive,
) -> io::Result<HttpsClient<B>> {
    let failed = |why: String| io::Error::other(format!("{}: {why}", file.display()));
    let text = std::fs::read(file).map_err(|error| failed(error.to_string()))?;
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(CertificateDer::pem_slice_iter(&text).map_while(Result::ok));
    if roots.is_empty() {
        return Err(failed("no certificate in PEM format".to_owned()));
    }
    let settings = tls()?.with_root_certificates(roots).with_no_client_auth();
    let connector = HttpsConnectorBuilder::new().with_tls_config(settings);
    Ok(builder(keep_alive).build(connector.https_only().enable_http1().build()))
}

/// Returns a client without encryption.
#[must_use]
pub fn plain<B: Body<Data: Send> + Send>(keep_alive: KeepAlive) -> PlainClient<B> {
    builder(keep_alive).build_http()
}

/// Returns the last cause of a failed request, such as "Connection refused".
#[must_use]
pub fn root_cause(error: &dyn std::error::Error) -> String {
    error.source().map_or_else(|| error.to_string(), root_cause)
}

/// Returns a client without encryption for large bodies between nodes. `buffer_max` is the size of
/// the buffers of one connection, in bytes.
pub(crate) fn for_files<B: Body<Data: Send> + Send>(
    keep_alive: KeepAlive,
    connect_within: Duration,
    buffer_max: usize,
) -> PlainClient<B> {
    let mut connector = HttpConnector::new();
    connector.set_connect_timeout(Some(connect_within));
    connector.set_nodelay(true);
    builder(keep_alive).http1_max_buf_size(buffer_max).build(connector)
}

fn no_certificates(error: io::Error) -> io::Error {
    io::Error::other(format!(
        "https needs CA certificates: install the package ca-certificates, or name a file in \
         SSL_CERT_FILE ({error})"
    ))
}

fn tls() -> io::Result<ConfigBuilder<ClientConfig, WantsVerifier>> {
    let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
    let builder = ClientConfig::builder_with_provider(provider);
    builder.with_safe_default_protocol_versions().map_err(io::Error::other)
}

fn builder(keep_alive: KeepAlive) -> Builder {
    let mut builder = Client::builder(TokioExecutor::new());
    match keep_alive {
        KeepAlive::Off => builder.pool_max_idle_per_host(0),
        KeepAlive::For(idle) => builder.pool_timer(TokioTimer::new()).pool_idle_timeout(idle),
        KeepAlive::Default => &mut builder,
    };
    builder
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_service_at_https_needs_ca_certificates() {
        let without = |url| settings_for(url, Err(io::ErrorKind::NotFound.into()));
        assert!(without("http://127.0.0.1:9000").is_ok());
        assert!(without("https://127.0.0.1:9000").is_err());
    }
}
