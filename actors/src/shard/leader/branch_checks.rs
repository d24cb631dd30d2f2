//! Branch checks: compare the mark of a resuming device with the log (`features/rollback.rs`).

use std::collections::BTreeMap;

use super::pending_replies::PendingReply;
use super::{Output, RunPurpose, ShardLeader};
use crate::ids::{Epoch, UserId};
use crate::mailbox::branch::Branch;
use crate::mailbox::change::Change;
use crate::mailbox::rules::Mailbox;
use crate::message::{Entry, Resume};
use crate::packet::{LeaderRequest, ShardRequest, Start};
use crate::shard::replica::Replica;

/// Maximum number of attachments that wait for the disk. Sessions must repeat further ones.
const WAITING_MAX: usize = 10_000;

/// Attachments whose marked entry is being read from disk, by ticket.
#[derive(Default)]
pub(super) struct BranchChecks {
    waiting: BTreeMap<u64, LeaderRequest>,
    last_ticket: u64,
}

impl BranchChecks {
    /// Returns an attachment that may continue, with a start that has no mark.
    pub(super) fn admit(
        &mut self,
        mailbox: &Mailbox,
        attach: LeaderRequest,
        out: &mut Vec<Output>,
    ) -> Option<LeaderRequest> {
        let ShardRequest::Attach { device, start: Start::Marked(resume, mark), .. } = &attach.ask
        else {
            return Some(attach);
        };
        match mailbox.branch_of(device, *resume, *mark) {
            Ok(branch) => return decided(attach, branch, out),
            Err(_) if self.waiting.len() >= WAITING_MAX => {
                out.push(Output::not_leader(attach.session, attach.shard));
            }
            Err(run) => {
                self.last_ticket += 1;
                let purpose = RunPurpose::BranchCheck(self.last_ticket);
                out.push(Output::LoadRun(attach.user.clone(), run, purpose));
                self.waiting.insert(self.last_ticket, attach);
            }
        }
        None
    }

    /// Continues `admit` with the run of a user's log.
    pub(super) fn run_loaded(
        &mut self,
        ticket: u64,
        user: &UserId,
        entries: &[Entry],
        out: &mut Vec<Output>,
    ) -> Option<LeaderRequest> {
        let attach = self.waiting.remove(&ticket).filter(|attach| attach.user == *user)?;
        let ShardRequest::Attach { start: Start::Marked(resume, mark), .. } = attach.ask else {
            return None;
        };
        let entry = entries.iter().find(|entry| (entry.n..=entry.last()).contains(&resume.n))?;
        decided(attach, Branch::of(entry, mark), out)
    }

    /// Drops an attachment whose run cannot be read. Its session repeats it.
    pub(super) fn run_lost(&mut self, ticket: u64) {
        self.waiting.remove(&ticket);
    }
}

impl ShardLeader {
    /// Proposes the renewal of a mailbox, and attaches the reporting device afterwards.
    pub(in crate::shard) fn propose_renewal(
        &mut self,
        replica: &mut Replica,
        attach: LeaderRequest,
        epoch: Epoch,
        out: &mut Vec<Output>,
    ) {
        let change = Change::Renew { epoch, is_reported: true };
        let user = attach.user.clone();
        self.replies.propose_change(replica, user, change, PendingReply::Renewal(attach), out);
    }
}

fn decided(
    mut attach: LeaderRequest,
    branch: Branch,
    out: &mut Vec<Output>,
) -> Option<LeaderRequest> {
    if let ShardRequest::Attach { start, .. } = &mut attach.ask
        && let Start::Marked(resume, _) = *start
    {
        // No mailbox has the default epoch, so the device starts anew even without a renewal.
        let epoch = if branch == Branch::Lost { Epoch::default() } else { resume.epoch };
        *start = Start::Resume(Resume { epoch, ..resume });
    }
    match branch {
        Branch::Present => return Some(attach),
        Branch::Lost => out.push(Output::Renew(Box::new(attach))),
    }
    None
}
