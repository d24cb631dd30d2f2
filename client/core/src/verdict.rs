//! Verdict on an HTTP response: tells a node's answer from that of a proxy or a captive portal.
//!
//! Promises  only a node refuses a request for good, unless the request is too large for a proxy.

use hyper::header::CONTENT_TYPE;
use hyper::{HeaderMap, StatusCode};
use serde::Deserialize;

use super::protocol::Fault;

/// Meaning of a response.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Verdict {
    Accepted,
    Refused(Fault),
    /// Something other than a node has answered, which counts as a missing connection.
    Foreign(String),
}

/// Problem document (RFC 9457) with the fields that a node sets.
#[derive(Default, Deserialize)]
struct Problem {
    code: String,
    retry: Option<bool>,
    detail: Option<String>,
    title: Option<String>,
    retry_after_ms: Option<u64>,
}

/// Judges a response. The verdict on a success does not depend on `body`.
pub(super) fn judge(status: StatusCode, headers: &HeaderMap, body: &[u8]) -> Verdict {
    let kind = headers.get(CONTENT_TYPE).and_then(|kind| kind.to_str().ok()).unwrap_or_default();
    let foreign = || Verdict::Foreign(format!("a proxy or a portal answers with status {status}"));
    if status.is_success() {
        // A portal answers with 200. Some proxies give a type to responses without a body.
        let is_page = status == StatusCode::OK
            && (kind.is_empty() || kind.starts_with("text/"))
            && !headers.contains_key("upload-offset");
        return if is_page { foreign() } else { Verdict::Accepted };
    }
    match problem_in(status, kind, body) {
        Some(Problem { code, detail, title, retry_after_ms, .. }) => Verdict::Refused(Fault {
            code,
            message: detail.or(title).unwrap_or_else(|| status.to_string()),
            retry: status.is_server_error() || status == StatusCode::TOO_MANY_REQUESTS,
            retry_after_ms,
        }),
        None if is_about_size(status) => {
            let why =
                format!("a proxy refuses the request with status {status}; tell the operator");
            Verdict::Refused(Fault::here("too_large", &why, false))
        }
        None => foreign(),
    }
}

/// Returns the problem document of a node.
fn problem_in(status: StatusCode, kind: &str, body: &[u8]) -> Option<Problem> {
    // The response to `HEAD` has only the type.
    if body.is_empty() && kind.starts_with("application/problem+json") {
        return Some(Problem { code: code_of(status).to_owned(), ..Problem::default() });
    }
    serde_json::from_slice(body).ok().filter(|problem: &Problem| problem.retry.is_some())
}

/// Whether the same request would get this status again.
fn is_about_size(status: StatusCode) -> bool {
    matches!(status.as_u16(), 413 | 414 | 431)
}

fn code_of(status: StatusCode) -> &'static str {
    match status.as_u16() {
        400 | 422 => "bad_request",
        401 => "unauthenticated",
        403 => "forbidden",
        404 => "not_found",
        409 => "conflict",
        410 => "gone",
        413 => "too_large",
        429 => "rate_limited",
        503 => "unavailable",
        _ => "internal",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const PROBLEM: &str = "application/problem+json";

    fn verdict(status: u16, kind: &str, body: &str) -> Verdict {
        let headers = HeaderMap::from_iter([(CONTENT_TYPE, kind.parse().unwrap())]);
        judge(StatusCode::from_u16(status).unwrap(), &headers, body.as_bytes())
    }

    fn fault(status: u16, kind: &str, body: &str) -> Fault {
        match verdict(status, kind, body) {
            Verdict::Refused(fault) => fault,
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn a_refusal_of_a_node_keeps_its_code_reason_and_wait() {
        let taken = fault(409, PROBLEM, r#"{"code":"conflict","retry":false,"detail":"taken"}"#);
        assert_eq!(taken, Fault::here("conflict", "taken", false));
        let body = r#"{"code":"rate_limited","retry":true,"retry_after_ms":700}"#;
        let limited = fault(429, PROBLEM, body);
        assert_eq!((limited.retry, limited.retry_after_ms), (true, Some(700)));
        assert_eq!(fault(404, PROBLEM, "").code, "not_found");
    }

    #[test]
    fn pages_and_errors_of_other_programs_count_as_no_connection() {
        for status in [200, 302, 400, 401, 403, 404, 410, 429, 502, 503, 511] {
            let page = verdict(status, "text/html; charset=utf-8", "<h1>Another page</h1>");
            assert!(matches!(page, Verdict::Foreign(_)), "{status}");
        }
        assert!(matches!(verdict(200, "", ""), Verdict::Foreign(_)));
        for body in ["", r#"{"code":"unauthenticated"}"#, r#"{"code":16}"#, "null"] {
            assert!(matches!(verdict(401, "application/json", body), Verdict::Foreign(_)));
        }
    }

    #[test]
    fn a_success_without_a_body_may_have_any_type() {
        assert_eq!(verdict(204, "text/plain", ""), Verdict::Accepted);
    }

    #[test]
    fn a_size_limit_of_a_proxy_is_final_and_names_its_status() {
        let Fault { message, retry, .. } = fault(413, "text/html", "<h1>Too large</h1>");
        assert!(message.contains("413") && !retry, "{message}");
    }
}
