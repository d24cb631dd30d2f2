//! Printed references: each page and heading that a release names still leads to its subject.
//!
//! Releases name pages in errors, in `cluster.toml`, in packages and at `/v1/docs/protocol`. They
//! stay in use after today's code has stopped printing a name, so these lists only grow.
//! They begin with version 0.4.0.

use crate::check;
use crate::markdown::{links, titles};
use crate::repository::PAGES;

/// Printed pages below `docs/`, each with its printed headings.
const PRINTED: &[(&str, &[&str])] = &[
    ("bots.md", &[]),
    ("clients/backup-format.md", &[]),
    ("clients/encryption-format.md", &[]),
    ("clients/export-format.md", &[]),
    ("clients/http-api.md", &[]),
    ("internals/releasing.md", &[]),
    ("operate/accounts.md", &[]),
    ("operate/backup.md", &["Another number of shards"]),
    ("operate/calls.md", &[]),
    ("operate/configuration.md", &[]),
    ("operate/files.md", &["Backups of users"]),
    ("operate/first-server.md", &["Change the domain"]),
    ("operate/home.md", &[]),
    ("operate/install.md", &["Build the web chat"]),
    ("operate/monitoring.md", &[]),
    ("operate/network.md", &["TLS"]),
    ("operate/nodes.md", &["Add a node", "Rename or move a node", "Replace a node", "Zones"]),
    ("operate/proxy.md", &["Add machines", "Move a server behind a proxy"]),
    ("operate/push-and-previews.md", &[]),
    (
        "operate/repair.md",
        &[
            "A nearly full disk",
            "After a rollback",
            "An unfit node",
            "Damaged state",
            "Lost majority",
        ],
    ),
    ("operate/sizing.md", &[]),
    ("operate/upgrade.md", &["By hand"]),
    ("protocol/README.md", &[]),
    ("protocol/delivery.md", &[]),
    ("protocol/message-kinds.md", &[]),
    ("protocol/tutorial.md", &[]),
    ("security.md", &[]),
    ("use/chats.md", &[]),
    ("use/terminal.md", &[]),
];

/// Printed pages whose subject has moved, each with the start of the link that must lead there.
const MOVED: &[(&str, &str)] = &[
    ("operate/backup.md", "../reference/backup.md#restore"),
    ("operate/calls.md", "../reference/network.md#another-turn-server"),
    ("operate/configuration.md", "../reference/configuration.md"),
    ("operate/monitoring.md", "../reference/monitoring.md#alerts"),
    ("operate/network.md", "../reference/network.md#automatic-certificates"),
    ("operate/proxy.md", "../reference/network.md#the-address-of-a-client"),
    ("operate/push-and-previews.md", "../reference/push.md"),
    ("operate/sizing.md", "../reference/sizing.md#memory"),
    ("operate/upgrade.md", "../reference/configuration.md#secrets-of-the-example"),
    ("security.md", "reference/trust.md"),
    ("use/chats.md", "../reference/web-chat.md#limits-of-pins-and-lists"),
    ("use/terminal.md", "../reference/terminal.md"),
];

fn text_of(page: &str) -> Option<&'static str> {
    PAGES.get(format!("docs/{page}").as_str()).map(String::as_str)
}

/// Returns the missing pages and headings. A heading must match letter for letter, because people
/// search for the printed words.
fn missing_headings(printed: &[(&str, &[&str])]) -> Vec<String> {
    let mut missing = Vec::new();
    for (page, headings) in printed {
        let Some(text) = text_of(page) else {
            missing.push((*page).to_owned());
            continue;
        };
        let lost = headings.iter().filter(|heading| !titles(text).any(|title| title == **heading));
        missing.extend(lost.map(|heading| format!("{page}: {heading}")));
    }
    missing
}

fn missing_links(moved: &[(&str, &str)]) -> Vec<String> {
    let has_link = |page, target| {
        text_of(page).is_some_and(|text| links(text).any(|link| link.starts_with(target)))
    };
    let missing = moved.iter().filter(|(page, target)| !has_link(page, target));
    missing.map(|(page, target)| format!("{page}: {target}")).collect()
}

#[test]
fn each_page_and_heading_that_a_release_prints_exists() {
    check(missing_headings(PRINTED), "restore these pages and headings, which releases print");
}

#[test]
fn each_printed_page_links_to_its_moved_subjects() {
    check(missing_links(MOVED), "restore these links, because releases send their readers there");
}

#[test]
fn planted_losses_are_found() {
    let page = "operate/network.md";
    let missing = missing_headings(&[("absent.md", &[]), (page, &["TLS", "Tls", "Absent"])]);
    assert_eq!(missing, ["absent.md", "operate/network.md: Tls", "operate/network.md: Absent"]);
    let missing = missing_links(&[(page, "../reference/network.md"), (page, "absent.md")]);
    assert_eq!(missing, ["operate/network.md: absent.md"]);
}
