//! Node: waits until the node of this machine can stop, restarts it, and waits until it is ready.

use std::path::{Path, PathBuf};
use std::time::Duration;

use actors::clock;
use rookery::admin::{ClusterView, LevelView, NodeState, Part, is_stopped_by_damage, needed};
use rookery::config::Config;
use tokio::time::sleep;

use crate::cli::admin::{AdminClient, AdminOptions, http};
use crate::cli::installation::{config_file, service};
use crate::cli::{Failure, Outcome};

/// Time between two questions to the node.
const PAUSE: Duration = Duration::from_millis(500);
/// Time for the answer to a health check.
const ANSWER_WITHIN: Duration = Duration::from_secs(5);
/// Number of unanswered health checks after which a node counts as down.
const QUESTIONS: usize = 6;
/// Time without any answer after which a started node has failed. It answers before it opens its data.
const SILENT_MAX: Duration = Duration::from_secs(30);

/// Node that the service of this machine runs.
pub(super) struct Node {
    pub(super) name: String,
    /// The configuration, and that of the earlier version. `--back` must also work with a file that
    /// this program refuses.
    files: [PathBuf; 2],
    /// Longest time of each wait.
    patience: Duration,
}

/// Effect of a stop of the node.
#[derive(Debug, PartialEq, Eq)]
enum Stop {
    Safe,
    /// The cluster has too few copies, so no better moment comes.
    Pauses,
    /// Reason and remedy.
    Harmful(String, String),
}

impl Node {
    pub(super) fn of(
        root: &Path,
        files: [PathBuf; 2],
        patience: Duration,
    ) -> Result<Self, Failure> {
        let names = match &service::enabled_nodes(root)[..] {
            [name] => vec![name.clone()],
            _ => first_valid(&files)?.1.nodes.into_iter().map(|node| node.name).collect(),
        };
        let [name] = <[String; 1]>::try_from(names).map_err(|_| {
            Failure::configuration(
                "this machine must have one enabled node\n  to do: run `systemctl enable rookery@NAME`, or see \
                 \"By hand\" in docs/operate/upgrade.md",
            )
        })?;
        Ok(Self { name, files, patience })
    }

    pub(super) async fn admin(&self) -> Result<AdminClient, Failure> {
        let (file, url) = self.access()?;
        AdminClient::connect(&AdminOptions::of_node(file, url)).await
    }

    pub(super) async fn view(&self) -> Result<ClusterView, Failure> {
        self.admin().await?.cluster().await
    }

    pub(super) fn version<'a>(&self, view: &'a ClusterView) -> Option<&'a str> {
        view.nodes.iter().find(|node| node.name == self.name)?.version.as_deref()
    }

    /// Waits until the node can stop, and returns the line that says so.
    pub(super) async fn wait_until_safe(&self) -> Result<String, Failure> {
        let (name, deadline, mut shown) =
            (&self.name, clock::monotonic() + self.patience, String::new());
        while self.is_running().await {
            match stop_of(&self.view().await?, name) {
                Stop::Safe => return Ok(format!("ok  node {name} can stop: the others go on")),
                Stop::Pauses => {
                    return Ok(format!(
                        "ok  node {name} can stop. With fewer than three machines, the chat pauses meanwhile"
                    ));
                }
                Stop::Harmful(reason, remedy) if clock::monotonic() > deadline => {
                    return Err(Failure::new(format!(
                        "node {name} must not stop now: {reason}\n  to do: {remedy}. Then repeat the command"
                    )));
                }
                Stop::Harmful(reason, remedy) if remedy != shown => {
                    tell!("waiting: {reason}\n  to do: {remedy}");
                    shown = remedy;
                }
                Stop::Harmful(..) => {}
            }
            sleep(PAUSE).await;
        }
        Ok(format!("node {name} does not answer"))
    }

    /// Restarts the node, and waits until it is ready and has this version.
    pub(super) async fn restart(&self, version: Option<&str>) -> Outcome {
        let name = &self.name;
        let failed = |why: &str| {
            Failure::new(format!(
                "node {name} {why}\n  to do: read its log with `journalctl -u rookery@{name}`"
            ))
        };
        tell!("restarting node {name}");
        service::restart(name)?;
        let (started, mut heard) = (clock::monotonic(), clock::monotonic());
        loop {
            match self.health("/readyz").await {
                Some(true) => break,
                Some(false) => heard = clock::monotonic(),
                None if clock::monotonic() > heard + SILENT_MAX => {
                    return Err(failed("does not start"));
                }
                None => {}
            }
            if clock::monotonic() > started + self.patience {
                return Err(failed("does not get ready; --wait gives it more time"));
            }
            sleep(PAUSE).await;
        }
        match (version, self.version(&self.view().await?)) {
            (Some(wanted), Some(found)) if wanted != found => Err(failed(&format!(
                "runs version {found} and not {wanted}: a drop-in may name another program"
            ))),
            _ => Ok(()),
        }
    }

    /// Returns whether the node answers one of several questions. A busy one can miss the first.
    async fn is_running(&self) -> bool {
        for _ in 0..QUESTIONS {
            if self.health("/healthz").await.is_some() {
                return true;
            }
        }
        false
    }

    /// Returns whether the node passes a health check; `None` without an answer.
    async fn health(&self, path: &str) -> Option<bool> {
        let (status, _) = http::get(&self.access().ok()?.1, path, ANSWER_WITHIN).await.ok()?;
        Some(status.is_success())
    }

    /// Returns a configuration and the URL of the admin API. A step can replace the file at any time.
    fn access(&self) -> Result<(&Path, String), Failure> {
        let (file, config) = first_valid(&self.files)?;
        let (_, node) =
            config.node(&self.name).map_err(|it| Failure::configuration(it.to_string()))?;
        Ok((file, node.admin_url()))
    }
}

