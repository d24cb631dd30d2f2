//! Web tests: the page, its service worker, the API, the socket and a large upload, through each
//! proxy on the way.

use bytes::Bytes;
use futures_util::{SinkExt as _, StreamExt as _};
use hyper::header::{
    AUTHORIZATION, CONNECTION, CONTENT_TYPE, ETAG, LOCATION, ORIGIN, SEC_WEBSOCKET_KEY,
    SEC_WEBSOCKET_PROTOCOL, SEC_WEBSOCKET_VERSION, UPGRADE,
};
use hyper::{Method, Response, StatusCode};
use hyper_util::rt::TokioIo;
use rookery::probe::{self, Description, UPLOAD_BYTES, UPLOAD_PATH, UPLOAD_WITHIN};
use serde_json::Value;
use tokio::time::timeout;
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::Message;
use tokio_tungstenite::tungstenite::handshake::client::generate_key;
use tokio_tungstenite::tungstenite::protocol::Role;

use super::site::{ANSWER_WITHIN, Origin, Site};
use super::{Verdict, addresses_of};
use crate::cli::admin::http::{self, RequestError};

/// Subprotocol that browsers ask for.
const PROTOCOL: &str = "rookery.v1.json";
const WORKER_PATH: &str = "/chat/sw.js";
/// Call that needs a token.
const API_PATH: &str = "/v1/profile";
const SEE_BLOCKS: &str = "`rookery setup DOMAIN --behind-proxy` prints the settings for the proxy";

/// Returns the settings of the node, or `None` for a node of an earlier version.
pub(super) async fn description(site: &Site) -> Result<Option<Description>, Verdict> {
    let answer = site.get(probe::PATH).await.map_err(|why| unreachable(site, &why))?;
    if let Ok(description) = serde_json::from_slice(answer.body()) {
        return Ok(Some(description));
    }
    let ready = site.get("/readyz").await.map_err(|why| unreachable(site, &why))?;
    match serde_json::from_slice::<Value>(ready.body()) {
        Ok(body) if body["status"] == "ready" => Ok(None),
        _ => Err(refused("/readyz", &ready)),
    }
}

pub(super) async fn page(site: &Site, description: Option<&Description>) -> Verdict {
    let has_chat = description.is_none_or(|it| it.has_chat);
    for path in ["/readyz"].into_iter().chain(has_chat.then_some("/chat/")) {
        match site.get(path).await {
            Ok(answer) if answer.status() == StatusCode::OK => {}
            Ok(answer) => return refused(path, &answer),
            Err(why) => return unreachable(site, &why),
        }
    }
    match description {
        Some(Description { url, .. }) if !site.origin.is(url) => Verdict::failed(
            format!("the node takes {url} for its address, so invitations and passkeys lead there"),
            format!("probe that address, or write \"{}\" into `url` and `media_url`", site.origin),
        ),
        _ if has_chat => Verdict::ok("the node is ready, and serves the web chat"),
        _ => Verdict::not_tried("the node is ready, but has no web chat (`http.chat`)"),
    }
}

