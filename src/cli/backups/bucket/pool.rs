//! Pool: the photos and other files that all backups of a bucket share.
//!
//! The last piece of a file is written only after its content has matched its hash.

use std::cell::{RefCell, RefMut};
use std::collections::{BTreeMap, BTreeSet};

use actors::archive::Snapshot;
use actors::files::{DIRECTORIES, FileId, Stored, directory_name};
use aws_lc_rs::digest::{Context, SHA256};

use super::lock::Lock;
use super::objects::{Objects, PIECE, pieces};
use super::pool_index::{POOL, PoolIndex};
use crate::cli::backups::file_copy::{FileStore, Piece};
use crate::cli::backups::parallel::{self, AT_ONCE};
use crate::cli::{Failure, Outcome};

/// Pool of a locked bucket.
pub(crate) struct Pool<'a> {
    objects: &'a Objects,
    lock: &'a Lock,
    index: &'a PoolIndex,
    /// Present sizes of the pieces, by their whole names, for each placement prefix in use.
    open: RefCell<BTreeMap<u16, BTreeMap<String, u64>>>,
}

/// Returns the name of a file without the number of its piece.
pub(super) fn base(objects: &Objects, id: &FileId, stored: &Stored) -> String {
    let identity = [id.to_string().as_bytes(), &stored.sha256].concat();
    format!("{POOL}/{}/{}", directory_name(id.prefix()), objects.cipher.pseudonym(&identity))
}

impl<'a> Pool<'a> {
    pub(super) fn new(objects: &'a Objects, lock: &'a Lock, index: &'a PoolIndex) -> Self {
        Self { objects, lock, index, open: RefCell::default() }
    }

    fn sizes(&self, prefix: u16) -> Result<RefMut<'_, BTreeMap<String, u64>>, Failure> {
        let open = self.open.borrow_mut();
        let unread = (!open.contains_key(&prefix)).then(|| self.index.sizes(prefix)).transpose()?;
        Ok(RefMut::map(open, |open| open.entry(prefix).or_insert(unread.unwrap_or_default())))
    }

    /// Deletes the listed files that none of these backups has.
    pub(super) async fn retain(&self, backups: &[Snapshot]) -> Outcome {
        let mut lists = backups.iter().map(Snapshot::file_list).collect::<Result<Vec<_>, _>>()?;
        let unused = (0..DIRECTORIES).map(|prefix| {
            let mut kept = BTreeSet::new();
            for list in &mut lists {
                let files =
                    list.directory(prefix)?.into_iter().filter(|(_, stored)| !stored.blocked);
                kept.extend(files.map(|(id, stored)| base(self.objects, &id, &stored)));
            }
            let is_unused =
                |name: &String| !kept.contains(name.split('-').next().unwrap_or_default());
            Ok(self.index.sizes(prefix)?.into_keys().filter(is_unused).collect())
        });
        parallel::in_groups(unused, async |name: String| self.lock.delete(&name).await).await
    }
}

impl FileStore for Pool<'_> {
    const FILES_AT_ONCE: usize = AT_ONCE;

    fn has(&self, id: &FileId, stored: &Stored) -> Result<bool, Failure> {
        let (base, sizes) = (base(self.objects, id, stored), self.sizes(id.prefix())?);
        Ok(pieces(&base, stored.size).all(|(name, size)| sizes.get(&name) == Some(&size)))
    }

    async fn is_undamaged(&self, id: &FileId, stored: &Stored) -> Result<bool, Failure> {
        self.objects.read(&base(self.objects, id, stored), stored.size, |_| Ok(())).await
    }

    async fn add(
        &self,
        id: &FileId,
        stored: &Stored,
        read_from: impl AsyncFn(u64) -> Piece,
    ) -> Result<bool, Failure> {
        let base = base(self.objects, id, stored);
        // The last piece of a damaged copy must not vouch for unchecked ones.
        let (last, _) = pieces(&base, stored.size).next_back().unwrap_or_default();
        let has_last = self.sizes(id.prefix())?.remove(&last).is_some();
        if has_last {
            self.lock.delete(&last).await?;
        }
        let (mut content, mut hash, mut read) = (Vec::new(), Context::new(&SHA256), 0);
        for (name, size) in pieces(&base, stored.size) {
            let _permit = self.objects.admit(size).await;
            while content.len() < PIECE && read < stored.size {
                let more = read_from(read).await?.filter(|more| !more.is_empty());
                let Some(more) = more else { return Ok(false) };
                hash.update(&more);
                read += more.len() as u64;
                content.extend_from_slice(&more);
            }
            if read >= stored.size && hash.clone().finish().as_ref() != stored.sha256 {
                return Ok(false);
            }
            let rest = content.split_off(content.len().min(PIECE));
            self.lock.put_piece(&name, &std::mem::replace(&mut content, rest)).await?;
            self.sizes(id.prefix())?.insert(name, size);
        }
        Ok(true)
    }

    fn flush(&self, _prefix: u16) -> Outcome {
        Ok(())
    }

    fn close(&self, prefix: u16) {
        self.open.borrow_mut().remove(&prefix);
    }
}
