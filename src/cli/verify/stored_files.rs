//! Stored files in `rookery verify`: makes all nodes read them, and waits for the repairs.

use std::time::Duration;

use actors::clock;
use actors::files::DIRECTORIES;
use hyper::{Method, StatusCode};
use rookery::media::{FileVerification, NodeVerification, VerificationState as State};
use tokio::time::sleep;

use super::{POLL, REPAIR_WAIT};
use crate::cli::Failure;
use crate::cli::admin::{ANSWER_WITHIN, AdminClient, other_version, parse};
use crate::cli::output::{plural, progress, size};

const PATH: &str = "/admin/media/verify";
/// Time without any progress report after which the command stops waiting for a silent node.
const SILENCE_WAIT: Duration = Duration::from_secs(15);

/// Verification that the nodes have begun.
pub(super) struct Begun {
    /// Client of the node that asks the others.
    client: AdminClient,
    /// Nodes that have missed the request. Their later reports are about an earlier one.
    absent: Vec<NodeVerification>,
}

/// Result of the verification. It has no nodes if no reachable node can verify files.
#[derive(Default)]
pub(super) struct Report(pub(super) FileVerification);

impl Begun {
    /// Makes all nodes read their files. `None` if no reachable node knows the call.
    pub(super) async fn request(client: &AdminClient) -> Result<Option<Self>, Failure> {
        let others = client.all().into_iter().filter(|other| other.url() != client.url());
        for asked in std::iter::once(client.clone()).chain(others) {
            let view: FileVerification =
                match asked.send(Method::POST, PATH, None, ANSWER_WITHIN).await {
                    Ok((StatusCode::OK, body)) => {
                        serde_json::from_slice(&body).map_err(other_version)?
                    }
                    Ok((StatusCode::NOT_FOUND, _)) => continue,
                    _ if asked.url() != client.url() => continue,
                    Ok((status, body)) => return Err(asked.refusal(status, &body)),
                    Err(failure) => return Err(failure),
                };
            let has_missed =
                |it: &NodeVerification| !matches!(it.state, State::Reading | State::Done);
            let absent = view.nodes.into_iter().filter(has_missed).collect();
            return Ok(Some(Self { client: asked, absent }));
        }
        Ok(None)
    }

    /// Waits until the nodes have read their files, and have replaced the damaged copies.
    pub(super) async fn finish(self) -> Result<Report, Failure> {
        let (mut show, mut heard) =
            (progress::line("reading", "folders of files"), clock::monotonic());
        let mut report = loop {
            let report = self.look().await?;
            let reading = report.nodes(State::Reading).map(|node| node.directories).min();
            let has_fallen_silent = report.nodes(State::Silent).any(|it| !self.absent.contains(it));
            if let Some(done) = reading {
                heard = clock::monotonic();
                show(done.min(DIRECTORIES - 1).into(), DIRECTORIES.into());
            } else if !has_fallen_silent || clock::monotonic() > heard + SILENCE_WAIT {
                show(DIRECTORIES.into(), DIRECTORIES.into());
                break report;
            }
            sleep(POLL).await;
        };
        if let Some(files @ 1..) = report.unrepaired() {
            eprintln!("waiting for the repair of {}", plural(files as usize, "file"));
        }
        let (mut changed, mut fewest) = (clock::monotonic(), report.0.short.unwrap_or(u64::MAX));
        while report.is_unsettled() && clock::monotonic() < changed + REPAIR_WAIT {
            sleep(POLL).await;
            let FileVerification { lost, short, .. } = self.look().await?.0;
            if lost.is_some() {
                (report.0.lost, report.0.short) = (lost, short);
            }
            if let Some(short) = short.filter(|short| *short < fewest) {
                (changed, fewest) = (clock::monotonic(), short);
            }
        }
        Ok(report)
    }

    async fn look(&self) -> Result<Report, Failure> {
        let mut view: FileVerification = parse(self.client.call(Method::GET, PATH, None).await?)?;
        for node in &mut view.nodes {
            if let Some(absent) = self.absent.iter().find(|absent| absent.name == node.name) {
                node.clone_from(absent);
            }
        }
        Ok(Report(view))
    }
}

impl Report {
    /// Returns whether a node has set a copy aside since its start.
    pub(super) fn has_found_damage(&self, name: &str) -> bool {
        self.node(name).is_some_and(|node| node.found > 0)
    }

    /// Returns whether the damage of a node has left files with too few copies, or with none.
    pub(super) fn is_damaged(&self, name: &str) -> bool {
        match self.0.lost.zip(self.0.short) {
            Some(missing) => self.has_found_damage(name) && missing != (0, 0),
            // Without a count, the repair of new damage is not proven.
            None => self.node(name).is_some_and(|node| node.damaged > 0),
        }
    }

    /// Returns whether a file has no copy on any node.
    pub(super) fn has_lost_any(&self) -> bool {
        self.0.lost > Some(0)
    }

    /// Returns whether a node has read all of its files.
    pub(super) fn is_complete(&self, name: &str) -> bool {
        self.node(name).is_some_and(|node| node.state == State::Done && node.error.is_none())
    }

    /// Returns the files that a node has read, such as `12 intact files (3 MiB)`.
    pub(super) fn read_by(&self, name: &str) -> String {
        let Some(node) = self.node(name).filter(|node| node.state == State::Done) else {
            return "no files".to_owned();
        };
        let intact =
            format!("{} ({})", plural(node.files as usize, "intact file"), size(node.bytes));
        match node.damaged {
            0 => intact,
            damaged => format!("{intact}, {}", plural(damaged as usize, "damaged file")),
        }
    }

