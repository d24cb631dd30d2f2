//! Promise: nodes cannot read encrypted messages, and only approved devices can.

use std::fs;
use std::path::Path;

use hyper::Method;
use rookery::client::{Acks, Client, Credential, Event, Options};
use rookery_client_encryption::{Approval, Encryption, Next, Notice, Protection};
use serde_json::json;
use tempfile::TempDir;
use testkit::client::socket::Socket;
use testkit::client::web::call;
use testkit::cluster::{Cluster, User, unique};
use testkit::deadline::PATIENCE;
use tokio::sync::mpsc::Receiver;
use tokio::time::timeout;

use crate::{ROOKERY, shared};

/// Client that encrypts its messages.
struct Device {
    client: Client,
    encryption: Encryption,
    events: Receiver<Event>,
    notices: Receiver<Notice>,
    keys: TempDir,
}

impl Device {
    fn start(cluster: &Cluster, user: &User, device: &str) -> Self {
        let token = Credential::Token(user.token.clone());
        let mut options = Options::new(&cluster.urls(), &user.name, token);
        options.device = device.to_owned();
        options.acks = Acks::Manual;
        let (client, events) = Client::connect(options);
        let keys = ROOKERY.scratch();
        let path = keys.path().join("keys");
        let (encryption, notices) = Encryption::start(&client, &path, &user.name, device).unwrap();
        Self { client, encryption, events, notices, keys }
    }

    /// Returns the next state of the device in the user's device chain.
    async fn approval(&mut self) -> Approval {
        loop {
            match timeout(PATIENCE, self.notices.recv()).await.unwrap().unwrap() {
                Notice::Device(approval) => return approval,
                Notice::Failed(reason) => panic!("{reason}"),
                Notice::Request(_) | Notice::NewKeys(_) | Notice::Readable(_) => {}
            }
        }
    }

    /// Returns the name of the next device that asks for approval.
    async fn request(&mut self) -> String {
        loop {
            let event = timeout(PATIENCE, self.events.recv()).await.unwrap().unwrap();
            self.encryption.open(event).await;
            while let Ok(notice) = self.notices.try_recv() {
                if let Notice::Request(device) = notice {
                    return device;
                }
            }
        }
    }

    /// Returns the texts that other devices hand out, while `other` answers requests.
    async fn readable(&mut self, other: &mut Self) -> Vec<String> {
        let found = async {
            loop {
                tokio::select! {
                    Some(event) = self.events.recv() => drop(self.encryption.open(event).await),
                    Some(event) = other.events.recv() => drop(other.encryption.open(event).await),
                    Some(notice) = self.notices.recv() => if let Notice::Readable(all) = notice {
                        return all.into_iter().map(|message| message.body).collect();
                    }
                }
            }
        };
        timeout(PATIENCE, found).await.unwrap()
    }

    /// Drops all messages up to an event, as if this device had been offline.
    async fn skip_to(&mut self, is_wanted: impl Fn(&Event) -> bool) {
        loop {
            let event = timeout(PATIENCE, self.events.recv()).await.unwrap().unwrap();
            if is_wanted(&event) {
                return;
            }
            if event.n().is_none() {
                self.encryption.open(event).await;
            }
        }
    }

    async fn send(&self, to: &User, text: &str) {
        self.send_to(&to.conv(), text).await;
    }

    async fn send_to(&self, conv: &str, text: &str) {
        let letter = self.client.letter(conv, "text", text);
        timeout(PATIENCE, self.encryption.send(letter)).await.unwrap().unwrap();
    }

    /// Returns the next message to the user or from another device of the user.
    async fn message(&mut self) -> (String, Protection) {
        loop {
            let event = timeout(PATIENCE, self.events.recv()).await.unwrap().unwrap();
            let n = event.n();
            let opened = self.encryption.open(event).await;
            n.into_iter().for_each(|n| self.client.ack(n));
            match opened {
                Some((Event::Message { message, .. }, protection)) => {
                    return (message.body, protection);
                }
                Some((Event::Sent { sent, .. }, protection)) => {
                    if let Some(body) = sent.body {
                        return (body, protection);
                    }
                }
                _ => {}
            }
        }
    }
}

