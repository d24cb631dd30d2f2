//! Migration of a mailbox: reads the heads of levels 1 to 5 (see `crate::migration`).
//!
//! ```text
//! level 1:   `Head` | `Tail` | `Groups` | `Index` | `ReferencePart` | settings
//! level 2:   header | as level 1 | logins | access to a group | `ErasurePart` | parts of the features
//! level 3:   as level 2, but before the features: part of a group | lists | privacy options
//! ```
//! Levels 1 and 2 have five lists: log, ledger, message ids, conversation index and erased messages.
//! From level 3 on, the other data that grows with messages is in lists, too, and its fields in the
//! first parts are empty. Levels 4 and 5 extend the part of a group.

use std::collections::BTreeMap;
use std::mem::take;

use super::loader::FullHead;
use super::{ErasurePart, Groups, Head, Index, ReferencePart, Tail};
use crate::codec::{self, BadBytes};
use crate::features::Features;
use crate::features::settings::UserSettings;
use crate::ids::{Seq, UserId};
use crate::lazy_box::LazyBox;
use crate::message::privacy;

/// Returns whether a head has sections, and lists for memberships and groups.
pub(super) const fn has_sections(level: u8) -> bool {
    level >= 6
}

/// Decodes a head with its trailing parts. A head without a level can be in one of several formats.
///
/// The older of these formats lack one or more of the last parts. In order of age, the newest
/// first, these are: settings, referred messages, conversation index, groups, the owner's own
/// message ids, and the size of undelivered entries. Missing parts are empty. Undelivered entries
/// from before the last change then count as 0 bytes, but their number is still limited.
pub(super) fn read_head(owner: UserId, level: u8, bytes: &[u8]) -> Result<FullHead, BadBytes> {
    let (parts, mut rest) = match level {
        ..2 => (read_level_1(bytes)?, &[][..]),
        2.. => codec::decode_start(bytes).map(|(parts, rest)| (with_index(parts), rest))?,
    };
    let (mut head, tail, mut groups, index, referred, settings) = parts;
    let mut features = Features { settings, ..Features::new(owner) };
    (features.password, features.devices) = (take(&mut head.password), take(&mut head.devices));
    let (mut group_access, mut erased, mut lists): (_, ErasurePart, _) = Default::default();
    if level >= 2 {
        ((features.access, group_access, erased), rest) = codec::decode_start(rest)?;
    }
    if level >= 3 {
        let ((heads, options), parts) =
            codec::decode_start(read_group_part(level, &mut groups, rest)?)?;
        (lists, rest) = (Some(heads), parts);
        if options != privacy::Options::default() {
            features.settings.options = options;
        }
    }
    features.load(rest)?;
    if let Some(group) = &mut groups.group {
        let unknown = BTreeMap::new();
        let joined = index.as_ref().map_or(&unknown, |index| &index.joined);
        group.restore(joined, referred.upto, group_access, Seq(head.head.0));
        group.restore_former(take(&mut erased.former));
    }
    Ok(FullHead { level, head, tail, groups, index, erased, lists, features })
}

/// Decodes the part that only the head of a group has, from level 3 on. Returns the other bytes.
fn read_group_part<'a>(
    level: u8,
    groups: &mut Groups,
    mut bytes: &'a [u8],
) -> Result<&'a [u8], BadBytes> {
    if let Some(group) = groups.group.as_mut() {
        group.restore_removals(codec::take_or_default(&mut bytes)?);
        group.restore_blocks(codec::take_or_default(&mut bytes)?);
        if level >= 4 {
            group.restore_encryption(codec::take_or_default(&mut bytes)?);
            group.restore_bots(codec::take_or_default(&mut bytes)?);
            group.restore_blocked_senders(codec::take_or_default(&mut bytes)?);
        }
        if level >= 5 {
            group.restore_expired(codec::take_or_default(&mut bytes)?);
        }
    }
    Ok(bytes)
}

/// First six parts of a head, with `I` for the conversation index.
type FirstParts<I> = (Head, Tail, Groups, I, ReferencePart, LazyBox<UserSettings>);

fn with_index(parts: FirstParts<Index>) -> FirstParts<Option<Index>> {
    (parts.0, parts.1, parts.2, Some(parts.3), parts.4, parts.5)
}

fn read_level_1(bytes: &[u8]) -> Result<FirstParts<Option<Index>>, BadBytes> {
    if let Ok(parts) = codec::decode(bytes) {
        return Ok(with_index(parts));
    }
    let settings = LazyBox::default();
    if let Ok((head, tail, groups, index, referred)) = codec::decode(bytes) {
        return Ok((head, tail, groups, Some(index), referred, settings));
    }
    let referred = ReferencePart::default();
    if let Ok((head, tail, groups, index)) = codec::decode(bytes) {
        return Ok((head, tail, groups, Some(index), referred, settings));
    }
    let with_backlog = |(head, backlog)| (head, Tail { backlog, ..Tail::default() });
    let (head, tail, groups) = codec::decode(bytes).or_else(|_| {
        let older = codec::decode(bytes)
            .or_else(|_| codec::decode(bytes).map(with_backlog))
            .or_else(|_| codec::decode(bytes).map(|head| (head, Tail::default())));
        older.map(|(head, tail)| (head, tail, Groups::default()))
    })?;
    Ok((head, tail, groups, None, referred, settings))
}

#[cfg(test)]
mod tests {
    use super::super::{Loader, digested_head};
    use super::*;
    use crate::ids::Epoch;
    use crate::mailbox::rules::Mailbox;

    #[test]
    fn a_head_of_level_1_is_read_without_any_of_its_last_parts() {
        let bob = UserId::parse("bob").unwrap();
        let mailbox = Mailbox::new(bob.clone(), Epoch(1 << 80));
        let Tail { backlog, first_cid, cids } = Tail::default();
        let parts = [
            codec::encode(&digested_head(&mailbox)),
            codec::encode(&backlog),
            codec::encode(&(first_cid, cids)),
            codec::encode(&Groups::default()),
            codec::encode(&Index::default()),
            codec::encode(&ReferencePart::default()),
            codec::encode(&mailbox.features.settings),
        ];
        for count in 1..=parts.len() {
            let loader = Loader::new(bob.clone(), &[parts[..count].concat()]).unwrap();
            assert_eq!(loader.finish(&[]).unwrap().0, mailbox, "{count} parts");
        }
    }
}
