//! Admission: decides which users of an issuer get a new account (`[auth.issuer.admit]`).
//!
//! Promises  no account is created for a user who is not admitted. Existing accounts are never asked.

use actors::ids::UserId;
use actors::message::Refusal;
use futures_util::future::BoxFuture;
use serde_json::{Map, Value};

use crate::config::Admission;

/// Invitation that a user has opened before the sign-on.
pub trait Invitation: Sync {
    /// Takes a use for the account that is about to be created. A repetition takes no second one.
    fn take_use<'a>(&'a self, name: &'a UserId) -> BoxFuture<'a, Result<(), Refusal>>;
}

/// Reason why a user of the issuer has no mailbox.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum NotSettled {
    /// The user has no account, and gets none.
    Stranger,
    Mailbox(Refusal),
}

impl From<Refusal> for NotSettled {
    fn from(refusal: Refusal) -> Self {
        Self::Mailbox(refusal)
    }
}

/// Right of a user to a new account.
#[derive(Clone, Copy)]
pub(super) enum Entry<'a> {
    Free,
    Invited(&'a dyn Invitation),
    Closed,
}

impl<'a> Entry<'a> {
    pub(super) fn new(is_admitted: bool, invitation: Option<&'a dyn Invitation>) -> Self {
        if is_admitted { Self::Free } else { invitation.map_or(Self::Closed, Self::Invited) }
    }

    /// Must succeed before anything is stored for a new account with this name.
    pub(super) async fn pass(self, name: &UserId) -> Result<(), NotSettled> {
        match self {
            Self::Free => Ok(()),
            Self::Closed => Err(NotSettled::Stranger),
            Self::Invited(invitation) => invitation.take_use(name).await.map_err(|refusal| {
                if refusal.retry() { refusal.into() } else { NotSettled::Stranger }
            }),
        }
    }
}

/// Returns whether verified claims admit a user without an invitation.
pub(super) fn admits(rule: &Admission, claims: &Map<String, Value>) -> bool {
    let has = |claim: &str, wanted: &str| claims.get(claim).is_some_and(|it| contains(it, wanted));
    let mail =
        claims.get("email").and_then(Value::as_str).filter(|_| has("email_verified", "true"));
    let has_domain = mail.and_then(|mail| mail.split_once('@')).is_some_and(|(_, domain)| {
        rule.mail_domains.iter().any(|wanted| wanted.eq_ignore_ascii_case(domain))
    });
    let has_claim =
        rule.claims.iter().any(|(claim, all)| all.iter().any(|value| has(claim, value)));
    rule.everybody || has_domain || has_claim
}

fn contains(claim: &Value, wanted: &str) -> bool {
    match claim {
        Value::String(text) => text == wanted,
        Value::Array(values) => values.iter().any(|value| contains(value, wanted)),
        Value::Bool(value) => wanted.parse() == Ok(*value),
        Value::Number(value) => value.to_string() == wanted,
        Value::Null | Value::Object(_) => false,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_a_verified_whole_domain_or_an_equal_value_admits() {
        let rule = "mail_domains = ['example.org']\nclaims = { groups = ['chat'], level = ['7'] }";
        let rule: Admission = toml::from_str(rule).unwrap();
        let mail = |address: &str| json!({"email": address, "email_verified": true});
        for (claims, is_admitted) in [
            (mail("eve@Example.ORG"), true),
            (json!({"email": "eve@example.org", "email_verified": "true"}), true),
            (json!({"groups": ["wiki", "chat"]}), true),
            (json!({"groups": "chat"}), true),
            (json!({"level": 7}), true),
            (json!({"email": "eve@example.org"}), false),
            (json!({"email": "eve@example.org", "email_verified": false}), false),
            (mail("eve@bad-example.org"), false),
            (mail("eve@mail.example.org"), false),
            (mail("eve@example.org.test"), false),
            (mail("eve@other.test@example.org"), false),
            (json!({"groups": ["chatter", "Chat"], "roles": "chat"}), false),
        ] {
            assert_eq!(admits(&rule, claims.as_object().unwrap()), is_admitted, "{claims}");
        }
    }
}