    /// Returns a line about each group of copies that was not read, although no damage is known.
    pub(super) fn warnings(&self) -> Vec<String> {
        let all = self.0.nodes.is_empty().then_some(
            "no files were read, because the asked node runs an earlier version, or without files; \
             see `rookery status`, or name another node with --url",
        );
        let bucket = self.0.in_bucket.then_some("the files in the bucket were not read");
        let short = self.0.short.filter(|short| *short > 0 && self.unrepaired().is_none());
        let short = short.map(|short| {
            format!("{} with too few copies; see `rookery status`", plural(short as usize, "file"))
        });
        all.into_iter().chain(bucket).map(str::to_owned).chain(short).collect()
    }

    /// Returns the reasons why the files are not known to be intact. Leaves out the nodes that are
    /// `down`.
    pub(super) fn errors(&self, down: &[String]) -> Vec<String> {
        let running = self.0.nodes.iter().filter(|node| !down.contains(&node.name));
        let mut errors: Vec<String> = running.filter_map(failure_of).collect();
        if let Some(lost @ 1..) = self.0.lost {
            errors.push(format!(
                "{} lost: no node has an intact copy\n  to do: if a disk is not mounted, mount it; \
                 otherwise run `rookery files lost --from BACKUP` with the directory or bucket of \
                 your backups",
                plural(lost as usize, "file")
            ));
        }
        if let Some(short @ 1..) = self.unrepaired() {
            errors.push(format!(
                "{} with too few copies after damage; `rookery status` shows the repair and its obstacles",
                plural(short as usize, "file")
            ));
        }
        if self.lacks_count() {
            errors
                .push("the copies of the files were not counted; see `rookery status`".to_owned());
        }
        errors
    }

    /// Returns the number of files with too few copies, if damage can be the reason.
    fn unrepaired(&self) -> Option<u64> {
        self.0.short.filter(|_| self.0.nodes.iter().any(|node| node.found > 0))
    }

    /// Returns whether the count of the copies is missing, although all nodes answer.
    fn lacks_count(&self) -> bool {
        let all_answer = !self.0.nodes.is_empty() && self.nodes(State::Silent).next().is_none();
        all_answer && self.0.lost.is_none()
    }

    /// Returns whether waiting can still lead to success.
    fn is_unsettled(&self) -> bool {
        let has_failed = self.0.nodes.iter().any(|node| failure_of(node).is_some());
        !has_failed && (self.lacks_count() || self.unrepaired() > Some(0))
    }

    fn node(&self, name: &str) -> Option<&NodeVerification> {
        self.0.nodes.iter().find(|node| node.name == name)
    }

    fn nodes(&self, state: State) -> impl Iterator<Item = &NodeVerification> {
        self.0.nodes.iter().filter(move |node| node.state == state)
    }
}

/// Returns the reason why a node has not read all of them.
fn failure_of(
    NodeVerification { name, state, error, unreadable, .. }: &NodeVerification,
) -> Option<String> {
    Some(match (state, error) {
        (State::Done, None) => return None,
        (State::Done, Some(error)) if *unreadable > 0 => {
            format!("node {name} could not read {}: {error}", plural(*unreadable as usize, "file"))
        }
        (State::Done, Some(error)) => format!("node {name} could not read all files: {error}"),
        (_, Some(error)) => format!(
            "the files of node {name} were not read ({error}); check its `media_listen` and its log"
        ),
        (_, None) => {
            format!("node {name} has restarted while it read its files; repeat the command")
        }
    })
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn report(b: Value, lost: Option<u64>, short: Option<u64>) -> Report {
        let nodes = [json!({"name": "a", "state": "done", "files": 2, "bytes": 9}), b];
        let view = json!({"nodes": nodes, "in_bucket": false, "lost": lost, "short": short});
        Report(serde_json::from_value(view).unwrap())
    }

    #[test]
    fn a_silent_node_has_read_no_files() {
        let report = report(json!({"name": "b", "state": "silent"}), Some(0), Some(0));
        assert_eq!(
            [report.read_by("a"), report.read_by("b")],
            ["2 intact files (1 MiB)", "no files"]
        );
        assert!(!report.is_complete("b"));
    }

    #[test]
    fn a_node_that_has_not_read_its_files_is_an_error() {
        for (b, text) in [
            (json!({"name": "b", "state": "idle"}), "has restarted"),
            (json!({"name": "b", "state": "silent", "error": "refused"}), "media_listen"),
            (json!({"name": "b", "state": "done", "error": "denied"}), "could not read all"),
        ] {
            let report = report(b, Some(0), Some(0));
            assert!(report.errors(&[]).concat().contains(text), "{text}");
            assert!(report.errors(&["b".to_owned()]).is_empty(), "the node is reported as down");
        }
    }

    #[test]
    fn missing_copies_are_awaited_only_after_damage_and_a_missing_count_always() {
        for (found, count, is_awaited) in [(0, Some(1), false), (1, Some(1), true), (0, None, true)]
        {
            let b = json!({"name": "b", "state": "done", "found": found});
            let report = report(b, count.map(|_| 0), count);
            assert_eq!(report.is_unsettled(), is_awaited);
            assert_eq!(report.errors(&[]).len(), usize::from(is_awaited));
            assert_eq!(report.warnings().len(), usize::from(!is_awaited));
        }
    }

    #[test]
    fn without_a_count_only_new_damage_marks_a_node() {
        for damaged in [0, 1] {
            let b = json!({"name": "b", "state": "done", "found": 1, "damaged": damaged});
            assert_eq!(report(b, None, None).is_damaged("b"), damaged > 0);
        }
    }
}
