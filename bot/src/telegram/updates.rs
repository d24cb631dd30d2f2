//! Updates: long polling. An update stays on disk until a request has a higher `offset`.

use std::time::Duration;

use serde_json::{Value, json};
use tokio::sync::watch;
use tokio::time::Instant;

use super::objects::Objects;
use super::parameters::Parameters;
use crate::bot::Bot;
use crate::refusal::Refusal;
use crate::store::settings::Choice;
use crate::store::{Stored, Tables};
use crate::{loose, system};

pub(super) const METHOD: &str = "getUpdates";
/// Rows for the table in the manual.
#[cfg(test)]
pub(super) const KINDS: &[(&[&str], &str)] = &[
    (
        &[METHOD],
        "`offset`, `limit`, `timeout`, and `allowed_updates` for this request. Gives the following updates",
    ),
    (
        &["message", "edited_message"],
        "Texts, files, locations and polls, and the lines `new_chat_members` and `left_chat_member`",
    ),
    (&["callback_query"], "Only for a button that the message offers"),
    (&["poll_answer", "poll"], "Votes in the polls of the bot, and their closing by an admin"),
    (
        &["my_chat_member", MEMBERS],
        "Changes of the bot's membership, and of that of others. The second must be in `allowed_updates`",
    ),
];
/// Type of the updates that a program gets only if it asks for them.
const MEMBERS: &str = "chat_member";
/// Maximum number of updates in an answer.
const LIMIT_MAX: usize = 100;
/// Maximum wait for an update, in seconds.
const TIMEOUT_MAX_S: f64 = 300.0;
/// Shortest time between two empty answers, so that a loop without a timeout does not spin.
const PACE: Duration = Duration::from_secs(1);
/// Age at which an update expires: 24 hours.
const LIFE_MS: u64 = 86_400_000;

#[derive(Clone, Copy, Default)]
pub(super) struct LastPoll {
    at: Option<Instant>,
    /// Some libraries name their types only in the first request.
    wants_members: bool,
}

/// Answers `getUpdates`. `None` if a newer request has replaced this one.
pub(super) async fn poll(
    bot: &Bot,
    polls: &watch::Sender<LastPoll>,
    given: &Parameters,
) -> Result<Option<Value>, Refusal> {
    let limit =
        given.number("limit").filter(|limit| *limit > 0).unwrap_or(LIMIT_MAX).min(LIMIT_MAX);
    let timeout = given.decimal("timeout").unwrap_or(0.0).clamp(0.0, TIMEOUT_MAX_S);
    bot.store.with(|tables| confirm(tables, given.number("offset").unwrap_or(0)))?;
    let (last, now, types) = (*polls.borrow(), Instant::now(), given.value("allowed_updates"));
    let has = |name: &str| loose::list(&types).iter().any(|it| it == name);
    let wants_members = if types.is_array() { has(MEMBERS) } else { last.wants_members };
    let allowed = |name: &str| match name {
        MEMBERS => wants_members,
        _ => loose::list(&types).is_empty() || has(name),
    };
    polls.send_replace(LastPoll { at: Some(now), wants_members });
    let (mut newer, mut changes) = (polls.subscribe(), bot.changes.subscribe());
    let deadline =
        (now + Duration::from_secs_f64(timeout)).max(last.at.map_or(now, |at| at + PACE));
    let mut from = 0;
    loop {
        let objects = |tables: &Tables| {
            next(Objects { account: &bot.account, tables }, &mut from, limit, &allowed)
        };
        let updates = bot.store.with(objects)?;
        if !updates.is_empty() {
            return Ok(Some(updates.into()));
        }
        tokio::select! {
            _ = changes.changed() => {}
            _ = newer.changed() => return Ok(None),
            () = tokio::time::sleep_until(deadline) => return Ok(Some(json!([]))),
        }
    }
}

pub(super) fn webhook_info(bot: &Bot) -> Result<Value, Refusal> {
    let count = bot.store.with(Tables::update_count)?;
    Ok(json!({"url": "", "has_custom_certificate": false, "pending_update_count": count}))
}

/// Answers `setWebhook`. Without an address, it deletes the webhook.
pub(super) fn set_webhook(bot: &Bot, given: &Parameters) -> Result<Value, Refusal> {
    match given.get("url") {
        Some(_) => {
            Err(Refusal::invalid("rookery-bot has no webhooks: let the program use getUpdates"))
        }
        None => delete_webhook(bot, given),
    }
}

/// Answers `deleteWebhook`. There never is one, but libraries drop old updates by this call.
pub(super) fn delete_webhook(bot: &Bot, given: &Parameters) -> Result<Value, Refusal> {
    if given.flag("drop_pending_updates") {
        bot.store.with(|tables| tables.confirm_before(u64::MAX))?;
    }
    Ok(true.into())
}

/// Removes the updates before an offset. A negative one counts from the end.
fn confirm(tables: &Tables, offset: i64) -> Stored<()> {
    let first = match u64::try_from(offset) {
        // The program has this offset from Telegram, or from a lost folder.
        Ok(offset) if offset > tables.newest_id()? + 1 => None,
        Ok(offset) => Some(offset),
        Err(_) => {
            let skipped = usize::try_from(offset.unsigned_abs() - 1).unwrap_or(usize::MAX);
            tables.update_ids()?.into_iter().nth_back(skipped)
        }
    };
    first.map_or(Ok(()), |first| tables.confirm_before(first))
}

/// Returns the next updates of the allowed types, and moves `from` behind them.
fn next(
    objects: Objects<'_>,
    from: &mut u64,
    limit: usize,
    allowed: &dyn Fn(&str) -> bool,
) -> Stored<Vec<Value>> {
    let (tables, mut updates) = (objects.tables, Vec::new());
    let expires = tables.is_on(Choice::UpdateExpiry)?;
    while updates.len() < limit
        && let Some(record) = tables.next_update(*from)?
    {
        *from = record.id + 1;
        if expires && system::now_ms().saturating_sub(record.at) > LIFE_MS {
            tables.confirm(record.id)?;
        } else if let Some((name, content)) = objects.update(&record)?.filter(|it| allowed(it.0)) {
            updates.push(json!({"update_id": record.id, name: content}));
        }
    }
    Ok(updates)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::store::records::{Action, Record, State};
    use crate::store::tests::{account, check};
    use crate::text::Text;

    #[test]
    fn old_updates_expire_only_for_a_new_bot_or_by_choice() {
        for (key, choice, count) in [
            (Some("k"), None, 1),
            (Some("k"), Some(false), 2),
            (None, None, 2),
            (None, Some(true), 1),
        ] {
            check(|tables| {
                let account = account(tables, key)?;
                tables.choose(Choice::UpdateExpiry, choice)?;
                for age in [LIFE_MS + 60_000, LIFE_MS - 60_000] {
                    let (action, text) = (Action::Post { reply_to: None }, Text::plain("/open"));
                    let record = Record::new("u:ann", "ann", State::Received, action, text.into());
                    tables.add(Record { at: record.at - age, ..record })?;
                }
                let updates = next(Objects { account: &account, tables }, &mut 0, 9, &|_| true)?;
                assert_eq!((updates.len(), tables.update_ids()?.len()), (count, count));
                Ok(())
            });
        }
    }
}
