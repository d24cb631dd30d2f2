//! Account forms: bodies of the account calls, and their validation.

use actors::ids::UserId;
use actors::message::access::LABEL_BYTES_MAX;
use actors::message::people::{Profile, is_visible};
use actors::message::recovery::ordinary_device;
use serde::Deserialize;
use serde_json::value::RawValue;
use utoipa::ToSchema;

use super::credential::NewCredential;
use crate::api::password_field::{current_password, long_enough, short_enough};
use crate::api::{Code, Problem, input};
use crate::auth::NewLogin;
use crate::auth::passkeys::Assertion;
use crate::protocol::schemas::{Device, DeviceLabel, User};
use crate::rest::passkeys::{self, NewPasskey, PasskeyAssertion};
use crate::rest::people;

/// User name and password of an existing account.
#[derive(Deserialize, ToSchema)]
pub(super) struct LoginRequest<'a> {
    /// Name of the user.
    #[serde(borrow)]
    #[schema(value_type = User)]
    user: Option<&'a RawValue>,
    /// Password of the user, at most 256 bytes.
    #[serde(borrow)]
    #[schema(value_type = String, max_length = 256)]
    password: Option<&'a RawValue>,
    /// Device of the client. Only this device can use the token. Recommended: the token then ends
    /// when the user removes the device.
    #[serde(borrow)]
    #[schema(value_type = Option<Device>)]
    device: Option<&'a RawValue>,
    /// Display name of the device.
    #[serde(borrow)]
    #[schema(value_type = Option<DeviceLabel>)]
    label: Option<&'a RawValue>,
}

/// User name and password or passkey of a new account.
#[derive(Deserialize, ToSchema)]
pub(super) struct RegisterRequest<'a> {
    /// Name of the new user. The name cannot be changed later.
    #[serde(borrow)]
    #[schema(value_type = User)]
    user: Option<&'a RawValue>,
    /// Password of the new user: at least 8 characters, at most 256 bytes. Required without `passkey`.
    #[serde(borrow)]
    #[schema(value_type = Option<String>, nullable = false, min_length = 8, max_length = 256)]
    password: Option<&'a RawValue>,
    /// Passkey of the new user, for a challenge with the purpose `register`.
    #[serde(borrow)]
    #[schema(value_type = Option<NewPasskey>)]
    passkey: Option<&'a RawValue>,
    /// Secret of an invitation. Required if the cluster has registration disabled.
    #[serde(borrow)]
    #[schema(value_type = Option<String>)]
    invitation: Option<&'a RawValue>,
    /// Display name for the profile, at most 128 bytes.
    #[serde(borrow)]
    #[schema(value_type = Option<String>, max_length = 128)]
    name: Option<&'a RawValue>,
    /// Device of the client. Only this device can use the token. Recommended: the token then ends
    /// when the user removes the device.
    #[serde(borrow)]
    #[schema(value_type = Option<Device>)]
    device: Option<&'a RawValue>,
    /// Display name of the device.
    #[serde(borrow)]
    #[schema(value_type = Option<DeviceLabel>)]
    label: Option<&'a RawValue>,
}

/// Parsed registration.
pub(super) struct NewAccount {
    pub(super) user: UserId,
    pub(super) credential: NewCredential,
    pub(super) profile: Profile,
    pub(super) login: NewLogin,
}

/// Parsed user name and password.
pub(in crate::rest) struct Login {
    pub(super) user: UserId,
    pub(super) password: String,
    /// Device and label for the token. The number of revocations is not known yet.
    pub(super) login: NewLogin,
}

/// Current and new password of the caller.
#[derive(Deserialize, ToSchema)]
pub(super) struct ChangePasswordRequest<'a> {
    /// Current password, at most 256 bytes. Not needed on the day on which an operator made the
    /// token.
    #[serde(borrow)]
    #[schema(value_type = Option<String>, nullable = false, max_length = 256)]
    old: Option<&'a RawValue>,
    /// Answer of one of the caller's passkeys to a challenge with the purpose `login`. Replaces `old`.
    #[serde(borrow)]
    #[schema(value_type = Option<PasskeyAssertion>)]
    proof: Option<&'a RawValue>,
    /// New password: at least 8 characters, at most 256 bytes.
    #[serde(borrow)]
    #[schema(value_type = String, min_length = 8, max_length = 256)]
    new: Option<&'a RawValue>,
    /// Whether all other access tokens of the user stay valid. The default is `false`.
    #[serde(borrow)]
    #[schema(value_type = Option<bool>)]
    keep_others: Option<&'a RawValue>,
}

