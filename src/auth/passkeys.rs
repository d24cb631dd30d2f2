//! Passkeys: the ceremonies of WebAuthn, without state on a node.
//!
//! The crate `passki` checks type, challenge, origin, domain, flags and signature. The client carries
//! the state of a ceremony, so any node can finish it:
//!
//! ```text
//! HMAC-SHA-256 of purpose and rest | expiry time u64 BE | challenge u128 LE
//! ```
//! Earlier releases append further bytes. The user handle has the user name. It leads to the mailbox
//! with the public key, and that mailbox accepts each challenge once. Signature counters are not
//! compared, because synchronised passkeys have none.
//!
//! Other parts: `src/rest/passkeys.rs` (HTTP), `actors/src/features/sign_in/passkeys.rs` (storage),
//! `web/chat/account/passkeys.js` (browser).

mod attestation_object;
mod user_handle;

use std::fmt::Display;
use std::time::Duration;

use actors::ids::{Timestamp, UserId};
use actors::message::group::LinkHash;
use actors::message::sign_in::{Attempt, Challenge, Passkey};
use aws_lc_rs::hmac::{self, HMAC_SHA256};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD as BASE64;
use passki::{
    AuthenticationOptions, Passki, PasskiError, RegistrationOptions, UserVerificationRequirement,
};
use rand::Rng;
use serde_json::json;

use crate::config::Auth;
use attestation_object::AttestationObject;

pub(crate) use user_handle::{handle_of, user_of};

/// Time for which a challenge is valid.
pub(crate) const CHALLENGE_LIFE: Duration = Duration::from_secs(600);