/// Returns whether a file below this folder contains the text.
pub(super) fn contains(folder: &Path, text: &str) -> bool {
    fs::read_dir(folder).unwrap().flatten().any(|entry| {
        let path = entry.path();
        if path.is_dir() {
            return contains(&path, text);
        }
        // Nodes delete files while they run.
        let bytes = fs::read(path).unwrap_or_default();
        bytes.windows(text.len()).any(|part| part == text.as_bytes())
    })
}

#[tokio::test]
async fn nodes_store_no_text_of_an_encrypted_message() {
    let cluster = shared().await;
    let (ann, bob) = (cluster.user("ann").await, cluster.user("bob").await);
    let mut a = Device::start(&cluster, &ann, "laptop");
    let (open, secret) = (unique("postcard"), unique("letter"));
    assert_eq!(a.approval().await, Approval::Active);
    assert!(matches!(a.encryption.next(&bob.conv()).await, Ok(Next::Unencrypted(_))));
    a.send(&bob, &open).await;

    let mut b = Device::start(&cluster, &bob, "phone");
    assert_eq!(b.approval().await, Approval::Active);
    assert_eq!(b.message().await, (open.clone(), Protection::None));
    b.send(&ann, &secret).await;
    assert_eq!(a.message().await, (secret.clone(), Protection::Encrypted));
    let is_stored = |text: &str| {
        let mut folders = cluster.names().into_iter().map(|name| cluster.data(&name));
        folders.any(|folder| contains(&folder, text))
    };
    assert!(is_stored(&open), "the search finds no text at all");
    assert!(!is_stored(&secret));
}

#[tokio::test]
async fn only_an_own_encrypted_deletion_removes_a_text_from_the_file_of_keys() {
    let cluster = shared().await;
    let (ann, bob) = (cluster.user("ann").await, cluster.user("bob").await);
    let mut a = Device::start(&cluster, &ann, "laptop");
    let mut b = Device::start(&cluster, &bob, "phone");
    assert_eq!((a.approval().await, b.approval().await), (Approval::Active, Approval::Active));
    let secret = unique("letter");
    let sent = b.encryption.send(b.client.letter(&ann.conv(), "text", &secret)).await.unwrap();
    assert_eq!(a.message().await.0, secret);

    let body = json!([{"conv": bob.conv(), "n": 99, "at": sent.at}]).to_string();
    let deletion = |from: &Device| from.client.letter(&ann.conv(), ".delete", &body);
    a.client.send_past_gate(deletion(&a)).await.unwrap();
    b.encryption.send(deletion(&b)).await.unwrap();
    assert_eq!(a.message().await.1, Protection::Encrypted, "the clear deletion is dropped");
    assert!(contains(a.keys.path(), &secret));
    a.encryption.send(deletion(&a)).await.unwrap();
    assert_eq!(a.message().await.0, body);
    assert!(!contains(a.keys.path(), &secret));
}

#[tokio::test]
async fn a_message_that_claims_to_be_erased_loses_its_text() {
    let cluster = shared().await;
    let (ann, bob) = (cluster.user("ann").await, cluster.user("bob").await);
    let mut b = Device::start(&cluster, &bob, "phone");
    let mut a = Socket::login(&cluster.first_url(), &ann.token, "phone").await;
    a.send(&bob.conv(), "c1", "clear text").await;
    let forged = loop {
        let mut event = timeout(PATIENCE, b.events.recv()).await.unwrap().unwrap();
        if let Event::Message { message, .. } = &mut event {
            assert_eq!(message.body, "clear text");
            message.erased = true;
            break event;
        }
    };
    let opened = b.encryption.open(forged).await;
    let Some((Event::Message { message, .. }, _)) = opened else { panic!("{opened:?}") };
    assert_eq!(message.body, "");
}

