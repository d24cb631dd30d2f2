//! Memory of a shard: evicts mailboxes that are also on disk.

use super::{ColdMailbox, Slot, State, WarmMailbox};
use crate::ids::UserId;
use crate::mailbox::checkpoint::CheckpointIndex;
use crate::mailbox::rules::Mailbox;

impl State {
    /// Evicts mailboxes from memory until about `bytes` are free, least recently changed first.
    /// Mailboxes with changes that no checkpoint has yet stay, and those for which `keep` returns
    /// true. Returns the number of bytes freed.
    pub fn evict(&mut self, bytes: usize, keep: impl Fn(&UserId) -> bool) -> usize {
        let mut clean: Vec<(u64, &UserId)> = self
            .slots
            .iter()
            .filter_map(|(user, slot)| match slot {
                Slot::Warm(warm) if !self.dirty.contains(user) && !keep(user) => {
                    let is_clean = warm.mailbox.run_to_purge(None).is_none();
                    (is_clean && warm.stored != CheckpointIndex::default())
                        .then_some((warm.touched, user))
                }
                _ => None,
            })
            .collect();
        clean.sort_unstable();
        let clean: Vec<UserId> = clean.into_iter().map(|(_, user)| user.clone()).collect();
        let mut freed = 0;
        for user in clean {
            if freed >= bytes {
                break;
            }
            let Some(slot @ Slot::Warm(_)) = self.slots.get_mut(&user) else {
                continue;
            };
            let Slot::Warm(warm) = &*slot else { continue };
            freed += weight(&warm.mailbox);
            let due = Some(warm.mailbox.due(self.head.policy));
            *slot = Slot::Cold(ColdMailbox { chunks: warm.stored.chunks(), due });
        }
        freed
    }

    /// Approximate size in memory, in bytes.
    #[must_use]
    pub fn weight(&self) -> usize {
        let of = |slot: &Slot| match slot {
            Slot::Warm(warm) => weight(&warm.mailbox),
            Slot::Cold(_) => 64,
        };
        self.slots.values().map(of).sum::<usize>()
            + self.head.outbox.weight()
            + self.directory.weight()
    }
}

fn weight(mailbox: &Mailbox) -> usize {
    const NAMES: usize = 160;
    size_of::<WarmMailbox>() + NAMES + mailbox.log().weight() + mailbox.weight_of_memory()
}
