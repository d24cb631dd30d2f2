//! Missing files: reasons why photos and other files make a cluster incomplete, or a node needed.

use super::cluster_problems::{down, nodes, start, stopped};
use super::view::{ClusterView, FilesView, MissingView, NodeState, Part};

/// Returns the troubles of the files, the most severe first.
pub(super) fn missing(view: &ClusterView, files: &FilesView) -> Vec<MissingView> {
    let down = down(view);
    let mut all = Vec::new();
    let mut add = |text, action| all.push(MissingView::new(Part::Copies, &down, text, action));
    if files.lost > 0 {
        let action = "if a disk is not mounted, mount it and restart its node; otherwise run \
                      `rookery files lost --from BACKUP` with the directory or bucket of your backups";
        add(format!("{} no copy on any node: lost", have(files.lost)), action.to_owned());
    }
    if files.unreachable > 0 {
        let text = format!("{} no copy on a reachable node", have(files.unreachable));
        add(text, reach(view, files).unwrap_or_else(|| start(view)));
    }
    // Earlier versions report only single copies.
    if files.short.max(files.single_copies) > 0 {
        add(shortage(files), remedy(view, files));
    }
    if files.counting {
        let action = "wait a moment, or read the log of this node if it lasts for minutes";
        add(NOT_COUNTED.to_owned(), action.to_owned());
    }
    all
}

/// Returns the reason why the files need a node, and the remedy. `None` if it can stop.
pub(super) fn needed(view: &ClusterView, node: &str) -> Option<(String, String)> {
    let files = view.files.as_ref()?;
    if files.counting {
        return Some((NOT_COUNTED.to_owned(), "try again in a moment".to_owned()));
    }
    let reason = match files.only_on.get(node) {
        Some(count) => format!("{} no copy on another running node", have(*count)),
        // The answering node does not know where these files are.
        None if files.copies == 0 && files.single_copies > 0 => shortage(files),
        None => return None,
    };
    let is_drained =
        |other: &&super::NodeView| other.state == NodeState::Draining && other.name != node;
    let remedy = match view.nodes.iter().find(is_drained) {
        Some(drained) => super::cluster_problems::end_drain(&drained.name),
        None => remedy(view, files),
    };
    Some((reason, remedy))
}

const NOT_COUNTED: &str = "the copies of the photos and files are not counted yet";

fn shortage(files: &FilesView) -> String {
    let single = format!("{} a single copy", have(files.single_copies));
    let short = format!("{} fewer than {} copies", have(files.short), files.copies);
    match (files.single_copies, files.copies) {
        (count, _) if count >= files.short => single,
        (_, 0) => format!("{} too few copies", have(files.short)),
        (0, _) => short,
        _ => format!("{short}, and {single}"),
    }
}

/// Returns the action for files with too few copies.
fn remedy(view: &ClusterView, files: &FilesView) -> String {
    let copying = "wait until the nodes have copied the files, and stop no node until then; if the \
                   number stays, check their free disk space";
    match (down(view).is_empty(), reach(view, files)) {
        (false, _) if stopped(view).is_empty() => start(view),
        (false, _) if !view.changing => {
            "start the missing node, or wait: after 10 minutes, others copy its files".to_owned()
        }
        (_, Some(action)) => action,
        (_, None) => copying.to_owned(),
    }
}

/// Returns the action for running nodes whose port for files does not answer.
fn reach(view: &ClusterView, files: &FilesView) -> Option<String> {
    let down = down(view);
    let silent = files.without.iter().map(String::as_str).filter(|name| !down.contains(name));
    let silent: Vec<&str> = silent.collect();
    (!silent.is_empty()).then(|| format!("check `media_listen` and the log of {}", nodes(&silent)))
}

/// Returns `1 file has`, or `2 files have`.
fn have(count: u64) -> String {
    if count == 1 { "1 file has".to_owned() } else { format!("{count} files have") }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn cluster(state_of_c: &str, files: &Value) -> ClusterView {
        let node = |name: &str, state: &str| json!({"name": name, "state": state, "leads": 0, "sessions": 0, "url": "", "admin_url": ""});
        let nodes = [node("a", "up"), node("b", "up"), node("c", state_of_c)];
        let view = json!({"cluster": "x", "nodes": nodes, "shards": [], "files": files});
        serde_json::from_value(view).unwrap()
    }

    fn texts(files: &Value) -> Vec<String> {
        let view = cluster("up", files);
        missing(&view, view.files.as_ref().unwrap()).into_iter().map(|it| it.text).collect()
    }

    #[test]
    fn files_that_are_not_counted_are_never_safe() {
        let files = json!({"copies": 2, "single_copies": 0, "counting": true});
        assert_eq!(texts(&files), [NOT_COUNTED]);
        assert_eq!(needed(&cluster("up", &files), "a").unwrap().0, NOT_COUNTED);
    }

    #[test]
    fn lost_files_come_before_missing_copies() {
        let files = json!({"copies": 3, "short": 5, "single_copies": 1, "lost": 2});
        let short = "5 files have fewer than 3 copies, and 1 file has a single copy";
        assert_eq!(texts(&files), ["2 files have no copy on any node: lost", short]);
    }

    #[test]
    fn only_the_node_with_a_last_copy_is_needed() {
        let files = json!({"copies": 2, "single_copies": 0, "only_on": {"b": 4}});
        let view = cluster("draining", &files);
        assert_eq!(needed(&view, "a"), None);
        let (reason, remedy) = needed(&view, "b").unwrap();
        assert!(reason.starts_with("4 files") && remedy.contains("drain c --undo"), "{remedy}");
    }

    #[test]
    fn single_copies_of_an_earlier_version_need_all_nodes() {
        let files = json!({"single_copies": 3});
        assert_eq!(texts(&files), ["3 files have a single copy"]);
        assert!(needed(&cluster("up", &files), "a").is_some());
    }
}
