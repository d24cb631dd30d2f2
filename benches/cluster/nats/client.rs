//! NATS client: the few commands of the text protocol that the comparison needs.

use std::net::SocketAddr;
use std::time::Duration;

use actors::clock;
use anyhow::Context;
use bytes::{Buf, BytesMut};
use serde_json::Value;
use testkit::deadline::PATIENCE;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

/// Time after which a request is repeated. Servers without a leader may not answer.
const REPLY_WAIT: Duration = Duration::from_secs(3);
const POLL: Duration = Duration::from_millis(100);

/// Connection of one user. It subscribes to `reply.<user>` and `deliver.<user>`.
pub(super) struct Client {
    user: String,
    stream: TcpStream,
    input: BytesMut,
    output: String,
}

/// Message from the server.
pub(super) enum Message {
    /// Success of a publication or a request.
    Reply,
    /// Stored message, with the subject for its acknowledgement.
    Delivery { body: String, ack: String },
}

impl Client {
    pub(super) async fn connect(address: SocketAddr, user: &str) -> anyhow::Result<Self> {
        let stream = TcpStream::connect(address).await?;
        stream.set_nodelay(true)?;
        let output = format!(
            "CONNECT {{\"verbose\":false,\"headers\":true,\"no_responders\":true}}\r\n\
             SUB reply.{user} 1\r\nSUB deliver.{user} 2\r\n"
        );
        let mut client = Self { user: user.to_owned(), stream, input: BytesMut::new(), output };
        client.flush().await?;
        Ok(client)
    }

    /// Repeats a request to JetStream until it succeeds.
    pub(super) async fn request(
        address: SocketAddr,
        api: &str,
        body: &Value,
    ) -> anyhow::Result<()> {
        let attempt = async || {
            let mut client = Self::connect(address, api).await?;
            client.publish(&format!("$JS.API.{api}"), 0, &body.to_string());
            loop {
                client.flush().await?;
                client.read().await?;
                if client.take()?.is_some() {
                    return anyhow::Ok(());
                }
            }
        };
        let begin = clock::monotonic();
        loop {
            let result = tokio::time::timeout(REPLY_WAIT, attempt()).await;
            let result = result.context("no reply").flatten();
            if result.is_ok() || begin.elapsed() > PATIENCE {
                return result.with_context(|| api.to_owned());
            }
            tokio::time::sleep(POLL).await;
        }
    }

    /// Queues a message with an id, by which the server detects repetitions.
    pub(super) fn publish(&mut self, subject: &str, id: usize, body: &str) {
        let user = &self.user;
        let head = format!("NATS/1.0\r\nNats-Msg-Id: {user}-{id}\r\n\r\n");
        let (head_size, size) = (head.len(), head.len() + body.len());
        self.output +=
            &format!("HPUB {subject} reply.{user} {head_size} {size}\r\n{head}{body}\r\n");
    }

    /// Queues the acknowledgement of a delivery and of all earlier ones.
    pub(super) fn acknowledge(&mut self, subject: &str) {
        self.output += &format!("PUB {subject} 0\r\n\r\n");
    }

    pub(super) async fn flush(&mut self) -> anyhow::Result<()> {
        self.stream.write_all(self.output.as_bytes()).await?;
        self.output.clear();
        Ok(())
    }

    /// Waits for more input. Dropping the future loses nothing.
    pub(super) async fn read(&mut self) -> anyhow::Result<()> {
        self.input.reserve(8_192);
        let size = self.stream.read_buf(&mut self.input).await?;
        anyhow::ensure!(size > 0, "the server closed the connection");
        Ok(())
    }

    /// Returns the next complete message of the input. A refusal is an error.
    pub(super) fn take(&mut self) -> anyhow::Result<Option<Message>> {
        while let Some(end) = self.input.iter().position(|byte| *byte == b'\n') {
            let (line, rest) = self.input.split_at(end + 1);
            let words: Vec<&str> = str::from_utf8(line)?.split_ascii_whitespace().collect();
            let (id, reply, head, size): (_, _, usize, usize) = match &words[..] {
                ["MSG", _, id, reply @ .., size] => (*id, reply, 0, size.parse()?),
                ["HMSG", _, id, reply @ .., head, size] => {
                    (*id, reply, head.parse()?, size.parse()?)
                }
                ["-ERR", ..] => anyhow::bail!(words.join(" ")),
                other => {
                    self.output += if other == ["PING"] { "PONG\r\n" } else { "" };
                    self.input.advance(end + 1);
                    continue;
                }
            };
            let Some(body) = rest.get(head..size + 2) else { break };
            let body = str::from_utf8(body)?.trim_end();
            let message = match (id, reply) {
                ("2", [ack]) => Message::Delivery { body: body.into(), ack: (*ack).into() },
                _ if body.is_empty() => anyhow::bail!("no server handles the subject"),
                _ if body.contains("\"error\"") => anyhow::bail!("refused: {body}"),
                _ => Message::Reply,
            };
            self.input.advance(end + 1 + size + 2);
            return Ok(Some(message));
        }
        Ok(None)
    }
}
