//! Files: the program for files in the README of the client.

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
