//! Uploads to a bucket: collects bytes to parts of 8 MiB, which any node can continue.
//!
//! ```text
//! uploads/<upload>/plan          length, hash, and whether the file is encrypted
//! uploads/<upload>/multipart     id of the bucket's multipart upload. Small files have none
//! uploads/<upload>/part-<n>      name that the bucket gave to part n, from 0
//! uploads/<upload>/rest-<n>-<l>  the l bytes after the first n parts. The longest one counts
//! uploads/<upload>/data          the whole file, until it gets its id
//! ```
//! No name is written twice, because some services permit one write a second to a name. Earlier
//! versions write `rest-<n>` without the length.

use std::collections::BTreeMap;

use actors::files::{FileId, Plan, Progress, Stored, UploadName};
use actors::ids::Timestamp;
use aws_lc_rs::digest::{Context, Digest, SHA256};
use bytes::{Bytes, BytesMut};
use futures_util::TryStreamExt;
use object_store::multipart::PartId;
use object_store::path::Path;
use object_store::{ObjectMeta, ObjectStoreExt};

use super::{Bucket, DAY, StoreError};

/// Size of all parts but the last. Buckets demand at least 5 MiB, and some demand equal sizes.
pub(super) const PART: usize = 8 << 20;

/// Upload that this node receives.
#[derive(Default)]
pub(super) struct OpenUpload {
    plan: Option<Plan>,
    multipart: Option<String>,
    parts: Vec<PartId>,
    /// Received bytes after the parts. Between two requests, they are only in the bucket.
    rest: BytesMut,
    /// How many bytes after the parts are in the bucket.
    rest_stored: usize,
    /// Name of the newest object with bytes after parts.
    rest_name: Option<String>,
    /// Number of received bytes. A failed request can have lost the last ones.
    received: u64,
    /// Hash of all bytes. `None` if another node received some of them.
    hasher: Option<Context>,
    /// Whether the upload was used since the last cleaning.
    pub(super) is_used: bool,
}

impl OpenUpload {
    fn end(&self) -> u64 {
        (self.parts.len() * PART + self.rest.len()) as u64
    }

    fn stored(&self) -> u64 {
        (self.parts.len() * PART + self.rest_stored) as u64
    }

    fn plan(&self) -> Result<Plan, StoreError> {
        self.plan.ok_or(StoreError::Missing)
    }

    pub(super) fn progress(&self) -> Progress {
        let plan = self.plan.unwrap_or(Plan { length: 0, sha256: None, sealed: false });
        Progress { plan, flushed: self.stored().min(plan.length) }
    }

    /// Reads the state of the upload from the bucket, because another node may have continued it.
    /// Returns whether the upload exists.
    pub(super) async fn load(
        &mut self,
        at: &Bucket,
        name: &UploadName,
    ) -> Result<bool, StoreError> {
        self.is_used = true;
        let folder = folder(at, name);
        let objects: Vec<ObjectMeta> = at.backend.list(Some(&folder)).try_collect().await?;
        let mut sizes = BTreeMap::new();
        for ObjectMeta { location, size, .. } in objects {
            sizes.extend(location.filename().map(|name| (name.to_owned(), size)));
        }
        if !sizes.contains_key("plan") {
            *self = Self::default();
            return Ok(false);
        }
        let parts = (0..).take_while(|n| sizes.contains_key(&part_name(*n))).count();
        let rests = sizes.iter().filter(|(name, _)| name.starts_with(&rest_prefix(parts)));
        let longest = rests.max_by_key(|(_, size)| **size);
        let (rest_name, rest) = longest.map_or(("", 0), |(name, size)| (name.as_str(), *size));
        let read = async |name: &str| -> Result<Bytes, StoreError> {
            at.get(&folder.clone().join(name)).await?.ok_or(StoreError::Missing)
        };
        let is_current =
            self.plan.is_some() && self.parts.len() == parts && self.rest_stored as u64 == rest;
        if is_current && self.received == self.end() {
            return Ok(true);
        }
        if is_current && self.received == self.stored() {
            self.rest = read(rest_name).await?.into();
            return Ok(true);
        }
        // Another node has continued the upload, or a failed request has lost bytes.
        *self = Self { is_used: true, ..Self::default() };
        let text = |bytes: Bytes| String::from_utf8_lossy(&bytes).into_owned();
        let plan = read("plan").await?;
        let damaged = |error| StoreError::Node(format!("the bucket has a damaged upload: {error}"));
        self.plan = Some(serde_json::from_slice(&plan).map_err(damaged)?);
        if sizes.contains_key("multipart") {
            self.multipart = Some(text(read("multipart").await?));
        }
        for n in 0..parts {
            self.parts.push(PartId { content_id: text(read(&part_name(n)).await?) });
        }
        if rest > 0 {
            self.rest = read(rest_name).await?.into();
            (self.rest_stored, self.rest_name) = (self.rest.len(), Some(rest_name.to_owned()));
        }
        if parts == 0 {
            let mut hasher = Context::new(&SHA256);
            hasher.update(&self.rest);
            self.hasher = Some(hasher);
        }
        self.received = self.end();
        Ok(true)
    }

