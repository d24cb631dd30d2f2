//! VAPID keys (RFC 8292): prove to the push services of browsers that a request is from this cluster.
//!
//! The key pair is derived from the secret of the tokens. So all nodes have the same one, without any
//! exchange, and it lasts as long as that secret.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use actors::ids::Timestamp;
use aws_lc_rs::hkdf::{HKDF_SHA256, Salt};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use hyper::Uri;
use jsonwebtoken::{Algorithm, EncodingKey, Header};
use serde::Serialize;
use web_push_native::p256::SecretKey;
use web_push_native::p256::elliptic_curve::sec1::ToEncodedPoint;
use web_push_native::p256::pkcs8::EncodePrivateKey;

/// Life of a signature. The standard permits 24 hours, and clocks differ.
const LIFE: Duration = Duration::from_secs(12 * 3_600);
/// Time for which a signature is used again. Apple asks for at least an hour.
const REUSED_FOR: Duration = Duration::from_secs(2 * 3_600);
/// Maximum number of push services with a cached signature.
const CACHED_MAX: usize = 1_024;

/// Claims of a signature.
#[derive(Serialize)]
struct Claims<'a> {
    aud: String,
    exp: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    sub: Option<&'a str>,
}

/// Key pair of the cluster.
pub(super) struct VapidKey {
    signing: EncodingKey,
    /// Time and value of the last header for each push service.
    cache: Mutex<BTreeMap<String, (Timestamp, String)>>,
    /// Public key as browsers expect it: an uncompressed point in base64url.
    pub(super) public: String,
}

impl VapidKey {
    /// Derives the key pair from a secret (HKDF-SHA256, RFC 5869).
    pub(super) fn derive(secret: &str) -> Option<Self> {
        let prk = Salt::new(HKDF_SHA256, b"rookery vapid").extract(secret.as_bytes());
        // One of 2^32 results is no valid key.
        let key = (0..=u8::MAX).find_map(|attempt| {
            let (mut bytes, attempt) = ([0; 32], [attempt]);
            let info = [&attempt[..]];
            prk.expand(&info, HKDF_SHA256).ok()?.fill(&mut bytes).ok()?;
            SecretKey::from_slice(&bytes).ok()
        })?;
        let signing = EncodingKey::from_ec_der(key.to_pkcs8_der().ok()?.as_bytes());
        let public = URL_SAFE_NO_PAD.encode(key.public_key().to_encoded_point(false));
        Some(Self { signing, cache: Mutex::default(), public })
    }

    /// Returns the header `Authorization` for a request to this endpoint.
    pub(super) fn authorization(
        &self,
        endpoint: &Uri,
        contact: Option<&str>,
        now: Timestamp,
    ) -> Option<String> {
        let aud = format!("{}://{}", endpoint.scheme()?, endpoint.authority()?);
        let mut cache = self.cache.lock().unwrap_or_else(PoisonError::into_inner);
        let is_fresh = |at: Timestamp| (at..at.after(REUSED_FOR)).contains(&now);
        if let Some((_, header)) = cache.get(&aud).filter(|(at, _)| is_fresh(*at)) {
            return Some(header.clone());
        }
        let claims = Claims { aud, exp: now.after(LIFE).0 / 1_000, sub: contact };
        let token = jsonwebtoken::encode(&Header::new(Algorithm::ES256), &claims, &self.signing);
        let header = format!("vapid t={}, k={}", token.ok()?, self.public);
        cache.retain(|_, (at, _)| is_fresh(*at));
        if cache.len() < CACHED_MAX {
            cache.insert(claims.aud, (now, header.clone()));
        }
        Some(header)
    }
}
