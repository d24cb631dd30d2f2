//! Error codes: machine-readable reasons of refused requests, the same on the WebSocket and over
//! HTTP.
//!
//! Owns      nothing.
//! Promises  one list of all codes: clients never receive another.
//! Never     encodes an error. `gateway` writes error frames, `rest` problem documents (RFC 9457).
//! Fails by  nothing.

use actors::message::sign_in::Refused;
use actors::message::{Limit, Refusal};
use utoipa::ToSchema;

/// Machine-readable reason of a refused request.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, ToSchema)]
#[schema(as = ErrorCode, rename_all = "snake_case")]
pub enum Code {
    /// Malformed request: correct it before sending it again.
    BadRequest,
    /// Unknown WebSocket operation.
    UnknownOp,
    /// Missing, invalid or expired token, or wrong password: log in.
    Unauthenticated,
    /// Operation that this user or this cluster does not allow.
    Forbidden,
    /// Unknown user, group, message or path.
    NotFound,
    /// Conflict with the stored state.
    Conflict,
    /// Deleted account, of the caller or of the named user.
    Gone,
    /// Request, field or list above its size limit.
    TooLarge,
    /// Mailbox with too many undelivered messages: retry after the recipient has been online.
    MailboxFull,
    /// Sender whom the recipient has blocked.
    Blocked,
    /// Too many requests: retry after the stated time.
    RateLimited,
    /// Overloaded node, or a shard without a majority of its replicas: retry after the stated time.
    Unavailable,
    /// Failure of the server: retry, and report it to the operator if it persists.
    Internal,
}

impl Code {
    /// All codes, in the order of the protocol page.
    pub const ALL: [Self; 13] = [
        Self::BadRequest,
        Self::UnknownOp,
        Self::Unauthenticated,
        Self::Forbidden,
        Self::NotFound,
        Self::Conflict,
        Self::Gone,
        Self::TooLarge,
        Self::MailboxFull,
        Self::Blocked,
        Self::RateLimited,
        Self::Unavailable,
        Self::Internal,
    ];

    /// The code as text on the wire.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::BadRequest => "bad_request",
            Self::UnknownOp => "unknown_op",
            Self::Unauthenticated => "unauthenticated",
            Self::Forbidden => "forbidden",
            Self::NotFound => "not_found",
            Self::Conflict => "conflict",
            Self::Gone => "gone",
            Self::TooLarge => "too_large",
            Self::MailboxFull => "mailbox_full",
            Self::Blocked => "blocked",
            Self::RateLimited => "rate_limited",
            Self::Unavailable => "unavailable",
            Self::Internal => "internal",
        }
    }

    /// Whether the same request can succeed later.
    #[must_use]
    pub const fn retry(self) -> bool {
        matches!(self, Self::MailboxFull | Self::RateLimited | Self::Unavailable | Self::Internal)
    }

    /// Meaning of the code and the remedy, for the API documents.
    #[must_use]
    pub(crate) const fn meaning(self) -> &'static str {
        match self {
            Self::BadRequest => "the request is malformed; correct the field that the error names",
            Self::UnknownOp => "the server does not know this WebSocket operation",
            Self::Unauthenticated => {
                "the token is missing, invalid or expired, or the password is wrong; log in again"
            }
            Self::Forbidden => "the user or the cluster's settings do not permit this operation",
            Self::NotFound => "no user, group, message or path has this name",
            Self::Conflict => "the request conflicts with the stored state",
            Self::Gone => {
                "the account of the caller or of the named user was deleted, or the link is used or expired"
            }
            Self::TooLarge => "the request, a field or a list exceeds its size limit",
            Self::MailboxFull => {
                "too many undelivered messages wait for the recipient; retry after the recipient has been online"
            }
            Self::Blocked => "the recipient has blocked the sender",
            Self::RateLimited => "too many requests; retry after `retry_after_ms`",
            Self::Unavailable => {
                "the node is overloaded or a majority of replicas is unreachable; retry after `retry_after_ms`"
            }
            Self::Internal => {
                "the server failed; retry, and report a persistent failure to the operator"
            }
        }
    }
}

