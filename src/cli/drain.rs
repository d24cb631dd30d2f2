//! `rookery drain`: moves clients and shard leaderships away from a node, and shows the progress.

use std::time::{Duration, Instant};

use actors::clock;
use clap::Args;
use hyper::Method;
use rookery::admin::{ClusterView, NodeState};
use serde_json::json;
use tokio::time::sleep;

use super::admin::{AdminClient, AdminOptions};
use super::output::plural;
use super::{Failure, Outcome, say};

/// Time between two looks at the node.
const POLL: Duration = Duration::from_millis(500);
/// Time without progress after which the command ends. More than the notice for load balancers.
const STUCK: Duration = Duration::from_secs(300);

/// Arguments of `rookery drain`.
#[derive(Args)]
pub(crate) struct Options {
    /// Name of the node.
    node: String,
    /// End the drain: the node accepts clients and shard leaderships again.
    #[arg(long)]
    undo: bool,
    /// Drain the node even if some shards then lose their majority.
    #[arg(long, conflicts_with = "undo")]
    anyway: bool,
    /// Print the progress as JSON, one object per line.
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    admin: AdminOptions,
}

/// Rest on a draining node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Remainder {
    /// Shard leaderships that another node can take over.
    leads: usize,
    clients: u32,
}

impl Remainder {
    fn of(view: &ClusterView) -> Self {
        let led = view.shards.iter().filter(|shard| {
            shard.leader.as_deref() == Some(&view.node) && shard.replicas.len() > 1
        });
        let node = view.nodes.iter().find(|node| node.name == view.node);
        Self { leads: led.count(), clients: node.map_or(0, |node| node.sessions) }
    }

    const fn is_empty(self) -> bool {
        self.leads == 0 && self.clients == 0
    }
}

/// Drains a node, or ends its drain.
pub(crate) async fn run(options: Options) -> Outcome {
    let name = &options.node;
    let client = AdminClient::connect(&options.admin).await?.of_node(name).await?;
    // For accounts, this status has another exit code.
    let refused = |refused: Failure| Failure::new(refused.message);
    if options.undo {
        client.call(Method::DELETE, "/admin/drain", None).await.map_err(refused)?;
        eprintln!("node {name} accepts clients again");
        return Ok(());
    }
    let path = if options.anyway { "/admin/drain?anyway" } else { "/admin/drain" };
    client.call(Method::POST, path, None).await.map_err(refused)?;
    eprintln!("node {name} is draining, also after Ctrl-C; --undo ends it");
    follow(&client, &options).await?;
    eprintln!("node {name} is empty: stop or upgrade it now, or end the drain with --undo");
    Ok(())
}

/// Shows the progress until the node is empty.
async fn follow(client: &AdminClient, options: &Options) -> Outcome {
    let name = &options.node;
    let mut before: Option<(Remainder, Instant)> = None;
    loop {
        let view = client.cluster().await?;
        let is_draining = |node: &rookery::admin::NodeView| node.state == NodeState::Draining;
        if !view.nodes.iter().any(|node| node.name == *name && is_draining(node)) {
            return Err(Failure::new(format!("somebody has ended the drain of node {name}")));
        }
        let left = Remainder::of(&view);
        if before.is_none_or(|(before, _)| before != left) {
            show(options, left);
            before = Some((left, clock::monotonic()));
        }
        if left.is_empty() {
            return Ok(());
        }
        if before
            .is_some_and(|(_, since)| clock::monotonic().saturating_duration_since(since) > STUCK)
        {
            return Err(Failure::new(format!(
                "{} and {} stay on node {name}; if you stop it now, they move without notice",
                plural(left.leads, "shard leadership"),
                plural(left.clients as usize, "client"),
            )));
        }
        sleep(POLL).await;
    }
}

fn show(options: &Options, Remainder { leads, clients }: Remainder) {
    if options.json {
        say(json!({"node": options.node, "leads": leads, "sessions": clients}));
    } else {
        let leads = plural(leads, "shard leadership");
        say(format_args!("{leads} and {} left", plural(clients as usize, "client")));
    }
}
