//! Sectioned head: the fields of a mailbox are in sections, sorted by how often they change.
//!
//! ```text
//! first section    header (see `level`) | `Positions` | the lists that a group message changes
//! second section   the other lists
//! more sections    password | logins | runs to purge | attributes of a group | settings | options
//!                  | parts of the features (`features::PARTS`)
//! ```
//! Each section begins a chunk, and unchanged chunks are not written again (`head_chunks`). So a
//! group message writes only the first section, however many users the owner has blocked or muted.

use serde::{Deserialize, Serialize};

use super::loader::FullHead;
use super::rows::ListHead;
use super::{Changes, CheckpointIndex, ErasurePart, Groups, Head, Index, Tail};
use crate::codec::{self, BadBytes};
use crate::features::Features;
use crate::features::devices::Devices;
use crate::features::groups::{self, Group};
use crate::ids::{Epoch, Number, Timestamp, UserId};
use crate::level;
use crate::mailbox::conversation_index;
use crate::mailbox::rules::Mailbox;
use crate::message::privacy;

/// Size from which a head is divided, in bytes. Below it, more keys would cost more than they save.
/// It is joined again at half this size.
const DIVIDED_BYTES: usize = 1024;
/// Size from which a part has a section of its own, in bytes. Smaller neighbours share one.
const LARGE_PART_BYTES: usize = 1024;

/// Fields that change with messages and acknowledgements.
#[derive(Serialize, Deserialize)]
struct Positions {
    epoch: Epoch,
    devices: Devices,
    delivered: Number,
    low: Number,
    head: Number,
    newest_at: Timestamp,
    first_row: u64,
    first_cid: u64,
    first_erasure: u64,
    conversations: conversation_index::Head,
    erased: bool,
    group: Option<groups::Positions>,
}

/// Encoded head, with the start of each section.
struct Sections {
    bytes: Vec<u8>,
    starts: Vec<usize>,
    /// Whether the next part must begin a section.
    is_closed: bool,
}

impl Sections {
    /// Appends a part. A large one gets a section of its own.
    fn add(&mut self, write: impl FnOnce(&mut Vec<u8>)) {
        let start = self.bytes.len();
        write(&mut self.bytes);
        let is_large = self.bytes.len() - start >= LARGE_PART_BYTES;
        if std::mem::replace(&mut self.is_closed, is_large) || is_large {
            self.starts.push(start);
        }
    }

    fn add_value(&mut self, part: &impl Serialize) {
        self.add(|bytes| codec::append(bytes, part));
    }

    fn iter(&self) -> impl Iterator<Item = &[u8]> {
        let ends = self.starts.iter().skip(1).copied().chain([self.bytes.len()]);
        self.starts.iter().zip(ends).map(|(start, end)| &self.bytes[*start..end])
    }
}

/// Writes the changed sections of a head.
pub(super) fn save(
    mailbox: &Mailbox,
    stored: &mut CheckpointIndex,
    lists: &[ListHead],
    level: u8,
    changes: &mut Changes,
) {
    let Mailbox { features, log, .. } = mailbox;
    let (busy, quiet): (Vec<_>, Vec<_>) = lists.iter().partition(|head| head.list.is_busy());
    let mut bytes = level::encode(level, &(Positions::of(mailbox), busy));
    let starts = vec![0, bytes.len()];
    bytes.reserve(DIVIDED_BYTES);
    codec::append(&mut bytes, &quiet);
    let mut head = Sections { bytes, starts, is_closed: true };
    head.add_value(&features.password);
    head.add_value(&features.access);
    head.add_value(log.purge.runs());
    head.add_value(&mailbox.group().map(Group::attributes));
    head.add_value(&features.settings);
    head.add_value(&features.settings.options);
    features.parts().for_each(|part| head.add(part));
    let limit = if stored.head.count() > 1 { DIVIDED_BYTES / 2 } else { DIVIDED_BYTES };
    // Without a log, as in a key directory, the first section does not change by itself.
    if head.bytes.len() < limit || log.head() == Number(0) {
        head.starts.truncate(1);
    }
    stored.head.write(&features.owner, head.iter(), changes);
}

/// Decodes a head without its header.
pub(super) fn read(owner: UserId, level: u8, bytes: &[u8]) -> Result<FullHead, BadBytes> {
    let ((at, mut lists, quiet), rest): ((Positions, Vec<_>, Vec<_>), _) =
        codec::decode_start(bytes)?;
    lists.extend(quiet);
    let ((password, access, to_purge, attributes, settings, options), rest) =
        codec::decode_start(rest)?;
    let mut features =
        Features { devices: at.devices, password, access, settings, ..Features::new(owner) };
    if privacy::Options::default() != options {
        features.settings.options = options;
    }
    features.load(rest)?;
    let group = match (at.group, attributes) {
        (Some(at), Some(attributes)) => Some(Box::new(Group::from_parts(&at, attributes))),
        (None, None) => None,
        _ => return Err(BadBytes::Malformed),
    };
    let Positions { epoch, delivered, low, head, newest_at, first_row, .. } = at;
    let Positions { first_cid, first_erasure, conversations, erased, .. } = at;
    Ok(FullHead {
        level,
        head: Head { delivered, low, head, newest_at, first_row, ..Head::empty(epoch) },
        tail: Tail { first_cid, ..Tail::default() },
        groups: Groups { group, ..Groups::default() },
        index: Some(Index { conversations, erased, ..Index::default() }),
        erased: ErasurePart { first: first_erasure, to_purge, ..ErasurePart::default() },
        lists: Some(lists),
        features,
    })
}

impl Positions {
    fn of(mailbox: &Mailbox) -> Self {
        Self {
            epoch: mailbox.epoch,
            devices: mailbox.features.devices.clone(),
            delivered: mailbox.delivered,
            low: mailbox.log.low(),
            head: mailbox.log.head(),
            newest_at: mailbox.log.newest_at(),
            first_row: mailbox.ledger.first(),
            first_cid: mailbox.cids.first(),
            first_erasure: mailbox.erasures.first(),
            conversations: mailbox.conversations.head().without_lists(),
            erased: mailbox.erased,
            group: mailbox.group().map(Group::positions),
        }
    }
}
