//! Idle timeout: an idle connection may stay open for long, but a request head must arrive quickly.
//!
//! hyper has one timeout for both, and takes the time from a timer. [`HeadTimer`] shortens it when
//! the first bytes of a head have arrived.

use std::io::{self, IoSlice};
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::task::{Context, Poll};
use std::time::{Duration, Instant};

use hyper::rt::{Sleep, Timer};
use socket2::SockRef;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;
use tokio::runtime::{self, Handle};

use super::server::SEND_BUFFER;

/// Connection of a client. Counts its reads, and first returns the bytes that were read ahead.
pub(super) struct ClientStream {
    tcp: TcpStream,
    ahead: Vec<u8>,
    reads: Arc<AtomicUsize>,
    /// Signal that the connection becomes a WebSocket. The next write clears it.
    upgrades: Arc<AtomicBool>,
    is_websocket: bool,
    /// Runtime that waits for the events of the socket.
    registered: runtime::Id,
}

impl ClientStream {
    pub(super) fn new(tcp: TcpStream, ahead: Vec<u8>) -> Self {
        Self {
            tcp,
            ahead,
            reads: Arc::default(),
            upgrades: Arc::default(),
            is_websocket: false,
            registered: Handle::current().id(),
        }
    }

    /// Waits for the first byte, and leaves it unread. `None` if the client has closed the connection.
    pub(super) async fn first(&self) -> io::Result<Option<u8>> {
        if let Some(first) = self.ahead.first() {
            return Ok(Some(*first));
        }
        let mut first = [0];
        Ok((self.tcp.peek(&mut first).await? == 1).then_some(first[0]))
    }

    /// Returns the flag to set before the answer that begins a WebSocket.
    pub(super) fn upgrade_flag(&self) -> Arc<AtomicBool> {
        Arc::clone(&self.upgrades)
    }

    /// Returns the socket for a write. A WebSocket gets a small send buffer, which would slow down
    /// files.
    fn writer(&mut self) -> Pin<&mut TcpStream> {
        if self.upgrades.load(Ordering::Relaxed) {
            self.upgrades.store(false, Ordering::Relaxed);
            self.is_websocket = true;
            // With a larger buffer, a slow client is only noticed later.
            let _ = SockRef::from(&self.tcp).set_send_buffer_size(SEND_BUFFER);
        }
        Pin::new(&mut self.tcp)
    }

    /// Registers the socket with the present runtime, if its task has moved. Each event would
    /// otherwise wake two threads.
    fn follow_task(&mut self) {
        let present = Handle::current().id();
        if std::mem::replace(&mut self.registered, present) == present {
            return;
        }
        // Without a free file descriptor, the socket still works through the previous runtime.
        let copy = SockRef::from(&self.tcp).try_clone();
        if let Ok(tcp) = copy.and_then(|copy| TcpStream::from_std(copy.into())) {
            self.tcp = tcp;
        }
    }

    /// Returns the timer for the request heads of this connection.
    pub(super) fn timer(&self, head: Duration) -> HeadTimer {
        HeadTimer { reads: Arc::clone(&self.reads), head }
    }
}

impl AsyncRead for ClientStream {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        if self.is_websocket {
            self.follow_task();
        }
        let before = buffer.filled().len();
        if self.ahead.is_empty() {
            std::task::ready!(Pin::new(&mut self.tcp).poll_read(cx, buffer))?;
        } else {
            let length = self.ahead.len().min(buffer.remaining());
            buffer.put_slice(&self.ahead[..length]);
            self.ahead.drain(..length);
        }
        if buffer.filled().len() > before {
            self.reads.fetch_add(1, Ordering::Relaxed);
        }
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for ClientStream {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.writer().poll_write(cx, bytes)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        self.writer().poll_write_vectored(cx, slices)
    }

    fn is_write_vectored(&self) -> bool {
        self.tcp.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.tcp).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.tcp).poll_shutdown(cx)
    }
}

/// Timer for the head of each request.
pub(super) struct HeadTimer {
    reads: Arc<AtomicUsize>,
    /// Time in which a head must arrive after its first bytes.
    head: Duration,
}

impl Timer for HeadTimer {
    fn sleep(&self, duration: Duration) -> Pin<Box<dyn Sleep>> {
        self.sleep_until(self.now() + duration)
    }

    fn sleep_until(&self, deadline: Instant) -> Pin<Box<dyn Sleep>> {
        Box::pin(HeadSleep {
            sleep: Box::pin(tokio::time::sleep_until(deadline.into())),
            reads: Arc::clone(&self.reads),
            idle_at: Some(self.reads.load(Ordering::Relaxed)),
            head: self.head,
        })
    }

    fn now(&self) -> Instant {
        tokio::time::Instant::now().into()
    }
}

struct HeadSleep {
    sleep: Pin<Box<tokio::time::Sleep>>,
    reads: Arc<AtomicUsize>,
    /// Number of reads when the connection became idle. `None` after the first bytes of a head.
    idle_at: Option<usize>,
    head: Duration,
}

impl Future for HeadSleep {
    type Output = ();

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<()> {
        let reads = self.reads.load(Ordering::Relaxed);
        if self.idle_at.is_some_and(|idle_at| idle_at != reads) {
            self.idle_at = None;
            let end = tokio::time::Instant::now() + self.head;
            if end < self.sleep.deadline() {
                self.sleep.as_mut().reset(end);
            }
        }
        self.sleep.as_mut().poll(cx)
    }
}

impl Sleep for HeadSleep {}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::TcpListener;
    use tokio::time::timeout;

    use super::*;

    const HEAD: Duration = Duration::from_millis(50);
    const LONG: Duration = Duration::from_secs(30);

    #[test]
    fn a_websocket_that_has_moved_does_not_need_its_previous_runtime() {
        let runtime = || runtime::Builder::new_current_thread().enable_all().build().unwrap();
        let (previous, next) = (runtime(), runtime());
        let listener = previous.block_on(TcpListener::bind("127.0.0.1:0")).unwrap();
        let mut client = next.block_on(TcpStream::connect(listener.local_addr().unwrap())).unwrap();
        let mut stream = previous.block_on(async {
            let mut stream = ClientStream::new(listener.accept().await.unwrap().0, Vec::new());
            stream.upgrade_flag().store(true, Ordering::Relaxed);
            stream.write_u8(1).await.unwrap();
            stream
        });
        next.block_on(async {
            client.write_u8(2).await.unwrap();
            assert_eq!(timeout(LONG, stream.read_u8()).await.unwrap().unwrap(), 2);
            stream.write_u8(3).await.unwrap();
            assert_eq!(client.read_u16().await.unwrap().to_be_bytes(), [1, 3]);
        });
    }

    #[tokio::test]
    async fn the_first_bytes_of_a_head_shorten_the_time() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let mut client = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        let (tcp, _) = listener.accept().await.unwrap();
        let mut stream = ClientStream::new(tcp, b"GE".to_vec());
        let timer = stream.timer(HEAD);
        let mut sleep = timer.sleep(2 * LONG);
        assert!(timeout(4 * HEAD, sleep.as_mut()).await.is_err(), "an idle connection stays");
        let mut bytes = [0; 4];
        client.write_all(b"T ").await.unwrap();
        stream.read_exact(&mut bytes).await.unwrap();
        assert_eq!(&bytes, b"GET ");
        assert!(timeout(LONG, sleep).await.is_ok(), "an incomplete head does not");
    }
}
