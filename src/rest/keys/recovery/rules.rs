//! Rules of recovery: checks of signed records and heads, and the allowance for older files.

use std::time::Duration;

use actors::files::FileId;
use actors::ids::{DeviceId, Timestamp, UserId, millis};
use actors::message::keys::hash;
use actors::message::recovery::{Present, is_spare};

use crate::rest::keys::chain_check::{Keys, Refused};

/// Maximum size of a spare key's record, in bytes.
const RECORD_BYTES_MAX: usize = 1_024;
/// Maximum size of a head, in bytes.
const HEAD_BYTES_MAX: usize = 4_096;
/// Time in which the allowance grows by the maximum size of a backup.
const REFILL: Duration = Duration::from_hours(5 * 24);
/// Largest allowance, in multiples of the maximum size of a backup.
const BURST: u32 = 4;

/// Checks the record of a spare key. The error continues the sentence "The record …".
pub(super) fn check_record(
    user: &UserId,
    chain: &[Box<str>],
    name: &DeviceId,
    text: &str,
) -> Result<(), &'static str> {
    if text.len() > RECORD_BYTES_MAX {
        return Err("must have at most 1024 bytes");
    }
    let start = format!("rookery spare 1\nuser {user}\nname {name}\nkind ");
    if !text.starts_with(&start) || value(text, "open x25519:").is_none() {
        return Err("must have the lines `rookery spare 1`, `user`, `name`, `kind` and `open`");
    }
    match Keys::of(chain).signer(text) {
        Some(signer) if signer == name.as_str() && is_spare(signer) => Ok(()),
        _ => Err("must end with a valid signature of this spare key, which must be active"),
    }
}

/// Checks the next head of a backup. Returns its list, and the hash of the chain's newest entry.
pub(super) fn check_head<'a>(
    user: &UserId,
    present: &Present,
    text: &'a str,
) -> Result<(FileId, &'a str), Refused> {
    use Refused::{Invalid, Moved};
    if text.len() > HEAD_BYTES_MAX {
        return Err(Invalid("must have at most 4096 bytes"));
    }
    let number = text.strip_prefix(&format!("rookery backup 1\nuser {user}\nn "));
    let number = number.ok_or(Invalid("must begin with `rookery backup 1`, your name and `n`"))?;
    let chain = value(text, "chain ").ok_or(Invalid("must have one line `chain`"))?;
    let list = value(text, "list ").and_then(|id| id.parse().ok());
    let list = list.ok_or(Invalid("must have one line `list` with the id of a file"))?;
    let is_next = number.starts_with(&format!("{}\n", present.backup.n + 1));
    if !is_next || present.chain.last().is_none_or(|newest| hash(newest) != chain) {
        return Err(Moved);
    }
    if Keys::of(&present.chain).signer(text).is_none_or(is_spare) {
        return Err(Invalid("must end with a valid signature of an active device"));
    }
    Ok((list, chain))
}

/// Charges for newly listed files that need later expiry dates. Otherwise a user could keep any
/// amount by listing it in turns. Returns the new `Backup::refilled_at`, or the time to wait.
pub(super) fn charge(
    refilled_at: Timestamp,
    bytes: u64,
    bytes_max: u64,
    now: Timestamp,
) -> Result<Timestamp, Duration> {
    let cost = u128::from(millis(REFILL)) * u128::from(bytes) / u128::from(bytes_max.max(1));
    let most = REFILL * BURST;
    // A much later time comes from a clock that was wrong.
    let debt = Some(refilled_at.since(now)).filter(|debt| *debt <= most + REFILL);
    let debt = debt.unwrap_or_default() + u64::try_from(cost).map_or(most, Duration::from_millis);
    if debt > most && bytes > 0 { Err(debt.saturating_sub(most)) } else { Ok(now.after(debt)) }
}

/// Returns the rest of the only line that begins with `key`.
fn value<'a>(text: &'a str, key: &str) -> Option<&'a str> {
    let mut values = text.split('\n').filter_map(|line| line.strip_prefix(key));
    values.next().filter(|_| values.next().is_none())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn older_files_of_four_backups_can_be_listed_at_once_and_further_ones_later() {
        let now = Timestamp(1_800_000_000_000);
        let used = (0..BURST).try_fold(Timestamp(0), |at, _| charge(at, 100, 100, now)).unwrap();
        assert_eq!(charge(used, 50, 100, now), Err(REFILL / 2));
        assert_eq!(charge(used, 0, 100, now), Ok(used), "new uploads cost nothing");
        assert!(charge(used, 50, 100, now.after(REFILL / 2)).is_ok());
        assert!(charge(now.after(REFILL * 80), 100, 100, now).is_ok(), "the clock was wrong");
    }
}
