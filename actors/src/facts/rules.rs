//! Comparison of settings: differences between two nodes, and their severity.

use bytes::Bytes;

use super::{Facts, Field};
use crate::codec;

/// Milliseconds of a day.
const DAY: u64 = 24 * 60 * 60 * 1000;

/// Problem with another node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Problem {
    /// Name of the setting, as in `cluster.toml`, or of another subject.
    pub subject: &'static str,
    /// Whether the two nodes must not exchange data.
    pub separates: bool,
    /// Description with both nodes, both values and the consequence.
    pub text: String,
}

/// Setting that must be equal on all nodes.
struct Setting {
    field: u16,
    name: &'static str,
    kind: Kind,
    /// Whether different values can lose or mix up data.
    separates: bool,
    /// Consequence of different values.
    effect: &'static str,
}

/// Type of a value, for messages.
#[derive(Clone, Copy)]
enum Kind {
    Number,
    /// Milliseconds, shown as days.
    Days,
    /// Bytes, shown as MiB.
    MiB,
    Text,
    Names,
    /// Hash that must not be shown.
    Secret,
}

const fn setting<T>(
    field: &Field<T>,
    name: &'static str,
    kind: Kind,
    separates: bool,
    effect: &'static str,
) -> Setting {
    Setting { field: field.number, name, kind, separates, effect }
}

const SEPARATES: bool = true;
const WARNS: bool = false;

/// All settings that are compared.
const SETTINGS: &[Setting] = &[
    setting(
        &super::SHARDS,
        "cluster.shards",
        Kind::Number,
        SEPARATES,
        "the nodes would look for the same user in different shards",
    ),
    setting(
        &super::REPLICAS,
        "cluster.replicas",
        Kind::Number,
        SEPARATES,
        "the nodes would store the same shard in different places",
    ),
    setting(
        &super::NODES,
        "the order of the [[node]] sections",
        Kind::Names,
        SEPARATES,
        "the nodes would take each other for other ones",
    ),
    setting(
        &super::EXPIRY,
        "mailbox.expiry_days",
        Kind::Days,
        WARNS,
        "the longer time applies until they are equal",
    ),
    setting(
        &super::HISTORY,
        "mailbox.history_days",
        Kind::Days,
        WARNS,
        "the longer time applies until they are equal",
    ),
    setting(
        &super::ENTRIES_MAX,
        "mailbox.entries_max",
        Kind::Number,
        WARNS,
        "the limit of a mailbox depends on the node that leads its shard",
    ),
    setting(
        &super::BYTES_MAX,
        "mailbox.bytes_max_mib",
        Kind::MiB,
        WARNS,
        "the limit of a mailbox depends on the node that leads its shard",
    ),
    setting(
        &super::STORED_MAX,
        "mailbox.stored_max_mib",
        Kind::MiB,
        WARNS,
        "the limit of an account depends on the node that leads its shard",
    ),
    setting(
        &super::GROUPS_MAX,
        "mailbox.groups_max",
        Kind::Number,
        WARNS,
        "the limit of an account depends on the node that leads its shard",
    ),
    setting(
        &super::DURABILITY,
        "storage.durability",
        Kind::Text,
        WARNS,
        "a power cut can lose confirmed messages",
    ),
    setting(
        &super::TICK,
        "raft.tick_ms",
        Kind::Number,
        WARNS,
        "working shard leaders may be replaced",
    ),
    setting(
        &super::ELECTION_TICKS,
        "raft.election_ticks",
        Kind::Number,
        WARNS,
        "working shard leaders may be replaced",
    ),
    setting(
        &super::HEARTBEAT_TICKS,
        "raft.heartbeat_ticks",
        Kind::Number,
        WARNS,
        "working shard leaders may be replaced",
    ),
    setting(&super::PROBE, "link.probe_ms", Kind::Number, WARNS, "working links may be closed"),
    setting(
        &super::SUSPECT,
        "link.suspect_ms",
        Kind::Number,
        WARNS,
        "one node notices failures later than the other",
    ),
    setting(
        &super::TOKEN_SECRET,
        "auth.token_secret",
        Kind::Secret,
        WARNS,
        "each node refuses the tokens of the other",
    ),
    setting(
        &super::OLD_SECRETS,
        "auth.old_secrets",
        Kind::Secret,
        WARNS,
        "one node refuses tokens that the other accepts",
    ),
    setting(
        &super::PUSH_SECRET,
        "push.secret",
        Kind::Secret,
        WARNS,
        "the push service refuses the requests of one node",
    ),
];

