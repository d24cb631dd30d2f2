//! Released Rust API: each public path and signature of each release still exists.
//!
//! The test reads the source of the releases from git, and compiles nothing. So it compares
//! signatures by their text, and sees neither auto traits nor the methods that macros define.

#![allow(clippy::unwrap_used, reason = "a test reports an error by a panic")]

mod api;
mod source;
mod tokens;

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use api::{Api, PRIVATE};
use source::{EXHAUSTIVE, REQUIRES};

/// Releases whose client libraries are compared, but not `actors` and the node. Version 0.3.0 has
/// reshaped these two crates.
const CLIENTS_ONLY: &[&str] = &["0.1.0", "0.2.0"];

/// Accepted differences from a release, by the start of their line. Add none that breaks a program.
const ACCEPTED: &[(&str, &str)] = &[
    // Only the text differs: callers compile.
    ("0.3.0", "actors::mailbox::rules::Mailbox has lost: fn change_settings "),
    ("0.3.0", "actors::mailbox::rules::Mailbox has lost: fn subscribe "),
    ("0.3.0", "actors::packet::Question has lost: impl "),
    ("0.3.0", "actors::shard::leader::ShardLeader has lost: fn happened "),
    ("0.3.0", "rookery::admin::router has lost: fn "),
    ("0.3.0", "rookery::media::information_routes has lost: fn "),
    // A later release has another signature under the same name, and programs depend on that one.
    ("0.1.0", "rookery::client::News has lost: variant Updated "),
    ("0.1.0", "rookery::client::said::News has lost: variant Updated "),
    ("0.1.0", "rookery::client::said::Request has lost: variant Auth "),
    ("0.3.0", "actors::group::Group has lost: fn set_block_list "),
    ("0.3.0", "rookery::acme::Acme has lost: fn open "),
    ("0.3.0", "rookery::auth::SignOn has lost: async fn confirm "),
    ("0.3.0", "rookery::media::MediaEnv has lost: field rest "),
];

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../..")
}

/// Returns the API of a commit. `None` in a clone without it.
fn released(commit: &str) -> Option<Api> {
    let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join("released_api").join(commit);
    fs::create_dir_all(&folder).unwrap();
    let mut unpack = Command::new("sh");
    unpack.args(["-c", r#"git archive "$0" '*src/*.rs' | tar -x -C "$1""#, commit]).arg(&folder);
    unpack.current_dir(root()).status().unwrap().success().then(|| Api::read(&folder))
}

/// Returns the changes that can break a program for the `old` API.
fn breaks(old: &Api, new: &Api) -> Vec<String> {
    // Both trees call an item by the same one of its released paths.
    let old_names: BTreeMap<_, _> =
        old.paths.iter().rev().map(|(path, item)| (item, &**path)).collect();
    let new_names = old_names.values().filter_map(|path| Some((new.paths.get(*path)?, *path)));
    let (before, now) = (old.signatures(&old_names), new.signatures(&new_names.collect()));
    let (mut found, none) = (Vec::new(), BTreeSet::new());
    for (path, item) in &old.paths {
        let Some(successor) = new.paths.get(path) else {
            found.push(format!("{path} is gone"));
            continue;
        };
        let (before, now) =
            (before.get(item).unwrap_or(&none), now.get(successor).unwrap_or(&none));
        let is_private_trait = |text: &str| text.starts_with("impl ") && text.contains(PRIVATE);
        let lost =
            before.difference(now).filter(|it| !it.starts_with(REQUIRES) && !is_private_trait(it));
        found.extend(lost.map(|text| format!("{path} has lost: {text}")));
        let may_grow = |text: &str| item.starts_with("actors::") && text.contains(" variant ");
        let added = now.difference(before).filter(|it| it.starts_with(REQUIRES) && !may_grow(it));
        found.extend(
            added.filter(|_| before.contains(EXHAUSTIVE)).map(|text| format!("{path} {text}")),
        );
    }
    found
}

#[test]
fn each_released_path_and_signature_still_exists() {
    let changelog = fs::read_to_string(root().join("CHANGELOG.md")).unwrap();
    let headings = changelog.lines().filter_map(|line| line.strip_prefix("## "));
    let releases: Vec<_> =
        headings.filter_map(|it| it.strip_suffix(')')?.split_once(" (commit ")).collect();
    let (today, newest, mut complaints) = (Api::read(&root()), releases[0].0, Vec::new());
    for (version, commit) in releases {
        let Some(mut release) = released(commit) else {
            return testbase::skip(&format!("this clone lacks the commit {commit}"));
        };
        let is_client =
            |path: &str| path.starts_with("rookery_") || path.starts_with("rookery::client::");
        release.paths.retain(|path, _| is_client(path) || !CLIENTS_ONLY.contains(&version));
        assert!(release.paths.len() > 50, "found too few paths in {version}");
        let found = breaks(&release, &today).into_iter();
        let found = found.filter(|line| !is_accepted(line, version, version == newest));
        complaints.extend(found.map(|line| format!("{version}: {line}")));
    }
    assert!(complaints.is_empty(), "released programs would break:\n{}", complaints.join("\n"));
}

fn is_accepted(line: &str, version: &str, is_newest: bool) -> bool {
    // A field or variant that a later release has added must stay.
    let has_grown = line.contains(" requires field ") || line.contains(" requires variant ");
    has_grown && !is_newest
        || ACCEPTED.iter().any(|(of, start)| *of == version && line.starts_with(start))
}

#[test]
fn losses_are_found_and_moves_are_not() {
    let api = |name: &str, text: &str| {
        let root = Path::new(env!("CARGO_TARGET_TMPDIR")).join("released_api").join(name);
        fs::create_dir_all(root.join("src")).unwrap();
        fs::write(root.join("src/lib.rs"), text).unwrap();
        Api::read(&root)
    };
    let old = "pub struct A { pub x: u8 } pub enum B { X } pub trait C {} pub fn d() {}
        pub struct E; impl E { pub fn f(&self, a: A) {} pub fn g(&self, n: u8) {} }";
    let new = "pub struct A { pub x: u8, pub y: u8 } pub enum B { X, Y } pub(crate) fn d() {}
        pub trait C { fn h(); fn i() {} } pub use m::F as E;
        mod m { pub struct F; impl F { pub fn f(&self, b: crate::A) {} pub fn g(&self, n: u16) {} } }";
    let expected = [
        "rookery::A requires field y",
        "rookery::B requires variant Y",
        "rookery::C requires fn h ()",
        "rookery::E has lost: fn g (& rookery::E , u8)",
        "rookery::d is gone",
    ];
    assert_eq!(breaks(&api("old", old), &api("new", new)), expected);
}
