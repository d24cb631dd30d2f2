//! Files of an account: lists and deletes them. `media::ownership` describes the whole feature.

use std::sync::Weak;

use actors::files::{DIRECTORIES, FileId};
use actors::ids::{Timestamp, UserId};
use actors::message::Refusal;
use actors::message::uploaders::{Call, Charge, Uploaders};
use actors::packet::{
    Address, ChangeUploaders, ChargeFile, GetProfile, GetUploaders, ListUploads, Wire,
};
use futures_util::future::try_join_all;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::{AT_ONCE, Accounts};
use crate::accounts::Pending;

/// Number of files after which a page ends.
const PAGE_FILES: usize = 256;

/// Copies of files. The media service implements this.
pub(crate) trait FileStorage: Send + Sync {
    /// Returns the expiry date of a file that is uploaded at this moment.
    fn expiry_date(&self) -> Timestamp;

    /// Returns whether this node knows that an operator has blocked a file.
    fn is_blocked(&self, id: FileId) -> Pending<'_, bool>;

    /// Deletes all copies of a file that expire at `upto` or earlier. Fails with the reason if one
    /// may remain.
    fn delete(&self, id: FileId, upto: Timestamp) -> Pending<'_, Result<(), String>>;
}

/// Page of the files that a user has uploaded.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct UserFiles {
    /// The files, in the order of their ids.
    pub files: Vec<UserFile>,
    /// Value of `from` for the next page, or `null` on the last page.
    pub next: Option<u16>,
}

/// File that a user has uploaded.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct UserFile {
    /// Id of the file.
    pub id: String,
    /// Size of the file, in bytes.
    pub size: u64,
    /// State of the file after the request.
    pub state: FileState,
    /// Whether an operator has blocked the file, which has deleted its content.
    pub blocked: bool,
}

/// State of a user's file.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum FileState {
    /// Only this user has uploaded the file.
    Own,
    /// Another user has uploaded the file, too, or may have.
    Shared,
    /// The deletion has begun, but a node or the bucket may have a copy.
    Deleting,
    /// No copy is left.
    Deleted,
}

impl Accounts {
    /// Changes the total size of a user's files.
    pub(crate) async fn charge_file(&self, user: &UserId, charge: Charge) -> Result<(), Refusal> {
        self.ask(user, ChargeFile { charge: Box::new(charge) }).await
    }

    /// Returns the uploaders of a file, if it has a record.
    pub(crate) async fn uploaders(&self, id: &FileId) -> Result<Option<Uploaders>, Refusal> {
        let found = self.records(id.prefix(), GetUploaders { file: (*id).into() }).await?.pop();
        Ok(found.map(|(_, record)| record))
    }

    /// Changes the uploaders of a file. Returns them, if the file has a record.
    pub(crate) async fn change_uploaders(
        &self,
        id: &FileId,
        call: Call,
    ) -> Result<Option<Uploaders>, Refusal> {
        let request = ChangeUploaders { file: (*id).into(), call: Box::new(call) };
        Ok(self.records(id.prefix(), request).await?.pop().map(|(_, record)| record))
    }

    /// Returns the files of a user from the table `from` on.
    pub(crate) async fn files(&self, user: &UserId, mut from: u16) -> Result<UserFiles, Refusal> {
        let mut files = Vec::new();
        let storage = self.file_storage.get().and_then(Weak::upgrade);
        while from < DIRECTORIES && files.len() < PAGE_FILES {
            let end = (from + AT_ONCE).min(DIRECTORIES);
            let lists =
                (from..end).map(|prefix| self.records(prefix, ListUploads { user: user.clone() }));
            for (id, record) in try_join_all(lists).await?.into_iter().flatten() {
                let id = FileId::from(id);
                let state = match record.deleting_since {
                    Some(_) => FileState::Deleting,
                    None if record.is_only(user) => FileState::Own,
                    None => FileState::Shared,
                };
                let blocked = match &storage {
                    Some(storage) => storage.is_blocked(id).await,
                    None => false,
                };
                files.push(UserFile { id: id.to_string(), size: record.size, state, blocked });
            }
            from = end;
        }
        Ok(UserFiles { files, next: (from < DIRECTORIES).then_some(from) })
    }

    /// Deletes one page of a user's files. Without `all`, only finishes the deletions that have begun.
    pub(crate) async fn delete_files(
        &self,
        user: &UserId,
        from: u16,
        all: bool,
    ) -> Result<UserFiles, Refusal> {
        let mut page = self.files(user, from).await?;
        for files in page.files.chunks_mut(AT_ONCE.into()) {
            let due = files.iter_mut().filter(|file| all || file.state == FileState::Deleting);
            let releases = due.filter_map(|file| Some((file.id.parse().ok()?, &mut file.state)));
            let releases: Vec<_> =
                releases
                    .map(|(id, state)| async move {
                        self.release(user, id).await.map(|new| *state = new)
                    })
                    .collect();
            try_join_all(releases).await?;
        }
        Ok(page)
    }

    /// Deletes the picture in a user's profile, if only this user has uploaded it. Absent nodes delete
    /// their copies when they return.
    pub(super) async fn delete_picture(&self, user: &UserId) -> Result<(), Refusal> {
        let profile = self.ask(user, GetProfile { by: user.clone() }).await?;
        if let Some(id) = profile.avatar.as_deref().and_then(picture_id) {
            self.release(user, id).await?;
        }
        Ok(())
    }

    /// Removes a user from the uploaders of a file, and deletes the file if it has no other.
    async fn release(&self, user: &UserId, id: FileId) -> Result<FileState, Refusal> {
        let storage = self.file_storage.get().and_then(Weak::upgrade);
        let until = storage.as_ref().map(|storage| storage.expiry_date()).unwrap_or_default();
        let upto =
            match self.change_uploaders(&id, Call::Release { user: user.clone(), until }).await? {
                Some(record) if record.deleting_since.is_some() && record.is_only(user) => {
                    record.deleted_upto
                }
                Some(record) if record.is_deleted() => return Ok(FileState::Deleted),
                _ => return Ok(FileState::Shared),
            };
        let deleted = match storage {
            Some(storage) => storage.delete(id, upto).await,
            None => Err("this node runs without files".to_owned()),
        };
        if let Err(error) = deleted {
            tracing::warn!(file = %id, %user, error, "file not deleted everywhere");
            return Ok(FileState::Deleting);
        }
        self.change_uploaders(&id, Call::Deleted(upto)).await?;
        Ok(FileState::Deleted)
    }

    /// Asks a table of uploaders. It has no records before its first file.
    async fn records<R>(&self, prefix: u16, request: R) -> Result<R::Reply, Refusal>
    where
        R: Wire<Owner: Address<Subject = u16>, Reply: Default>,
    {
        match self.ask(&prefix, request).await {
            Err(Refusal::NotFound) => Ok(Default::default()),
            records => records,
        }
    }
}

/// Returns the file that a profile names: by `media:` and its description, its address or its id.
fn picture_id(avatar: &str) -> Option<FileId> {
    let avatar = avatar.strip_prefix("media:").unwrap_or(avatar);
    match serde_json::from_str::<serde_json::Value>(avatar) {
        Ok(description) => description["id"].as_str()?.parse().ok(),
        Err(_) => avatar.split('?').next()?.rsplit('/').next()?.parse().ok(),
    }
}
