//! Heartbeat: calls an outside service while `rookery status` has no error and no warning.
//!
//! The service raises the alarm when the calls end. So it also reports a server that can send no alert.
//!
//! Never     shows or logs more of the URL than its host: the path is a secret.

use std::sync::Arc;
use std::time::Duration;

use actors::clock;
use actors::router::Router as Cluster;
use axum::Router;
use axum::extract::State;
use axum::http::{Request, StatusCode};
use axum::routing::put;
use bytes::Bytes;
use http_body_util::{BodyExt as _, Empty, Limited};
use serde::{Deserialize, Serialize};
use tokio::time::{sleep, timeout};
use url::Url;
use utoipa::ToSchema;

use super::hints::Hint;
use super::json_register::{JsonRegister, leads_registers, restore_id};
use super::settled_view::settled;
use super::{Hints, SendCheck, StatusSource};
use crate::api::{Code, Problem, input};
use crate::http::client::{self, KeepAlive};

/// Time between two calls.
const EVERY: Duration = Duration::from_secs(30);
/// Time for the answer of the service.
const ANSWER_WITHIN: Duration = Duration::from_secs(10);
/// Size of the longest answer whose words are read. A whole page can contain any words.
const NOTICE_BYTES_MAX: usize = 64;

/// Heartbeat on one node.
pub(crate) struct Heartbeat {
    cluster: Cluster,
    observed: Arc<dyn StatusSource>,
    check: Arc<SendCheck>,
    hints: Hints,
    settings: JsonRegister<Settings>,
}

#[derive(Clone, Default, Serialize, Deserialize)]
struct Settings {
    url: Option<String>,
    /// Reason why the last call has failed.
    error: Option<String>,
    /// Id of the last restore that a node has reported.
    restore: Option<String>,
    /// Whether the cluster was restored after the URL was set. A rehearsal must not hide the death of
    /// the real server.
    is_paused: bool,
}

/// Body of `PUT /admin/heartbeat`.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct NewHeartbeat {
    /// URL that gets a GET request.
    url: String,
}

impl Heartbeat {
    pub(crate) fn new(
        cluster: &Cluster,
        observed: Arc<dyn StatusSource>,
        check: Arc<SendCheck>,
        hints: Hints,
    ) -> Arc<Self> {
        let settings = JsonRegister::new(cluster, "heartbeat/1");
        Arc::new(Self { cluster: cluster.clone(), observed, check, hints, settings })
    }

    /// Returns the calls about the URL. They check no token: the caller adds this.
    pub(crate) fn routes(self: &Arc<Self>) -> Router {
        Router::new().route("/admin/heartbeat", put(set).delete(end)).with_state(Arc::clone(self))
    }

    /// Calls the service while this node leads. Never returns.
    pub(crate) async fn keep(self: Arc<Self>) {
        loop {
            let _the_silence_reports_it = self.beat().await;
            sleep(clock::until_multiple(EVERY)).await;
        }
    }

    async fn beat(&self) -> Result<(), Problem> {
        let Settings { url, is_paused, .. } = self.change(|_| {}).await?;
        let Some(called) = url.as_ref().filter(|_| !is_paused && leads_registers(&self.cluster))
        else {
            return Ok(());
        };
        let view = settled(clock::monotonic(), || self.observed.cluster()).await;
        let is_clean = view.missing.is_empty() && view.warnings.is_empty();
        if is_clean && Arc::clone(&self.check).verdict().await.is_ok() {
            let error = call(called).await.err();
            let record = |settings: &mut Settings| {
                if settings.url == url {
                    settings.error.clone_from(&error);
                }
            };
            self.change(record).await?;
        }
        Ok(())
    }

    /// Changes the settings, and returns them.
    async fn change(&self, change: impl Fn(&mut Settings)) -> Result<Settings, Problem> {
        let restore = restore_id(&self.cluster);
        let settings = self.settings.update(|settings| {
            if restore.is_some() && restore != settings.restore {
                (settings.restore, settings.is_paused) = (restore.clone(), settings.url.is_some());
            }
            change(settings);
            Ok(settings.clone())
        });
        let settings = settings.await?;
        self.hints.set("heartbeat", settings.hint());
        Ok(settings)
    }
}

impl Settings {
    fn set(&mut self, url: Option<String>) {
        *self = Self { url, restore: self.restore.take(), ..Self::default() };
    }

