//! Response of a site: its redirect, or the needed part of its body.

use std::io::Read;

use flate2::read::{GzDecoder, ZlibDecoder};
use http_body_util::BodyExt;
use hyper::Response;
use hyper::body::Incoming;
use hyper::header::{CONTENT_ENCODING, CONTENT_TYPE, LOCATION};
use tokio::task::spawn_blocking;

use super::metadata::Metadata;

/// Video sites have their tags behind 700 KB of scripts.
pub(super) const PAGE: Wanted = Wanted {
    types: "text/html,application/xhtml+xml",
    bytes_max: 2 << 20,
    is_enough: Metadata::is_complete,
};
pub(super) const PICTURE: Wanted = Wanted {
    types: "image/jpeg,image/png,image/webp,image/gif",
    bytes_max: 2 << 20,
    is_enough: |_| false,
};

/// Size of a body at which `is_enough` is first asked. It is asked again at each doubling.
const FIRST_LOOK: usize = 128 << 10;

/// Acceptable body of a response.
#[derive(Clone, Copy)]
pub(super) struct Wanted {
    /// Media types, separated by commas.
    pub(super) types: &'static str,
    /// Maximum size, before and after unpacking.
    pub(super) bytes_max: usize,
    /// Whether the start of a body makes its rest unnecessary.
    is_enough: fn(&[u8]) -> bool,
}

pub(super) enum Reply {
    Redirect(String),
    Body(Body),
}

pub(super) struct Body {
    pub(super) content_type: String,
    /// Content, cut one byte after its maximum size.
    pub(super) bytes: Vec<u8>,
}

/// Returns `None` for an error, and for a body of another type.
pub(super) async fn read(response: Response<Incoming>, wanted: Wanted) -> Option<Reply> {
    let (head, body) = response.into_parts();
    if head.status.is_redirection() {
        let to = head.headers.get(LOCATION)?.as_bytes();
        return Some(Reply::Redirect(String::from_utf8_lossy(to).into_owned()));
    }
    let content_type = head.headers.get(CONTENT_TYPE)?.to_str().ok()?.to_owned();
    let kind = content_type.split(';').next()?.trim();
    if !head.status.is_success() || !wanted.types.split(',').any(|it| it.eq_ignore_ascii_case(kind))
    {
        return None;
    }
    let mut bytes = collect(body, wanted).await?;
    // Some sites compress although the request forbids it.
    if let Some(encoding) = head.headers.get(CONTENT_ENCODING) {
        let encoding = encoding.to_str().ok()?.to_ascii_lowercase();
        bytes = spawn_blocking(move || unpack(bytes, &encoding, wanted.bytes_max)).await.ok()??;
    }
    Some(Reply::Body(Body { content_type, bytes }))
}

async fn collect(mut body: Incoming, wanted: Wanted) -> Option<Vec<u8>> {
    let (mut bytes, mut next_look, mut is_enough) = (Vec::new(), FIRST_LOOK, false);
    while !is_enough
        && bytes.len() <= wanted.bytes_max
        && let Some(frame) = body.frame().await
    {
        bytes.extend_from_slice(&frame.ok()?.into_data().unwrap_or_default());
        if bytes.len() >= next_look {
            next_look = bytes.len() * 2;
            let look = move || ((wanted.is_enough)(&bytes), bytes);
            (is_enough, bytes) = spawn_blocking(look).await.ok()?;
        }
    }
    bytes.truncate(wanted.bytes_max + 1);
    Some(bytes)
}

/// Returns `None` for a damaged body. One with an unknown encoding stays as it is.
fn unpack(packed: Vec<u8>, encoding: &str, bytes_max: usize) -> Option<Vec<u8>> {
    let decoder: Box<dyn Read> = match encoding {
        "gzip" | "x-gzip" => Box::new(GzDecoder::new(&*packed)),
        "deflate" => Box::new(ZlibDecoder::new(&*packed)),
        _ => return Some(packed),
    };
    let mut bytes = Vec::new();
    decoder.take(bytes_max as u64 + 1).read_to_end(&mut bytes).ok()?;
    Some(bytes)
}
