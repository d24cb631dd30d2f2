//! Recorder: writes the history of a run to a file.

use std::fs::File;
use std::io::{BufReader, BufWriter, Write};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Instant;

use actors::clock;

use crate::checker;
use crate::history::{Line, Occurrence};
use crate::progress::Progress;

/// Writer of a history. Clones write to the same file.
#[derive(Clone)]
pub(crate) struct Recorder(Arc<Inner>);

struct Inner {
    began: Instant,
    path: PathBuf,
    file: Mutex<BufWriter<File>>,
    progress: Mutex<Progress>,
}

impl Recorder {
    /// Creates the file of a new history.
    pub(crate) fn create(file: &Path) -> std::io::Result<Self> {
        let (path, file) = (file.to_owned(), Mutex::new(BufWriter::new(File::create(file)?)));
        let began = clock::monotonic();
        Ok(Self(Arc::new(Inner { began, path, file, progress: Mutex::default() })))
    }

    /// Writes one line. The timestamps ascend from line to line.
    pub(crate) fn write(&self, what: Occurrence) {
        self.progress().follow(&what);
        let mut file = self.0.file.lock().unwrap_or_else(PoisonError::into_inner);
        let at = u64::try_from(self.0.began.elapsed().as_micros()).unwrap_or(u64::MAX);
        let line = serde_json::to_string(&Line { at, what }).expect("plain data has a JSON form");
        writeln!(file, "{line}").expect("the history file is writable");
    }

    /// Records a deviation that the run tolerates.
    pub(crate) fn excuse(&self, cause: &str) {
        self.write(Occurrence::Excused { cause: cause.to_owned() });
    }

    pub(crate) fn progress(&self) -> MutexGuard<'_, Progress> {
        self.0.progress.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns all lines so far.
    pub(crate) fn lines(&self) -> Result<Vec<Line>, String> {
        let mut file = self.0.file.lock().unwrap_or_else(PoisonError::into_inner);
        let written = file.flush().and_then(|()| File::open(&self.0.path));
        checker::read(BufReader::new(written.map_err(|error| error.to_string())?))
    }

    /// Writes all buffered lines to the file.
    pub(crate) fn flush(&self) -> std::io::Result<()> {
        self.0.file.lock().unwrap_or_else(PoisonError::into_inner).flush()
    }
}
