//! Guard: decides which requests to the admin API are allowed.
//!
//! A web page in the operator's browser can send requests to loopback and to a private network. Such
//! a request names the page in `Origin`. After DNS rebinding it has none, but then `Host` has the
//! name of the page's server.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::sync::Arc;

use axum::body::Body;
use axum::extract::State;
use axum::http::header::{HOST, ORIGIN};
use axum::http::uri::Authority;
use axum::http::{HeaderMap, HeaderName, Request};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};

use super::AdminTokens;
use crate::api::input::bearer;
use crate::api::{Code, Problem};
use crate::config::{Config, Node};

/// Rules for one admin listener.
pub(crate) struct Guard {
    tokens: AdminTokens,
    /// Whether the listener is reachable only from this machine.
    is_local: bool,
    /// Whether metrics and cluster status need the token, too.
    guards_status: bool,
    /// Host names of the nodes, from the configuration.
    hosts: BTreeSet<String>,
}

/// Subject of a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Subject {
    /// Metrics: numbers without names.
    Metrics,
    /// Nodes, shards, and the sockets of a user.
    Status,
    /// Accounts, to read or to change.
    Accounts,
}

impl Guard {
    /// Returns the rules for the admin listener of the node `own`.
    #[must_use]
    pub(crate) fn new(config: &Config, own: &Node) -> Self {
        let is_local = own.admin_listen.ip().is_loopback();
        Self {
            tokens: AdminTokens::of(config),
            is_local,
            // Earlier versions had no token, and their metrics were open.
            guards_status: !is_local && config.admin.token.is_some(),
            hosts: config.nodes.iter().flat_map(hosts).collect(),
        }
    }

    /// Checks a request by its headers.
    pub(super) fn check(&self, subject: Subject, headers: &HeaderMap) -> Result<(), Problem> {
        let host = text(headers, &HOST).and_then(|host| host.parse::<Authority>().ok());
        let is_known = host.as_ref().is_some_and(|host| self.knows(host.host()));
        if headers.contains_key(ORIGIN) {
            let origin = text(headers, &ORIGIN).and_then(|origin| origin.split_once("://"));
            let origin = origin.and_then(|(_, origin)| origin.parse::<Authority>().ok());
            if origin.is_none() || origin != host || !is_known {
                return Err(Problem::new(Code::Forbidden, "web pages must not call the admin API"));
            }
        }
        let needs_host = match subject {
            Subject::Metrics => false,
            Subject::Status => self.is_local,
            Subject::Accounts => true,
        };
        // Browsers always send `Host`.
        if needs_host && headers.contains_key(HOST) && !is_known {
            let detail = "unknown name in the header `Host`: use the IP address of the node, \
                          `localhost`, or a host name from `cluster_dial` or `url` in cluster.toml";
            return Err(Problem::new(Code::Forbidden, detail).of("Host"));
        }
        let needs_token = subject == Subject::Accounts || self.guards_status;
        if needs_token && !bearer(headers).is_ok_and(|token| self.tokens.accept(token)) {
            let detail = "this call needs the admin token: send `Authorization: Bearer` with the value \
                          of `admin.token`, or use `rookery` with `--config cluster.toml`";
            return Err(Problem::new(Code::Unauthenticated, detail));
        }
        Ok(())
    }

    /// Returns whether a host cannot be the name of a foreign web server.
    fn knows(&self, host: &str) -> bool {
        let host = host.to_ascii_lowercase();
        let ip = host.trim_start_matches('[').trim_end_matches(']');
        host == "localhost" || ip.parse::<IpAddr>().is_ok() || self.hosts.contains(&host)
    }
}

/// Returns the host names of a node.
fn hosts(node: &Node) -> impl Iterator<Item = String> {
    let url = node.url.split_once("://").map_or(&*node.url, |(_, rest)| rest);
    let url = url.split('/').next().unwrap_or_default();
    let names = [url, &node.cluster_dial].map(|authority| {
        let authority = authority.parse::<Authority>().ok();
        authority.map(|authority| authority.host().to_ascii_lowercase())
    });
    names.into_iter().flatten()
}

fn text<'h>(headers: &'h HeaderMap, name: &HeaderName) -> Option<&'h str> {
    headers.get(name)?.to_str().ok()
}

/// Middleware: refuses requests that the rules do not allow.
pub(super) async fn guard(
    State((guard, subject)): State<(Arc<Guard>, Subject)>,
    request: Request<Body>,
    next: Next,
) -> Response {
    match guard.check(subject, request.headers()) {
        Ok(()) => next.run(request).await,
        Err(problem) => problem.into_response(),
    }
}
