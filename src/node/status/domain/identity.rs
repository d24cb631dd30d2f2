//! Identity: tells which process answers at an address of the domain.
//!
//! A server that was restored elsewhere has the same name, secrets and certificate. Only the boot id
//! differs.

use std::io::ErrorKind;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use actors::ids::BootId;
use aws_lc_rs::digest::{SHA256, digest};
use axum::body::Body;
use axum::http::Request;
use axum::routing::get;
use axum::{Json, Router};
use bytes::Bytes;
use http_body_util::{BodyExt as _, Empty, Limited};
use serde::{Deserialize, Serialize};
use tokio::net::TcpStream;
use tokio::time::timeout;

use crate::api::peer_of;
use crate::http::client;

/// Path of the question, at the address for clients.
const PATH: &str = "/nodes/identity";
/// Time in which a running machine accepts a connection.
const CONNECT_WITHIN: Duration = Duration::from_secs(3);
/// Time in which a node answers.
const ANSWER_WITHIN: Duration = Duration::from_secs(5);
/// Maximum size of an answer, in bytes.
const ANSWER_MAX: usize = 1_024;

/// Answer of a node.
#[derive(Serialize, Deserialize)]
pub(super) struct Identity {
    /// Hash of the boot id.
    boot: String,
    /// Address from which the question has come.
    pub(super) seen: Option<IpAddr>,
}

/// Result of a question.
pub(super) enum Reply {
    Node(Identity),
    /// A server accepts connections, but does not answer as a node.
    Other,
    Silent,
    /// This machine cannot send there, such as one without IPv6.
    NoRoute,
}

impl Identity {
    pub(super) fn is_of(&self, boot: BootId) -> bool {
        self.boot == hash(boot)
    }
}

fn hash(boot: BootId) -> String {
    data_encoding::HEXLOWER.encode(digest(&SHA256, &boot.0.to_be_bytes()).as_ref())
}

pub(in crate::node) fn routes(boot: BootId) -> Router {
    let answer = move |request: Request<Body>| async move {
        Json(Identity {
            boot: hash(boot),
            seen: peer_of(&request).map(|at| at.ip().to_canonical()),
        })
    };
    Router::new().route(PATH, get(answer))
}

/// Asks the server of a name at one address.
pub(super) async fn ask(name: &str, address: SocketAddr) -> Reply {
    match timeout(CONNECT_WITHIN, TcpStream::connect(address)).await.map(|it| it.map(drop)) {
        Ok(Ok(())) => match timeout(ANSWER_WITHIN, identity(name, address)).await {
            Ok(Some(identity)) => Reply::Node(identity),
            _ => Reply::Other,
        },
        Ok(Err(error)) => match error.kind() {
            ErrorKind::ConnectionRefused | ErrorKind::HostUnreachable => Reply::Silent,
            _ => Reply::NoRoute,
        },
        Err(_) => Reply::Silent,
    }
}

async fn identity(name: &str, address: SocketAddr) -> Option<Identity> {
    let request = Request::get(format!("https://{address}{PATH}")).header("host", name);
    let request = request.body(Empty::<Bytes>::new()).ok()?;
    let client = client::unverified_for(name).ok()?;
    let body = client.request(request).await.ok()?.into_body();
    serde_json::from_slice(&Limited::new(body, ANSWER_MAX).collect().await.ok()?.to_bytes()).ok()
}
