//! Uploads: files whose bytes are still arriving.
//!
//! ```text
//! in/<upload>       received bytes
//! in/<upload>.is    plan of the upload
//! ```
//! The length of the file is the position at which the upload continues. After a power cut, common
//! file systems give a file only the length of its written bytes, and the final hash shows any other
//! damage. So the position needs no record.
//!
//! Each upload belongs to one thread, which has all of its state.

use std::collections::HashMap;
use std::fs::{File, OpenOptions};
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::time::Instant;

use bytes::Bytes;

use super::disk::free_space;
use super::error::io;
use super::fault_injection::{Faults, Step};
use super::gc::is_abandoned;
use super::hashes::Hashes;
use super::id::{FileId, UploadName};
use super::local_copies::{Copies, record_path};
use super::record::{self, Plan, Read, Record, Stored, delete, flush_directory, watched};
use super::threads::Job;
use super::{FilesError, Progress};
use crate::clock;
use crate::ids::Timestamp;

/// Bytes of one flush. Larger flushes would delay the small ones of the journal.
const FLUSH_BYTES: u64 = 8 * 1024 * 1024;

/// Maximum number of uploads with an open file, on each thread.
const OPEN_MAX: usize = 128;

/// Uploads of one thread.
pub(super) struct Uploads {
    dir: PathBuf,
    /// Free disk space that uploads leave for the messages, in bytes.
    reserve: u64,
    copies: Arc<Copies>,
    open: HashMap<UploadName, Upload>,
    flushers: Sender<Job<()>>,
    faults: Faults,
}

/// Upload with an open file.
struct Upload {
    plan: Plan,
    file: Arc<File>,
    path: PathBuf,
    /// End of the received bytes.
    end: u64,
    /// End of the bytes on disk.
    flushed: u64,
    /// Flush on another thread, while more bytes arrive.
    flushing: Option<RunningFlush>,
    /// Whether the plan and the names of the files are on disk.
    is_listed: bool,
    /// Hashes of the received bytes. After a restart, they are computed again, a part at each call.
    hashes: Hashes,
    used: Instant,
}

/// Running flush.
struct RunningFlush {
    /// End of the flushed bytes.
    end: u64,
    result: Receiver<std::io::Result<()>>,
}

impl Uploads {
    /// `free_min` is the free disk space below which no uploads start.
    pub(super) fn new(
        media: &Path,
        free_min: u64,
        copies: Arc<Copies>,
        flushers: Sender<Job<()>>,
        faults: Faults,
    ) -> Self {
        let (dir, reserve) = (media.join("in"), free_min / 2);
        Self { dir, reserve, copies, open: HashMap::new(), flushers, faults }
    }

    /// Starts an upload, or continues the one with this name.
    pub(super) fn begin(&mut self, name: &UploadName, plan: Plan) -> Result<Progress, FilesError> {
        if let Some(present) = self.progress(name)? {
            let is_same = (present.plan.length, present.plan.sha256) == (plan.length, plan.sha256);
            return is_same.then_some(present).ok_or(FilesError::OtherPlan { name: name.clone() });
        }
        let path = self.dir.join(name.as_str());
        // A file without a plan can be the second name of a stored file, and must not be changed.
        delete(&path)?;
        let file = OpenOptions::new().read(true).write(true).create_new(true).open(&path);
        let file = file.map_err(io("create", &path))?;
        record::write(&record_path(&path), &plan)?;
        self.insert(name, Upload::new(plan, file, path, 0));
        Ok(Progress { plan, flushed: 0 })
    }

    /// Returns the plan of an upload, and how many of its bytes are on disk. Flushes the others first:
    /// if the position grew after the answer, the next bytes of the client would be refused.
    pub(super) fn progress(&mut self, name: &UploadName) -> Result<Option<Progress>, FilesError> {
        let Some(upload) = self.find(name)? else { return Ok(None) };
        let Upload { plan, end, flushed, .. } = *upload;
        let flushed = if flushed < end { self.flush(name)? } else { flushed };
        Ok(Some(Progress { plan, flushed }))
    }

