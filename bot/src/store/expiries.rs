//! Expiries: index of the disappearing messages, which erases them without the event `erased`.

use std::collections::BTreeSet;

use super::records::{Action, Record, State, number};
use super::{Stored, Table, Tables};

/// Ends and ids of records, in this order.
const EXPIRIES: Table<(u64, u64)> = Table::named("expiries");
/// Id up to which all records are indexed. Releases up to 0.6.0 add records without an entry.
const INDEXED: Table<u64> = Table::named("expiries indexed");
/// Number of records that are read at once.
const PAGE: usize = 1_000;

impl Tables {
    /// Adds a record to the index, if it is a message with a timer.
    pub(super) fn index_expiry(&self, record: &Record) -> Stored<()> {
        match (record.expires_at, &record.action) {
            (Some(end), Action::Post { .. }) => {
                self.put(&EXPIRIES, &key(end, record.id), &(end, record.id))
            }
            _ => Ok(()),
        }
    }

    /// Erases the messages whose time is over, with their files and edits. `now_ms` is the cluster's.
    pub(crate) fn erase_disappeared(&self, now_ms: u64) -> Stored<()> {
        self.index_new_records()?;
        let mut ended = BTreeSet::new();
        let all = self.list(&EXPIRIES, "", usize::MAX)?;
        for (end, id) in all.into_iter().take_while(|(end, _)| *end <= now_ms) {
            if let Some(record) = self.record(id)?.filter(|it| it.expires_at == Some(end)) {
                // The end of an own message is by the clock of this machine, which can be behind.
                let is_early = record.state != State::Received && record.is_message();
                if is_early || record.state == State::Queued {
                    continue;
                }
                self.erase_record(record)?;
                ended.insert(id);
            }
            self.remove(&EXPIRIES, &key(end, id))?;
        }
        self.erase_edits(&ended)?;
        self.release_disappeared(now_ms)
    }

    fn index_new_records(&self) -> Stored<()> {
        let mut from = self.get(&INDEXED, "")?.map_or(0, |id| id + 1);
        loop {
            let page = self.records_from(from, PAGE)?;
            let Some(last) = page.last() else { return Ok(()) };
            from = last.id + 1;
            page.iter().try_for_each(|record| self.index_expiry(record))?;
            self.put(&INDEXED, "", &last.id)?;
        }
    }

    /// Erases the edits of some messages. Only those among the updates still have their text.
    fn erase_edits(&self, targets: &BTreeSet<u64>) -> Stored<()> {
        let Some(first) = targets.first() else { return Ok(()) };
        for id in self.update_ids()?.into_iter().filter(|id| id > first) {
            if let Some(record) = self.record(id)?
                && matches!(record.action, Action::Edit { target } if targets.contains(&target))
            {
                self.erase_record(record)?;
            }
        }
        Ok(())
    }

    /// Drops the held messages whose time is over, and their edits.
    fn release_disappeared(&self, now_ms: u64) -> Stored<()> {
        let mut ended = BTreeSet::new();
        // An edit follows its message.
        for message in self.held()?.into_iter().map(|held| held.message) {
            let end =
                message.ttl_s.map(|ttl_s| message.at.saturating_add(u64::from(ttl_s) * 1_000));
            let edited = message.reply_to.filter(|_| message.kind == ".edit");
            if end.is_some_and(|end| end <= now_ms) || edited.is_some_and(|it| ended.contains(&it))
            {
                self.drop_message(&message.mid)?;
                ended.insert(message.mid);
            }
        }
        Ok(())
    }
}

fn key(end: u64, id: u64) -> String {
    format!("{} {}", number(end), number(id))
}
