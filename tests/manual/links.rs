//! Links: each link, anchor and path in the Markdown files leads to something that exists.
//!
//! A path is a text in backticks that begins with a folder of the repository, or ends like a source
//! file. It starts at the root or at the folder of its page. A page may shorten a path to its last
//! parts, such as `rules.rs`: some file must then end with these parts.

use std::collections::BTreeSet;

use crate::check;
use crate::markdown::{anchor, code_spans, links};
use crate::repository::{GENERATED, PAGES, PATHS, follow, has_ending, read, resolve};

/// Endings of source files.
const SOURCE_ENDINGS: &[&str] = &[".rs", ".js", ".ts", ".css", ".md"];

/// Returns a link for each title in quotes that is followed by `in` and a page, also within a
/// string of several lines.
fn named_sections(code: &str) -> Vec<String> {
    let words: Vec<&str> = code.split(|c: char| c.is_whitespace() || c == '\\').collect();
    let text = words.into_iter().filter(|word| !word.is_empty()).collect::<Vec<_>>().join(" ");
    // In one piece, the pattern would match this file.
    let parts: Vec<&str> = text.split(concat!("\" in ", "docs/")).collect();
    let link = |pair: &[&str]| {
        let (title, (page, _)) = (pair[0].rsplit('"').next()?, pair[1].split_once(".md")?);
        Some(format!("docs/{page}.md#{}", anchor(title)))
    };
    parts.windows(2).filter_map(link).collect()
}

fn is_path_character(c: char) -> bool {
    c.is_ascii_alphanumeric() || "/._-@".contains(c)
}

/// Returns whether a text in backticks names a file or folder of the repository. Addresses, patterns
/// and generated files do not.
fn is_path(span: &str) -> bool {
    let has_known_folder = span.split_once('/').is_some_and(|(first, _)| PATHS.contains(first));
    let is_source = has_ending(span, SOURCE_ENDINGS) && !SOURCE_ENDINGS.contains(&span);
    (has_known_folder || is_source)
        && span.chars().all(is_path_character)
        && !span.starts_with('/')
        && !span.split('/').any(|part| GENERATED.contains(&part))
}

fn path_exists(page: &str, path: &str) -> bool {
    let path = path.trim_end_matches('/');
    let is_shortened = path.split_once('/').is_none_or(|(first, _)| !PATHS.contains(first));
    let ending = format!("/{path}");
    PATHS.contains(path)
        || resolve(page, path).is_some_and(|path| PATHS.contains(&path))
        || is_shortened && PATHS.iter().any(|known| known.ends_with(&ending))
}

#[test]
fn each_link_leads_to_a_file_and_its_anchor() {
    let broken = PAGES.iter().flat_map(|(page, text)| {
        let broken = links(text).filter(|link| follow(page, link).is_none());
        broken.map(move |link| format!("{page}: {link}"))
    });
    check(broken, "correct these links");
}

#[test]
fn each_path_exists() {
    let missing = PAGES.iter().flat_map(|(page, text)| {
        let missing = code_spans(text).filter(|span| is_path(span) && !path_exists(page, span));
        missing.map(move |path| format!("{page}: {path}"))
    });
    check(missing, "correct these paths");
}

#[test]
fn links_lead_from_the_readme_to_each_file_of_the_manual() {
    let mut reached = BTreeSet::new();
    let mut unread = vec!["README.md".to_owned()];
    while let Some(page) = unread.pop() {
        let Some(text) = PAGES.get(page.as_str()) else { continue };
        let targets = links(text).filter_map(|link| follow(&page, link));
        unread.extend(targets.filter(|target| reached.insert(target.clone())));
    }
    let files = PATHS.iter().filter(|path| path.starts_with("docs/") && path.contains('.'));
    check(files.filter(|path| !reached.contains(*path)).cloned(), "add a link to these files");
}

#[test]
fn each_page_and_section_that_the_code_names_exists() {
    let endings = [".rs", ".js", ".ts", ".html", ".toml", ".yaml"];
    let mut missing = Vec::new();
    for file in PATHS.iter().filter(|path| has_ending(path, &endings)) {
        let text = read(file);
        let words = text.split(|c| !is_path_character(c)).map(|word| word.trim_end_matches('.'));
        let pages = words.filter(|word| word.starts_with("docs/") && has_ending(word, &[".md"]));
        let unknown = pages.filter(|page| !PATHS.contains(*page));
        missing.extend(unknown.map(|page| format!("{file}: {page}")));
        let unknown = named_sections(&text).into_iter().filter(|link| follow("", link).is_none());
        missing.extend(unknown.map(|link| format!("{file}: {link}")));
    }
    check(missing, "correct the names of these pages");
}

#[test]
fn wrong_links_and_paths_are_found() {
    let page = "docs/operate/network.md";
    for link in ["#tls", "install.md", "../protocol/groups.md#groupadd", "../../ops/"] {
        assert!(follow(page, link).is_some(), "{link}");
    }
    for link in ["#install", "absent.md", "install.md#tls", "../../../README.md"] {
        assert!(follow(page, link).is_none(), "{link}");
    }
    let code = "see \\\"Lost \\\n    majority\\\" \\\n    in docs/operate/repair.md\";";
    assert_eq!(named_sections(code), ["docs/operate/repair.md#lost-majority"]);
    for path in ["src/absent", "absent.rs", "src/markdown.rs", "arkdown.rs"] {
        assert!(is_path(path) && !path_exists(page, path), "{path}");
    }
    for text in ["image/png", "/client/rookery.js", "web/dist", "cargo test", "src/*.rs"] {
        assert!(!is_path(text), "{text}");
    }
}
