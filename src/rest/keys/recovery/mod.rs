//! Recovery: spare keys, the login with them, and the encrypted backups of users.
//!
//! Promises  of two heads with one number, one is stored. The required files of a stored head exist.
//! Never     sees a seed, a backup key or a message. Clients check all signatures again.
//! Fails by  refusing the write. The previous head stays complete.
//!
//! | path | part |
//! |---|---|
//! | `spares.rs`, `login.rs`, `undo.rs`, `backup.rs` | calls of `docs/clients/http-api.md` |
//! | `actors/src/features/keys/recovery.rs` | replicated records, heads and chains |
//! | `src/media/user_backups/mod.rs` | lists of files, and the renewal of their expiry dates |

mod backup;
mod forms;
mod login;
mod rules;
pub(super) mod spares;
mod undo;

use std::sync::Arc;

use actors::ids::UserId;
use actors::message::Refusal;
use actors::message::recovery::Present;
use actors::packet::GetRecovery;
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

use crate::auth::recovery::Challenges;
use crate::config::{self, Config};
use crate::rest::Rest;

pub(in crate::rest) use forms::{BackupSummary, SpareKey};

/// State that the handlers share.
pub(in crate::rest) struct Recovery {
    settings: config::Backup,
    /// `None` if the cluster has no login of its own.
    challenges: Option<Challenges>,
}

impl Recovery {
    pub(in crate::rest) fn new(config: &Config) -> Self {
        let challenges = Challenges::of(&config.auth);
        Self { settings: config.backup, challenges }
    }

    /// Returns whether spare keys can log in.
    pub(in crate::rest) const fn has_login(&self) -> bool {
        self.challenges.is_some()
    }
}

/// Returns the routes, with their OpenAPI descriptions.
pub(in crate::rest) fn calls() -> OpenApiRouter<Arc<Rest>> {
    OpenApiRouter::new()
        .routes(routes!(spares::list))
        .routes(routes!(spares::store))
        .routes(routes!(undo::undo))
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
    let (spares, backup) = spares::describe(rest, user).await?;
    let summary = backup.head.map(|head| BackupSummary {
        stored_at: head.stored_at.0,
        bytes: head.bytes,
        head: head.text.into(),
    });
    Ok((spares, summary))
}

/// Returns chain, spare keys and backup of a user.
async fn present(rest: &Rest, user: &UserId) -> Result<Present, Refusal> {
    rest.accounts.ask(user, GetRecovery).await
}
