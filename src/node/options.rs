//! Options: settings of the chat core, from the configuration.

use std::sync::Arc;

use actors::clock;
use actors::cluster::Timing;
use actors::ids::NodeId;
use actors::mailbox::rules::{LARGE_GROUP, Policy};
use actors::node as chat;
use actors::shard::leader::Quota;
use actors::shard::replica::Pace;
use actors::shard::worker::{self, Settings};
use actors::store::{DiskTrust, Durability, StoreError, StoreOptions};
use actors::user::rules::Limits as UserLimits;

use super::facts;
use crate::config::{self, Config};
use crate::{admin, log_queue};

/// Maximum number of threads that read mailboxes. Below it, their number grows with the workers.
const READERS_MAX: usize = 32;

/// Returns the options of the chat core.
pub(super) fn of(
    config: &Config,
    me: NodeId,
    own: &config::Node,
    joins: bool,
    listener: std::net::TcpListener,
    push: Option<worker::Push>,
) -> chat::Options {
    let mut store = StoreOptions::new(Arc::new(|error: StoreError| {
        tracing::error!(%error, "disk failure: stopping the node at once");
        log_queue::exit(1);
    }));
    store.journal.durability = match config.storage.durability {
        config::Durability::Disk => Durability::Disk,
        config::Durability::Memory => Durability::Memory,
    };
    store.journal.journal_bytes = config.storage.journal;
    store.journal.wrote = Some(|took| {
        metrics::histogram!("rookery_journal_write_seconds").record(took.as_secs_f64());
    });
    // This number follows the affinity of the process and the quota of its control group.
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    let workers = config.process.workers_on(cores);
    store.checkpoints.readers = (store.checkpoints.readers * workers).min(READERS_MAX);
    if config.storage.unsafe_disk {
        store.disk = DiskTrust::Unsafe;
    }
    let window = u16::try_from(config.limits.window).unwrap_or(u16::MAX);
    let settings = Settings {
        pace: Pace {
            election_ticks: config.raft.election_ticks as usize,
            heartbeat_ticks: config.raft.heartbeat_ticks as usize,
            ..Pace::default()
        },
        tick: config.raft.tick,
        quota: quota(config),
        policy: Policy { expiry: config.mailbox.expiry, history: config.mailbox.history },
        large_group: LARGE_GROUP,
        limits: UserLimits { window, ..UserLimits::default() },
        checkpoint_every: config.storage.checkpoint,
        memory_budget: usize::try_from(config.storage.memory_budget).unwrap_or(usize::MAX),
        clock: clock::system(),
        levels: admin::levels_at_start(config),
        push,
    };
    chat::Options {
        cluster: config.cluster.name.clone(),
        me,
        members: config.nodes.iter().map(config::Node::contact).collect(),
        joins,
        peers: config.cluster.peers.clone(),
        cookie: config.cluster.cookie.reveal().to_owned(),
        encrypts: config.link.encrypted,
        listener,
        data: own.data.clone(),
        shards: config.cluster.shards,
        replicas: config.cluster.replicas,
        workers,
        settings,
        facts: facts::with_zone(facts::of(config), own),
        store,
        timing: Timing::new(config.link.probe, config.link.suspect),
    }
}

fn quota(Config { mailbox, .. }: &Config) -> Quota {
    Quota {
        entries_max: mailbox.entries_max.into(),
        bytes_max: mailbox.bytes_max,
        stored_max: match mailbox.stored_max {
            0 => 32 * mailbox.bytes_max,
            bytes => bytes,
        },
        groups_max: mailbox.groups_max.into(),
        erase_within: mailbox.erase_within,
        ..Quota::default()
    }
}
