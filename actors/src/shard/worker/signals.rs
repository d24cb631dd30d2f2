//! Signals: passes short messages to the connected devices of a user.

use std::collections::VecDeque;

use super::WorkerCore;
use crate::ids::{DeviceId, SessionId, ShardId, UserId};
use crate::packet::{Answer, Requester, ShardEvent, Signal};
use crate::shard::leader::Ring;
use crate::user::attention::Attention;

/// Number of signals remembered. A request is repeated after less than a second without an answer.
const REMEMBERED: usize = 4_096;

/// Latest signals: their ids, and how many devices received them.
#[derive(Default)]
pub(super) struct RecentSignals(VecDeque<(u64, u32)>);

impl RecentSignals {
    fn find(&self, id: u64) -> Option<u32> {
        self.0.iter().rev().find(|(known, _)| *known == id).map(|(_, told)| *told)
    }

    fn add(&mut self, id: u64, told: u32) {
        if self.0.len() == REMEMBERED {
            self.0.pop_front();
        }
        self.0.push_back((id, told));
    }
}

impl WorkerCore {
    /// Passes a signal to the connected devices of a user, and answers with their number.
    pub(super) fn signal(
        &mut self,
        shard: ShardId,
        user: &UserId,
        Requester { session: asker, request }: Requester,
        signal: &Signal,
    ) {
        let told = self.signals.find(signal.id).unwrap_or_else(|| {
            let told = self.pass(shard, user, signal);
            self.signals.add(signal.id, told);
            told
        });
        // The number would reveal a hidden presence.
        let is_shown = self.loaded_mailbox(user).is_some_and(|it| it.shows_itself_to(&signal.from));
        let answer = Ok(Answer::Told(if is_shown { told } else { 0 }));
        self.outgoing.tell(asker, ShardEvent::Answer { request, answer });
    }

    fn pass(&mut self, shard: ShardId, user: &UserId, signal: &Signal) -> u32 {
        let sessions: Vec<SessionId> = self.users.sessions_at(user).collect();
        let (mut connected, mut confirming) = (Vec::<DeviceId>::new(), Vec::new());
        let (now, mut told) = (self.now(), 0);
        for session in sessions {
            let Some(device) = self.users.device_of(user, session) else { continue };
            let is_sender = *user == signal.from && device == signal.device;
            if !is_sender && self.users.attention(session, now) != Attention::Unreported {
                confirming.push(device.clone());
            }
            connected.push(device);
            if !is_sender {
                self.outgoing.tell(session, ShardEvent::Signal(Box::new(signal.clone())));
                told += 1;
            }
        }
        if signal.urgent {
            let ring = Ring::new(user, signal, self.wall());
            let Some(hosted) = self.shards.get_mut(&shard) else { return told };
            let state = hosted.replica.state();
            let out = hosted.leader.ring_until_confirmed(state, ring, &connected, confirming, now);
            self.carry_out(shard, out);
        }
        told
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_repeated_request_is_recognised() {
        let mut recent = RecentSignals::default();
        for id in 0..=REMEMBERED as u64 {
            assert_eq!(recent.find(id), None);
            recent.add(id, 3);
        }
        assert_eq!((recent.find(0), recent.find(1)), (None, Some(3)), "the oldest is forgotten");
    }
}
