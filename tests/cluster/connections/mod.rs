//! Connections: the protocol of the socket, and the limits that protect a node from its clients.

mod api_documents;
mod handshake;
mod keepalive;
mod msgpack;
mod rate_limits;
mod readme;