/// Applies the test by which the service worker accepts the page.
pub(super) async fn service_worker(site: &Site) -> Verdict {
    let (worker, page) = match tokio::try_join!(site.get(WORKER_PATH), site.get("/chat/")) {
        Ok(answers) => answers,
        Err(why) => return unreachable(site, &why),
    };
    let script = String::from_utf8_lossy(worker.body());
    let listed = script.split_once(r#""/chat/index.html":""#);
    let Some((version, _)) = listed.and_then(|(_, rest)| rest.split_once('"')) else {
        return refused(WORKER_PATH, &worker);
    };
    let tag = page.headers().get(ETAG).map(|tag| tag.as_bytes()).unwrap_or_default();
    if [tag, page.body()].iter().any(|text| String::from_utf8_lossy(text).contains(version)) {
        return Verdict::ok("the service worker accepts the page, so notifications can work");
    }
    Verdict::failed(
        "the service worker refuses the page, so the chat neither opens offline nor notifies",
        format!("let the proxy neither cache nor rewrite /chat/ and {WORKER_PATH}"),
    )
}

/// Clients take a proxy's error page for a missing connection, so they need the node's own errors.
pub(super) async fn api(site: &Site) -> Verdict {
    let request = site.request(Method::GET, API_PATH).header(AUTHORIZATION, "Bearer probe");
    let with_token = site.exchange(request, Bytes::new(), ANSWER_WITHIN);
    let (with, without) = match tokio::try_join!(with_token, site.get(API_PATH)) {
        Ok(answers) => answers,
        Err(why) => return unreachable(site, &why),
    };
    match (detail(&with), detail(&without)) {
        (Some(_), _) if with.status() != StatusCode::UNAUTHORIZED => refused(API_PATH, &with),
        (Some(with), Some(without)) if with == without => Verdict::failed(
            "a proxy removes the header `Authorization`, so every call is refused",
            "let the proxy pass that header",
        ),
        (Some(_), Some(_)) => Verdict::ok("tokens reach the node, and its errors reach the client"),
        _ => Verdict::failed(
            format!(
                "a proxy answers {API_PATH} with a page of its own ({}), so clients retry forever",
                with.status()
            ),
            "let the proxy pass the node's errors unchanged; nginx needs `proxy_intercept_errors off`",
        ),
    }
}

pub(super) async fn socket(site: &Site) -> Verdict {
    let request = site
        .request(Method::GET, "/v1/socket")
        .header(CONNECTION, "Upgrade")
        .header(UPGRADE, "websocket")
        .header(ORIGIN, site.origin.to_string())
        .header(SEC_WEBSOCKET_VERSION, "13")
        .header(SEC_WEBSOCKET_PROTOCOL, PROTOCOL)
        .header(SEC_WEBSOCKET_KEY, generate_key());
    let remedy = format!("let the proxy pass WebSockets. {SEE_BLOCKS}");
    let answer = match http::in_time(ANSWER_WITHIN, site.open(request, Bytes::new())).await {
        Ok(answer) => answer,
        Err(why) => return Verdict::failed(why.to_string(), remedy),
    };
    match answer.status() {
        StatusCode::SWITCHING_PROTOCOLS => {}
        StatusCode::UPGRADE_REQUIRED => {
            return Verdict::failed(
                "a proxy removes the headers `Upgrade` and `Connection`, so no message arrives",
                remedy,
            );
        }
        status => return Verdict::failed(format!("/v1/socket answers {status}"), remedy),
    }
    let ping = async {
        let stream = TokioIo::new(hyper::upgrade::on(answer).await.ok()?);
        let mut socket = WebSocketStream::from_raw_socket(stream, Role::Client, None).await;
        socket.send(Message::Ping(Bytes::new())).await.ok()?;
        // The greeting of the node comes first.
        while !socket.next().await?.ok()?.is_pong() {}
        let _ends_anyway = socket.close(None).await;
        Some(())
    };
    match timeout(ANSWER_WITHIN, ping).await {
        Ok(Some(())) => Verdict::ok("frames pass in both directions"),
        _ => Verdict::failed("the socket opens, but no frame comes back", remedy),
    }
}

pub(super) async fn upload(site: &Site, media_url: Option<&str>) -> Verdict {
    let Some(url) = media_url else {
        return Verdict::failed("the node runs without files", "read its log");
    };
    if site.origin.is(url) {
        return send_upload(site).await;
    }
    let remedy = format!(
        "set `media_url = \"{}\"` in the [[node]] section, and restart the node",
        site.origin
    );
    let wrong = |why: &str| Verdict::failed(format!("clients send files to {url}, {why}"), &remedy);
    let Ok(origin) = url.parse::<Origin>() else { return wrong("which is no URL") };
    if url.starts_with("http:") && site.origin.to_string().starts_with("https:") {
        return wrong("which browsers refuse beside an encrypted page");
    }
    let address = match origin.host == site.origin.host {
        true => Some(site.address),
        false => addresses_of(&origin.host).await.first().copied(),
    };
    match address.and_then(|address| Site::new(&origin, address).ok()) {
        Some(media) => send_upload(&media).await,
        None => wrong("which has no address"),
    }
}

async fn send_upload(site: &Site) -> Verdict {
    let size = format!("{} MiB", UPLOAD_BYTES >> 20);
    let remedy = format!(
        "let the proxy pass PATCH requests of {size}; nginx needs `client_max_body_size 0`. {SEE_BLOCKS}"
    );
    let request = site
        .request(Method::PATCH, UPLOAD_PATH)
        .header(CONTENT_TYPE, "application/offset+octet-stream");
    let answer = site.exchange(request, vec![0; UPLOAD_BYTES].into(), UPLOAD_WITHIN).await;
    match answer {
        Ok(answer) if serde_json::from_slice(answer.body()).ok() == Some(UPLOAD_BYTES) => {
            Verdict::ok(format!("a request of {size} arrives whole, as clients send large files"))
        }
        Ok(answer) if detail(&answer).is_some() && answer.status().as_u16() == 503 => {
            Verdict::not_tried("the node is busy with other probes: repeat the command later")
        }
        Ok(answer) if detail(&answer).is_some() => refused(UPLOAD_PATH, &answer),
        Ok(answer) => Verdict::failed(
            format!("a request of {size} gets {}, so large files fail", answer.status()),
            remedy,
        ),
        Err(why @ RequestError::TimedOut(_)) => Verdict::failed(
            format!("a request of {size} to {} gets {why}", site.origin),
            "repeat the command with a faster connection. If it fails there, too, open that port",
        ),
        // A proxy can close the connection before the client reads its refusal.
        Err(why) => Verdict::failed(
            format!(
                "a request of {size} to {} breaks off ({why}), so large files fail",
                site.origin
            ),
            remedy,
        ),
    }
}

/// Explains a request without an answer.
fn unreachable(site: &Site, why: &RequestError) -> Verdict {
    let (text, Origin { host, port, .. }) = (why.to_string(), &site.origin);
    let has = |words: &[&str]| words.iter().any(|word| text.contains(word));
    let remedy = if has(&["certificate"]) {
        format!(
            "give the proxy or the node a valid certificate for {host}. A private authority needs SSL_CERT_FILE"
        )
    } else if has(&["refused"]) {
        format!(
            "start the node, or the proxy in front of it. Check that {host} leads to its machine"
        )
    } else if has(&["alert", "handshake", "corrupt", "reset"]) {
        format!(
            "port {port} has no TLS for {host}: add the name to the proxy, or see `rookery status` for the certificate"
        )
    } else {
        format!(
            "open TCP port {port} in each firewall and router. Check that {host} leads to the server"
        )
    };
    Verdict::failed(text, remedy)
}

/// Explains an answer that no working node gives.
fn refused(path: &str, answer: &Response<Bytes>) -> Verdict {
    let status = answer.status();
    if let Some(detail) = detail(answer) {
        return Verdict::failed(
            format!("the node answers {path} with {status}: {detail}"),
            "see `rookery status` on the server",
        );
    }
    let location = answer.headers().get(LOCATION).and_then(|value| value.to_str().ok());
    let (cause, remedy) = match (status.as_u16(), location) {
        (502..=504 | 520..=530, _) => (
            "the proxy does not reach the node".to_owned(),
            "start the node, and give the proxy its `listen` address. A proxy in a container or on \
             another machine cannot reach 127.0.0.1: choose another one with `rookery setup --listen`",
        ),
        (300..=399, Some(location)) => (
            format!("a proxy redirects to {location}"),
            "probe that address, or remove the redirection",
        ),
        (401 | 403, _) => {
            ("a proxy asks for a login of its own".to_owned(), "remove that for this name")
        }
        _ => (
            "another site answers, and no node".to_owned(),
            "lead all paths of this name to the node",
        ),
    };
    Verdict::failed(format!("{path} answers {status}: {cause}"), format!("{remedy}. {SEE_BLOCKS}"))
}

/// Returns the reason in a refusal of a node.
fn detail(answer: &Response<Bytes>) -> Option<String> {
    let problem: Value = serde_json::from_slice(answer.body()).ok()?;
    problem["code"].as_str().and(problem["detail"].as_str()).map(str::to_owned)
}
