//! `rookery verify`: makes all nodes read their stored state and files, and waits for the repairs.

mod stored_files;

use std::time::Duration;

use actors::clock;
use clap::Args;
use hyper::Method;
use rookery::admin::{NodeScrubView, ScrubRequest, ScrubView};
use serde_json::json;
use tokio::time::sleep;

use self::stored_files::{Begun, Report};
use super::admin::{AdminClient, AdminOptions, parse};
use super::output::{plural, progress};
use super::{Failure, Outcome, say};

const PATH: &str = "/admin/verify";
/// Time between two looks at the progress.
const POLL: Duration = Duration::from_millis(250);
/// Time without a change after which the command stops waiting for repairs.
const REPAIR_WAIT: Duration = Duration::from_secs(60);

/// Arguments of `rookery verify`.
#[derive(Args)]
pub(crate) struct Options {
    /// Also restart the shards that a poison entry has stopped. Their nodes can crash once more.
    #[arg(long)]
    retry: bool,
    /// Print the result as JSON.
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    admin: AdminOptions,
}

/// Verifies all replicas and files.
pub(crate) async fn run(options: Options) -> Outcome {
    let client = AdminClient::connect(&options.admin).await?;
    // For accounts, a missing resource has another exit code.
    let (view, files) =
        verify(&client, options.retry).await.map_err(|it| Failure::new(it.message))?;
    if options.json {
        let mut report = json!(view);
        report["files"] = json!(files.0);
        say(report);
    } else {
        for node in &view.nodes {
            say(summary(&view, node, &files));
            say(format_args!("  read: accounts and messages, {}", files.read_by(&node.name)));
        }
    }
    files.warnings().iter().for_each(|warning| eprintln!("warning: {warning}"));
    for NodeScrubView { name, uncompared, .. } in view.nodes.iter().filter(|it| it.uncompared > 0) {
        eprintln!(
            "warning: node {name} could not compare {} with other replicas; a repair, an election or a full disk \
             prevents this, so run the command again",
            plural(*uncompared, "shard")
        );
    }
    let silent = view.silent.iter().map(|name| {
        format!("node {name} was not verified: start or upgrade it, and repeat the command")
    });
    let errors = view.damage.iter().map(|it| it.text.clone()).chain(silent);
    let errors: Vec<String> = errors.chain(files.errors(&view.silent)).collect();
    if errors.is_empty() { Ok(()) } else { Err(Failure::new(errors.join("\n"))) }
}

async fn verify(client: &AdminClient, retries: bool) -> Result<(ScrubView, Report), Failure> {
    // Both requests come first, so that the nodes complete both after Ctrl-C.
    let files = Begun::request(client).await?;
    let state = verify_state(client, retries).await?;
    let Some(files) = files else { return Ok((state, Report::default())) };
    Ok((state, files.finish().await?))
}

async fn verify_state(client: &AdminClient, retries: bool) -> Result<ScrubView, Failure> {
    let path = if retries { format!("{PATH}?retry") } else { PATH.to_owned() };
    let ScrubRequest { request, .. } = parse(client.call(Method::POST, &path, None).await?)?;
    let look = async || -> Result<ScrubView, Failure> {
        sleep(POLL).await;
        parse(client.call(Method::GET, PATH, None).await?)
    };
    let mut show = progress::line("reading", "shards");
    let mut view = loop {
        let view = look().await?;
        for node in view.nodes.iter().filter(|node| node.request >= request) {
            if let Some(error) = &node.error {
                return Err(Failure::new(format!("node {} cannot continue: {error}", node.name)));
            }
        }
        let read = |node: &NodeScrubView| {
            if node.request < request { 0 } else { node.shard.unwrap_or(view.shards) }
        };
        let done = view.nodes.iter().map(read).min().unwrap_or(view.shards);
        show(done.into(), view.shards.into());
        if done == view.shards {
            break view;
        }
    };
    if view.repairing {
        eprintln!("waiting for the repair of {}", plural(view.damage.len(), "replica"));
    }
    let mut changed = clock::monotonic();
    while view.repairing && clock::monotonic() < changed + REPAIR_WAIT {
        if std::mem::replace(&mut view, look().await?) != view {
            changed = clock::monotonic();
        }
    }
    Ok(view)
}

fn summary(
    view: &ScrubView,
    NodeScrubView { name, found, .. }: &NodeScrubView,
    files: &Report,
) -> String {
    let verdict = if view.damage.iter().any(|it| it.node == *name) || files.is_damaged(name) {
        "damaged"
    } else if *found > 0 || files.has_found_damage(name) {
        "no damage now, but some since its start; check its disk"
    } else if !files.is_complete(name) {
        "accounts and messages are intact, but its files are not verified"
    } else if files.has_lost_any() {
        "its remaining data is intact, but files are lost"
    } else {
        "no damage"
    };
    format!("node {name}: {verdict}")
}
