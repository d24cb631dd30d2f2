//! Report files: downloads the files that a reporter has revealed, and decrypts them.

use std::fs::{self, File, OpenOptions};
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;
use std::time::Duration;

use bytes::Bytes;
use hyper::{Method, StatusCode};
use rookery::rest::ReportDetails;
use rookery_client::media::Attachment;
use tokio::sync::mpsc;

use crate::cli::admin::AdminClient;
use crate::cli::{Failure, Outcome};

/// Time for one piece of a file, which has at most 1 MiB.
const PIECE_WITHIN: Duration = Duration::from_secs(90);

/// Saves each file that can be read. Fails if one cannot.
pub(super) async fn save_all(
    client: &AdminClient,
    report: &ReportDetails,
    folder: &Path,
) -> Outcome {
    if report.summary.file_count == 0 {
        eprintln!("nothing saved: this report has no files");
        return Ok(());
    }
    fs::create_dir_all(folder)
        .map_err(|error| Failure::new(format!("cannot create {}: {error}", folder.display())))?;
    let files = report.unverified_messages.iter().filter_map(|message| message.file.as_ref());
    let mut errors = Vec::new();
    for (number, file) in (1..).zip(files) {
        // Packed files stay packed: a small one could fill the disk.
        let ending = if file.pack.is_some() { ".gz" } else { "" };
        let path =
            folder.join(format!("{}-{number}-{}{ending}", report.summary.id, file.file_name()));
        match save(client, &Attachment { pack: None, ..file.clone() }, &path).await {
            Ok(()) => eprintln!("saved {}", path.display()),
            Err(why) => errors.push(format!("cannot save {}: {why}", path.display())),
        }
    }
    if errors.is_empty() { Ok(()) } else { Err(Failure::new(errors.join("\n"))) }
}

async fn save(client: &AdminClient, file: &Attachment, path: &Path) -> Result<(), String> {
    let out = OpenOptions::new().write(true).create_new(true).mode(0o600).open(path);
    let saved = decrypt(client, file, out.map_err(|error| error.to_string())?).await;
    if saved.is_err() {
        let _first_error_counts = fs::remove_file(path);
    }
    saved
}

async fn decrypt(client: &AdminClient, file: &Attachment, out: File) -> Result<(), String> {
    let ((sender, mut pieces), expected) = (mpsc::channel(1), file.clone());
    let writer = tokio::task::spawn_blocking(move || {
        expected.decrypt(std::iter::from_fn(|| pieces.blocking_recv()), out)
    });
    download(client, file, sender).await?;
    let written = writer.await.map_err(|error| error.to_string())?;
    written.map(drop).map_err(|error| error.to_string())
}

/// Passes on the stored bytes. The receiver notices if some are missing.
async fn download(
    client: &AdminClient,
    file: &Attachment,
    to: mpsc::Sender<Bytes>,
) -> Result<(), String> {
    let mut from = 0;
    while from < file.stored_size() {
        let path = format!("/admin/backup/files/{}?from={from}", file.id);
        let answer = client.send(Method::GET, &path, None, PIECE_WITHIN).await;
        let piece = match answer.map_err(|failure| failure.message)? {
            (StatusCode::OK, piece) => piece,
            (StatusCode::NOT_FOUND, _) => {
                return Err("the file has expired or never existed".into());
            }
            (status, problem) => return Err(client.refusal(status, &problem).message),
        };
        from += piece.len() as u64;
        if piece.is_empty() || to.send(piece).await.is_err() {
            break;
        }
    }
    Ok(())
}
