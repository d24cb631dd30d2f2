//! Group lists: stores each collection of a group as a list.

use super::list_reader::ListReader;
use super::list_writer::ListWriter;
use super::rows::List;
use crate::codec::BadBytes;
use crate::features::groups::Group;

/// Writes the changes of a group's collections.
pub(super) fn save(group: &mut Group, writer: &mut ListWriter<'_>) {
    let all = group.collections();
    writer.map(List::Members, all.members);
    writer.map(List::Joined, all.joined);
    writer.map(List::Former, all.former);
    writer.map(List::BlockLists, all.blocks);
    writer.map(List::BlockedSenders, all.blocked_senders);
    writer.map(List::Expired, all.expired);
    writer.map(List::Told, all.told);
    writer.queue(List::Removals, all.removals);
    writer.queue(List::LinkRemovals, all.link_removals);
    writer.queue(List::Refused, all.refused);
}

/// Fills the collections of a group.
pub(super) fn read(group: &mut Group, reader: &ListReader<'_>) -> Result<(), BadBytes> {
    let all = group.collections();
    *all.members = reader.map(List::Members)?;
    *all.joined = reader.map(List::Joined)?;
    *all.former = reader.map(List::Former)?;
    *all.blocks = reader.map(List::BlockLists)?;
    *all.blocked_senders = reader.map(List::BlockedSenders)?;
    *all.expired = reader.map(List::Expired)?;
    *all.told = reader.map(List::Told)?;
    *all.removals = reader.queue(List::Removals)?;
    *all.link_removals = reader.queue(List::LinkRemovals)?;
    *all.refused = reader.queue(List::Refused)?;
    group.restore_index();
    Ok(())
}
