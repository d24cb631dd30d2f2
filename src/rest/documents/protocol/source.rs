//! Source of the protocol page: the files of `docs/protocol/`, joined into one Markdown text.

/// Entry page, with the table of the topics.
const ENTRY: &str = include_str!("../../../../docs/protocol/README.md");

/// Files of `docs/protocol/` in reading order, as name and text. Each name is also the anchor of
/// the file's title.
const TOPICS: &[(&str, &str)] = &[
    ("tutorial", include_str!("../../../../docs/protocol/tutorial.md")),
    ("frames", include_str!("../../../../docs/protocol/frames.md")),
    ("delivery", include_str!("../../../../docs/protocol/delivery.md")),
    ("requests", include_str!("../../../../docs/protocol/requests.md")),
    ("messages", include_str!("../../../../docs/protocol/messages.md")),
    ("message-kinds", include_str!("../../../../docs/protocol/message-kinds.md")),
    ("devices", include_str!("../../../../docs/protocol/devices.md")),
    ("groups", include_str!("../../../../docs/protocol/groups.md")),
    ("presence", include_str!("../../../../docs/protocol/presence.md")),
    ("privacy-and-profile", include_str!("../../../../docs/protocol/privacy-and-profile.md")),
    ("events", include_str!("../../../../docs/protocol/events.md")),
    ("errors", include_str!("../../../../docs/protocol/errors.md")),
    ("limits", include_str!("../../../../docs/protocol/limits.md")),
];

/// Returns the entry page with a section for each topic. Links between the files become links
/// within the text.
pub(super) fn markdown() -> String {
    let mut text = ENTRY.to_owned();
    for (_, topic) in TOPICS {
        // Moves each heading one level down. No line of an example begins with `#`.
        text += &format!("\n{topic}").replace("\n#", "\n##");
    }
    for (name, _) in TOPICS {
        text = text.replace(&format!("]({name}.md#"), "](#");
        text = text.replace(&format!("]({name}.md)"), &format!("](#{name})"));
    }
    // Comments mark the generated tables, and would only disturb readers of the Markdown.
    let lines = text.split_inclusive('\n').filter(|line| !line.starts_with("<!--"));
    name_other_pages(&lines.collect::<String>())
}

/// Replaces each link that leaves the folder by its text and the path of its page. Nodes serve no
/// other page of the manual.
fn name_other_pages(text: &str) -> String {
    let mut parts = text.split("](../");
    let mut named = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        named.remove(named.rfind('[').expect("a link has a text"));
        let (target, rest) = part.split_once(')').expect("a link has an end");
        let page = target.split_once('#').map_or(target, |(page, _)| page);
        named.extend([" (`docs/", page, "`)", rest]);
    }
    named
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;
    use std::fs;

    use super::markdown;

    #[test]
    fn each_file_of_the_folder_is_a_section_with_its_name() {
        let folder = fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/docs/protocol")).unwrap();
        let names = folder.map(|file| file.unwrap().file_name().into_string().unwrap());
        let files: BTreeSet<String> = names.filter(|name| name != "README.md").collect();
        let text = markdown();
        let titles = text.lines().filter_map(|line| line.strip_prefix("## "));
        let sections = titles.map(|title| title.to_lowercase().replace(' ', "-") + ".md");
        assert_eq!(sections.collect::<BTreeSet<_>>(), files);
    }

    #[test]
    fn no_heading_is_repeated_and_no_example_looks_like_one() {
        let text = markdown();
        let mut seen = BTreeSet::new();
        for heading in text.lines().filter(|line| line.starts_with('#')) {
            assert!(seen.insert(heading.trim_start_matches('#').to_lowercase()), "{heading}");
        }
        let mut examples = text.split("```").skip(1).step_by(2);
        assert_eq!(examples.find(|example| example.contains("\n#")), None);
    }

    #[test]
    fn links_between_topics_stay_within_the_text_and_other_pages_are_named() {
        let text = markdown();
        assert!(text.contains("[`send`](#send)") && text.contains("[Events](#events)"));
        assert!(text.contains("use the HTTP API (`docs/clients/http-api.md`), which"));
    }

    #[test]
    fn generated_tables_stay_and_their_marks_go() {
        let text = markdown();
        assert!(text.contains("\n| `token` | text |") && !text.contains("<!--"));
    }
}