    /// Writes bytes at `offset`. Skips those that the upload has. Returns the new end.
    pub(super) fn append(
        &mut self,
        name: &UploadName,
        offset: u64,
        bytes: &Bytes,
    ) -> Result<u64, FilesError> {
        let (flushers, faults) = (self.flushers.clone(), self.faults.clone());
        let upload = self.get(name)?;
        let (end, length) = (upload.end, upload.plan.length);
        let Some(known) = end.checked_sub(offset) else {
            return Err(FilesError::Gap { offset, end });
        };
        if offset.saturating_add(bytes.len() as u64) > length {
            return Err(FilesError::TooLong { length });
        }
        let fresh = usize::try_from(known).ok().and_then(|known| bytes.get(known..));
        let Some(fresh) = fresh.filter(|fresh| !fresh.is_empty()) else { return Ok(end) };
        watched(|| upload.file.write_all_at(fresh, end)).map_err(io("write", &upload.path))?;
        upload.end += fresh.len() as u64;
        if upload.hashes.at() == end {
            upload.hashes.add(fresh);
        } else {
            upload.catch_up(4 * fresh.len() as u64)?;
        }
        let end = upload.end;
        let begun = upload.flushing.as_ref().map_or(upload.flushed, |flushing| flushing.end);
        if end - begun >= FLUSH_BYTES {
            let begun = upload.begin_flush(&flushers, &faults);
            self.checked(name, begun)?;
            // Uploads that started at the same time can need more space than there was for each.
            if free_space(&self.dir) < self.reserve {
                return Err(FilesError::Full { dir: self.dir.clone() });
            }
        }
        Ok(end)
    }

    /// Flushes all received bytes. Returns their end.
    pub(super) fn flush(&mut self, name: &UploadName) -> Result<u64, FilesError> {
        let faults = self.faults.clone();
        let flushed = self.get(name)?.flush(&faults);
        self.checked(name, flushed)
    }

    /// Deletes an upload after a failed flush. The system may have dropped the bytes, and would
    /// report the next flush as successful.
    fn checked<T>(
        &mut self,
        name: &UploadName,
        flushed: Result<T, FilesError>,
    ) -> Result<T, FilesError> {
        if let Err(FilesError::Full { .. } | FilesError::Disk { .. }) = &flushed {
            self.discard(name)?;
        }
        flushed
    }

    /// Reads received bytes, for a node that continues the upload. Returns fewer at the end.
    pub(super) fn received(
        &mut self,
        name: &UploadName,
        from: u64,
        length: usize,
    ) -> Result<Bytes, FilesError> {
        let upload = self.get(name)?;
        let length = upload.end.saturating_sub(from).min(length as u64);
        let mut bytes = vec![0; usize::try_from(length).unwrap_or_default()];
        watched(|| upload.file.read_exact_at(&mut bytes, from))
            .map_err(io("read", &upload.path))?;
        Ok(bytes.into())
    }

    /// Returns the SHA-256 of a complete upload.
    pub(super) fn hash(&mut self, name: &UploadName) -> Result<[u8; 32], FilesError> {
        let upload = self.get(name)?;
        if upload.end < upload.plan.length {
            let (received, length) = (upload.end, upload.plan.length);
            return Err(FilesError::Incomplete { received, length });
        }
        upload.catch_up(u64::MAX)?;
        Ok(upload.hashes.sha256())
    }

    /// Stores a complete upload under its id. A repeated call returns the stored file.
    pub(super) fn finish(
        &mut self,
        name: &UploadName,
        id: &FileId,
        until: Timestamp,
    ) -> Result<Stored, FilesError> {
        if self.find(name)?.is_none() {
            let missing = |error| match error {
                FilesError::NoFile { .. } => FilesError::NoUpload { name: name.clone() },
                error => error,
            };
            return self.copies.keep(id, until).map_err(missing);
        }
        let sha256 = self.hash(name)?;
        let upload = self.get(name)?;
        if upload.plan.sha256.is_some_and(|expected| expected != sha256) {
            self.discard(name)?;
            return Err(FilesError::WrongHash);
        }
        self.flush(name)?;
        let upload = self.get(name)?;
        let Plan { length: size, sealed, .. } = upload.plan;
        let stored = Stored { size, sha256, sealed, until, blocked: false };
        let record = Record { stored, blocks: upload.hashes.blocks() };
        let path = upload.path.clone();
        let stored = match self.copies.insert(id, record, &path) {
            // A blocked file leaves no bytes.
            Err(error @ FilesError::Blocked { .. }) => Err(error),
            stored => Ok(stored?),
        };
        self.faults.pass(Step::DeleteUpload)?;
        self.discard(name)?;
        stored
    }

    /// Deletes an upload, if it exists.
    pub(super) fn discard(&mut self, name: &UploadName) -> Result<(), FilesError> {
        self.open.remove(name);
        let path = self.dir.join(name.as_str());
        // An upload exists while its plan exists.
        delete(&record_path(&path))?;
        delete(&path)
    }

