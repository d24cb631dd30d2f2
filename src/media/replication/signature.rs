//! Signatures: of requests between the nodes, and of links that need no token.

use std::time::Duration;

use actors::files::{FileId, MediaKey, Purpose};
use actors::ids::{Timestamp, millis};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;

/// Maximum difference between the time of a signed request and the cluster clock. Later, a recorded
/// request is refused.
const FRESH: Duration = Duration::from_secs(60);
/// Links end at a multiple of this time, so that all clients get the same link within it.
const QUARTER: Duration = Duration::from_secs(6 * 3_600);

/// Signed parts of a request between nodes.
#[derive(Debug, Clone, Copy)]
pub(crate) struct SignedParts<'a> {
    /// HTTP method.
    pub(crate) method: &'a str,
    /// Path and query.
    pub(crate) target: &'a str,
    /// Name of the node that the request is for.
    pub(crate) to: &'a str,
}

/// Returns the signature of a request at this time: the time in milliseconds, a dot, and an HMAC.
pub(crate) fn sign(key: &MediaKey, request: SignedParts<'_>, at: Timestamp) -> String {
    let tag = key.sign(Purpose::Node, text(request, at).as_bytes());
    format!("{}.{}", at.0, URL_SAFE_NO_PAD.encode(tag))
}

/// Checks the signature of a request that arrives at `now`.
pub(crate) fn is_signed(
    key: &MediaKey,
    request: SignedParts<'_>,
    signature: &str,
    now: Timestamp,
) -> bool {
    let Some((at, tag)) = signature.split_once('.') else { return false };
    let (Ok(at), Ok(tag)) = (at.parse(), URL_SAFE_NO_PAD.decode(tag)) else { return false };
    let at = Timestamp(at);
    key.is_signed(Purpose::Node, text(request, at).as_bytes(), &tag) && at.distance(now) <= FRESH
}

/// Returns path and query of a link to a file, and the end of the link.
pub(crate) fn link(key: &MediaKey, id: &FileId, now: Timestamp) -> (String, Timestamp) {
    let quarter = millis(QUARTER);
    let until = Timestamp((now.0 / quarter + 2) * quarter);
    let signature = URL_SAFE_NO_PAD.encode(key.sign(Purpose::Link, &link_text(id, until)));
    (format!("/v1/media/{id}?until={}&sig={signature}", until.0), until)
}

/// Checks the query of a link.
pub(crate) fn is_link(
    key: &MediaKey,
    id: &FileId,
    until: Timestamp,
    signature: &str,
    now: Timestamp,
) -> bool {
    let tag = URL_SAFE_NO_PAD.decode(signature);
    tag.is_ok_and(|tag| key.is_signed(Purpose::Link, &link_text(id, until), &tag)) && now < until
}

fn text(SignedParts { method, target, to }: SignedParts<'_>, at: Timestamp) -> String {
    format!("{method}\n{target}\n{to}\n{}", at.0)
}

fn link_text(id: &FileId, until: Timestamp) -> Vec<u8> {
    format!("{id}\n{}", until.0).into_bytes()
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: Timestamp = Timestamp(1_767_225_600_000);
    const REQUEST: SignedParts<'_> =
        SignedParts { method: "GET", target: "/nodes/status", to: "b" };

    #[test]
    fn a_request_is_accepted_only_as_it_was_signed_and_soon() {
        let key = MediaKey::of("cookie-of-the-cluster");
        let signature = sign(&key, REQUEST, NOW);
        let late = |seconds| NOW.after(Duration::from_secs(seconds));
        assert!(is_signed(&key, REQUEST, &signature, late(60)));
        assert!(!is_signed(&key, REQUEST, &signature, late(61)), "a replay");
        for other in [
            SignedParts { method: "PUT", ..REQUEST },
            SignedParts { target: "/nodes/status?x", ..REQUEST },
            SignedParts { to: "c", ..REQUEST },
        ] {
            assert!(!is_signed(&key, other, &signature, NOW), "{other:?}");
        }
        assert!(!is_signed(&MediaKey::of("another-cookie"), REQUEST, &signature, NOW));
        let (_, tag) = signature.split_once('.').unwrap();
        let moved = format!("{}.{tag}", late(61).0);
        assert!(!is_signed(&key, REQUEST, &moved, late(61)), "another time");
        for bad in ["", ".", "1.", "x.y", tag] {
            assert!(!is_signed(&key, REQUEST, bad, NOW), "{bad}");
        }
    }

    #[test]
    fn a_link_is_the_same_for_six_hours_and_ends() {
        let key = MediaKey::of("cookie-of-the-cluster");
        let (id, other) = (key.id(&[7; 32]), key.id(&[8; 32]));
        let (address, until) = link(&key, &id, NOW);
        let later = |hours: u64| NOW.after(Duration::from_secs(hours * 3_600));
        assert_eq!(until, later(12), "midnight begins a quarter");
        assert_eq!(link(&key, &id, later(5)), (address.clone(), until));
        assert_ne!(link(&key, &id, later(6)).0, address);
        let (_, signature) = address.split_once("&sig=").unwrap();
        assert!(is_link(&key, &id, until, signature, later(11)));
        assert!(!is_link(&key, &id, until, signature, later(12)), "ended");
        assert!(!is_link(&key, &id, later(13), signature, NOW), "another end");
        assert!(!is_link(&key, &other, until, signature, NOW), "another file");
    }
}
