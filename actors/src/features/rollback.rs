//! Rollback: renews a mailbox whose data has gone back to an older copy, such as a disk snapshot.
//!
//! After a rollback, the log gives the numbers of the lost entries to new ones. A position alone
//! cannot show this, so it carries the [`EntryMark`] of its entry.
//!
//! 1. The leader compares the mark with its own entry (`shard/leader/branch_checks.rs`).
//! 2. A position from a lost branch acknowledges nothing, and the leader proposes `Change::Renew`.
//! 3. The mailbox gets a new epoch, as in a restore, and all its sessions end.

use std::convert::Infallible;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::change::Change;
use super::request::{propose, requests};
use super::{Applied, Events, Feature, Features, Now};
use crate::ids::{Number, Timestamp, UserId};
use crate::message::EntryMark;

/// Minimum time between two renewals that devices cause. Any client can forge a mark.
const REPORTS_APART: Duration = Duration::from_hours(6);

requests! {
    /// Gets the mark of an entry, if that is in memory.
    GetMark { n: Number } -> Option<EntryMark>, to User;

    /// Renews a mailbox at the request of an operator.
    RenewMailbox {} -> (), to Any,
        |view| propose(Change::Renew { epoch: view.epoch, is_reported: false });

    /// Lists a page of the owners of all mailboxes in alphabetical order, and whether more follow.
    ListMailboxes { after: Option<UserId>, limit: u16 } -> (Vec<UserId>, bool),
        to Shard;
}

/// Time of the last renewal that a device has caused. 0 if there was none.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct LastRenewal(Timestamp);

impl LastRenewal {
    /// Records a renewal that a device causes. Returns false if it is too early for one.
    pub(crate) fn admit(&mut self, now: Timestamp) -> bool {
        let is_due = *self == Self::default() || now.distance(self.0) >= REPORTS_APART;
        if is_due {
            self.0 = now;
        }
        is_due
    }
}

/// The queue applies the renewal, so the feature has no command.
impl Feature for LastRenewal {
    type Call = Infallible;

    fn apply(_: &mut Features, call: Infallible, _: Now, _: &mut dyn Events) -> Applied {
        match call {}
    }
}
