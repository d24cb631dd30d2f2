//! File usage: the total size of the files that one account has uploaded or kept.
//!
//! Only the largest files have a row, so that their repetition costs nothing. The others are summed
//! by their expiry date, which keeps the mailbox small.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::end_of_day;
use crate::ids::Timestamp;
use crate::message::Limit;
use crate::message::uploaders::{Charge, ChargeKind};

/// Maximum number of unfinished uploads through all nodes.
const OPEN_MAX: usize = 1_024;
/// Maximum number of stored files with a row.
const ROWS_MAX: usize = 32;

/// Files of one account.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct FileUsage {
    /// Unfinished uploads, by `Charge::upload`.
    open: BTreeMap<u64, Row>,
    /// The newest stored file and the largest ones, by `Charge::upload`.
    stored: BTreeMap<u64, Row>,
    /// Bytes of all other files, by expiry date.
    sums: BTreeMap<Timestamp, u64>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
struct Row {
    bytes: u64,
    until: Timestamp,
}

impl FileUsage {
    pub(super) const NEW: Self =
        Self { open: BTreeMap::new(), stored: BTreeMap::new(), sums: BTreeMap::new() };

    /// Returns the result of a charge that is refused or changes nothing.
    pub(super) fn result_without_change(&self, charge: &Charge) -> Option<Result<(), Limit>> {
        let (open, stored) = (self.open.get(&charge.upload), self.stored.get(&charge.upload));
        match (charge.kind, open, stored) {
            (ChargeKind::Cancel, None, _) => Some(Ok(())),
            (ChargeKind::Cancel | ChargeKind::Store, Some(_), _) => None,
            (ChargeKind::Reserve, Some(row), _)
            | (ChargeKind::Store | ChargeKind::Keep, _, Some(row)) => {
                (row.until >= charge.until).then_some(Ok(()))
            }
            (ChargeKind::Reserve, ..) if self.open.len() >= OPEN_MAX => {
                Some(Err(Limit::OpenUploads))
            }
            _ => {
                // A client that has missed the end of its upload repeats it, also at the limit.
                let added = if stored.is_some() { 0 } else { charge.bytes };
                (self.total() + added > charge.bytes_max).then_some(Err(Limit::StoredFiles))
            }
        }
    }

    pub(super) fn apply(&mut self, charge: &Charge) -> Result<(), Limit> {
        if let Some(result) = self.result_without_change(charge) {
            return result;
        }
        let row = Row { bytes: charge.bytes, until: end_of_day(charge.until) };
        match charge.kind {
            ChargeKind::Reserve => drop(self.open.insert(charge.upload, row)),
            ChargeKind::Cancel => drop(self.open.remove(&charge.upload)),
            ChargeKind::Store => {
                self.open.remove(&charge.upload);
                self.store(charge.upload, row);
            }
            ChargeKind::Keep => self.store(charge.upload, row),
        }
        Ok(())
    }

    /// Forgets expired files and abandoned uploads.
    pub(super) fn expire(&mut self, now: Timestamp) {
        self.open.retain(|_, row| row.until > now);
        self.stored.retain(|_, row| row.until > now);
        self.sums.retain(|until, _| *until > now);
    }

    /// Returns the end of each row and sum.
    pub(super) fn ends(&self) -> impl Iterator<Item = Timestamp> {
        self.rows().map(|row| row.until)
    }

    pub(super) fn total(&self) -> u64 {
        self.rows().map(|row| row.bytes).sum()
    }

    fn rows(&self) -> impl Iterator<Item = Row> {
        let sums = self.sums.iter().map(|(&until, &bytes)| Row { bytes, until });
        self.open.values().chain(self.stored.values()).copied().chain(sums)
    }

    fn store(&mut self, upload: u64, row: Row) {
        let until = self.stored.remove(&upload).map_or(row.until, |old| old.until.max(row.until));
        if self.stored.len() >= ROWS_MAX
            && let Some((&key, &smallest)) = self.stored.iter().min_by_key(|(_, row)| row.bytes)
        {
            self.stored.remove(&key);
            *self.sums.entry(smallest.until).or_default() += smallest.bytes;
        }
        self.stored.insert(upload, Row { until, ..row });
    }
}

#[cfg(test)]
mod tests {
    use super::super::DATE_STEP;
    use super::ChargeKind::{Cancel, Keep, Reserve, Store};
    use super::*;

    fn charge(kind: ChargeKind, upload: u64, bytes: u64, day: u64) -> Charge {
        Charge { kind, upload, bytes, until: Timestamp(day * DATE_STEP), bytes_max: 100 }
    }

    #[test]
    fn a_file_counts_once_from_its_reservation_to_its_expiry() {
        let mut usage = FileUsage::NEW;
        for (kind, day) in
            [(Reserve, 1), (Reserve, 2), (Store, 8), (Store, 8), (Cancel, 0), (Keep, 9)]
        {
            usage.apply(&charge(kind, 1, 60, day)).unwrap();
            assert_eq!(usage.total(), 60, "{kind:?}");
        }
        for kind in [Reserve, Store, Keep] {
            assert_eq!(usage.apply(&charge(kind, 2, 41, 9)), Err(Limit::StoredFiles));
        }
        usage.apply(&charge(Reserve, 2, 40, 1)).unwrap();
        usage.expire(Timestamp(8 * DATE_STEP));
        assert_eq!(usage.total(), 60);
        usage.expire(usage.ends().min().unwrap());
        assert_eq!(usage, FileUsage::NEW);
    }

    #[test]
    fn a_reserved_upload_ends_also_under_a_lowered_limit() {
        let mut usage = FileUsage::NEW;
        usage.apply(&charge(Reserve, 1, 60, 1)).unwrap();
        for kind in [Reserve, Store] {
            assert_eq!(usage.apply(&Charge { bytes_max: 1, ..charge(kind, 1, 60, 2) }), Ok(()));
        }
    }

    #[test]
    fn many_files_and_uploads_take_few_rows() {
        let mut usage = FileUsage::NEW;
        let mut fill = |kind, bytes| {
            (0..9_999).take_while(|key| usage.apply(&charge(kind, *key, bytes, 1)).is_ok()).count()
        };
        assert_eq!((fill(Store, 1), fill(Reserve, 0)), (100, OPEN_MAX));
        assert_eq!(usage.rows().count(), ROWS_MAX + 1 + OPEN_MAX);
    }
}
