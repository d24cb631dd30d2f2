//! Node change: follows a change of the nodes until it ends.

use std::time::Duration;

use actors::clock;
use hyper::Method;
use rookery::admin::{MemberState, MemberView, NodesView};
use serde_json::json;
use tokio::time::sleep;

use super::{AdminClient, parse};
use crate::cli::output::plural;
use crate::cli::{Failure, Outcome};

/// Time between two looks at a running change.
const POLL: Duration = Duration::from_millis(300);
/// Time without an answer of any node after which the command stops following a change.
const SILENT_FOR: Duration = Duration::from_secs(30);
/// Time without a copied file after which a command stops waiting for the files.
const STALLED_FOR: Duration = Duration::from_secs(600);
const STALLED: &str =
    "the nodes have changed, but files do not get their copies; run `rookery status`";

/// Highest number of shards in place under one version of the map. Only leaders report their
/// shards, so a shard is missing in the count while it changes its leader.
#[derive(Default)]
struct PeakProgress {
    version: u64,
    shards: usize,
}

impl PeakProgress {
    /// Takes a reported count, and returns the count to show.
    fn update(&mut self, version: u64, shards: usize) -> usize {
        let before = if version == self.version { self.shards } else { 0 };
        *self = Self { version, shards: shards.max(before) };
        self.shards
    }
}

pub(crate) async fn view(client: &AdminClient) -> Result<NodesView, Failure> {
    parse(client.call(Method::GET, "/admin/nodes", None).await?)
}

/// Shows the progress until the map has this version, no change is running, and all files have
/// their copies. Asks the other nodes if the first one stops.
pub(crate) async fn follow(
    mut client: AdminClient,
    version: u64,
    print: impl Fn(&str),
    json: bool,
) -> Outcome {
    let (mut urls, mut shown, mut heard) = (Vec::new(), String::new(), clock::monotonic());
    let (mut furthest, mut moved) = (PeakProgress::default(), clock::monotonic());
    loop {
        match view(&client).await {
            Ok(mut view) => {
                view.shards_in_place = furthest.update(view.version, view.shards_in_place);
                let line = if json { json!(view).to_string() } else { progress(&view) };
                if view.version >= version && line != shown {
                    print(&line);
                    moved = clock::monotonic();
                }
                if view.version >= version && !view.is_unfinished() {
                    warn_of_lost_files(&view);
                    return Ok(());
                }
                if !view.changing && moved.elapsed() > STALLED_FOR {
                    return Err(Failure::new(STALLED));
                }
                let members =
                    view.nodes.into_iter().filter(|node| node.state != MemberState::Waiting);
                urls =
                    members.map(|node| node.admin_url).chain([client.url().to_owned()]).collect();
                (shown, heard) = (line, clock::monotonic());
            }
            Err(failure) if urls.is_empty() || heard.elapsed() > SILENT_FOR => return Err(failure),
            Err(_) => {
                client = client.at(urls[0].clone());
                urls.rotate_left(1);
            }
        }
        sleep(POLL).await;
    }
}

fn warn_of_lost_files(view: &NodesView) {
    if let Some(files) = view.files.as_ref().filter(|files| files.lost > 0) {
        let files = plural(files.lost as usize, "file");
        eprintln!("warning: no node has a copy of {files}: see `rookery files lost --help`");
    }
}

/// Returns one line about the running change, or about the cluster without one.
pub(crate) fn progress(view: &NodesView) -> String {
    if !view.changing {
        let nodes = plural(names(view, |node| node.state != MemberState::Waiting).len(), "node");
        let copies = if view.copies == 1 { "copy" } else { "copies" };
        let state = files_progress(view).unwrap_or_else(|| "no change is running".to_owned());
        return format!("{nodes} with {} {copies} of each shard; {state}", view.copies);
    }
    let line = format!("{} of {} shards are in place", view.shards_in_place, view.shards);
    let named = |is_wanted: fn(&MemberView) -> bool| {
        Some(names(view, is_wanted).join(" ")).filter(|names| !names.is_empty())
    };
    if let Some(down) = named(|node| node.state == MemberState::Leaving && !node.up) {
        format!(
            "{line}; start {down} again, or continue without its files: rookery nodes remove {down}"
        )
    } else if let Some(down) = named(|node| node.state != MemberState::Lost && !node.up) {
        format!("{line}; waiting for a connection to {down}")
    } else if let Some(leaving) = named(|node| node.state == MemberState::Leaving)
        .filter(|_| view.shards_in_place == view.shards)
    {
        format!("{line}; waiting for the files and clients of {leaving}")
    } else if let Some(files) = files_progress(view) {
        format!("{line}; {files}")
    } else {
        line
    }
}

/// Returns what the photos and files still need, if anything.
fn files_progress(view: &NodesView) -> Option<String> {
    let files = view.files.as_ref()?;
    if files.counting {
        return Some("counting the photos and files".to_owned());
    }
    let short = files.short.max(files.in_one_zone.unwrap_or_default());
    (short > 0).then(|| format!("waiting for the copies of {}", plural(short as usize, "file")))
}

pub(crate) fn names(view: &NodesView, is_wanted: impl Fn(&MemberView) -> bool) -> Vec<&str> {
    view.nodes.iter().filter(|node| is_wanted(node)).map(|node| node.name.as_str()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn progress_goes_back_only_when_another_change_begins() {
        let mut furthest = PeakProgress::default();
        let reported = [(2, 3), (2, 8), (2, 6), (2, 9), (3, 1), (3, 0)];
        let shown = reported.map(|(version, shards)| furthest.update(version, shards));
        assert_eq!(shown, [3, 8, 8, 9, 1, 1]);
    }
}
