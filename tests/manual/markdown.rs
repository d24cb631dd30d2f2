//! Markdown: the prose, code spans, links and headings of a text.

/// Removes the blocks of code.
pub(crate) fn prose(markdown: &str) -> String {
    markdown.split("```").step_by(2).collect()
}

/// Returns the texts in backticks.
pub(crate) fn code_spans(prose: &str) -> impl Iterator<Item = &str> {
    prose.split('`').skip(1).step_by(2)
}

/// Returns the targets of links and images, without those on other sites.
pub(crate) fn links(prose: &str) -> impl Iterator<Item = &str> {
    let targets = prose.split("](").skip(1).filter_map(|rest| Some(rest.split_once(')')?.0));
    targets.filter(|target| !target.contains("://"))
}

/// Returns the anchor of a title as on GitHub: lower case, hyphens for spaces, no punctuation.
pub(crate) fn anchor(title: &str) -> String {
    let title = title.trim().to_lowercase().replace(' ', "-");
    title.chars().filter(|c| c.is_alphanumeric() || "-_".contains(*c)).collect()
}

pub(crate) fn titles(prose: &str) -> impl Iterator<Item = &str> {
    let headings = prose.lines().filter(|line| line.starts_with('#'));
    headings.map(|line| line.trim_start_matches('#').trim())
}

pub(crate) fn anchors(prose: &str) -> impl Iterator<Item = String> {
    titles(prose).map(anchor)
}
