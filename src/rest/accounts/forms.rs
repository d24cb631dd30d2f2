//! Account forms: bodies of the account calls, and their validation.

use actors::ids::{DeviceId, UserId};
use actors::message::access::LABEL_BYTES_MAX;
use actors::message::people::is_visible;
use serde::Deserialize;
use serde_json::value::RawValue;
use utoipa::ToSchema;

use crate::auth::NewLogin;
use crate::protocol::schemas::{Device, DeviceLabel, User};
use crate::rest::input;
use crate::rest::problem::{Code, Problem};

/// Maximum length of a password, in bytes.
const PASSWORD_BYTES_MAX: usize = 256;
/// Minimum length of a new password, in characters. In some alphabets, two characters already have
/// eight bytes.
const PASSWORD_CHARACTERS_MIN: usize = 8;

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
    /// Name of the device for people, which the list of devices shows.
    #[serde(borrow)]
    #[schema(value_type = Option<DeviceLabel>)]
    label: Option<&'a RawValue>,
}

/// User name and password of a new account.
#[derive(Deserialize, ToSchema)]
pub(super) struct RegisterRequest<'a> {
    /// Name of the new user. The name cannot be changed later.
    #[serde(borrow)]
    #[schema(value_type = User)]
    user: Option<&'a RawValue>,
    /// Password of the new user: at least 8 characters, at most 256 bytes.
    #[serde(borrow)]
    #[schema(value_type = String, min_length = 8, max_length = 256)]
    password: Option<&'a RawValue>,
    /// Device of the client. Only this device can use the token. Recommended: the token then ends
    /// when the user removes the device.
    #[serde(borrow)]
    #[schema(value_type = Option<Device>)]
    device: Option<&'a RawValue>,
    /// Name of the device for people, which the list of devices shows.
    #[serde(borrow)]
    #[schema(value_type = Option<DeviceLabel>)]
    label: Option<&'a RawValue>,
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
    login_from(user, password, device, label)
}

pub(super) fn registration_of(bytes: &[u8]) -> Result<Login, Problem> {
    let RegisterRequest { user, password, device, label } = input::object(bytes)?;
    let login = login_from(user, password, device, label)?;
    if matches!(login.user.as_str(), "." | "..") {
        // Browsers and proxies remove such parts from paths.
        return Err(Problem::field("user", "must not be `.` or `..`"));
    }
    long_enough("password", &login.password)?;
    Ok(login)
}

/// Parses the field `password` with a new password.
pub(in crate::rest) fn new_password(raw: Raw<'_>) -> Result<String, Problem> {
    let password = input::text("password", raw)?;
    short_enough("password", &password)?;
    long_enough("password", &password)?;
    Ok(password)
}

type Raw<'a> = Option<&'a RawValue>;

fn login_from(
    user: Raw<'_>,
    password: Raw<'_>,
    device: Raw<'_>,
    label: Raw<'_>,
) -> Result<Login, Problem> {
    let user = input::text("user", user)?;
    let user = input::name("user", UserId::parse(&user))?;
    let password = input::text("password", password)?;
    short_enough("password", &password)?;
    Ok(Login { user, password, login: device_login(device, label)? })
}

/// Parses the fields `device` and `label` of a login.
pub(super) fn device_login(device: Raw<'_>, label: Raw<'_>) -> Result<NewLogin, Problem> {
    let device = input::optional_text("device", device)?;
    let device =
        device.map(|device| input::name("device", DeviceId::parse(&device))).transpose()?;
    let label = input::optional_text("label", label)?.map(label_from).transpose()?;
    Ok(NewLogin { revocations: 0, device, label })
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
    Ok(Change { old, new, keep_others })
}

fn short_enough(field: &'static str, password: &str) -> Result<(), Problem> {
    if password.len() <= PASSWORD_BYTES_MAX { Ok(()) } else { Err(wrong_length(field)) }
}

fn long_enough(field: &'static str, password: &str) -> Result<(), Problem> {
    let long = password.chars().count() >= PASSWORD_CHARACTERS_MIN;
    if long { Ok(()) } else { Err(wrong_length(field)) }
}

fn wrong_length(field: &'static str) -> Problem {
    let must = format!(
        "must have at least {PASSWORD_CHARACTERS_MIN} characters and at most {PASSWORD_BYTES_MAX} bytes"
    );
    Problem::field(field, &must)
}
