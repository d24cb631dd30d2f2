//! A small client: Alice sends Bob a message, and Bob prints it.
//!
//! Usage: `cargo run --example hello [URL]`. The library reconnects, retries and acknowledges.

#![allow(clippy::print_stdout, reason = "a program for the command line")]

use std::time::Duration;

use anyhow::Context;
use rookery_client::{Client, Credential, Event, Options};

#[tokio::main(flavor = "current_thread")]
async fn main() -> anyhow::Result<()> {
    let url = std::env::args().nth(1).unwrap_or_else(|| "http://127.0.0.1:8080".to_owned());
    // Without a timeout, the library would wait for a node forever.
    tokio::time::timeout(Duration::from_secs(30), greet(&url))
        .await
        .with_context(|| format!("no answer from {url}: start a cluster with `cargo run -- dev`"))?
}

async fn greet(url: &str) -> anyhow::Result<()> {
    let connect = |user| {
        let login = Credential::Password { password: "correct horse".to_owned(), register: true };
        Client::connect(Options::new(&[url.to_owned()], user, login))
    };
    println!("connecting to {url}");
    let (alice, _events_of_alice) = connect("alice");
    let (_bob, mut events) = connect("bob");
    let mut sent = None;
    while let Some(event) = events.recv().await {
        match event {
            // Bob has an account now, and has received his earlier messages.
            Event::CaughtUp { .. } if sent.is_none() => {
                let accepted = alice.send("u:bob", "hello from Rust").await?;
                println!("stored on a majority of the nodes as {}", accepted.mid);
                sent = Some(accepted.mid);
            }
            Event::Message { message, .. } if sent.as_ref() == Some(&message.mid) => {
                println!("bob received from {}: {}", message.from, message.body);
                return Ok(());
            }
            _ => {}
        }
    }
    anyhow::bail!("bob cannot log in: this example needs open registration, and the name bob")
}
