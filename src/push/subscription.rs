//! Push subscriptions: reads the JSON text of a browser, and permits only known push services.
//!
//! Users choose the address to which a node sends requests. The list of hosts keeps them from reaching
//! other servers through the node.

use base64::Engine;
use base64::alphabet::URL_SAFE;
use base64::engine::{DecodePaddingMode, GeneralPurpose, GeneralPurposeConfig};
use hyper::Uri;
use serde::Deserialize;
use web_push_native::Auth;
use web_push_native::p256::PublicKey;

const BASE64: GeneralPurpose = GeneralPurpose::new(
    &URL_SAFE,
    GeneralPurposeConfig::new().with_decode_padding_mode(DecodePaddingMode::Indifferent),
);

/// Reason why a subscription cannot be used.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum BadSubscription {
    /// The text is no subscription of a browser.
    #[error("must be the JSON text of a PushSubscription with `endpoint` and `keys`")]
    Form,
    /// The operator has not permitted the push service.
    #[error("the server sends no notifications through {0}")]
    Host(String),
}

#[derive(Deserialize)]
struct Text {
    endpoint: String,
    keys: Keys,
}

#[derive(Deserialize)]
struct Keys {
    p256dh: String,
    auth: String,
}

/// Address and keys of a browser.
pub(super) struct Subscription {
    pub(super) endpoint: Uri,
    pub(super) public: PublicKey,
    pub(super) auth: Auth,
}

impl Subscription {
    /// Reads the text of a browser. `hosts` are the permitted push services.
    pub(super) fn parse(text: &str, hosts: &[String]) -> Result<Self, BadSubscription> {
        let form = || BadSubscription::Form;
        let Text { endpoint, keys } = serde_json::from_str(text).map_err(|_| form())?;
        let endpoint: Uri = endpoint.parse().map_err(|_| form())?;
        let public = BASE64.decode(keys.p256dh).map_err(|_| form())?;
        let public = PublicKey::from_sec1_bytes(&public).map_err(|_| form())?;
        let auth = BASE64.decode(keys.auth).map_err(|_| form())?;
        let auth = <[u8; 16]>::try_from(auth).map_err(|_| form())?;
        if !hosts.iter().any(|host| is_at(&endpoint, host)) {
            return Err(BadSubscription::Host(endpoint.host().unwrap_or_default().to_owned()));
        }
        Ok(Self { endpoint, public, auth: auth.into() })
    }

    /// Returns the index of the first host that permits a subscription, without checking its keys.
    pub(super) fn host_of(text: &str, hosts: &[String]) -> Option<usize> {
        let endpoint: Uri = serde_json::from_str::<Text>(text).ok()?.endpoint.parse().ok()?;
        hosts.iter().position(|host| is_at(&endpoint, host))
    }
}

/// Returns whether an address belongs to a permitted host: a name, all names below a domain
/// (`*.example.org`), or for tests a whole address (`http://127.0.0.1:9000`).
fn is_at(endpoint: &Uri, permitted: &str) -> bool {
    let (scheme, Some(authority)) = (endpoint.scheme_str(), endpoint.authority()) else {
        return false;
    };
    if let Some(test) = permitted.strip_prefix("http://") {
        return scheme == Some("http") && authority.as_str() == test;
    }
    let host = authority.host().to_ascii_lowercase();
    // The authority can also have a user name or a port.
    let is_plain = authority.as_str().len() == host.len() && scheme == Some("https");
    is_plain
        && match permitted.strip_prefix('*') {
            Some(domain) => host.len() > domain.len() && host.ends_with(domain),
            None => host == permitted,
        }
}
