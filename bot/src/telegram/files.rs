//! Files: downloads of the program, and files that it sends again by their id.

use std::io::{self, Read};
use std::time::Duration;

use bytes::Bytes;
use http_body_util::StreamBody;
use hyper::body::Frame;
use hyper::{StatusCode, header};
use rookery_client::media::{Media, MediaError};
use serde_json::Value;

use super::objects;
use super::parameters::Parameters;
use super::uploads::FILE_MAX;
use crate::bot::{Bot, HTTP_PATIENCE};
use crate::exchange::{self, Response};
use crate::refusal::Refusal;
use crate::spool::{SpoolFile, ending_of};
use crate::store::records::{File, Place};

/// Time without progress after which a transfer fails.
const PATIENCE: Duration = Duration::from_secs(20);
/// Size of the parts of a response, in bytes.
const CHUNK: u64 = 1 << 16;

/// Answers `getFile`.
pub(super) fn describe(bot: &Bot, given: &Parameters) -> Result<Value, Refusal> {
    let (id, file) = find(bot, given.required("file_id")?)?;
    let mut object = objects::file(id, &file);
    if let Some(fields) = object.as_object_mut() {
        fields
            .retain(|name, _| ["file_id", "file_unique_id", "file_size"].contains(&name.as_str()));
    }
    object["file_path"] = format!("files/file{id}.{}", ending_of(&file.name)).into();
    Ok(object)
}

/// Answers with the content of a file, after all of it is decrypted and checked.
pub(super) async fn download(bot: &Bot, name: &str) -> Result<Response, Refusal> {
    let (_, file) = find(bot, name.split('.').next().unwrap_or_default())?;
    let content = match file.place {
        Place::Spool(name) => std::fs::File::open(bot.spool.path(&name))?,
        Place::Cluster(attachment) => {
            let copy = bot.spool.create("")?.limited_to(FILE_MAX as u64);
            media(bot)
                .await?
                .download(&attachment, copy)
                .finish()
                .await
                .map_err(refusal)?
                .reader()?
        }
    };
    let length = content.metadata()?.len();
    let chunks = std::iter::from_fn(move || {
        let mut chunk = Vec::new();
        let read = (&content).take(CHUNK).read_to_end(&mut chunk);
        read.map(|length| (length > 0).then(|| Frame::data(Bytes::from(chunk)))).transpose()
    });
    let body = StreamBody::new(futures_util::stream::iter(chunks));
    let mut response = exchange::respond(StatusCode::OK, "application/octet-stream", body);
    response.headers_mut().insert(header::CONTENT_LENGTH, length.into());
    Ok(response)
}

/// Returns the file with an id for another message.
pub(super) async fn again(bot: &Bot, file_id: &str) -> Result<(File, Option<SpoolFile>), Refusal> {
    if file_id.contains("://") {
        return Err(Refusal::invalid(
            "rookery-bot loads no addresses: upload the file, or name its file_id",
        ));
    }
    let (_, file) = find(bot, file_id)?;
    match &file.place {
        Place::Spool(name) => {
            let copy = bot.spool.copy(name)?;
            Ok((File { place: Place::Spool(copy.name()), ..file }, Some(copy)))
        }
        Place::Cluster(attachment) => {
            media(bot).await?.keep(attachment).await.map_err(refusal)?;
            Ok((file, None))
        }
    }
}

fn find(bot: &Bot, file_id: &str) -> Result<(u64, File), Refusal> {
    let id = file_id.strip_prefix("file").and_then(|id| id.parse().ok()).unwrap_or(0);
    let file = bot.store.with(|tables| tables.record(id))?.and_then(|record| record.content.file);
    Ok((id, file.ok_or_else(|| Refusal::invalid("invalid file_id"))?))
}

async fn media(bot: &Bot) -> Result<Media, Refusal> {
    Ok(bot.online(HTTP_PATIENCE).await?.client.media().with_patience(PATIENCE))
}

fn refusal(error: MediaError) -> Refusal {
    match error {
        MediaError::File(error) if error.kind() == io::ErrorKind::FileTooLarge => {
            Refusal::invalid(format!("file is too big: a download can have {} MiB", FILE_MAX >> 20))
        }
        MediaError::File(error) => error.into(),
        MediaError::Unreachable(_) | MediaError::Cancelled => {
            Refusal::Unavailable(error.to_string())
        }
        _ => Refusal::invalid(format!("the file is not available: {error}")),
    }
}
