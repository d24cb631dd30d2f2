//! Released Rust API: each public path and signature of each release still exists.
//! Each new public type can grow.
//!
//! The test reads the source of the releases from git, and compiles nothing. So it compares
//! signatures by their text, and sees neither auto traits nor the methods that macros define.

#![allow(clippy::unwrap_used, reason = "a test reports an error by a panic")]

mod api;
mod closed_types;
mod source;
mod tokens;

use std::collections::BTreeSet;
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

/// Returns the version and the commit of each release, the newest first.
fn releases() -> Vec<(String, String)> {
    let changelog = fs::read_to_string(root().join("CHANGELOG.md")).unwrap();
    let headings = changelog.lines().filter_map(|line| line.strip_prefix("## "));
    let releases = headings.filter_map(|it| it.strip_suffix(')')?.split_once(" (commit "));
    releases.map(|(version, commit)| (version.to_owned(), commit.to_owned())).collect()
}

/// Returns a folder for sources. Tests run at the same time, so each one needs its own `name`.
fn scratch(name: &str) -> PathBuf {
    Path::new(env!("CARGO_TARGET_TMPDIR")).join("released_api").join(name)
}

/// Unpacks a commit into a folder, and returns its API. `None` in a clone without the commit.
fn released(commit: &str, folder: &Path) -> Option<Api> {
    fs::create_dir_all(folder).unwrap();
    let mut unpack = Command::new("sh");
    unpack.args(["-c", r#"git archive "$0" '*src/*.rs' | tar -x -C "$1""#, commit]).arg(folder);
    unpack.current_dir(root()).status().unwrap().success().then(|| Api::read(folder))
}

/// Returns the API of a tree whose only source is the `lib.rs` in the folder of a crate.
fn planted(name: &str, folder: &str, text: &str) -> Api {
    let root = scratch(name);
    fs::create_dir_all(root.join(folder)).unwrap();
    fs::write(root.join(folder).join("lib.rs"), text).unwrap();
    Api::read(&root)
}

/// Returns the changes that can break a program for the `old` API.
fn breaks(old: &Api, new: &Api) -> Vec<String> {
    // Both trees call an item by the same one of its released paths.
    let old_names = old.names();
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
    let releases = releases();
    let (today, newest, mut complaints) = (Api::read(&root()), &releases[0].0, Vec::new());
    for (version, commit) in &releases {
        let Some(mut release) = released(commit, &scratch(commit)) else {
            return testbase::skip(&format!("this clone lacks the commit {commit}"));
        };
        let is_client =
            |path: &str| path.starts_with("rookery_") || path.starts_with("rookery::client::");
        release
            .paths
            .retain(|path, _| is_client(path) || !CLIENTS_ONLY.contains(&version.as_str()));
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
    assert_eq!(breaks(&planted("old", "src", old), &planted("new", "src", new)), expected);
}

#[test]
fn an_open_variant_may_gain_fields_and_must_keep_its_own() {
    let old = "pub enum A { #[non_exhaustive] X { a: u8, b: u8 }, Y { a: u8 } }";
    let new = "pub enum A { #[non_exhaustive] X { a: u8, c: u8 }, #[non_exhaustive] Y { a: u8 } }";
    let expected = [
        "rookery::A has lost: non_exhaustive variant X field b : u8",
        "rookery::A has lost: variant Y {a : u8}",
    ];
    let (old, new) = (planted("old-variants", "src", old), planted("new-variants", "src", new));
    assert_eq!(breaks(&old, &new), expected);
}

#[test]
fn each_new_public_type_can_grow() {
    let (_, commit) = &releases()[0];
    let Some(release) = released(commit, &scratch(&format!("newest-{commit}"))) else {
        return testbase::skip(&format!("this clone lacks the commit {commit}"));
    };
    let found = closed_types::added(&release, &Api::read(&root()));
    assert!(
        found.is_empty(),
        "a release would freeze these types. Make each `pub(crate)`, or let it grow:\n{}",
        found.join("\n")
    );
}

#[test]
fn new_closed_types_are_found_and_released_ones_are_not() {
    let old = "pub struct Kept { pub x: u8 } pub struct Moved; pub struct Opened { x: u8 }
        #[non_exhaustive] pub enum Grown { X { a: u8 } } struct Exported;";
    let new = "pub struct Kept { pub x: u8 } pub use m::Renamed; pub use m::Renamed as Moved;
        mod m { pub struct Renamed; pub struct Hidden; } pub struct Opened { pub x: u8 }
        #[non_exhaustive] pub enum Grown { X { a: u8 }, Y { a: u8 }, #[non_exhaustive] Z { a: u8 } }
        pub struct Exported; pub struct Fields { pub x: u8 } pub struct Tuple(pub u8);
        pub enum Closed { X } #[non_exhaustive] pub enum Open { X, Y(u8) } pub trait Trait {}
        #[non_exhaustive] pub struct Marked { pub x: u8 } pub struct Private(pub u8, pub(crate) u8);
        pub(crate) struct Internal { pub x: u8 }";
    let field = "cannot gain a field: add #[non_exhaustive], or make a field private";
    for (name, folder) in [("rookery_client", "client/src"), ("rookery", "src")] {
        let expected = [
            format!("{name}::Closed cannot gain a variant: add #[non_exhaustive]"),
            format!("{name}::Exported {field}"),
            format!("{name}::Fields {field}"),
            format!("{name}::Grown cannot gain a field in Y: add #[non_exhaustive] to the variant"),
            format!("{name}::Opened {field}"),
            format!("{name}::Tuple {field}"),
        ];
        let api = |age: &str, text| planted(&format!("{age}-{name}"), folder, text);
        assert_eq!(closed_types::added(&api("old", old), &api("new", new)), expected);
    }
}

#[test]
fn only_the_enums_and_requests_of_actors_may_be_closed() {
    let new = "pub enum Change { X { a: u8 } } pub struct Options { pub x: u8 }
        requests! { GetMark { n: u8 } -> u8, to User; }";
    let api = |name, text| planted(name, "actors/src", text);
    let found = closed_types::added(&api("old-actors", ""), &api("new-actors", new));
    let remedy = "add #[non_exhaustive], or make a field private";
    assert_eq!(found, [format!("actors::Options cannot gain a field: {remedy}")]);
}