    /// Deletes an upload that had no progress for a day.
    pub(super) fn discard_abandoned(&mut self, name: &UploadName) -> Result<(), FilesError> {
        let path = self.dir.join(name.as_str());
        if path.exists() && !is_abandoned(&path) { Ok(()) } else { self.discard(name) }
    }

    fn get(&mut self, name: &UploadName) -> Result<&mut Upload, FilesError> {
        self.find(name)?.ok_or_else(|| FilesError::NoUpload { name: name.clone() })
    }

    /// Returns an upload. Opens its file first, if necessary.
    fn find(&mut self, name: &UploadName) -> Result<Option<&mut Upload>, FilesError> {
        if !self.open.contains_key(name) {
            let path = self.dir.join(name.as_str());
            let Read::Valid(plan) = record::read::<Plan>(&record_path(&path))? else {
                return Ok(None);
            };
            let opened = OpenOptions::new().read(true).write(true).open(&path).and_then(|file| {
                // Earlier writes may not have reached the disk.
                watched(|| file.sync_data())?;
                Ok((file.metadata()?.len(), file))
            });
            let (end, file) = match opened {
                Err(error) if error.kind() == std::io::ErrorKind::NotFound => return Ok(None),
                opened => opened.map_err(io("open", &path))?,
            };
            self.insert(name, Upload::new(plan, file, path, end.min(plan.length)));
        }
        let mut found = self.open.get_mut(name);
        if let Some(upload) = &mut found {
            upload.used = clock::monotonic();
        }
        Ok(found)
    }

    /// Adds an open upload. Closes the one with the longest pause, if there are too many.
    fn insert(&mut self, name: &UploadName, upload: Upload) {
        if self.open.len() >= OPEN_MAX {
            let oldest = self.open.iter().min_by_key(|(_, upload)| upload.used);
            if let Some(oldest) = oldest.map(|(name, _)| name.clone()) {
                self.open.remove(&oldest);
            }
        }
        self.open.insert(name.clone(), upload);
    }
}

impl Upload {
    fn new(plan: Plan, file: File, path: PathBuf, end: u64) -> Self {
        let (hashes, used) = (Hashes::new(), clock::monotonic());
        let (file, flushed) = (Arc::new(file), end);
        Self { plan, file, path, end, flushed, flushing: None, is_listed: false, hashes, used }
    }

    /// Starts a flush of all received bytes, after the end of the previous one.
    fn begin_flush(
        &mut self,
        flushers: &Sender<Job<()>>,
        faults: &Faults,
    ) -> Result<(), FilesError> {
        self.end_flush()?;
        faults.pass(Step::FlushData)?;
        let ((done, result), file) = (channel(), Arc::clone(&self.file));
        let flush = move |(): &mut ()| drop(done.send(watched(|| file.sync_data())));
        flushers.send(Box::new(flush)).map_err(|_| FilesError::Stopped)?;
        self.flushing = Some(RunningFlush { end: self.end, result });
        Ok(())
    }

    /// Waits for the end of the running flush, if there is one.
    fn end_flush(&mut self) -> Result<(), FilesError> {
        let Some(flushing) = self.flushing.take() else { return Ok(()) };
        let result = flushing.result.recv().map_err(|_| FilesError::Stopped)?;
        result.map_err(io("flush", &self.path))?;
        self.flushed = flushing.end;
        Ok(())
    }

    /// Flushes all received bytes. Returns their end.
    fn flush(&mut self, faults: &Faults) -> Result<u64, FilesError> {
        self.end_flush()?;
        if self.flushed < self.end {
            faults.pass(Step::FlushData)?;
            watched(|| self.file.sync_data()).map_err(io("flush", &self.path))?;
        }
        // A complete upload gets its final name next, and needs no entry here.
        if !self.is_listed && self.end < self.plan.length {
            let plan = record_path(&self.path);
            faults.pass(Step::FlushPlan)?;
            watched(|| File::open(&plan)?.sync_all()).map_err(io("flush", &plan))?;
            faults.pass(Step::FlushUploads)?;
            flush_directory(self.path.parent().unwrap_or(&self.path))?;
            self.is_listed = true;
        }
        self.flushed = self.end;
        Ok(self.end)
    }

    /// Hashes at most `most` bytes that were received before a restart.
    fn catch_up(&mut self, most: u64) -> Result<(), FilesError> {
        self.hashes.catch_up(&self.file, self.end, most).map_err(io("read", &self.path))
    }
}
