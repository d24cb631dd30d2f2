//! Passkeys: the ceremonies of WebAuthn, without state on a node.
//!
//! The crate `webauthn_rp` checks type, challenge, origin, domain, flags and signature. The client
//! carries the state of a ceremony, so any node can finish it:
//!
//! ```text
//! HMAC-SHA-256 of purpose and rest | expiry time u64 BE | challenge u128 LE | state of the library
//! ```
//! The user handle is the user name, padded with zero bytes. It leads to the mailbox with the public
//! key, and that mailbox accepts each challenge once. Signature counters are not compared, because
//! synchronised passkeys have none.
//!
//! Other parts: `src/rest/passkeys.rs` (HTTP), `actors/src/features/sign_in/passkeys.rs` (storage),
//! `web/chat/account/passkeys.js` (browser).

use std::fmt::Display;
use std::num::NonZeroU32;
use std::time::Duration;

use actors::ids::{Timestamp, UserId};
use actors::message::group::LinkHash;
use actors::message::sign_in::{Attempt, Challenge, Passkey};
use aws_lc_rs::hmac::{self, HMAC_SHA256};
use rand::Rng;
use webauthn_rp::bin::{Decode, Encode};
use webauthn_rp::request::auth::AuthenticationVerificationOptions;
use webauthn_rp::request::register::{Extension, RegistrationVerificationOptions, UserHandle64};
use webauthn_rp::request::{AsciiDomain, BackupReq, RpId};
use webauthn_rp::response::auth::AuthenticatorAssertion;
use webauthn_rp::response::register::{
    AttestationObject, AuthenticationExtensionsPrfOutputs, AuthenticatorAttestation,
    AuthenticatorExtensionOutputStaticState, ClientExtensionsOutputs, CompressedPubKey,
    DynamicState, StaticState,
};
use webauthn_rp::response::{AuthTransports, AuthenticatorAttachment, CredentialId};
use webauthn_rp::{
    AuthenticatedCredential, DiscoverableAuthentication64, DiscoverableAuthenticationServerState,
    DiscoverableCredentialRequestOptions, PublicKeyCredentialCreationOptions, Registration,
    RegistrationServerState,
};

use crate::config::Auth;

/// Time for which a challenge is valid.
pub(crate) const CHALLENGE_LIFE: Duration = Duration::from_secs(600);
/// Timeout of the library, which reads the clock of the machine. The cluster clock decides instead.
const NO_TIMEOUT: NonZeroU32 = NonZeroU32::MAX;
/// Length of a user handle in bytes: the maximum of WebAuthn, and of a user name.
const HANDLE_BYTES: usize = 64;

type PublicKey = CompressedPubKey<[u8; 32], [u8; 32], [u8; 48], Vec<u8>>;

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
#[derive(Clone)]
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
    id: RpId,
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
            Self::Register(user) => [&[1][..], &handle_of(user), state].concat(),
            Self::Add(user) => [&[2][..], &handle_of(user), state].concat(),
            Self::Reset(_, link) => [&[3][..], &link.0, state].concat(),
        }
    }
}

impl RelyingParty {
    /// Returns `None` without `auth.passkey_domain`.
    pub(crate) fn of(auth: &Auth) -> Option<Self> {
        Self::at(auth.passkey_domain.as_ref()?, auth)
    }

    /// Returns the party for the pages of a domain.
    pub(crate) fn at(domain: &str, auth: &Auth) -> Option<Self> {
        let domain = domain.to_ascii_lowercase();
        let id = RpId::Domain(AsciiDomain::try_from(domain.clone()).ok()?);
        let keys = std::iter::once(&auth.token_secret).chain(&auth.old_secrets).map(|secret| {
            let secret = hmac::Key::new(HMAC_SHA256, secret.reveal().as_bytes());
            hmac::Key::new(HMAC_SHA256, hmac::sign(&secret, b"passkey ceremony 1").as_ref())
        });
        Some(Self { domain: domain.into(), id, keys: keys.collect() })
    }

    pub(crate) fn domain(&self) -> &str {
        &self.domain
    }

    /// Begins a ceremony.
    pub(crate) fn begin(
        &self,
        purpose: Purpose<'_>,
        now: Timestamp,
    ) -> Result<Ceremony, CeremonyFailed> {
        let (challenge, inner) = match purpose.user() {
            Some(user) => {
                let handle = UserHandle64::from(handle_of(user));
                let mut options =
                    PublicKeyCredentialCreationOptions::first_passkey(&self.id, (&handle).into());
                (options.timeout, options.extensions) = (NO_TIMEOUT, Extension::default());
                let challenge = options.challenge.as_data();
                (challenge, options.start_ceremony().map_err(invalid)?.0.encode().map_err(invalid)?)
            }
            None => {
                let mut options = DiscoverableCredentialRequestOptions::passkey(&self.id);
                options.0.timeout = NO_TIMEOUT;
                let challenge = options.0.challenge.as_data();
                (challenge, options.start_ceremony().map_err(invalid)?.0.encode().map_err(invalid)?)
            }
        };
        let challenge = challenge.to_le_bytes();
        let state = [&now.after(CHALLENGE_LIFE).0.to_be_bytes()[..], &challenge, &inner].concat();
        let signature = hmac::sign(&self.keys[0], &purpose.bind(&state));
        Ok(Ceremony { challenge, state: [signature.as_ref(), &state].concat() })
    }

