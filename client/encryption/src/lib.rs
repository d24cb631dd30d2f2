//! Encryption: end-to-end encryption of a client's messages.
//!
//! Applications use this crate as `rookery_client::encryption`, with the feature of that name.
//!
//! Owns      the keys of this device, and the tasks that keep them valid and answer other devices.
//! Promises  to send the messages of each conversation in the order of their calls. Their keys are on
//!           disk before they leave.
//! Never     decides about keys. The rules of `rookery-e2ee` do.
//! Fails by  refusing a message with a text for the user. Repeats requests while no node answers.
//!
//! | module | job |
//! |---|---|
//! | `devices` | registration and approval of devices |
//! | `gate`, `turns` | entry and order of the messages to send |
//! | `outbound`, `inbound` | encryption and decryption of messages |
//! | `readers` | warnings about unexpected readers |
//! | `absences` | members who have joined while this device was away |
//! | `large_groups` | size of a group, and the choice to encrypt it |
//! | `earlier_messages` | requests for unreadable messages, and the answers |
//! | `privacy` | blocks and strangers, which limit those |
//! | `gaps` | deleted messages, and the kept invitations |
//! | `bots` | calls for programs that run without a person |
//! | `backup` | recovery codes, and the backup on the nodes |
//! | `key_supply` | loads keys that the rules need |
//! | `directory`, `batches` | HTTP calls |
//! | `clock`, `cluster_clock` | time of this device, and of the cluster |

mod absences;
mod backup;
mod batches;
mod bots;
mod clock;
mod cluster_clock;
mod devices;
mod directory;
mod earlier_messages;
mod gaps;
mod gate;
mod inbound;
mod key_supply;
mod large_groups;
mod outbound;
mod privacy;
mod readers;
mod roles;
mod turns;

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::Duration;

use rookery_client_core::protocol::conversation_id;
use rookery_client_core::{Client, Fault};
use rookery_e2ee::{Readers, Rules, Store};
use tokio::sync::{Notify, RwLock, mpsc, watch};

pub use backup::{BackupStatus, log_in_by_code};
pub use gaps::Gap;
pub use rookery_e2ee::{Approval, Contact, GroupSize, Readable, StoreError, Unreadable};
pub use rookery_e2ee::{CodeError, ReaderWarning, RecoveryCode, SavedMessage, SpareChange};

use directory::Directory;
use gate::Gate;
use turns::Turns;

/// Maximum number of notices that wait for the application. Further ones are dropped.
const NOTICES_MAX: usize = 64;
/// Kind of the request of a device that waits for approval.
const REQUEST: &str = ".device";
/// News about keys and devices.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Notice {
    /// State of this device. [`Approval::Waiting`] has the digits to enter on another device.
    Device(Approval),
    /// This device of the user waits for approval.
    Request(String),
    /// The keys of this user have changed unexpectedly.
    NewKeys(String),
    /// These messages were unreadable, and have become readable. Show them in their place.
    Readable(Vec<Readable>),
    /// The keys cannot be used at the moment. The text is for the user.
    Failed(String),
}

/// Protection of a received message.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Protection {
    /// Nodes cannot read the message.
    Encrypted,
    /// The message is not encrypted, and neither were earlier ones.
    None,
    /// The message is not encrypted, but earlier ones were. Mark it, because a node may have
    /// written it.
    Missing,
    /// This device cannot read the message. The text is for the user.
    Unreadable(String),
}

/// Protection of the next message in a conversation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Next {
    /// The message will be encrypted.
    Encrypted,
    /// The message will be encrypted, but these members of the group cannot read it: their keys are
    /// missing or invalid. Ask again after [`Encryption::send`], which finds invalid key packages.
    EncryptedExcept(Vec<String>),
    /// The message will not be encrypted. The text is for the user.
    Unencrypted(String),
    /// The message would be refused. The text is for the user.
    Refused(String),
}

