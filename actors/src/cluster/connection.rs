//! Connection to another node: an encrypted byte stream whose writes never wait.
//!
//! `ractor_cluster` gets the halves of a control connection, and a session those of a bulk connection.

use std::future::poll_fn;
use std::io;
use std::ops::RangeInclusive;
use std::pin::{Pin, pin};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::task::{Context, Poll, ready};

use bytes::{Bytes, BytesMut};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::sync::Notify;
use tokio::sync::oneshot;
use tokio::time::Sleep;

use super::encryption::Tls;
use super::frame::SPARE_BYTES_MAX;

/// Free space in the buffer before each read, in bytes.
const READ_BYTES: usize = 16 * 1024;
/// Maximum number of bytes from a connection before its session is ready. A handshake takes a few
/// hundred.
pub(super) const EARLY_BYTES_MAX: usize = 16 * 1024;

/// First bytes of encrypted messages. Others begin with a length, whose first byte is 0.
const TLS_RECORDS: RangeInclusive<u8> = 0x14..=0x17;
/// Answer to a peer that encrypts, which then knows that this node does not: an empty message.
const NOT_ENCRYPTED: [u8; 8] = [0; 8];

/// Limits of a connection until its session is ready. Dropping them completes its
/// `HandshakeOutcome`.
pub(super) struct HandshakeLimits {
    pub(super) passed: oneshot::Receiver<()>,
    pub(super) deadline: Pin<Box<Sleep>>,
    pub(super) bytes_left: usize,
    pub(super) settle: oneshot::Sender<OtherCookie>,
}

/// The peer has another cookie, or only one of the two encrypts.
#[derive(Debug)]
pub(super) struct OtherCookie;

impl HandshakeLimits {
    /// Completes when the limits are lifted. Fails if one of them is exceeded.
    fn poll_over(&mut self, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        match Pin::new(&mut self.passed).poll(context) {
            Poll::Ready(Ok(())) => return Poll::Ready(Ok(())),
            Poll::Ready(Err(_)) => {
                return Poll::Ready(Err(io::ErrorKind::ConnectionAborted.into()));
            }
            Poll::Pending => {}
        }
        if self.deadline.as_mut().poll(context).is_ready() {
            return Poll::Ready(Err(io::ErrorKind::TimedOut.into()));
        }
        if self.bytes_left == 0 {
            return Poll::Ready(Err(io::ErrorKind::InvalidData.into()));
        }
        Poll::Pending
    }
}

/// Splits a connection into its halves. Without `tls`, the connection is not encrypted. Without
/// `early`, the caller limits the handshake.
pub(super) fn split(
    stream: TcpStream,
    tls: Option<Tls>,
    early: Option<HandshakeLimits>,
) -> (ReadHalf, WriteHalf) {
    let (read, write) = stream.into_split();
    let tls = tls.map(Arc::new);
    let unsent = Mutex::default();
    let wire = Arc::new(Wire { write, tls: tls.clone(), unsent, closed: Notify::new() });
    let reading = ReadHalf {
        read,
        tls,
        wire: Arc::downgrade(&wire),
        early,
        sealed: BytesMut::new(),
        buffer: BytesMut::new(),
        has_begun: false,
    };
    (reading, WriteHalf(wire))
}

/// Reading half.
pub(super) struct ReadHalf {
    read: OwnedReadHalf,
    tls: Option<Arc<Tls>>,
    /// Way for the answers of the encryption.
    wire: Weak<Wire>,
    early: Option<HandshakeLimits>,
    /// Received bytes before their decryption.
    sealed: BytesMut,
    buffer: BytesMut,
    /// Whether the first bytes have arrived.
    has_begun: bool,
}

