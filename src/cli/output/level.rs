//! Level: the line about the version of the stored data.

use actors::ids::Timestamp;
use rookery::admin::{ClusterView, LevelView, NextLevelView, NodeState};

use super::Date;

/// Returns the level of the stored data, and what delays the next one.
pub(crate) fn level_line(view: &ClusterView, level: &LevelView) -> String {
    let current = format!("level {}", level.current);
    let Some(next) = level.next else { return current };
    let delaying: Vec<String> = level
        .waits_for
        .iter()
        .map(|name| match is_up(view, name) {
            false => format!("{name} (down)"),
            true => format!("{name} (older version or cluster.level_max)"),
        })
        .collect();
    let NextLevelView { features, is_held, held_until } =
        view.next_level.clone().unwrap_or_default();
    let wait = match delaying.as_slice() {
        [] if is_held => {
            let end = held_until
                .map_or("in a week".to_owned(), |end| format!("on {}", Date(Timestamp(end))));
            format!("follows {end}, or with `rookery upgrade --finish`")
        }
        [] => "follows ten minutes after the last restart of a node".to_owned(),
        delaying => format!("waits for {}", delaying.join(", ")),
    };
    match features.as_slice() {
        [] => format!("{current}; {next} {wait}"),
        features => {
            format!("{current}; {next} {wait}\n  not available until then: {}", features.join(", "))
        }
    }
}

pub(crate) fn is_up(view: &ClusterView, name: &str) -> bool {
    view.nodes.iter().any(|node| node.name == name && node.state != NodeState::Down)
}
