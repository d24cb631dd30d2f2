//! ACME: the section `[acme]` of `cluster.toml`.

use std::path::PathBuf;

use serde::Deserialize;

/// Certificate authority from which the nodes get their certificates (RFC 8555).
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Acme {
    /// URL of the authority's ACME directory.
    pub directory: String,
    /// Mail address of the operator, with or without `mailto:`.
    pub contact: Option<String>,
    /// File with the CA certificates for `directory`, instead of those of the machine.
    pub root_certificate: Option<PathBuf>,
}

impl Acme {
    /// Default of `directory`.
    pub(crate) const LETS_ENCRYPT: &str = "https://acme-v02.api.letsencrypt.org/directory";

    /// Returns `contact` as a `mailto:` URL.
    #[must_use]
    pub(crate) fn contact_url(&self) -> Option<String> {
        let address = self.contact.as_deref()?.trim().trim_start_matches("mailto:");
        Some(format!("mailto:{address}"))
    }
}

impl Default for Acme {
    fn default() -> Self {
        Self { directory: Self::LETS_ENCRYPT.to_owned(), contact: None, root_certificate: None }
    }
}
