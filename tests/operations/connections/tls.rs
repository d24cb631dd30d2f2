//! TLS: clients connect to the nodes by https, and renewed certificates need no restart.

use std::fs;
use std::path::Path;
use std::process::Command;
use std::sync::Arc;

use bytes::Bytes;
use futures_util::{SinkExt, StreamExt};
use http_body_util::{BodyExt, Full};
use hyper::Request;
use hyper_util::client::legacy::Client;
use hyper_util::rt::TokioExecutor;
use rcgen::{CertifiedKey, generate_simple_self_signed};
use rookery::client::{self, Credential, Event, Options};
use rustls::pki_types::{CertificateDer, ServerName};
use rustls::{ClientConfig, RootCertStore};
use serde_json::{Value, json};
use testkit::client::web::PASSWORD;
use testkit::cluster::Cluster;
use testkit::cluster::commands::answers;
use testkit::deadline::eventually;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_tungstenite::client_async;
use tokio_tungstenite::tungstenite::Message;

use crate::ROOKERY;

/// Variable with the address of the node, for a process of its own.
const URL: &str = "ROOKERY_TEST_URL";

/// Writes a new certificate for 127.0.0.1, with its key.
fn renew(dir: &Path) -> CertificateDer<'static> {
    renew_for(dir, "127.0.0.1")
}

fn renew_for(dir: &Path, host: &str) -> CertificateDer<'static> {
    let CertifiedKey { cert, signing_key } =
        generate_simple_self_signed([host.to_owned()]).unwrap();
    fs::write(dir.join("key.pem"), signing_key.serialize_pem()).unwrap();
    fs::write(dir.join("certificate.pem"), cert.pem()).unwrap();
    cert.der().clone()
}

/// Returns the settings of a client that trusts only this certificate.
fn trusting(certificate: &CertificateDer<'static>) -> ClientConfig {
    let mut roots = RootCertStore::empty();
    roots.add(certificate.clone()).unwrap();
    let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
    let builder = ClientConfig::builder_with_provider(provider);
    let builder = builder.with_safe_default_protocol_versions().unwrap();
    builder.with_root_certificates(roots).with_no_client_auth()
}

/// Sends a request by https, and returns status and JSON.
async fn call(trust: ClientConfig, url: String, body: Option<Value>) -> Option<(u16, Value)> {
    let connector = hyper_rustls::HttpsConnectorBuilder::new().with_tls_config(trust);
    let client =
        Client::builder(TokioExecutor::new()).build(connector.https_only().enable_http1().build());
    let method = if body.is_some() { "POST" } else { "GET" };
    let request = Request::builder().method(method).uri(url);
    let request = request.header("content-type", "application/json");
    let bytes = body.map(|body| body.to_string()).unwrap_or_default();
    let answer = client.request(request.body(Full::new(Bytes::from(bytes))).unwrap()).await.ok()?;
    let status = answer.status().as_u16();
    let bytes = answer.into_body().collect().await.unwrap().to_bytes();
    Some((status, serde_json::from_slice(&bytes).unwrap_or_default()))
}

/// Part of the test below. The certificates that a process trusts depend on its environment.
#[tokio::test]
#[ignore = "needs the environment of another test"]
async fn the_client_library_in_a_process_of_its_own() {
    let url = std::env::var(URL).unwrap();
    let password = Credential::Password { password: PASSWORD.to_owned(), register: false };
    let (client, mut events) = client::Client::connect(Options::new(&[url], "ann", password));
    client.send("u:ann", "a note").await.unwrap();
    let connected = events.recv().await.unwrap();
    assert!(matches!(connected, Event::Connected { .. }), "{connected:?}");
}

#[tokio::test]
async fn clients_connect_by_https_and_certificates_are_renewed() {
    let dir = ROOKERY.scratch();
    let at = |name: &str| dir.path().join(name).display().to_string();
    let certificate = renew(dir.path());
    let (public, private) = (at("certificate.pem"), at("key.pem"));
    // With several workers, an encrypted socket also moves to another thread.
    let settings =
        format!("[process]\nlanes = 4\n[tls]\ncertificate = \"{public}\"\nkey = \"{private}\"");
    let cluster = Cluster::prepared(ROOKERY, 1, &settings);
    cluster.start_all();
    let (url, trust) = (cluster.url("a"), trusting(&certificate));
    eventually("the node should answer by https", || async {
        let answer = call(trust.clone(), format!("{url}/readyz"), None).await;
        answer.filter(|(status, _)| *status == 200)
    })
    .await;
    let address = url.strip_prefix("https://").expect("an address for encrypted connections");

    let account = json!({"user": "ann", "password": PASSWORD});
    let registered = call(trust.clone(), format!("{url}/v1/register"), Some(account)).await;
    let (status, pass) = registered.expect("a connection by https");
    assert_eq!(status, 201, "{pass}");
    let files = cluster.media_url("a");
    let (status, _) = call(trust.clone(), format!("{files}/v1/media"), None).await.unwrap();
    assert_eq!((status, files.starts_with("https://")), (401, true), "files need a token");

    let tcp = TcpStream::connect(address).await.unwrap();
    let name = ServerName::try_from("127.0.0.1").unwrap();
    let stream = TlsConnector::from(Arc::new(trust)).connect(name, tcp).await.unwrap();
    let (mut socket, _) = client_async(format!("wss://{address}/v1/socket"), stream).await.unwrap();
    let hello = socket.next().await.expect("a greeting").unwrap();
    assert!(hello.to_text().unwrap().contains("\"hello\""), "{hello}");
    let auth = json!({"op": "auth", "id": "1", "d": {"token": pass["token"], "device": "phone"}});
    socket.send(Message::text(auth.to_string())).await.unwrap();
    let answer = socket.next().await.expect("an answer").unwrap();
    assert!(answer.to_text().unwrap().contains("\"ok\""), "{answer}");

    let mut client = Command::new(std::env::current_exe().unwrap());
    client.args([
        "--exact",
        "connections::tls::the_client_library_in_a_process_of_its_own",
        "--ignored",
    ]);
    client.env("SSL_CERT_FILE", at("certificate.pem")).env(URL, &url);
    let output = client.output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stdout));

    let mut plain = TcpStream::connect(address).await.unwrap();
    plain.write_all(b"GET / HTTP/1.1\r\nHost: localhost\r\n\r\n").await.unwrap();
    let mut answer = String::new();
    plain.read_to_string(&mut answer).await.unwrap();
    assert!(answer.starts_with("HTTP/1.1 400 ") && answer.contains("https://"), "{answer}");

    renew_for(dir.path(), "other.example");
    let names = "is for other.example, not for 127.0.0.1";
    let check = ROOKERY.command().arg("check").arg(cluster.config_file()).output().unwrap();
    assert!(String::from_utf8_lossy(&check.stderr).contains(names), "{check:?}");
    cluster.reload("a");
    answers(&cluster, "status", 1, "is for another name").await;
    let is_logged = || async { cluster.log("a").contains(names).then_some(()) };
    eventually("the log should have both names", is_logged).await;
    let kept = call(trusting(&certificate), format!("{url}/healthz"), None).await;
    assert!(kept.is_some(), "the last certificate stays in use");

    // Nodes look every 30 seconds.
    let trust = trusting(&renew(dir.path()));
    let renewed = || call(trust.clone(), format!("{url}/healthz"), None);
    eventually("the node should use the renewed certificate", renewed).await;
    socket.send(Message::Ping(Bytes::new())).await.expect("the old connection is open");
    answers(&cluster, "status", 0, "").await;
    answers(&cluster, "status --safe-to-stop a", 0, "the only node").await;
}
