//! Devices: registers this device, keeps its keys valid, and approves other devices of the user.

use std::sync::Weak;
use std::time::Duration;

use rookery_client_core::protocol::Fault;
use rookery_e2ee::ApproveError;

use super::{Approval, Contact, Encryption, EncryptionState, Notice, REQUEST, refused};
use crate::clock;

/// Time between checks of an active device.
const CHECK_EVERY: Duration = Duration::from_secs(60 * 60);
/// Time between checks while another device must approve this one.
const WAITING_CHECK_EVERY: Duration = Duration::from_secs(3);
/// Attempts to change the device chain while other devices change it, too.
pub(super) const ATTEMPTS: usize = 5;
/// Time in which a new device can repeat its request for approval.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);
/// Pause before the chain is loaded again for an approval.
const REQUEST_PAUSE: Duration = Duration::from_secs(1);

/// Keeps the keys of this device valid until the application drops the encryption.
pub(super) async fn keep(shared: Weak<EncryptionState>) {
    let mut told = None;
    let mut requested = None;
    loop {
        let Some(strong) = shared.upgrade() else { return };
        let registered = strong.register(&mut requested).await;
        strong.registered.send_replace(true);
        strong.work.notify_one();
        strong.backup.work.notify_one();
        let notice = match registered {
            Ok(approval) => Notice::Device(approval),
            // The client has stopped.
            Err(fault) if fault.code == "gone" => return,
            Err(fault) => Notice::Failed(fault.message),
        };
        let wait = match &notice {
            Notice::Device(Approval::Waiting { .. }) => WAITING_CHECK_EVERY,
            _ => CHECK_EVERY,
        };
        if told.as_ref() != Some(&notice) {
            strong.notify(notice.clone());
            told = Some(notice);
        }
        let connected = strong.connected.clone();
        drop(strong);
        let _ = tokio::time::timeout(wait, connected.notified()).await;
    }
}

impl EncryptionState {
    /// Adds this device to the user's device chain, or asks the other devices for approval.
    /// `requested` is the newest request.
    async fn register(&self, requested: &mut Option<String>) -> Result<Approval, Fault> {
        // A wrong clock must delete no key.
        if self.read_clock().await {
            self.erase(|rules| rules.delete_old(self.now()))?;
        }
        self.change(|rules| rules.retire_groups(clock::since_epoch()))?;
        let (user, device) = {
            let store = self.lock();
            (store.rules().user().to_owned(), store.rules().device().to_owned())
        };
        self.follow_epoch().await?;
        for _ in 0..ATTEMPTS {
            self.load_chain(&user).await?;
            let lost = self.lock().rules().lost_entries();
            for entry in lost {
                self.directory.append_over_spares(&entry).await?;
            }
            let approval = self.lock().rules().approval();
            let begins = match &approval {
                Approval::Active => {
                    self.upload(&device).await?;
                    return Ok(approval);
                }
                Approval::Unknown => return Ok(approval),
                Approval::First => true,
                Approval::Waiting { .. } => self.is_alone(&user, &device).await?,
            };
            if begins {
                let entry = self.lock().rules().begin_chain();
                self.directory.append(&entry.unwrap_or_default()).await?;
                continue;
            }
            let request = self.lock().rules().request_approval();
            if let Some(request) = request.filter(|request| requested.as_ref() != Some(request)) {
                let letter = self.client.letter(&format!("u:{user}"), REQUEST, &request);
                self.client.send_past_gate(letter).await?;
                *requested = Some(request);
            }
            return Ok(approval);
        }
        Err(busy())
    }

    /// Returns whether all other devices of the chain are logged out, and no spare key can approve
    /// this one.
    async fn is_alone(&self, user: &str, device: &str) -> Result<bool, Fault> {
        if !self.lock().rules().spare_names().is_empty() {
            return Ok(false);
        }
        let mut active = self.lock().rules().active_devices(user);
        active.retain(|other| other != device);
        // A device is listed after its first connection. That can be later than its approval.
        let mut complete = 0;
        for _ in 0..ATTEMPTS {
            let listed = self.directory.devices().await?;
            if active.iter().any(|other| listed.contains(other)) {
                return Ok(false);
            }
            complete += usize::from(listed.iter().any(|other| other == device));
            if complete == 2 {
                return Ok(true);
            }
            tokio::time::sleep(REQUEST_PAUSE).await;
        }
        Ok(false)
    }

    /// Uploads key packages if few are left.
    pub(super) async fn upload(&self, device: &str) -> Result<(), Fault> {
        let _turn = self.uploads.lock().await;
        let stock = self.directory.stock(device).await?;
        let upload = self.change(|rules| {
            let mut supply = stock.supply();
            if !rules.check_published(&stock.digests) {
                supply.single = 0;
            }
            rules.refill(supply, self.now())
        })?;
        if let Some(upload) = upload.map_err(|error| refused(&error))? {
            self.directory.upload(device, &upload, &stock).await?;
            self.change(|rules| rules.uploaded())?;
        }
        Ok(())
    }