/// Parsed current and new password.
pub(in crate::rest) struct Change {
    pub(super) old: Option<String>,
    pub(super) proof: Option<Assertion>,
    pub(super) new: String,
    pub(super) keep_others: bool,
}

/// Tokens to revoke.
#[derive(Default, Deserialize, ToSchema)]
pub(in crate::rest) struct LogoutRequest<'a> {
    /// Whether to revoke all access tokens of the user. The default is `false`: only those of this
    /// login.
    #[serde(borrow)]
    #[schema(value_type = Option<bool>)]
    everywhere: Option<&'a RawValue>,
}

impl LogoutRequest<'_> {
    pub(in crate::rest) fn is_everywhere(&self) -> Result<bool, Problem> {
        Ok(input::optional_flag("everywhere", self.everywhere)?.unwrap_or_default())
    }
}

pub(in crate::rest) fn login_of(bytes: &[u8]) -> Result<Login, Problem> {
    let LoginRequest { user, password, device, label } = input::object(bytes)?;
    let user = input::name("user", UserId::parse(&input::text("user", user)?))?;
    Ok(Login { user, password: current_password(password)?, login: device_login(device, label)? })
}

/// Parses a registration. Returns the secret of its invitation, too.
pub(super) fn registration_of(bytes: &[u8]) -> Result<(NewAccount, Option<String>), Problem> {
    let form: RegisterRequest<'_> = input::object(bytes)?;
    let name = input::optional_text("name", form.name)?.map(Box::from);
    let new = NewAccount {
        user: input::name("user", UserId::parse(&input::text("user", form.user)?))?,
        credential: NewCredential::parse(form.password, form.passkey)?,
        profile: people::checked(Profile { name, ..Profile::default() })?,
        login: device_login(form.device, form.label)?,
    };
    Ok((new, input::optional_text("invitation", form.invitation)?))
}

type Raw<'a> = Option<&'a RawValue>;

/// Parses the fields `device` and `label`.
pub(in crate::rest) fn device_login(device: Raw<'_>, label: Raw<'_>) -> Result<NewLogin, Problem> {
    let device = input::optional_text("device", device)?;
    let device =
        device.map(|device| input::name("device", ordinary_device(&device))).transpose()?;
    let label = input::optional_text("label", label)?.map(label_from).transpose()?;
    Ok(NewLogin { device, label, ..NewLogin::default() })
}

fn label_from(label: String) -> Result<Box<str>, Problem> {
    if label.len() > LABEL_BYTES_MAX {
        let detail = format!("`label` is too long: at most {LABEL_BYTES_MAX} bytes are allowed");
        return Err(Problem::new(Code::TooLarge, detail).of("label"));
    }
    if !is_visible(&label) || label.chars().any(char::is_control) {
        let must = "must have a visible character and no control characters";
        return Err(Problem::field("label", must));
    }
    Ok(label.into())
}

pub(in crate::rest) fn change_of(bytes: &[u8]) -> Result<Change, Problem> {
    let draft: ChangePasswordRequest<'_> = input::object(bytes)?;
    let old = input::optional_text("old", draft.old)?;
    let new = input::text("new", draft.new)?;
    let keep_others = input::optional_flag("keep_others", draft.keep_others)?.unwrap_or_default();
    short_enough("old", old.as_deref().unwrap_or_default())?;
    short_enough("new", &new)?;
    long_enough("new", &new)?;
    let proof = draft.proof.map(|raw| passkeys::assertion("proof", Some(raw))).transpose()?;
    Ok(Change { old, proof, new, keep_others })
}
