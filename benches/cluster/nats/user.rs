//! NATS user: a connection with a durable consumer, which acknowledges its deliveries in batches.

use std::net::SocketAddr;
use std::time::Instant;

use actors::clock;
use serde_json::json;
use tokio::time::timeout_at;

use super::Positions;
use super::client::{Client, Message};
use crate::load::ACK_WAIT;

/// Connected user. Each body that the user receives begins with a number.
pub(super) struct User {
    pub(super) client: Client,
    /// Number of check marks.
    pub(super) confirmed: usize,
    /// Due time and subject of the next acknowledgement.
    ack: Option<(Instant, String)>,
}

impl User {
    /// Creates the user's consumer for the messages with this subject, and connects.
    pub(super) async fn new(
        servers: &[SocketAddr],
        positions: Positions,
        user: usize,
        subject: &str,
    ) -> anyhow::Result<Self> {
        let (server, name) = (servers[user % servers.len()], format!("u{user}"));
        let replicas = if positions == Positions::Volatile { 1 } else { 3 };
        let consumer = json!({"stream_name": "chat", "config": {
            "durable_name": name, "ack_policy": "all",
            "mem_storage": true, "num_replicas": replicas,
            "filter_subject": subject,
            "deliver_subject": format!("deliver.{name}"),
        }});
        Client::request(server, &format!("CONSUMER.DURABLE.CREATE.chat.{name}"), &consumer).await?;
        Ok(Self { client: Client::connect(server, &name).await?, confirmed: 0, ack: None })
    }

    /// Writes the queued commands, and waits for input, for `wake` or for a due acknowledgement.
    /// Returns the number of each delivery.
    pub(super) async fn exchange(&mut self, wake: Option<Instant>) -> anyhow::Result<Vec<usize>> {
        self.client.flush().await?;
        match self.ack.iter().map(|(due, _)| *due).chain(wake).min() {
            Some(due) => timeout_at(due.into(), self.client.read()).await.unwrap_or(Ok(()))?,
            None => self.client.read().await?,
        }
        let mut numbers = Vec::new();
        while let Some(message) = self.client.take()? {
            let Message::Delivery { body, ack } = message else {
                self.confirmed += 1;
                continue;
            };
            numbers.push(body.split(':').next().unwrap_or_default().parse()?);
            let due = self.ack.take().map_or_else(|| clock::monotonic() + ACK_WAIT, |(due, _)| due);
            self.ack = Some((due, ack));
        }
        Ok(numbers)
    }

    /// Queues the acknowledgement if it is due. Returns whether it was.
    pub(super) fn acknowledge(&mut self) -> bool {
        let due = self.ack.take_if(|(due, _)| *due <= clock::monotonic());
        due.map(|(_, subject)| self.client.acknowledge(&subject)).is_some()
    }
}
