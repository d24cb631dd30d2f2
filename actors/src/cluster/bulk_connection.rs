//! Bulk connection: carries the frames of a session past `ractor_cluster`, on the same port.
//!
//! ```text
//! dialing node   `MARK` | version u8 = 1 | its id u16 | TLS handshake | ticket u128 | record*
//! other node                                            TLS handshake | version u8  | record*
//! record         length of the frame u32 | sequence number u64 | frame
//! ```
//! All numbers are little endian. Links without encryption have no handshake. The id precedes the
//! handshake, because it selects the thread of the connection. The ticket then proves it.
//!
//! Why: the library passes each message through five actors, which costs more than all other work
//! for a small frame.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use bytes::{Buf, Bytes};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::task::JoinSet;

use super::connection::{ReadHalf, WriteHalf, split};
use super::frame::FRAME_BYTES_MAX;
use super::link;
use super::shared_state::SharedState;
use super::tickets::Ticket;
use crate::ids::NodeId;

/// First byte of a bulk connection.
pub(super) const MARK: u8 = b'B';
/// Sequence number of a frame that has no place in the order: a substitute heartbeat.
pub(super) const UNORDERED: u64 = 0;

const VERSION: u8 = 1;
const RECORD_HEAD_BYTES: usize = 4 + 8;

/// Admitted connection. Closes when it is dropped.
pub(super) struct BulkConnection {
    pub(super) ticket: Ticket,
    pub(super) reading: ReadHalf,
    pub(super) writing: WriteHalf,
}

/// Opens a connection with a ticket of the peer. The caller limits the time.
pub(super) async fn dial(
    shared: &SharedState,
    address: SocketAddr,
    ticket: Ticket,
) -> io::Result<BulkConnection> {
    let mut stream = TcpStream::connect(address).await?;
    stream.set_nodelay(true)?;
    stream.write_all(&[[MARK, VERSION], shared.me.0.to_le_bytes()].concat()).await?;
    let tls = shared.begin(true).map_err(io::Error::other)?;
    let (mut reading, mut writing) = split(stream, tls, None);
    writing.write_u128_le(ticket.0).await?;
    if reading.read_u8().await? != VERSION {
        return Err(refuse(shared, "unsupported version"));
    }
    Ok(BulkConnection { ticket, reading, writing })
}

/// Passes a connection that begins with `MARK` to its link, if it has a ticket. The caller limits
/// the time.
pub(super) async fn accept(shared: Arc<SharedState>, mut stream: TcpStream) -> io::Result<()> {
    let mut preface = [0; 4];
    stream.read_exact(&mut preface).await?;
    let [MARK, VERSION, node @ ..] = preface else {
        return Err(refuse(&shared, "unsupported version"));
    };
    let node = NodeId(u16::from_le_bytes(node));
    // The set aborts its task when the caller's time is over.
    let mut task = JoinSet::new();
    task.spawn_on(admit(Arc::clone(&shared), stream.into_std()?, node), shared.lane(node));
    task.join_next().await.expect("the set has one task")?
}

/// Appends the record of a frame.
pub(super) fn append(out: &mut Vec<u8>, sequence: u64, frame: &[u8]) {
    let length = u32::try_from(frame.len()).expect("a frame has at most FRAME_BYTES_MAX bytes");
    out.extend_from_slice(&length.to_le_bytes());
    out.extend_from_slice(&sequence.to_le_bytes());
    out.extend_from_slice(frame);
}

/// Reads the next record. Returns its sequence number and its frame. Calls `received` whenever
/// bytes arrive.
pub(super) async fn read(
    reading: &mut ReadHalf,
    received: impl Fn() + Copy,
) -> io::Result<(u64, Bytes)> {
    let mut head = reading.next_bytes(RECORD_HEAD_BYTES, received).await?;
    let (length, sequence) = (head.get_u32_le() as usize, head.get_u64_le());
    if length > FRAME_BYTES_MAX {
        return Err(io::Error::new(io::ErrorKind::InvalidData, "frame exceeds the maximum length"));
    }
    Ok((sequence, reading.next_bytes(length, received).await?))
}

/// Checks the ticket. Runs on the thread of the link, so that the socket wakes no other thread.
async fn admit(
    shared: Arc<SharedState>,
    stream: std::net::TcpStream,
    node: NodeId,
) -> io::Result<()> {
    let buffer = shared.buffer(node).ok_or_else(|| refuse(&shared, "unknown node"))?;
    let tls = shared.begin(false).map_err(io::Error::other)?;
    let (mut reading, mut writing) = split(TcpStream::from_std(stream)?, tls, None);
    let ticket = Ticket(reading.read_u128_le().await?);
    let boot = shared.tickets().redeem(ticket, node, shared.now());
    let boot = boot.ok_or_else(|| refuse(&shared, "invalid ticket"))?;
    writing.write_u8(VERSION).await?;
    let connection = Box::new(BulkConnection { ticket, reading, writing });
    buffer.tell(link::Msg::BulkAccepted(boot, connection));
    Ok(())
}

/// Counts a refused connection, and returns its error.
fn refuse(shared: &SharedState, reason: &str) -> io::Error {
    shared.refused.fetch_add(1, Ordering::Relaxed);
    io::Error::new(io::ErrorKind::InvalidData, reason)
}

#[cfg(test)]
mod tests {
    use tokio::net::TcpListener;

    use super::*;

    /// Returns the records in these bytes, and the error that follows them.
    async fn records(bytes: Vec<u8>) -> (Vec<(u64, Bytes)>, io::ErrorKind) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let mut far = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        let (mut reading, _writing) = split(listener.accept().await.unwrap().0, None, None);
        tokio::spawn(async move { far.write_all(&bytes).await });
        let mut records = Vec::new();
        loop {
            match read(&mut reading, || ()).await {
                Ok(record) => records.push(record),
                Err(error) => return (records, error.kind()),
            }
        }
    }

    #[tokio::test]
    async fn only_complete_records_are_read() {
        let (mut bytes, longest) = (Vec::new(), Bytes::from(vec![7; FRAME_BYTES_MAX]));
        append(&mut bytes, 258, b"a");
        assert_eq!(bytes, [1, 0, 0, 0, 2, 1, 0, 0, 0, 0, 0, 0, b'a']);
        append(&mut bytes, 259, &longest);
        append(&mut bytes, 260, b"cut");
        bytes.pop();
        let complete = vec![(258, Bytes::from("a")), (259, longest)];
        assert!(records(bytes).await == (complete, io::ErrorKind::UnexpectedEof));
    }

    #[tokio::test]
    async fn a_length_above_the_limit_is_refused_at_once() {
        let refused = records(vec![0xff; RECORD_HEAD_BYTES]).await;
        assert_eq!(refused, (Vec::new(), io::ErrorKind::InvalidData));
    }
}
