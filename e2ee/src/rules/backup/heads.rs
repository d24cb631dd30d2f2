//! Heads: opens and signs the heads of the backup, and shares its key among the user's devices.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::Backup;
use super::unsaved::millis;
use crate::backup_head::{BackupError, BackupKey, Head};
use crate::chain::{Chain, Signed};
use crate::rules::outbound::digest;
use crate::rules::removed_devices::removed_keys;
use crate::rules::{Incoming, Rules};
use crate::spare::{CodeError, RecoveryCode};

/// Kind of a message to the own user with the backup key. With the body `{}`, it asks for the key.
pub const BACKUP: &str = ".backup";
/// Number of kept keys. Devices that write at the same time each send one.
const KEYS_MAX: usize = 16;
/// Number of kept roots of other heads. Nodes keep up to two heads a day, for 30 days.
const RESCUED_MAX: usize = 64;

/// Present head, as the base of the next one.
#[derive(Debug, Clone, Default)]
pub struct OpenBackup {
    /// Description of the files. `None` without a head.
    pub root: Option<Value>,
    /// Time of the head, in Unix milliseconds.
    pub at: Option<u64>,
    /// Whether this device has seen a newer head.
    pub is_older: bool,
    /// Whether the signer is an active device, so that the keys of contacts count.
    pub is_trusted: bool,
    /// Whether exactly the active spare keys and devices can open the head.
    pub is_current: bool,
    /// Key for the next head. `None` if a removed device can know the present one.
    key: Option<BackupKey>,
    /// Hash of the newest chain entry at that decision. Nodes refuse the head after another entry.
    chain: String,
    /// Number of the next head.
    next: u64,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(in crate::rules) struct SeenHead {
    n: u64,
    /// Hash of the chain entry that the head names.
    chain: String,
    key: BackupKey,
    root: Value,
}

#[derive(Deserialize)]
struct KeyMessage {
    key: Option<BackupKey>,
}

impl Rules {
    /// Call it before each `GET /v1/backup`. The answer has the last head that the devices which are
    /// removed by now have written. After [`Rules::open_backup`], no other head of theirs counts.
    pub fn expect_backup(&mut self) {
        self.backup.removed = removed_keys(self.known_chain(&self.user));
    }

    /// Opens `head` and `n` of `GET /v1/backup`. Load the own chain after that request.
    ///
    /// # Errors
    /// The head is not readable. Replace it only if the user asks for that.
    pub fn open_backup(&mut self, head: Option<&str>, n: u64) -> Result<OpenBackup, BackupError> {
        let opened = self.open_head(head, n);
        let removed = std::mem::take(&mut self.backup.removed);
        if !matches!(opened, Err(BackupError::NotActive)) {
            for key in removed {
                self.backup.ended.entry(key).or_insert(n);
            }
        }
        opened
    }

    fn open_head(&mut self, head: Option<&str>, n: u64) -> Result<OpenBackup, BackupError> {
        let chain = self.active_chain().map_err(|_| BackupError::NotActive)?;
        let (next, seen) = (n.saturating_add(1), self.backup.seen.as_ref());
        let mut open = OpenBackup { chain: chain.newest_hash(), next, ..OpenBackup::default() };
        let Some(text) = head else {
            // Only a new chain ends a backup. A stolen token is enough to delete its head.
            open.is_older =
                seen.is_some_and(|seen| n < seen.n || chain.length_at(&seen.chain).is_some());
            self.backup.see(None, open.is_older);
            return Ok(open);
        };
        let (head, signer) = Head::check(text, &self.user, chain)?;
        let is_taken = self.backup.taken == Some(digest(text));
        if self.backup.ended.contains_key(&signer.key.to_string()) && !is_taken {
            if !self.backup.has_read() {
                return Err(BackupError::Foreign);
            }
            self.backup.see(None, true);
            return Ok(OpenBackup { is_older: true, ..open });
        }
        let (is_exposed, spares) = (chain.removes_after(&head.chain), self.spare_names());
        self.backup.taken = Some(digest(text));
        let seen = self.backup.seen.as_ref();
        let mut keys = seen.map(|seen| &seen.key).into_iter().chain(&self.backup.keys);
        let opened = keys.find_map(|key| Some((key.clone(), head.open(key)?)));
        let (key, root) = opened.ok_or(BackupError::Locked)?;
        let is_newer = |seen: &SeenHead| seen.n > head.n || (seen.n == head.n && seen.root != root);
        open.is_older = head.n < n || seen.is_some_and(is_newer);
        open.is_trusted = signer.active || self.backup.trusted == Some(digest(text));
        open.key = (!is_exposed).then(|| key.clone());
        let is_for_all = spares.iter().all(|spare| head.keys.contains_key(spare));
        open.is_current = open.key.is_some() && is_for_all;
        (open.at, open.root) = (Some(head.at), Some(root.clone()));
        self.backup.see(Some(SeenHead { n: head.n, chain: head.chain, key, root }), open.is_older);
        Ok(open)
    }

