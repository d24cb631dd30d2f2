//! Bot: the state that all tasks share, and the entry of the queue.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use hyper::Method;
use rookery_client::http::{self, Failed};
use rookery_client::{Client, Fault};
use rookery_client_encryption::Encryption;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use tokio::sync::watch;

use crate::account::Account;
use crate::refusal::Refusal;
use crate::spool::{Spool, SpoolFile};
use crate::store::chats::Chat;
use crate::store::content::Content;
use crate::store::records::{Action, Record, State};
use crate::store::{Store, Stored, Tables};

/// Maximum size of text, styles and buttons as JSON, in bytes. Encryption takes 20 KiB, with a file.
const CONTENT_MAX: usize = 19_000;
/// Maximum size of a key against repetitions, in bytes.
const KEY_MAX: usize = 256;
/// Code of the fault for a message that cannot be encrypted.
pub(crate) const ENCRYPTION: &str = "encryption";
/// Time for which a caller over HTTP waits for a refusal of the cluster. Libraries give up after 5 s.
pub(crate) const HTTP_PATIENCE: Duration = Duration::from_secs(2);

pub(crate) struct Bot {
    pub(crate) account: Account,
    pub(crate) store: Store,
    pub(crate) spool: Spool,
    /// Path of the file with the keys.
    pub(crate) keys: PathBuf,
    pub(crate) status: watch::Sender<Status>,
    /// Changes after each change of the records.
    pub(crate) changes: watch::Sender<()>,
    /// Ids of the records for which a caller waits, once for each caller.
    awaited: Mutex<Vec<u64>>,
    /// Reasons why the queues of conversations stand still.
    obstacles: Mutex<BTreeMap<String, Fault>>,
}

/// State of the connection to the cluster.
#[derive(Clone)]
pub(crate) enum Status {
    /// The text has the last problem.
    Offline(String),
    /// The nodes refuse the account, for example because it is locked.
    Refused(String),
    /// The bot has read all events that waited.
    Online(BotSession),
}

/// Client of a bot that is logged in, with its encryption and its token.
#[derive(Clone)]
pub(crate) struct BotSession {
    pub(crate) client: Client,
    pub(crate) encryption: Encryption,
    pub(crate) token: Arc<str>,
}

/// Request for the queue.
pub(crate) struct Order {
    pub(crate) conv: String,
    pub(crate) action: Action,
    /// Content of each message. A long text and an album have several.
    pub(crate) parts: Vec<Content>,
    /// Files that the parts name.
    pub(crate) files: Vec<SpoolFile>,
    pub(crate) key: Option<String>,
}

/// State of an accepted request.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Delivery {
    /// The cluster has the message.
    Sent,
    /// The message is in the queue. The text has the reason.
    Queued(String),
}

/// Mark of the records for which a caller waits.
struct Awaited<'a>(&'a Bot, &'a [u64]);

impl Bot {
    pub(crate) fn new(folder: &Path, store: Store, account: Account) -> Result<Arc<Self>, Refusal> {
        Ok(Arc::new(Self {
            spool: Spool::open(folder.join("spool"), || store.with(spooled_files))?,
            keys: keys_in(folder, &account),
            account,
            store,
            status: watch::Sender::new(Status::Offline("no connection yet".to_owned())),
            changes: watch::Sender::new(()),
            awaited: Mutex::default(),
            obstacles: Mutex::default(),
        }))
    }

    /// Runs a transaction, and wakes the tasks that wait for records.
    pub(crate) fn change<T>(&self, work: impl FnOnce(&Tables) -> Stored<T>) -> Stored<T> {
        self.store.with(work).inspect(|_| self.changes.send_replace(()))
    }

    /// Returns a queued record of the bot. The store gives it an id.
    pub(crate) fn draft(&self, conv: &str, action: Action, content: Content) -> Record {
        Record::new(conv, &self.account.user, State::Queued, action, content)
    }

