//! TCP and TLS connections of clients, for networks that block UDP.

use std::collections::HashMap;
use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use tokio::io::{AsyncReadExt, AsyncWriteExt, BufReader, ReadHalf, WriteHalf};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::mpsc;

use super::server::{Event, Task};
use super::wire::PACKET_MAX;
use crate::http::{Stream, limited_address};

/// Time within which a new connection must have an allocation.
const GRACE: Duration = Duration::from_secs(10);
/// Maximum number of connections from one source.
const PER_SOURCE_MAX: usize = 256;
/// Maximum number of unsent packets of one connection. Further ones are dropped.
const QUEUE_MAX: usize = 128;
/// Pause after a failure to accept, for example at the limit of open files.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// Open connections.
pub(super) struct Connections {
    open: HashMap<SocketAddr, Connection>,
    max: usize,
    events: mpsc::Sender<Event>,
}

struct Connection {
    queue: mpsc::Sender<Vec<u8>>,
    opened: Duration,
    _task: Task,
}

impl Connections {
    pub(super) fn new(max: usize, events: mpsc::Sender<Event>) -> Self {
        Self { open: HashMap::new(), max, events }
    }

    /// Serves a new connection. Returns `false` if a limit has closed it.
    pub(super) fn add(&mut self, stream: Box<dyn Stream>, from: SocketAddr, now: Duration) -> bool {
        let same_source =
            self.open.keys().filter(|other| limited_address(**other) == limited_address(from));
        if self.open.len() >= self.max || same_source.count() >= PER_SOURCE_MAX {
            return false;
        }
        let (queue, packets) = mpsc::channel(QUEUE_MAX);
        let task = Task::spawn(serve(stream, from, packets, self.events.clone()));
        self.open.insert(from, Connection { queue, opened: now, _task: task });
        true
    }

    /// Queues a packet. Returns `false` if it was dropped.
    pub(super) fn send(&self, to: SocketAddr, packet: Vec<u8>) -> bool {
        self.open.get(&to).is_some_and(|connection| connection.queue.try_send(packet).is_ok())
    }

    pub(super) fn remove(&mut self, client: SocketAddr) {
        self.open.remove(&client);
    }

    /// Closes the connections without an allocation, except new ones.
    pub(super) fn expire(&mut self, now: Duration, has_allocation: impl Fn(SocketAddr) -> bool) {
        self.open.retain(|from, open| now < open.opened + GRACE || has_allocation(*from));
    }
}

/// Waits for the next connection.
pub(super) async fn accept(listener: &TcpListener) -> (TcpStream, SocketAddr) {
    loop {
        match listener.accept().await {
            Ok((stream, from)) => {
                let _only_slower = stream.set_nodelay(true);
                return (stream, from);
            }
            Err(_) => tokio::time::sleep(ACCEPT_PAUSE).await,
        }
    }
}

async fn serve(
    stream: Box<dyn Stream>,
    from: SocketAddr,
    packets: mpsc::Receiver<Vec<u8>>,
    events: mpsc::Sender<Event>,
) {
    let (reader, writer) = tokio::io::split(stream);
    tokio::select! {
        _ended = read(reader, from, &events) => {}
        _ended = write(writer, packets) => {}
    }
    let _stopping = events.send(Event::Closed(from)).await;
}

/// Splits the stream into packets. `TurnTcpBuffer` of the library has no limit and no padding.
async fn read(
    reader: ReadHalf<Box<dyn Stream>>,
    from: SocketAddr,
    events: &mpsc::Sender<Event>,
) -> io::Result<()> {
    let mut reader = BufReader::new(reader);
    loop {
        let mut packet = vec![0; 4];
        reader.read_exact(&mut packet).await?;
        let is_stun = packet[0] < 0x40;
        let content = usize::from(u16::from_be_bytes([packet[2], packet[3]]));
        let length = content.next_multiple_of(4) + if is_stun { 20 } else { 4 };
        if length > PACKET_MAX {
            return Err(io::ErrorKind::InvalidData.into());
        }
        packet.resize(length, 0);
        reader.read_exact(&mut packet[4..]).await?;
        events.send(Event::FromClient(from, packet)).await.or(Err(io::ErrorKind::BrokenPipe))?;
    }
}

async fn write(
    mut writer: WriteHalf<Box<dyn Stream>>,
    mut packets: mpsc::Receiver<Vec<u8>>,
) -> io::Result<()> {
    while let Some(mut packet) = packets.recv().await {
        packet.resize(packet.len().next_multiple_of(4), 0);
        writer.write_all(&packet).await?;
        writer.flush().await?;
    }
    Ok(())
}
