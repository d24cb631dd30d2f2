//! Request headers: those of the tus protocol, and byte ranges.

use axum::http::header::{CONTENT_LENGTH, CONTENT_TYPE, ETAG, IF_NONE_MATCH, IF_RANGE, RANGE};
use axum::http::{HeaderMap, HeaderName, HeaderValue, StatusCode};
use base64::Engine;
use base64::engine::general_purpose::{STANDARD, STANDARD_NO_PAD};

use crate::api::{Code, Problem};

/// Supported version of the tus protocol.
pub(crate) const VERSION: &str = "1.0.0";
/// Supported extensions of the tus protocol.
pub(crate) const EXTENSIONS: &str = "creation,creation-with-upload,termination";

pub(crate) const TUS_RESUMABLE: HeaderName = HeaderName::from_static("tus-resumable");
pub(crate) const TUS_VERSION: HeaderName = HeaderName::from_static("tus-version");
pub(crate) const TUS_EXTENSION: HeaderName = HeaderName::from_static("tus-extension");
pub(crate) const TUS_MAX_SIZE: HeaderName = HeaderName::from_static("tus-max-size");
pub(crate) const UPLOAD_LENGTH: HeaderName = HeaderName::from_static("upload-length");
pub(crate) const UPLOAD_OFFSET: HeaderName = HeaderName::from_static("upload-offset");
pub(crate) const UPLOAD_METADATA: HeaderName = HeaderName::from_static("upload-metadata");
pub(crate) const METHOD_OVERRIDE: HeaderName = HeaderName::from_static("x-http-method-override");
pub(crate) const MEDIA_ID: HeaderName = HeaderName::from_static("media-id");
pub(crate) const MEDIA_UNTIL: HeaderName = HeaderName::from_static("media-until");

/// Request headers that web pages may send.
pub(crate) const ALLOWED: [HeaderName; 7] = [
    TUS_RESUMABLE,
    UPLOAD_LENGTH,
    UPLOAD_OFFSET,
    UPLOAD_METADATA,
    METHOD_OVERRIDE,
    RANGE,
    IF_RANGE,
];

/// Response headers that web pages may read.
pub(crate) const EXPOSED: [HeaderName; 10] = [
    UPLOAD_OFFSET,
    UPLOAD_LENGTH,
    TUS_RESUMABLE,
    TUS_VERSION,
    TUS_EXTENSION,
    TUS_MAX_SIZE,
    MEDIA_ID,
    MEDIA_UNTIL,
    axum::http::header::CONTENT_RANGE,
    axum::http::header::ACCEPT_RANGES,
];

/// Refuses another version of the tus protocol.
pub(crate) fn check_version(headers: &HeaderMap) -> Result<(), Problem> {
    match headers.get(TUS_RESUMABLE) {
        Some(version) if version != VERSION => {
            let detail = "unsupported version of the tus protocol: send `Tus-Resumable: 1.0.0`";
            Err(Problem::new(Code::BadRequest, detail).status(StatusCode::PRECONDITION_FAILED))
        }
        // Version 1.0.0 is the only one, so scripts may omit the header.
        _ => Ok(()),
    }
}

/// Returns whether a request has the content type of upload bytes.
pub(crate) fn has_upload_type(headers: &HeaderMap) -> bool {
    has_type(headers, "application/offset+octet-stream")
}

/// Returns whether the body of a request has this media type.
pub(crate) fn has_type(headers: &HeaderMap, wanted: &str) -> bool {
    let kind = headers.get(CONTENT_TYPE).and_then(|kind| kind.to_str().ok()).unwrap_or_default();
    let kind = kind.split(';').next().unwrap_or_default().trim();
    kind.eq_ignore_ascii_case(wanted)
}

/// Parses a header with a number of bytes. Returns `None` if the header is missing.
pub(crate) fn bytes(
    headers: &HeaderMap,
    name: &HeaderName,
    field: &'static str,
) -> Result<Option<u64>, Problem> {
    let mut all = headers.get_all(name).iter();
    let Some(value) = all.next() else { return Ok(None) };
    let text = value.to_str().unwrap_or_default().trim();
    // `parse` would accept a plus sign.
    let is_number = !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
    match text.parse::<u64>() {
        Ok(number) if is_number && number < 1 << 53 && all.next().is_none() => Ok(Some(number)),
        _ => Err(Problem::field(field, "must be one whole number of bytes")),
    }
}

