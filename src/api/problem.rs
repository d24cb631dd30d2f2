//! Problem documents: errors of the HTTP API as `application/problem+json` (RFC 9457).

use std::borrow::Cow;
use std::time::Duration;

use actors::ids::{BadName, UserId, millis};
use actors::message::Refusal;
use actors::message::sign_in::Refused;
use axum::http::header::{CACHE_CONTROL, CONTENT_TYPE, RETRY_AFTER, WWW_AUTHENTICATE};
use axum::http::{HeaderValue, StatusCode};
use axum::response::{IntoResponse, Response};
use serde::Serialize;
use utoipa::ToSchema;

use crate::auth::{NotAdmitted, NotRenewed, PasswordRefused, SigningFailed, TokenRefused};
use crate::traffic_metrics;

pub use crate::protocol::codes::Code;

/// Media type of a problem document.
pub(crate) const PROBLEM: HeaderValue = HeaderValue::from_static("application/problem+json");

/// Returns the usual HTTP status of an error code.
pub(crate) const fn status(code: Code) -> StatusCode {
    match code {
        Code::BadRequest | Code::UnknownOp => StatusCode::BAD_REQUEST,
        Code::Unauthenticated => StatusCode::UNAUTHORIZED,
        Code::Forbidden | Code::Blocked => StatusCode::FORBIDDEN,
        Code::NotFound => StatusCode::NOT_FOUND,
        Code::Conflict => StatusCode::CONFLICT,
        Code::Gone => StatusCode::GONE,
        Code::TooLarge => StatusCode::PAYLOAD_TOO_LARGE,
        Code::MailboxFull => StatusCode::INSUFFICIENT_STORAGE,
        Code::RateLimited => StatusCode::TOO_MANY_REQUESTS,
        Code::Unavailable => StatusCode::SERVICE_UNAVAILABLE,
        Code::Internal => StatusCode::INTERNAL_SERVER_ERROR,
    }
}

/// Error answer of the HTTP API.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Problem {
    code: Code,
    status: StatusCode,
    detail: Cow<'static, str>,
    field: Option<&'static str>,
    reason: Option<Reason>,
    limit: Option<&'static str>,
    retry_after: Option<Duration>,
    challenge: Option<&'static str>,
}

/// Reason that is more precise than the code. The answer carries it as an extension, too.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Reason(pub(crate) &'static str);

impl Reason {
    /// Returns whether the request may have tried to guess a secret.
    pub(crate) fn is_guess(&self) -> bool {
        !matches!(self.0, "spares" | "sign_in" | "disabled" | "missing")
    }
}

impl Problem {
    /// Returns the error code.
    pub(crate) const fn code(&self) -> Code {
        self.code
    }

    /// Returns cause and remedy.
    pub(crate) fn detail(&self) -> &str {
        &self.detail
    }

    /// Creates a problem with the usual status of its code.
    pub(crate) fn new(code: Code, detail: impl Into<Cow<'static, str>>) -> Self {
        Self {
            code,
            status: status(code),
            detail: detail.into(),
            field: None,
            reason: None,
            limit: None,
            retry_after: None,
            challenge: matches!(code, Code::Unauthenticated).then_some("Bearer"),
        }
    }

    /// Creates a `bad_request` about a field, parameter or header. `must` continues the sentence
    /// after the name, such as "must be a string" or "is missing".
    pub(crate) fn field(field: &'static str, must: &str) -> Self {
        let detail = format!("invalid request: `{field}` {must}");
        Self { field: Some(field), ..Self::new(Code::BadRequest, detail) }
    }

    /// Replaces the HTTP status by a more precise one.
    #[must_use]
    pub(crate) fn status(self, status: StatusCode) -> Self {
        Self { status, ..self }
    }

    /// Adds the name of the wrong field.
    #[must_use]
    pub(crate) fn of(self, field: &'static str) -> Self {
        Self { field: Some(field), ..self }
    }

