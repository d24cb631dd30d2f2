//! State diff: differences between two states of the rules, so that the store writes only these.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use super::Rules;
use super::backup::Backup;
use super::earlier_messages::Earlier;
use super::log_position::LogPosition;
use super::reader_watch::Watch;

/// New value of a part of the rules: `[["messages", "9f31…"], {…}]`. `null` deletes the part.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Change(Vec<String>, Value);

impl Change {
    /// Changes the JSON form of the rules. Returns false if the part cannot exist.
    pub(crate) fn apply(self, rules: &mut Value) -> bool {
        let Self(path, value) = self;
        let Some((last, parents)) = path.split_last() else { return false };
        let mut part = rules;
        for name in parents {
            let Value::Object(fields) = part else { return false };
            part = fields.entry(name).or_insert_with(|| Map::new().into());
        }
        let Value::Object(fields) = part else { return false };
        match value {
            Value::Null => drop(fields.remove(last)),
            value => drop(fields.insert(last.clone(), value)),
        }
        true
    }
}

#[derive(Default)]
struct Changes {
    list: Vec<Change>,
}

type Result = std::result::Result<(), serde_json::Error>;

impl Changes {
    fn set(&mut self, path: &[&str], value: &impl Serialize) -> Result {
        let path = path.iter().map(|name| (*name).to_owned()).collect();
        self.list.push(Change(path, serde_json::to_value(value)?));
        Ok(())
    }

    fn field<T: PartialEq + Serialize>(&mut self, path: &[&str], old: &T, new: &T) -> Result {
        if old == new { Ok(()) } else { self.set(path, new) }
    }

    fn map<T: PartialEq + Serialize>(
        &mut self,
        path: &[&str],
        old: &BTreeMap<String, T>,
        new: &BTreeMap<String, T>,
    ) -> Result {
        let at = |key| [path, &[key]].concat();
        let mut old = old.iter().peekable();
        for (key, value) in new {
            while let Some((deleted, _)) = old.next_if(|(other, _)| *other < key) {
                self.set(&at(deleted), &Value::Null)?;
            }
            let before = old.next_if(|(other, _)| *other == key);
            if before.is_none_or(|(_, before)| before != value) {
                self.set(&at(key), value)?;
            }
        }
        old.try_for_each(|(deleted, _)| self.set(&at(deleted), &Value::Null))
    }
}

impl Rules {
    /// Returns the stored parts that differ from an earlier state.
    pub(crate) fn changes_since(
        &self,
        old: &Self,
    ) -> std::result::Result<Vec<Change>, serde_json::Error> {
        // Each stored field is named here, so that none can be forgotten.
        #[rustfmt::skip]
        let Self {
            user, device, key, trust, groups, packages, upload, messages, members, memberships, earlier,
            watch, leaving, backup, own, requests, encrypted, epoch, ended, audiences, log, roles,
            renewals,
            live_since: _, chains: _, profiles: _, fetched: _, welcomes: _,
            never_clear_text: _, is_unattended: _, size_limits: _,
        } = self;
        let mut changes = Changes::default();
        changes.field(&["user"], &old.user, user)?;
        changes.field(&["device"], &old.device, device)?;
        if !Arc::ptr_eq(&old.key, key) {
            changes.set(&["key"], key)?;
        }
        changes.map(&["trust"], &old.trust, trust)?;
        changes.field(&["own"], &old.own, own)?;
        // A message changes few of the values that openmls stores for a group.
        let mut before = old.groups.clone();
        for (id, group) in groups {
            if let Some(before) = before.get_mut(id) {
                let values = (before.secrets.values(), group.secrets.values());
                changes.map(&["groups", id, "secrets"], values.0, values.1)?;
                before.secrets = group.secrets.clone();
            }
        }
        changes.map(&["groups"], &before, groups)?;
        changes.map(&["renewals", "unopened"], &old.renewals.unopened, &renewals.unopened)?;
        changes.map(&["renewals", "lost"], &old.renewals.lost, &renewals.lost)?;
        changes.map(&["packages"], &old.packages, packages)?;
        changes.field(&["upload"], &old.upload, upload)?;
        changes.map(&["messages"], &old.messages, messages)?;
        changes.map(&["members"], &old.members, members)?;
        changes.map(&["audiences"], &old.audiences, audiences)?;
        changes.map(&["ended"], &old.ended, ended)?;
        log.changes_since(&old.log, &mut changes)?;
        changes.map(&["memberships"], &old.memberships, memberships)?;
        changes.map(&["roles", "groups"], &old.roles.groups, &roles.groups)?;
        changes.field(&["roles", "restored_at"], &old.roles.restored_at, &roles.restored_at)?;
        changes.map(&["leaving"], &old.leaving, leaving)?;
        watch.changes_since(&old.watch, &mut changes)?;
        changes.map(&["requests"], &old.requests, requests)?;
        changes.field(&["encrypted"], &old.encrypted, encrypted)?;
        changes.field(&["epoch"], &old.epoch, epoch)?;
        earlier.changes_since(&old.earlier, &mut changes)?;
        backup.changes_since(&old.backup, &mut changes)?;
        Ok(changes.list)
    }
}