impl Kind {
    /// Returns the value for a message, or `None` if it is secret.
    fn text(self, value: &Bytes) -> Option<String> {
        let number = || codec::decode::<u64>(value);
        let text = match self {
            Self::Number => number().map(|number| number.to_string()),
            Self::Days => number().map(|ms| match ms % DAY {
                0 => (ms / DAY).to_string(),
                _ => format!("{ms} ms"),
            }),
            Self::MiB => number().map(|bytes| (bytes >> 20).to_string()),
            Self::Text => codec::decode::<String>(value),
            Self::Names => codec::decode::<Vec<String>>(value).map(|names| names.join(", ")),
            Self::Secret => return None,
        };
        Some(text.unwrap_or_else(|_| "unreadable".to_owned()))
    }
}

/// Returns the differences between the facts of two nodes. `me` and `node` are their names.
/// Ignores settings that only one of them reports.
#[must_use]
pub fn compare(own: &Facts, theirs: &Facts, me: &str, node: &str) -> Vec<Problem> {
    let differs = |setting: &Setting| {
        let (mine, other) = (own.0.get(&setting.field)?, theirs.0.get(&setting.field)?);
        // After its first change, the map has the number of replicas.
        let is_in_map = setting.field == super::REPLICAS.number
            && (own.has(super::MAP) || theirs.has(super::MAP));
        if mine == other || is_in_map {
            return None;
        }
        let Setting { name, effect, .. } = setting;
        let text = match (setting.kind.text(mine), setting.kind.text(other)) {
            (Some(mine), Some(other)) => {
                format!("{name} is {mine} on node {me} and {other} on node {node}: {effect}")
            }
            _ => format!("{name} of node {me} differs from that of node {node}: {effect}"),
        };
        Some(Problem { subject: setting.name, separates: setting.separates, text })
    };
    SETTINGS.iter().filter_map(differs).chain(levels(own, theirs, me, node)).collect()
}

/// Returns a problem if no level is known to both programs.
fn levels(own: &Facts, theirs: &Facts, me: &str, node: &str) -> Option<Problem> {
    let range =
        |facts: &Facts| Some((facts.get(super::OLDEST_LEVEL)?, facts.get(super::NEWEST_LEVEL)?));
    // The first release reports no range.
    let (mine, other) = (range(own)?, range(theirs).unwrap_or_default());
    let (older, newer) = if mine.1 < other.0 {
        (me, node)
    } else if other.1 < mine.0 {
        (node, me)
    } else {
        return None;
    };
    let text = format!(
        "the program of node {older} is too old for that of node {newer}: install the same \
         version on all nodes"
    );
    Some(Problem { subject: "version", separates: true, text })
}

/// Returns the problem with a node that sends no facts.
#[must_use]
pub fn silent(node: &str) -> Problem {
    let text = format!(
        "node {node} runs an older program that does not report its settings: stop all nodes and \
         start them with the same version"
    );
    Problem { subject: "version", separates: true, text }
}

/// Returns the problem with a node that has another cookie, or another setting for encryption.
#[must_use]
pub fn cookie(me: &str, node: &str) -> Problem {
    let text = format!(
        "cluster.cookie of node {me} differs from that of node {node}, or link.encrypted does: the \
         nodes refuse each other"
    );
    Problem { subject: "cluster.cookie", separates: true, text }
}

/// Returns the problem with a node that has started with an older copy of its data directory.
#[must_use]
pub fn outdated(node: &str, missing: u64) -> Problem {
    let text = format!(
        "the data directory of node {node} is an older copy that lacks {missing} confirmed \
         entries: move it away and start the node, which then copies its data from the other nodes"
    );
    Problem { subject: "data directory", separates: true, text }
}
