//! Attempts: choice of the node for the next request of a transfer, waits between failures.

use std::time::{Duration, Instant};

use hyper::Method;
use serde::Deserialize;

use super::http_requests::Interruption;
use super::{Media, MediaError};
use crate::clock::monotonic;
use crate::reconnect::Backoff;
use crate::{Client, http};

/// Maximum number of refused tokens in a row. A connected client gets a new one in the meantime.
const TOKENS_MAX: u32 = 5;

/// Source of addresses and tokens.
#[derive(Debug, Clone)]
pub(super) enum Login {
    Client(Client),
    Token { urls: Vec<String>, token: String },
}

/// Media service of a node.
#[derive(Debug)]
pub(super) struct Node {
    /// Address, such as `http://127.0.0.1:8380`.
    pub(super) url: String,
    /// Address of the same node for chat clients.
    chat_url: String,
    pub(super) token: String,
    /// Maximum length of a stored file in bytes.
    pub(super) size_max: u64,
}

/// Attempts of one transfer.
#[derive(Debug)]
pub(super) struct Attempts {
    login: Login,
    patience: Duration,
    backoff: Backoff,
    /// Number of failures. Each moves the next attempt to another node.
    failures: usize,
    /// Number of nodes in a row that have no media service.
    without_media: usize,
    refused_tokens: u32,
    progress_at: Instant,
}

impl Media {
    pub(super) fn attempts(&self) -> Attempts {
        Attempts {
            login: self.login.clone(),
            patience: self.patience,
            backoff: Backoff::default(),
            failures: 0,
            without_media: 0,
            refused_tokens: 0,
            progress_at: monotonic(),
        }
    }
}

impl Attempts {
    /// Returns the next node whose media service answers.
    pub(super) async fn node(&mut self) -> Result<Node, MediaError> {
        loop {
            match self.find().await {
                Ok(node) => return Ok(node),
                Err(interrupted) => self.failed(interrupted).await?,
            }
        }
    }

    async fn find(&mut self) -> Result<Node, Interruption> {
        #[derive(Deserialize)]
        struct Service {
            url: String,
            size_max: u64,
        }
        let (urls, token) = match &self.login {
            Login::Token { urls, token } => (urls.clone(), token.clone()),
            Login::Client(client) => client.access().await.map_err(Interruption::Refused)?,
        };
        let Some(url) = urls.get(self.failures % urls.len().max(1)) else {
            return Err(Interruption::Broken("no address of a node".to_owned()));
        };
        let call = http::call(url, Method::GET, "/v1/media", Some(&token), None);
        let chat_url = url.clone();
        match self.unless_silent(url, call).await {
            Ok(Service { url, size_max }) => {
                self.without_media = 0;
                Ok(Node { url, chat_url, token, size_max })
            }
            Err(Interruption::Refused(fault)) if fault.code == "not_found" => {
                self.without_media += 1;
                let why = format!("{url} has no media service");
                let all = self.without_media >= urls.len();
                Err(if all {
                    Interruption::Refused(crate::Fault::here("not_found", &why, false))
                } else {
                    Interruption::Broken(why)
                })
            }
            Err(interrupted) => Err(interrupted),
        }
    }

    /// Runs requests to a node. They end early if the client leaves the node for its silence.
    pub(super) async fn at<T>(
        &self,
        node: &Node,
        requests: impl Future<Output = Result<T, impl Into<Interruption>>>,
    ) -> Result<T, Interruption> {
        self.unless_silent(&node.chat_url, requests).await
    }

    async fn unless_silent<T>(
        &self,
        url: &str,
        requests: impl Future<Output = Result<T, impl Into<Interruption>>>,
    ) -> Result<T, Interruption> {
        match &self.login {
            Login::Client(client) => client.unless_silent(url, requests).await?.map_err(Into::into),
            Login::Token { .. } => requests.await.map_err(Into::into),
        }
    }

    /// Restarts the waits, because bytes have arrived.
    pub(super) fn progressed(&mut self) {
        self.backoff.reset();
        self.refused_tokens = 0;
        self.progress_at = monotonic();
    }

    /// Waits before the next attempt. Fails if there is no hope.
    pub(super) async fn failed(&mut self, interrupted: Interruption) -> Result<(), MediaError> {
        self.failures += 1;
        let mut required = Duration::ZERO;
        let error = match interrupted {
            Interruption::Broken(why) => MediaError::Unreachable(why),
            Interruption::Refused(fault) => {
                let renews = matches!(self.login, Login::Client(_));
                let expired = fault.code == "unauthenticated" && renews;
                self.refused_tokens += u32::from(expired);
                required = Duration::from_millis(fault.retry_after_ms.unwrap_or(0));
                let hopeless = !fault.retry && !expired || self.refused_tokens > TOKENS_MAX;
                let error = MediaError::Refused(fault);
                if hopeless {
                    return Err(error);
                }
                error
            }
        };
        let wait = self.backoff.next(rand::Rng::random(&mut rand::rng())).max(required);
        if self.progress_at.elapsed() + wait > self.patience {
            return Err(error);
        }
        tracing::debug!(%error, ?wait, "transfer interrupted");
        tokio::time::sleep(wait).await;
        Ok(())
    }
}
