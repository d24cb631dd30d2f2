//! Old versions: the guide describes today's product, so it names no earlier release and no level.
//!
//! The README at the root is no guide page, because its figures name the version that they measured.

use crate::check;
use crate::markdown::prose;
use crate::repository::{PAGES, read};

/// Returns whether a page belongs to the guide. Its folder decides, except for the reference pages
/// that released nodes expect in `docs/clients`.
fn is_guide(page: &str) -> bool {
    match page.rsplit_once('/') {
        Some(("docs" | "docs/use" | "docs/operate", _)) => true,
        Some(("docs/clients", name)) => name != "http-api.md" && !name.ends_with("-format.md"),
        _ => false,
    }
}

/// Returns the versions in the changelog's headings, except the current one.
fn old_versions<'a>(changelog: &'a str, current: &str) -> Vec<&'a str> {
    let versions = changelog.lines().filter_map(|line| line.strip_prefix("## ")?.split(' ').next());
    versions.filter(|version| *version != current).collect()
}

/// Returns each old version in a page, and each numbered level in its prose. A block of code can
/// name a level, because `rookery status` prints one.
fn remarks(markdown: &str, old_versions: &[&str]) -> Vec<String> {
    let numbers = markdown.split(|c: char| !c.is_ascii_digit() && c != '.');
    let numbers = numbers.map(|number| number.trim_matches('.'));
    let versions = numbers.filter(|number| old_versions.contains(number)).map(str::to_owned);
    versions.chain(prose(markdown).lines().flat_map(numbered_levels)).collect()
}

fn numbered_levels(line: &str) -> Vec<String> {
    let line = line.to_lowercase();
    let words: Vec<&str> = line.split(|c: char| !c.is_alphanumeric()).collect();
    let is_level = |pair: &&[&str]| matches!(pair[0], "level" | "levels");
    let levels = words.windows(2).filter(is_level).filter(|pair| pair[1].parse::<u32>().is_ok());
    levels.map(|pair| pair.join(" ")).collect()
}

#[test]
fn the_guide_names_no_old_version_and_no_level() {
    let changelog = read("CHANGELOG.md");
    let old_versions = old_versions(&changelog, env!("CARGO_PKG_VERSION"));
    assert!(old_versions.contains(&"0.1.0"), "releases not found in the changelog");
    let found = PAGES.keys().filter(|page| is_guide(page)).flat_map(|page| {
        let remarks = remarks(&read(page), &old_versions);
        remarks.into_iter().map(move |remark| format!("{page}: {remark}"))
    });
    check(found, "move these remarks to docs/reference/compatibility.md, or write `VERSION`");
}

#[test]
fn planted_versions_and_levels_are_found() {
    let changelog = "# Changelog\n## 0.7.0 (unreleased)\n### Fixed\n## 0.6.0\n## 0.1.0 (commit 78)";
    let old_versions = old_versions(changelog, "0.7.0");
    assert_eq!(old_versions, ["0.6.0", "0.1.0"]);
    for (text, remark) in [
        ("This does not work with 0.6.0.", "0.6.0"),
        ("```\n$ rookery upgrade rookery_0.1.0_amd64.deb\n```", "0.1.0"),
        ("Bots need [level 4](upgrade.md#levels).", "level 4"),
        ("Levels 4 and 5 have bots.", "levels 4"),
    ] {
        assert_eq!(remarks(text, &old_versions), [remark]);
    }
    for text in [
        "Version 0.7.0 listens on 127.0.0.1, 10.0.1.0 and 10.6.0.1.",
        "```\nlevel 5\n```",
        "## Levels\n1. Raise the level. 7 days later, it is final.",
    ] {
        assert!(remarks(text, &old_versions).is_empty(), "{text}");
    }
}

#[test]
fn the_folder_decides_whether_a_page_is_in_the_guide() {
    for page in ["README", "use/new", "operate/new", "clients/new"] {
        assert!(is_guide(&format!("docs/{page}.md")), "{page}");
    }
    for page in ["reference/new", "internals/new", "clients/http-api", "clients/new-format"] {
        assert!(!is_guide(&format!("docs/{page}.md")), "{page}");
    }
    assert!(!is_guide("README.md"));
}
