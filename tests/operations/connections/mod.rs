//! Connections: certificates, and the relay for calls.
mod relay;
mod tls;
