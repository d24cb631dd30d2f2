//! Key store: the program in the README of `rookery-e2ee`.

use std::path::Path;
use std::time::SystemTime;

use rookery_e2ee::{Outgoing, Sealed, Store};

fn send(store: &mut Store, text: &str) -> Result<(), Box<dyn std::error::Error>> {
    let message =
        Outgoing { cid: "1", conv: "u:bob", members: &[], kind: "text", body: text, ttl: None };
    loop {
        let now = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH)?;
        match store.change(|rules| rules.seal(&message, now))?? {
            Sealed::Needs(needs) => {
                println!("load these keys, and pass them to the rules: {needs:?}")
            }
            Sealed::Invitation { body, .. } => println!("send this first, with kind .mls: {body}"),
            Sealed::Welcome { welcome, .. } => println!("upload these bytes first: {welcome:?}"),
            Sealed::Encrypted { kind, body } => {
                return Ok(println!("send with kind {kind}: {body}"));
            }
            Sealed::Unencrypted(reason) => return Ok(println!("send as it is: {reason}")),
        }
    }
}

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let mut store = Store::open(Path::new("alice.keys"), "alice", "laptop")?;
    send(&mut store, "hello")
}