    pub(super) async fn begin(
        &mut self,
        at: &Bucket,
        name: &UploadName,
        plan: &Plan,
    ) -> Result<(), StoreError> {
        let json = serde_json::to_vec(plan).unwrap_or_default();
        at.put(&folder(at, name).join("plan"), json).await?;
        let hasher = Some(Context::new(&SHA256));
        *self = Self { plan: Some(*plan), hasher, is_used: true, ..Self::default() };
        Ok(())
    }

    /// Receives bytes. Ignores those that are already there. Returns the new end.
    pub(super) async fn append(
        &mut self,
        at: &Bucket,
        name: &UploadName,
        offset: u64,
        mut bytes: Bytes,
    ) -> Result<u64, StoreError> {
        self.is_used = true;
        let plan = self.plan()?;
        let known = self.end().checked_sub(offset).ok_or(StoreError::Gap(self.end()))?;
        if known >= bytes.len() as u64 {
            return Ok(self.end());
        }
        let _known = bytes.split_to(usize::try_from(known).unwrap_or(usize::MAX));
        if self.end() + bytes.len() as u64 > plan.length {
            let detail = format!("the upload has a length of {} bytes", plan.length);
            return Err(StoreError::Wrong(detail));
        }
        self.received += bytes.len() as u64;
        if let Some(hasher) = &mut self.hasher {
            hasher.update(&bytes);
        }
        while !bytes.is_empty() {
            let fits = bytes.len().min(PART - self.rest.len());
            self.rest.extend_from_slice(&bytes.split_to(fits));
            // A file of at most one part is stored at once, without a multipart upload.
            if self.rest.len() == PART && plan.length > PART as u64 {
                self.store_part(at, name).await?;
            }
        }
        Ok(self.end())
    }

    /// Stores the collected bytes as the next part.
    async fn store_part(&mut self, at: &Bucket, name: &UploadName) -> Result<(), StoreError> {
        let folder = folder(at, name);
        let data = folder.clone().join("data");
        let multipart = match &self.multipart {
            Some(multipart) => multipart.clone(),
            None => self.multipart.insert(begin_multipart(at, &folder).await?).clone(),
        };
        let (n, bytes) = (self.parts.len(), self.rest.split().freeze());
        let sent = at.backend.put_part(&data, &multipart, n, bytes.into()).await;
        let chosen = match sent {
            // If another node has stored the same part, its name is the valid one.
            Ok(part) => at.choose(&folder.join(part_name(n)), &part.content_id).await,
            Err(error) => Err(error.into()),
        };
        match chosen {
            Ok(content_id) => {
                self.parts.push(PartId { content_id });
                self.rest_stored = 0;
                Ok(())
            }
            Err(error) => {
                // The client continues with the stored bytes.
                *self = Self::default();
                Err(error)
            }
        }
    }

    /// Stores the bytes that do not fill a part, so that any node can continue after them.
    pub(super) async fn flush(
        &mut self,
        at: &Bucket,
        name: &UploadName,
    ) -> Result<u64, StoreError> {
        let plan = self.plan()?;
        let end = self.end();
        // A complete upload becomes a file at once, from memory.
        if end == plan.length {
            return Ok(end);
        }
        if self.rest.len() > self.rest_stored {
            let bytes = std::mem::take(&mut self.rest).freeze();
            let length = bytes.len();
            let rest_name = format!("{}-{length}", rest_prefix(self.parts.len()));
            at.put(&folder(at, name).join(rest_name.as_str()), bytes).await?;
            self.rest_stored = length;
            if let Some(earlier) = self.rest_name.replace(rest_name)
                && let Err(error) = at.delete(&folder(at, name).join(earlier)).await
            {
                tracing::debug!(upload = %name, %error, "earlier bytes stay until the upload ends");
            }
        }
        self.rest = BytesMut::new();
        Ok(end)
    }

    /// Returns the SHA-256 of the complete upload.
    pub(super) async fn hash(
        &mut self,
        at: &Bucket,
        name: &UploadName,
    ) -> Result<[u8; 32], StoreError> {
        let plan = self.plan()?;
        if self.end() < plan.length {
            return Err(StoreError::Wrong("the upload is not complete".to_owned()));
        }
        if let Some(hasher) = &self.hasher {
            return Ok(array(&hasher.clone().finish()));
        }
        // Only a complete multipart upload can be read.
        self.assemble(at, name).await?;
        let mut hasher = Context::new(&SHA256);
        let data = at.backend.get(&folder(at, name).join("data")).await?;
        let mut blocks = data.into_stream();
        while let Some(block) = blocks.try_next().await? {
            hasher.update(&block);
        }
        self.hasher = Some(hasher.clone());
        Ok(array(&hasher.finish()))
    }

