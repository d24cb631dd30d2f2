//! Peer client: storage of another node, over signed HTTP requests.

use std::ops::Range;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use actors::clock;
use actors::files::repair::Summary;
use actors::files::{Entries, FileId, MediaKey, Plan, Progress, Stored, UploadName};
use actors::ids::{NodeId, Timestamp};
use axum::body::Body;
use axum::http::header::CONTENT_TYPE;
use axum::http::{HeaderName, Method, Request, Response, StatusCode};
use bytes::Bytes;
use futures_util::{TryFutureExt as _, TryStreamExt as _, stream};
use http_body_util::{BodyExt, Limited};
use hyper::body::Incoming;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::backend::Pieces;
use super::error::StoreError;
use super::signature::{self, SignedParts};
use crate::http::client::{self, KeepAlive, PlainClient};
use crate::media::NodeVerification;

/// Header with the signature of a request between nodes.
pub(crate) const SIGNATURE: HeaderName = HeaderName::from_static("node-signature");
/// Time for which the status of another node is used.
pub(crate) const FRESH: Duration = Duration::from_secs(3);
/// Time for the answer to a status request. A busy node can need seconds.
const STATUS_WITHIN: Duration = Duration::from_secs(3);
/// Time for the answer to a request without much work.
const SOON: Duration = Duration::from_secs(5);
/// Time for an answer that may need to read and flush a whole file.
const LATE: Duration = Duration::from_secs(180);
/// Time for which a request waits for a node without a link.
const UNLINKED_FOR: Duration = Duration::from_millis(500);
/// Time to connect to another node.
const CONNECT_WITHIN: Duration = Duration::from_secs(2);
/// Time after which an unused connection is closed. Shorter than the idle timeout of the listener.
const IDLE: Duration = Duration::from_secs(10);
/// Maximum size of an answer, in bytes. The longest are lists of files.
const ANSWER_MAX: usize = 64 << 20;
/// Size of the buffers for one connection, in bytes.
pub(crate) const BUFFER: usize = 256 << 10;

/// Returns the time by the cluster clock.
pub(crate) type ClusterClock = Arc<dyn Fn() -> Timestamp + Send + Sync>;

/// Returns the present condition of a node.
pub type Conditions = Arc<dyn Fn(NodeId) -> Condition + Send + Sync>;

/// Condition of a node as the chat knows it, the best first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Condition {
    /// The node works.
    Good,
    /// The node works badly, and gets new files only if no other can take them.
    Unfit,
    /// The disk of the node hangs.
    Hung,
    /// This node has no link to the node.
    Unlinked,
}

/// Parts of this node that all peers use.
#[derive(Clone)]
pub(crate) struct PeerEnv {
    pub(crate) key: MediaKey,
    pub(crate) clock: ClusterClock,
    pub(crate) conditions: Conditions,
}

/// Storage status that a node shows to the others.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct NodeStatus {
    /// Whether the node has space for new files.
    pub(crate) has_space: bool,
    /// Space for new files, in bytes. `None` from nodes of earlier versions.
    #[serde(default)]
    pub(crate) room: Option<u64>,
    /// Number of files that only this node has, although others should have them, too. Nodes of
    /// earlier versions add up these numbers.
    pub(crate) single_copies: u64,
    /// Time that decides about deletions, as known to the node.
    pub(crate) expiry_clock: Timestamp,
}

/// Another node.
pub(crate) struct Peer {
    pub(crate) id: NodeId,
    pub(crate) name: String,
    dial: String,
    env: PeerEnv,
    /// Client with the open connections to the node.
    client: Mutex<PlainClient<Body>>,
    status: Mutex<LastStatus>,
}

/// Last known status of another node.
#[derive(Default, Clone, Copy)]
struct LastStatus {
    /// `None` if the node did not answer.
    status: Option<NodeStatus>,
    asked: Option<Instant>,
    /// Whether the log says that the address leads to another server.
    is_misdirected: bool,
}

/// Body of the request that completes an upload.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Finish {
    pub(crate) id: String,
    pub(crate) until: Timestamp,
}

fn client() -> PlainClient<Body> {
    client::for_files(KeepAlive::For(IDLE), CONNECT_WITHIN, BUFFER)
}