    /// Writes an order to the queue, and returns the ids of its records. After an order with the same
    /// key, returns the last id of that one.
    pub(crate) fn accept(&self, order: Order) -> Result<Vec<u64>, Refusal> {
        let Order { conv, action, mut parts, files, key } = order;
        if key.as_ref().is_some_and(|key| !(1..=KEY_MAX).contains(&key.len())) {
            return Err(Refusal::invalid(format!("the id of a request has 1 to {KEY_MAX} bytes")));
        }
        parts.iter_mut().try_for_each(fit)?;
        let key = key.map(|key| format!("{conv} {key}"));
        let known =
            self.store.with(|it| key.as_ref().map_or(Ok(None), |key| it.record_of_key(key)))?;
        if let Some(record) = known {
            return Ok(vec![record.id]);
        }
        // Such a chat could fill the queue of all.
        if let Some(fault) = self.obstacles().get(&conv).filter(|fault| fault.code == ENCRYPTION) {
            return Err(Refusal::Unavailable(fault.message.clone()));
        }
        files.iter().try_for_each(SpoolFile::sync)?;
        let ids = self.change(|tables| {
            if conv.starts_with("u:") {
                tables.change_chat(&conv, |_| ())?;
            }
            let last = parts.len();
            let add = |(number, content): (usize, Content)| {
                let key = key.clone().filter(|_| number == last);
                let record =
                    tables.add(Record { key, ..self.draft(&conv, action.clone(), content) })?;
                apply_to_target(tables, &record).map(|()| record.id)
            };
            (1..).zip(parts).map(add).collect()
        })?;
        files.into_iter().for_each(SpoolFile::keep);
        Ok(ids)
    }

    /// Accepts an order of a caller over HTTP. Waits briefly for a refusal, if there is a connection.
    pub(crate) async fn accept_and_wait(&self, order: Order) -> Result<u64, Refusal> {
        let ids = self.accept(order)?;
        if self.session().is_some() {
            self.delivery(&ids, HTTP_PATIENCE).await?;
        }
        Ok(ids.last().copied().unwrap_or_default())
    }

    /// Waits until the cluster has these records. Meanwhile, a record that cannot be encrypted is
    /// refused, and does not stay in the queue.
    pub(crate) async fn delivery(&self, ids: &[u64], patience: Duration) -> Stored<Delivery> {
        let _awaited = Awaited::mark(self, ids);
        let (mut changes, mut status) = (self.changes.subscribe(), self.status.subscribe());
        let deadline = tokio::time::Instant::now() + patience;
        let mut is_late = false;
        while let Some(conv) = self.store.with(|tables| first_queued(tables, ids))? {
            let obstacle = self.obstacles().get(&conv).map(|fault| fault.message.clone());
            let why = match (&*status.borrow_and_update(), obstacle) {
                (Status::Refused(why), _) => Some(why.clone()),
                (Status::Offline(why), _) => is_late.then(|| why.clone()),
                (Status::Online(_), None) => is_late.then(|| "no answer of the server".to_owned()),
                (Status::Online(_), obstacle) => obstacle,
            };
            if let Some(why) = why {
                return Ok(Delivery::Queued(why));
            }
            tokio::select! {
                _ = changes.changed() => {}
                _ = status.changed() => {}
                () = tokio::time::sleep_until(deadline) => is_late = true,
            }
        }
        Ok(Delivery::Sent)
    }

    pub(crate) fn is_awaited(&self, id: u64) -> bool {
        locked(&self.awaited).contains(&id)
    }

    pub(crate) fn obstacles(&self) -> MutexGuard<'_, BTreeMap<String, Fault>> {
        locked(&self.obstacles)
    }

    pub(crate) fn session(&self) -> Option<BotSession> {
        match &*self.status.borrow() {
            Status::Online(session) => Some(session.clone()),
            Status::Offline(_) | Status::Refused(_) => None,
        }
    }

    /// Waits for a connection.
    pub(crate) async fn online(&self, patience: Duration) -> Result<BotSession, Refusal> {
        let mut status = self.status.subscribe();
        let decided = status.wait_for(|status| !matches!(status, Status::Offline(_)));
        // The status tells the result.
        let _ = tokio::time::timeout(patience, decided).await;
        match &*self.status.borrow() {
            Status::Online(session) => Ok(session.clone()),
            Status::Offline(why) | Status::Refused(why) => Err(Refusal::Unavailable(why.clone())),
        }
    }

    /// Finds a chat. An unknown name waits for a connection, because the chat can be new.
    pub(crate) async fn find_chat(&self, name: &str, patience: Duration) -> Result<Chat, Refusal> {
        let known = self.store.with(|tables| {
            let named = tables.find_chat(name)?;
            Ok(tables.chat(named.long_id())?.filter(|stored| stored.conv == named.conv))
        });
        if let Ok(Some(chat)) = known {
            return Ok(chat);
        }
        // Without a connection, the stored chats decide.
        let session = self.online(patience).await;
        let chat = self.store.with(|tables| tables.find_chat(name))?;
        if let (Ok(session), Some(user)) = (session, chat.user())
            && let Ok(Ok(None)) =
                tokio::time::timeout(patience, session.encryption.contact(user)).await
        {
            return Err(Refusal::invalid(format!(
                "chat not found: @{user} does not exist, or has no keys"
            )));
        }
        Ok(chat)
    }
}

