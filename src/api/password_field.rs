//! Password field: the length of passwords in requests.

use serde_json::value::RawValue;

use super::{Problem, input};

/// Maximum length of a password, in bytes.
const PASSWORD_BYTES_MAX: usize = 256;

/// Minimum length of a new password, in characters. In some alphabets, two characters already have
/// eight bytes.
const PASSWORD_CHARACTERS_MIN: usize = 8;

/// Parses the field `password` with an existing password.
pub(crate) fn current_password(raw: Option<&RawValue>) -> Result<String, Problem> {
    let password = input::text("password", raw)?;
    short_enough("password", &password)?;
    Ok(password)
}

/// Parses the field `password` with a new password.
pub(crate) fn new_password(raw: Option<&RawValue>) -> Result<String, Problem> {
    let password = current_password(raw)?;
    long_enough("password", &password)?;
    Ok(password)
}

pub(crate) fn short_enough(field: &'static str, password: &str) -> Result<(), Problem> {
    if password.len() <= PASSWORD_BYTES_MAX { Ok(()) } else { Err(wrong_length(field)) }
}

pub(crate) fn long_enough(field: &'static str, password: &str) -> Result<(), Problem> {
    let long = password.chars().count() >= PASSWORD_CHARACTERS_MIN;
    if long { Ok(()) } else { Err(wrong_length(field)) }
}

fn wrong_length(field: &'static str) -> Problem {
    let must = format!(
        "must have at least {PASSWORD_CHARACTERS_MIN} characters and at most {PASSWORD_BYTES_MAX} bytes"
    );
    Problem::field(field, &must)
}
