//! Rules of the alerts: which troubles are worth a message, and when.

use std::collections::BTreeMap;
use std::time::Duration;

use actors::ids::Timestamp;
use serde::{Deserialize, Serialize};

use crate::admin::{MissingView, backup_schedule};

/// Time for which a trouble must last, or be over, before a message. Restarts take less.
const SETTLED_AFTER: Duration = Duration::from_secs(60);
/// Time after which a lasting trouble is told again.
const AGAIN_AFTER: Duration = Duration::from_secs(86_400);
/// Maximum number of told troubles.
const TROUBLES_MAX: usize = 16;
/// Maximum length of the stored text of a trouble, in characters.
const TEXT_MAX: usize = 120;

/// Troubles that the recipients know. All nodes share them.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(super) struct Ledger {
    /// Number of sent messages.
    pub(super) sent: u64,
    /// Text and time of the last message about each trouble, by its key.
    told: BTreeMap<String, (String, Timestamp)>,
    open_reports: usize,
}

/// Troubles that have begun (`true`) or ended without a message, by their keys, with the time of that.
#[derive(Debug, Default)]
pub(super) struct Changes(BTreeMap<String, (bool, Timestamp)>);

impl Ledger {
    /// Returns the paragraphs of the message that is due, and records them as told. If the message is
    /// not stored, the caller keeps the earlier ledger, and the next call returns them again.
    pub(super) fn due_paragraphs(
        &mut self,
        changes: &mut Changes,
        troubles: &[MissingView],
        open_reports: Option<usize>,
        now: Timestamp,
    ) -> Vec<String> {
        let present: BTreeMap<String, &MissingView> =
            troubles.iter().take(TROUBLES_MAX).map(|it| (key(it), it)).collect();
        changes.0.retain(|key, (has_begun, _)| {
            *has_begun == present.contains_key(key) && *has_begun != self.told.contains_key(key)
        });
        let mut is_settled = |key: &String| {
            let (_, at) = changes.0.entry(key.clone()).or_insert((present.contains_key(key), now));
            now.since(*at) >= SETTLED_AFTER
        };
        let mut news = Vec::new();
        self.told.retain(|key, (text, _)| {
            let has_ended = !present.contains_key(key) && is_settled(key);
            news.extend(has_ended.then(|| format!("Resolved: {text}")));
            !has_ended
        });
        for (key, MissingView { text, action, .. }) in &present {
            let is_due = match self.told.get(key) {
                Some((_, at)) => now.since(*at) >= AGAIN_AFTER,
                None => text.starts_with(backup_schedule::FAILED) || is_settled(key),
            };
            if is_due {
                let action =
                    if action.is_empty() { String::new() } else { format!("\nTo do: {action}") };
                news.push(format!("Problem: {text}{action}"));
                self.told.insert(key.clone(), (headline(text), now));
            }
        }
        if let Some(open) = open_reports
            && std::mem::replace(&mut self.open_reports, open) < open
        {
            news.push(format!(
                "A user has sent a report. Open reports: {open}\nTo do: `rookery reports`"
            ));
        }
        self.sent += u64::from(!news.is_empty());
        news
    }
}

/// Returns a text without its details.
fn headline(text: &str) -> String {
    text.split(": ").next().unwrap_or(text).chars().take(TEXT_MAX).collect()
}

/// Identifies a trouble, whatever its numbers and details are.
fn key(trouble: &MissingView) -> String {
    headline(&trouble.text).replace(|c: char| c.is_ascii_digit(), "")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::admin::Part;

    /// Returns the seconds and the first words of the messages about a trouble at these times.
    fn messages(text: &str, is_present: impl Fn(u64) -> bool, until: u64) -> Vec<(u64, String)> {
        let (mut ledger, mut changes, mut all) =
            (Ledger::default(), Changes::default(), Vec::new());
        for second in (0..until).step_by(10) {
            let trouble =
                MissingView::new(Part::Settings, &[], format!("{text}: {second}"), String::new());
            let troubles = is_present(second).then_some(trouble);
            let news = ledger.due_paragraphs(
                &mut changes,
                troubles.as_slice(),
                None,
                Timestamp(second * 1_000),
            );
            all.extend(news.iter().map(|text| (second, headline(text))));
        }
        all
    }

    #[test]
    fn a_lasting_trouble_is_told_once_a_day_and_at_its_end() {
        let told = messages("node down", |second| second < 90_000 && second != 500, 99_000);
        let expected = [(60, "Problem"), (86_460, "Problem"), (90_060, "Resolved")];
        assert_eq!(told, expected.map(|(at, word)| (at, word.to_owned())));
    }

    #[test]
    fn a_restart_is_not_told_but_a_failed_backup_is_at_once() {
        assert_eq!(messages("node down", |second| second % 100 < 50, 1_000), []);
        assert_eq!(messages(backup_schedule::FAILED, |_| true, 1_000), [(0, "Problem".to_owned())]);
    }

    #[test]
    fn a_refused_message_is_due_again_at_once_and_has_no_resolution() {
        let (ledger, mut changes) = (Ledger::default(), Changes::default());
        let full = [MissingView::new(Part::Settings, &[], "disk full".to_owned(), String::new())];
        let mut due = |troubles: &[MissingView], second: u64| {
            ledger
                .clone()
                .due_paragraphs(&mut changes, troubles, None, Timestamp(second * 1_000))
                .len()
        };
        assert_eq!([0, 60, 70].map(|second| due(&full, second)), [0, 1, 1]);
        assert_eq!([80, 200].map(|second| due(&[], second)), [0, 0]);
    }

    #[test]
    fn only_further_reports_are_told() {
        let mut ledger = Ledger::default();
        let told = [Some(0), Some(2), None, Some(2), Some(1), Some(2)].map(|open| {
            ledger.due_paragraphs(&mut Changes::default(), &[], open, Timestamp(0)).len()
        });
        assert_eq!(told, [0, 1, 0, 0, 0, 1]);
    }
}
