//! Slots: limits on the parallel requests to one push service.
//!
//! A request takes a shared slot if one is free, and otherwise a reserved slot of its class. So
//! each class advances, however many requests of other classes wait for a slow service.

use std::collections::BTreeMap;
use std::time::Duration;

use actors::ids::UserId;
use actors::shard::leader::Notice;

use super::Class;

/// Maximum number of parallel requests, and of connections, to one service.
pub(in crate::push) const IN_FLIGHT_MAX: usize = SHARED + RESERVED[0] + RESERVED[1] + RESERVED[2];
/// Number of slots that all classes share. At 0.1 s a request, they carry 2,560 notices a second.
const SHARED: usize = 256;
/// Number of shared slots with which a slow start begins.
const SHARED_MIN: usize = 16;
/// Number of reserved slots of each class. A slow start scales them with its window.
const RESERVED: [usize; 3] = [64, 32, 32];
/// Maximum number of reserved slots of one sender in each class. A call to a large group thus leaves
/// slots for other calls, and so do the calls of an account with all its 20 bots.
const SENDER_MAX: [usize; 3] = [3, 8, 8];
/// Maximum number of slots of one recipient in a class. An account chooses the addresses of its
/// subscriptions, and can make each request to them hang.
const RECIPIENT_MAX: usize = 8;

/// Kind of a slot.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Slot {
    Shared,
    Reserved,
}

/// Slots in use.
#[derive(Debug)]
pub(super) struct Slots {
    shared: usize,
    /// Number of shared slots that may be used, `SHARED_MIN` to `SHARED`.
    window: usize,
    /// Longest response time that widens the window. `None` if the window is constant.
    prompt: Option<Duration>,
    classes: [ClassSlots; 3],
}

#[derive(Debug, Default)]
struct ClassSlots {
    reserved: usize,
    /// Number of reserved slots of each sender.
    senders: Counts,
    /// Number of slots of each recipient.
    recipients: Counts,
}

/// Counter for each account, without zeros.
#[derive(Debug, Default)]
struct Counts(BTreeMap<UserId, usize>);

impl Default for Slots {
    fn default() -> Self {
        Self { shared: 0, window: SHARED, prompt: None, classes: Default::default() }
    }
}

impl Slots {
    /// Returns slots for a service of unknown capacity, which gets more parallel requests only while
    /// it answers within `prompt`. A service with one thread would let hundreds of them time out.
    pub(super) fn with_slow_start(prompt: Duration) -> Self {
        Self { window: SHARED_MIN, prompt: Some(prompt), ..Self::default() }
    }

    pub(super) const fn is_free(&self, slot: Slot, class: Class) -> bool {
        match slot {
            Slot::Shared => self.shared < self.window,
            Slot::Reserved => {
                self.classes[class.index()].reserved
                    < RESERVED[class.index()] * self.window / SHARED
            }
        }
    }

    pub(super) fn admits_sender(&self, slot: Slot, class: Class, sender: &UserId) -> bool {
        let at = class.index();
        slot == Slot::Shared || self.classes[at].senders.of(sender) < SENDER_MAX[at]
    }

    pub(super) fn admits_recipient(&self, class: Class, recipient: &UserId) -> bool {
        self.classes[class.index()].recipients.of(recipient) < RECIPIENT_MAX
    }

    pub(super) fn take(&mut self, slot: Slot, class: Class, notice: &Notice) {
        let own = &mut self.classes[class.index()];
        own.recipients.add(&notice.user);
        match slot {
            Slot::Shared => self.shared += 1,
            Slot::Reserved => {
                own.reserved += 1;
                own.senders.add(&notice.sender);
            }
        }
    }

    /// Adapts the window of a slow start to a request that took this long.
    pub(super) fn adapt(&mut self, took: Duration, is_accepted: bool) {
        let Some(prompt) = self.prompt else { return };
        if took > prompt {
            self.window = (self.window - 1).max(SHARED_MIN);
        } else if is_accepted && 2 * self.shared >= self.window {
            // Only a window in use proves the capacity of the service.
            self.window = (self.window + 1).min(SHARED);
        }
    }

    pub(super) fn release(&mut self, slot: Slot, class: Class, notice: &Notice) {
        let own = &mut self.classes[class.index()];
        own.recipients.subtract(&notice.user);
        match slot {
            Slot::Shared => self.shared -= 1,
            Slot::Reserved => {
                own.reserved -= 1;
                own.senders.subtract(&notice.sender);
            }
        }
    }

    /// Returns the number of slots in use.
    #[cfg(test)]
    pub(super) fn used(&self) -> usize {
        self.shared + self.classes.iter().map(|class| class.reserved).sum::<usize>()
    }
}

impl Counts {
    fn of(&self, user: &UserId) -> usize {
        self.0.get(user).copied().unwrap_or_default()
    }

    fn add(&mut self, user: &UserId) {
        *self.0.entry(user.clone()).or_default() += 1;
    }

    fn subtract(&mut self, user: &UserId) {
        match self.0.get_mut(user) {
            Some(count) if *count > 1 => *count -= 1,
            _ => drop(self.0.remove(user)),
        }
    }
}
