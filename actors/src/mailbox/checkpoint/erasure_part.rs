//! Erasure part of a checkpoint's head: erased messages, runs to purge, and former members.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::RunList;
use crate::features::groups::FormerMembers;
use crate::ids::{Number, Timestamp};

/// Ninth part of a head: the runs of erased messages with the absolute number of the
/// first one, the runs of log entries to purge (`PurgeSchedule`), and the former members of a
/// group.
#[derive(Default, Serialize, Deserialize)]
pub(super) struct ErasurePart {
    pub(super) first: u64,
    pub(super) rows: RunList,
    pub(super) to_purge: BTreeMap<Number, Timestamp>,
    pub(super) former: FormerMembers,
}