fn first_valid([present, earlier]: &[PathBuf; 2]) -> Result<(&Path, Config), Failure> {
    match config_file::load(present) {
        Ok(config) => Ok((present, config)),
        Err(failure) => Ok((earlier, config_file::load(earlier).or(Err(failure))?)),
    }
}

fn stop_of(view: &ClusterView, name: &str) -> Stop {
    if view.changing {
        let remedy = "wait for its end, which `rookery nodes wait` shows";
        return Stop::Harmful("a change of the nodes is running".to_owned(), remedy.to_owned());
    }
    // Only an upgrade may bring such a shard back.
    let mut running = view.clone();
    running.shards.retain(|shard| !is_stopped_by_damage(view, shard));
    let Some((reason, remedy)) = needed(&running, name) else { return Stop::Safe };
    let has_few = view.shards.iter().any(|shard| shard.replicas.len() < 3)
        || view.files.as_ref().is_some_and(|files| files.copies == 1);
    let is_whole = view.nodes.iter().all(|node| node.state == NodeState::Up)
        && view.missing.iter().all(|it| it.part == Part::Settings);
    if view.nodes.len() == 1 || has_few && is_whole {
        Stop::Pauses
    } else {
        Stop::Harmful(reason, remedy)
    }
}

/// Waits until the replicas of a node have reached a level, and returns its view.
pub(super) async fn wait_for_level(
    admin: &AdminClient,
    patience: Duration,
    is_reached: fn(&LevelView) -> bool,
) -> Result<ClusterView, Failure> {
    let deadline = clock::monotonic() + patience;
    while clock::monotonic() < deadline {
        let view = admin.cluster().await?;
        if view.level.as_ref().is_none_or(is_reached) {
            return Ok(view);
        }
        sleep(PAUSE).await;
    }
    Err(Failure::new("the level has not risen yet\n  to do: see `rookery status`"))
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    /// Returns nodes with these states, which all have the only shard.
    fn cluster(states: &[&str]) -> ClusterView {
        let all = || ["a", "b", "c"].into_iter().zip(states);
        let node = |(name, state)| json!({"name": name, "state": state, "leads": 0, "sessions": 0, "url": "", "admin_url": ""});
        let replicas: Vec<Value> =
            all().map(|(name, _)| json!({"node": name, "behind": 0})).collect();
        let shard = json!({"shard": 0, "leader": "a", "term": 1, "replicas": replicas});
        let nodes: Vec<Value> = all().map(node).collect();
        serde_json::from_value(json!({"cluster": "", "nodes": nodes, "shards": [shard]})).unwrap()
    }

    #[test]
    fn only_a_cluster_with_too_few_copies_may_pause() {
        assert_eq!(stop_of(&cluster(&["up", "up", "up"]), "a"), Stop::Safe);
        for states in [&["up"][..], &["up", "up"]] {
            assert_eq!(stop_of(&cluster(states), "a"), Stop::Pauses);
        }
        let changing = ClusterView { changing: true, ..cluster(&["up", "up", "up"]) };
        for view in [cluster(&["up", "up", "down"]), cluster(&["up", "draining", "up"]), changing] {
            assert!(matches!(stop_of(&view, "a"), Stop::Harmful(..)));
        }
    }
}
