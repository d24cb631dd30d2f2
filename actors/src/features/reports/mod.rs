//! Reports: the complaints that one user has sent to the operator.
//!
//! Owns      a part of the mailbox `r:<user>`. The user's own mailbox stays small.
//! Promises  each user has a share, so no report displaces another. A repeated report is stored
//!           once, and accepted also while the share is full.
//! Never     keeps the content of a closed report.
//! Fails by  refusing a new report until the operator closes one, or one expires.

pub mod model;
#[cfg(test)]
mod tests;

use serde::{Deserialize, Serialize};

use super::change::Change;
use super::request::View;
use super::{Applied, Events, Feature, Features, Now, Policy};
use crate::codec;
use crate::features::request::{propose, reply, requests};
use crate::ids::{Timestamp, UserId};
use crate::lazy_box::Empty;
use crate::message::moderation::{Call, OwnerKind, RETENTION, Report, ReportKey, Summary};
use crate::message::{Limit, Refusal};

/// Maximum number of open reports of a user.
const OPEN_MAX: usize = 100;
/// Maximum size of a user's open reports, in bytes. A checkpoint after a change writes them all.
const BYTES_MAX: usize = 512 << 10;
/// Maximum number of rows. Those of closed reports only recognise repeated requests.
const ROWS_MAX: usize = 2 * OPEN_MAX;

requests! {
    /// Lists the open reports, the oldest first.
    ListReports {} -> Vec<Summary>, to Reports,
        |view| reply(of(view).open().map(|(summary, _)| summary).collect());

    /// Gets an open report.
    GetReport { key: ReportKey } -> (Summary, Report), to Reports, |view| {
        let found = of(view).open().find(|(summary, _)| summary.key == key);
        reply(found.map(|(summary, report)| (summary, report.clone())).ok_or(Refusal::NotFound)?)
    };

    /// Stores or closes a report.
    ChangeReports { call: Box<Call> } -> (), to Reports, |view| {
        match view.features.and_then(|all| all.reports.result_without_change(&call)) {
            Some(result) => reply(result?),
            None => propose(Change::Report { call, epoch: view.epoch }),
        }
    };

    /// Lists a page of the owners of a kind in alphabetical order, and whether more follow.
    ListOwners { kind: OwnerKind, after: Option<UserId>, limit: u16 } -> (Vec<UserId>, bool),
        to Shard;
}

/// Reports of one user, the oldest first.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reports(Vec<Row>);

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct Row {
    key: ReportKey,
    /// Hash of the content (XXH3, 64 bit).
    fingerprint: u64,
    created_at: Timestamp,
    /// `None` if the report is closed.
    content: Option<Report>,
}

impl Empty for Reports {
    const EMPTY: &'static Self = &Self(Vec::new());

    fn is_unused(&self) -> bool {
        self.0.is_empty()
    }
}

impl Reports {
    /// Returns the open reports.
    pub fn open(&self) -> impl Iterator<Item = (Summary, &Report)> {
        self.0.iter().filter_map(|row| {
            let report = row.content.as_ref()?;
            let summary = Summary {
                key: row.key,
                created_at: row.created_at,
                conv: report.conv.clone(),
                reason: report.reason.clone(),
                messages: report.messages.len(),
                files: report.messages.iter().filter(|one| one.file.is_some()).count(),
            };
            Some((summary, report))
        })
    }

    /// Returns the result of a refused or repeated report, and `None` for any other call. Leaders
    /// answer such a report without a log entry.
    #[must_use]
    pub(crate) fn result_without_change(&self, call: &Call) -> Option<Result<(), Refusal>> {
        let Call::Create(key, report) = call else { return None };
        if let Some(row) = self.0.iter().find(|row| row.key == *key) {
            let is_repeated = row.fingerprint == fingerprint(report);
            return Some(if is_repeated { Ok(()) } else { Err(Refusal::Conflict) });
        }
        let is_full =
            self.contents().count() >= OPEN_MAX || self.bytes() + report.weight() > BYTES_MAX;
        is_full.then_some(Err(Limit::Reports.into()))
    }

    fn change(&mut self, call: Call, now: Timestamp) -> Result<(), Refusal> {
        if let Some(result) = self.result_without_change(&call) {
            return result;
        }
        match call {
            Call::Create(key, report) => {
                let fingerprint = fingerprint(&report);
                self.0.push(Row { key, fingerprint, created_at: now, content: Some(report) });
                if self.0.len() > ROWS_MAX
                    && let Some(closed) = self.0.iter().position(|row| row.content.is_none())
                {
                    self.0.remove(closed);
                }
            }
            Call::Close(key) => {
                let row = self.0.iter_mut().find(|row| row.key == key);
                row.ok_or(Refusal::NotFound)?.content = None;
            }
        }
        Ok(())
    }

    fn contents(&self) -> impl Iterator<Item = &Report> {
        self.0.iter().filter_map(|row| row.content.as_ref())
    }

    fn bytes(&self) -> usize {
        self.contents().map(Report::weight).sum()
    }
}

fn fingerprint(report: &Report) -> u64 {
    xxhash_rust::xxh3::xxh3_64(&codec::encode(report))
}

impl Feature for Reports {
    type Call = Call;

    fn apply(all: &mut Features, call: Self::Call, now: Now, _: &mut dyn Events) -> Applied {
        all.reports.change(call, now.wall)
    }

    fn weight(&self) -> usize {
        self.0.len() * size_of::<Row>() + self.bytes()
    }

    fn due(&self, _: Policy) -> Option<Timestamp> {
        self.0.iter().map(|row| row.created_at.after(RETENTION)).min()
    }

    fn expire(&mut self, now: Now) {
        self.0.retain(|row| !now.is_over(row.created_at, RETENTION));
    }

    /// Reports stay with the operator.
    fn erase(&mut self, _: u8) {}
}

/// Returns the reports, which are empty for a user without any.
fn of<'a>(view: &View<'a>) -> &'a Reports {
    view.features.map_or(Reports::EMPTY, |all| &all.reports)
}
