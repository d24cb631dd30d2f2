//! Attachment of a session to its mailbox: first attempt, retries, and other leaders.

use std::time::Duration;

use super::{Identity, Session, Stage};
use crate::ids::ShardId;
use crate::message::access::Access;
use crate::message::{Position, Refusal, Resume};
use crate::packet::{DetachReason, ShardRequest, Start};
use crate::session::{Output, RETRY_MAX, Work, backoff};

impl Session {
    /// Starts a new attempt. Answers to earlier ones count no more, even while it is deferred.
    pub(super) fn attach(&mut self, now: Duration, out: &mut Vec<Output>) {
        self.generation += 1;
        (self.others, self.has_leader) = (false, false);
        if let Stage::WaitingForLeader { retry, .. } = &mut self.stage {
            *retry = Duration::MAX;
        }
        self.defer(if self.epoch.is_some() { Work::Reattachment } else { Work::Login }, now, out);
    }

    pub(super) fn request_attachment(&mut self, now: Duration, out: &mut Vec<Output>) {
        let Some(Identity { device, grant, .. }) = &self.identity else { return };
        (self.asked, self.has_leader) = (now, true);
        // A new attempt discards the answer to the previous one, so the intervals grow.
        if let Stage::WaitingForLeader { since, retry } = &mut self.stage {
            *retry = now + self.limits.answer + now.saturating_sub(*since).min(RETRY_MAX);
        }
        let start = match self.epoch {
            None => self.start.as_deref().copied().unwrap_or(Start::Device),
            Some(epoch) => Start::Continue(Resume { n: self.sent, epoch }),
        };
        let ask = ShardRequest::Attach {
            generation: self.generation,
            device: device.clone(),
            start,
            acked: self.acked,
            since: self.since,
            grant: grant.clone(),
        };
        self.report_attention(now, out);
        self.ask(ask, out);
    }

    pub(super) fn attached(
        &mut self,
        generation: u32,
        position: Result<Position, Refusal>,
        now: Duration,
        out: &mut Vec<Output>,
    ) {
        if !matches!(self.stage, Stage::WaitingForLeader { .. }) || generation != self.generation {
            return;
        }
        match position {
            Err(Refusal::Unavailable | Refusal::Overloaded) => {
                self.pause_attachment(self.limits.retry, now);
            }
            Err(refusal) => {
                let is_last = refusal != Refusal::TooManyDevices || self.epoch.is_some();
                self.stage = if is_last { Stage::Over } else { Stage::DeviceRefused };
                out.push(Output::Refused(refusal));
            }
            Ok(position) => self.positioned(position, now, out),
        }
    }

    pub(super) fn positioned(&mut self, position: Position, now: Duration, out: &mut Vec<Output>) {
        match self.epoch {
            None => {
                (self.epoch, self.start) = (Some(position.epoch), None);
                self.sent = position.from;
                self.acked = position.from;
                out.push(Output::Attached(position));
            }
            // The log was replaced, or entries that the client lacks were deleted. The client
            // learns this by authenticating again.
            Some(epoch) if epoch != position.epoch || position.from > self.sent => {
                self.stage = Stage::Over;
                out.push(Output::Unavailable);
                return;
            }
            Some(_) => {}
        }
        self.head = self.head.max(position.head);
        (self.stage, self.retries) = (Stage::Attached, 0);
        self.alive = Some(now);
        self.repeat(now, out);
    }

    pub(super) fn closed(
        &mut self,
        generation: u32,
        why: DetachReason,
        now: Duration,
        out: &mut Vec<Output>,
    ) {
        if generation != self.generation
            || matches!(self.stage, Stage::New | Stage::DeviceRefused | Stage::Over)
        {
            return;
        }
        match why {
            DetachReason::Lost => self.reattach(now, out),
            DetachReason::Replaced
            | DetachReason::DeviceRemoved
            | DetachReason::Revoked
            | DetachReason::Erased => {
                self.stage = Stage::Over;
                out.push(Output::Close(why));
            }
        }
    }

    /// Ends the session if its token was revoked.
    pub(super) fn revoked(&mut self, access: &Access, out: &mut Vec<Output>) {
        let Some(Identity { device, grant, .. }) = &self.identity else { return };
        if self.stage != Stage::Over && access.check(grant, Some(device)).is_err() {
            let is_removed = access.lacks(device);
            self.stage = Stage::Over;
            out.push(Output::Close(match is_removed {
                true => DetachReason::DeviceRemoved,
                false => DetachReason::Revoked,
            }));
        }
    }

    /// Attaches again: at once, or `retry` after the last attempt if that is later.
    pub(super) fn reattach(&mut self, now: Duration, out: &mut Vec<Output>) {
        let earliest = self.asked + self.limits.retry;
        self.park(earliest.max(now), now);
        if earliest <= now {
            self.attach(now, out);
        }
    }

    /// Handles the reply of a node that does not lead the shard.
    pub(super) fn not_leader(&mut self, shard: ShardId, now: Duration, out: &mut Vec<Output>) {
        let pause = self.limits.retry / 2;
        match self.stage {
            _ if shard != self.own_shard => {}
            // Soon after an attachment, this is a late reply of the previous leader. All waiting
            // requests have been repeated since.
            Stage::Attached if now < self.asked + self.limits.answer => {}
            // Behind a congested link, such a reply comes much later. A pause would then delay
            // entries that the present leader can deliver.
            Stage::Attached => self.reattach(now, out),
            _ => self.pause_attachment(pause, now),
        }
        self.ask_again_at(shard, pause, now, out);
    }

    /// Schedules the repetition of requests to this shard for other users and groups.
    pub(super) fn ask_again_at(
        &mut self,
        shard: ShardId,
        pause: Duration,
        now: Duration,
        out: &mut Vec<Output>,
    ) {
        // Questions and messages are answered within seconds, so they need no backoff.
        let retry = now + pause;
        self.repeat_group_questions_at(shard, retry);
        self.pause_watches(shard, pause, now);
        self.with_streams(now, |streams, _| streams.leader_failed(shard, retry, out));
    }

    /// Waits for the news of a leader, with a retry in case that none comes.
    pub(super) fn pause_attachment(&mut self, first: Duration, now: Duration) {
        // Failures of other requests must not postpone the retry.
        if self.stage != Stage::Attached && !self.has_leader {
            return;
        }
        self.park(now, now);
        if let Stage::WaitingForLeader { retry, .. } = &mut self.stage {
            *retry = now + backoff(first, self.retries);
            self.retries = self.retries.saturating_add(1);
        }
    }

    /// Returns the time at which the session gives up an attachment that it awaits since `since`.
    pub(super) fn attachment_deadline(&self, since: Duration) -> Option<Duration> {
        match self.epoch {
            None => Some(self.login_deadline(since)),
            Some(_) => self.deadline(since, self.limits.patience(self.has_leader)),
        }
    }

    pub(super) fn park(&mut self, retry_at: Duration, now: Duration) {
        let was_slow =
            std::mem::take(&mut self.has_leader) && now >= self.asked + self.limits.retry;
        let may_give_up = self.epoch.is_some() && self.cut_off_since.is_some();
        match &mut self.stage {
            Stage::Attached => self.stage = Stage::WaitingForLeader { since: now, retry: retry_at },
            Stage::WaitingForLeader { since, retry } => {
                *retry = retry_at.min(*retry);
                // The wait for a slow leader must not use up the time for the next election.
                if was_slow && may_give_up && now >= *since + self.limits.leader_wait {
                    *since = now;
                }
            }
            Stage::New | Stage::DeviceRefused | Stage::Over => {}
        }
    }
}
