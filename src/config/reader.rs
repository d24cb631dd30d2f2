//! Reader: deserializes a configuration and collects all errors instead of stopping at the first.
//!
//! After an error, the wrong value is replaced by a placeholder in a copy of the document, and
//! reading starts again.

use serde::Deserialize;
use toml::Spanned;
use toml::de::{DeTable, DeValue, Deserializer, Error};

use super::Config;
use super::problem::{Finding, Findings, KeySpan, split_index};

/// Maximum number of reported read errors.
const MISFITS_MAX: usize = 64;

/// Placeholders for required values that are missing or unreadable. Their addresses are reserved
/// for documentation, so they conflict with no real address. Errors about placeholders are not
/// reported.
const STAND_INS: &str = r#"
cluster = { name = "", cookie = "" }
auth = { token_secret = "" }
node = [{ name = "", listen = "192.0.2.1:1", cluster_listen = "192.0.2.1:2", data = "" }]
"#;

/// Result of reading a TOML document.
pub(super) struct ReadOutcome {
    /// Configuration with placeholders for unreadable values; `None` if placeholders did not help.
    pub(super) config: Option<Config>,
    /// Read errors.
    pub(super) misfits: Vec<ReadError>,
}

/// A read error: a value of the wrong type, or an unknown or missing key.
pub(super) struct ReadError {
    /// Error of the TOML library.
    pub(super) error: Error,
    /// Location of the value.
    pub(super) found_at: KeySpan,
    /// Key that got the placeholder: the wrong key, the list that contains it, or the missing key.
    mended: String,
}

impl ReadOutcome {
    /// Reads a document.
    pub(super) fn of(document: &Spanned<DeTable<'_>>) -> Self {
        let mut mended = document.clone();
        let mut misfits: Vec<ReadError> = Vec::new();
        loop {
            let error = match Config::deserialize(Deserializer::from(mended.clone())) {
                Ok(config) => return Self { config: Some(config), misfits },
                Err(error) => error,
            };
            let found_at = KeySpan::of(document, error.span());
            let key = to_mend(&found_at.key, error.message());
            let again = misfits.iter().any(|misfit| misfit.mended == key);
            let goes_on = !again && misfits.len() < MISFITS_MAX;
            if goes_on {
                misfits.push(ReadError { error, found_at, mended: key.clone() });
            }
            let stand_ins = DeTable::parse(STAND_INS).ok().map(Spanned::into_inner);
            if !goes_on || mend(mended.get_mut(), stand_ins, &key).is_none() {
                return Self { config: None, misfits };
            }
        }
    }

    /// Removes errors about placeholders, about values derived from them, and about comparisons
    /// with them.
    pub(super) fn without_stand_ins(&self, findings: &mut Findings) {
        let of_it = |finding: &Finding, mended: &str| {
            let rest = finding.key.strip_prefix(mended);
            let within = rest.is_some_and(|rest| rest.is_empty() || rest.starts_with(['.', '[']));
            within || follows(mended, &finding.key) || finding.what.contains(mended)
        };
        let stand_in =
            |finding: &Finding| self.misfits.iter().any(|misfit| of_it(finding, &misfit.mended));
        findings.wrong.retain(|finding| !stand_in(finding));
    }
}

/// Whether the default of `key` is derived from the key `from` of the same node.
fn follows(from: &str, key: &str) -> bool {
    const FILLED: [(&str, &str); 8] = [
        ("listen", "admin_listen"),
        ("listen", "url"),
        ("listen", "media_listen"),
        ("listen", "media_url"),
        ("listen", "media_dial"),
        ("cluster_listen", "cluster_dial"),
        ("media_listen", "media_url"),
        ("media_listen", "media_dial"),
    ];
    match (from.rsplit_once('.'), key.rsplit_once('.')) {
        (Some((node, from)), Some((same, key))) => node == same && FILLED.contains(&(from, key)),
        _ => false,
    }
}

/// Returns the key that needs a placeholder. The error for a missing key names only its section. A
/// list is one value.
fn to_mend(key: &str, message: &str) -> String {
    let missing = message.strip_prefix("missing field `").and_then(|rest| rest.split('`').next());
    let key = match missing {
        Some(name) if key == KeySpan::TOP => name.to_owned(),
        Some(name) => format!("{key}.{name}"),
        None => key.to_owned(),
    };
    match key.find('[') {
        Some(at) if !key.starts_with("node[") => key[..at].to_owned(),
        _ => key,
    }
}

/// Sets a key to its placeholder, or removes the key if it needs none. Returns `None` if the key
/// cannot be reached.
fn mend<'a>(table: &mut DeTable<'a>, mut stand_ins: Option<DeTable<'a>>, key: &str) -> Option<()> {
    let (first, rest) =
        key.split_once('.').map_or((key, None), |(first, rest)| (first, Some(rest)));
    let (name, index) = split_index(first);
    let stand_in = stand_ins.as_mut().and_then(|table| table.remove(name));
    let mut stand_in = stand_in.map(Spanned::into_inner);
    if rest.is_none() && index.is_none() {
        let Some(value) = stand_in else { return table.remove(name).map(drop) };
        let name = Spanned::new(0..0, name.to_owned().into());
        table.insert(name, Spanned::new(0..0, value));
        return Some(());
    }
    let mut value = table.get_mut(name)?.get_mut();
    if let Some(i) = index {
        let DeValue::Array(all) = value else { return None };
        value = all.get_mut(i)?.get_mut();
        stand_in = stand_in.and_then(only);
    }
    match (rest, value) {
        (None, value) => *value = stand_in?,
        (Some(rest), DeValue::Table(inner)) => {
            let stand_ins = stand_in.and_then(|value| match value {
                DeValue::Table(table) => Some(table),
                _ => None,
            });
            mend(inner, stand_ins, rest)?;
        }
        (Some(_), _) => return None,
    }
    Some(())
}

/// Returns the first element of a list.
fn only(list: DeValue<'_>) -> Option<DeValue<'_>> {
    let DeValue::Array(all) = list else { return None };
    all.first().map(|one| one.get_ref().clone())
}
