//! Tests of the whole crate that need no rights: stored levels, and one node.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

mod levels;
mod one_node;
