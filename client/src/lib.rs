//! Client library for rookery chat servers.
#![doc = include_str!("../README.md")]
//!
//! # Crates
//!
//! This crate joins `rookery-client-core` and `rookery-client-encryption`. Nodes contain it without
//! the feature `encryption`. Programs of this workspace that encrypt name the second crate instead of
//! the feature, so cargo compiles one node for users and for tests.

pub use rookery_client_core::*;
#[cfg(feature = "encryption")]
pub use rookery_client_encryption as encryption;
