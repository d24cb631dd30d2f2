//! New credential: the password or passkey in a registration or a reset.

use actors::message::sign_in::{Credential, Passkey};
use serde_json::value::RawValue;

use crate::api::Problem;
use crate::api::password_field::new_password;
use crate::auth::NewLogin;
use crate::auth::passkeys::{Attestation, Purpose};
use crate::rest::{Rest, passkeys};

/// Credential as the request has it.
pub(super) enum NewCredential {
    Password(String),
    Passkey(Attestation),
}

impl NewCredential {
    /// Parses the fields `password` and `passkey`, of which a request needs one.
    pub(super) fn parse(
        password: Option<&RawValue>,
        passkey: Option<&RawValue>,
    ) -> Result<Self, Problem> {
        match (password, passkey) {
            (_, None) => new_password(password).map(Self::Password),
            (None, Some(_)) => passkeys::attestation(passkey).map(Self::Passkey),
            (Some(_), Some(_)) => Err(Problem::field("passkey", "cannot be sent with `password`")),
        }
    }

    /// Hashes the password, or verifies the passkey and names it after the device of the login.
    pub(super) async fn prepare(
        self,
        rest: &Rest,
        purpose: Purpose<'_>,
        login: &NewLogin,
    ) -> Result<Credential, Problem> {
        match self {
            Self::Password(password) => {
                rest.takes_passwords()?;
                Ok(Credential::Password(rest.passwords.hash(password).await?))
            }
            Self::Passkey(attestation) => {
                let (passkey, _) = passkeys::verify_new(rest, purpose, attestation)?;
                Ok(Credential::Passkey(Passkey { label: login.label.clone(), ..passkey }))
            }
        }
    }
}
