//! Tests of the whole crate that need no rights: stored levels, links, and one node.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

mod levels;
mod links;
mod one_node;
