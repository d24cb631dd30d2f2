//! Auth: validates the section `[auth]`.

use std::collections::BTreeSet;

use super::super::problem::Findings;
use super::super::{Auth, Issuer};
use super::is_url;

/// Maximum number of `auth.old_secrets`.
const OLD_SECRETS_MAX: usize = 8;

/// Validates secrets and issuer, and checks that users have a way to log in.
pub(super) fn check(findings: &mut Findings, auth: &Auth) {
    secrets(findings, auth);
    if !auth.session.is_zero() && auth.session < auth.token_life {
        let what = "is less than auth.token_days, so tokens expire after auth.session_days";
        findings.unwise("auth.session_days", what);
    }
    if !auth.own_tokens {
        without_own(findings, auth);
    }
    if auth.open_registration && !auth.login {
        let what = "new users cannot log in again, because auth.login is false";
        findings.unwise("auth.open_registration", what);
    }
    if let Some(of) = &auth.issuer {
        issuer(findings, of);
    }
}

fn secrets(findings: &mut Findings, auth: &Auth) {
    let mut seen = BTreeSet::new();
    let old = (1..).zip(&auth.old_secrets).map(|(i, s)| (format!("auth.old_secrets[{i}]"), s));
    let all = std::iter::once(("auth.token_secret".to_owned(), &auth.token_secret)).chain(old);
    for (key, secret) in all {
        let secret = secret.reveal();
        if !(32..=1_024).contains(&secret.len()) {
            findings.wrong(&*key, format!("must be 32 to 1024 bytes, not {}", secret.len()));
        }
        if !seen.insert(secret) {
            findings
                .wrong(&*key, "duplicate secret; remove secrets that should no longer be accepted");
        }
    }
    if auth.old_secrets.len() > OLD_SECRETS_MAX {
        let what =
            format!("must be at most {OLD_SECRETS_MAX} secrets, not {}", auth.old_secrets.len());
        findings.wrong("auth.old_secrets", what);
    }
}

/// With `auth.own_tokens = false`: requires an issuer, and forbids handing out tokens that would be
/// refused.
fn without_own(findings: &mut Findings, auth: &Auth) {
    if auth.issuer.is_none() {
        let what = "is false without [auth.issuer], so no user could log in; set it to true or add an issuer";
        findings.wrong("auth.own_tokens", what);
    }
    if auth.login {
        let what = "must be false if auth.own_tokens is false, because its tokens would be refused";
        findings.wrong("auth.login", what);
    }
    if auth.open_registration {
        let what = "must be false if auth.own_tokens is false, because its tokens would be refused";
        findings.wrong("auth.open_registration", what);
    }
}

fn issuer(findings: &mut Findings, issuer: &Issuer) {
    let sources = [
        ("public_key", issuer.public_key.is_some()),
        ("jwks", issuer.jwks.is_some()),
        ("jwks_url", issuer.jwks_url.is_some()),
    ];
    let mut sources = sources.iter().filter(|(_, is_set)| *is_set).map(|(name, _)| *name);
    match (sources.next(), sources.next()) {
        (None, _) => {
            let what = "requires jwks_url = \"https://…\", jwks = \"file.json\" or public_key = \"file.pem\"";
            findings.wrong("auth.issuer", what);
        }
        (Some(first), Some(second)) => {
            let what = format!("cannot be combined with {first}; remove one of them");
            findings.wrong(format!("auth.issuer.{second}"), what);
        }
        (Some(_), None) => {}
    }
    let is_address = |url: &str| is_url(url.split('?').next().unwrap_or_default());
    if let Some(url) = &issuer.jwks_url
        && !is_address(url)
    {
        let what = format!(
            "must be the http:// or https:// address of a JWK set, such as \
             \"https://id.example.org/.well-known/jwks.json\", not {url:?}"
        );
        findings.wrong("auth.issuer.jwks_url", what);
    }
    let names = [
        ("auth.issuer.issuer", issuer.issuer.as_deref()),
        ("auth.issuer.audience", issuer.audience.as_deref()),
        ("auth.issuer.user_claim", Some(issuer.user_claim.as_str())),
        ("auth.issuer.name_claim", Some(issuer.name_claim.as_str())),
        ("auth.issuer.picture_claim", Some(issuer.picture_claim.as_str())),
    ];
    for (key, name) in names {
        if name == Some("") {
            findings.wrong(key, "must not be empty; set a value or remove the line");
        }
    }
    if issuer.audience.is_none() {
        let what =
            "has no audience, so tokens that the issuer made for other services are accepted, too";
        findings.unwise("auth.issuer", what);
    }
}