#[tokio::test]
async fn a_new_device_reads_messages_after_its_approval() {
    let cluster = shared().await;
    let (ann, bob) = (cluster.user("ann").await, cluster.user("bob").await);
    let mut laptop = Device::start(&cluster, &ann, "laptop");
    assert_eq!(laptop.approval().await, Approval::Active);
    let mut b = Device::start(&cluster, &bob, "phone");
    assert_eq!(b.approval().await, Approval::Active);
    b.send(&ann, "before").await;
    assert_eq!(laptop.message().await, ("before".to_owned(), Protection::Encrypted));

    let mut phone = Device::start(&cluster, &ann, "phone");
    let Approval::Waiting { digits } = phone.approval().await else { panic!("not waiting") };
    assert_eq!(laptop.request().await, "phone");
    let wrong = laptop.encryption.approve("phone", "1234 5678").await.unwrap_err();
    assert_eq!(wrong.code, "encryption");
    laptop.encryption.approve("phone", &digits).await.unwrap();
    assert_eq!(phone.approval().await, Approval::Active);
    // The message from before the approval comes from the laptop.
    assert_eq!(phone.readable(&mut laptop).await, ["before"]);
    laptop.send(&bob, "from my laptop").await;
    assert_eq!(b.message().await, ("from my laptop".to_owned(), Protection::Encrypted));
    assert_eq!(phone.message().await, ("from my laptop".to_owned(), Protection::Encrypted));
}

#[tokio::test]
async fn a_full_mailbox_delays_no_other_conversation() {
    let cluster = Cluster::with(ROOKERY, 1, "[mailbox]\nentries_max = 64").await;
    let [ann, bob, eve] = [cluster.user("ann"), cluster.user("bob"), cluster.user("eve")];
    let (ann, bob, eve) = tokio::join!(ann, bob, eve);
    let mut devices = [&ann, &bob, &eve].map(|user| Device::start(&cluster, user, "phone"));
    for device in &mut devices {
        assert_eq!(device.approval().await, Approval::Active);
    }
    let [a, b, mut e] = devices;
    b.client.close();
    // A stranger could fill only a share of the mailbox.
    let mut socket = Socket::login(&cluster.first_url(), &bob.token, "script").await;
    for number in 0.. {
        let cid = format!("m{number}");
        let d = json!({"to": bob.conv(), "cid": cid, "kind": "text", "body": ""});
        if let Err(err) = socket.request("send", d).await {
            assert_eq!(err["code"], "mailbox_full", "{err}");
            break;
        }
    }
    tokio::select! {
        () = a.send(&bob, "waits") => panic!("the mailbox has space"),
        () = a.send(&eve, "passes") => {}
    }
    assert_eq!(e.message().await, ("passes".to_owned(), Protection::Encrypted));
}

