//! `rookery verify`: makes all nodes read their stored state, and waits for the repairs.

use std::time::Duration;

use actors::clock;
use clap::Args;
use hyper::Method;
use rookery::admin::{NodeScrubView, ScrubRequest, ScrubView};
use serde_json::json;
use tokio::time::sleep;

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
    /// Also start the shards that a poison entry has stopped. Their nodes can crash once more.
    #[arg(long)]
    retry: bool,
    /// Print the result as JSON.
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    admin: AdminOptions,
}

/// Verifies all replicas.
pub(crate) async fn run(options: Options) -> Outcome {
    let client = AdminClient::connect(&options.admin).await?;
    // For accounts, a missing resource has another exit code.
    let view = verify(&client, options.retry).await.map_err(|it| Failure::new(it.message))?;
    if options.json {
        say(json!(view));
    } else {
        view.nodes.iter().for_each(|node| say(summary(&view, node)));
    }
    for NodeScrubView { name, uncompared, .. } in view.nodes.iter().filter(|it| it.uncompared > 0) {
        eprintln!(
            "warning: node {name} could not compare {} with other replicas; a repair or an election \
             prevents this, so run the command again",
            plural(*uncompared, "shard")
        );
    }
    let silent = view.silent.iter().map(|name| {
        format!("node {name} was not verified: start or upgrade it, and repeat the command")
    });
    let errors: Vec<String> = view.damage.iter().map(|it| it.text.clone()).chain(silent).collect();
    if errors.is_empty() { Ok(()) } else { Err(Failure::new(errors.join("\n"))) }
}

async fn verify(client: &AdminClient, retries: bool) -> Result<ScrubView, Failure> {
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

fn summary(view: &ScrubView, NodeScrubView { name, found, .. }: &NodeScrubView) -> String {
    match found {
        _ if view.damage.iter().any(|it| it.node == *name) => format!("node {name}: damaged"),
        0 => format!("node {name}: no damage"),
        _ => format!("node {name}: no damage now, but some since its start; check its disk"),
    }
}
