//! Files: downloads of the program, and the files of its messages.

use std::collections::BTreeMap;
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
use super::uploads::{FILE_MAX, Upload};
use crate::bot::{Bot, HTTP_PATIENCE};
use crate::exchange::{self, Response};
use crate::refusal::{Refusal, quoted};
use crate::spool::{SpoolFile, ending_of};
use crate::store::content::{File, Form, Place, Playable};
use crate::store::records::Origin;

/// Time without progress after which a transfer fails.
const PATIENCE: Duration = Duration::from_secs(20);
/// Size of the parts of a response, in bytes.
const CHUNK: u64 = 1 << 16;

/// Answers `getFile`.
pub(super) fn describe(bot: &Bot, given: &Parameters) -> Result<Value, Refusal> {
    let file = find(bot, given.required("file_id")?)?;
    let mut object = objects::file_ids(&file);
    object["file_path"] = format!("files/file{}.{}", file.id, ending_of(&file.name)).into();
    Ok(object)
}

/// Answers with the content of a file, after all of it is decrypted and checked.
pub(super) async fn download(bot: &Bot, name: &str) -> Result<Response, Refusal> {
    let file = find(bot, name.split('.').next().unwrap_or_default())?;
    let content = match file.place {
        Place::Spool(name) => std::fs::File::open(bot.spool.path(&name))?,
        Place::Cluster(stored) => {
            let copy = bot.spool.create("")?;
            let download = media(bot).await?.download_sized(&stored, FILE_MAX as u64, copy);
            download.finish().await.map_err(refusal)?.reader()?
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

/// Returns the file that a field names, as a `photo`, a `video` or another type of Telegram.
///
/// `uploads` are those of the whole request, and `given` can be an object within it.
pub(super) async fn take(
    bot: &Bot,
    uploads: &mut BTreeMap<String, Upload>,
    (given, field): (&Parameters, &str),
    file_type: &str,
) -> Result<(File, Option<SpoolFile>), Refusal> {
    let attached = given.get(field).and_then(|it| it.strip_prefix("attach://")).unwrap_or(field);
    let (mut file, spooled) = match uploads.remove(attached) {
        Some(Upload { name, file }) => (file.describe(name)?, Some(file)),
        None if given.required(field)?.contains("://") => {
            return Err(Refusal::invalid(
                "rookery-bot loads no addresses: upload the file, or name its file_id",
            ));
        }
        None => again(bot, find(bot, given.required(field)?)?).await?,
    };
    let form = match file_type {
        "photo" if file.photo.is_none() => {
            return Err(Refusal::invalid(
                "the photo is no JPEG, PNG, GIF or WebP: use sendDocument",
            ));
        }
        "photo" | "document" => None,
        "video" => Some(Form::Video),
        "animation" => Some(Form::Animation),
        "audio" => Some(Form::Audio),
        "voice" => Some(Form::Voice),
        _ => return Err(Refusal::invalid(format!("unknown type of media {}", quoted(file_type)))),
    };
    file.photo.take_if(|_| !["photo", "animation"].contains(&file_type));
    let size = |name| given.number::<u32>(name).filter(|it| *it > 0);
    let known = file.playable;
    file.playable = form.map(|form| Playable {
        form,
        ms: size("duration").map(|it| u64::from(it) * 1_000).or(known.and_then(|it| it.ms)),
        width: size("width").or(known.and_then(|it| it.width)),
        height: size("height").or(known.and_then(|it| it.height)),
    });
    Ok((file, spooled))
}

/// Prepares the file of one message for another.
pub(super) async fn again(bot: &Bot, file: File) -> Result<(File, Option<SpoolFile>), Refusal> {
    let source = bot.store.with(|tables| file.source.map_or(Ok(None), |id| tables.record(id)))?;
    // The bot would not hear of the erasure of a message that its author has passed on.
    if source.is_some_and(|it| matches!(it.origin, Origin::Author(_))) {
        return Err(Refusal::invalid("this file_id is of a group that the bot does not read"));
    }
    match &file.place {
        Place::Spool(name) => {
            let copy = bot.spool.copy(name)?;
            Ok((File { place: Place::Spool(copy.name()), ..file }, Some(copy)))
        }
        Place::Cluster(stored) => {
            media(bot).await?.keep(&stored.attachment).await.map_err(refusal)?;
            Ok((file, None))
        }
    }
}

fn find(bot: &Bot, file_id: &str) -> Result<File, Refusal> {
    let id = file_id.strip_prefix("file").and_then(|id| id.parse().ok()).unwrap_or(0);
    bot.store.with(|tables| tables.file(id))?.ok_or_else(|| Refusal::invalid("invalid file_id"))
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
