//! Discovery: the endpoints of an identity provider (OpenID Connect Discovery 1.0).

use serde::Deserialize;

use super::issuer_http::IssuerHttp;
use super::refusals::Quoted;

/// The used part of a provider's discovery document.
#[derive(Debug, Deserialize)]
pub(super) struct Endpoints {
    issuer: String,
    pub(super) authorization_endpoint: String,
    pub(super) token_endpoint: String,
    pub(super) userinfo_endpoint: Option<String>,
    pub(super) jwks_uri: String,
    scopes_supported: Option<Vec<String>>,
    token_endpoint_auth_methods_supported: Option<Vec<String>>,
}

impl Endpoints {
    /// Loads the document of the provider with the address `issuer`.
    pub(super) async fn discover(http: &IssuerHttp, issuer: &str) -> Result<Self, String> {
        let url = format!("{}/.well-known/openid-configuration", issuer.trim_end_matches('/'));
        let read = http.get(&url).await;
        read.and_then(|bytes| Self::parse(&bytes, issuer)).map_err(|why| format!("{url}: {why}"))
    }

    /// Returns the scopes to request. Some providers refuse a scope that they do not list.
    pub(super) fn scope(&self, optional: &[String]) -> String {
        let is_offered =
            |scope: &&str| *scope == "openid" || is_listed(self.scopes_supported.as_deref(), scope);
        let mut scopes: Vec<_> =
            ["openid", "profile", "email"].into_iter().filter(is_offered).collect();
        for scope in self.scopes_supported.iter().flatten() {
            if optional.contains(scope) && !scopes.contains(&scope.as_str()) {
                scopes.push(scope);
            }
        }
        scopes.join(" ")
    }

    /// Returns whether the provider takes the client secret in the header `Authorization`.
    pub(super) fn takes_basic(&self) -> bool {
        is_listed(self.token_endpoint_auth_methods_supported.as_deref(), "client_secret_basic")
    }

    fn parse(bytes: &[u8], issuer: &str) -> Result<Self, String> {
        let found: Self = serde_json::from_slice(bytes)
            .map_err(|error| format!("invalid discovery document: {error}"))?;
        if found.issuer != issuer {
            let name = Quoted::from(found.issuer.as_str());
            return Err(format!("the issuer is {name:?}, but auth.issuer.issuer is {issuer:?}"));
        }
        // Browsers open one of these addresses, and the others get secrets or decide about logins.
        let is_safe = |url: &str| {
            url.starts_with("https://")
                || url.starts_with("http://") && issuer.starts_with("http://")
        };
        let required = [&found.authorization_endpoint, &found.token_endpoint, &found.jwks_uri];
        let mut all = required.iter().copied().chain(&found.userinfo_endpoint);
        if let Some(url) = all.find(|url| !is_safe(url)) {
            return Err(format!("the endpoint {:?} must use https", Quoted::from(url.as_str())));
        }
        Ok(found)
    }
}

/// Returns whether an optional list has a value. A missing list excludes nothing.
fn is_listed(list: Option<&[String]>, value: &str) -> bool {
    list.is_none_or(|all| all.iter().any(|one| one == value))
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    const ISSUER: &str = "https://id.example.org";

    fn with(field: &str, value: Value) -> Result<Endpoints, String> {
        let mut document = json!({
            "issuer": ISSUER, "authorization_endpoint": ISSUER, "token_endpoint": ISSUER,
            "jwks_uri": ISSUER,
        });
        document[field] = value;
        Endpoints::parse(document.to_string().as_bytes(), ISSUER)
    }

    #[test]
    fn a_document_of_another_issuer_or_with_an_unsafe_endpoint_is_refused() {
        for (field, value, says) in [
            ("issuer", json!("https://id.example.org/"), "but auth.issuer.issuer is"),
            ("authorization_endpoint", json!("javascript:0"), "must use https"),
            ("token_endpoint", json!("http://id.example.org"), "must use https"),
            ("userinfo_endpoint", json!("http://id.example.org"), "must use https"),
            ("jwks_uri", Value::Null, "invalid discovery document"),
        ] {
            let why = with(field, value).unwrap_err();
            assert!(why.contains(says), "{field}: {why}");
        }
    }

    #[test]
    fn only_offered_scopes_are_requested() {
        let scope = |offered| with("scopes_supported", offered).unwrap().scope(&[]);
        assert_eq!(scope(Value::Null), "openid profile email");
        assert_eq!(scope(json!(["email", "phone"])), "openid email");
    }
}
