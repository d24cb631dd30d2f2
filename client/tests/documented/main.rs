//! Documented names: the Rust programs and names that the last release has shown its users.
//!
//! The compiler is the test. An edit to this folder needs an upgrade step in the changelog.
//! `.ci/run` checks the parts with encryption in its run of clippy, which enables the feature.

#![allow(dead_code, unused_imports, reason = "nothing runs this code")]
#![allow(clippy::all, clippy::print_stdout, reason = "the programs stay as they were published")]

#[cfg(feature = "encryption")]
mod encrypted_note;
mod files;
mod hello;
mod key_store;
mod names;
