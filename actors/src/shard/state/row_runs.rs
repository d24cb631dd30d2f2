//! Runs of rows: finds the ledger and `cid` runs that a batch needs, and puts them into memory.

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use super::{Batch, Command, State};
use crate::codec::BadBytes;
use crate::ids::UserId;
use crate::mailbox::checkpoint::RowRun;
use crate::mailbox::rules::{Mailbox, Now};
use crate::message::EntryKind;
use crate::packet::EnvelopeKind;

impl State {
    /// Returns the runs that must be read before this batch can be applied. Covers only the
    /// mailboxes in memory: `missing` names the others.
    #[must_use]
    pub(crate) fn missing_runs(&self, batch: &Batch) -> BTreeMap<UserId, Vec<RowRun>> {
        let mut missing: BTreeMap<UserId, Vec<RowRun>> = BTreeMap::new();
        let mut need = |user: &UserId, runs: &dyn Fn(&Mailbox) -> Vec<RowRun>| {
            let partial = self.mailbox(user).filter(|mailbox| mailbox.is_partial());
            for run in partial.map(runs).unwrap_or_default() {
                missing.entry(user.clone()).or_default().push(run);
            }
        };
        let now = self.now_during(batch);
        for command in &batch.commands {
            if let Command::Mailbox(user, change) = command {
                need(user, &|mailbox| mailbox.runs_for_change(change, now));
            }
            let Command::Receive { envelopes, .. } = command else { continue };
            for envelope in envelopes {
                // Among the members of a group, only the author looks up a row.
                let user = match &envelope.what {
                    EnvelopeKind::Spread { what: EntryKind::GroupMessage { from, .. }, .. } => from,
                    _ => &envelope.to,
                };
                need(user, &|mailbox| mailbox.runs_for_envelope(&envelope.what));
            }
        }
        missing
    }

    /// Puts a run into memory, unless its mailbox was evicted during the read.
    pub fn add_run(&mut self, user: &UserId, run: RowRun, bytes: &[u8]) -> Result<(), BadBytes> {
        let Some(warm) = self.warm.get_mut(user) else { return Ok(()) };
        self.loaded.touch(user, &mut warm.usage);
        warm.mailbox.add_run(run, bytes)
    }

    /// Returns the clocks for the commands of the next batch, or `None` if the batch changes the
    /// retention times.
    fn now_during(&self, batch: &Batch) -> Option<Now> {
        let changes_policy =
            |command: &Command| matches!(command, Command::Policy(new) if *new != self.policy());
        let clock = self.clock_after(batch);
        let now = Now { wall: clock.wall, cautious: clock.cautious(), ..self.now() };
        (!batch.commands.iter().any(changes_policy)).then_some(now)
    }
}
