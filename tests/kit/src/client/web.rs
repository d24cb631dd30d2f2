//! Web: HTTP client of the cluster tests, independent of the server's code.

use std::sync::LazyLock;

use bytes::Bytes;
use http_body_util::{BodyExt, Full};
use hyper::{HeaderMap, Method, Request};
use hyper_util::client::legacy::Client;
use hyper_util::rt::TokioExecutor;
use serde_json::{Value, json};

use super::schema_check::{ApiDocument, HttpAnswer};
use crate::deadline::PATIENCE;

/// Password of the test accounts.
pub const PASSWORD: &str = "correct horse battery";

/// Answer to a request. `body` is `null` if the text is not JSON.
#[derive(Debug)]
pub struct Answer {
    pub status: u16,
    pub body: Value,
    pub text: String,
    pub bytes: Bytes,
    pub headers: HeaderMap,
}

/// Sends a request and waits for its answer.
pub async fn call(
    method: Method,
    url: &str,
    token: Option<&str>,
    body: Option<&Value>,
) -> Result<Answer, String> {
    call_with(method, url, token, body, &[]).await
}

/// Sends a request with additional headers and waits for its answer.
pub async fn call_with(
    method: Method,
    url: &str,
    token: Option<&str>,
    body: Option<&Value>,
    headers: &[(&str, &str)],
) -> Result<Answer, String> {
    let mut request = Request::builder().method(method.clone()).uri(url);
    for (name, value) in headers {
        request = request.header(*name, *value);
    }
    if let Some(token) = token {
        request = request.header("authorization", format!("Bearer {token}"));
    }
    if body.is_some() {
        request = request.header("content-type", "application/json");
    }
    let bytes = body.map_or_else(Bytes::new, |body| Bytes::from(body.to_string()));
    send(request.body(Full::new(bytes)).unwrap()).await
}

/// Sends a request with any body and waits for its answer.
pub async fn send(request: Request<Full<Bytes>>) -> Result<Answer, String> {
    let (method, url) = (request.method().clone(), request.uri().to_string());
    let url = url.as_str();
    let exchange = async {
        let client = Client::builder(TokioExecutor::new()).build_http();
        let response = client.request(request).await.map_err(|error| format!("{error:?}"))?;
        let (status, headers) = (response.status().as_u16(), response.headers().clone());
        let bytes = response.into_body().collect().await.map_err(|e| e.to_string())?.to_bytes();
        check(&method, url, status, &headers, &bytes);
        let text = String::from_utf8_lossy(&bytes).into_owned();
        Ok(Answer {
            status,
            body: serde_json::from_slice(&bytes).unwrap_or(Value::Null),
            text,
            bytes,
            headers,
        })
    };
    tokio::time::timeout(PATIENCE, exchange).await.map_err(|_| format!("no answer from {url}"))?
}

/// Checks an answer against the OpenAPI document. All tests do this, whatever their subject is.
fn check(method: &Method, url: &str, status: u16, headers: &HeaderMap, body: &[u8]) {
    static API: LazyLock<ApiDocument> =
        LazyLock::new(|| ApiDocument::new(rookery::node::client_api()));
    let target = url.splitn(4, '/').nth(3).map(|rest| format!("/{rest}")).unwrap_or_default();
    if !target.starts_with("/v1/") {
        return;
    }
    let kind = headers.get("content-type").and_then(|kind| kind.to_str().ok());
    let said = HttpAnswer { method: method.as_str(), target: &target, status, kind, body };
    API.wrong_with(&said).unwrap_or_else(|wrong| panic!("{wrong}"));
}

/// Sends a GET request. Returns an error if the node is unreachable.
pub async fn get(url: &str) -> Result<Answer, String> {
    call(Method::GET, url, None, None).await
}

/// Sends a POST request with a JSON body.
pub async fn post(url: &str, body: &Value) -> Result<Answer, String> {
    call(Method::POST, url, None, Some(body)).await
}

/// Creates an account and returns its access token.
pub async fn register(url: &str, user: &str) -> String {
    let body = json!({"user": user, "password": PASSWORD});
    let answer = post(&format!("{url}/v1/register"), &body).await.unwrap();
    assert_eq!(answer.status, 201, "{answer:?}");
    assert_eq!(answer.body["user"], user);
    answer.body["token"].as_str().expect("a token").to_owned()
}

#[track_caller]
pub fn text(value: &Value) -> String {
    value.as_str().unwrap().to_owned()
}

/// Returns the body of an answer that must be a success.
#[track_caller]
pub fn ok(answer: Answer) -> Value {
    assert!(answer.status < 300, "{}", answer.text);
    answer.body
}

/// Checks status, field and reason of a refusal, such as `410 secret used`.
#[track_caller]
pub fn refused(answer: Answer, expected: &str) {
    let [field, reason] = ["field", "reason"].map(|key| answer.body[key].as_str().unwrap_or(""));
    assert_eq!(format!("{} {field} {reason}", answer.status).trim(), expected, "{}", answer.text);
}
