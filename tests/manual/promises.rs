//! Promises: each one names test files that exist, and the guide links only to promises.
//!
//! A promise is a section with a `###` heading, and a group is a `##` section that has promises.
//! The check cannot tell whether a test proves its promise.

use crate::check;
use crate::markdown::{anchor, code_spans, links};
use crate::repository::{PAGES, resolve, root};

const PROMISES: &str = "docs/reference/promises.md";
const GUARANTEES: &str = "docs/guarantees.md";

/// Start of the line that names the tests of a promise.
const TESTS: &str = "**Tests**: ";

struct Promise<'a> {
    group: &'a str,
    title: &'a str,
    /// Paths of the test files, from the root.
    tests: Vec<&'a str>,
}

fn promises(prose: &str) -> Vec<Promise<'_>> {
    let mut promises = Vec::new();
    for group_text in prose.split("\n## ").skip(1) {
        let group = group_text.lines().next().unwrap_or_default();
        for text in group_text.split("\n### ").skip(1) {
            let title = text.lines().next().unwrap_or_default();
            let lists = text.lines().filter_map(|line| line.strip_prefix(TESTS));
            promises.push(Promise { group, title, tests: lists.flat_map(code_spans).collect() });
        }
    }
    promises
}

fn missing_tests(promises: &[Promise]) -> Vec<String> {
    let mut missing = Vec::new();
    for Promise { title, tests, .. } in promises {
        missing.extend(tests.is_empty().then(|| format!("{title}: no tests")));
        let absent = tests.iter().filter(|path| !root().join(path).is_file());
        missing.extend(absent.map(|path| format!("{title}: {path}")));
    }
    missing
}

/// Returns the links to a section of the promises' page that is neither a promise nor a group.
fn stray_links(guarantees: &str, promises: &[Promise]) -> Vec<String> {
    let titles = promises.iter().flat_map(|promise| [promise.group, promise.title]);
    let anchors: Vec<String> = titles.map(anchor).collect();
    let is_stray = |link: &&str| {
        link.split_once('#').is_some_and(|(file, target)| {
            resolve(GUARANTEES, file).is_some_and(|page| page == PROMISES)
                && !anchors.iter().any(|known| known == target)
        })
    };
    links(guarantees).filter(is_stray).map(str::to_owned).collect()
}

#[test]
fn each_promise_names_test_files_that_exist() {
    let promises = promises(&PAGES[PROMISES]);
    assert!(promises.len() > 50, "only {} promises found", promises.len());
    let remedy = format!("name the test files on a line `{TESTS}`, by their paths from the root");
    check(missing_tests(&promises), &remedy);
}

#[test]
fn the_guarantees_link_only_to_promises_and_their_groups() {
    let stray = stray_links(&PAGES[GUARANTEES], &promises(&PAGES[PROMISES]));
    check(stray, "point these links at a promise, or at a group of promises");
}

#[test]
fn planted_missing_tests_and_stray_links_are_found() {
    let page = [
        "# Promises",
        "## Group",
        "### Tested",
        "**Tests**: `tests/tidy.rs`",
        "### Outdated",
        "**Tests**: `tests/tidy.rs`, `tests/absent.rs`, `tidy.rs`, `tests/manual`",
        "### Untested",
        "The text only mentions `tests/tidy.rs`.",
        "## Appendix",
        "**Tests**: `tests/tidy.rs`",
    ]
    .join("\n");
    let promises = promises(&page);
    let missing = [
        "Outdated: tests/absent.rs",
        "Outdated: tidy.rs",
        "Outdated: tests/manual",
        "Untested: no tests",
    ];
    assert_eq!(missing_tests(&promises), missing);

    let targets = ["", "#group", "#tested", "#appendix", "#absent"];
    let guarantees = targets.map(|target| format!("[a](reference/promises.md{target})")).join(" ");
    let stray = stray_links(&format!("{guarantees} [b](security.md#other)"), &promises);
    assert_eq!(stray, ["reference/promises.md#appendix", "reference/promises.md#absent"]);
}