    /// Takes the request of another device for approval.
    pub(super) fn requested(&self, conv: &str, from: &str, request: &str) {
        let is_own = {
            let store = self.lock();
            from == store.rules().user() && conv.strip_prefix("u:") == Some(from)
        };
        if !is_own {
            return;
        }
        match self.change(|rules| rules.learn_request(request)) {
            Ok(Some(device)) => self.notify(Notice::Request(device)),
            Ok(None) => {}
            Err(fault) => self.notify(Notice::Failed(fault.message)),
        }
    }

    /// Returns whether the chain has the present key of a device. The answer of a node can be lost.
    fn is_approved(&self, user: &str, device: &str) -> bool {
        let store = self.lock();
        let has = |names: Vec<String>| names.iter().any(|name| name == device);
        has(store.rules().active_devices(user)) && !has(store.rules().requesting_devices())
    }

    async fn approve(&self, device: &str, digits: &str) -> Result<(), Fault> {
        let user = self.user();
        let pauses = REQUEST_TIMEOUT.as_secs() / REQUEST_PAUSE.as_secs();
        let mut problem = ApproveError::Outdated(device.to_owned());
        for _ in 0..pauses {
            self.load_chain(&user).await?;
            if self.is_approved(&user, device) {
                return Ok(());
            }
            let entry = self.lock().rules().approve(device, digits);
            let entry = match entry {
                Ok(entry) => entry,
                Err(ApproveError::NameInUse(_)) => {
                    // The device has lost its keys. Its old ones make room for the new ones.
                    let removal = self.lock().rules().remove_device(device);
                    removal.map_err(|error| refused(&error))?
                }
                Err(error @ ApproveError::Outdated(_)) => {
                    // The new device sends another request when it sees the change.
                    problem = error;
                    tokio::time::sleep(REQUEST_PAUSE).await;
                    continue;
                }
                Err(error) => return Err(refused(&error)),
            };
            let is_approval = entry.contains("\nadd ");
            if self.directory.append(&entry).await? && is_approval {
                self.backup.work.notify_one();
                return self.load_chain(&user).await;
            }
        }
        Err(refused(&problem))
    }
}

/// Returns the error after too many concurrent changes of the device chain.
pub(super) fn busy() -> Fault {
    Fault::here("conflict", "other devices change the list of devices: try again", true)
}

impl Encryption {
    /// Approves another device of the user, if the digits are the ones that it shows.
    ///
    /// # Errors
    /// `encryption` with a text for the user, or the error of the node.
    pub async fn approve(&self, device: &str, digits: &str) -> Result<(), Fault> {
        self.0.approve(device, digits).await
    }

    /// Removes a device or a spare key from the device chain. It can read neither new messages nor
    /// newer backups. Before this device removes itself, it tries to write the backup.
    ///
    /// # Errors
    /// `encryption` with a text for the user, or the error of the node.
    pub async fn remove_device(&self, device: &str) -> Result<(), Fault> {
        let user = self.0.user();
        if device == self.0.lock().rules().device() {
            self.0.try_back_up().await;
        }
        let has_spares = !self.spares().is_empty();
        for _ in 0..ATTEMPTS {
            self.0.load_chain(&user).await?;
            if ![self.devices().0, self.spares()].concat().iter().any(|name| name == device) {
                if has_spares {
                    self.0.send_hint();
                }
                // The next head has a new backup key.
                self.0.try_back_up().await;
                return Ok(());
            }
            let entry = self.0.lock().rules().remove_device(device);
            self.0.directory.append_over_spares(&entry.map_err(|error| refused(&error))?).await?;
        }
        Err(busy())
    }

    /// Loads the user's device chain, for [`Encryption::devices`] and [`Encryption::spares`].
    ///
    /// # Errors
    /// The error of the node.
    pub async fn load_devices(&self) -> Result<(), Fault> {
        self.0.load_chain(&self.0.user()).await
    }

    /// Returns the devices of the user that can read encrypted messages, and those that wait for
    /// approval.
    #[must_use]
    pub fn devices(&self) -> (Vec<String>, Vec<String>) {
        let store = self.0.lock();
        let rules = store.rules();
        (rules.active_devices(rules.user()), rules.requesting_devices())
    }

    /// Returns the state of this device.
    #[must_use]
    pub fn approval(&self) -> Approval {
        self.0.lock().rules().approval()
    }

    /// Returns the keys of a contact. `None` if the user has none.
    ///
    /// # Errors
    /// The error of the node.
    pub async fn contact(&self, user: &str) -> Result<Option<Contact>, Fault> {
        loop {
            let contact = self.0.lock().rules().contact(user);
            match contact {
                Ok(contact) => return Ok(contact),
                Err(needs) => self.0.supply(needs).await?,
            }
        }
    }

    /// Accepts the present keys of a contact. `compared` tells whether the users have compared their
    /// safety number. Returns false if the contact has no keys.
    ///
    /// # Errors
    /// The keys cannot be stored.
    pub fn accept_keys(&self, user: &str, compared: bool) -> Result<bool, Fault> {
        let accepted = self.0.change(|rules| rules.accept_keys(user, compared));
        self.0.work.notify_one();
        accepted
    }
}
