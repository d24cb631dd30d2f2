//! User name: as operators type it, and in the paths of the admin API.

use actors::ids::UserId;

use crate::cli::Failure;

/// Accepts a user name as pages show it and people type it, such as `@Ann`.
pub(crate) fn typed_user(text: &str) -> Result<String, String> {
    let name = text.trim().trim_start_matches('@').to_lowercase();
    match UserId::parse(&name) {
        Ok(_) => Ok(name),
        Err(error) => Err(format!("{error}; `rookery user list NAME` finds the user name")),
    }
}

/// Returns the path of a user in the admin API. Names need no percent encoding.
pub(crate) fn path_of(user: &str) -> Result<String, Failure> {
    Ok(format!("/admin/users/{}", valid(user)?))
}

pub(crate) fn valid(user: &str) -> Result<UserId, Failure> {
    UserId::parse(user).map_err(|error| Failure::configuration(error.to_string()))
}