#[tokio::test]
async fn a_conversation_goes_on_after_a_restore_that_loses_its_keys() {
    let (cluster, dir) = (Cluster::start(ROOKERY, 1).await, ROOKERY.scratch());
    let (ann, bob) = (cluster.user("ann").await, cluster.user("bob").await);
    let mut b = Device::start(&cluster, &bob, "phone");
    assert_eq!(b.approval().await, Approval::Active);
    let (data, saved) = (cluster.data("a"), dir.path().join("saved"));
    cluster.terminate("a").await;
    let mut archive = ROOKERY.command();
    archive.arg("archive").arg("--data").arg(&data).arg("--to").arg(&saved);
    assert!(archive.output().unwrap().status.success());
    cluster.start_all();
    cluster.ready().await;

    // The backup has neither this device, nor its chain, nor its invitation.
    let mut a = Device::start(&cluster, &ann, "laptop");
    assert_eq!(a.approval().await, Approval::Active);
    a.send(&bob, "lost").await;
    a.send(&bob, "lost, too").await;
    b.skip_to(|event| matches!(event, Event::Message { .. })).await;
    cluster.terminate("a").await;
    fs::remove_dir_all(&data).unwrap();
    let (code, text) = cluster.run(&["restore", "--from", saved.to_str().unwrap(), "--name", "a"]);
    assert_eq!(code, Some(0), "{text}");
    cluster.start_all();
    cluster.ready().await;

    for device in [&mut a, &mut b] {
        device.client.reconnect();
        device.skip_to(|event| matches!(event, Event::Fresh { .. })).await;
    }
    let chain = format!("{}/v1/users/{}/devices", cluster.first_url(), ann.name);
    let entries = async || call(Method::GET, &chain, Some(&bob.token), None).await.unwrap().body;
    let appended = async { while entries().await["entries"] == json!([]) {} };
    timeout(PATIENCE, appended).await.unwrap();
    a.send(&bob, "after the restore").await;
    assert_eq!(b.message().await, ("after the restore".to_owned(), Protection::Encrypted));
    // The invitation and the message have the first numbers again.
    a.skip_to(|event| matches!(event, Event::Ticks { marks, .. } if marks.sent == 2)).await;
}

#[tokio::test]
async fn a_member_whom_the_sender_does_not_know_yet_gets_the_text() {
    let cluster = shared().await;
    let (ann, bob) = (cluster.user("ann").await, cluster.user("bob").await);
    let cem = cluster.user("cem").await;
    let mut devices = [&ann, &bob, &cem].map(|user| Device::start(&cluster, user, "phone"));
    for device in &mut devices {
        assert_eq!(device.approval().await, Approval::Active);
    }
    let supply = format!("{}/v1/devices/phone/keys", cluster.first_url());
    let supply = call(Method::GET, &supply, Some(&cem.token), None).await.unwrap();
    assert_eq!(supply.body["long"], true, "the client publishes a long-lived package");

    let [mut sender, admin, mut joined] = devices;
    let group = admin.client.create_group("Club", &[&ann.name]).await.unwrap();
    let conv = format!("g:{group}");
    assert_eq!(sender.encryption.next(&conv).await.unwrap(), Next::Encrypted);
    // The sender reads no events meanwhile, so it encrypts for the members that it has just loaded.
    admin.client.add_to_group(&group, &[&cem.name]).await.unwrap();
    let letter = sender.client.letter(&conv, "text", "hello all");
    timeout(PATIENCE, sender.encryption.send(letter)).await.unwrap().unwrap();
    assert_eq!(joined.readable(&mut sender).await, ["hello all"]);
}

/// Starts an active device for each user. Returns them with a group of all users.
async fn club(cluster: &Cluster, users: [&User; 3]) -> ([Device; 3], String) {
    let mut devices = users.map(|user| Device::start(cluster, user, "phone"));
    for device in &mut devices {
        assert_eq!(device.approval().await, Approval::Active);
    }
    let members = [users[1].name.as_str(), users[2].name.as_str()];
    let group = devices[0].client.create_group("Club", &members).await.unwrap();
    (devices, format!("g:{group}"))
}

#[tokio::test]
async fn a_group_is_encrypted_for_its_members_also_if_its_id_lacks_the_prefix() {
    let cluster = shared().await;
    let (ann, bob) = (cluster.user("ann").await, cluster.user("bob").await);
    let cem = cluster.user("cem").await;
    let ([sender, mut reader, _other], conv) = club(&cluster, [&ann, &bob, &cem]).await;
    sender.send_to(conv.trim_start_matches("g:"), "hello all").await;
    assert_eq!(reader.message().await, ("hello all".to_owned(), Protection::Encrypted));
}

