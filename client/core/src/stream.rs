//! Stream: connection to a node, encrypted for `https://` addresses.

use std::io;
use std::sync::{Arc, OnceLock};

use rustls::pki_types::ServerName;
use rustls::{ClientConfig, RootCertStore};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;

use super::http::host_of;

/// Connection to a node.
pub(super) type Stream = Box<dyn Transport>;

/// Bytes in both directions.
pub(super) trait Transport: AsyncRead + AsyncWrite + Unpin + Send + Sync {}

impl<T: AsyncRead + AsyncWrite + Unpin + Send + Sync> Transport for T {}

/// Connects to the node at a valid address.
pub(super) async fn connect(url: &str) -> io::Result<Stream> {
    let host = host_of(url).unwrap_or_default();
    let is_encrypted = is_encrypted(url);
    let has_port = host.rsplit_once(':').is_some_and(|(_, port)| port.parse::<u16>().is_ok());
    let port = if is_encrypted { 443 } else { 80 };
    let stream = match has_port {
        true => TcpStream::connect(host).await?,
        false => TcpStream::connect(format!("{host}:{port}")).await?,
    };
    stream.set_nodelay(true)?;
    if !is_encrypted {
        return Ok(Box::new(stream));
    }
    let name = if has_port { host.rsplit_once(':').map_or(host, |(name, _)| name) } else { host };
    let name = ServerName::try_from(name.trim_matches(['[', ']']).to_owned());
    let connector = TlsConnector::from(trusted()?);
    Ok(Box::new(connector.connect(name.map_err(io::Error::other)?, stream).await?))
}

/// Returns whether connections to an address are encrypted.
fn is_encrypted(url: &str) -> bool {
    url.starts_with("https://") || url.starts_with("wss://")
}

/// Returns the settings for encryption, with the certificates that this machine trusts. The variable
/// `SSL_CERT_FILE` can name others.
fn trusted() -> io::Result<Arc<ClientConfig>> {
    static TRUSTED: OnceLock<Arc<ClientConfig>> = OnceLock::new();
    if let Some(trusted) = TRUSTED.get() {
        return Ok(Arc::clone(trusted));
    }
    let mut roots = RootCertStore::empty();
    let (added, _) =
        roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
    if added == 0 {
        return Err(io::Error::other("this machine has no CA certificates; install them"));
    }
    let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
    let config = ClientConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .map_err(io::Error::other)?
        .with_root_certificates(roots)
        .with_no_client_auth();
    Ok(Arc::clone(TRUSTED.get_or_init(|| Arc::new(config))))
}
