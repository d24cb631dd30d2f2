//! TLS handshake: chooses the certificate and the version of HTTP for a connection.

use std::fmt::Debug;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use rustls::ServerConfig;
use rustls::crypto::aws_lc_rs;
use rustls::server::{Acceptor, ClientHello, ResolvesServerCert};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::time::timeout;
use tokio_rustls::LazyConfigAcceptor;
use tokio_rustls::server::TlsStream;

/// First byte of an encrypted connection: the type of a handshake record (RFC 8446, section 5.1).
pub(super) const FIRST_BYTE: u8 = 22;
/// Name of HTTP/1.1 in a handshake (ALPN).
pub(super) const HTTP_1: &[u8] = b"http/1.1";
/// Name of HTTP/2 in a handshake.
pub(super) const HTTP_2: &[u8] = b"h2";
/// Time in which a client must complete the handshake.
const WITHIN: Duration = Duration::from_secs(5);

/// First message of a client.
#[derive(Debug)]
pub struct Hello {
    /// Requested host (SNI), in lower case.
    pub name: Option<String>,
    /// Offered application protocols (ALPN).
    pub protocols: Vec<Vec<u8>>,
}

/// Certificates of a listener.
#[async_trait]
pub trait CertificateSource: Debug + Send + Sync {
    /// Returns the settings for one connection. `None` closes it.
    async fn select(&self, hello: Hello) -> Option<Arc<ServerConfig>>;
}

impl From<ClientHello<'_>> for Hello {
    fn from(hello: ClientHello<'_>) -> Self {
        Self {
            name: hello.server_name().map(str::to_ascii_lowercase),
            protocols: hello.alpn().into_iter().flatten().map(<[u8]>::to_vec).collect(),
        }
    }
}

/// Returns the settings for HTTP with a certificate.
pub(crate) fn server_config(
    certificate: Arc<dyn ResolvesServerCert>,
) -> Result<ServerConfig, rustls::Error> {
    let mut server = ServerConfig::builder_with_provider(Arc::new(aws_lc_rs::default_provider()))
        .with_safe_default_protocol_versions()?
        .with_no_client_auth()
        .with_cert_resolver(certificate);
    server.alpn_protocols = vec![HTTP_2.to_vec(), HTTP_1.to_vec()];
    Ok(server)
}

/// Encrypts a connection.
pub(super) async fn accept<S>(source: &dyn CertificateSource, stream: S) -> io::Result<TlsStream<S>>
where
    S: AsyncRead + AsyncWrite + Unpin,
{
    let handshake = async {
        let begun = LazyConfigAcceptor::new(Acceptor::default(), stream).await?;
        let hello = Hello::from(begun.client_hello());
        let server = source.select(hello).await;
        begun.into_stream(server.ok_or_else(|| io::Error::other("no certificate"))?).await
    };
    // The state of a handshake is large, and would stay in the task of the connection.
    timeout(WITHIN, Box::pin(handshake)).await?
}
