//! Recovery: creates recovery codes, and signs in and approves a new device with one.

use hyper::Method;
use rookery_client_core::http::{self, Failed, Pass};
use rookery_client_core::protocol::Fault;
use rookery_e2ee::{CodeError, RecoveryCode, Rules, SpareChange};
use serde::Deserialize;
use serde_json::json;

use super::sync::off;
use crate::devices::{ATTEMPTS, busy};
use crate::{Approval, Encryption, EncryptionState, refused};

/// Kind of an empty, clear message to the own user after a use or change of a spare key.
pub(crate) const HINT: &str = ".spare";

/// Answer of `GET /v1/spares`.
#[derive(Deserialize)]
struct ServedSpares {
    enabled: bool,
    spares: Vec<ServedSpare>,
}

#[derive(Deserialize)]
struct ServedSpare {
    record: String,
    signs_in: bool,
    name: String,
    used_at: Option<u64>,
    used_by: Option<String>,
}

/// Answer of `GET /v1/backup/earlier`.
#[derive(Deserialize)]
struct Replaced {
    heads: Vec<ReplacedHead>,
    chains: Vec<ReplacedChain>,
}

#[derive(Deserialize)]
struct ReplacedHead {
    head: String,
}

#[derive(Deserialize)]
struct ReplacedChain {
    entries: Vec<String>,
}

/// Gets a token for a device with a recovery code. The node gets only a signature.
///
/// # Errors
/// `unauthenticated` if the code is not one of this user. [`Failed`] lists the other errors.
pub async fn log_in_by_code(
    url: &str,
    user: &str,
    device: &str,
    code: &RecoveryCode,
) -> Result<Pass, Failed> {
    #[derive(Deserialize)]
    struct Challenge {
        challenge: String,
    }
    let explain = |failed| match failed {
        Failed::Refused(fault) if fault.code == "not_found" => Failed::Refused(off()),
        Failed::Refused(fault) if fault.code == "unauthenticated" => {
            Failed::Refused(Fault { message: CodeError::Unknown.to_string(), ..fault })
        }
        other => other,
    };
    let asked = http::call(url, Method::POST, "/v1/recover/challenge", None, None).await;
    let Challenge { challenge } = asked.map_err(explain)?;
    let signature = code.sign_challenge(user, device, &challenge);
    let body =
        json!({"user": user, "device": device, "challenge": challenge, "signature": signature});
    http::call(url, Method::POST, "/v1/recover", None, Some(&body)).await.map_err(explain)
}

impl Encryption {
    /// Adds a new recovery code to the user's device chain, which starts the backup. Show the code
    /// to the user: no device stores it. [`Encryption::back_up`] tells when it opens the backup.
    ///
    /// # Errors
    /// `backup_off` or `encryption` with a text for the user, or the error of the node.
    pub async fn create_code(&self) -> Result<RecoveryCode, Fault> {
        self.0.wait_until_registered().await;
        if !self.0.load_spares().await? {
            return Err(off());
        }
        let code = RecoveryCode::generate();
        for _ in 0..ATTEMPTS {
            self.0.load_chain(&self.0.user()).await?;
            let next = self.0.lock().rules().add_spare(&code).map_err(|error| refused(&error))?;
            let Some((entry, record)) = next else {
                self.0.backup.work.notify_one();
                self.0.send_hint();
                return Ok(code);
            };
            self.0.directory.append_with(json!({"entry": entry, "spare": record})).await?;
        }
        Err(busy())
    }

    /// Approves this device with a recovery code, and unlocks the backup. The safety numbers stay.
    /// On an active device, a removed code still opens its backups of the last 30 days. The code of
    /// a replaced chain does so only on the device that has begun anew.
    ///
    /// # Errors
    /// `encryption` with a text for the user, or the error of the node.
    pub async fn recover(&self, code: &RecoveryCode) -> Result<(), Fault> {
        let state = &self.0;
        state.unlock(code).await?;
        let signed_in = state.directory.devices().await?;
        for _ in 0..ATTEMPTS {
            let next = state.lock().rules().recover(code, &signed_in);
            let Some(entry) = next.map_err(|error| refused(&error))? else {
                state.activate().await?;
                // The keys of contacts must be known before the next message is encrypted.
                state.try_back_up().await;
                return Ok(());
            };
            state.directory.append(&entry).await?;
            state.load_chain(&state.user()).await?;
        }
        Err(busy())
    }