    /// Joins the parts to the object `data`.
    async fn assemble(&mut self, at: &Bucket, name: &UploadName) -> Result<(), StoreError> {
        let data = folder(at, name).join("data");
        // An earlier attempt may have joined them. Then the parts no longer exist.
        match at.backend.head(&data).await {
            Ok(_) => return Ok(()),
            Err(object_store::Error::NotFound { .. }) => {}
            Err(error) => return Err(error.into()),
        }
        let multipart = self.multipart.clone().ok_or(StoreError::Missing)?;
        let mut parts = self.parts.clone();
        if !self.rest.is_empty() {
            let rest = self.rest.clone().freeze();
            parts.push(at.backend.put_part(&data, &multipart, parts.len(), rest.into()).await?);
        }
        at.backend.complete_multipart(&data, &multipart, parts).await?;
        Ok(())
    }

    /// Stores the complete upload as a file, after a check of its hash.
    pub(super) async fn store(
        &mut self,
        at: &Bucket,
        name: &UploadName,
        id: &FileId,
        until: Timestamp,
    ) -> Result<Stored, StoreError> {
        let plan = self.plan()?;
        let sha256 = self.hash(at, name).await?;
        if plan.sha256.is_some_and(|expected| expected != sha256) {
            self.discard(at, name).await?;
            let detail = "the SHA-256 of the upload does not match its content: upload it again";
            return Err(StoreError::Wrong(detail.to_owned()));
        }
        let file = at.path(&format!("files/{id}"));
        if self.multipart.is_some() {
            self.assemble(at, name).await?;
            at.backend.copy(&folder(at, name).join("data"), &file).await?;
        } else {
            at.put(&file, self.rest.clone().freeze()).await?;
        }
        Ok(Stored { size: plan.length, sha256, sealed: plan.sealed, until, blocked: false })
    }

    /// Deletes the upload.
    pub(super) async fn discard(
        &mut self,
        at: &Bucket,
        name: &UploadName,
    ) -> Result<(), StoreError> {
        *self = Self::default();
        discard(at, &folder(at, name)).await
    }
}

impl Bucket {
    /// Deletes uploads without progress for a day.
    pub(super) async fn clean_uploads(&self, now: Timestamp) -> Result<(), StoreError> {
        let uploads = self.backend.list_with_delimiter(Some(&self.path("uploads"))).await?;
        for upload in uploads.common_prefixes {
            let objects: Vec<_> = self.backend.list(Some(&upload)).try_collect().await?;
            let newest = objects.iter().map(|object| object.last_modified.timestamp_millis()).max();
            let newest = newest.and_then(|newest| u64::try_from(newest).ok()).unwrap_or_default();
            if newest + DAY < now.0 {
                discard(self, &upload).await?;
            }
        }
        Ok(())
    }
}

/// Deletes all objects of an upload. The plan goes last, so that an interrupted deletion is repeated.
async fn discard(at: &Bucket, folder: &Path) -> Result<(), StoreError> {
    if let Some(multipart) = at.get(&folder.clone().join("multipart")).await? {
        let multipart = String::from_utf8_lossy(&multipart).into_owned();
        // Fails if the multipart upload is complete.
        let _ = at.backend.abort_multipart(&folder.clone().join("data"), &multipart).await;
    }
    let objects: Vec<ObjectMeta> = at.backend.list(Some(folder)).try_collect().await?;
    let (plan, others): (Vec<_>, Vec<_>) =
        objects.into_iter().partition(|object| object.location.filename() == Some("plan"));
    for object in others.into_iter().chain(plan) {
        at.delete(&object.location).await?;
    }
    Ok(())
}

/// Returns the id of the multipart upload of an upload. Creates one unless another node was first.
async fn begin_multipart(at: &Bucket, folder: &Path) -> Result<String, StoreError> {
    let (data, marker) = (folder.clone().join("data"), folder.clone().join("multipart"));
    let new = at.backend.create_multipart(&data).await?;
    let mut chosen = at.choose(&marker, &new).await;
    // The write can have succeeded without an answer.
    if chosen.is_err() && at.get(&marker).await.is_ok_and(|it| it.is_some_and(|it| it == new)) {
        chosen = Ok(new.clone());
    }
    // No later request could find a multipart upload without its marker.
    if !chosen.as_ref().is_ok_and(|chosen| *chosen == new)
        && let Err(error) = at.backend.abort_multipart(&data, &new).await
    {
        tracing::warn!(%error, "unused multipart upload stays in the bucket");
    }
    chosen
}

fn folder(at: &Bucket, name: &UploadName) -> Path {
    at.path(&format!("uploads/{name}"))
}

fn part_name(n: usize) -> String {
    format!("part-{n:05}")
}

fn rest_prefix(parts: usize) -> String {
    format!("rest-{parts:05}")
}

fn array(hash: &Digest) -> [u8; 32] {
    let mut bytes = [0; 32];
    bytes.copy_from_slice(hash.as_ref());
    bytes
}
