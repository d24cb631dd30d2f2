//! Test device: an encrypted Rust client that `web/tests/trust` controls.
//!
//! Its arguments are a node, a user, a password, a device and a file for the keys. It reads one
//! command from each line of JSON. Each line of its output is a result or an event.

#![expect(clippy::print_stdout, reason = "the output is the interface")]

use std::path::Path;

use anyhow::{Context, bail};
use rookery_client::protocol::Letter;
use rookery_client::{Acks, Client, Credential, Event, Options};
use rookery_client_encryption::{Approval, Encryption, Notice, Protection};
use serde_json::{Value, json};
use tokio::sync::mpsc;

#[tokio::main]
async fn main() -> anyhow::Result<()> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [url, user, password, device, keys] = &arguments[..] else { bail!("five arguments") };
    let login = Credential::Password { password: password.clone(), register: true };
    let options = Options::new(std::slice::from_ref(url), user, login);
    let options = Options { acks: Acks::Manual, device: device.clone(), ..options };
    let (client, events) = Client::connect(options);
    let (encryption, notices) = Encryption::start(&client, Path::new(keys), user, device)?;
    tokio::spawn(print_events(client.clone(), encryption.clone(), events));
    tokio::spawn(print_notices(notices));
    tokio::spawn(print_warnings(encryption.clone()));
    tokio::spawn(print_gaps(encryption.clone()));
    let (sender, mut lines) = mpsc::channel(1);
    std::thread::spawn(move || {
        std::io::stdin().lines().map_while(Result::ok).try_for_each(|it| sender.blocking_send(it))
    });
    while let Some(line) = lines.recv().await {
        let command: Value = serde_json::from_str(&line)?;
        match run(&client, &encryption, &command).await {
            Ok(ok) => println!("{}", json!({"id": command["id"], "ok": ok})),
            Err(error) => println!("{}", json!({"id": command["id"], "error": error.to_string()})),
        }
    }
    Ok(())
}

async fn run(client: &Client, encryption: &Encryption, command: &Value) -> anyhow::Result<Value> {
    let text = |name: &str| command[name].as_str().context(format!("no `{name}`"));
    Ok(match text("do")? {
        "send" => {
            let letter = Letter {
                reply_to: text("replyTo").ok().map(str::to_owned),
                client: command.get("client").cloned(),
                ttl_s: serde_json::from_value(command["ttl"].clone())?,
                ..client.letter(text("conv")?, text("kind").unwrap_or("text"), text("body")?)
            };
            let fields = command["fields"].as_object().cloned().unwrap_or_default();
            json!(encryption.submit(letter, &fields).await?.await?.mid)
        }
        "contact" => json!(encryption.contact(text("user")?).await?.map(
            |it| json!({"verified": it.verified, "devices": it.devices, "number": it.number})
        )),
        "verify" => json!(encryption.accept_keys(text("user")?, command["on"] == true)?),
        "approve" => json!(encryption.approve(text("device")?, text("digits")?).await?),
        "remove" => json!(encryption.remove_device(text("device")?).await?),
        "readers" => json!(encryption.readers(text("conv")?)),
        other => bail!("unknown command `{other}`"),
    })
}

async fn print_events(client: Client, encryption: Encryption, mut events: mpsc::Receiver<Event>) {
    while let Some(event) = events.recv().await {
        let n = event.n();
        match encryption.open(event).await {
            Some((Event::Message { message: it, .. }, protection)) => {
                let message = json!({
                    "mid": it.mid, "conv": it.conv, "from": it.from, "at": it.at,
                    "body": (protection == Protection::Encrypted).then_some(it.body),
                    "replyTo": it.reply_to, "ttl": it.ttl_s, "client": it.client,
                    "formerKeys": encryption.has_former_keys(&it.mid),
                });
                println!("{}", json!({"message": message}));
            }
            Some((Event::Sent { sent: it, .. }, protection)) if it.body.is_some() => {
                let body = it.body.filter(|_| protection == Protection::Encrypted);
                println!("{}", json!({"message": {"mid": it.mid, "conv": it.conv, "body": body}}));
            }
            Some((Event::CaughtUp { .. }, _)) => println!("{}", json!({"live": true})),
            _ => {}
        }
        n.into_iter().for_each(|n| client.ack(n));
    }
}

async fn print_notices(mut notices: mpsc::Receiver<Notice>) {
    while let Some(notice) = notices.recv().await {
        let line = match notice {
            Notice::Device(Approval::Waiting { digits }) => json!({"digits": digits}),
            Notice::Device(approval) => json!({"active": approval == Approval::Active}),
            Notice::Request(device) => json!({"request": device}),
            Notice::NewKeys(user) => json!({"newKeys": user}),
            Notice::Failed(reason) => json!({"failed": reason}),
            Notice::Readable(all) => {
                let all = all.into_iter().map(|it| json!({"mid": it.mid, "body": it.body}));
                json!({"readable": all.collect::<Vec<_>>()})
            }
        };
        println!("{line}");
    }
}

async fn print_gaps(encryption: Encryption) {
    while let Some(gap) = encryption.next_gap().await {
        println!("{}", json!({"gap": gap.conversations}));
    }
}

async fn print_warnings(encryption: Encryption) {
    while let Some(warning) = encryption.next_warning().await {
        println!("{}", json!({"warning": warning}));
    }
}
