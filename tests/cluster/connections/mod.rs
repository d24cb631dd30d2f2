//! Connections: the protocol of the socket, and the limits that protect a node from its clients.

mod api_documents;
mod connection_storm;
mod handshake;
mod keepalive;
mod msgpack;
mod overload;
mod rate_limits;
mod relay;
mod slow_clients;
mod tls;
