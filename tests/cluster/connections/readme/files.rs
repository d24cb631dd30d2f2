//! Second example: a file, and its download.

#![allow(clippy::print_stdout, reason = "the example shows progress")]

use std::fs::File;
use std::path::Path;

use rookery_client::Client;
use rookery_client::media::{MediaError, SizedAttachment};

async fn send(client: &Client, path: &Path) -> Result<(), MediaError> {
    let mut upload = client.media().upload_sized(path);
    while let Some(status) = upload.progress().await {
        println!("{:?}: {} of {} bytes", status.phase, status.done, status.total);
    }
    let mut photo = upload.finish().await?;
    photo.attachment.text = Some("our new nest".to_owned());
    client.send_sized_attachment("u:bob", &photo).await?;
    Ok(())
}

/// Stores the file of a message with `kind == media::KIND`, if it has at most 100 MiB.
async fn receive(client: &Client, body: &str, folder: &Path) -> Result<(), MediaError> {
    let photo = SizedAttachment::parse(body)?;
    let file = File::create_new(folder.join(photo.attachment.file_name()))?;
    client.media().download_sized(&photo, 100 << 20, file).finish().await?;
    Ok(())
}

// End of the example.

pub(super) async fn check(nodes: &[String], folder: &Path) {
    use rookery_client::{Credential, Event, Options};

    let login = Credential::Password { password: super::PASSWORD.to_owned(), register: false };
    let (bob, mut events) = Client::connect(Options::new(nodes, "bob", login));
    let path = folder.join("nest.jpg");
    std::fs::write(&path, "twigs").unwrap();
    send(&bob, &path).await.unwrap();
    std::fs::remove_file(&path).unwrap();
    let body = loop {
        if let Event::Message { message, .. } = events.recv().await.unwrap() {
            break message.body;
        }
    };
    receive(&bob, &body, folder).await.unwrap();
    assert_eq!(std::fs::read(path).unwrap(), b"twigs");
}
