//! Deferral: work of a session that waits until its node admits it.
//!
//! After the death of a node, thousands of sessions want to attach, catch up and watch at the same
//! moment. A session therefore only names such work, and begins it when the gateway says so.

use std::time::Duration;

use super::{Session, Stage};
use crate::session::{Output, Work};

/// Deferred and running work of a session. Deferred presence is in `PresenceWatches`.
#[derive(Debug, Default)]
pub(super) struct Deferral {
    /// Whether work waits for `Session::begin`. Otherwise it begins at once.
    pub(super) is_on: bool,
    /// Deferred attachment, or deferred acknowledgement of the backlog.
    pub(super) waiting: Option<Work>,
    /// Work of the last `Session::begin`, until a leader has done it.
    pub(super) running: Option<Work>,
}

impl Session {
    /// Makes all [`Work`] wait for [`Session::begin`].
    #[must_use]
    pub const fn deferring(mut self) -> Self {
        self.deferral.is_on = true;
        self
    }

    /// Returns the most urgent work that waits for [`Session::begin`].
    #[must_use]
    pub fn deferred_work(&self) -> Option<Work> {
        let watches = self.watching.as_ref().is_some_and(|watching| watching.has_deferred());
        let work = self.deferral.waiting.or(watches.then_some(Work::Watches));
        work.filter(|_| self.stage != Stage::Over)
    }

    /// Begins the work that [`Session::deferred_work`] names.
    pub fn begin(&mut self, now: Duration, out: &mut Vec<Output>) {
        let work = self.deferred_work();
        (self.deferral.waiting, self.deferral.running) = (None, work);
        match work {
            Some(Work::Reattachment | Work::Login) => self.request_attachment(now, out),
            Some(Work::CatchUp) => {
                // After a partial acknowledgement, the leader may wait for the client.
                self.deferral.running = work.filter(|_| self.acked == self.sent);
                self.acknowledge(out);
            }
            Some(Work::Watches) => self.continue_watches(now, out),
            Some(Work::Handshake) | None => {}
        }
    }

    /// Returns whether a leader is still busy with the work of the last [`Session::begin`].
    #[must_use]
    pub fn is_working(&self) -> bool {
        match (self.deferral.running, self.stage) {
            (Some(Work::Watches), _) => self.watching.as_ref().is_some_and(|it| it.has_sent()),
            (Some(_), Stage::WaitingForLeader { .. }) => self.has_leader,
            // These end with the next page of the backlog.
            (Some(Work::Login | Work::CatchUp), Stage::Attached) => true,
            _ => false,
        }
    }

    /// Defers an attachment or an acknowledgement, or begins it at once.
    pub(super) fn defer(&mut self, work: Work, now: Duration, out: &mut Vec<Output>) {
        self.deferral.waiting = Some(work);
        if !self.deferral.is_on {
            self.begin(now, out);
        }
    }

    /// Ends the work that has waited for a page of the backlog.
    pub(super) fn page_arrived(&mut self) {
        self.deferral.running.take_if(|work| *work != Work::Watches);
    }
}