impl ReadHalf {
    /// Reads exactly `count` bytes, without a copy. The caller limits `count`. Calls `received`
    /// whenever bytes arrive.
    pub(super) async fn next_bytes(
        &mut self,
        count: usize,
        received: impl Fn(),
    ) -> io::Result<Bytes> {
        while self.buffer.len() < count {
            if poll_fn(|context| self.poll_more(context)).await? == 0 {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
            received();
        }
        Ok(self.buffer.split_to(count).freeze())
    }

    /// Reads more bytes. Returns 0 at the end of the connection.
    fn poll_more(&mut self, context: &mut Context<'_>) -> Poll<io::Result<usize>> {
        if let Some(early) = &mut self.early {
            match early.poll_over(context) {
                Poll::Ready(Ok(())) => self.early = None,
                Poll::Ready(Err(broken)) => return Poll::Ready(Err(broken)),
                Poll::Pending => {}
            }
        }
        let into = if self.tls.is_some() { &mut self.sealed } else { &mut self.buffer };
        into.reserve(READ_BYTES);
        let read = ready!(pin!(self.read.read_buf(into)).poll(context))?;
        if let Some(early) = &mut self.early {
            early.bytes_left = early.bytes_left.saturating_sub(read);
        }
        self.open()?;
        self.has_begun = true;
        Poll::Ready(Ok(read))
    }

    /// Decrypts the received bytes.
    fn open(&mut self) -> io::Result<()> {
        let opened = match &self.tls {
            Some(tls) => tls.open(&mut self.sealed, &mut self.buffer),
            None => self.check_plain(),
        };
        let answered = match self.wire.upgrade().filter(|_| !matches!(opened, Ok(false))) {
            // Part of the handshake, or the reason for its end.
            Some(wire) => wire.send(|out| match self.tls {
                Some(_) => {}
                None => out.extend(NOT_ENCRYPTED),
            }),
            None => Ok(()),
        };
        let Err(error) = opened else { return answered };
        if error.kind() == io::ErrorKind::PermissionDenied
            && let Some(early) = self.early.take()
        {
            // Nobody waits for the fate of an incoming connection.
            let _ = early.settle.send(OtherCookie);
        }
        Err(error)
    }

    /// Refuses a peer that encrypts, while this node does not.
    fn check_plain(&self) -> io::Result<bool> {
        let is_start = self.early.is_some() && !self.has_begun;
        match self.buffer.first() {
            Some(first) if is_start && TLS_RECORDS.contains(first) => {
                Err(io::Error::new(io::ErrorKind::PermissionDenied, "the peer encrypts"))
            }
            _ => Ok(false),
        }
    }
}

impl AsyncRead for ReadHalf {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        out: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        while self.buffer.is_empty() && ready!(self.poll_more(context))? > 0 {}
        let count = self.buffer.len().min(out.remaining());
        out.put_slice(&self.buffer.split_to(count));
        Poll::Ready(Ok(()))
    }
}

/// Sending side of a connection. No call waits: bytes that the system does not accept at once are
/// sent later.
pub(super) struct Wire {
    write: OwnedWriteHalf,
    tls: Option<Arc<Tls>>,
    unsent: Mutex<UnsentBytes>,
    closed: Notify,
}

#[derive(Default)]
struct UnsentBytes {
    bytes: Vec<u8>,
    /// Messages before their encryption. Empty between two calls.
    plain: Vec<u8>,
    /// Whether a task waits until the system accepts more bytes.
    is_waiting: bool,
}

impl Wire {
    /// Sends the complete messages that `add` appends.
    pub(super) fn send(self: &Arc<Self>, add: impl FnOnce(&mut Vec<u8>)) -> io::Result<()> {
        let mut unsent = self.lock();
        let UnsentBytes { bytes, plain, .. } = &mut *unsent;
        match &self.tls {
            None => add(bytes),
            Some(tls) => {
                add(plain);
                let sealed = tls.seal(plain, bytes);
                clear(plain);
                sealed?;
            }
        }
        if unsent.is_waiting || self.write_some(&mut unsent.bytes)? {
            return Ok(());
        }
        unsent.is_waiting = true;
        drop(unsent);
        tokio::spawn(Arc::clone(self).send_rest());
        Ok(())
    }

    /// Sends the unsent bytes as soon as the system accepts them. Ends with the connection.
    async fn send_rest(self: Arc<Self>) {
        loop {
            let writable = tokio::select! {
                writable = self.write.writable() => writable,
                () = self.closed.notified() => return,
            };
            let mut unsent = self.lock();
            // After an error, the reading half ends the session.
            if writable.and_then(|()| self.write_some(&mut unsent.bytes)).unwrap_or(true) {
                unsent.is_waiting = false;
                return;
            }
        }
    }

    /// Writes as many bytes as the system accepts. Returns whether all are written.
    fn write_some(&self, bytes: &mut Vec<u8>) -> io::Result<bool> {
        let mut written = 0;
        while written < bytes.len() {
            match self.write.try_write(&bytes[written..]) {
                Ok(more) => written += more,
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => break,
                Err(error) => {
                    *bytes = Vec::new();
                    return Err(error);
                }
            }
        }
        if written < bytes.len() {
            bytes.drain(..written);
            return Ok(false);
        }
        clear(bytes);
        Ok(true)
    }

