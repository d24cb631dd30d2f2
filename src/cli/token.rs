//! `rookery token`: prints a token for a user, for clusters without registration.

use std::path::Path;
use std::time::Duration;

use actors::ids::UserId;
use rookery::auth::Tokens;
use serde_json::json;

use super::installation::config_file;
use super::{Failure, Outcome, say};

const DAY: Duration = Duration::from_secs(24 * 60 * 60);

/// Prints a token that is signed with the `auth.token_secret` of a configuration.
pub(crate) fn run(config: &Path, user: &str, days: u32, json: bool) -> Outcome {
    let config = config_file::load(config)?;
    if !config.auth.own_tokens {
        let what = "the cluster would refuse the token, because auth.own_tokens is false; get one from the issuer in [auth.issuer]";
        return Err(Failure::configuration(what.to_owned()));
    }
    let user = UserId::parse(user).map_err(|error| Failure::configuration(error.to_string()))?;
    let tokens = Tokens::new(config.auth.token_secret.reveal(), &config.cluster.name);
    let issued = tokens
        .issue_by_operator(&user, DAY * days)
        .map_err(|error| Failure::new(error.to_string()))?;
    match json {
        true => say(json!({"user": user.as_str(), "token": issued.token})),
        false => say(issued.token),
    }
    Ok(())
}
