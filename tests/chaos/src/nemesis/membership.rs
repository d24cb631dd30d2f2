//! Membership faults: nodes join, leave and replace each other, while a node may be killed.

use std::collections::BTreeSet;
use std::time::Duration;

use rookery::admin::{MemberState, NodesView};
use tokio::time::{Instant, sleep, timeout};

use super::{CommandError, Nemesis, empty};
use crate::cluster::{Cluster, WHOLE_WITHIN};
use crate::recorder::Recorder;

/// Exit code of `rookery nodes` if a later attempt can succeed.
const TRY_LATER: Option<i32> = Some(1);
/// Pause before that attempt.
const AGAIN_AFTER: Duration = Duration::from_millis(500);
/// Exit code of a node that starts with the data of a removed node.
const REMOVED: Option<i32> = Some(3);

/// Change of the nodes, by their indexes.
#[derive(Debug, Clone, Copy)]
pub(super) enum Change {
    Join(usize),
    Leave(usize),
    Replace { old: usize, new: usize },
}

impl Change {
    fn joining(self) -> Option<usize> {
        match self {
            Self::Join(new) | Self::Replace { new, .. } => Some(new),
            Self::Leave(_) => None,
        }
    }

    fn leaving(self) -> Option<usize> {
        match self {
            Self::Leave(old) | Self::Replace { old, .. } => Some(old),
            Self::Join(_) => None,
        }
    }

    /// Returns the arguments of `rookery nodes` that begin the change.
    fn arguments(self, cluster: &Cluster) -> String {
        let name = |index| cluster.name(index);
        let change = match self {
            Self::Join(new) => format!("add {}", name(new)),
            Self::Leave(old) => format!("remove {}", name(old)),
            Self::Replace { old, new } => format!("replace {} --by {}", name(old), name(new)),
        };
        format!("{change} --yes --no-wait")
    }
}

impl Nemesis {
    /// Changes the nodes of the cluster. In two of three cases, a random node is killed and
    /// restarted during the change. In one of four cases, the leaving node is down from the start.
    pub(super) async fn change(
        &mut self,
        cluster: &mut Cluster,
        change: Change,
        span: Duration,
    ) -> Result<(), String> {
        let mut staying = cluster.members();
        staying.retain(|index| Some(*index) != change.leaving());
        staying.extend(change.joining());
        if let Some(new) = change.joining() {
            cluster.launch_spare(new)?;
        }
        let mut killed: Vec<usize> =
            change.leaving().filter(|_| self.rng.one_in(4)).into_iter().collect();
        cluster.kill(&killed);
        begin(cluster, &self.recorder, staying[0], change).await?;
        if !self.rng.one_in(3) {
            let running = staying.iter().copied().chain(change.leaving());
            let running: Vec<usize> = running.filter(|index| !killed.contains(index)).collect();
            let victim = running[self.rng.below(running.len())];
            sleep(self.span(0, 3_000)).await;
            cluster.kill(&[victim]);
            sleep(span).await;
            cluster.launch(victim)?;
            killed.push(victim);
        }
        finish(cluster, &self.recorder, &staying).await?;
        cluster.set_members(staying)?;
        match change.leaving() {
            Some(old) => retire(cluster, old, killed.contains(&old)).await,
            None => Ok(()),
        }
    }
}

/// Begins a change with the configuration of a node.
async fn begin(
    cluster: &Cluster,
    recorder: &Recorder,
    index: usize,
    change: Change,
) -> Result<(), String> {
    let before = list(cluster, recorder, index).await?.version;
    let Err(why) = nodes(cluster, recorder, index, &change.arguments(cluster)).await else {
        return Ok(());
    };
    // An attempt without an answer can have begun the change. The next one is then refused.
    if list(cluster, recorder, index).await?.version <= before {
        return Err(why);
    }
    recorder.excuse("refusal of a change of nodes that has begun");
    Ok(())
}

/// Waits for the end of the running change, and checks that the cluster has exactly these members.
async fn finish(cluster: &Cluster, recorder: &Recorder, members: &[usize]) -> Result<(), String> {
    nodes(cluster, recorder, members[0], "wait").await?;
    let listed = list(cluster, recorder, members[0]).await?.nodes.into_iter();
    let listed = listed.filter(|node| node.state != MemberState::Waiting);
    let found: BTreeSet<String> = listed.map(|node| node.name).collect();
    let wanted: BTreeSet<String> = members.iter().map(|index| cluster.name(*index)).collect();
    if found != wanted {
        return Err(format!("the change ended with the nodes {found:?} instead of {wanted:?}"));
    }
    Ok(())
}

async fn list(cluster: &Cluster, recorder: &Recorder, index: usize) -> Result<NodesView, String> {
    let output = nodes(cluster, recorder, index, "--json").await?;
    serde_json::from_slice(&output).map_err(|error| format!("nodes --json: {error}"))
}

/// Runs `rookery nodes` with the configuration of a node, and repeats it until it succeeds.
async fn nodes(
    cluster: &Cluster,
    recorder: &Recorder,
    index: usize,
    arguments: &str,
) -> Result<Vec<u8>, String> {
    let until = Instant::now() + WHOLE_WITHIN;
    loop {
        let mut command = cluster.command();
        command.arg("nodes").args(arguments.split(' ')).arg("--config").arg(cluster.config(index));
        let ended = timeout(WHOLE_WITHIN, super::run(command)).await;
        let late = |_| format!("nodes {arguments}: no end after {} s", WHOLE_WITHIN.as_secs());
        match ended.map_err(late)? {
            Err(CommandError { code: TRY_LATER, .. }) if Instant::now() < until => {
                recorder.excuse("retry of `rookery nodes`");
                sleep(AGAIN_AFTER).await;
            }
            ended => return Ok(ended?),
        }
    }
}

/// Checks that a removed node ends and refuses another start. Then empties its data directory, so
/// that the node can join again.
async fn retire(cluster: &mut Cluster, index: usize, was_killed: bool) -> Result<(), String> {
    let name = cluster.name(index);
    if cluster.process(index).is_some() {
        let code = cluster.end(index).await;
        // A killed node can be removed before its restart.
        let is_expected = code == Some(0) || (was_killed && code == REMOVED);
        if !is_expected {
            return Err(format!("node {name} left with exit code {code:?} instead of 0"));
        }
    }
    cluster.launch(index)?;
    let code = cluster.end(index).await;
    if code != REMOVED {
        return Err(format!("removed node {name} started again: exit code {code:?} instead of 3"));
    }
    empty(cluster.data(index)).map_err(|error| error.to_string())
}