    fn hint(&self) -> Option<Hint> {
        if self.is_paused {
            let action = "unless this is a rehearsal, repeat `sudo rookery setup --heartbeat URL`";
            return Some(("since the restore, the server sends no heartbeat".to_owned(), action));
        }
        let action =
            "check that service, or set another one with `sudo rookery setup --heartbeat URL`";
        Some((format!("the last heartbeat has failed: {}", self.error.as_ref()?), action))
    }
}

async fn call(url: &str) -> Result<(), String> {
    let is_web = |url: &Url| matches!(url.scheme(), "http" | "https");
    let url =
        Url::parse(url).ok().filter(is_web).ok_or("its URL must begin with https:// or http://")?;
    let request = Request::get(url.as_str()).header("user-agent", "rookery");
    let request = request.body(Empty::<Bytes>::new()).map_err(|error| error.to_string())?;
    let client =
        client::for_url(url.as_str(), KeepAlive::Off).map_err(|error| error.to_string())?;
    let host = url.host_str().unwrap_or_default();
    let response = match timeout(ANSWER_WITHIN, client.request(request)).await {
        Ok(Ok(response)) if response.status().is_success() => Ok(response),
        Ok(Ok(response)) => Err(format!("{host} answers {}", response.status())),
        Ok(Err(error)) => Err(format!("cannot reach {host}: {}", client::root_cause(&error))),
        Err(_) => Err(format!("{host} does not answer within {} s", ANSWER_WITHIN.as_secs())),
    };
    // Healthchecks answers an unknown check with status 200, and the words `OK (not found)`.
    let notice = Limited::new(response?.into_body(), NOTICE_BYTES_MAX).collect();
    let notice = timeout(ANSWER_WITHIN, notice).await.ok().and_then(Result::ok);
    let notice = notice.map(|body| String::from_utf8_lossy(&body.to_bytes()).to_lowercase());
    if notice.is_some_and(|text| text.contains("not found")) {
        return Err(format!("{host} does not know this check"));
    }
    Ok(())
}

/// Calls a URL once as a test, and then every 30 seconds while the cluster has no problem.
#[utoipa::path(
    put,
    path = "/admin/heartbeat",
    operation_id = "set_heartbeat",
    tag = "cluster",
    request_body = NewHeartbeat,
    responses((status = 204, description = "The service has answered, and the URL is stored.")),
)]
async fn set(State(heartbeat): State<Arc<Heartbeat>>, body: Bytes) -> Result<StatusCode, Problem> {
    let NewHeartbeat { url } = input::object(&body)?;
    call(&url).await.map_err(|why| {
        Problem::new(Code::BadRequest, format!("the heartbeat has failed: {why}"))
    })?;
    heartbeat.change(|settings| settings.set(Some(url.clone()))).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// Disables the heartbeat.
#[utoipa::path(
    delete,
    path = "/admin/heartbeat",
    operation_id = "end_heartbeat",
    tag = "cluster",
    responses((status = 204, description = "The URL is deleted.")),
)]
async fn end(State(heartbeat): State<Arc<Heartbeat>>) -> Result<StatusCode, Problem> {
    heartbeat.change(|settings| settings.set(None)).await?;
    Ok(StatusCode::NO_CONTENT)
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

    use super::*;

    /// Calls a service that answers with status 200 and this text.
    async fn call_with(text: &str) -> Result<(), String> {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}/check", listener.local_addr().unwrap());
        let service = async {
            let (mut stream, _) = listener.accept().await.unwrap();
            assert_ne!(stream.read(&mut [0; 1_024]).await.unwrap(), 0);
            let answer = format!("HTTP/1.1 200 OK\r\ncontent-length: {}\r\n\r\n{text}", text.len());
            stream.write_all(answer.as_bytes()).await.unwrap();
        };
        tokio::join!(call(&url), service).0
    }

    #[tokio::test]
    async fn a_check_that_the_service_does_not_know_is_refused() {
        assert_eq!(call_with("OK").await, Ok(()));
        assert_eq!(call_with(&"a page with the words not found. ".repeat(9)).await, Ok(()));
        let refusal = "127.0.0.1 does not know this check".to_owned();
        assert_eq!(call_with("OK (not found)").await, Err(refusal));
    }
}