#[tokio::test]
async fn an_admin_encrypts_a_group_whose_keys_are_loaded_in_batches() {
    let cluster = shared().await;
    let (ann, bob, cem) =
        tokio::join!(cluster.user("ann"), cluster.user("bob"), cluster.user("cem"));
    let (dan, bot) = tokio::join!(cluster.user("dan"), cluster.user("bot"));
    let ([a, b, _c], conv) = club(&cluster, [&ann, &bob, &cem]).await;
    let mut d = Device::start(&cluster, &dan, "phone");
    assert_eq!(d.approval().await, Approval::Active);
    a.client.add_to_group(&conv[2..], &[&dan.name, &bot.name]).await.unwrap();
    assert_eq!(b.encryption.encrypt_group(&conv).await.unwrap_err().code, "forbidden");
    assert!(matches!(a.encryption.next(&conv).await.unwrap(), Next::Unencrypted(_)));

    a.encryption.encrypt_group(&conv).await.unwrap();
    a.encryption.prepare(&conv).await.unwrap();
    a.send_to(&conv, "hello").await;
    let supply = format!("{}/v1/devices/phone/keys", cluster.first_url());
    let supply = call(Method::GET, &supply, Some(&dan.token), None).await.unwrap();
    assert_eq!(supply.body["single"], 7);
    assert_eq!(d.message().await, ("hello".to_owned(), Protection::Encrypted));
}

#[tokio::test]
async fn a_member_with_bad_packages_is_named_and_can_still_write() {
    let cluster = shared().await;
    let (ann, bob, eve) =
        tokio::join!(cluster.user("ann"), cluster.user("bob"), cluster.user("eve"));
    let ([mut a, mut b, mut e], conv) = club(&cluster, [&ann, &bob, &eve]).await;
    let supply = format!("{}/v1/devices/phone/keys", cluster.first_url());
    let bad = json!({"single": [], "last": "YmFk"});
    assert_eq!(call(Method::PUT, &supply, Some(&eve.token), Some(&bad)).await.unwrap().status, 204);
    a.send_to(&conv, "hello").await;
    assert_eq!(b.message().await, ("hello".to_owned(), Protection::Encrypted));
    assert_eq!(a.encryption.next(&conv).await.unwrap(), Next::EncryptedExcept(vec![eve.name]));

    assert!(matches!(e.message().await, (_, Protection::Unreadable(_))));
    e.send_to(&conv, "here I am").await;
    assert_eq!(a.message().await, ("here I am".to_owned(), Protection::Encrypted));
}

#[tokio::test]
async fn a_blocked_member_uses_up_no_package_and_the_group_goes_on() {
    let cluster = shared().await;
    let (ann, bob, eve) =
        tokio::join!(cluster.user("ann"), cluster.user("bob"), cluster.user("eve"));
    let ([mut a, mut b, e], conv) = club(&cluster, [&ann, &bob, &eve]).await;
    let block = format!("{}/v1/blocked/{}", cluster.first_url(), eve.name);
    assert!(call(Method::PUT, &block, Some(&ann.token), None).await.unwrap().status < 300);
    e.send_to(&conv, "hello").await;
    let supply = format!("{}/v1/devices/phone/keys", cluster.first_url());
    for (user, device, left) in [(&ann, &mut a, 8), (&bob, &mut b, 7)] {
        let supply = call(Method::GET, &supply, Some(&user.token), None).await.unwrap();
        assert_eq!(supply.body["single"], left);
        assert_eq!(device.message().await, ("hello".to_owned(), Protection::Encrypted));
    }
}

#[tokio::test]
async fn each_method_of_the_client_encrypts_in_the_order_of_its_calls() {
    let cluster = shared().await;
    let (ann, bob) = (cluster.user("ann").await, cluster.user("bob").await);
    let mut a = Device::start(&cluster, &ann, "laptop");
    let mut b = Device::start(&cluster, &bob, "phone");
    assert_eq!((a.approval().await, b.approval().await), (Approval::Active, Approval::Active));
    let (client, to) = (&a.client, &bob.conv());
    let file = client.media().upload(b"photo".to_vec()).finish().await.unwrap();
    drop(client.send(to, "one"));
    drop(client.send_disappearing(to, "two", 600));
    drop(client.send_with(to, "own-id", "note", "three"));
    drop(client.send_attachment(to, &file));
    a.send(&bob, "five").await;
    for body in ["one", "two", "three", &file.body(), "five"] {
        assert_eq!(b.message().await, (body.to_owned(), Protection::Encrypted));
    }
}

