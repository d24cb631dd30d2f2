//! Passkey forms: bodies of the requests and answers. Binary values are base64url.

use actors::message::sign_in::{Passkey, Refused};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD as BASE64;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use utoipa::ToSchema;

use crate::api::Problem;
use crate::auth::passkeys::{Assertion, Attestation, user_of};
use crate::protocol::schemas::{Device, DeviceLabel, User};

/// Maximum length of a binary value in bytes. The longest id and a long RSA key fit together.
const BINARY_BYTES_MAX: usize = 4_096;

/// Purpose of a challenge.
#[derive(Deserialize, ToSchema)]
pub(super) struct ChallengeRequest<'a> {
    /// `login` to use a passkey, also as a proof. `register`, `add` or `reset` to create one.
    #[serde(borrow)]
    #[schema(value_type = String)]
    pub(super) purpose: Option<&'a RawValue>,
    /// Name of the new user. Required for `register`.
    #[serde(borrow)]
    #[schema(value_type = Option<User>)]
    pub(super) user: Option<&'a RawValue>,
    /// Secret of an invitation, for `register`.
    #[serde(borrow)]
    #[schema(value_type = Option<String>)]
    pub(super) invitation: Option<&'a RawValue>,
    /// Secret of a reset link. Required for `reset`.
    #[serde(borrow)]
    #[schema(value_type = Option<String>)]
    pub(super) secret: Option<&'a RawValue>,
}

/// Values for `navigator.credentials`. Ask for a discoverable credential with user verification and
/// without attestation. Binary values are base64url.
#[derive(Serialize, ToSchema)]
pub(super) struct ChallengeResponse {
    /// Signed state. Return it with the response of the authenticator.
    pub(super) state: String,
    /// Value of `challenge`.
    pub(super) challenge: String,
    /// Value of `rp.id` or `rpId`.
    pub(super) domain: String,
    /// Lifetime of the challenge, in milliseconds.
    pub(super) timeout_ms: u64,
    /// COSE algorithms for `pubKeyCredParams`.
    pub(super) algorithms: Vec<i32>,
    /// Value of `user.name`. Missing for `login`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub(super) user: Option<String>,
    /// Value of `user.id`: the user name with zero bytes after it, different for each passkey.
    /// Missing for `login`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub(super) user_handle: Option<String>,
    /// Ids of the caller's passkeys, for `excludeCredentials` or `allowCredentials`. Empty without a
    /// token.
    pub(super) passkeys: Vec<String>,
}

/// Result of `navigator.credentials.create`. All values are base64url.
#[derive(Deserialize, ToSchema)]
pub(in crate::rest) struct NewPasskey {
    /// Field `state` of the challenge.
    state: String,
    /// Value of `response.clientDataJSON`.
    client_data: String,
    /// Value of `response.attestationObject`.
    attestation: String,
}

/// Result of `navigator.credentials.get`. All values are base64url.
#[derive(Deserialize, ToSchema)]
pub(in crate::rest) struct PasskeyAssertion {
    /// Field `state` of the challenge.
    state: String,
    /// Value of `rawId`.
    id: String,
    /// Value of `response.clientDataJSON`.
    client_data: String,
    /// Value of `response.authenticatorData`.
    authenticator_data: String,
    /// Value of `response.signature`.
    signature: String,
    /// Value of `response.userHandle`.
    user_handle: String,
}

/// Answer of a passkey, and the device that logs in.
#[derive(Deserialize, ToSchema)]
pub(super) struct PasskeyLoginRequest<'a> {
    /// Answer to a challenge with the purpose `login`.
    #[serde(borrow)]
    #[schema(value_type = PasskeyAssertion)]
    pub(super) passkey: Option<&'a RawValue>,
    /// Device of the client. Only this device can use the token.
    #[serde(borrow)]
    #[schema(value_type = Option<Device>)]
    pub(super) device: Option<&'a RawValue>,
    /// Display name of the device.
    #[serde(borrow)]
    #[schema(value_type = Option<DeviceLabel>)]
    pub(super) label: Option<&'a RawValue>,
}