/// Returns the value of `Content-Length`.
pub(crate) fn content_length(headers: &HeaderMap) -> Option<u64> {
    headers.get(CONTENT_LENGTH)?.to_str().ok()?.parse().ok()
}

/// Values of `Upload-Metadata` that the node uses.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Metadata {
    /// SHA-256 of the file.
    pub(crate) sha256: Option<[u8; 32]>,
    /// Whether the file is encrypted.
    pub(crate) sealed: bool,
}

impl Metadata {
    /// Parses the header: pairs of a key and a value in Base64, separated by commas. Other keys, such
    /// as `filename`, are ignored.
    pub(crate) fn of(headers: &HeaderMap) -> Result<Self, Problem> {
        let mut metadata = Self::default();
        for value in headers.get_all(UPLOAD_METADATA) {
            let text = value.to_str().map_err(|_| bad_metadata())?;
            for pair in text.split(',') {
                let mut parts = pair.split_ascii_whitespace();
                match (parts.next(), parts.next()) {
                    (Some("sha256"), Some(value)) => metadata.sha256 = Some(hash(value)?),
                    (Some("sha256"), None) => return Err(bad_metadata()),
                    (Some("sealed"), _) => metadata.sealed = true,
                    _ => {}
                }
            }
        }
        Ok(metadata)
    }
}

fn bad_metadata() -> Problem {
    let must = "must have `sha256` with the 32 bytes of the hash in Base64, not in hexadecimal";
    Problem::field("Upload-Metadata", must)
}

fn hash(value: &str) -> Result<[u8; 32], Problem> {
    let bytes = STANDARD.decode(value).or_else(|_| STANDARD_NO_PAD.decode(value));
    bytes.ok().and_then(|bytes| bytes.try_into().ok()).ok_or_else(bad_metadata)
}

/// Parses a SHA-256 in hexadecimal digits.
pub(crate) fn hex_hash(text: &str) -> Option<[u8; 32]> {
    let digits = text.as_bytes();
    if digits.len() != 64 {
        return None;
    }
    let digit = |byte: u8| char::from(byte).to_digit(16).and_then(|digit| u8::try_from(digit).ok());
    let mut hash = [0; 32];
    for (byte, pair) in hash.iter_mut().zip(digits.chunks_exact(2)) {
        *byte = digit(pair[0])? << 4 | digit(pair[1])?;
    }
    Some(hash)
}

/// Part of a file that a request asks for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Part {
    /// The whole file.
    Whole,
    /// Bytes from `from` to before `to`.
    Range { from: u64, to: u64 },
    /// The range begins after the end of the file.
    Outside,
}

impl Part {
    /// Returns the requested part of a file with `size` bytes (RFC 9110, section 14). Several ranges,
    /// and those with another unit, are ignored, as the RFC permits.
    pub(crate) fn of(headers: &HeaderMap, size: u64, tag: &str) -> Self {
        let text = headers.get(RANGE).and_then(|range| range.to_str().ok()).unwrap_or_default();
        let Some((first, last)) = text
            .trim()
            .strip_prefix("bytes=")
            .filter(|ranges| !ranges.contains(','))
            .and_then(|range| range.split_once('-'))
        else {
            return Self::Whole;
        };
        let unchanged = |condition: &HeaderValue| condition.as_bytes() == tag.as_bytes();
        if !headers.get(IF_RANGE).is_none_or(unchanged) {
            return Self::Whole;
        }
        let number = |text: &str| text.trim().parse::<u64>().ok();
        match (number(first), number(last)) {
            (Some(from), _) if from >= size => Self::Outside,
            (Some(from), None) if last.trim().is_empty() => Self::Range { from, to: size },
            (Some(from), Some(last)) if last >= from => {
                Self::Range { from, to: last.saturating_add(1).min(size) }
            }
            (None, Some(0)) if first.trim().is_empty() => Self::Outside,
            (None, Some(length)) if first.trim().is_empty() => {
                Self::Range { from: size.saturating_sub(length), to: size }
            }
            _ => Self::Whole,
        }
    }
}