    /// Gives up an unreadable head. The last readable one joins [`Rules::rescued_roots`].
    ///
    /// # Errors
    /// This device is not active.
    pub fn replace_backup(&mut self, n: u64) -> Result<OpenBackup, BackupError> {
        self.backup.see(None, true);
        self.open_backup(None, n)
    }

    /// Opens the present head and the replaced ones with a code. `chains` are the replaced chains.
    /// Call it before [`Rules::recover`].
    ///
    /// # Errors
    /// The code opens no head and is no active spare key, or another device has replaced its chain.
    pub fn unlock_backup(
        &mut self,
        code: &RecoveryCode,
        present: Option<&str>,
        replaced: &[String],
        chains: &[Vec<String>],
    ) -> Result<(), CodeError> {
        let (user, spare) = (self.user.clone(), code.secret(&self.user));
        self.learn_spares(&[spare.record(&user)]);
        let chains = chains.iter().filter_map(|entries| Chain::verify(&user, entries).ok());
        let mut chains: Vec<Chain> = self.own_chain().cloned().into_iter().chain(chains).collect();
        // Only the signature of the spare key shows that no node has invented a chain.
        chains.retain(|chain| chain.has_had(&spare.sign.public()));
        let own = self.own_chain().filter(|_| !chains.is_empty()).ok_or(CodeError::Unknown)?;
        // The author of the present chain can approve this device unasked, and would get all
        // that it loads.
        let has_begun = own.first().is_some_and(|first| self.adds_this_device(first));
        if !has_begun && !own.has_had(&spare.sign.public()) {
            return Err(CodeError::Replaced);
        }
        if self.has_new_own_keys() && own.key(&spare.name) == Some(&spare.sign.public()) {
            // The earlier chain may be invented, and have the present key.
            self.renew_key();
            self.accept_keys(&user, false);
        }
        let ended =
            if self.backup.has_read() { self.backup.ended.clone() } else { BTreeMap::new() };
        let open = |text: &str| {
            let mut checked = chains.iter().filter_map(|it| Head::check(text, &user, it).ok());
            let (head, signer) = checked.next()?;
            let is_late = ended.get(&signer.key.to_string()).is_some_and(|last| head.n > *last);
            let key = head.key_for(&spare).filter(|_| !is_late)?;
            Some((head.open(&key)?, key, signer.active))
        };
        let mut is_known = self.backup.records.contains_key(&spare.name);
        if let Some((_, key, is_signer_active)) = present.and_then(open) {
            if !self.backup.has_read() {
                self.backup.taken = present.map(digest);
            }
            self.backup.add_key(key);
            self.backup.trusted = present.filter(|_| is_signer_active).map(digest);
            is_known = true;
        }
        for (root, ..) in replaced.iter().rev().filter_map(|text| open(text)) {
            self.backup.rescue(root);
            is_known = true;
        }
        is_known.then_some(()).ok_or(CodeError::Unknown)
    }

