//! Auth: validates the section `[auth]`.

use std::collections::BTreeSet;
use std::net::IpAddr;

use super::super::node::host_of_url;
use super::super::problem::Findings;
use super::super::{Admission, Auth, Inviters, Issuer, Node};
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
    if auth.open_registration && !auth.login && auth.passkey_domain.is_none() {
        let what = "new users cannot log in again, because auth.login is false";
        findings.unwise("auth.open_registration", what);
    }
    if auth.all_known && !auth.directory {
        findings.wrong("auth.all_known", "requires auth.directory = true");
    } else if auth.all_known && auth.open_registration {
        let what =
            "lets anybody register and ring all users, because auth.open_registration is true";
        findings.unwise("auth.all_known", what);
    }
    if let Some(of) = &auth.issuer {
        issuer(findings, of);
        sign_on(findings, auth, of);
        if let Some(admit) = &of.admit {
            admission(findings, admit);
        }
    }
}

/// Validates `auth.passkey_domain`, and checks that it covers the pages of all nodes.
pub(super) fn passkeys(findings: &mut Findings, auth: &Auth, nodes: &[Node]) {
    const KEY: &str = "auth.passkey_domain";
    let Some(domain) = auth.passkey_domain.as_deref().map(str::to_ascii_lowercase) else { return };
    if !is_domain(&domain) {
        let what = "must be a domain name without scheme and port, such as \"chat.example.org\"";
        findings.wrong(KEY, what);
        return;
    }
    if !auth.own_tokens {
        findings.wrong(KEY, "requires auth.own_tokens = true, because its tokens would be refused");
    }
    let covers = |url: &str| format!(".{}", host_of_url(url)).ends_with(&format!(".{domain}"));
    let mut urls = nodes.iter().map(|node| auth.page_url(node).to_ascii_lowercase());
    if let Some(url) = urls.find(|url| !covers(url)) {
        findings.unwise(KEY, format!("does not cover {url}, so passkeys fail on pages from there"));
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
        (None, _) if issuer.client_id.is_none() => {
            let what = "requires jwks_url = \"https://…\", jwks = \"file.json\" or public_key = \"file.pem\"; for single sign-on, issuer and client_id are enough";
            findings.wrong("auth.issuer", what);
        }
        (Some(first), Some(second)) => {
            let what = format!("cannot be combined with {first}; remove one of them");
            findings.wrong(format!("auth.issuer.{second}"), what);
        }
        _ => {}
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
        ("auth.issuer.client_id", issuer.client_id.as_deref()),
        ("auth.issuer.client_secret", issuer.client_secret.as_ref().map(|secret| secret.reveal())),
        ("auth.issuer.label", issuer.label.as_deref().map(str::trim)),
    ];
    for (key, name) in names {
        if name == Some("") {
            findings.wrong(key, "must not be empty; set a value or remove the line");
        }
    }
}

/// Checks that the settings of single sign-on are complete and safe.
fn sign_on(findings: &mut Findings, auth: &Auth, issuer: &Issuer) {
    if issuer.client_id.is_none() {
        if issuer.client_secret.is_some() || issuer.label.is_some() {
            let what =
                "has client_secret or label without client_id; set client_id for single sign-on";
            findings.wrong("auth.issuer", what);
        }
        return;
    }
    if matches!(issuer.user_claim.as_str(), "email" | "preferred_username" | "name") {
        let what = "can pass to another person, who then gets the account; use a permanent id";
        findings.unwise("auth.issuer.user_claim", what);
    }
    if matches!(auth.invite, Inviters::Users) {
        let what = "lets users create accounts that the identity provider does not control";
        findings.unwise("auth.invite", what);
    }
    match issuer.issuer.as_deref() {
        Some(url) if !is_url(url) || url.contains("/.well-known/") => {
            let what = format!(
                "must be the address of the provider without /.well-known/, such as \
                 \"https://id.example.org\", not {url:?}"
            );
            findings.wrong("auth.issuer.issuer", what);
        }
        Some(url) if url.starts_with("http://") => {
            let what = "uses http://, so others in the network can read and forge logins";
            findings.unwise("auth.issuer.issuer", what);
        }
        Some(_) => {}
        None => {
            let what = "requires the address of the provider: issuer = \"https://…\"";
            findings.wrong("auth.issuer.client_id", what);
        }
    }
}

fn admission(findings: &mut Findings, admit: &Admission) {
    if let Some(domain) = admit.mail_domains.iter().find(|domain| !is_domain(domain)) {
        let what = format!("must have whole domains, such as \"example.org\", not {domain:?}");
        findings.wrong("auth.issuer.admit.mail_domains", what);
    }
    if let Some((claim, _)) = admit.claims.iter().find(|(_, values)| values.is_empty()) {
        let what = format!("has no value for {claim:?}; list the values that admit a user");
        findings.wrong("auth.issuer.admit.claims", what);
    }
    if admit.everybody && !(admit.mail_domains.is_empty() && admit.claims.is_empty()) {
        let what = "is true, so mail_domains and claims have no effect; remove one of them";
        findings.wrong("auth.issuer.admit.everybody", what);
    }
}

fn is_domain(text: &str) -> bool {
    let is_label = |label: &str| {
        let is_plain = label.bytes().all(|b| b.is_ascii_alphanumeric() || b == b'-');
        is_plain && (1..=63).contains(&label.len())
    };
    text.len() <= 253 && text.split('.').all(is_label) && text.parse::<IpAddr>().is_err()
}

#[cfg(test)]
mod tests {
    use crate::config::Config;

    #[test]
    fn incomplete_single_sign_on_is_refused_without_showing_the_secret() {
        let base = Config::dev(1, 8080, "data".as_ref(), &"s".repeat(32), &"c".repeat(16));
        for (lines, says) in [
            ("client_id = 'chat'", "requires the address of the provider"),
            ("client_id = 'chat'\nissuer = 'id.example.org'", "must be the address"),
            ("client_id = ''\nissuer = 'https://id.example.org'", "must not be empty"),
            ("jwks = 'keys.json'", "without client_id"),
            ("admit.mail_domains = ['*.example.org']", "must have whole domains"),
            ("admit.claims.groups = []", "has no value"),
            ("admit = { everybody = true, mail_domains = ['example.org'] }", "have no effect"),
        ] {
            let text = format!("{base}\n[auth.issuer]\nclient_secret = 'swordfish'\n{lines}");
            let error = Config::parse("my.toml", &text).unwrap_err().to_string();
            assert!(error.contains(says) && !error.contains("swordfish"), "{error}");
        }
    }
}
