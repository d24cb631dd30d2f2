//! Admin client: finds a running node and the admin token for the commands of operators.

pub(crate) mod cluster_view;
pub(crate) mod http;
pub(crate) mod node_change;
pub(crate) mod readiness;
pub(crate) mod user_name;

use std::path::{Path, PathBuf};
use std::time::Duration;

use bytes::Bytes;
use clap::Args;
use hyper::{Method, StatusCode};
use rookery::admin::{AdminTokens, ClusterView};
use serde::de::DeserializeOwned;
use serde_json::Value;

use super::Failure;
use super::admin::http::NodeRequest;
use super::installation::config_file::{self, OF_DEV};

/// Environment variable with the admin token, for machines without the configuration file.
const TOKEN: &str = "ROOKERY_ADMIN_TOKEN";
/// Time in which a running node answers a health check.
const ALIVE_WITHIN: Duration = Duration::from_secs(3);
/// Time for a call. Nodes answer within `limits.http_timeout_s`, which is at most 60 s, for each of
/// their questions to a shard.
pub(crate) const ANSWER_WITHIN: Duration = Duration::from_secs(90);

/// Options of all commands that need the admin token.
#[derive(Args, Debug, Clone, Default)]
pub(crate) struct AdminOptions {
    /// Configuration file of the cluster, with the addresses of the nodes and the admin token
    /// [default: ROOKERY_CONFIG, or the file of `rookery dev` or `rookery setup`].
    #[arg(long, global = true)]
    config: Option<PathBuf>,
    /// URL of a node's `admin_listen` address [default: all nodes of the configuration file].
    #[arg(long, global = true)]
    url: Vec<String>,
}

impl AdminOptions {
    /// Returns the options for the nodes of a configuration file.
    pub(crate) fn of_file(config: &Path) -> Self {
        Self { config: Some(config.to_owned()), url: Vec::new() }
    }

    /// Returns the options for one node of a configuration file.
    pub(crate) fn of_node(config: &Path, url: String) -> Self {
        Self { url: vec![url], ..Self::of_file(config) }
    }

    /// Returns the given configuration file, or the default one. The token of a real server is never
    /// sent to a given URL unasked.
    pub(crate) fn config(&self) -> Option<PathBuf> {
        let fits = |file: &PathBuf| self.url.is_empty() || file == Path::new(OF_DEV);
        self.config.clone().or_else(|| config_file::find().filter(fits))
    }
}

/// Addresses of the nodes, and the admin token.
pub(crate) struct Access {
    pub(crate) urls: Vec<String>,
    pub(crate) token: Option<String>,
}

impl Access {
    /// Takes the given URLs, or those of the configuration. The environment variable for the token
    /// has precedence.
    pub(crate) fn of(config: Option<&Path>, urls: &[String]) -> Result<Self, Failure> {
        let mut access = Self { urls: urls.to_vec(), token: None };
        access.token = std::env::var(TOKEN).ok().filter(|token| !token.is_empty());
        let Some(config) = config else { return Ok(access) };
        let config = config_file::load(config)?;
        if access.urls.is_empty() {
            access.urls = config.nodes.iter().map(rookery::config::Node::admin_url).collect();
            // Nodes on different machines often have the same loopback address.
            access.urls.dedup();
        }
        let token = || AdminTokens::of(&config).newest().to_owned();
        access.token.get_or_insert_with(token);
        Ok(access)
    }
}

/// Connection to the admin API of one node.
#[derive(Clone)]
pub(crate) struct AdminClient {
    url: String,
    /// URLs of all nodes.
    urls: Vec<String>,
    token: String,
    pool: http::Pool,
}

impl AdminClient {
    /// Finds the first node that is ready, or else the first one that runs.
    pub(crate) async fn connect(options: &AdminOptions) -> Result<Self, Failure> {
        let access = Access::of(options.config().as_deref(), &options.url)?;
        if access.urls.is_empty() {
            return Err(Failure::configuration(format!(
                "no cluster given: {OF_DEV} does not exist; add --config cluster.toml, or set --url \
                 and the environment variable {TOKEN}"
            )));
        }
        let Some(token) = access.token else {
            return Err(Failure::configuration(format!(
                "the admin token is missing; add --config cluster.toml, or set the environment variable \
                 {TOKEN}"
            )));
        };
        let pool = http::Pool::new();
        // A node that starts, drains or waits to be added is the second choice.
        for url in &access.urls {
            let is_ready = |(status, _): (StatusCode, _)| status.is_success();
            if access.urls.len() > 1
                && http::get(url, "/readyz", ALIVE_WITHIN).await.is_ok_and(is_ready)
            {
                return Ok(Self { url: url.clone(), urls: access.urls.clone(), token, pool });
            }
        }
        let mut tried = Vec::new();
        for url in access.urls.clone() {
            match http::get(&url, "/healthz", ALIVE_WITHIN).await {
                Ok(_) => return Ok(Self { url, urls: access.urls, token, pool }),
                Err(why) => tried.push(format!("\n  {url}: {why}")),
            }
        }
        Err(Failure::new(format!(
            "no node answers; start the cluster, or set --url to the `admin_listen` address of a running \
             node{}",
            tried.concat()
        )))
    }

    /// Returns the URL of the node's admin API.
    pub(crate) fn url(&self) -> &str {
        &self.url
    }

    /// Returns a client for the admin API at another URL.
    pub(crate) fn at(self, url: String) -> Self {
        Self { url, ..self }
    }

    /// Returns a client for each given or configured URL.
    pub(crate) fn all(&self) -> Vec<Self> {
        self.urls.iter().map(|url| self.clone().at(url.clone())).collect()
    }