    /// Verifies a new passkey from a page with one of these origins.
    pub(crate) fn verify_new(
        &self,
        purpose: Purpose<'_>,
        Attestation { state, client_data, object }: Attestation,
        origins: &[String],
        now: Timestamp,
    ) -> Result<(Passkey, Challenge), CeremonyFailed> {
        let (challenge, inner) = self.open(purpose, &state, now)?;
        let ceremony = RegistrationServerState::<HANDLE_BYTES>::decode(inner).map_err(invalid)?;
        // Clients send no results of extensions. The library requires `prf` to match `hmac-secret`.
        let parsed = AttestationObject::try_from(&*object).map_err(invalid)?;
        let prf = parsed.auth_data().extensions().hmac_secret;
        let prf = prf.map(|enabled| AuthenticationExtensionsPrfOutputs { enabled });
        let response = Registration::new(
            AuthenticatorAttestation::new(client_data, object.clone(), AuthTransports::NONE),
            AuthenticatorAttachment::None,
            ClientExtensionsOutputs { cred_props: None, prf },
        );
        let options = RegistrationVerificationOptions::<String, String> {
            allowed_origins: origins,
            error_on_unsolicited_extensions: false,
            ..Default::default()
        };
        let credential = ceremony.verify(&self.id, &response, &options).map_err(invalid)?;
        let passkey = Passkey {
            id: credential.id().into_inner().into(),
            attestation: object.into(),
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
        assertion: Assertion,
        passkey: &Passkey,
        origins: &[String],
        now: Timestamp,
    ) -> Result<Challenge, CeremonyFailed> {
        let Assertion { state, id, client_data, authenticator_data, signature, user } = assertion;
        let (challenge, inner) = self.open(Purpose::Login, &state, now)?;
        let ceremony = DiscoverableAuthenticationServerState::decode(inner).map_err(invalid)?;
        let handle = UserHandle64::from(handle_of(&user));
        let response = DiscoverableAuthentication64::new(
            CredentialId::<Vec<u8>>::try_from(id).map_err(invalid)?,
            AuthenticatorAssertion::new(client_data, authenticator_data, signature, handle),
            AuthenticatorAttachment::None,
        );
        let options = AuthenticationVerificationOptions::<String, String> {
            allowed_origins: origins,
            // The flag can change when a passkey moves to another password manager.
            backup_requirement: Some(BackupReq::None),
            error_on_unsolicited_extensions: false,
            ..Default::default()
        };
        let mut credential = credential_of(passkey, &handle)?;
        ceremony.verify(&self.id, &response, &mut credential, &options).map_err(invalid)?;
        Ok(challenge)
    }

    /// Checks signature and age of a state. Returns the challenge and the state of the library.
    fn open<'a>(
        &self,
        purpose: Purpose<'_>,
        state: &'a [u8],
        now: Timestamp,
    ) -> Result<(Challenge, &'a [u8]), CeremonyFailed> {
        let foreign = || invalid("this cluster has not issued `state` for this user and purpose");
        let (signature, state) = state.split_first_chunk::<32>().ok_or_else(foreign)?;
        let signed = purpose.bind(state);
        if !self.keys.iter().any(|key| hmac::verify(key, &signed, signature).is_ok()) {
            return Err(foreign());
        }
        let (end, rest) = state.split_first_chunk().ok_or_else(foreign)?;
        let (value, inner) = rest.split_first_chunk().ok_or_else(foreign)?;
        let (expires_at, value) =
            (Timestamp(u64::from_be_bytes(*end)), u128::from_le_bytes(*value));
        if now >= expires_at {
            return Err(CeremonyFailed::Expired);
        }
        Ok((Challenge { value, expires_at, attempt: Attempt(rand::rng().random()) }, inner))
    }
}

/// Returns the user handle of a user.
pub(crate) fn handle_of(user: &UserId) -> [u8; HANDLE_BYTES] {
    std::array::from_fn(|at| user.as_str().as_bytes().get(at).copied().unwrap_or(0))
}

/// Returns the user of a user handle.
pub(crate) fn user_of(handle: &[u8]) -> Option<UserId> {
    UserId::parse(std::str::from_utf8(handle).ok()?.trim_end_matches('\0')).ok()
}

/// Converts a stored passkey into the library's type.
fn credential_of<'a>(
    passkey: &'a Passkey,
    handle: &'a UserHandle64,
) -> Result<AuthenticatedCredential<'a, 'a, HANDLE_BYTES, PublicKey>, CeremonyFailed> {
    let object = AttestationObject::try_from(&*passkey.attestation).map_err(invalid)?;
    let data = object.auth_data();
    let (attested, extensions) = (data.attested_credential_data(), data.extensions());
    let fixed = StaticState {
        credential_public_key: attested.credential_public_key,
        extensions: AuthenticatorExtensionOutputStaticState {
            cred_protect: extensions.cred_protect,
            hmac_secret: extensions.hmac_secret,
        },
    };
    // The library compresses a public key by encoding it.
    let fixed = fixed.encode().map_err(invalid)?;
    let fixed = StaticState::<PublicKey>::decode(&fixed).map_err(invalid)?;
    let changing = DynamicState {
        user_verified: true,
        backup: data.flags().backup,
        sign_count: 0,
        authenticator_attachment: AuthenticatorAttachment::None,
    };
    AuthenticatedCredential::new(attested.credential_id, handle, fixed, changing).map_err(invalid)
}

fn invalid(cause: impl Display) -> CeremonyFailed {
    CeremonyFailed::Invalid(cause.to_string())
}
