//! Pool: the photos and other files that all backups of a bucket share.
//!
//! The last piece of a file is written only after its content has matched its hash.

use std::collections::{BTreeMap, BTreeSet};

use actors::archive::Snapshot;
use actors::files::{DIRECTORIES, FileId, Stored, directory_name};
use aws_lc_rs::digest::{Context, SHA256};
use object_store::ObjectMeta;

use super::is_own_name;
use super::lock::Lock;
use super::objects::{Objects, PIECE, pieces};
use crate::cli::file_copy::{FileSource, FileStore};
use crate::cli::{Failure, Outcome};

/// Pool of a locked bucket.
pub(crate) struct Pool<'a> {
    objects: &'a Objects,
    lock: &'a Lock,
    /// Last listed placement prefix, with the sizes of its objects by their whole names.
    listed: Option<(u16, BTreeMap<String, u64>)>,
}

fn folder(prefix: u16) -> String {
    format!("pool/{}", directory_name(prefix))
}

/// Returns the name of a file without the number of its piece.
pub(super) fn base(objects: &Objects, id: &FileId, stored: &Stored) -> String {
    let identity = [id.to_string().as_bytes(), &stored.sha256].concat();
    format!("{}/{}", folder(id.prefix()), objects.cipher.pseudonym(&identity))
}

impl<'a> Pool<'a> {
    pub(super) const fn new(objects: &'a Objects, lock: &'a Lock) -> Self {
        Self { objects, lock, listed: None }
    }

    async fn sizes(&mut self, prefix: u16) -> Result<&mut BTreeMap<String, u64>, Failure> {
        let sizes = match self.listed.take().filter(|(listed, _)| *listed == prefix) {
            Some((_, sizes)) => sizes,
            None => {
                let size = |(name, it): (String, ObjectMeta)| {
                    (format!("{}/{name}", folder(prefix)), it.size)
                };
                self.objects.list(&folder(prefix)).await?.into_iter().map(size).collect()
            }
        };
        Ok(&mut self.listed.insert((prefix, sizes)).1)
    }

    /// Deletes the files that none of these backups has.
    pub(super) async fn retain(&self, backups: &[Snapshot]) -> Outcome {
        let mut lists = backups.iter().map(Snapshot::file_list).collect::<Result<Vec<_>, _>>()?;
        let used = self.objects.folders("pool").await?;
        for prefix in (0..DIRECTORIES).filter(|prefix| used.contains(&directory_name(*prefix))) {
            let mut kept = BTreeSet::new();
            for list in &mut lists {
                let files =
                    list.directory(prefix)?.into_iter().filter(|(_, stored)| !stored.blocked);
                kept.extend(files.map(|(id, stored)| base(self.objects, &id, &stored)));
            }
            let folder = folder(prefix);
            for name in self.objects.list(&folder).await?.into_keys() {
                let file = name.split('-').next().unwrap_or_default();
                if is_own_name(file) && !kept.contains(&format!("{folder}/{file}")) {
                    self.lock.delete(&format!("{folder}/{name}")).await?;
                }
            }
        }
        Ok(())
    }
}

impl FileStore for Pool<'_> {
    async fn has(&mut self, id: &FileId, stored: &Stored) -> Result<bool, Failure> {
        let base = base(self.objects, id, stored);
        let sizes = self.sizes(id.prefix()).await?;
        Ok(pieces(&base, stored.size).all(|(name, size)| sizes.get(&name) == Some(&size)))
    }

    async fn is_undamaged(&mut self, id: &FileId, stored: &Stored) -> Result<bool, Failure> {
        self.objects.read(&base(self.objects, id, stored), stored.size, |_| Ok(())).await
    }

    async fn add(
        &mut self,
        id: &FileId,
        stored: &Stored,
        source: &mut impl FileSource,
    ) -> Result<bool, Failure> {
        let base = base(self.objects, id, stored);
        // The last piece of a damaged copy must not vouch for unchecked ones.
        if let Some((last, _)) = pieces(&base, stored.size).next_back()
            && self.sizes(id.prefix()).await?.remove(&last).is_some()
        {
            self.lock.delete(&last).await?;
        }
        let (mut content, mut hash, mut read) = (Vec::new(), Context::new(&SHA256), 0);
        for (name, size) in pieces(&base, stored.size) {
            while content.len() < PIECE && read < stored.size {
                let more = source.read(id, read).await?.filter(|more| !more.is_empty());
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
            self.sizes(id.prefix()).await?.insert(name, size);
        }
        Ok(true)
    }

    fn flush(&mut self, _prefix: u16) -> Outcome {
        Ok(())
    }
}
