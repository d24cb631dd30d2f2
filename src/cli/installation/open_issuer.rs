//! Open issuer: refuses an `[auth.issuer]` that would let strangers in.
//!
//! Only `node` and `check` apply these rules. A backup with such a configuration must still restore,
//! and no other command needs the environment of the nodes.

use std::path::Path;

use rookery::config::{Config, Issuer};

use crate::cli::{Failure, Outcome};

/// Environment variable that permits an issuer without `audience`. The previous release would
/// refuse a new key in the file, which would prevent the upgrade and its rollback.
const ANY_AUDIENCE: &str = "ROOKERY_ANY_AUDIENCE";

/// Fails with the line that the configuration in `file` lacks.
pub(crate) fn refuse(config: &Config, file: &Path) -> Outcome {
    let accepts_any_audience = std::env::var(ANY_AUDIENCE).is_ok_and(|value| value == "1");
    let problem = match &config.auth.issuer {
        Some(Issuer { client_id: Some(_), admit: None, .. }) => {
            "has no `admit`, so everybody who can sign in at the provider would get an account\n  \
             to do: if the provider has only your people, add the line `admit.everybody = true` to \
             [auth.issuer]. Otherwise add `admit.invited = true`, or see \"Who gets an account\" in \
             docs/reference/sign-in.md"
                .to_owned()
        }
        Some(Issuer { client_id: None, audience: None, .. }) if !accepts_any_audience => format!(
            "has no `audience`, so tokens that the issuer made for other services would be \
             accepted\n  to do: add the line `audience = \"chat\"` to [auth.issuer], with the value \
             of the claim `aud` in your tokens. If they lack that claim, set {ANY_AUDIENCE}=1 for \
             the nodes and for this command: see \"Tokens without an audience\" in \
             docs/reference/sign-in.md"
        ),
        _ => return Ok(()),
    };
    Err(Failure::configuration(format!("{}: auth.issuer: {problem}", file.display())))
}