/// New passkey, and the caller's password or the response of another passkey.
#[derive(Deserialize, ToSchema)]
pub(super) struct AddPasskeyRequest<'a> {
    /// New passkey, for a challenge with the purpose `add`.
    #[serde(borrow)]
    #[schema(value_type = NewPasskey)]
    pub(super) passkey: Option<&'a RawValue>,
    /// Display name of the passkey.
    #[serde(borrow)]
    #[schema(value_type = Option<DeviceLabel>)]
    pub(super) label: Option<&'a RawValue>,
    /// Current password. Required without `proof`.
    #[serde(borrow)]
    #[schema(value_type = Option<String>, max_length = 256)]
    pub(super) password: Option<&'a RawValue>,
    /// Answer of one of the caller's passkeys to a challenge with the purpose `login`.
    #[serde(borrow)]
    #[schema(value_type = Option<PasskeyAssertion>)]
    pub(super) proof: Option<&'a RawValue>,
}

/// Login methods of a user.
#[derive(Serialize, ToSchema)]
pub(super) struct PasskeyList {
    /// Whether the user has a password.
    pub(super) password: bool,
    /// Whether the user logs in at an external issuer, and so can have no password or passkey.
    pub(super) issuer: bool,
    /// Passkeys, oldest first.
    pub(super) passkeys: Vec<PasskeySummary>,
    /// Time for which the token of this request still counts as a fresh login, in milliseconds.
    pub(super) fresh_ms: u64,
}

/// Passkey of a user.
#[derive(Serialize, ToSchema)]
pub(in crate::rest) struct PasskeySummary {
    /// Credential id, as base64url.
    id: String,
    /// Display name, if set.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    label: Option<String>,
    /// Domain of the passkey. The passkey works only while the cluster has this domain.
    domain: String,
    /// Time of creation, in milliseconds since the Unix epoch.
    created_at: u64,
    /// Time of the last use, in milliseconds since the Unix epoch.
    used_at: u64,
}

impl PasskeySummary {
    pub(in crate::rest) fn of(passkey: &Passkey) -> Self {
        Self {
            id: BASE64.encode(&passkey.id),
            label: passkey.label.as_deref().map(String::from),
            domain: passkey.domain.to_string(),
            created_at: passkey.created_at.0,
            used_at: passkey.used_at.0,
        }
    }
}

/// Parses the field `passkey` with a new passkey.
pub(in crate::rest) fn attestation(raw: Option<&RawValue>) -> Result<Attestation, Problem> {
    let form: NewPasskey = object("passkey", raw)?;
    Ok(Attestation {
        state: binary("state", &form.state)?,
        client_data: binary("client_data", &form.client_data)?,
        object: binary("attestation", &form.attestation)?,
    })
}

/// Parses a field with the answer of a passkey.
pub(in crate::rest) fn assertion(
    field: &'static str,
    raw: Option<&RawValue>,
) -> Result<Assertion, Problem> {
    let form: PasskeyAssertion = object(field, raw)?;
    Ok(Assertion {
        state: binary("state", &form.state)?,
        id: binary("id", &form.id)?,
        client_data: binary("client_data", &form.client_data)?,
        authenticator_data: binary("authenticator_data", &form.authenticator_data)?,
        signature: binary("signature", &form.signature)?,
        user: user_of(&binary("user_handle", &form.user_handle)?).ok_or(Refused::UnknownPasskey)?,
    })
}

/// Decodes base64url, with or without padding.
pub(super) fn binary(field: &'static str, text: &str) -> Result<Vec<u8>, Problem> {
    let bytes = BASE64.decode(text.trim_end_matches('=')).ok();
    bytes.filter(|bytes| bytes.len() <= BINARY_BYTES_MAX).ok_or_else(|| {
        Problem::field(field, &format!("must be base64url of at most {BINARY_BYTES_MAX} bytes"))
    })
}

fn object<T: DeserializeOwned>(field: &'static str, raw: Option<&RawValue>) -> Result<T, Problem> {
    let raw = raw.ok_or_else(|| Problem::field(field, "is missing"))?;
    serde_json::from_str(raw.get())
        .map_err(|error| Problem::field(field, &format!("is malformed: {error}")))
}
