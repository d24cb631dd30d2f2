//! Updates: long polling. An update stays on disk until a request has a higher `offset`.

use std::time::Duration;

use serde_json::{Value, json};
use tokio::sync::watch;

use super::objects::Objects;
use super::parameters::Parameters;
use crate::bot::Bot;
use crate::refusal::Refusal;
use crate::store::{Stored, Tables};

/// Maximum number of updates in an answer.
const LIMIT_MAX: usize = 100;
/// Maximum wait for an update, in seconds.
const TIMEOUT_MAX_S: f64 = 300.0;

/// Answers `getUpdates`. `None` if a newer request has replaced this one.
pub(super) async fn poll(
    bot: &Bot,
    polls: &watch::Sender<()>,
    given: &Parameters,
) -> Result<Option<Value>, Refusal> {
    let limit = given.json("limit")?.filter(|limit| *limit > 0).unwrap_or(LIMIT_MAX).min(LIMIT_MAX);
    let timeout = given.json("timeout")?.unwrap_or(0.0_f64).clamp(0.0, TIMEOUT_MAX_S);
    let (offset, allowed) = (given.json("offset")?, given.json::<Vec<String>>("allowed_updates")?);
    bot.store.with(|tables| confirm(tables, offset.unwrap_or(0)))?;
    polls.send_replace(());
    let (mut newer, mut changes) = (polls.subscribe(), bot.changes.subscribe());
    let deadline = tokio::time::Instant::now() + Duration::from_secs_f64(timeout);
    let (allowed, mut from) = (allowed.unwrap_or_default(), 0);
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
    allowed: &[String],
) -> Stored<Vec<Value>> {
    let mut updates = Vec::new();
    while updates.len() < limit
        && let Some(record) = objects.tables.next_update(*from)?
    {
        *from = record.id + 1;
        let is_allowed =
            |(name, _): &(&str, Value)| allowed.is_empty() || allowed.iter().any(|it| it == name);
        let update = objects.update(&record)?.filter(is_allowed);
        updates
            .extend(update.map(|(name, content)| json!({"update_id": record.id, name: content})));
    }
    Ok(updates)
}