impl Peer {
    pub(crate) fn new(id: NodeId, name: &str, dial: &str, env: PeerEnv) -> Arc<Self> {
        let (name, dial, client) = (name.to_owned(), dial.to_owned(), Mutex::new(client()));
        Arc::new(Self { id, name, dial, env, client, status: Mutex::default() })
    }

    /// Returns the last status, or `None` if the node did not answer.
    pub(crate) fn status(&self) -> Option<NodeStatus> {
        self.known().status
    }

    /// Returns whether the node did not answer the last request.
    pub(crate) fn is_silent(&self) -> bool {
        let known = self.known();
        known.asked.is_some() && known.status.is_none()
    }

    fn known(&self) -> MutexGuard<'_, LastStatus> {
        self.status.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn client(&self) -> MutexGuard<'_, PlainClient<Body>> {
        self.client.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn set_status(&self, status: Result<NodeStatus, &StoreError>) {
        let (mut known, node) = (self.known(), &self.name);
        match (known.status, status) {
            (None, Ok(_)) => tracing::info!(node, "media service of a node answers"),
            (None, Err(_)) if known.asked.is_some() => {}
            (_, Err(error)) => tracing::info!(node, %error, "media service of a node is silent"),
            (Some(_), Ok(_)) => {}
        }
        known.is_misdirected &= status.is_err();
        (known.status, known.asked) = (status.ok(), Some(clock::monotonic()));
    }

    /// Closes all connections to the node, and counts it as silent. The next request resolves its
    /// address again.
    fn disconnect(&self, why: &dyn std::fmt::Display) -> StoreError {
        *self.client() = client();
        let error = self.failed(why);
        self.set_status(Err(&error));
        error
    }

    /// Waits until the node has had no link for a while. A machine that drops all packets would
    /// otherwise hold a request until its timeout.
    async fn unlinked(&self) {
        let mut was_unlinked = false;
        loop {
            let is_unlinked = (self.env.conditions)(self.id) == Condition::Unlinked;
            if is_unlinked && was_unlinked {
                return;
            }
            was_unlinked = is_unlinked;
            tokio::time::sleep(UNLINKED_FOR).await;
        }
    }

    /// Asks for the status of the node if the last answer is old. So idle nodes exchange nothing.
    pub(crate) async fn refresh(&self) {
        let now = clock::monotonic();
        let is_fresh = |asked: Instant| now.saturating_duration_since(asked) < FRESH;
        if !self.known().asked.is_some_and(is_fresh) {
            self.ask_status().await;
        }
    }

    /// Asks for the status of the node.
    pub(crate) async fn ask_status(&self) {
        let status = self.ask(Method::GET, "/nodes/status", Body::empty(), STATUS_WITHIN).await;
        self.set_status(status.as_ref().copied());
    }

    /// Sends a request and reads the JSON answer.
    pub(crate) async fn ask<T: DeserializeOwned>(
        &self,
        method: Method,
        target: &str,
        body: Body,
        within: Duration,
    ) -> Result<T, StoreError> {
        let exchange = async {
            let body = self.send(method, target, body).await?;
            Limited::new(body, ANSWER_MAX).collect().await.map_err(|error| self.failed(&error))
        };
        let answer = tokio::time::timeout(within, exchange).await;
        let bytes = answer.map_err(|_| self.failed(&"no answer in time"))??.to_bytes();
        serde_json::from_slice(&bytes).map_err(|error| self.failed(&error))
    }

    /// Sends a request and returns the body of the answer.
    async fn send(&self, method: Method, target: &str, body: Body) -> Result<Incoming, StoreError> {
        self.accepted(self.request(method, target, body).await?).await
    }

    /// Sends a request and returns the answer, with any status.
    async fn request(
        &self,
        method: Method,
        target: &str,
        body: Body,
    ) -> Result<Response<Incoming>, StoreError> {
        let signed = SignedParts { method: method.as_str(), target, to: &self.name };
        let signature = signature::sign(&self.env.key, signed, (self.env.clock)());
        let request = Request::builder()
            .method(method)
            .uri(format!("http://{}{target}", self.dial))
            .header(SIGNATURE, signature)
            // Requests with the bytes of a file need no type.
            .header(CONTENT_TYPE, "application/json")
            .body(body)
            .map_err(|error| self.failed(&error))?;
        let requested = self.client().request(request);
        tokio::select! {
            response = requested => response.map_err(|error| {
                // Other requests need not wait for the next status request.
                let error = self.failed(&client::root_cause(&error));
                self.set_status(Err(&error));
                error
            }),
            () = self.unlinked() => Err(self.disconnect(&"no link and no answer")),
        }
    }

