//! Site: one address of a server, which gets the requests that a browser sends to its name.

use std::fmt;
use std::net::{IpAddr, SocketAddr};
use std::str::FromStr;
use std::time::Duration;

use bytes::Bytes;
use http_body_util::Full;
use hyper::body::Incoming;
use hyper::header::{HOST, USER_AGENT};
use hyper::http::request::Builder;
use hyper::{Method, Request, Response};
use url::{Host, Url};

use crate::cli::Failure;
use crate::cli::admin::http::{self, Pool, RequestError};

/// Time for the answer to a small request.
pub(super) const ANSWER_WITHIN: Duration = Duration::from_secs(15);

/// Scheme, host and port of a server.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Origin {
    scheme: String,
    pub(super) host: Host,
    pub(super) port: u16,
}

impl Origin {
    /// Returns the host. An IPv6 address has no brackets.
    pub(super) fn name(&self) -> String {
        self.host.to_string().trim_matches(['[', ']']).to_owned()
    }

    /// Returns whether a URL has this origin.
    pub(super) fn is(&self, url: &str) -> bool {
        url.parse().is_ok_and(|other: Self| other == *self)
    }

    fn authority(&self) -> String {
        match (self.scheme.as_str(), self.port) {
            ("https", 443) | ("http", 80) => self.host.to_string(),
            (_, port) => format!("{}:{port}", self.host),
        }
    }
}

impl FromStr for Origin {
    type Err = &'static str;

    /// Reads a name or a pasted link.
    fn from_str(text: &str) -> Result<Self, Self::Err> {
        const WRONG: &str =
            "must be a name such as chat.example.org, or a URL with https:// or http://";
        let scheme = if text.contains("://") { "" } else { "https://" };
        let url = Url::parse(&format!("{scheme}{}", text.trim())).or(Err(WRONG))?;
        let host =
            url.host_str().filter(|_| matches!(url.scheme(), "http" | "https")).ok_or(WRONG)?;
        Ok(Self {
            scheme: url.scheme().to_owned(),
            host: Host::parse(host.trim_end_matches('.')).or(Err(WRONG))?,
            port: url.port_or_known_default().ok_or(WRONG)?,
        })
    }
}

impl fmt::Display for Origin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}://{}", self.scheme, self.authority())
    }
}

/// Origin at one of its addresses.
pub(super) struct Site {
    pub(super) origin: Origin,
    pub(super) address: IpAddr,
    pool: Pool,
}

impl Site {
    pub(super) fn new(origin: &Origin, address: IpAddr) -> Result<Self, Failure> {
        let pool =
            if origin.scheme == "https" { Pool::for_name(&origin.name())? } else { Pool::new() };
        Ok(Self { origin: origin.clone(), address, pool })
    }

    pub(super) fn request(&self, method: Method, path: &str) -> Builder {
        let address = SocketAddr::new(self.address, self.origin.port);
        let request = Request::builder()
            .method(method)
            .uri(format!("{}://{address}{path}", self.origin.scheme));
        request.header(HOST, self.origin.authority()).header(USER_AGENT, "rookery-probe")
    }

    /// Sends a request, and returns the head of the answer. Has no time limit.
    pub(super) async fn open(
        &self,
        request: Builder,
        body: Bytes,
    ) -> Result<Response<Incoming>, RequestError> {
        let wrong = |_| RequestError::BadAddress(self.origin.to_string());
        self.pool.send(request.body(Full::new(body)).map_err(wrong)?).await
    }

    /// Sends a request, and reads the whole answer.
    pub(super) async fn exchange(
        &self,
        request: Builder,
        body: Bytes,
        within: Duration,
    ) -> Result<Response<Bytes>, RequestError> {
        let exchange = async {
            let (head, body) = self.open(request, body).await?.into_parts();
            Ok(Response::from_parts(head, http::whole(body).await?))
        };
        http::in_time(within, exchange).await
    }

    pub(super) async fn get(&self, path: &str) -> Result<Response<Bytes>, RequestError> {
        self.exchange(self.request(Method::GET, path), Bytes::new(), ANSWER_WITHIN).await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pasted_link_has_the_origin_of_its_name() {
        let origin: Origin = "chat.test".parse().unwrap();
        for text in [" HTTPS://Chat.Test/chat/#invite/1", "chat.test.", "chat.test:443"] {
            assert!(origin.is(text), "{text}");
        }
        assert!(!origin.is("http://chat.test") && !origin.is("chat.test:8443"));
        assert!(["", "ftp://chat.test", "a b"].iter().all(|text| text.parse::<Origin>().is_err()));
    }
}
