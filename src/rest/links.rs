//! Links for invitations, resets and bots: their secrets, addresses and QR codes.
//!
//! ```text
//! <user>.<128 random bits in base32>    the mailbox of this user has the hash
//! <128 random bits in base32>           invitation of an operator
//! ```
//! A secret travels only in the fragment of an address and in request bodies, so no log has it.

use std::time::Duration;

use actors::ids::{Timestamp, UserId};
use actors::message::Refusal;
use actors::message::group::LinkHash;
use actors::message::sign_in::Refused;
use qrcode::{EcLevel, QrCode};
use rand::Rng;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use ulid::Ulid;
use utoipa::ToSchema;

use super::Rest;
use crate::api::{Problem, input};
use crate::protocol::group_links;

/// Maximum lifetime of a link, in days.
const DAYS_MAX: u16 = 90;
const DAY: Duration = Duration::from_secs(86_400);

/// New link. The cluster stores only a hash, so no call returns the link again.
#[derive(Serialize, Deserialize, ToSchema)]
pub struct NewLink {
    /// Secret of the link.
    pub secret: String,
    /// Shareable URL of the web chat with the secret.
    pub url: String,
    /// QR code of `url` without its border: a text for each row, with `1` for dark and `0` for light.
    pub qr: Vec<String>,
}

/// Secret of a link.
#[derive(Deserialize, ToSchema)]
pub(super) struct SecretRequest<'a> {
    /// Secret of the link.
    #[serde(borrow)]
    #[schema(value_type = String)]
    pub(super) secret: Option<&'a RawValue>,
}

/// Hash of a secret, and the mailbox that stores it.
pub(super) struct LinkKey {
    pub(super) owner: UserId,
    pub(super) hash: LinkHash,
}

impl NewLink {
    /// Creates a link to a screen of the web chat. Returns its hash for the mailbox of `owner`, too.
    pub(super) fn create(rest: &Rest, screen: &str, owner: &UserId) -> (Self, LinkHash) {
        let random = Ulid(rand::rng().random());
        let secret = if owner.is_user() { format!("{owner}.{random}") } else { random.to_string() };
        let url = format!("{}/chat/#{screen}/{secret}", rest.chat_url);
        let hash = group_links::hash(&secret.to_ascii_lowercase());
        (Self { qr: qr_rows(&url), secret, url }, hash)
    }

    /// Appends a part to the address.
    pub(super) fn with_part(self, part: &str) -> Self {
        let url = format!("{}/{part}", self.url);
        Self { qr: qr_rows(&url), url, ..self }
    }
}

impl LinkKey {
    /// Reads a secret, without regard to case and surrounding spaces.
    pub(super) fn parse(secret: &str) -> Result<Self, Refusal> {
        let secret = secret.trim().to_ascii_lowercase();
        let owner = match secret.rsplit_once('.') {
            Some((user, _)) => UserId::parse(user).map_err(|_| Refused::UnknownLink)?,
            None => UserId::of_operators(),
        };
        Ok(Self { owner, hash: group_links::hash(&secret) })
    }
}

/// Returns the field `secret` of a request body.
pub(super) fn secret_in(bytes: &[u8]) -> Result<String, Problem> {
    input::text("secret", input::object::<SecretRequest<'_>>(bytes)?.secret)
}

/// Parses the field `days`, and returns the end of a new link.
pub(super) fn expiry(
    days: Option<&RawValue>,
    default: u16,
    now: Timestamp,
) -> Result<Timestamp, Problem> {
    let days = input::optional_count("days", days, DAYS_MAX)?.unwrap_or(default);
    Ok(now.after(DAY * u32::from(days)))
}

/// Converts the refusal of the link in `field`. The result does not tell whether its mailbox exists.
pub(super) fn refused(field: &'static str) -> impl Fn(Refusal) -> Problem + Copy {
    move |refusal| match refusal {
        Refusal::NotFound | Refusal::Gone => Problem::from(Refused::UnknownLink).of(field),
        Refusal::SignIn(refused) => Problem::from(refused).of(field),
        refusal => refusal.into(),
    }
}

/// Returns the rows of a QR code. Empty for a text that is too long for one.
fn qr_rows(text: &str) -> Vec<String> {
    let Ok(code) = QrCode::with_error_correction_level(text, EcLevel::L) else { return Vec::new() };
    let colors = code.to_colors();
    let rows = colors.chunks(code.width());
    rows.map(|row| row.iter().map(|color| color.select('1', '0')).collect()).collect()
}
