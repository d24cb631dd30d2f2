//! Control: the socket by which a command reaches the process that has the keys.
//!
//! ```text
//! command:  {"Send":{…}}\n  bytes of the file, if the request names one
//! process:  {"Ok":…}\n  or  {"Err":…}\n
//! ```
//!
//! The socket lies in the folder, so only the folder's owner can use it.

use std::io::{self, Read};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::{UnixListener, UnixStream};

use crate::bot::{Bot, Delivery, Order};
use crate::refusal::Refusal;
use crate::spool::{SPOOL_MAX, SpoolFile};
use crate::store::content::Content;
use crate::store::records::Action;
use crate::text::Text;
use crate::trust::{self, Overview};

/// Name of the socket. The program works in its folder, because a long path does not fit an address.
const SOCKET: &str = "socket";
/// Maximum size of a request without its file, in bytes.
const LINE_MAX: u64 = 4 << 20;

#[derive(Serialize, Deserialize)]
pub(crate) enum Request {
    Send(Post),
    Chats,
    Trust {
        user: String,
        number: Option<String>,
    },
    Distrust(String),
    /// Asks for the address of `serve`.
    Address,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct Post {
    pub(crate) chat: String,
    pub(crate) text: String,
    /// Name and size of the file.
    pub(crate) file: Option<(String, u64)>,
    pub(crate) key: String,
    pub(crate) patience: Duration,
}

#[derive(Serialize, Deserialize)]
pub(crate) enum Reply {
    Delivery(Delivery),
    Chats(Overview, Option<SocketAddr>),
    Done(String),
    Address(Option<SocketAddr>),
}

/// Listening socket. Only the process with the database may create it.
pub(crate) struct Control(UnixListener);

impl Control {
    pub(crate) fn bind() -> io::Result<Self> {
        match std::fs::remove_file(SOCKET) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
            _ => UnixListener::bind(SOCKET).map(Self),
        }
    }

    /// Answers commands until the socket fails. `address` is that of `serve`.
    pub(crate) async fn serve(self, bot: &Arc<Bot>, address: Option<SocketAddr>) -> Refusal {
        loop {
            let (stream, bot) = match self.0.accept().await {
                Ok((stream, _)) => (stream, bot.clone()),
                Err(error) => return error.into(),
            };
            tokio::spawn(async move {
                if let Err(error) = converse(&bot, stream, address).await {
                    tracing::debug!(%error, "command ended early");
                }
            });
        }
    }
}

/// Sends a request to the process with the keys. An error means that none listens, or that it has ended.
pub(crate) async fn call(
    request: &Request,
    file: Option<impl Read>,
) -> io::Result<Result<Reply, Refusal>> {
    let mut stream = BufReader::new(UnixStream::connect(SOCKET).await?);
    write_line(&mut stream, request).await?;
    if let Some(mut file) = file {
        let mut chunk = vec![0; 1 << 16];
        // After a refusal, the other process reads no more. Its reply tells why.
        while let length @ 1.. = file.read(&mut chunk)?
            && stream.write_all(&chunk[..length]).await.is_ok()
        {}
    }
    // The other process can have closed the socket already.
    let _ = stream.shutdown().await;
    read_line(&mut stream).await
}

async fn converse(bot: &Bot, stream: UnixStream, address: Option<SocketAddr>) -> io::Result<()> {
    let mut stream = BufReader::new(stream);
    let reply = match read_line(&mut stream).await? {
        Request::Send(post) => send(bot, post, &mut stream).await.map(Reply::Delivery),
        Request::Chats => {
            // Without a connection, the list has the stored chats.
            let _ = bot.online(trust::PATIENCE).await;
            trust::overview(bot).await.map(|overview| Reply::Chats(overview, address))
        }
        Request::Trust { user, number } => {
            trust::grant(bot, &user, number.as_deref()).await.map(Reply::Done)
        }
        Request::Distrust(user) => trust::revoke(bot, &user).map(Reply::Done),
        Request::Address => Ok(Reply::Address(address)),
    };
    write_line(&mut stream, &reply).await
}

async fn send(
    bot: &Bot,
    post: Post,
    stream: &mut BufReader<UnixStream>,
) -> Result<Delivery, Refusal> {
    let Post { chat, text, file, key, patience } = post;
    let conv = bot.find_chat(&chat, patience.min(trust::PATIENCE)).await?.conv;
    let text = Text::from_output(&text);
    let order = match file {
        None => Order::alert(&conv, text)?,
        Some((name, size)) => {
            let spooled = receive(bot, &name, size, stream).await?;
            let file = Some(spooled.describe(name)?);
            let order = Order::new(&conv, Action::Alert, Content { file, ..text.into() });
            Order { files: vec![spooled], ..order }
        }
    };
    bot.delivery(&bot.accept(Order { key: Some(key), ..order })?, patience).await
}

async fn receive(
    bot: &Bot,
    name: &str,
    size: u64,
    stream: &mut BufReader<UnixStream>,
) -> Result<SpoolFile, Refusal> {
    if size > SPOOL_MAX {
        return Err(Refusal::TooLarge(format!("a file can have {} MiB", SPOOL_MAX >> 20)));
    }
    let (mut file, mut received) = (bot.spool.create(name)?, 0);
    let mut chunk = vec![0; 1 << 16];
    while let length @ 1.. = stream.read(&mut chunk).await? {
        file.append(&chunk[..length])?;
        received += length as u64;
    }
    match received == size {
        true => Ok(file),
        false => Err(Refusal::invalid("the file became shorter while it was read")),
    }
}

async fn write_line(stream: &mut BufReader<UnixStream>, value: &impl Serialize) -> io::Result<()> {
    stream.write_all((serde_json::to_string(value)? + "\n").as_bytes()).await
}

async fn read_line<T: serde::de::DeserializeOwned>(
    stream: &mut BufReader<UnixStream>,
) -> io::Result<T> {
    let mut line = String::new();
    stream.take(LINE_MAX).read_line(&mut line).await?;
    Ok(serde_json::from_str(&line)?)
}
