//! Admission: decides which users of an issuer get a new account (`[auth.issuer.admit]`).
//!
//! Promises  no account is created for a user who is not admitted. Existing accounts are never asked.

use actors::ids::UserId;
use actors::message::Refusal;
use actors::packet::{CreateAccount, Question};
use futures_util::future::BoxFuture;
use serde_json::{Map, Value};

use super::refusals::Quoted;
use crate::config::Admission;

/// Maximum length of the value of a claim in the log, in characters.
const SHOWN_MAX: usize = 200;

/// Invitation that a user has opened before the sign-on.
pub trait Invitation: Sync {
    /// Takes a use for the account that is about to be created. A repetition takes no second one.
    fn take_use<'a>(&'a self, name: &'a UserId) -> BoxFuture<'a, Result<(), Refusal>>;

    /// Takes a use, and returns the request that creates the account with the issuer's mark.
    fn creation<'a>(
        &'a self,
        name: &'a UserId,
        mark: Box<str>,
    ) -> BoxFuture<'a, Result<Question, Refusal>> {
        let taken = self.take_use(name);
        Box::pin(async { taken.await.map(|()| CreateAccount { password: mark }.into()) })
    }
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
            Self::Invited(invitation) => invitation.take_use(name).await.map_err(not_invited),
        }
    }

    /// Like `pass`, and returns the request that creates the account.
    pub(super) async fn creation(self, name: &UserId, mark: &str) -> Result<Question, NotSettled> {
        if let Self::Invited(invitation) = self {
            return invitation.creation(name, mark.into()).await.map_err(not_invited);
        }
        self.pass(name).await.map(|()| CreateAccount { password: mark.into() }.into())
    }
}

fn not_invited(refusal: Refusal) -> NotSettled {
    if refusal.retry() { refusal.into() } else { NotSettled::Stranger }
}

/// Returns why verified claims admit no user without an invitation. `None` if they do.
pub(super) fn mismatch(rule: &Admission, claims: &Map<String, Value>) -> Option<String> {
    if rule.everybody {
        return None;
    }
    let mut reasons = Vec::new();
    if !rule.mail_domains.is_empty() {
        reasons.push(mail_mismatch(&rule.mail_domains, claims)?);
    }
    for (name, wanted) in &rule.claims {
        reasons.push(claim_mismatch(name, wanted, claims)?);
    }
    if reasons.is_empty() {
        reasons.push("no rule admits without a valid invitation".to_owned());
    }
    Some(reasons.join("; "))
}

/// Returns a claim. A name with dots that no claim has, such as `realm_access.roles`, is a path.
pub(super) fn claim<'a>(claims: &'a Map<String, Value>, name: &str) -> Option<&'a Value> {
    let nested = |(at, _)| claim(claims.get(&name[..at])?.as_object()?, &name[at + 1..]);
    claims.get(name).or_else(|| name.match_indices('.').find_map(nested))
}

fn mail_mismatch(domains: &[String], claims: &Map<String, Value>) -> Option<String> {
    let mail = claims.get("email").and_then(Value::as_str);
    match mail.and_then(|mail| mail.split_once('@')) {
        None => Some("claim `email` is missing".to_owned()),
        Some((_, domain)) if domains.iter().any(|wanted| wanted.eq_ignore_ascii_case(domain)) => {
            claim_mismatch("email_verified", &["true".to_owned()], claims)
        }
        Some((_, domain)) => Some(format!(
            "claim `email` has the domain {:?}, not {domains:?}",
            Quoted::from(domain)
        )),
    }
}

fn claim_mismatch(name: &str, wanted: &[String], claims: &Map<String, Value>) -> Option<String> {
    match claim(claims, name) {
        None => Some(format!("claim `{name}` is missing")),
        Some(found) if wanted.iter().any(|wanted| contains(found, wanted)) => None,
        Some(found) => {
            // JSON has quotes of its own, and no control characters.
            let shown: String = found.to_string().chars().take(SHOWN_MAX).collect();
            Some(format!("claim `{name}` is {shown}, not {}", wanted.join(" or ")))
        }
    }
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
            assert_eq!(
                mismatch(&rule, claims.as_object().unwrap()).is_none(),
                is_admitted,
                "{claims}"
            );
        }
    }

    #[test]
    fn a_nested_claim_matches_and_a_name_with_dots_comes_first() {
        for rule in
            ["claims.realm_access.roles = ['chat']", "claims.'realm_access.roles' = ['chat']"]
        {
            let rule: Admission = toml::from_str(rule).unwrap();
            let admits = |claims: Value| mismatch(&rule, claims.as_object().unwrap()).is_none();
            assert!(admits(json!({"realm_access": {"roles": ["wiki", "chat"]}})));
            assert!(admits(json!({"realm_access.roles": "chat"})));
            assert!(!admits(
                json!({"realm_access.roles": [], "realm_access": {"roles": ["chat"]}})
            ));
            assert!(!admits(json!({"realm_access": "chat", "roles": ["chat"]})));
        }
    }

    #[test]
    fn a_refusal_names_each_claim_that_has_failed() {
        let rule = "mail_domains = ['example.org']\nclaims = { groups = ['chat'] }";
        let rule: Admission = toml::from_str(rule).unwrap();
        let reason = |claims: Value| mismatch(&rule, claims.as_object().unwrap()).unwrap();
        assert_eq!(
            reason(json!({"email": "eve@example.org", "groups": ["a\nb"]})),
            r#"claim `email_verified` is missing; claim `groups` is ["a\nb"], not chat"#
        );
        let other = reason(json!({"email": "eve@other.test", "email_verified": true}));
        assert!(other.starts_with(r#"claim `email` has the domain "other.test""#), "{other}");
    }
}
