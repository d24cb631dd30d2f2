//! Shard head: the part of a shard's state that belongs to no single mailbox, and its stored format.
//!
//! ```text
//! header (see `level`) | `ExpiryClock` | policy | outbox | applied envelopes | map | registers | terms
//! ```

use std::sync::Arc;

use super::expiry_clock::ExpiryClock;
use super::migration::{read_head, write_head};
use super::outbox::{AppliedEnvelopes, Outbox};
use crate::codec::{self, BadBytes};
use crate::level::{self, Payload};
use crate::mailbox::devices::last_seen::Terms;
use crate::mailbox::rules::Policy;
use crate::map::ClusterMap;
use crate::migration;
use crate::register::Registers;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Head {
    /// Level of the shard: its rules, and the formats that its leader writes.
    pub(super) level: u8,
    pub(super) clock: ExpiryClock,
    pub(super) policy: Policy,
    pub(super) outbox: Outbox,
    pub(super) applied: AppliedEnvelopes,
    /// Newest cluster map. Only `map::SHARD` has one, from the first change on.
    pub(super) map: Option<Arc<ClusterMap>>,
    /// Values that all nodes share. Only `register::SHARD` has any.
    pub(super) registers: Registers,
    /// Last-seen times of the attached devices.
    pub(super) terms: Terms,
}

impl Default for Head {
    fn default() -> Self {
        Self {
            level: level::READABLE,
            clock: ExpiryClock::default(),
            policy: Policy::default(),
            outbox: Outbox::default(),
            applied: AppliedEnvelopes::default(),
            map: None,
            registers: Registers::default(),
            terms: Terms::default(),
        }
    }
}

impl Head {
    /// Encodes the head in the format of its level.
    pub(super) fn encode(&self) -> Vec<u8> {
        let Self { level, clock, policy, outbox, applied, map, registers, terms } = self;
        let parts = (clock, policy, outbox, applied, map, registers, terms);
        write_head(self).unwrap_or_else(|| level::encode(*level, &parts))
    }

    /// Decodes a head of any known level.
    pub(super) fn decode(bytes: &[u8]) -> Result<Self, BadBytes> {
        let payload @ Payload { level, bytes } = level::read(bytes)?;
        read_head(payload).unwrap_or_else(|| {
            let (clock, policy, outbox, applied, map, registers, terms) =
                codec::decode_whole(bytes)?;
            Ok(Self { level, clock, policy, outbox, applied, map, registers, terms })
        })
    }

    /// Takes a map with a higher version. Returns whether the head has this map.
    pub(super) fn change_map(&mut self, map: ClusterMap) -> bool {
        match &self.map {
            Some(known) if known.version >= map.version => **known == map,
            _ => {
                self.map = Some(Arc::new(map));
                true
            }
        }
    }

    /// Raises the level, unless it is as high already.
    pub(super) fn rise(&mut self, to: u8) {
        if !migration::counts_elapsed_time(self.level) && migration::counts_elapsed_time(to) {
            self.clock.begin_counting();
        }
        self.level = self.level.max(to);
    }
}
