//! Encrypted note: the program for encryption in the README of the client.

use std::path::Path;

use rookery_client::encryption::{Encryption, Protection};
use rookery_client::{Acks, Client, Credential, Event, Options};

/// Sends an encrypted note, and returns it from the node's copy. `keys` is the file of this device.
async fn note(nodes: &[String], keys: &Path) -> Result<String, Box<dyn std::error::Error>> {
    let login = Credential::Password { password: "correct horse".to_owned(), register: true };
    let options = Options { acks: Acks::Manual, ..Options::new(nodes, "alice", login) };
    let (client, mut events) = Client::connect(options);
    let (encryption, _notices) = Encryption::start(&client, keys, "alice", "main")?;
    encryption.never_clear_text();
    client.send("u:alice", "a secret").await?;
    while let Some(event) = events.recv().await {
        let n = event.n();
        let opened = encryption.open(event).await;
        n.into_iter().for_each(|n| client.ack(n));
        if let Some((Event::Message { message, .. }, Protection::Encrypted)) = opened {
            return Ok(message.body);
        }
    }
    Err("the client has stopped".into())
}
