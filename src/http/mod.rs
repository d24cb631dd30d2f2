//! HTTP transport: the server behind each listener of a node, and the clients for other servers.
//!
//! Owns      the accepted connections, until they end or become WebSockets.
//! Promises  limits for the number of connections, and for the size and duration of a request head.
//!           Only trusted proxies can name the address of a client.
//! Never     defines routes: `rest`, `admin` and `media` bring their own.
//! Fails by  closing the connection.

mod any_certificate;
pub mod client;
mod connection_limit;
mod file_threads;
mod handshake;
mod http2;
mod idle_timeout;
mod proxies;
mod proxy_protocol;
mod server;
pub mod tls;

pub use connection_limit::ConnectionLimit;
pub use file_threads::{FileService, FileServiceSlot};
pub(crate) use handshake::server_config;
pub use handshake::{CertificateSource, Hello};
pub(crate) use http2::CONNECTION_DOWNLOADS_MAX;
pub use proxies::TrustedProxies;
pub(crate) use proxies::{is_exempt, limited_address, remote_address};
pub use server::{ListenerStage, RelayInbox, ServerSettings, Stream, bind, serve};
pub(crate) use server::{Peer, bind_for_clients, bind_for_files};