    /// Returns the roots of other heads. Add their lines to the next head, unless they are erased.
    #[must_use]
    pub fn rescued_roots(&self) -> &[Value] {
        &self.backup.rescued
    }

    /// Creates a backup key if the next head needs one. Returns the body of the [`BACKUP`] message
    /// to send before that head.
    pub fn renew_backup_key(&mut self, open: &mut OpenBackup) -> Option<String> {
        if open.key.is_some() {
            return None;
        }
        let key = open.key.insert(BackupKey::generate());
        self.backup.add_key(key.clone());
        Some(json!({"key": key}).to_string())
    }

    /// Returns the next head, for `PUT /v1/backup`. Call [`Rules::renew_backup_key`] first.
    ///
    /// # Errors
    /// The user has no spare key, or one without a valid record.
    pub fn sign_head(
        &self,
        open: &OpenBackup,
        root: &Value,
        list: &str,
        now: Duration,
    ) -> Result<String, BackupError> {
        // A node can serve an invented chain at any moment, and its spare keys would get the key.
        self.active_chain().map_err(|_| BackupError::NotActive)?;
        self.check_spares()?;
        let head = Head {
            user: self.user.clone(),
            n: open.next,
            at: millis(now),
            chain: open.chain.clone(),
            list: list.to_owned(),
            keys: BTreeMap::new(),
            root: Vec::new(),
        };
        let key = open.key.as_ref().ok_or(BackupError::Locked)?;
        let head = head.seal(root, key, &self.spares()).ok_or(BackupError::NoRecord)?;
        Ok(Signed::write(&head.to_string(), &self.device, &self.key))
    }

    /// Checks that a head can be written for all spare keys.
    ///
    /// # Errors
    /// The user has no spare key, or one without a valid record.
    pub fn check_spares(&self) -> Result<(), BackupError> {
        match self.spare_names().len() {
            0 => Err(BackupError::NoSpare),
            count if count > self.spares().len() => Err(BackupError::NoRecord),
            _ => Ok(()),
        }
    }

    /// Returns the body of a [`BACKUP`] message, if another device has asked for the key. Call it
    /// after [`Rules::open_backup`].
    pub fn take_key_answer(&mut self) -> Option<String> {
        let key = &self.backup.seen.as_ref()?.key;
        std::mem::take(&mut self.backup.is_asked).then(|| json!({"key": key}).to_string())
    }

    pub(in crate::rules) fn take_backup_key(&mut self, incoming: &Incoming<'_>, body: &str) {
        if incoming.from != self.user || incoming.conv.strip_prefix("u:") != Some(incoming.from) {
            return;
        }
        match serde_json::from_str(body) {
            Ok(KeyMessage { key: Some(key) }) => self.backup.add_key(key),
            Ok(KeyMessage { key: None }) => self.backup.is_asked = true,
            Err(_) => {}
        }
    }
}

impl Backup {
    /// Returns whether this device knows a head, from which it can write the backup again.
    fn has_read(&self) -> bool {
        self.seen.is_some() || !self.rescued.is_empty()
    }

    fn see(&mut self, head: Option<SeenHead>, may_lack_lines: bool) {
        let before = std::mem::replace(&mut self.seen, head);
        if let Some(before) = before.filter(|_| may_lack_lines) {
            self.add_key(before.key);
            self.rescue(before.root);
        }
    }

    fn add_key(&mut self, key: BackupKey) {
        put_first(&mut self.keys, key, KEYS_MAX);
    }

    fn rescue(&mut self, root: Value) {
        put_first(&mut self.rescued, root, RESCUED_MAX);
    }
}

fn put_first<T: PartialEq>(list: &mut Vec<T>, item: T, length_max: usize) {
    list.retain(|other| *other != item);
    list.insert(0, item);
    list.truncate(length_max);
}
