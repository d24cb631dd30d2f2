//! Shard head: the part of a shard's state that belongs to no single mailbox, and its stored format.
//!
//! ```text
//! level 1:   wall time | expiry clock | policy | outbox | applied envelopes
//! level 2:   header (see `level`) | `ExpiryClock` | policy | outbox | applied envelopes | map, if any
//! level 3:   as level 2 up to the applied envelopes | `Option` of the map | registers | terms
//! ```

use std::sync::Arc;

use super::expiry_clock::ExpiryClock;
use super::outbox::{AppliedEnvelopes, Outbox};
use crate::codec::{self, BadBytes};
use crate::level::{self, Payload};
use crate::mailbox::devices::last_seen::Terms;
use crate::mailbox::rules::Policy;
use crate::map::ClusterMap;
use crate::register::{self, Registers};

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
            level: level::OLDEST,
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
        if *level < 2 {
            return level::encode(*level, &(clock.wall, clock.age, policy, outbox, applied));
        }
        let mut bytes = level::encode(*level, &(clock, policy, outbox, applied));
        if *level >= register::LEVEL {
            codec::append(&mut bytes, &(map, registers, terms));
        } else if let Some(map) = map {
            codec::append(&mut bytes, map);
        }
        bytes
    }

    /// Decodes a head of any known level.
    pub(super) fn decode(bytes: &[u8]) -> Result<Self, BadBytes> {
        let Payload { level, bytes } = level::read(bytes)?;
        if level < 2 {
            let (wall, cautious, policy, outbox, applied) = codec::decode_whole(bytes)?;
            let clock = ExpiryClock::first(wall, cautious);
            return Ok(Self { level, clock, policy, outbox, applied, ..Self::default() });
        }
        if level >= register::LEVEL {
            let (clock, policy, outbox, applied, map, registers, terms) =
                codec::decode_whole(bytes)?;
            return Ok(Self { level, clock, policy, outbox, applied, map, registers, terms });
        }
        let ((clock, policy, outbox, applied), map) = match codec::decode_whole(bytes) {
            Ok(head) => (head, None),
            Err(_) => codec::decode_whole(bytes).map(|(head, map)| (head, Some(map)))?,
        };
        Ok(Self { level, clock, policy, outbox, applied, map, ..Self::default() })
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

    /// Raises the level, one after the other.
    pub(super) fn rise(&mut self, to: u8) {
        while self.level < to {
            self.level += 1;
            if self.level == 2 {
                self.clock.begin_counting();
            }
        }
    }
}
