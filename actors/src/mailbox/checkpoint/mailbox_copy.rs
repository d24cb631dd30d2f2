//! Mailbox copy: all stored values of one mailbox, as another replica has written them.

use std::collections::BTreeMap;

use super::{Changes, Loader, PREFIX, head_keys, head_of, log_key};
use crate::ids::UserId;

/// Keys and values of one mailbox.
#[derive(Debug, Default)]
pub(crate) struct MailboxCopy(BTreeMap<Vec<u8>, Vec<u8>>);

/// Returns the start of all keys of a mailbox. No key equals it.
pub(crate) fn key_prefix(owner: &UserId) -> Vec<u8> {
    [&[PREFIX], owner.as_str().as_bytes(), &[0]].concat()
}

impl MailboxCopy {
    pub(crate) fn add(&mut self, pairs: impl IntoIterator<Item = (Vec<u8>, Vec<u8>)>) {
        self.0.extend(pairs);
    }

    pub(crate) fn last_key(&self) -> Option<&[u8]> {
        self.0.last_key_value().map(|(key, _)| key.as_slice())
    }

    /// Returns the changes that replace the values with the keys `old`, and the number of chunks of
    /// the new head. Returns `None` unless the copy is one complete mailbox of this owner.
    pub(crate) fn replace(self, owner: &UserId, mut old: Vec<Vec<u8>>) -> Option<(Changes, u16)> {
        let prefix = key_prefix(owner);
        let chunks = u16::try_from(self.0.keys().filter_map(|key| head_of(key)).count()).ok()?;
        let read = |keys: Vec<Vec<u8>>| -> Option<Vec<Vec<u8>>> {
            keys.iter().map(|key| self.0.get(key).cloned()).collect()
        };
        let loader = Loader::new(owner.clone(), &read(head_keys(owner, chunks))?).ok()?;
        let values = read(loader.keys())?;
        let (mailbox, _) = loader.finish(&values).ok()?;
        let has_log =
            mailbox.log.sealed.iter().all(|run| self.0.contains_key(&log_key(owner, *run)));
        if !has_log || !self.0.keys().all(|key| key.starts_with(&prefix)) {
            return None;
        }
        old.retain(|key| !self.0.contains_key(key));
        Some((Changes { puts: self.0.into_iter().collect(), deletes: old }, chunks))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::mailbox::checkpoint::{owner_of, seeds};

    #[test]
    fn only_a_complete_mailbox_replaces_the_old_keys() {
        let bob = UserId::parse("bob").unwrap();
        let mut pairs = BTreeMap::from_iter(seeds());
        pairs.retain(|key, _| owner_of(key) == Some(bob.clone()));
        let (kept, gone) =
            (pairs.keys().next().unwrap().clone(), [key_prefix(&bob), vec![1]].concat());
        let replace = |pairs| MailboxCopy(pairs).replace(&bob, vec![kept.clone(), gone.clone()]);

        let (changes, chunks) = replace(pairs.clone()).unwrap();
        assert_eq!(
            (changes.puts.len(), changes.deletes, chunks),
            (pairs.len(), vec![gone.clone()], 1)
        );
        for missing in pairs.keys() {
            let mut rest = pairs.clone();
            rest.remove(missing);
            assert_eq!(replace(rest), None, "{}", missing.escape_ascii());
        }
        pairs.insert(b"mcarol\0l".to_vec(), vec![1]);
        assert_eq!(replace(pairs), None, "a key of another mailbox");
    }
}
