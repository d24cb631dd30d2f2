//! Findings: the summary of the record of damage, for the other nodes and for the operator.

use crate::damage::{Finding, Report};
use crate::directory;
use crate::ids::UserId;
use crate::mailbox::checkpoint::{RunKey, owner_of};
use crate::shard::state::SCHEDULE_PREFIX;
use crate::store::{DamageLog, Database, ShardDamage};

/// Returns the report of a node, without the progress of its scrub.
#[must_use]
pub fn damage_report(log: &DamageLog) -> Report {
    let damage = log.read();
    let shards = damage.shards.iter().filter_map(|(shard, it)| Some((*shard, finding(it)?)));
    let diverged = damage.shards.iter().filter_map(|(shard, damage)| {
        let (owner, _) = damage.diverged.first()?;
        Some((*shard, (owner.clone(), damage.diverged.iter().map(|(_, node)| *node).collect())))
    });
    Report {
        shards: shards.collect(),
        has_damaged_database: damage.database != Database::Whole,
        diverged: diverged.collect(),
        working: log.working(),
        found: log.found(),
        ..Report::default()
    }
}

/// Describes the value of any key of a shard.
pub(crate) fn describe_value(key: &[u8]) -> String {
    match (RunKey::parse(key), owner_of(key), key.first()) {
        (Some(run), ..) => run.describe(),
        (_, Some(owner), _) => mailbox(&owner),
        (.., Some(&directory::KEY_PREFIX)) => "a block of the directory".to_owned(),
        (.., Some(&SCHEDULE_PREFIX)) => "the schedule of the shard".to_owned(),
        _ => "a part of the shard's head".to_owned(),
    }
}

fn finding(damage: &ShardDamage) -> Option<Finding> {
    if let Some(poison) = damage.poison.filter(|poison| poison.stops_replica) {
        return Some(Finding::Poisoned(poison.index));
    }
    if damage.lacks_state {
        let cause = damage.values.first().map(|key| describe_value(key));
        return Some(cause.map_or(Finding::NoState, Finding::Stalled));
    }
    if let Some(owner) = &damage.stalled_by {
        return Some(Finding::Stalled(mailbox(owner)));
    }
    let first = match damage.mailboxes.first() {
        Some(owner) => mailbox(owner),
        None => describe_value(damage.values.first()?),
    };
    Some(Finding::Unreadable(match damage.values.len().max(damage.mailboxes.len()) {
        1 => first,
        count => format!("at least {count} values, such as {first}"),
    }))
}

fn mailbox(owner: &UserId) -> String {
    format!("the mailbox of {owner}")
}