impl From<Refusal> for Code {
    fn from(refusal: Refusal) -> Self {
        match refusal {
            Refusal::NotFound | Refusal::NoSuchMember | Refusal::AlreadyRemoved => Self::NotFound,
            Refusal::Conflict | Refusal::Taken | Refusal::LastAdmin | Refusal::ChainMoved => {
                Self::Conflict
            }
            Refusal::Unavailable
            | Refusal::Upgrading
            | Refusal::Limit(Limit::DiskSpaceForChanges) => Self::Unavailable,
            Refusal::MailboxFull => Self::MailboxFull,
            Refusal::Limit(limit) if limit.retry() => Self::MailboxFull,
            Refusal::Limit(_) => Self::TooLarge,
            Refusal::Gone => Self::Gone,
            Refusal::TooManyDevices
            | Refusal::NotAMember
            | Refusal::NotAnAdmin
            | Refusal::NotAddable
            | Refusal::OnlyWrites
            | Refusal::Locked
            | Refusal::OnlyAdminsPost
            | Refusal::Removed
            | Refusal::MayNotErase => Self::Forbidden,
            Refusal::Revoked | Refusal::OtherDevice => Self::Unauthenticated,
            Refusal::GroupFull | Refusal::TooManyBlocked | Refusal::ChainFull => Self::TooLarge,
            Refusal::Blocked => Self::Blocked,
            Refusal::Oneself => Self::BadRequest,
            Refusal::Overloaded => Self::RateLimited,
            Refusal::SignIn(refused) => refused.into(),
        }
    }
}

impl From<Refused> for Code {
    fn from(refused: Refused) -> Self {
        match refused {
            Refused::UnknownLink => Self::NotFound,
            Refused::UsedLink | Refused::ExpiredLink => Self::Gone,
            Refused::ReservedLink | Refused::LastCredential => Self::Conflict,
            Refused::TooManyInvitations | Refused::TooManyPasskeys => Self::TooLarge,
            // With `Unauthenticated`, clients would discard a valid token.
            Refused::UnknownPasskey
            | Refused::UsedChallenge
            | Refused::ExpiredChallenge
            | Refused::MayNotInvite
            | Refused::Bot
            | Refused::UserOfIssuer => Self::Forbidden,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_protocol_page_lists_exactly_these() {
        let page = include_str!("../../docs/protocol/errors.md");
        let (_, list) = page.split_once("\nCodes: ").expect("the page has a list");
        let (list, _) = list.split_once(". ").expect("the list ends");
        let listed: Vec<&str> =
            list.split_whitespace().map(|code| code.trim_matches('`')).collect();
        assert_eq!(listed, Code::ALL.map(Code::as_str));
    }

    #[test]
    fn the_schema_lists_exactly_these() {
        let schema = serde_json::to_value(<Code as utoipa::PartialSchema>::schema()).unwrap();
        assert_eq!(schema["enum"], serde_json::json!(Code::ALL.map(Code::as_str)));
    }

    #[test]
    fn codes_and_refusals_agree_on_whether_a_retry_can_help() {
        for refusal in [
            Refusal::NotFound,
            Refusal::Conflict,
            Refusal::Taken,
            Refusal::MailboxFull,
            Refusal::TooManyDevices,
            Refusal::Unavailable,
            Refusal::Overloaded,
            Refusal::NotAMember,
            Refusal::NotAnAdmin,
            Refusal::NoSuchMember,
            Refusal::GroupFull,
            Refusal::LastAdmin,
            Refusal::Gone,
            Refusal::Blocked,
            Refusal::NotAddable,
            Refusal::OnlyWrites,
            Refusal::Oneself,
            Refusal::TooManyBlocked,
            Refusal::AlreadyRemoved,
            Refusal::Revoked,
            Refusal::OtherDevice,
            Refusal::Locked,
            Refusal::OnlyAdminsPost,
            Refusal::Removed,
            Refusal::MayNotErase,
            Refusal::Upgrading,
            Refusal::ChainMoved,
            Refusal::ChainFull,
        ] {
            assert_eq!(Code::from(refusal).retry(), refusal.retry(), "{refusal:?}");
        }
    }
}