impl Status {
    pub(crate) const fn problem(&self) -> Option<&String> {
        match self {
            Self::Offline(why) | Self::Refused(why) => Some(why),
            Self::Online(_) => None,
        }
    }
}

impl Order {
    pub(crate) fn new(conv: &str, action: Action, content: Content) -> Self {
        Self { conv: conv.to_owned(), action, parts: vec![content], files: Vec::new(), key: None }
    }

    /// Returns the order for a text of any length.
    pub(crate) fn alert(conv: &str, text: crate::text::Text) -> Result<Self, Refusal> {
        let parts: Vec<Content> = text.into_parts().into_iter().map(Content::from).collect();
        if parts.is_empty() {
            return Err(Refusal::invalid("the text is empty"));
        }
        Ok(Self { parts, ..Self::new(conv, Action::Alert, Content::default()) })
    }
}

impl BotSession {
    /// Calls the HTTP API of the client's first node.
    pub(crate) async fn call<T: DeserializeOwned>(
        &self,
        method: Method,
        path: &str,
        body: Option<&Value>,
    ) -> Result<T, Failed> {
        let url = self.client.nodes().await.into_iter().next().unwrap_or_default();
        http::call(&url, method, path, Some(&self.token), body).await
    }
}

impl<'a> Awaited<'a> {
    fn mark(bot: &'a Bot, ids: &'a [u64]) -> Self {
        locked(&bot.awaited).extend(ids);
        Self(bot, ids)
    }
}

impl Drop for Awaited<'_> {
    fn drop(&mut self) {
        let mut awaited = locked(&self.0.awaited);
        for id in self.1 {
            if let Some(place) = awaited.iter().position(|other| other == id) {
                awaited.swap_remove(place);
            }
        }
    }
}

/// Returns the path of the file with the keys of an account's device.
pub(crate) fn keys_in(folder: &Path, account: &Account) -> PathBuf {
    folder.join(format!("{}.keys", account.device))
}

/// Leaves out the buttons that do not fit beside the text.
pub(crate) fn fit(content: &mut Content) -> Result<(), Refusal> {
    let text = content.text.for_people();
    // A caption is JSON within JSON.
    let body = match content.file {
        Some(_) => json!(text.body).to_string(),
        None => content.body(),
    };
    let room = CONTENT_MAX.saturating_sub(json!([body, text.spans]).to_string().len());
    if room == 0 {
        let why = format!("message is too long: text and styles can have {CONTENT_MAX} bytes");
        return Err(Refusal::Invalid(why));
    }
    while json!(content.buttons).to_string().len() > room && content.buttons.shorten() {}
    Ok(())
}

/// Changes the message that a queued record names, so that later presses and requests see the change.
fn apply_to_target(tables: &Tables, record: &Record) -> Stored<()> {
    match record.action {
        Action::Edit { target } => {
            tables.change_record(target, |it| it.content.edit(&record.content))
        }
        Action::Erase { target } => {
            tables.change_record(target, |it| it.deletion = Some(record.id))
        }
        _ => Ok(()),
    }
}

/// Returns the conversation of the first of these records that still waits, or the first failure.
fn first_queued(tables: &Tables, ids: &[u64]) -> Stored<Option<String>> {
    let mut failure = None;
    for id in ids {
        match tables.record(*id)? {
            Some(Record { state: State::Queued, conv, .. }) => return Ok(Some(conv)),
            Some(Record { state: State::Failed(refusal), .. }) => {
                failure = failure.or(Some(refusal))
            }
            _ => {}
        }
    }
    failure.map_or(Ok(None), Err)
}

fn spooled_files(tables: &Tables) -> Stored<BTreeSet<String>> {
    let mut names = BTreeSet::new();
    for conv in tables.waiting_chats()? {
        for id in tables.queued(&conv, usize::MAX)? {
            names.extend(tables.record(id)?.and_then(|it| it.spooled().map(str::to_owned)));
        }
    }
    Ok(names)
}

fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
