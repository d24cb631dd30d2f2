//! File list: the files of a directory that belong to the pages. The build script uses it, too.

use std::path::Path;

/// Returns the paths of the files in some folders, sorted, such as `chat/index.html`. Leaves out
/// hidden files, tests, types and documents.
pub fn list(directory: &Path, folders: &[&str]) -> Vec<String> {
    let mut found = Vec::new();
    let mut folders: Vec<String> = folders.iter().map(|folder| (*folder).to_owned()).collect();
    while let Some(folder) = folders.pop() {
        // A directory need not have all folders.
        let Ok(entries) = std::fs::read_dir(directory.join(&folder)) else { continue };
        for entry in entries.flatten() {
            let Ok(name) = entry.file_name().into_string() else { continue };
            let path = format!("{folder}/{name}");
            match entry.path().is_dir() {
                _ if is_for_development(&name) => {}
                true => folders.push(path),
                false => found.push(path),
            }
        }
    }
    found.sort();
    found
}

fn is_for_development(name: &str) -> bool {
    let names = ["node_modules", "tests", "package.json", "package-lock.json"];
    let ends = |end: &str| name.ends_with(end);
    name.starts_with('.') || names.contains(&name) || [".md", ".ts"].into_iter().any(ends)
}