impl Backup {
    fn changes_since(&self, old: &Self, changes: &mut Changes) -> Result {
        #[rustfmt::skip]
        let Self {
            records, told, uses, keys, is_asked, seen, rescued, trusted, ended, taken, contacts, unsaved,
            removed: _,
        } = self;
        changes.map(&["backup", "records"], &old.records, records)?;
        changes.field(&["backup", "told"], &old.told, told)?;
        changes.map(&["backup", "uses"], &old.uses, uses)?;
        changes.field(&["backup", "keys"], &old.keys, keys)?;
        changes.field(&["backup", "is_asked"], &old.is_asked, is_asked)?;
        changes.field(&["backup", "seen"], &old.seen, seen)?;
        changes.field(&["backup", "rescued"], &old.rescued, rescued)?;
        changes.field(&["backup", "trusted"], &old.trusted, trusted)?;
        changes.map(&["backup", "ended"], &old.ended, ended)?;
        changes.field(&["backup", "taken"], &old.taken, taken)?;
        changes.map(&["backup", "contacts"], &old.contacts, contacts)?;
        changes.map(&["backup", "unsaved"], &old.unsaved, unsaved)
    }
}

impl LogPosition {
    fn changes_since(&self, old: &Self, changes: &mut Changes) -> Result {
        let Self { epoch, n, read_at, skipped_at, lost_at, gap_after, searched } = self;
        changes.field(&["log", "epoch"], &old.epoch, epoch)?;
        changes.field(&["log", "n"], &old.n, n)?;
        changes.field(&["log", "read_at"], &old.read_at, read_at)?;
        changes.field(&["log", "skipped_at"], &old.skipped_at, skipped_at)?;
        changes.field(&["log", "lost_at"], &old.lost_at, lost_at)?;
        changes.field(&["log", "gap_after"], &old.gap_after, gap_after)?;
        changes.map(&["log", "searched"], &old.searched, searched)
    }
}

impl Watch {
    fn changes_since(&self, old: &Self, changes: &mut Changes) -> Result {
        let Self { known, unchecked, restarts, absence, warnings, started: _ } = self;
        changes.map(&["watch", "known"], &old.known, known)?;
        changes.map(&["watch", "unchecked"], &old.unchecked, unchecked)?;
        changes.map(&["watch", "restarts"], &old.restarts, restarts)?;
        changes.field(&["watch", "absence"], &old.absence, absence)?;
        changes.field(&["watch", "warnings"], &old.warnings, warnings)
    }
}

impl Earlier {
    fn changes_since(&self, old: &Self, changes: &mut Changes) -> Result {
        #[rustfmt::skip]
        let Self {
            asked_all, first_unreadable, missing, contents, files, erased, requests, answered, readable: _, privacy: _,
        } = self;
        changes.field(&["earlier", "asked_all"], &old.asked_all, asked_all)?;
        changes.field(&["earlier", "first_unreadable"], &old.first_unreadable, first_unreadable)?;
        changes.map(&["earlier", "missing"], &old.missing, missing)?;
        changes.map(&["earlier", "contents"], &old.contents, contents)?;
        changes.map(&["earlier", "files"], &old.files, files)?;
        changes.map(&["earlier", "erased"], &old.erased, erased)?;
        changes.map(&["earlier", "requests"], &old.requests, requests)?;
        changes.map(&["earlier", "answered"], &old.answered, answered)
    }
}
