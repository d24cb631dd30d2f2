//! Promise: with a recovery code, the Rust client loses nothing together with its device.

use rookery::client::media::{Attachment, KIND};
use rookery::client::{Acks, Client, Credential, Event, Letter, Options};
use rookery_client_encryption::{Approval, Encryption, Notice, RecoveryCode, log_in_by_code};
use tempfile::TempDir;
use testkit::cluster::{Cluster, User, unique};
use testkit::deadline::PATIENCE;
use tokio::sync::{mpsc, watch};
use tokio::time::timeout;

use super::encryption::contains;
use crate::{ROOKERY, shared};

/// Client that opens all its events in the background.
struct Device {
    client: Client,
    encryption: Encryption,
    /// Texts of received messages, and ids of erased ones.
    seen: watch::Receiver<Vec<String>>,
    _keys: TempDir,
}

impl Device {
    /// Returns after the first check of the device chain.
    async fn start(cluster: &Cluster, user: &str, token: &str, device: &str) -> Self {
        let options = Options::new(&cluster.urls(), user, Credential::Token(token.to_owned()));
        let options = Options { device: device.to_owned(), acks: Acks::Manual, ..options };
        let ((client, events), keys) = (Client::connect(options), ROOKERY.scratch());
        let path = keys.path().join("keys");
        let (encryption, mut notices) = Encryption::start(&client, &path, user, device).unwrap();
        let (sender, seen) = watch::channel(Vec::new());
        tokio::spawn(listen(client.clone(), encryption.clone(), events, sender));
        let notice = timeout(PATIENCE, notices.recv()).await.unwrap();
        assert!(matches!(notice, Some(Notice::Device(_))), "{notice:?}");
        Self { client, encryption, seen, _keys: keys }
    }

    async fn of(cluster: &Cluster, user: &User, device: &str) -> Self {
        Self::start(cluster, &user.name, &user.token, device).await
    }

    async fn send(&self, to: &User, kind: &str, body: &str) -> String {
        self.encryption.send(self.client.letter(&to.conv(), kind, body)).await.unwrap().mid
    }

    async fn wait_for(&mut self, text: &str) {
        let seen = self.seen.wait_for(|all| all.iter().any(|seen| seen == text));
        timeout(PATIENCE, seen).await.expect(text).unwrap();
    }

    async fn history(&self, with: &User) -> Vec<String> {
        let messages = self.encryption.history(&with.conv(), None, 100).await.unwrap();
        messages.into_iter().map(|message| message.body).collect()
    }
}

async fn listen(
    client: Client,
    encryption: Encryption,
    mut events: mpsc::Receiver<Event>,
    seen: watch::Sender<Vec<String>>,
) {
    while let Some(event) = events.recv().await {
        let n = event.n();
        let text = match encryption.open(event).await {
            Some((Event::Message { message, .. }, _)) => Some(message.body),
            Some((Event::Erased { erased, .. }, _)) => Some(erased.mid),
            _ => None,
        };
        seen.send_modify(|all| all.extend(text));
        n.into_iter().for_each(|n| client.ack(n));
    }
}