    /// Returns the body of an answer, or the refusal in it.
    async fn accepted(&self, response: Response<Incoming>) -> Result<Incoming, StoreError> {
        let (status, body) = (response.status(), response.into_body());
        if status.is_success() {
            return Ok(body);
        }
        // The signature names the node, so each other one refuses it.
        if status == StatusCode::FORBIDDEN {
            if !std::mem::replace(&mut self.known().is_misdirected, true) {
                let (node, address) = (&self.name, &self.dial);
                tracing::warn!(node, address, "address for files leads to another node or cluster");
            }
            return Err(self.disconnect(&"its address leads to another node or cluster"));
        }
        let bytes = Limited::new(body, ANSWER_MAX).collect().await;
        let bytes = bytes.map_err(|error| self.failed(&error))?.to_bytes();
        Err(match status {
            StatusCode::CONFLICT => {
                serde_json::from_slice(&bytes).unwrap_or_else(|error| self.failed(&error))
            }
            status => self.failed(&format_args!("HTTP status {status}")),
        })
    }

    fn failed(&self, error: &dyn std::fmt::Display) -> StoreError {
        StoreError::Node(format!("node {}: {error}", self.name))
    }

    async fn get<T: DeserializeOwned>(
        &self,
        target: &str,
        within: Duration,
    ) -> Result<T, StoreError> {
        self.ask(Method::GET, target, Body::empty(), within).await
    }

    pub(crate) async fn summary(&self) -> Result<Summary, StoreError> {
        // After a start, the node reads the records of all its files first.
        self.get("/nodes/summary", LATE).await
    }

    pub(crate) async fn list(&self, directory: u16) -> Result<Vec<(FileId, Stored)>, StoreError> {
        self.get(&format!("/nodes/directories/{directory}"), LATE).await
    }

    pub(crate) async fn catalogue(&self, directory: u16) -> Result<Entries, StoreError> {
        self.get(&format!("/nodes/catalogue/{directory}"), LATE).await
    }

    pub(crate) async fn remember(&self, id: &FileId, stored: Stored) -> Result<(), StoreError> {
        let target = format!("/nodes/files/{id}/remember");
        self.ask(Method::POST, &target, json(&stored), SOON).await
    }

    /// Returns the progress of the verification, which `POST` begins.
    pub(crate) async fn verification(
        &self,
        method: Method,
    ) -> Result<NodeVerification, StoreError> {
        self.soon(async {
            let response = self.request(method, "/nodes/verification", Body::empty()).await?;
            let bytes = Limited::new(self.accepted(response).await?, ANSWER_MAX).collect().await;
            let bytes = bytes.map_err(|error| self.failed(&error))?.to_bytes();
            serde_json::from_slice(&bytes).map_err(|error| self.failed(&error))
        })
        .await
    }

    /// Reads bytes of an upload (`uploads/…`), a file (`files/…`) or the audit log (`audit`).
    pub(crate) async fn read(
        &self,
        what: &str,
        from: u64,
        length: usize,
    ) -> Result<Bytes, StoreError> {
        let target = format!("/nodes/{what}/bytes?from={from}&length={length}");
        self.soon(async {
            let body = self.send(Method::GET, &target, Body::empty()).await?;
            let bytes = Limited::new(body, length).collect().await;
            bytes.map(http_body_util::Collected::to_bytes).map_err(|error| self.failed(&error))
        })
        .await
    }

