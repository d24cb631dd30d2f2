//! Connections: certificates, and the relay for calls.
mod relay;
mod silent_node;
mod tls;
