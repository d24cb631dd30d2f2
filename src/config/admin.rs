//! Admin: the section `[admin]` of `cluster.toml`.

use std::path::PathBuf;

use serde::Deserialize;

use super::{Config, Secret};

/// Name, token and audit log of operators.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Admin {
    name: Option<OperatorName>,
    /// Token for the admin API, 16 to 1024 bytes. `None` derives it from `auth.token_secret`.
    pub token: Option<Secret>,
    /// File of the audit log. `None` disables it. Absolute if the configuration was read from a
    /// file.
    pub audit_log: Option<PathBuf>,
}

impl Config {
    /// Returns `admin.name`, the name of the operator for users.
    pub(crate) fn operator_name(&self) -> Option<&str> {
        self.admin.name.as_ref().map(|name| name.0.as_str())
    }
}

/// Name of the operator for users.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(try_from = "String")]
struct OperatorName(String);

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
