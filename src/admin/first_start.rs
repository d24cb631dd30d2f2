//! First start in the status: a new cluster waits for all of its nodes, not for a majority.

use super::cluster_problems::{nodes, start};
use super::view::{ClusterView, MissingView, Part, ProblemView};

/// `subject` of the problem with an awaited node.
pub(super) const SUBJECT: &str = "first start";

/// Returns the problem with a node for which the first start waits.
pub(crate) fn problem(node: String) -> ProblemView {
    let text = describe(&[&node]);
    ProblemView { node, subject: SUBJECT.to_owned(), separates: false, text }
}

/// Returns the reason why no shard works yet, if the first start waits.
pub(super) fn missing(view: &ClusterView) -> Option<MissingView> {
    let problems = view.problems.iter().filter(|problem| problem.subject == SUBJECT);
    let awaited: Vec<&str> = problems.map(|problem| problem.node.as_str()).collect();
    let action =
        format!("{}; if node {} had data before, correct its `data`", start(view), view.node);
    (!awaited.is_empty())
        .then(|| MissingView::new(Part::Leaders, &awaited, describe(&awaited), action))
}

fn describe(awaited: &[&str]) -> String {
    format!(
        "the first start is waiting for {}: a new cluster needs all of its nodes once",
        nodes(awaited)
    )
}
