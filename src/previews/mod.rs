//! Link previews: fetches title, description and picture of a public web page.
//!
//! Owns      nothing: no cache, no cookies, no open connections.
//! Promises  each connection goes to an address that was just checked, also for redirects and
//!           pictures. Time and sizes are limited.
//! Never     connects to a private address, logs a link, or decodes a picture.
//! Fails by  returning no preview, or one without a picture.

mod metadata;
mod network;
mod response;
mod rules;
#[cfg(test)]
mod tests;

use std::io;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use actors::clock;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use http_body_util::Empty;
use hyper::Request;
use hyper::header::{ACCEPT, ACCEPT_ENCODING, HOST, USER_AGENT};
use hyper_util::rt::TokioIo;
use rustls::client::Resumption;
use serde::Serialize;
use tokio::net::TcpStream;
use tokio::time::{sleep, timeout_at};
use tokio_rustls::TlsConnector;
use utoipa::ToSchema;

use crate::http::client;
use metadata::Metadata;
use network::Network;
use response::{Body, PAGE, PICTURE, Reply, Wanted, read};
use rules::Link;

pub(crate) use network::Internet;

/// Time for a page and its picture together.
const WITHIN: Duration = Duration::from_secs(5);
/// Maximum number of redirects for a page, and for its picture.
const REDIRECTS_MAX: usize = 3;
/// Maximum number of addresses of a host that are tried.
const ADDRESSES_MAX: u32 = 12;
/// Delay between connection attempts to these addresses (RFC 8305).
const ATTEMPT_DELAY: Duration = Duration::from_millis(250);

/// Preview of a web page. All of it comes from that page: treat it as untrusted.
#[derive(Debug, PartialEq, Eq, Serialize, ToSchema)]
pub(crate) struct LinkPreview {
    /// Title as plain text, at most 150 characters.
    title: String,
    /// Description as plain text, at most 300 characters.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    description: Option<String>,
    /// Picture of at most 2 MiB in base64: JPEG, PNG, WebP or GIF.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    picture: Option<String>,
}

/// Reason why a link has no preview.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(crate) enum NoPreview {
    #[error("must be an https link of at most 2048 bytes with a host name, and no port or user")]
    Address,
    /// One reason for all failures, so that the answer tells nothing about private names.
    #[error("no public web page answers at this link; send the link without a preview")]
    Unreachable,
    #[error("this page has no readable title; send the link without a preview")]
    Untitled,
}

/// Client for public web pages.
pub(crate) struct Fetcher<N> {
    network: N,
    tls: TlsConnector,
}

impl Fetcher<Internet> {
    /// Fails if this machine has no CA certificates.
    pub(crate) fn new() -> io::Result<Self> {
        let mut tls = client::machine_settings()?;
        // The cache of sessions would keep the names of the sites.
        tls.resumption = Resumption::disabled();
        Ok(Self { network: Internet::default(), tls: Arc::new(tls).into() })
    }
}

impl<N: Network> Fetcher<N> {
    /// Fetches the preview of a link.
    pub(crate) async fn preview(&self, link: &str) -> Result<LinkPreview, NoPreview> {
        let link = Link::parse(link, None).ok_or(NoPreview::Address)?;
        let deadline = (clock::monotonic() + WITHIN).into();
        let page = timeout_at(deadline, self.follow(link, PAGE)).await;
        let (link, Body { content_type, bytes }) =
            page.ok().flatten().ok_or(NoPreview::Unreachable)?;
        let metadata =
            tokio::task::spawn_blocking(move || Metadata::of(&bytes, &content_type)).await;
        let Metadata { title, description, picture } =
            metadata.ok().flatten().ok_or(NoPreview::Untitled)?;
        let picture = async {
            let (_, Body { bytes, .. }) =
                self.follow(Link::parse(&picture?, Some(&link))?, PICTURE).await?;
            (bytes.len() <= PICTURE.bytes_max).then(|| STANDARD.encode(bytes))
        };
        let picture = timeout_at(deadline, picture).await.ok().flatten();
        Ok(LinkPreview { title, description, picture })
    }

    /// Follows redirects. Returns the last link and its body.
    async fn follow(&self, mut link: Link, wanted: Wanted) -> Option<(Link, Body)> {
        for _ in 0..=REDIRECTS_MAX {
            match self.get(&link, wanted).await? {
                Reply::Redirect(to) => link = Link::parse(&to, Some(&link))?,
                Reply::Body(body) => return Some((link, body)),
            }
        }
        None
    }

    async fn get(&self, link: &Link, wanted: Wanted) -> Option<Reply> {
        let request = Request::get(link.target())
            .header(HOST, link.host())
            .header(USER_AGENT, "rookery (link preview bot)")
            .header(ACCEPT, wanted.types)
            .header(ACCEPT_ENCODING, "identity")
            .body(Empty::<Bytes>::new())
            .ok()?;
        let name = link.host().to_owned().try_into().ok()?;
        let stream = self.tls.connect(name, self.connect(link.host()).await?).await.ok()?;
        let (mut sender, connection) =
            hyper::client::conn::http1::handshake(TokioIo::new(stream)).await.ok()?;
        let mut reply =
            pin!(async { read(sender.send_request(request).await.ok()?, wanted).await });
        // The connection has no task of its own, so a timeout closes it.
        tokio::select! {
            reply = &mut reply => return reply,
            _closed = connection => {}
        }
        reply.await
    }

    /// Resolves a name once, checks its addresses, and connects to one of them.
    async fn connect(&self, host: &str) -> Option<TcpStream> {
        let mut addresses = self.network.resolve(host).await?;
        addresses.truncate(ADDRESSES_MAX as usize);
        if !rules::permits(&addresses, |ip| self.network.is_own(ip)) {
            return None;
        }
        let mut attempts = FuturesUnordered::new();
        for (turn, ip) in (0..ADDRESSES_MAX).zip(addresses) {
            attempts.push(async move {
                sleep(ATTEMPT_DELAY * turn).await;
                self.network.connect(ip).await
            });
        }
        loop {
            if let Some(stream) = attempts.next().await? {
                return Some(stream);
            }
        }
    }
}
