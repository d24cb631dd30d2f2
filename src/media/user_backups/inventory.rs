//! Inventory: the files that the lists of one head name.
//!
//! ```text
//! file ID SIZE     file that must exist when it is first listed
//! media ID SIZE    file that may be gone
//! list ID          further list
//! ```

use std::collections::{BTreeMap, BTreeSet};

use actors::files::FileId;

use crate::api::{BACKUP_LINES_MAX, Code, Problem};

/// Maximum number of lists of a head.
const LISTS_MAX: usize = 4_096;
/// Maximum size of all lists of a head, in bytes.
const LIST_BYTES_MAX: u64 = 4 << 20;

/// File in a list.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Listed {
    /// Upper limit of the size, in bytes. A larger file is not kept.
    pub(super) size: u64,
    pub(super) is_required: bool,
}

#[derive(Debug, Default)]
pub(super) struct Inventory {
    /// Listed files, and the lists that were read.
    pub(super) files: BTreeMap<FileId, Listed>,
    /// Lists that no node has.
    pub(super) lost: BTreeSet<FileId>,
    lists: BTreeSet<FileId>,
    unread: Vec<FileId>,
    lines: usize,
    list_bytes: u64,
}

impl Inventory {
    pub(super) fn new(list: FileId) -> Self {
        Self { lists: BTreeSet::from([list]), unread: vec![list], ..Self::default() }
    }

    /// Returns the lists to read next.
    pub(super) fn take_unread(&mut self) -> Option<Vec<FileId>> {
        Some(std::mem::take(&mut self.unread)).filter(|unread| !unread.is_empty())
    }

    /// Counts the size of a list before it is read.
    pub(super) fn reserve(&mut self, size: u64) -> Result<(), Problem> {
        self.list_bytes = self.list_bytes.saturating_add(size);
        self.check_limits()
    }

    /// Adds a list and its lines.
    pub(super) fn add_list(&mut self, id: FileId, content: &[u8]) -> Result<(), Problem> {
        self.add_file(id, content.len() as u64, true);
        for (line, number) in String::from_utf8_lossy(content).lines().zip(1..) {
            self.add_line(line).ok_or_else(|| {
                let forms = "`file ID SIZE`, `media ID SIZE` or `list ID`";
                Problem::field("head", &format!("needs {forms} in line {number} of list {id}"))
            })?;
            self.lines += 1;
            self.check_limits()?;
        }
        Ok(())
    }

    /// Returns the size of all files, in bytes.
    pub(super) fn bytes(&self) -> u64 {
        self.files.values().fold(0, |sum, file| sum.saturating_add(file.size))
    }

    fn add_line(&mut self, line: &str) -> Option<()> {
        let mut words = line.splitn(3, ' ');
        let (kind, id) = (words.next()?, words.next()?.parse().ok()?);
        match (kind, words.next()) {
            ("file" | "media", Some(size)) => self.add_file(id, size.parse().ok()?, kind == "file"),
            ("list", None) => self.unread.extend(self.lists.insert(id).then_some(id)),
            _ => return None,
        }
        Some(())
    }

    fn add_file(&mut self, id: FileId, size: u64, is_required: bool) {
        let file = self.files.entry(id).or_default();
        file.size = file.size.max(size);
        file.is_required |= is_required;
    }

    fn check_limits(&self) -> Result<(), Problem> {
        if self.lines > BACKUP_LINES_MAX
            || self.lists.len() > LISTS_MAX
            || self.list_bytes > LIST_BYTES_MAX
        {
            let detail = "a backup has at most 4096 lists, with 65536 lines and 4 MiB; list less";
            return Err(Problem::new(Code::TooLarge, detail).limit("backup_files"));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ids() -> [FileId; 3] {
        ["a", "b", "c"].map(|letter| letter.repeat(32).parse().unwrap())
    }

    #[test]
    fn repeated_files_and_lists_count_once() {
        let [top, part, photo] = ids();
        let mut inventory = Inventory::new(top);
        assert_eq!(inventory.take_unread(), Some(vec![top]));
        let text =
            format!("list {top}\nlist {part}\nlist {part}\nmedia {photo} 9\nmedia {photo} 1\n");
        inventory.add_list(top, text.as_bytes()).unwrap();
        assert_eq!(inventory.take_unread(), Some(vec![part]));
        assert_eq!(inventory.bytes(), text.len() as u64 + 9);
    }

    #[test]
    fn malformed_and_long_lists_are_refused() {
        let [top, id, _] = ids();
        let long = format!("file {id} 1\n").repeat(BACKUP_LINES_MAX + 1);
        for text in [format!("{id}"), format!("file {id}"), format!("file {id} -1"), long] {
            assert!(Inventory::new(top).add_list(top, text.as_bytes()).is_err(), "{text:.50}");
        }
        assert!(Inventory::new(top).reserve(LIST_BYTES_MAX + 1).is_err());
    }
}