    /// Makes a device that waits for approval the first one of a new chain. Warn the user first: all
    /// other devices, all spare keys and the backup are lost, and contacts see new keys.
    ///
    /// # Errors
    /// The error of the node.
    pub async fn begin_anew(&self) -> Result<(), Fault> {
        self.0.wait_until_registered().await;
        for _ in 0..ATTEMPTS {
            self.0.load_chain(&self.0.user()).await?;
            if self.approval() == Approval::Active {
                return self.0.activate().await;
            }
            let entry = self.0.lock().rules().begin_chain();
            self.0.directory.append_over_spares(&entry.unwrap_or_default()).await?;
        }
        Err(busy())
    }

    /// Returns the names of the user's recovery codes and passkeys, oldest first.
    /// [`Encryption::remove_device`] removes one.
    #[must_use]
    pub fn spares(&self) -> Vec<String> {
        self.0.lock().rules().spare_names()
    }

    /// Returns the uses and changes of spare keys on other devices, each one once.
    ///
    /// # Errors
    /// The keys cannot be stored.
    pub fn take_spare_changes(&self) -> Result<Vec<SpareChange>, Fault> {
        self.0.change(Rules::take_spare_changes)
    }
}

impl EncryptionState {
    /// Loads the records of the spare keys. Returns whether the cluster takes spare keys.
    pub(super) async fn load_spares(&self) -> Result<bool, Fault> {
        let served: ServedSpares = self.backup_call(Method::GET, "/v1/spares", None).await?;
        let records: Vec<String> = served.spares.iter().map(|it| it.record.clone()).collect();
        let mut lost = self.change(|rules| {
            for spare in &served.spares {
                rules.learn_sign_in(&spare.name, spare.used_at, spare.used_by.as_deref());
            }
            rules.learn_spares(&records);
            let can_store = served.enabled && rules.approval() == Approval::Active;
            if can_store { rules.spares() } else { Vec::new() }
        })?;
        // A restore can lose a record, and a new password ends its right to sign in. A passkey signs
        // in by itself.
        lost.retain(|own| own.kind == "code" || !records.contains(&own.record));
        lost.retain(|own| !served.spares.iter().any(|it| it.signs_in && it.record == own.record));
        for spare in lost {
            let (path, body) =
                (format!("/v1/spares/{}", spare.name), json!({"record": spare.record}));
            if let Err(fault) = self.backup_call::<()>(Method::PUT, &path, Some(body)).await {
                tracing::warn!(%fault, name = spare.name, "record of a spare key not stored");
            }
        }
        Ok(served.enabled)
    }

    /// Lets the user's other devices load the device chain now, and not within the next hour.
    pub(crate) fn send_hint(&self) {
        let letter = self.client.letter(&format!("u:{}", self.user()), HINT, "");
        drop(self.client.send_past_gate(letter));
    }

    /// Opens all heads that a code can open.
    async fn unlock(&self, code: &RecoveryCode) -> Result<(), Fault> {
        // A running write would take the rescued roots for saved.
        let _sync_state = self.backup.sync_state.lock().await;
        let Replaced { heads, chains } =
            self.backup_call(Method::GET, "/v1/backup/earlier", None).await?;
        let present = self.served_backup().await?.head;
        let heads: Vec<String> = heads.into_iter().map(|replaced| replaced.head).collect();
        let chains: Vec<_> = chains.into_iter().map(|replaced| replaced.entries).collect();
        let unlock =
            |rules: &mut Rules| rules.unlock_backup(code, present.as_deref(), &heads, &chains);
        self.change(unlock)?.map_err(|error| refused(&error))?;
        let can_approve = self.lock().rules().recover(code, &[]).is_ok();
        if can_approve { Ok(()) } else { Err(refused(&CodeError::Removed)) }
    }

    /// Makes a device reachable that has just become active.
    async fn activate(&self) -> Result<(), Fault> {
        let device = self.lock().rules().device().to_owned();
        self.upload(&device).await?;
        self.connected.notify_one();
        self.send_hint();
        Ok(())
    }
}
