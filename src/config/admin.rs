//! Admin: the section `[admin]` of `cluster.toml`.

use std::path::PathBuf;

use serde::Deserialize;

use super::Secret;

/// Name, token and audit log of operators.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Admin {
    /// Name of the operator for users, 1 to 64 characters. `None` if the chat names nobody.
    pub name: Option<String>,
    /// Token for the admin API, 16 to 1024 bytes. `None` derives it from `auth.token_secret`.
    pub token: Option<Secret>,
    /// File of the audit log. `None` disables it. Absolute if the configuration was read from a
    /// file.
    pub audit_log: Option<PathBuf>,
}
