//! Synchronisation: brings this device and the backup to the same lines.

use std::time::Duration;

use hyper::Method;
use rookery_client_core::media::Media;
use rookery_client_core::protocol::Fault;
use rookery_e2ee::{BACKUP, BackupError, OpenBackup, Rules};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use tokio::time::timeout;

use super::archive::Archive;
use super::layout::Limits;
use super::writer::{Writer, Written};
use super::{BackupStatus, fault_of};
use crate::{EncryptionState, Notice};

/// Attempts to write a head while other devices write, too.
const ATTEMPTS: usize = 5;
/// Time after which a request or a transfer without progress fails.
const PATIENCE: Duration = Duration::from_secs(60);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Goal {
    /// Reads. Writes only after a removal, a new spare key or a problem.
    Check,
    /// Reads and writes.
    Save,
    /// Also gives up an unreadable backup.
    Replace,
}

/// State between two comparisons.
#[derive(Default)]
pub(super) struct SyncState {
    archive: Archive,
    status: BackupStatus,
    /// Number of the head whose key this device has asked for.
    asked: Option<u64>,
}

/// Answer of `GET /v1/backup`.
#[derive(Deserialize)]
pub(super) struct Served {
    enabled: bool,
    n: u64,
    pub(super) head: Option<String>,
    bytes: u64,
    #[serde(flatten)]
    limits: Limits,
}

#[derive(Deserialize)]
struct Stored {
    bytes: u64,
}

impl EncryptionState {
    pub(super) async fn sync(&self, goal: Goal) -> Result<BackupStatus, Fault> {
        let mut sync_state = self.backup.sync_state.lock().await;
        let mut result = Ok(());
        for _ in 0..ATTEMPTS {
            result = sync_state.attempt(self, goal).await;
            if !result.as_ref().is_err_and(|fault| fault.code == "conflict") {
                break;
            }
        }
        sync_state.status.problem = result.clone().err();
        let status = self.publish(&mut sync_state);
        result.map(|()| status)
    }

    /// Tells the application the state of the backup.
    pub(super) fn publish(
        &self,
        SyncState { archive, status, .. }: &mut SyncState,
    ) -> BackupStatus {
        status.damaged_parts = archive.damaged();
        status.messages.clear();
        for conv in archive.message_ids().into_values() {
            *status.messages.entry(conv.clone()).or_default() += 1;
        }
        self.backup.status.send_replace(status.clone());
        status.clone()
    }

    /// Returns the stored head. Loads the own chain after it, so that the chain has its signer.
    pub(super) async fn served_backup(&self) -> Result<Served, Fault> {
        within(async {
            self.wait_until_registered().await;
            self.change(Rules::expect_backup)?;
            let served = self.backup_call(Method::GET, "/v1/backup", None).await?;
            self.load_chain(&self.user()).await?;
            Ok(served)
        })
        .await
    }

    pub(super) async fn backup_call<T: DeserializeOwned>(
        &self,
        method: Method,
        path: &str,
        body: Option<Value>,
    ) -> Result<T, Fault> {
        let answer = within(self.directory.call(method, path, body.as_ref())).await;
        // Older nodes lack these routes.
        answer.map_err(|fault| if fault.code == "not_found" { off() } else { fault })
    }

    pub(super) fn backup_files(&self) -> Media {
        self.client.media().with_patience(PATIENCE)
    }

    /// Sends the backup key, or the question for it, to the user's other devices.
    async fn tell_own_devices(&self, body: &str) -> Result<(), Fault> {
        let user = self.user();
        if self.lock().rules().active_devices(&user).len() > 1 {
            within(self.send(self.client.letter(&format!("u:{user}"), BACKUP, body))).await?;
        }
        Ok(())
    }
}

impl SyncState {
    /// Reads the backup. Of an unreadable one, returns the replaced heads that a code has opened.
    pub(super) async fn read(&mut self, state: &EncryptionState) -> Result<&mut Archive, Fault> {
        let served = state.served_backup().await?;
        let opened = self.open(state, &served).await;
        self.rescue(state).await?;
        match opened {
            Ok(open) => self.learn(state, &open).await?,
            Err(fault) if self.archive.rescued.is_empty() => return Err(fault),
            Err(fault) => self.status.problem = Some(fault),
        }
        let unsaved = state.lock().rules().unsaved(&[], state.now());
        unsaved.lines.iter().for_each(|line| self.archive.erasures.learn(line));
        Ok(&mut self.archive)
    }

