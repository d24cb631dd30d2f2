//! Audit log reader: pages of events from the end of the file, for operators.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt as _;
use std::path::Path;

use serde::Serialize;
use serde_json::Value;
use utoipa::ToSchema;

/// Size of the part of the file that one page examines, in bytes: about 7,000 events.
const WINDOW_BYTES: u64 = 1 << 20;

/// Selection of events.
#[derive(Debug, Clone, Default)]
pub struct Filter {
    /// Required value of the field `user`.
    pub user: Option<String>,
    /// Required value of the field `by`.
    pub by: Option<String>,
    /// Position in the file before which the events are. `None` for its end.
    pub before: Option<u64>,
    /// Maximum number of events, at least 1.
    pub limit: usize,
}

/// Page of events. It can be short or empty although older events match.
#[derive(Debug, Default, Serialize, ToSchema)]
pub struct EventPage {
    /// Whether the node writes an audit log.
    enabled: bool,
    /// Events, newest first.
    events: Vec<Value>,
    /// Value of `before` for the next page. Omitted on the last page.
    #[serde(skip_serializing_if = "Option::is_none")]
    next: Option<u64>,
}

impl Filter {
    fn accepts(&self, event: &Value) -> bool {
        let has = |field: &str, wanted: Option<&str>| wanted.is_none_or(|it| event[field] == it);
        event.is_object() && has("user", self.user.as_deref()) && has("by", self.by.as_deref())
    }
}

/// Reads one page. Skips lines that a full disk has cut off.
pub(super) fn read_page(path: &Path, filter: &Filter) -> io::Result<EventPage> {
    // An open of a named pipe would wait, and a read would take the lines of its real reader.
    if !path.metadata()?.is_file() {
        return Err(io::Error::other("not a regular file"));
    }
    let file = File::open(path)?;
    let end = file.metadata()?.len().min(filter.before.unwrap_or(u64::MAX));
    let start = end.saturating_sub(WINDOW_BYTES);
    let mut window = vec![0; (end - start) as usize];
    file.read_exact_at(&mut window, start)?;
    let (mut events, mut position) = (Vec::new(), end);
    for line in window.split_inclusive(|byte| *byte == b'\n').rev() {
        let line_start = position - line.len() as u64;
        // The first line may begin before the window. The next page has all of it.
        let is_partial = line_start == start && start > 0 && position < end;
        if is_partial || events.len() >= filter.limit {
            break;
        }
        position = line_start;
        events.extend(serde_json::from_slice::<Value>(line).ok().filter(|it| filter.accepts(it)));
    }
    Ok(EventPage { enabled: true, events, next: (position > 0).then_some(position) })
}

/// Reads up to `WINDOW_BYTES` of the rotated file and the present one. Leaves out a named pipe.
pub(super) fn read_bytes(path: &Path, mut from: u64) -> io::Result<Vec<u8>> {
    let rotated = path.with_added_extension("1");
    for path in [&rotated, path].into_iter().filter(|path| path.is_file()) {
        let file = File::open(path)?;
        let length = file.metadata()?.len();
        if from < length {
            let mut bytes = vec![0; (length - from).min(WINDOW_BYTES) as usize];
            return file.read_exact_at(&mut bytes, from).map(|()| bytes);
        }
        from -= length;
    }
    Ok(Vec::new())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_pages_have_each_event_once_and_skip_damaged_lines() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let line =
            |n: u64| format!("{{\"user\":\"ann\",\"n\":{n}{:9000}}}\n{{\"user\":\"b\"}}\n", "");
        let lines = |range: std::ops::Range<u64>| range.map(line).collect::<String>();
        let damage = "x".repeat(WINDOW_BYTES as usize + 5) + "\n";
        let text = [lines(0..9), damage, lines(9..200), "{\"user\":\"ann".to_owned()].concat();
        std::fs::write(&file, text).unwrap();
        for limit in [30, 500] {
            let user = Some("ann".to_owned());
            let mut filter = Filter { user, by: None, before: Some(u64::MAX), limit };
            let mut numbers = Vec::new();
            while filter.before.is_some() {
                let page = read_page(file.path(), &filter).unwrap();
                assert!(page.events.len() <= limit);
                numbers.extend(page.events.iter().map(|event| event["n"].as_u64().unwrap()));
                filter.before = page.next;
            }
            assert_eq!(numbers, (0..200).rev().collect::<Vec<u64>>());
        }
    }
}
