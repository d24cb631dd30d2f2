//! Popularity: counts the requests for each file, to find hot files.

use std::collections::HashMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use actors::files::FileId;

/// Time in which requests are counted.
const WINDOW: Duration = Duration::from_secs(600);
/// Number of counted files at which those without recent requests are forgotten.
const FILES_MAX: usize = 50_000;

/// Requests for the files of one node.
pub(crate) struct Popularity {
    /// Number of requests after which a file is hot.
    hot_after: u32,
    files: Mutex<HashMap<FileId, Requests>>,
}

/// Requests for one file.
#[derive(Clone, Copy)]
struct Requests {
    since: Instant,
    count: u32,
    /// Number in the time before.
    before: u32,
}

impl Popularity {
    pub(crate) fn new(hot_after: u32) -> Self {
        Self { hot_after, files: Mutex::default() }
    }

    /// Counts a request at `now`. Returns whether the file was hot before.
    pub(crate) fn request(&self, id: &FileId, now: Instant) -> bool {
        let mut files = self.files();
        if files.len() >= FILES_MAX {
            files.retain(|_, requests| now.saturating_duration_since(requests.since) < WINDOW);
        }
        if files.len() >= FILES_MAX {
            files.clear();
        }
        let requests = files.entry(*id).or_insert(Requests { since: now, count: 0, before: 0 });
        let age = now.saturating_duration_since(requests.since);
        if age >= WINDOW {
            let before = if age < 2 * WINDOW { requests.count } else { 0 };
            *requests = Requests { since: now, count: 0, before };
        }
        let is_hot = requests.count.max(requests.before) >= self.hot_after;
        requests.count = requests.count.saturating_add(1);
        is_hot
    }

    /// Returns the number of recent requests for a file.
    pub(crate) fn requests(&self, id: &FileId) -> u32 {
        let requests = self.files().get(id).copied();
        requests.map_or(0, |requests| requests.count.max(requests.before))
    }

    fn files(&self) -> MutexGuard<'_, HashMap<FileId, Requests>> {
        self.files.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use actors::clock;
    use actors::files::MediaKey;

    use super::*;

    #[test]
    fn a_file_is_hot_after_enough_requests_within_ten_minutes() {
        let (popularity, start) = (Popularity::new(3), clock::monotonic());
        let id = MediaKey::of("cookie").id(&[7; 32]);
        let ask = |seconds| popularity.request(&id, start + Duration::from_secs(seconds));
        assert_eq!([ask(0), ask(1), ask(599)], [false; 3]);
        assert!(ask(599), "the fourth request");
        assert!(ask(700), "still hot in the next ten minutes");
        assert!(!ask(1_400), "forgotten");
        assert!(!ask(9_999));
    }
}