/// Encryption of a client's messages. Clones share the keys.
///
/// From its start on, all methods of the client that send messages encrypt, as [`Encryption::send`]
/// does. Only `.state`, `.device` and `.spare` to the own user stay clear text there.
/// They refuse messages after a failed start, and after the last clone is dropped.
///
/// Read all events through [`Encryption::open`].
/// Use [`Acks::Manual`](rookery_client_core::Acks::Manual), and acknowledge an event after `open` has
/// returned it. Otherwise, a crash can lose a message.
///
/// ```no_run
/// use std::path::Path;
///
/// # mod rookery_client {
/// #     pub use {rookery_client_core::*, rookery_client_encryption as encryption};
/// # }
/// use rookery_client::encryption::Encryption;
/// use rookery_client::{Acks, Client, Credential, Event, Options};
///
/// # async fn chat(nodes: &[String]) -> Result<(), Box<dyn std::error::Error>> {
/// let login = Credential::Password { password: "correct horse".to_owned(), register: true };
/// let options = Options { acks: Acks::Manual, ..Options::new(nodes, "alice", login) };
/// let device = options.device.clone();
/// let (client, mut events) = Client::connect(options);
/// let (encryption, _notices) =
///     Encryption::start(&client, Path::new("alice.keys"), "alice", &device)?;
/// encryption.send(client.letter("u:bob", "text", "hello")).await?;
/// while let Some(event) = events.recv().await {
///     let n = event.n();
///     if let Some((Event::Message { message, .. }, protection)) = encryption.open(event).await {
///         println!("{}: {} ({protection:?})", message.from, message.body);
///     }
///     n.into_iter().for_each(|n| client.ack(n));
/// }
/// # Ok(())
/// # }
/// ```
#[derive(Clone)]
pub struct Encryption(Arc<EncryptionState>);

struct EncryptionState {
    client: Client,
    directory: Directory,
    store: Mutex<Store>,
    turns: Turns,
    /// Descriptions of groups, until the next change of the group.
    groups: Mutex<BTreeMap<String, Arc<directory::GroupDescription>>>,
    /// Held during an upload of key packages.
    uploads: tokio::sync::Mutex<()>,
    /// Epoch of the log from which the events come.
    epoch: Mutex<Option<String>>,
    backup: backup::Backup,
    notices: mpsc::Sender<Notice>,
    connected: Arc<Notify>,
    /// Tells the task in `earlier` to look for work.
    work: Arc<Notify>,
    /// Tells the task in `readers` to look for work.
    regrouped: Arc<Notify>,
    /// Tells the task in `absences` to look for work.
    returned: Arc<Notify>,
    /// Whether the client has a connection.
    is_connected: AtomicBool,
    /// Tells the application that a warning may wait.
    warned: Arc<Notify>,
    /// Tells the application that a gap may wait.
    skipped: Arc<Notify>,
    /// Kept invitations by conversation, until the log is read.
    invitations: gaps::LoadedInvitations,
    /// Held for reading by each running task in `earlier_messages`.
    tasks: Arc<RwLock<()>>,
    /// Whether the first attempt to register this device is over. Before, the state of its keys is
    /// unknown.
    registered: watch::Sender<bool>,
}

impl Encryption {
    /// Opens the keys of a device, or creates them. The file must belong to this user and device.
    ///
    /// Must be called inside a Tokio runtime.
    ///
    /// # Errors
    /// The file cannot be used.
    pub fn start(
        client: &Client,
        path: &Path,
        user: &str,
        device: &str,
    ) -> Result<(Self, mpsc::Receiver<Notice>), StoreError> {
        client.gate().get_or_insert_with(|| Gate::new(Weak::new()));
        let (notices, for_application) = mpsc::channel(NOTICES_MAX);
        let shared = Arc::new(EncryptionState {
            client: client.clone(),
            directory: Directory::new(client.clone()),
            store: Mutex::new(Store::open(path, user, device)?),
            turns: Turns::default(),
            groups: Mutex::default(),
            uploads: tokio::sync::Mutex::default(),
            epoch: Mutex::default(),
            backup: backup::Backup::default(),
            notices,
            connected: Arc::default(),
            work: Arc::default(),
            regrouped: Arc::default(),
            returned: Arc::default(),
            is_connected: AtomicBool::new(false),
            warned: Arc::default(),
            skipped: Arc::default(),
            invitations: gaps::LoadedInvitations::default(),
            tasks: Arc::default(),
            registered: watch::Sender::new(false),
        });
        *client.gate() = Some(Gate::new(Arc::downgrade(&shared)));
        tokio::spawn(devices::keep(Arc::downgrade(&shared)));
        let registered = shared.registered.subscribe();
        tokio::spawn(earlier_messages::keep(Arc::downgrade(&shared), registered));
        tokio::spawn(absences::record(Arc::downgrade(&shared)));
        tokio::spawn(absences::list(Arc::downgrade(&shared)));
        tokio::spawn(readers::keep(Arc::downgrade(&shared)));
        tokio::spawn(backup::keep(Arc::downgrade(&shared), shared.backup.work.clone()));
        Ok((Self(shared), for_application))
    }

