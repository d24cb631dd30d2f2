//! Repository: its paths and pages, and the targets of links between them.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;
use std::sync::LazyLock;

use crate::markdown::{anchors, prose};

/// Folders of tools and of their results. A fresh clone has none of them.
pub(crate) const GENERATED: &[&str] = &[".git", "data", "dist", "node_modules", "target"];

/// Paths of all files and folders of the repository, from its root.
pub(crate) static PATHS: LazyLock<BTreeSet<String>> = LazyLock::new(|| {
    let mut paths = BTreeSet::new();
    let mut folders = vec![root().to_owned()];
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(folder).unwrap().map(Result::unwrap) {
            if GENERATED.iter().any(|name| entry.file_name() == *name) {
                continue;
            }
            let path = entry.path();
            paths.insert(path.strip_prefix(root()).unwrap().to_str().unwrap().to_owned());
            folders.extend(entry.file_type().unwrap().is_dir().then_some(path));
        }
    }
    paths
});

/// Text of each Markdown file without its blocks of code, by path.
pub(crate) static PAGES: LazyLock<BTreeMap<&str, String>> = LazyLock::new(|| {
    let pages = PATHS.iter().filter(|path| has_ending(path, &[".md"]));
    let pages: BTreeMap<_, _> = pages.map(|path| (path.as_str(), prose(&read(path)))).collect();
    assert!(pages.len() > 30, "only {} pages found", pages.len());
    pages
});

pub(crate) fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR")).ancestors().nth(2).unwrap()
}

pub(crate) fn read(path: &str) -> String {
    fs::read_to_string(root().join(path)).unwrap()
}

pub(crate) fn has_ending(path: &str, endings: &[&str]) -> bool {
    endings.iter().any(|ending| path.ends_with(ending))
}

/// Returns the path from the root for a path that starts at the folder of a page.
pub(crate) fn resolve(page: &str, relative: &str) -> Option<String> {
    let mut parts: Vec<&str> = page.split('/').collect();
    parts.pop();
    for part in relative.split('/') {
        match part {
            "" | "." => {}
            ".." => drop(parts.pop()?),
            name => parts.push(name),
        }
    }
    Some(parts.join("/"))
}

/// Returns the file or folder that a link leads to, if it exists and has the link's anchor.
pub(crate) fn follow(page: &str, link: &str) -> Option<String> {
    let (file, anchor) = link.split_once('#').unwrap_or((link, ""));
    let target = if file.is_empty() { page.to_owned() } else { resolve(page, file)? };
    let exists = if anchor.is_empty() {
        PATHS.contains(&target)
    } else {
        anchors(PAGES.get(target.as_str())?).any(|known| known == anchor)
    };
    exists.then_some(target)
}