#[tokio::test]
async fn a_client_whose_keys_cannot_be_opened_sends_nothing() {
    let cluster = shared().await;
    let (ann, folder) = (cluster.user("ann").await, ROOKERY.scratch());
    let options = Options::new(&cluster.urls(), &ann.name, Credential::Token(ann.token.clone()));
    let (client, _events) = Client::connect(options);
    assert!(Encryption::start(&client, &folder.path().join("no/keys"), &ann.name, "main").is_err());
    assert_eq!(client.send(&ann.conv(), "secret").await.unwrap_err().code, "encryption");
}

#[tokio::test]
async fn a_program_can_forbid_clear_text() {
    let cluster = shared().await;
    let (ann, script) = (cluster.user("ann").await, cluster.user("script").await);
    let a = Device::start(&cluster, &ann, "laptop");
    a.encryption.never_clear_text();
    let refusal = a.client.send(&script.conv(), "secret").await.unwrap_err();
    assert!(refusal.message.contains("sends no clear text"), "{refusal}");
    let state = a.client.send_with(&ann.conv(), "own-id", ".state", "{}").await.unwrap();
    let (url, path) = (&cluster.urls()[0], format!("/v1/messages/{}", state.mid));
    let stored: serde_json::Value =
        rookery::client::http::call(url, Method::GET, &path, Some(&ann.token), None).await.unwrap();
    assert_eq!(stored["kind"], ".state");
}

#[tokio::test]
async fn a_newcomer_encrypts_in_an_encrypted_group_with_a_member_without_keys() {
    let cluster = shared().await;
    let (ann, bob) = (cluster.user("ann").await, cluster.user("bob").await);
    let (cem, script) = (cluster.user("cem").await, cluster.user("script").await);
    let mut a = Device::start(&cluster, &ann, "laptop");
    let mut b = Device::start(&cluster, &bob, "phone");
    let mut c = Device::start(&cluster, &cem, "phone");
    for device in [&mut a, &mut b, &mut c] {
        assert_eq!(device.approval().await, Approval::Active);
    }
    let encrypted = a.client.create_group("Family", &[&bob.name]).await.unwrap();
    a.send_to(&encrypted, "hello").await;
    a.client.add_to_group(&encrypted, &[&script.name, &cem.name]).await.unwrap();
    let clear = a.client.create_group("Alerts", &[&script.name]).await.unwrap();
    a.send_to(&clear, "hello").await;
    a.client.add_to_group(&clear, &[&cem.name]).await.unwrap();
    assert_eq!(c.encryption.next(&encrypted).await, Ok(Next::EncryptedExcept(vec![script.name])));
    assert!(matches!(c.encryption.next(&clear).await, Ok(Next::Unencrypted(_))));
}

#[tokio::test]
async fn a_group_with_a_writer_is_encrypted_before_the_bot_has_keys() {
    let cluster = shared().await;
    let (ann, bot) = (cluster.user("ann").await, unique("cron"));
    let a = Device::start(&cluster, &ann, "laptop");
    let (url, wish) = (&cluster.urls()[0], json!({"user": bot}));
    let _: serde_json::Value =
        rookery::client::http::call(url, Method::POST, "/v1/bots", Some(&ann.token), Some(&wish))
            .await
            .unwrap();
    let group = a.client.create_group("Family", &[&bot]).await.unwrap();
    assert_eq!(a.encryption.next(&group).await, Ok(Next::Encrypted));
}