    fn lock(&self) -> MutexGuard<'_, UnsentBytes> {
        // A panic while the lock is held leaves at worst an incomplete message. The peer then ends
        // the session.
        self.unsent.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Clears a buffer. A small one keeps its memory.
fn clear(bytes: &mut Vec<u8>) {
    bytes.clear();
    if bytes.capacity() > SPARE_BYTES_MAX {
        *bytes = Vec::new();
    }
}

/// Writing half. The connection closes when it is dropped.
///
/// Each call accepts all bytes. So a peer that does not read cannot block the task of
/// `ractor_cluster`, which would then keep the connection open.
pub(super) struct WriteHalf(Arc<Wire>);

impl WriteHalf {
    pub(super) const fn wire(&self) -> &Arc<Wire> {
        &self.0
    }
}

impl AsyncWrite for WriteHalf {
    fn poll_write(
        self: Pin<&mut Self>,
        _context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Poll::Ready(self.0.send(|out| out.extend_from_slice(bytes)).map(|()| bytes.len()))
    }

    fn poll_flush(self: Pin<&mut Self>, _context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(self: Pin<&mut Self>, _context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }
}

impl Drop for WriteHalf {
    fn drop(&mut self) {
        self.0.closed.notify_one();
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use tokio::io::AsyncWriteExt;
    use tokio::net::TcpListener;

    use super::super::encryption::Encryption;
    use super::*;

    const LONG: Duration = Duration::from_secs(30);
    /// Bytes that begin like a message without encryption.
    const PLAIN: [u8; 10] = [0; 10];

    struct LocalEnd {
        reading: ReadHalf,
        writing: WriteHalf,
        wire: Weak<Wire>,
        _pass: oneshot::Sender<()>,
    }

    /// Returns the two ends of a connection: the one that has accepted it, and the dialing one.
    async fn streams() -> (TcpStream, TcpStream) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let (near, far) = tokio::join!(listener.accept(), TcpStream::connect(address));
        (near.unwrap().0, far.unwrap())
    }

    /// Begins a connection. Also returns the receiver of its fate.
    fn begin(stream: TcpStream, tls: Option<Tls>) -> (LocalEnd, oneshot::Receiver<OtherCookie>) {
        let (pass, passed) = oneshot::channel();
        let (settle, fate) = oneshot::channel();
        let deadline = Box::pin(tokio::time::sleep(LONG));
        let early = HandshakeLimits { passed, deadline, bytes_left: EARLY_BYTES_MAX, settle };
        let (reading, writing) = split(stream, tls, Some(early));
        let wire = Arc::downgrade(writing.wire());
        (LocalEnd { reading, writing, wire, _pass: pass }, fate)
    }

    async fn pair() -> (LocalEnd, TcpStream) {
        let (near, far) = streams().await;
        (begin(near, None).0, far)
    }

    #[tokio::test]
    async fn a_dialing_node_learns_that_only_one_of_the_two_encrypts() {
        let encryption = Encryption::new("sesame").unwrap();
        for dialing_encrypts in [true, false] {
            let tls = |is_dialing: bool| {
                (is_dialing == dialing_encrypts).then(|| encryption.begin(is_dialing).unwrap())
            };
            let (other, dialing) = streams().await;
            let (mut other, _) = begin(other, tls(false));
            let (mut dialing, fate) = begin(dialing, tls(true));
            dialing.writing.write_all(&PLAIN).await.unwrap();
            let answering = tokio::spawn(async move { other.reading.read_u8().await });
            let refused = dialing.reading.read_u8().await.unwrap_err();
            assert_eq!(refused.kind(), io::ErrorKind::PermissionDenied);
            assert!(fate.await.is_ok() && answering.await.unwrap().is_err());
        }
    }

    #[tokio::test]
    async fn bytes_that_wait_for_the_peer_keep_their_order() {
        let (mut near, mut far) = pair().await;
        let mut expected = Vec::new();
        for round in 0..200 {
            near.writing.write_all(&[round; 60_000]).await.unwrap();
            expected.extend_from_slice(&[round; 60_000]);
        }
        let mut read = vec![0; expected.len()];
        let reading = tokio::time::timeout(LONG / 3, far.read_exact(&mut read));
        reading.await.expect("all bytes arrive in time").unwrap();
        assert!(read == expected);
    }

    #[tokio::test]
    async fn a_peer_that_does_not_read_cannot_keep_the_connection_open() {
        let (mut near, mut far) = pair().await;
        near.writing.write_all(&vec![0; 64 * 1024 * 1024]).await.unwrap();
        // The task that waits for the peer must run before the connection closes.
        tokio::task::yield_now().await;
        drop((near.reading, near.writing));
        let mut read = Vec::new();
        let closed = tokio::time::timeout(LONG / 3, far.read_to_end(&mut read));
        let _reset = closed.await.expect("the connection closes in time");
        assert!(read.len() < 64 * 1024 * 1024 && near.wire.upgrade().is_none());
    }
}