    /// Returns a part of a file as it arrives.
    pub(crate) async fn stream(
        self: &Arc<Self>,
        id: &FileId,
        Range { start, end }: Range<u64>,
    ) -> Result<Pieces, StoreError> {
        let target = format!("/nodes/files/{id}/bytes?from={start}&length={}", end - start);
        let body = self.soon(self.send(Method::GET, &target, Body::empty())).await?;
        let state = (Arc::clone(self), body.into_data_stream());
        Ok(Box::pin(stream::try_unfold(state, |(peer, mut body)| async move {
            let piece = peer.soon(body.try_next().map_err(|error| peer.failed(&error))).await?;
            Ok(piece.map(|piece| (piece, (peer, body))))
        })))
    }

    /// Waits for bytes from the node, which can fall silent in the middle of its answer.
    async fn soon<T>(
        &self,
        bytes: impl Future<Output = Result<T, StoreError>>,
    ) -> Result<T, StoreError> {
        tokio::select! {
            biased;
            read = tokio::time::timeout(SOON, bytes) => {
                read.map_err(|_| self.failed(&"no answer in time"))?
            }
            () = self.unlinked() => Err(self.disconnect(&"no link and no answer")),
        }
    }

    pub(crate) async fn begin(
        &self,
        name: &UploadName,
        plan: &Plan,
    ) -> Result<Progress, StoreError> {
        let target = format!("/nodes/uploads/{name}");
        self.ask(Method::PUT, &target, json(plan), SOON).await
    }

    pub(crate) async fn progress(&self, name: &UploadName) -> Result<Option<Progress>, StoreError> {
        self.get(&format!("/nodes/uploads/{name}"), SOON).await
    }

    /// Sends the bytes of an upload as they arrive. Returns the number of bytes on the disk of the
    /// node.
    pub(crate) async fn append(
        &self,
        name: &UploadName,
        offset: u64,
        bytes: Body,
    ) -> Result<u64, StoreError> {
        let target = format!("/nodes/uploads/{name}?offset={offset}");
        // The other end closes the connection if no byte arrives for a while.
        let body = self.send(Method::PATCH, &target, bytes).await?;
        let answer = Limited::new(body, ANSWER_MAX).collect().await;
        let bytes = answer.map_err(|error| self.failed(&error))?.to_bytes();
        serde_json::from_slice(&bytes).map_err(|error| self.failed(&error))
    }

    pub(crate) async fn hash(&self, name: &UploadName) -> Result<[u8; 32], StoreError> {
        self.get(&format!("/nodes/uploads/{name}/hash"), LATE).await
    }

    pub(crate) async fn finish(
        &self,
        name: &UploadName,
        how: &Finish,
    ) -> Result<Stored, StoreError> {
        let target = format!("/nodes/uploads/{name}/finish");
        self.ask(Method::POST, &target, json(how), LATE).await
    }

    pub(crate) async fn discard(&self, name: &UploadName) -> Result<(), StoreError> {
        let target = format!("/nodes/uploads/{name}");
        self.ask(Method::DELETE, &target, Body::empty(), SOON).await
    }

    /// Returns the description of a file. Fails at once while the node does not answer.
    pub(crate) async fn stored(&self, id: &str) -> Result<Option<Stored>, StoreError> {
        if self.status().is_none() {
            return Err(self.failed(&"no answer to status requests"));
        }
        self.get(&format!("/nodes/files/{id}"), SOON).await
    }

    pub(crate) async fn keep(&self, id: &str, until: Timestamp) -> Result<Stored, StoreError> {
        let target = format!("/nodes/files/{id}/keep?until={}", until.0);
        self.ask(Method::POST, &target, Body::empty(), SOON).await
    }

    /// Deletes a file. Fails at once while the node does not answer.
    pub(crate) async fn delete(&self, id: &FileId, upto: Timestamp) -> Result<(), StoreError> {
        if self.is_silent() {
            return Err(self.failed(&"no answer to status requests"));
        }
        let target = format!("/nodes/files/{id}?until={}", upto.0);
        self.ask(Method::DELETE, &target, Body::empty(), SOON).await
    }

    pub(crate) async fn block(&self, id: &str) -> Result<(), StoreError> {
        let target = format!("/nodes/files/{id}/block");
        self.ask(Method::POST, &target, Body::empty(), SOON).await
    }
}

fn json(value: &impl Serialize) -> Body {
    // Plain structs always have a JSON form.
    Body::from(serde_json::to_vec(value).unwrap_or_default())
}
