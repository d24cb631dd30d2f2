//! Waiting messages: number and size of a mailbox's undelivered direct messages, by sender.

use serde::{Deserialize, Serialize};

use super::room::{Room, Size, StrangerRoom};
use super::{ALL_STRANGERS, ONE_STRANGER};
use crate::ids::{Number, UserId};
use crate::tracked_queue::TrackedQueue;

/// Size up to which messages share a step. A partly delivered step keeps all its bytes.
const STEP_BYTES: u64 = 16 * 1024;

/// Successive messages of one stranger, or of any contacts.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(in crate::mailbox) struct Step {
    /// Log entry of the newest message.
    last: Number,
    /// Sender, unless that was a contact at the arrival.
    stranger: Option<UserId>,
    size: Size,
}

/// Undelivered direct messages of a mailbox.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub(in crate::mailbox) struct WaitingMessages {
    /// Steps, oldest first. Only these are stored.
    pub(in crate::mailbox) steps: TrackedQueue<Step>,
    all: Size,
    of_strangers: Size,
    /// Sum for each stranger, sorted by name.
    by_stranger: Vec<(UserId, Size)>,
}

impl WaitingMessages {
    pub(super) const NEW: Self = Self {
        steps: TrackedQueue::NEW,
        all: Size::ZERO,
        of_strangers: Size::ZERO,
        by_stranger: Vec::new(),
    };

    /// Restores the sums from the stored steps.
    pub(in crate::mailbox) fn restore(steps: TrackedQueue<Step>) -> Self {
        let mut sums = Self::NEW;
        for step in steps.iter() {
            sums.change(step.stranger.as_ref(), |sum| sum.plus(step.size));
        }
        Self { steps, ..sums }
    }

    /// Adds the message at log entry `n`.
    pub(super) fn push(&mut self, n: Number, stranger: Option<&UserId>, size: Size) {
        let has_room = |step: &Step| step.size.plus(size).bytes <= STEP_BYTES;
        self.change(stranger, |sum| sum.plus(size));
        match self.steps.back_mut() {
            Some(step) if step.stranger.as_ref() == stranger && has_room(step) => {
                (step.last, step.size) = (n, step.size.plus(size));
            }
            _ => self.steps.push_back(Step { last: n, stranger: stranger.cloned(), size }),
        }
    }

    /// Removes the steps up to log entry `n`.
    pub(super) fn drop_to(&mut self, n: Number) {
        while let Some(step) = self.steps.pop_front_if(|step| step.last <= n) {
            self.change(step.stranger.as_ref(), |sum| sum.minus(step.size));
        }
        if self.steps.is_empty() {
            self.by_stranger.shrink_to(4);
        }
    }

    /// Returns the room that is left for a stranger, or for a contact. `delivered` is the newest
    /// delivered entry of the log.
    pub(super) fn room(&self, stranger: Option<&UserId>, delivered: Number, max: Size) -> Room {
        // A stored step cannot change, so the delivered part of the oldest is subtracted here.
        let (mut gone, mut sender) = (Size::ZERO, None);
        if let Some(step) = self.steps.front() {
            let entries_left = step.last.0.saturating_sub(delivered.0);
            gone.messages = step.size.messages.saturating_sub(entries_left);
            sender = step.stranger.as_ref();
        }
        let rest = |sum: Size, has_oldest| if has_oldest { sum.minus(gone) } else { sum };
        let stranger = stranger.map(|user| {
            let own = self.position(user).map_or(Size::ZERO, |at| self.by_stranger[at].1);
            let all = max.part(ALL_STRANGERS).minus(rest(self.of_strangers, sender.is_some()));
            StrangerRoom { own: max.part(ONE_STRANGER).minus(rest(own, sender == stranger)), all }
        });
        Room { mailbox: max.minus(self.all.minus(gone)), stranger }
    }

    /// Changes all sums that include a sender.
    fn change(&mut self, stranger: Option<&UserId>, change: impl Fn(Size) -> Size) {
        self.all = change(self.all);
        let Some(user) = stranger else { return };
        self.of_strangers = change(self.of_strangers);
        match self.position(user).map(|at| (at, change(self.by_stranger[at].1))) {
            Ok((at, Size::ZERO)) => drop(self.by_stranger.remove(at)),
            Ok((at, sum)) => self.by_stranger[at].1 = sum,
            Err(at) => self.by_stranger.insert(at, (user.clone(), change(Size::ZERO))),
        }
    }

    fn position(&self, user: &UserId) -> Result<usize, usize> {
        self.by_stranger.binary_search_by(|(other, _)| other.cmp(user))
    }
}