    /// Adds a reason that is more precise than the code.
    pub(crate) fn because(self, reason: &'static str) -> Self {
        Self { reason: Some(Reason(reason)), ..self }
    }

    /// Adds the name of the limit that was reached. The answer counts in the metric of that limit.
    #[must_use]
    pub(crate) fn limit(self, limit: &'static str) -> Self {
        Self { limit: Some(limit), ..self }
    }

    /// Adds the time after which a retry can succeed.
    #[must_use]
    pub(crate) fn after(self, wait: Duration) -> Self {
        Self { retry_after: Some(wait), ..self }
    }

    /// Creates the problem for a failure of the server. The cause goes to the log, not to the
    /// client.
    pub(crate) fn internal() -> Self {
        let detail = "the server failed to answer; try again, or tell the operator the request id";
        Self::new(Code::Internal, detail)
    }
}

/// Reason for a refused request, as a problem document (RFC 9457).
#[derive(Serialize, ToSchema)]
#[schema(as = Problem)]
pub(crate) struct Body<'a> {
    /// Always `about:blank`. See `code` for the error type.
    r#type: &'static str,
    /// HTTP reason phrase, such as `Not Found`.
    title: &'static str,
    /// HTTP status.
    #[schema(minimum = 400, maximum = 599)]
    status: u16,
    /// Cause and remedy in English, for developers. The wording may change.
    detail: &'a str,
    /// Machine-readable reason.
    #[schema(value_type = Code)]
    code: &'static str,
    /// Whether the same request can succeed later.
    retry: bool,
    /// Delay before a retry, in milliseconds, if known.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    retry_after_ms: Option<u64>,
    /// Name of the invalid field, parameter or header, if any.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    field: Option<&'static str>,
    /// Why a link or passkey was refused: `unknown`, `used`, `expired`, `reserved` or `invalid`.
    /// For spare keys and backups also `spares`, `sign_in`, `disabled` or `missing`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    reason: Option<&'static str>,
    /// Name of the exceeded limit, such as `stored_bytes`, if any.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    limit: Option<&'static str>,
    /// Id of the request in the server's log, as in the `X-Request-Id` header.
    // The middleware `request_context` adds the request id.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    request_id: Option<&'a str>,
}

impl IntoResponse for Problem {
    fn into_response(self) -> Response {
        if let Some(limit) = self.limit {
            traffic_metrics::limit_reached(limit);
        }
        let body = Body {
            r#type: "about:blank",
            title: self.status.canonical_reason().unwrap_or("Error"),
            status: self.status.as_u16(),
            detail: &self.detail,
            code: self.code.as_str(),
            retry: self.code.retry(),
            retry_after_ms: self.retry_after.map(millis),
            field: self.field,
            reason: self.reason.map(|reason| reason.0),
            limit: self.limit,
            request_id: None,
        };
        let json = serde_json::to_vec(&body).unwrap_or_default();
        let mut response = (self.status, json).into_response();
        response.extensions_mut().insert(self.code);
        if let Some(reason) = self.reason {
            response.extensions_mut().insert(reason);
        }
        let headers = response.headers_mut();
        headers.insert(CONTENT_TYPE, PROBLEM);
        headers.insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
        if let Some(challenge) = self.challenge {
            headers.insert(WWW_AUTHENTICATE, HeaderValue::from_static(challenge));
        }
        if let Some(wait) = self.retry_after {
            // `Retry-After` is rounded up to whole seconds: an earlier retry would be refused
            // again.
            headers.insert(RETRY_AFTER, HeaderValue::from(millis(wait).div_ceil(1_000).max(1)));
        }
        response
    }
}

impl From<BadName> for Problem {
    fn from(bad: BadName) -> Self {
        Self::field(bad.what, &format!("must be {}", bad.shape))
    }
}

