//! Disappearing messages: follows the timers of the conversations, and keeps them in a file.

use std::io::ErrorKind;
use std::path::PathBuf;

use anyhow::Context;
use rookery_client::{Event, Timers};

use super::Chat;

/// Timers of this user, with their file. The nodes send each setting only once to a device.
#[derive(Default)]
pub(super) struct StoredTimers {
    timers: Timers,
    path: PathBuf,
}

impl StoredTimers {
    pub(super) fn open(path: PathBuf) -> anyhow::Result<Self> {
        let timers = match std::fs::read(&path) {
            Ok(bytes) => serde_json::from_slice(&bytes).map_err(anyhow::Error::from),
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(Timers::default()),
            Err(error) => Err(error.into()),
        };
        let timers =
            timers.with_context(|| format!("cannot read {}: delete it", path.display()))?;
        Ok(Self { timers, path })
    }

    /// Returns the seconds after which a new message of a conversation disappears.
    pub(super) fn ttl_s(&self, conv: &str) -> Option<u32> {
        self.timers.ttl_s(conv)
    }

    /// Applies an event. Returns the conversation whose time has changed, with a text about it.
    fn apply(&mut self, event: &Event, me: &str) -> Option<(String, String)> {
        let before = self.timers.clone();
        let conv = self.timers.apply(event, me)?;
        let ttl_s = self.ttl_s(&conv);
        let text = match (self.store(), ttl_s) {
            (Err(error), _) => format!("cannot store {}: {error}", self.path.display()),
            _ if ttl_s == before.ttl_s(&conv) => return None,
            (_, Some(seconds)) => format!("new messages disappear after {seconds} seconds"),
            (_, None) => "disappearing messages are off".to_owned(),
        };
        Some((conv, text))
    }

    /// Replaces the file in one step, so that the end of the program cannot damage it.
    fn store(&self) -> anyhow::Result<()> {
        self.path.parent().map(std::fs::create_dir_all).transpose()?;
        let partial = self.path.with_extension("partial");
        std::fs::write(&partial, serde_json::to_vec(&self.timers)?)?;
        Ok(std::fs::rename(partial, &self.path)?)
    }
}

/// Returns whether an event has a setting instead of a text.
pub(super) fn is_setting(event: &Event) -> bool {
    match event {
        Event::Message { message, .. } => Timers::is_setting(&message.kind),
        Event::Sent { sent, .. } => sent.kind.as_deref().is_some_and(Timers::is_setting),
        _ => false,
    }
}

impl Chat {
    /// Handles an event with a setting. Returns the line to print in pipe mode.
    pub(super) fn follow_timer(&mut self, event: &Event) -> Option<String> {
        let (conv, text) = self.timers.apply(event, &self.arguments.user)?;
        let line = self.of(&conv).note(text);
        self.line(&conv, line)
    }
}

#[cfg(test)]
mod tests {
    use rookery_client::said::Message;

    use super::*;

    fn message(from: &str, at: u64, kind: &str, body: &str) -> Event {
        let message = Message {
            mid: at.to_string(),
            conv: format!("u:{from}"),
            from: from.into(),
            device: "web".into(),
            seq: at,
            at,
            kind: kind.into(),
            body: body.into(),
            reply_to: None,
            client: None,
            ttl_s: None,
            erased: false,
        };
        Event::Message { n: at, message }
    }

    #[test]
    fn the_last_timer_holds_also_after_a_restart() {
        let folder = tempfile::tempdir().unwrap();
        let open = || StoredTimers::open(folder.path().join("host/ann.timers")).unwrap();
        let copy = r#"{"conv":"u:bob","timer":{"ttl_s":7,"at":8,"by":"ann","seq":1}}"#;
        for (event, ttl_s) in [
            (message("eve", 8, ".state", copy), None),
            (message("ann", 8, ".state", copy), Some(7)),
            (message("bob", 2, ".timer", r#"{"ttl_s":60}"#), Some(60)),
            (message("bob", 3, "text", "without a time"), Some(60)),
            (message("bob", 4, ".timer", r#"{"ttl_s":1}"#), Some(60)),
            (message("bob", 5, ".timer", r#"{"ttl_s":0,"at":1,"by":"bob","seq":1}"#), Some(60)),
            (message("bob", 6, ".timer", r#"{"ttl_s":9,"at":999,"by":"bob","seq":1}"#), Some(9)),
            (message("bob", 7, ".timer", r#"{"ttl_s":0}"#), None),
            (message("ann", 9, ".state", copy), None),
        ] {
            open().apply(&event, "ann");
            assert_eq!(open().ttl_s("u:bob"), ttl_s, "{event:?}");
        }
    }
}
