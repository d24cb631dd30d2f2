//! Files of an account: lists and deletes them. `media::ownership` describes the whole feature.

use std::sync::{Arc, Weak};

use actors::files::{DIRECTORIES, FileId};
use actors::ids::{Timestamp, UserId};
use actors::message::Refusal;
use actors::message::uploaders::{Call, Charge, Request, Uploaders};
use actors::packet::{Answer, Question};
use axum::Json;
use axum::extract::{Path, Query, State};
use futures_util::future::try_join_all;
use serde::{Deserialize, Serialize};

use super::AT_ONCE;
use crate::rest::operators::named;
use crate::rest::people::of_user;
use crate::rest::{Code, Pending, Problem, Rest};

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
#[derive(Debug, Serialize, Deserialize)]
pub struct UserFiles {
    /// The files, in the order of their ids.
    pub files: Vec<UserFile>,
    /// Value of `from` for the next page, or `null` on the last page.
    pub next: Option<u16>,
}

/// File that a user has uploaded.
#[derive(Debug, Serialize, Deserialize)]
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
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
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

/// Query parameters.
#[derive(Deserialize)]
pub(super) struct Page {
    #[serde(default)]
    from: u16,
    /// Whether a deletion takes all files. Otherwise it only finishes those that are `deleting`.
    #[serde(default)]
    all: bool,
}

impl Rest {
    /// Connects the media service of this node.
    pub(crate) fn set_file_storage(&self, storage: Weak<dyn FileStorage>) {
        self.file_storage.get_or_init(|| storage);
    }

    /// Changes the total size of a user's files. Older levels have no total.
    pub(crate) async fn charge_file(&self, user: &UserId, charge: Charge) -> Result<(), Refusal> {
        let question = Question::Uploaders(Request::Charge(Box::new(charge)));
        match self.backend.ask(&UserId::of_file_usage(user), question, self.timeout).await {
            Ok(_) | Err(Refusal::Upgrading) => Ok(()),
            Err(refusal) => Err(refusal),
        }
    }

    /// Returns the uploaders of a file, if it has a record.
    pub(crate) async fn uploaders(&self, id: &FileId) -> Result<Option<Uploaders>, Refusal> {
        let found = ask(self, id.prefix(), Request::File((*id).into())).await?.pop();
        Ok(found.map(|(_, record)| record))
    }

    /// Returns whether the shard for a file has the level to record uploaders.
    pub(crate) async fn records_uploaders(&self, id: &FileId) -> Result<bool, Refusal> {
        let question = Question::Uploaders(Request::File((*id).into()));
        match self.backend.ask(&UserId::of_files(id.prefix()), question, self.timeout).await {
            Ok(_) | Err(Refusal::NotFound) => Ok(true),
            Err(Refusal::Upgrading) => Ok(false),
            Err(refusal) => Err(refusal),
        }
    }

    /// Changes the uploaders of a file. Returns them, if the file has a record.
    pub(crate) async fn change_uploaders(
        &self,
        id: &FileId,
        call: Call,
    ) -> Result<Option<Uploaders>, Refusal> {
        let request = Request::Change((*id).into(), Box::new(call));
        Ok(ask(self, id.prefix(), request).await?.pop().map(|(_, record)| record))
    }
}

/// `GET /admin/users/{user}/files?from=`
pub(super) async fn list(
    State(rest): State<Arc<Rest>>,
    Path(user): Path<String>,
    Query(Page { from, .. }): Query<Page>,
) -> Result<Json<UserFiles>, Problem> {
    let user = named(&user)?;
    is_deleted(&rest, &user).await?;
    Ok(Json(page(&rest, &user, from).await?))
}

