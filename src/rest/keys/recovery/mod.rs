//! Recovery: spare keys, the login with them, and the encrypted backups of users.
//!
//! Promises  of two heads with one number, one is stored. The required files of a stored head exist.
//! Never     sees a seed, a backup key or a message. Clients check all signatures again.
//! Fails by  refusing the write. The previous head stays complete.
//!
//! | path | part |
//! |---|---|
//! | `spares.rs`, `login.rs`, `backup.rs` | calls of `docs/clients/http-api.md` |
//! | `actors/src/mailbox/key_directory/recovery/mod.rs` | replicated records, heads and chains |
//! | `src/media/user_backups/mod.rs` | lists of files, and the renewal of their expiry dates |

mod backup;
mod forms;
mod login;
mod rules;
pub(super) mod spares;

use std::sync::{Arc, OnceLock, Weak};

use actors::ids::UserId;
use actors::message::recovery::{Call, Present, Query, Reply};
use actors::message::{Refusal, keys};
use actors::packet::{Answer, Question};
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

use crate::auth::recovery::Challenges;
use crate::config::{self, Config};
use crate::rest::Rest;

pub(crate) use backup::{BACKUP_LINES_MAX, BackupFiles, CheckedFiles};
pub(in crate::rest) use forms::{BackupSummary, SpareKey};

/// State that the handlers share.
pub(in crate::rest) struct Recovery {
    settings: config::Backup,
    /// `None` if the cluster has no login of its own.
    challenges: Option<Challenges>,
    /// Media service of this node, if it runs.
    files: OnceLock<Weak<dyn BackupFiles>>,
}

impl Recovery {
    pub(in crate::rest) fn new(config: &Config) -> Self {
        let challenges = Challenges::of(&config.auth);
        Self { settings: config.backup, challenges, files: OnceLock::new() }
    }

    /// Returns whether spare keys can log in.
    pub(in crate::rest) const fn has_login(&self) -> bool {
        self.challenges.is_some()
    }
}

impl Rest {
    /// Connects the media service of this node.
    pub(crate) fn set_backup_files(&self, files: Weak<dyn BackupFiles>) {
        self.recovery.files.get_or_init(|| files);
    }

    /// Asks the key directory of a user. `None` while the cluster has an older level.
    pub(crate) async fn ask_recovery(
        &self,
        user: &UserId,
        query: Query,
    ) -> Result<Option<Reply>, Refusal> {
        let owner = UserId::of_keys(user);
        match self.backend.ask(&owner, Question::Recovery(query), self.timeout).await {
            Ok(Answer::Recovery(reply)) => Ok(Some(*reply)),
            Ok(_) | Err(Refusal::Upgrading) => Ok(None),
            Err(refusal) => Err(refusal),
        }
    }

    /// Changes the spare keys or the backup of a user.
    pub(crate) async fn change_recovery(&self, user: &UserId, call: Call) -> Result<(), Refusal> {
        let question = Question::Keys(keys::Call::Recovery(Box::new(call)));
        self.backend.ask(&UserId::of_keys(user), question, self.timeout).await.map(drop)
    }
}

/// Returns the routes, with their OpenAPI descriptions.
pub(in crate::rest) fn calls() -> OpenApiRouter<Arc<Rest>> {
    OpenApiRouter::new()
        .routes(routes!(spares::list))
        .routes(routes!(spares::store))
        .routes(routes!(login::challenge))
        .routes(routes!(login::recover))
        .routes(routes!(backup::get, backup::write, backup::delete))
        .routes(routes!(backup::earlier))
}

/// Returns the spare keys and the backup of a user, for an export.
pub(in crate::rest) async fn of_user(
    rest: &Rest,
    user: &UserId,
) -> Result<(Vec<SpareKey>, Option<BackupSummary>), Refusal> {
    let Present { spares, backup, .. } = present(rest, user).await?.unwrap_or_default();
    let summary = backup.head.map(|head| BackupSummary {
        stored_at: head.stored_at.0,
        bytes: head.bytes,
        head: head.text.into(),
    });
    Ok((spares::describe(rest, user, spares).await?, summary))
}

/// Returns chain, spare keys and backup of a user. `None` while the cluster has an older level.
async fn present(rest: &Rest, user: &UserId) -> Result<Option<Present>, Refusal> {
    Ok(match rest.ask_recovery(user, Query::Present).await? {
        Some(Reply::Present(present)) => Some(present),
        _ => None,
    })
}