impl From<Refusal> for Problem {
    fn from(refusal: Refusal) -> Self {
        let wait_s = match refusal {
            Refusal::SignIn(refused) => return refused.into(),
            Refusal::MailboxFull | Refusal::Upgrading => Some(60),
            Refusal::Limit(limit) if limit.retry() => Some(60),
            Refusal::Unavailable | Refusal::Overloaded => Some(1),
            _ => None,
        };
        let mut problem = Self::new(refusal.into(), refusal.to_string());
        problem.limit = refusal.limit();
        if refusal == Refusal::Revoked {
            problem.challenge =
                Some("Bearer error=\"invalid_token\", error_description=\"revoked\"");
        }
        match wait_s {
            Some(seconds) => problem.after(Duration::from_secs(seconds)),
            None => problem,
        }
    }
}

impl From<Refused> for Problem {
    fn from(refused: Refused) -> Self {
        let limit = Refusal::SignIn(refused).limit();
        let problem = Self { limit, ..Self::new(refused.into(), refused.to_string()) };
        match refused {
            Refused::UnknownLink => problem.because("unknown"),
            Refused::UsedLink => problem.because("used"),
            Refused::ExpiredLink => problem.because("expired"),
            Refused::ReservedLink => problem.because("reserved"),
            Refused::UnknownPasskey => problem.of("passkey").because("unknown"),
            Refused::UsedChallenge => problem.of("passkey").because("used"),
            Refused::ExpiredChallenge => problem.of("passkey").because("expired"),
            Refused::TooManyInvitations
            | Refused::TooManyPasskeys
            | Refused::LastCredential
            | Refused::MayNotInvite
            | Refused::Bot
            | Refused::UserOfIssuer => problem,
        }
    }
}

impl From<NotAdmitted> for Problem {
    fn from(refused: NotAdmitted) -> Self {
        match refused {
            NotAdmitted::Token(refused) => refused.into(),
            NotAdmitted::Mailbox(refusal) => refusal.into(),
        }
    }
}

impl From<TokenRefused> for Problem {
    fn from(refused: TokenRefused) -> Self {
        let challenge = match refused {
            TokenRefused::NoKeys | TokenRefused::NoMailbox => {
                let problem = Self::new(Code::Unavailable, refused.to_string());
                return problem.after(Duration::from_secs(5));
            }
            TokenRefused::Expired => {
                "Bearer error=\"invalid_token\", error_description=\"expired\""
            }
            TokenRefused::Invalid
            | TokenRefused::Unfit
            | TokenRefused::Stranger
            | TokenRefused::Early => "Bearer error=\"invalid_token\"",
        };
        let problem = Self::new(Code::Unauthenticated, refused.to_string());
        Self { challenge: Some(challenge), ..problem }
    }
}

impl From<PasswordRefused> for Problem {
    fn from(refused: PasswordRefused) -> Self {
        match refused {
            PasswordRefused::Busy => {
                Self::new(Code::Unavailable, refused.to_string()).after(Duration::from_secs(2))
            }
            PasswordRefused::Broken => {
                tracing::error!(error = %refused, "password verification failed");
                Self::internal()
            }
        }
    }
}

impl From<NotRenewed> for Problem {
    fn from(refused: NotRenewed) -> Self {
        match refused {
            NotRenewed::Foreign => Self::new(Code::Forbidden, refused.to_string()),
            NotRenewed::TooOld => Self::new(Code::Unauthenticated, refused.to_string()),
            NotRenewed::Failed(failed) => failed.into(),
        }
    }
}

impl From<SigningFailed> for Problem {
    fn from(failed: SigningFailed) -> Self {
        tracing::error!(error = %failed, "token signing failed");
        Self::internal()
    }
}

/// Converts a refusal into a problem. `NotFound` names the user from the request.
pub(crate) fn of_user(refusal: Refusal, user: &UserId) -> Problem {
    match refusal {
        Refusal::NotFound => {
            Problem::new(Code::NotFound, format!("no such user: {user}")).of("user")
        }
        refusal => refusal.into(),
    }
}