/// Returns whether the client already has the file with this `ETag`.
pub(crate) fn is_known(headers: &HeaderMap, tag: &str) -> bool {
    let lists = headers.get_all(IF_NONE_MATCH).iter().filter_map(|value| value.to_str().ok());
    let mut tags = lists.flat_map(|list| list.split(','));
    tags.any(|known| matches!(known.trim().trim_start_matches("W/"), known if known == tag || known == "*"))
}

/// Returns the `ETag` of a file: its id in quotes.
pub(crate) fn tag(id: &impl std::fmt::Display) -> String {
    format!("\"{id}\"")
}

/// Adds the `ETag` to response headers.
pub(crate) fn add_tag(headers: &mut HeaderMap, tag: &str) {
    if let Ok(tag) = HeaderValue::from_str(tag) {
        headers.insert(ETAG, tag);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn with(name: &HeaderName, value: &str) -> HeaderMap {
        HeaderMap::from_iter([(name.clone(), HeaderValue::from_str(value).unwrap())])
    }

    #[test]
    fn ranges_are_read_as_browsers_and_curl_send_them() {
        let part = |text| Part::of(&with(&RANGE, text), 100, "\"x\"");
        let range = |from, to| Part::Range { from, to };
        assert_eq!(part("bytes=0-9"), range(0, 10));
        assert_eq!(part("bytes=90-"), range(90, 100));
        assert_eq!(part("bytes=-7"), range(93, 100));
        assert_eq!(part("bytes=-700"), range(0, 100));
        assert_eq!(part("bytes=5-18446744073709551615"), range(5, 100));
        assert_eq!(part("bytes=100-"), Part::Outside);
        assert_eq!(part("bytes=-0"), Part::Outside);
        for ignored in ["", "bytes=", "bytes=-", "bytes=9-1", "bytes=1-2,5-6", "lines=1-2", "1-2"] {
            assert_eq!(part(ignored), Part::Whole, "{ignored}");
        }
    }

    #[test]
    fn a_range_of_another_version_is_the_whole_file() {
        let part = |condition: &str| {
            let mut headers = with(&RANGE, "bytes=1-");
            headers.insert(IF_RANGE, condition.parse().unwrap());
            Part::of(&headers, 9, "\"x\"")
        };
        assert_eq!(part("\"x\""), Part::Range { from: 1, to: 9 });
        assert_eq!(part("\"y\""), Part::Whole);
        assert_eq!(part("W/\"x\""), Part::Whole, "a weak tag does not permit ranges");
    }

    #[test]
    fn metadata_names_the_hash_in_base64() {
        let hash = [7; 32];
        let text = format!("filename eA==,sha256 {}, sealed", STANDARD.encode(hash));
        let metadata = Metadata::of(&with(&UPLOAD_METADATA, &text)).unwrap();
        assert_eq!(metadata, Metadata { sha256: Some(hash), sealed: true });
        assert_eq!(Metadata::of(&HeaderMap::new()).unwrap(), Metadata::default());
        for bad in ["sha256", "sha256 eA==", &format!("sha256 {}", "0".repeat(64))] {
            assert!(Metadata::of(&with(&UPLOAD_METADATA, bad)).is_err(), "{bad}");
        }
    }

    #[test]
    fn numbers_of_bytes_are_whole_and_below_2_to_the_53() {
        let read = |text| bytes(&with(&UPLOAD_LENGTH, text), &UPLOAD_LENGTH, "Upload-Length");
        assert_eq!(read("12").unwrap(), Some(12));
        assert_eq!(read("9007199254740991").unwrap(), Some((1 << 53) - 1));
        for bad in ["", "+1", "-1", "1.5", "0x10", "9007199254740992", "1 2"] {
            assert!(read(bad).is_err(), "{bad}");
        }
    }

    #[test]
    fn a_hash_in_hexadecimal_has_64_digits() {
        assert_eq!(hex_hash(&"0F".repeat(32)), Some([15; 32]));
        for bad in ["", "0f", &"0g".repeat(32), &"é".repeat(32)] {
            assert_eq!(hex_hash(bad), None, "{bad}");
        }
    }
}
