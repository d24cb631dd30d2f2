//! Unlinked lookup: one request and answer on the port of the links, between nodes without a link.
//!
//! ```text
//! request    `MARK` | TLS handshake | length u32 | bytes
//! answer     length u32 | bytes
//! ```
//! The first byte distinguishes a lookup from the connections of a link (`accept_guard`). The
//! handshake proves the cookie, so a lookup is encrypted even if the links are not.

use std::io;
use std::sync::Arc;

use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::TcpStream;

use super::encryption::Encryption;
use super::{Inbound, LinksError, dialer};

/// First byte of a lookup.
pub(super) const MARK: u8 = b'?';
/// Maximum size of a request or an answer, in bytes.
const BYTES_MAX: u32 = 1 << 20;

/// Client for lookups. Cheap to clone.
#[derive(Clone)]
pub struct Lookup(pub(super) Arc<Encryption>);

impl Lookup {
    /// Derives the key from the cookie. Takes some tens of milliseconds.
    pub fn new(cookie: &str) -> Result<Self, LinksError> {
        Ok(Self(Arc::new(Encryption::new(cookie).map_err(LinksError::Key)?)))
    }

    /// Sends a request to the node at `host:port`, and returns its answer. The caller limits the time.
    pub async fn ask(&self, address: &str, request: &[u8]) -> io::Result<Vec<u8>> {
        let mut stream = dialer::connect(address).await?;
        stream.write_u8(MARK).await?;
        let mut stream = self.0.connect(stream).await?;
        write(&mut stream, request).await?;
        read(&mut stream).await
    }

    /// Answers the request on a connection that begins with `MARK`.
    pub(super) async fn answer(
        &self,
        mut stream: TcpStream,
        inbound: &dyn Inbound,
    ) -> io::Result<()> {
        stream.read_u8().await?;
        let mut stream = self.0.accept(stream).await?;
        if let Some(answer) = inbound.look_up(&read(&mut stream).await?) {
            write(&mut stream, &answer).await?;
        }
        stream.shutdown().await
    }
}

async fn read(stream: &mut (impl AsyncRead + Unpin)) -> io::Result<Vec<u8>> {
    let length = stream.read_u32().await?;
    if length > BYTES_MAX {
        return Err(io::ErrorKind::InvalidData.into());
    }
    let mut bytes = vec![0; length as usize];
    stream.read_exact(&mut bytes).await?;
    Ok(bytes)
}

async fn write(stream: &mut (impl AsyncWrite + Unpin), bytes: &[u8]) -> io::Result<()> {
    let length = u32::try_from(bytes.len()).map_err(io::Error::other)?;
    stream.write_all(&[&length.to_be_bytes(), bytes].concat()).await?;
    stream.flush().await
}