/// `DELETE /admin/users/{user}/files?from=&all=`
pub(super) async fn delete(
    State(rest): State<Arc<Rest>>,
    Path(user): Path<String>,
    Query(Page { from, all }): Query<Page>,
) -> Result<Json<UserFiles>, Problem> {
    let user = named(&user)?;
    if !is_deleted(&rest, &user).await? {
        let detail = format!("the account {user} exists; delete it before its files");
        return Err(Problem::new(Code::Conflict, detail).of("user"));
    }
    let mut page = page(&rest, &user, from).await?;
    for files in page.files.chunks_mut(AT_ONCE.into()) {
        let mut releases = Vec::new();
        for file in files.iter_mut().filter(|file| all || file.state == FileState::Deleting) {
            let (rest, user, id) = (&rest, &user, file.id.parse::<FileId>()?);
            releases.push(async move { release(rest, user, id).await.map(|new| file.state = new) });
        }
        try_join_all(releases).await?;
    }
    Ok(Json(page))
}

/// Deletes the picture in a user's profile, if only this user has uploaded it. Absent nodes delete
/// their copies when they return.
pub(in crate::rest) async fn delete_picture(rest: &Rest, user: &UserId) -> Result<(), Refusal> {
    let question = Question::Profile { by: user.clone() };
    if let Answer::Profile(profile) = rest.backend.ask(user, question, rest.timeout).await?
        && let Some(id) = profile.avatar.as_deref().and_then(picture_id)
    {
        release(rest, user, id).await?;
    }
    Ok(())
}

/// Returns the file that a profile names: by `media:` and its description, its address or its id.
fn picture_id(avatar: &str) -> Option<FileId> {
    let avatar = avatar.strip_prefix("media:").unwrap_or(avatar);
    match serde_json::from_str::<serde_json::Value>(avatar) {
        Ok(description) => description["id"].as_str()?.parse().ok(),
        Err(_) => avatar.split('?').next()?.rsplit('/').next()?.parse().ok(),
    }
}

/// Removes a user from the uploaders of a file, and deletes the file if it has no other.
async fn release(rest: &Rest, user: &UserId, id: FileId) -> Result<FileState, Refusal> {
    let storage = rest.file_storage.get().and_then(Weak::upgrade);
    let until = storage.as_ref().map(|storage| storage.expiry_date()).unwrap_or_default();
    let upto = match rest.change_uploaders(&id, Call::Release { user: user.clone(), until }).await?
    {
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
    rest.change_uploaders(&id, Call::Deleted(upto)).await?;
    Ok(FileState::Deleted)
}

/// Returns whether an account is deleted. Refuses an unknown one.
async fn is_deleted(rest: &Rest, user: &UserId) -> Result<bool, Problem> {
    match rest.backend.ask(user, Question::Access, rest.timeout).await {
        Ok(_) => Ok(false),
        Err(Refusal::Gone) => Ok(true),
        Err(refusal) => Err(of_user(refusal, user)),
    }
}

/// Returns the files of a user from the table `from` on.
async fn page(rest: &Rest, user: &UserId, mut from: u16) -> Result<UserFiles, Refusal> {
    let mut files = Vec::new();
    let storage = rest.file_storage.get().and_then(Weak::upgrade);
    while from < DIRECTORIES && files.len() < PAGE_FILES {
        let end = (from + AT_ONCE).min(DIRECTORIES);
        let lists = (from..end).map(|prefix| ask(rest, prefix, Request::User(user.clone())));
        for (id, record) in try_join_all(lists).await?.into_iter().flatten() {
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

async fn ask(
    rest: &Rest,
    prefix: u16,
    request: Request,
) -> Result<Vec<(FileId, Uploaders)>, Refusal> {
    let table = UserId::of_files(prefix);
    match rest.backend.ask(&table, Question::Uploaders(request), rest.timeout).await {
        Ok(Answer::Uploaders(all)) => Ok(all.into_iter().map(|(id, it)| (id.into(), it)).collect()),
        // The table has never had a file, or its shard has an older level.
        Err(Refusal::NotFound | Refusal::Upgrading) => Ok(Vec::new()),
        Ok(_) => Err(Refusal::Unavailable),
        Err(refusal) => Err(refusal),
    }
}