    /// Asks a node for the cluster's time since the Unix epoch. Waits while none can be reached, and
    /// returns `None` after a refusal.
    ///
    /// Delete your copies of disappearing messages by this time: the event `Erased` can expire, and
    /// the clock of the device can be wrong.
    pub async fn cluster_time(&self) -> Option<Duration> {
        self.0.wait_until_registered().await;
        self.0.read_clock().await.then(|| self.0.now())
    }

    /// Returns the protection of the next message in a conversation.
    ///
    /// # Errors
    /// The client has stopped, or a node has refused a request.
    pub async fn next(&self, conv: &str) -> Result<Next, Fault> {
        let conv = &conversation_id(conv);
        self.0.wait_until_registered().await;
        let members = self.0.members_of(conv).await?;
        loop {
            let readers = self.0.lock().rules().readers(conv, &members, self.0.now());
            match readers {
                Ok(Readers::Devices { without, .. }) if without.is_empty() => {
                    return Ok(Next::Encrypted);
                }
                Ok(Readers::Devices { without, .. }) => return Ok(Next::EncryptedExcept(without)),
                Ok(Readers::Unencrypted(reason)) => {
                    return Ok(Next::Unencrypted(reason.to_string()));
                }
                Ok(Readers::Needs(needs)) => self.0.supply(needs).await?,
                Err(refusal) => return Ok(Next::Refused(refusal.to_string())),
            }
        }
    }
}

impl EncryptionState {
    fn lock(&self) -> MutexGuard<'_, Store> {
        // The store undoes a failed change, so its state is valid after a panic.
        self.store.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Changes the rules. The change is on disk when this returns.
    ///
    /// Writing takes some milliseconds, so it has no thread of its own.
    fn change<T>(&self, change: impl FnOnce(&mut Rules) -> T) -> Result<T, Fault> {
        self.lock().change(change).map_err(|error| refused(&error))
    }

    /// Changes the rules, and removes deleted keys and texts from the disk.
    fn erase(&self, change: impl FnOnce(&mut Rules)) -> Result<(), Fault> {
        self.lock().erase(change).map_err(|error| refused(&error))
    }

    fn user(&self) -> String {
        self.lock().rules().user().to_owned()
    }

    /// Returns the cluster's time since the Unix epoch.
    fn now(&self) -> Duration {
        self.directory.clock.now()
    }

    /// Asks a node for the cluster's time. Waits while none can be reached. Returns false after a
    /// refusal.
    async fn read_clock(&self) -> bool {
        let device = self.lock().rules().device().to_owned();
        if let Err(fault) = self.directory.stock(&device).await {
            tracing::debug!(%fault, "time of the cluster not read: the last reading stays");
            return false;
        }
        true
    }

    async fn wait_until_registered(&self) {
        // Invariant: the sender lives as long as `self`.
        let _ = self.registered.subscribe().wait_for(|registered| *registered).await;
    }

    fn notify(&self, notice: Notice) {
        if self.notices.try_send(notice).is_err() {
            tracing::debug!("notice about encryption dropped: the application does not read them");
        }
    }
}

/// Returns an error whose text is for the user.
fn refused(error: &dyn std::error::Error) -> Fault {
    Fault::here("encryption", &error.to_string(), false)
}
