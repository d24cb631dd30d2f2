//! Network tests: nodes in separate processes, one test at a time.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

mod links;
