//! Hello: the first program in the README of the client.

use rookery_client::{Client, Credential, Event, Options};

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let nodes = ["http://127.0.0.1:8080".to_owned(), "http://127.0.0.1:8081".to_owned()];
    println!("{}", greet(&nodes).await?);
    Ok(())
}

async fn greet(nodes: &[String]) -> Result<String, Box<dyn std::error::Error>> {
    let login = Credential::Password { password: "correct horse".to_owned(), register: true };
    let (client, mut events) = Client::connect(Options::new(nodes, "alice", login));
    client.send("u:alice", "hello").await?;
    while let Some(event) = events.recv().await {
        if let Event::Message { message, .. } = event {
            return Ok(format!("{}: {}", message.from, message.body));
        }
    }
    Err("the client has stopped".into())
}
