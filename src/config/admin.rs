//! Admin: the section `[admin]` of `cluster.toml`.

use std::path::PathBuf;

use serde::Deserialize;

use super::Secret;

/// Token and audit log of operators.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[serde(from = "AdminText")]
pub struct Admin {
    /// Token for the admin API, 16 to 1024 bytes. `None` derives it from `auth.token_secret`.
    pub token: Option<Secret>,
    /// File of the audit log. `None` disables it. Absolute if the configuration was read from a
    /// file.
    pub audit_log: Option<PathBuf>,
}

/// The section as written.
#[derive(Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
struct AdminText {
    /// An added key. Released programs that deserialize a `Config` themselves must accept it.
    name: Option<OperatorName>,
    token: Option<Secret>,
    audit_log: Option<PathBuf>,
}

impl From<AdminText> for Admin {
    fn from(AdminText { name: _added, token, audit_log }: AdminText) -> Self {
        Self { token, audit_log }
    }
}

/// Name of the operator for users.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(try_from = "String")]
pub(super) struct OperatorName(String);

impl TryFrom<String> for OperatorName {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        let name = text.trim();
        if !(1..=64).contains(&name.chars().count()) || name.contains(char::is_control) {
            return Err(format!("must be 1 to 64 characters on one line, not {text:?}"));
        }
        Ok(Self(name.to_owned()))
    }
}

impl AsRef<str> for OperatorName {
    fn as_ref(&self) -> &str {
        &self.0
    }
}
