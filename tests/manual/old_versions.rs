//! Old versions: the manual describes today's product, so it names no earlier release and no level.

use crate::check;
use crate::markdown::prose;
use crate::repository::{PAGES, read};

/// Pages about older versions, and pages whose figures name the version that they measured.
const EXEMPT: &[&str] = &[
    "docs/reference/benchmarking.md",
    "docs/reference/compatibility.md",
    "docs/reference/performance.md",
];

fn is_checked(page: &str) -> bool {
    page == "README.md" || (page.starts_with("docs/") && !EXEMPT.contains(&page))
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
fn the_manual_names_no_old_version_and_no_level() {
    let changelog = read("CHANGELOG.md");
    let old_versions = old_versions(&changelog, env!("CARGO_PKG_VERSION"));
    assert!(old_versions.contains(&"0.1.0"), "releases not found in the changelog");
    let found = PAGES.keys().filter(|page| is_checked(page)).flat_map(|page| {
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
fn new_pages_of_the_manual_are_checked() {
    assert!(is_checked("README.md"));
    for page in ["new", "reference/new", "internals/new"] {
        assert!(is_checked(&format!("docs/{page}.md")), "{page}");
    }
    for page in ["CHANGELOG.md", "docs/reference/compatibility.md"] {
        assert!(!is_checked(page), "{page}");
    }
}
