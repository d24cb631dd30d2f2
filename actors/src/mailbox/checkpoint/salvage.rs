//! Salvage: makes a mailbox usable without some of its values, once an operator accepts the loss.
//!
//! | lost value | result |
//! |---|---|
//! | run of the log | Placeholders keep the numbers of its entries |
//! | sealed run of the ledger or of `cid`s | Its rows and all older ones are forgotten |
//! | any other | An empty mailbox keeps the name. An account is locked, and a group is erased |

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use super::rows::List;
use super::{Changes, CheckpointIndex, Loader, head_of, log_key, run_key, save};
use crate::codec;
use crate::ids::{Conversation, DeviceId, Epoch, Kind, MessageId, Number, Seq, Timestamp, UserId};
use crate::mailbox::rules::{Mailbox, Now};
use crate::message::access::Revocation;
use crate::message::{Content, Entry, EntryKind, Extra};

/// Stored values of one mailbox, by key. A lost value is empty.
pub(crate) type Values = BTreeMap<Vec<u8>, Vec<u8>>;

/// Returns the changes after which the mailbox can be read. `was_erased` comes from the directory.
pub(crate) fn salvage(owner: &UserId, values: &Values, was_erased: bool, now: Now) -> Changes {
    if let Some(changes) = without_lost_runs(owner, values, now) {
        return changes;
    }
    let mut mailbox = Mailbox::new(owner.clone(), Epoch::new(now.wall, 0));
    if owner.is_user() {
        mailbox.features.access.revoke(Revocation::Lock, now.wall);
    }
    mailbox.erased = was_erased || owner.group().is_some();
    let puts = save(&mut mailbox, &mut CheckpointIndex::default(), now.level).puts;
    Changes { puts, deletes: values.keys().cloned().collect() }
}

fn without_lost_runs(owner: &UserId, values: &Values, now: Now) -> Option<Changes> {
    let is_lost = |key: &[u8]| values.get(key).is_none_or(Vec::is_empty);
    let whole = |key: &Vec<u8>| values.get(key).filter(|value| !value.is_empty()).cloned();
    let chunks: Option<Vec<_>> =
        values.keys().filter(|key| head_of(key).is_some()).map(whole).collect();
    let mut loader = Loader::new(owner.clone(), &chunks?).ok()?.partial();
    let [ledger, cids] = [List::Ledger, List::Cids].map(|list| {
        let mut sealed = loader.stored_runs(list).sealed.iter();
        let end = sealed.rfind(|(first, _)| is_lost(&run_key(owner, list, *first)))?.1 + 1;
        loader.leave_on_disk(list);
        Some(end)
    });
    let mut filled = Values::new();
    // The oldest heads do not store the length of an open run.
    for run in loader.stored_runs(List::Log).open.iter().filter(|run| run.rows > 0) {
        let key = run_key(owner, List::Log, run.first);
        if is_lost(&key) {
            filled.insert(key, placeholders(owner, run.first..run.end(), now.wall));
        }
    }
    let value = |key: &Vec<u8>| whole(key).or_else(|| filled.get(key).cloned());
    let runs: Option<Vec<_>> = loader.keys().iter().map(value).collect();
    let (mut mailbox, mut stored) = loader.finish(&runs?).ok()?;
    ledger.into_iter().for_each(|end| mailbox.ledger.rows.forget_before(end));
    cids.into_iter().for_each(|end| mailbox.cids.rows.forget_before(end));
    for run in mailbox.log.sealed.iter().filter(|run| is_lost(&log_key(owner, **run))) {
        filled.insert(
            log_key(owner, *run),
            placeholders(owner, run.first.0..run.last.0 + 1, now.wall),
        );
    }
    let Changes { puts, deletes } = save(&mut mailbox, &mut stored, now.level);
    filled.retain(|key, _| !deletes.contains(key));
    filled.extend(puts);
    Some(Changes { puts: filled.into_iter().collect(), deletes })
}

/// Encodes entries without content, which all released clients can acknowledge.
fn placeholders(owner: &UserId, numbers: Range<u64>, at: Timestamp) -> Vec<u8> {
    let placeholder = |n: u64| {
        let Some(group) = owner.group() else {
            let conv = Conversation::User(owner.clone());
            return EntryKind::Expired { conv, mid: MessageId(0), seq: Seq(0) };
        };
        // Members of a large group wait for a message with this `seq`.
        let from = UserId::parse("unknown").expect("a valid name");
        let device = DeviceId::parse("unknown").expect("a valid name");
        let kind = Kind::parse("text").expect("a valid kind");
        let content =
            Arc::new(Content { kind, body: "".into(), reply_to: None, extra: Extra::None });
        let (mid, seq) = (MessageId(n.into()), Seq(n));
        let mut message = EntryKind::GroupMessage { group, mid, from, device, seq, at, content };
        message.erase();
        message
    };
    let entries = numbers.map(|n| Entry { n: Number(n), at, what: placeholder(n) });
    codec::collect(|bytes| entries.for_each(|entry| codec::append(bytes, &entry)))
}
