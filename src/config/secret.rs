//! Secret: a setting that must not appear in logs.

use aws_lc_rs::hmac;
use serde::Deserialize;

/// A secret; its `Debug` output hides the text.
#[derive(Clone, PartialEq, Eq, Deserialize)]
#[serde(transparent)]
pub struct Secret(pub(super) String);

impl Secret {
    /// Returns the secret as text.
    #[must_use]
    pub fn reveal(&self) -> &str {
        &self.0
    }

    /// Returns the placeholder of a secret that the file leaves out.
    pub(super) const fn missing() -> Self {
        Self(String::new())
    }

    /// Returns the default of the setting `key`. The result does not reveal this secret.
    pub(super) fn derive(&self, key: &str) -> Self {
        let secret = hmac::Key::new(hmac::HMAC_SHA256, self.0.as_bytes());
        let tag = hmac::sign(&secret, format!("rookery default of {key}").as_bytes());
        Self(tag.as_ref().iter().map(|byte| format!("{byte:02x}")).collect())
    }
}

impl From<String> for Secret {
    fn from(text: String) -> Self {
        Self(text)
    }
}

impl std::fmt::Debug for Secret {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Secret")
    }
}
