//! TLS handshake: chooses the certificate and the version of HTTP for a connection.
//!
//! Promises  a thread computes only a few handshakes before its other tasks run again. Client
//!           addresses take turns.

use std::fmt::Debug;
use std::io;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use actors::clock;
use async_trait::async_trait;
use rustls::ServerConfig;
use rustls::crypto::aws_lc_rs;
use rustls::server::{Acceptor, ClientHello, ResolvesServerCert};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::task::yield_now;
use tokio::time::{timeout, timeout_at};
use tokio_rustls::LazyConfigAcceptor;
use tokio_rustls::server::TlsStream;

use crate::shares::Turns;

/// First byte of an encrypted connection: the type of a handshake record (RFC 8446, section 5.1).
pub(super) const FIRST_BYTE: u8 = 22;
/// Name of HTTP/1.1 in a handshake (ALPN).
pub(super) const HTTP_1: &[u8] = b"http/1.1";
/// Name of HTTP/2 in a handshake.
pub(super) const HTTP_2: &[u8] = b"h2";
/// Time in which a client must complete the handshake, not counting the wait for its turn.
const WITHIN: Duration = Duration::from_secs(5);
/// Maximum wait for that turn.
const WAIT_MAX: Duration = Duration::from_secs(5);
/// Maximum number of handshakes that a thread computes in a row: about 4 ms of CPU time.
const BATCH_MAX: usize = 16;

thread_local! {
    /// Places in the next batch of this thread.
    static BATCH: Arc<Semaphore> = Arc::new(Semaphore::new(BATCH_MAX));
    /// Handshakes that wait for such a place, by client address.
    static ADDRESSES: Arc<Turns<IpAddr>> = Turns::new(BATCH_MAX);
}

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

/// Encrypts a connection with a client at the address `from`.
pub(super) async fn accept<S>(
    source: &dyn CertificateSource,
    stream: S,
    from: IpAddr,
) -> io::Result<TlsStream<S>>
where
    S: AsyncRead + AsyncWrite + Unpin,
{
    let handshake = async {
        let deadline = clock::monotonic() + WITHIN;
        let acceptor = LazyConfigAcceptor::new(Acceptor::default(), stream);
        let begun = timeout_at(deadline.into(), acceptor).await??;
        let hello = Hello::from(begun.client_hello());
        let server = timeout_at(deadline.into(), source.select(hello)).await?;
        let server = server.ok_or_else(|| io::Error::other("no certificate"))?;
        // If the wait counted, an overloaded node would compute handshakes that then time out.
        let remaining = deadline.saturating_duration_since(clock::monotonic());
        let place = timeout(WAIT_MAX, place_in_batch(from)).await?;
        // This call computes the key exchange and the signature.
        let rest = begun.into_stream(server);
        drop(place);
        timeout(remaining, rest).await?
    };
    // The state of a handshake is large, and would stay in the task of the connection.
    Box::pin(handshake).await
}

/// Waits for a place in a batch, and then until the other tasks of the thread have run.
async fn place_in_batch(from: IpAddr) -> Option<OwnedSemaphorePermit> {
    let ticket = ADDRESSES.with(|addresses| addresses.enter(from));
    let place = ticket.in_turn(BATCH.with(Arc::clone).acquire_owned()).await;
    yield_now().await;
    place.ok()
}

#[cfg(test)]
mod tests {
    use std::sync::Mutex;

    use rustls::sign::CertifiedKey;
    use rustls::{ClientConfig, ClientConnection, RootCertStore};
    use tokio::io::{empty, join};
    use tokio::task::JoinSet;

    use super::*;

    /// Source without a certificate. Records the host of each handshake that needs a signature.
    #[derive(Debug, Clone, Default)]
    struct Recorder(Arc<Mutex<Vec<String>>>);

    #[async_trait]
    impl CertificateSource for Recorder {
        async fn select(&self, _hello: Hello) -> Option<Arc<ServerConfig>> {
            server_config(Arc::new(self.clone())).ok().map(Arc::new)
        }
    }

    impl ResolvesServerCert for Recorder {
        fn resolve(&self, hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
            self.0.lock().unwrap().push(hello.server_name()?.to_owned());
            None
        }
    }

    fn client_hello(host: &'static str) -> Vec<u8> {
        let client = ClientConfig::builder_with_provider(Arc::new(aws_lc_rs::default_provider()))
            .with_safe_default_protocol_versions()
            .unwrap()
            .with_root_certificates(RootCertStore::empty())
            .with_no_client_auth();
        let mut client = ClientConnection::new(Arc::new(client), host.try_into().unwrap()).unwrap();
        let mut hello = Vec::new();
        client.write_tls(&mut hello).unwrap();
        hello
    }

    #[tokio::test]
    async fn a_burst_of_handshakes_delays_neither_other_tasks_nor_other_addresses() {
        let (recorder, mut tasks) = (Recorder::default(), JoinSet::new());
        let mut clients = vec![(client_hello("burst.test"), 1); 200];
        clients.push((client_hello("single.test"), 2));
        for (hello, address) in clients {
            let (source, stream) = (recorder.clone(), join(io::Cursor::new(hello), empty()));
            let from = IpAddr::from([192, 0, 2, address]);
            tasks.spawn(async move { accept(&source, stream, from).await.is_ok() });
        }
        let computed = Arc::clone(&recorder.0);
        let before_task = tokio::spawn(async move { computed.lock().unwrap().len() });
        let before_task = before_task.await.unwrap();
        assert!(before_task <= 3 * BATCH_MAX, "{before_task}");
        tasks.join_all().await;
        let hosts = recorder.0.lock().unwrap();
        let before_single = hosts.iter().position(|host| host == "single.test").unwrap();
        assert!(before_single < 100, "{before_single}");
        assert_eq!(hosts.len(), 201);
    }
}