    async fn attempt(&mut self, state: &EncryptionState, goal: Goal) -> Result<(), Fault> {
        let served = state.served_backup().await?;
        state.load_spares().await?;
        let unreadable = ["backup_locked", "backup_damaged", "backup_foreign"];
        let open = match self.open(state, &served).await {
            Err(fault) if goal == Goal::Replace && unreadable.contains(&&*fault.code) => {
                self.archive.load(&state.backup_files(), None).await?;
                state.change(|rules| rules.replace_backup(served.n))?.map_err(fault_of)?
            }
            opened => opened?,
        };
        self.rescue(state).await?;
        self.learn(state, &open).await?;
        if !served.enabled {
            return Err(off());
        }
        state.lock().rules().check_spares().map_err(fault_of)?;
        let is_intact = open.is_current && !open.is_older && self.status.problem.is_none();
        if goal == Goal::Check && is_intact {
            return Ok(());
        }
        let batch = state.lock().rules().unsaved(&self.archive.records(), state.now());
        let files = state.backup_files();
        let mut writer = Writer::new(&files, &mut self.archive);
        if writer.add(&batch.lines).await? || !open.is_current {
            let written = writer.finish(&state.user(), served.limits).await?;
            self.commit(state, open, written).await?;
        }
        self.archive.rescued.clear();
        state.change(|rules| rules.saved(batch))
    }

    /// Opens the head, and reads its files. Asks for a missing key, and answers such a question.
    async fn open(
        &mut self,
        state: &EncryptionState,
        served: &Served,
    ) -> Result<OpenBackup, Fault> {
        (self.status.bytes, self.status.bytes_max) = (served.bytes, served.limits.bytes_max);
        let opened = state.change(|rules| rules.open_backup(served.head.as_deref(), served.n))?;
        if matches!(opened, Err(BackupError::Locked)) && self.asked != Some(served.n) {
            state.tell_own_devices("{}").await?;
            self.asked = Some(served.n);
        }
        let open = opened.map_err(fault_of)?;
        self.status.at = open.at;
        self.status.was_older |= open.is_older;
        if let Some(body) = state.change(Rules::take_key_answer)? {
            state.tell_own_devices(&body).await?;
        }
        self.archive.load(&state.backup_files(), open.root.as_ref()).await?;
        Ok(open)
    }

    async fn rescue(&mut self, state: &EncryptionState) -> Result<(), Fault> {
        let roots = state.lock().rules().rescued_roots().to_vec();
        self.archive.rescue(&state.backup_files(), &roots).await
    }

    /// Passes the keys of contacts, and the contents of unreadable messages, to the rules.
    async fn learn(&mut self, state: &EncryptionState, open: &OpenBackup) -> Result<(), Fault> {
        let unreadable = state.lock().rules().unreadable_ids();
        let found = self.archive.messages(&state.backup_files(), &unreadable).await?;
        let changed = state.change(|rules| {
            rules.learn_saved(found, state.now());
            rules.learn_records(&self.archive.records(), open.is_trusted)
        })?;
        changed.into_iter().for_each(|user| state.notify(Notice::NewKeys(user)));
        state.work.notify_one();
        Ok(())
    }

    async fn commit(
        &mut self,
        state: &EncryptionState,
        mut open: OpenBackup,
        Written { root, list, left_out }: Written,
    ) -> Result<(), Fault> {
        if let Some(body) = state.change(|rules| rules.renew_backup_key(&mut open))? {
            state.tell_own_devices(&body).await?;
        }
        let head = state.lock().rules().sign_head(&open, &root, &list, state.now());
        let head = head.map_err(fault_of)?;
        let body = Some(json!({"head": head}));
        let Stored { bytes } = state.backup_call(Method::PUT, "/v1/backup", body).await?;
        // The rules remember the head, and so notice an older one.
        let open = state.change(|rules| rules.open_backup(Some(&head), 0))?.map_err(fault_of)?;
        (self.status.at, self.status.bytes, self.status.files_left_out) =
            (open.at, bytes, left_out);
        self.archive.load(&state.backup_files(), Some(&root)).await
    }
}

pub(super) fn off() -> Fault {
    Fault::here("backup_off", "this server has recovery and backups off: ask the operator", false)
}

async fn within<T>(call: impl Future<Output = Result<T, Fault>>) -> Result<T, Fault> {
    let late = || Fault::here("backup_unreachable", "the server does not answer: try later", true);
    timeout(PATIENCE, call).await.map_err(|_| late())?
}