    /// Returns a client for the node with this name.
    pub(crate) async fn of_node(self, name: &str) -> Result<Self, Failure> {
        let view = self.cluster().await?;
        if view.node == name {
            return Ok(self);
        }
        let Some(node) = view.nodes.iter().find(|node| node.name == name) else {
            let names: Vec<&str> = view.nodes.iter().map(|node| node.name.as_str()).collect();
            let text = format!("no node `{name}`; the nodes are {}", names.join(", "));
            return Err(Failure::configuration(text));
        };
        let other = self.at(node.admin_url.clone());
        // Nodes on different machines often have the same loopback address.
        match other.cluster().await {
            Ok(view) if view.node == name => Ok(other),
            _ => Err(Failure::new(format!(
                "node {name} cannot be reached at {}; run the command on its machine, or set --url",
                other.url
            ))),
        }
    }

    /// Returns the state of the cluster as known to the node.
    pub(crate) async fn cluster(&self) -> Result<ClusterView, Failure> {
        parse(self.call(Method::GET, "/admin/cluster", None).await?)
    }

    /// Sends a request. Returns its JSON answer, or `null` if the answer is empty.
    pub(crate) async fn call(
        &self,
        method: Method,
        path: &str,
        body: Option<Value>,
    ) -> Result<Value, Failure> {
        let (status, body) = self.send(method, path, body, ANSWER_WITHIN).await?;
        if !status.is_success() {
            return Err(self.refusal(status, &body));
        }
        Ok(serde_json::from_slice(&body).unwrap_or(Value::Null))
    }

    /// Sends a request. Returns status and body of any answer.
    pub(crate) async fn send(
        &self,
        method: Method,
        path: &str,
        body: Option<Value>,
        within: Duration,
    ) -> Result<(StatusCode, Bytes), Failure> {
        let call = NodeRequest { method, path, token: Some(&self.token), body };
        let answer = http::send_by(&self.pool, &self.url, call, within).await;
        answer.map_err(|why| Failure::new(format!("{}: {why}", self.url)))
    }

    /// Sends bytes by `PUT`. Returns status and body of any answer.
    pub(crate) async fn upload(
        &self,
        path: &str,
        bytes: Bytes,
    ) -> Result<(StatusCode, Bytes), Failure> {
        let call = NodeRequest { method: Method::PUT, path, token: Some(&self.token), body: None };
        let exchange = async {
            let body = Some(("application/octet-stream", bytes));
            let response = http::open_with(&self.pool, &self.url, call, body).await?;
            Ok((response.status(), http::whole(response.into_body()).await?))
        };
        let answer = http::in_time(ANSWER_WITHIN, exchange).await;
        answer.map_err(|why| Failure::new(format!("{}: {why}; repeat the command", self.url)))
    }

    /// Passes an answer of any length to `write`, piece by piece.
    pub(crate) async fn download(
        &self,
        path: &str,
        mut write: impl FnMut(&[u8]) -> Result<(), Failure>,
    ) -> Result<(), Failure> {
        let failed = |why| Failure::new(format!("{}: {why}; repeat the command", self.url));
        let call = NodeRequest { method: Method::GET, path, token: Some(&self.token), body: None };
        let response = http::in_time(ANSWER_WITHIN, http::open(&self.pool, &self.url, call)).await;
        let (head, mut body) = response.map_err(failed)?.into_parts();
        if !head.status.is_success() {
            let problem = http::in_time(ANSWER_WITHIN, http::whole(body)).await.map_err(failed)?;
            return Err(self.refusal(head.status, &problem));
        }
        while let Some(piece) =
            http::in_time(ANSWER_WITHIN, http::piece(&mut body)).await.map_err(failed)?
        {
            write(&piece)?;
        }
        Ok(())
    }

    /// Returns the failure for an answer with an error status.
    pub(crate) fn refusal(&self, status: StatusCode, body: &[u8]) -> Failure {
        let problem: Value = serde_json::from_slice(body).unwrap_or_default();
        let code = match status {
            StatusCode::NOT_FOUND | StatusCode::CONFLICT | StatusCode::GONE => 4,
            StatusCode::BAD_REQUEST | StatusCode::UNAUTHORIZED => 2,
            _ => 1,
        };
        // A refusal of an unknown user names the field.
        if status == StatusCode::NOT_FOUND && problem["field"].is_null() {
            return Failure::configuration(format!(
                "{} does not know this call; use the `admin_listen` address of a node with this version",
                self.url
            ));
        }
        if status == StatusCode::UNAUTHORIZED {
            let message = format!(
                "{} refuses the admin token; use the configuration file of the running nodes, or correct \
                 the environment variable {TOKEN}",
                self.url
            );
            return Failure::with_code(code, message);
        }
        let message = match problem["detail"].as_str() {
            Some(detail) => detail.to_owned(),
            None => format!(
                "{}: HTTP status {status}; use the `admin_listen` address of a node with this version",
                self.url
            ),
        };
        Failure::with_code(code, message)
    }
}

/// Converts the answer of a node.
pub(crate) fn parse<T: DeserializeOwned>(answer: Value) -> Result<T, Failure> {
    serde_json::from_value(answer).map_err(other_version)
}

/// Returns the failure for an answer that this program does not understand.
pub(crate) fn other_version(why: impl std::fmt::Display) -> Failure {
    Failure::new(format!("the node has another version than this program: {why}"))
}

/// Returns the failure for a node that lacks a call.
pub(crate) fn earlier_version() -> Failure {
    Failure::new(
        "the node runs an earlier version\n  to do: install this program for the node, restart it, and \
         repeat the command: see docs/operate/upgrade.md",
    )
}
