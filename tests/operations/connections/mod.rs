//! Connections: certificates, the relay for calls, and push services.
mod push;
mod relay;
mod silent_node;
mod tls;
mod web_push;
