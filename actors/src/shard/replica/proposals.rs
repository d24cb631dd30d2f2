//! Pending proposals: batches that are proposed but not applied yet, with their proposers.

use std::collections::VecDeque;

use crate::ids::UserId;
use crate::mailbox::change::Outcome;
use crate::shard::raft_log::LogPosition;
use crate::shard::state::Batch;

/// The proposer of a command, who receives its outcome.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Origin {
    /// The mailbox actor of a user, with that actor's ticket.
    Mailbox(UserId, u64),
    /// The shard leader's request handling (`ShardLeader`), with its ticket.
    Leader(u64),
    /// The shard itself: the outcome is ignored.
    Shard,
}

struct Proposal {
    position: LogPosition,
    origins: Vec<Origin>,
    /// The decoded batch, kept so that this replica need not decode its own entry.
    batch: Option<Batch>,
}

/// Pending proposals in log order.
#[derive(Default)]
pub(super) struct Proposals(VecDeque<Proposal>);

impl Proposals {
    pub(super) fn push(&mut self, position: LogPosition, batch: Batch, origins: Vec<Origin>) {
        self.0.push_back(Proposal { position, origins, batch: Some(batch) });
    }

    /// Returns the batch proposed as this entry. Another leader may have replaced the entry, which
    /// the term shows.
    pub(super) fn take_batch(&mut self, position: LogPosition) -> Option<Batch> {
        self.find(position)?.batch.take()
    }

    /// Returns a batch that cannot be applied yet, because mailboxes are missing in memory.
    pub(super) fn put_back(&mut self, position: LogPosition, batch: Batch) {
        if let Some(proposal) = self.find(position) {
            proposal.batch = Some(batch);
        }
    }

    fn find(&mut self, position: LogPosition) -> Option<&mut Proposal> {
        self.0.iter_mut().find(|proposal| proposal.position == position)
    }

    /// Pairs the outcomes of an applied entry with their proposers. Earlier proposals that were
    /// never applied are reported as lost.
    pub(super) fn answer(
        &mut self,
        position: LogPosition,
        outcomes: Vec<Outcome>,
        answers: &mut Vec<(Origin, Outcome)>,
        lost: &mut Vec<Origin>,
    ) {
        while let Some(proposal) =
            self.0.pop_front_if(|first| first.position.index <= position.index)
        {
            if proposal.position == position {
                return answers.extend(proposal.origins.into_iter().zip(outcomes));
            }
            lost.extend(proposal.origins);
        }
    }

    /// Removes all proposals after a loss of leadership and returns their proposers.
    pub(super) fn give_up(&mut self) -> impl Iterator<Item = Origin> {
        self.0.drain(..).flat_map(|proposal| proposal.origins)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ids::{ShardId, Timestamp};
    use crate::shard::state::Command;

    fn batch(upto: u64) -> Batch {
        let commands = vec![Command::Taken { by: ShardId(1), upto }];
        Batch { wall: Timestamp(1), commands, ..Batch::default() }
    }

    const fn at(index: u64, term: u64) -> LogPosition {
        LogPosition { index, term }
    }

    #[test]
    fn a_batch_is_only_taken_for_the_entry_that_it_became() {
        let mut proposals = Proposals::default();
        for index in 5..=7 {
            proposals.push(at(index, 2), batch(index), vec![Origin::Leader(index)]);
        }
        assert_eq!(proposals.take_batch(at(5, 3)), None, "the term is another leader's");
        let own = proposals.take_batch(at(6, 2));
        assert_eq!(own, Some(batch(6)));
        proposals.put_back(at(6, 2), batch(6));
        assert_eq!(proposals.take_batch(at(6, 2)), own, "a returned batch is available again");
        let (mut answers, mut lost) = (Vec::new(), Vec::new());
        proposals.answer(at(4, 1), vec![Outcome::Done], &mut answers, &mut lost);
        assert!(answers.is_empty() && lost.is_empty(), "the entry precedes all proposals");
        proposals.answer(at(6, 2), vec![Outcome::Done], &mut answers, &mut lost);
        assert_eq!(answers, [(Origin::Leader(6), Outcome::Done)]);
        assert_eq!(lost, [Origin::Leader(5)], "the proposal before the applied one is lost");
        assert_eq!(proposals.give_up().collect::<Vec<_>>(), [Origin::Leader(7)]);
    }
}