#[tokio::test]
async fn a_code_brings_back_messages_photos_and_the_safety_number() {
    let cluster = shared().await;
    let (ann, bob) = tokio::join!(cluster.user("ann"), cluster.user("bob"));
    let (mut contact, mut lost) =
        tokio::join!(Device::of(&cluster, &ann, "phone"), Device::of(&cluster, &bob, "terminal"));
    let secret = unique("letter");
    lost.send(&ann, "text", &secret).await;
    let photo = lost.client.media().upload(b"a photo".to_vec()).finish().await.unwrap();
    lost.send(&ann, KIND, &photo.body()).await;
    let brief = Letter { ttl_s: Some(3_600), ..lost.client.letter(&ann.conv(), "text", "brief") };
    lost.encryption.send(brief).await.unwrap();
    let regretted = contact.send(&bob, "text", "regretted").await;
    contact.send(&bob, "text", "hello").await;
    lost.wait_for("hello").await;
    assert!(lost.encryption.accept_keys(&ann.name, true).unwrap());
    let before = lost.encryption.contact(&ann.name).await.unwrap();

    assert_eq!(lost.encryption.back_up().await.unwrap_err().code, "backup_no_spare");
    let code = lost.encryption.create_code().await.unwrap();
    let mut status = lost.encryption.backup_status();
    let unasked = status.wait_for(|status| status.messages.get(&ann.conv()) == Some(&4));
    timeout(PATIENCE, unasked).await.unwrap().unwrap();
    contact.client.erase(&bob.conv(), &regretted).await.unwrap();
    lost.wait_for(&regretted).await;
    lost.encryption.back_up().await.unwrap();
    lost.client.close();

    let (url, wrong) = (cluster.first_url(), RecoveryCode::generate());
    let refused = log_in_by_code(&url, &bob.name, "terminal", &wrong).await.unwrap_err();
    assert!(refused.to_string().contains("another account"), "{refused}");
    let pass = log_in_by_code(&url, &bob.name, "terminal", &code).await.unwrap();
    let new = Device::start(&cluster, &bob.name, &pass.token, "terminal").await;
    assert!(new.encryption.recover(&wrong).await.unwrap_err().message.contains("another account"));
    assert!(matches!(new.encryption.approval(), Approval::Waiting { .. }), "it has begun anew");
    new.encryption.recover(&code).await.unwrap();
    let history = new.history(&ann).await;
    assert_eq!(history, [secret.clone(), photo.body(), "hello".to_owned()]);
    let file = new.client.media().download(&Attachment::parse(&history[1]).unwrap(), Vec::new());
    assert_eq!(file.finish().await.unwrap(), b"a photo");
    assert_eq!(new.encryption.contact(&ann.name).await.unwrap(), before);
    new.send(&ann, "text", "I am back").await;
    contact.wait_for("I am back").await;
    assert!(!contact.encryption.contact(&bob.name).await.unwrap().unwrap().new_keys);
    assert!(!cluster.names().iter().any(|name| contains(&cluster.data(name), &secret)));
}

#[tokio::test]
async fn two_devices_share_one_backup_and_an_old_code_opens_it_after_a_new_beginning() {
    let cluster = shared().await;
    let bob = cluster.user("bob").await;
    let mut phone = Device::of(&cluster, &bob, "phone").await;
    let first = phone.encryption.create_code().await.unwrap();
    let second = phone.encryption.create_code().await.unwrap();
    phone.send(&bob, "text", "old note").await;
    phone.wait_for("old note").await;
    phone.encryption.back_up().await.unwrap();
    let mut laptop = Device::of(&cluster, &bob, "laptop").await;
    laptop.encryption.recover(&first).await.unwrap();

    // The removal changes the backup key. One device must get it from the other.
    phone.encryption.remove_device(&phone.encryption.spares()[0]).await.unwrap();
    phone.send(&bob, "text", "a note").await;
    tokio::join!(phone.wait_for("a note"), laptop.wait_for("a note"));
    tokio::try_join!(phone.encryption.back_up(), laptop.encryption.back_up()).unwrap();
    assert_eq!(laptop.history(&bob).await, ["old note", "a note"]);
    phone.client.close();
    laptop.client.close();

    let new = Device::of(&cluster, &bob, "new").await;
    new.encryption.begin_anew().await.unwrap();
    assert!(new.encryption.spares().is_empty() && new.history(&bob).await.is_empty());
    new.encryption.recover(&second).await.unwrap();
    // Nodes keep the head from before the removal, but no later one of the same day.
    let rescued = new.history(&bob).await;
    assert_eq!(rescued[0], "old note");
    new.encryption.create_code().await.unwrap();
    assert_eq!(new.encryption.back_up().await.unwrap().messages[&bob.conv()], rescued.len());
}