/// Purpose of a challenge. A challenge is valid for no other one.
#[derive(Clone, Copy)]
pub(crate) enum Purpose<'a> {
    Login,
    Register(&'a UserId),
    Add(&'a UserId),
    Reset(&'a UserId, LinkHash),
}

/// Beginning of a ceremony.
pub(crate) struct Ceremony {
    pub(crate) challenge: [u8; 16],
    /// Signed state, which the client returns.
    pub(crate) state: Vec<u8>,
}

/// Result of `navigator.credentials.create`, with the state of its ceremony.
pub(crate) struct Attestation {
    pub(crate) state: Vec<u8>,
    pub(crate) client_data: Vec<u8>,
    pub(crate) object: Vec<u8>,
}

/// Result of `navigator.credentials.get`, with the state of its ceremony.
pub(crate) struct Assertion {
    pub(crate) state: Vec<u8>,
    pub(crate) id: Vec<u8>,
    pub(crate) client_data: Vec<u8>,
    pub(crate) authenticator_data: Vec<u8>,
    pub(crate) signature: Vec<u8>,
    pub(crate) user: UserId,
}

/// Reason for which a ceremony failed.
#[derive(Debug)]
pub(crate) enum CeremonyFailed {
    Expired,
    /// A check failed. The text names it.
    Invalid(String),
}

/// The cluster as a relying party of WebAuthn.
pub(crate) struct RelyingParty {
    domain: Box<str>,

    /// Keys from the token secret and from the old secrets. The first one signs.
    keys: Vec<hmac::Key>,
}

impl Purpose<'_> {
    /// Returns the user who gets a new passkey.
    pub(crate) const fn user(&self) -> Option<&UserId> {
        match self {
            Self::Login => None,
            Self::Register(user) | Self::Add(user) | Self::Reset(user, _) => Some(*user),
        }
    }

    /// Returns the signed form of a state.
    fn bind(self, state: &[u8]) -> Vec<u8> {
        match self {
            Self::Login => [&[0][..], state].concat(),
            Self::Register(user) => [&[1][..], &handle_of(user, 0), state].concat(),
            Self::Add(user) => [&[2][..], &handle_of(user, 0), state].concat(),
            Self::Reset(_, link) => [&[3][..], &link.0, state].concat(),
        }
    }
}

impl RelyingParty {
    /// Returns `None` without `auth.passkey_domain`.
    pub(crate) fn of(auth: &Auth) -> Option<Self> {
        Some(Self::at(auth.passkey_domain.as_ref()?, auth))
    }

    /// Returns the party for the pages of a domain.
    pub(crate) fn at(domain: &str, auth: &Auth) -> Self {
        let domain = domain.to_ascii_lowercase();

        let keys = std::iter::once(&auth.token_secret).chain(&auth.old_secrets).map(|secret| {
            let secret = hmac::Key::new(HMAC_SHA256, secret.reveal().as_bytes());
            hmac::Key::new(HMAC_SHA256, hmac::sign(&secret, b"passkey ceremony 1").as_ref())
        });
        Self { domain: domain.into(), keys: keys.collect() }
    }

    pub(crate) fn domain(&self) -> &str {
        &self.domain
    }

    /// Begins a ceremony.
    pub(crate) fn begin(&self, purpose: Purpose<'_>, now: Timestamp) -> Ceremony {
        let challenge: [u8; 16] = rand::rng().random();
        let state = [&now.after(CHALLENGE_LIFE).0.to_be_bytes()[..], &challenge].concat();
        let signature = hmac::sign(&self.keys[0], &purpose.bind(&state));
        Ceremony { challenge, state: [signature.as_ref(), &state].concat() }
    }

    /// Verifies a new passkey from a page with one of these origins.
    pub(crate) fn verify_new(
        &self,
        purpose: Purpose<'_>,
        Attestation { state, client_data, object }: &Attestation,
        origins: &[String],
        now: Timestamp,
    ) -> Result<(Passkey, Challenge), CeremonyFailed> {
        let challenge = self.open(purpose, state, now)?;
        let object = AttestationObject::parse(object).map_err(invalid)?;
        let (id, attestation) = (&object.key.credential_id, object.without_statement());
        let answer = json!({"rawId": BASE64.encode(id), "response": {
            "clientDataJSON": BASE64.encode(client_data),
            "attestationObject": BASE64.encode(&attestation),
        }});
        let answer = serde_json::from_value(answer).map_err(invalid)?;
        let party = Passki::new(&self.domain, origins, "");
        // The library needs a user to begin. Only the signed purpose binds the ceremony to one.
        let begun =
            party.start_passkey_registration(&[0; 16], "", "", RegistrationOptions::default());
        let (_, mut ceremony) = begun.map_err(refused)?;
        ceremony.challenge = challenge.value.to_le_bytes().into();
        ceremony.user_verification = UserVerificationRequirement::Required;
        party.finish_passkey_registration(&answer, &ceremony).map_err(refused)?;
        let passkey = Passkey {
            id: id.as_slice().into(),
            attestation: attestation.into(),
            domain: self.domain.clone(),
            label: None,
            created_at: now,
            used_at: now,
        };
        Ok((passkey, challenge))
    }

    /// Verifies that a stored passkey has answered a challenge on a page with one of these origins.
    pub(crate) fn verify(
        &self,
        assertion: &Assertion,
        passkey: &Passkey,
        origins: &[String],
        now: Timestamp,
    ) -> Result<Challenge, CeremonyFailed> {
        let challenge = self.open(Purpose::Login, &assertion.state, now)?;
        let key = AttestationObject::parse(&passkey.attestation).map_err(invalid)?.key;
        let answer = json!({"rawId": BASE64.encode(&assertion.id), "response": {
            "clientDataJSON": BASE64.encode(&assertion.client_data),
            "authenticatorData": BASE64.encode(&assertion.authenticator_data),
            "signature": BASE64.encode(&assertion.signature),
        }});
        let answer = serde_json::from_value(answer).map_err(invalid)?;
        let party = Passki::new(&self.domain, origins, "");
        let begun = party.start_passkey_authentication(&[], AuthenticationOptions::default());
        let (_, mut ceremony) = begun.map_err(refused)?;
        ceremony.challenge = challenge.value.to_le_bytes().into();
        ceremony.user_verification = UserVerificationRequirement::Required;
        party.finish_passkey_authentication(&answer, &ceremony, &key).map_err(refused)?;
        Ok(challenge)
    }

    /// Checks signature and age of a state, and returns its challenge.
    fn open(
        &self,
        purpose: Purpose<'_>,
        state: &[u8],
        now: Timestamp,
    ) -> Result<Challenge, CeremonyFailed> {
        let foreign = || invalid("this cluster has not issued `state` for this user and purpose");
        let (signature, state) = state.split_first_chunk::<32>().ok_or_else(foreign)?;
        let signed = purpose.bind(state);
        if !self.keys.iter().any(|key| hmac::verify(key, &signed, signature).is_ok()) {
            return Err(foreign());
        }
        let (end, rest) = state.split_first_chunk().ok_or_else(foreign)?;
        let (value, _) = rest.split_first_chunk().ok_or_else(foreign)?;
        let (expires_at, value) =
            (Timestamp(u64::from_be_bytes(*end)), u128::from_le_bytes(*value));
        if now >= expires_at {
            return Err(CeremonyFailed::Expired);
        }
        Ok(Challenge { value, expires_at, attempt: Attempt(rand::rng().random()) })
    }
}

/// Describes a refusal of the library, without the origins that the cluster permits.
fn refused(error: PasskiError) -> CeremonyFailed {
    match error {
        PasskiError::OriginMismatch { .. } => invalid("the origin of the page is not permitted"),
        error => invalid(error),
    }
}

fn invalid(cause: impl Display) -> CeremonyFailed {
    CeremonyFailed::Invalid(cause.to_string())
}
