//! Manual: checks the Markdown files against each other and the repository.
//!
//! Each check has a test with planted mistakes, which shows that it can fail.

#![allow(clippy::unwrap_used, reason = "a test reports an error by a panic")]

mod links;
mod markdown;
mod old_versions;
mod promises;
mod repository;

#[track_caller]
fn check(complaints: impl IntoIterator<Item = String>, remedy: &str) {
    let complaints: Vec<String> = complaints.into_iter().collect();
    assert!(complaints.is_empty(), "{remedy}:\n  {}", complaints.join("\n  "));
}
